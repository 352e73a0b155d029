#include "model/delay/delay.h"

#include "base/str.h"

const ReplayStop *replay_stop_of(const History *history, uint32_t member) {
    for (unsigned i = 0; i < history->replay_stops_count; i++)
        if (history->replay_stops[i].member == member)
            return &history->replay_stops[i];
    return NULL;
}

status delay_check(bool is_observer, uint32_t delay_s, struct error *error) {
    if (delay_s > DELAY_MAX_S)
        return error_set(error, "a delay can be at most %u days", DELAY_MAX_S / 86400);
    if (delay_s != 0 && !is_observer)
        return error_set(error, "only an observer can have a delay; add one with \"ttorch member add NAME --observer "
                                "--delay 1h\"");
    return OK;
}

bool delay_is_in_command(const Command *command) {
    if (command->which_body == Command_add_member_tag)
        return command->body.add_member.delay_s != 0;
    if (command->which_body == Command_set_member_tag)
        return command->body.set_member.delay_s != 0;
    return command->which_body == Command_change_replay_tag;
}

const char *delay_text(uint32_t delay_s, char *buffer) {
    static const struct {
        uint32_t seconds;
        const char *name;
    } units[] = {{86400, "d"}, {3600, "h"}, {60, "min"}, {1, "s"}};
    str_print(buffer, DELAY_TEXT_MAX, "%s", delay_s == 0 ? "0 s" : "");
    for (unsigned i = 0; i < sizeof units / sizeof *units; delay_s %= units[i++].seconds)
        if (delay_s >= units[i].seconds)
            str_append(buffer, DELAY_TEXT_MAX, "%s%u %s", *buffer != '\0' ? " " : "", delay_s / units[i].seconds,
                       units[i].name);
    return buffer;
}

const char *replay_state_name(ReplayState state) {
    static const char *const names[] = {"unknown", "delayed", "waiting", "stranded",
                                        "stopped", "seeking", "reached", "passed"};
    return (unsigned)state < sizeof names / sizeof *names ? names[state] : "unknown";
}

bool replay_is_on_backlog(const Observation *seen) {
    return seen->replay.state == REPLAY_DELAYED && seen->replay.has_backlog;
}

bool replay_is_stopped(const Observation *seen) {
    return seen->replay.state >= REPLAY_STOPPED && seen->replay.state <= REPLAY_PASSED;
}

bool replay_explains_state(const Observation *seen) {
    return replay_is_on_backlog(seen) || replay_is_stopped(seen) || seen->replay.state == REPLAY_STRANDED;
}

/* ---- its WAL and the cluster's history ---- */

/* `parts` are those of lineage_parts. NULL if the history does not have that timeline, or no longer knows it. */
static const struct lineage_part *trim_find_part(const struct lineage_part *parts, unsigned count, uint32_t timeline) {
    for (unsigned i = 0; i < count; i++)
        if (parts[i].timeline == timeline)
            return &parts[i];
    return NULL;
}

static bool is_forgotten(const struct lineage_part *parts, unsigned count, uint32_t timeline) {
    return count > 0 && timeline < parts[count - 1].timeline;
}

/* The replicated state has only the last epochs. An older timeline is an ancestor of `given`, because the standby was
 * trimmed for that one. After a restore, the history has neither of them. */
status trim_check(const struct lineage_part *parts, unsigned count, uint32_t given, Position replayed,
                  struct error *why) {
    const struct lineage_part *part =
        trim_find_part(parts, count, is_forgotten(parts, count, replayed.timeline) ? given : replayed.timeline);
    if (part == NULL)
        return error_set(why, "the primary is not known to continue its timeline %u, as after a restore",
                         replayed.timeline);
    return replayed.lsn <= part->end ? OK : error_set(why, "it has replayed WAL that the primary does not have");
}

uint64_t trim_find_end(const struct lineage_part *parts, unsigned count, Position replayed, uint32_t timeline) {
    const struct lineage_part *part = trim_find_part(parts, count, timeline);
    if (timeline < replayed.timeline || is_forgotten(parts, count, timeline))
        return UINT64_MAX;
    return part != NULL ? part->end : 0;
}
