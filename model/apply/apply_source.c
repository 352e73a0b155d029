/* How the source enters the replicated state, changes, and leaves it. */
#include "model/applying.h"

#include <string.h>

void apply_first_source(Topology *topology, const struct applying *applying) {
    const Source *source = &applying->command->body.bootstrap.source;
    if (source->conninfo[0] == '\0')
        return;
    topology->follows = true;
    topology->system_identifier = source->system_identifier;
    applying->history->source = *source;
    applying->history->source.number = applying->index;
}

enum applied apply_change_source(Topology *topology, const struct applying *applying, struct error *why) {
    const Source *change = &applying->command->body.change_source;
    Source *source = &applying->history->source;
    if (!topology->follows || change->number != source->number)
        return void_because(why, "another request has changed the source in the meantime");
    if (change->system_identifier != source->system_identifier)
        return void_because(why, "the source is another database system");
    *source = *change;
    source->number = applying->index;
    remember(applying, HISTORY_NOTE, 0, change->to);
    return APPLIED;
}

/* Members stream again as soon as a switchover is refused or cancelled, so their positions count only for that request.
 */
bool apply_may_leave_source(const Topology *topology, const struct applying *applying) {
    const Source *source = &applying->history->source;
    return !topology->follows ||
           (source->step == SOURCE_LEFT && source->number == applying->command->body.assign.seal_index);
}

void apply_leave_source(Topology *topology, const struct applying *applying) {
    topology->follows = false;
    memset(&applying->history->source, 0, sizeof applying->history->source);
}
