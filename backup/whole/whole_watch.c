#include "backup/whole/whole_watch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backup/restore/place.h"
#include "backup/restore/restored.h"
#include "backup/whole/restore_job.h"
#include "client/text.h"
#include "client/waiter.h"
#include "model/restore.h"
#include "worker/worker.h"

/* Tells each member once that follows. True if there is nobody to wait for. */
static bool look_at_standbys(const struct cluster_status *own, char told[static MEMBERS_MAX]) {
    bool complete = true;
    for (const struct member_status *member = own->members; member < own->members_end; member++) {
        size_t i = (size_t)(member - own->members);
        if (strcmp(member->duty, "primary") == 0 || !holds_data(member) || !member_answers(member) ||
            i >= MEMBERS_MAX || told[i])
            continue;
        if (member->delay != NULL) {
            printf("%s is a delayed replica, and keeps its old data. To let it follow, run: ttorch reclone %s\n",
                   member->name, member->name);
            told[i] = true;
            continue;
        }
        told[i] = strcmp(member->state, "streaming") == 0;
        if (told[i])
            printf("%s streams from it\n", member->name);
        complete = complete && told[i];
    }
    fflush(stdout);
    return complete;
}

/* An operator's failover can choose the old data instead. The cluster's history then leaves out the restored timeline.
 */
static bool skips_timeline(const struct cluster_status *own, uint32_t restored) {
    const json_t *records = json_object_get(own->backup, "timelines");
    int64_t timeline = own->timeline;
    for (size_t i = json_array_size(records); i-- > 0 && timeline > restored;)
        if (number_of(json_array_get(records, i), "timeline") == timeline)
            timeline = number_of(json_array_get(records, i), "parent");
    return timeline < restored;
}

/* If PostgreSQL does not start with the restored data, the member reports PostgreSQL's reason. */
static void tell_trouble(const struct member_status *member, char told[static ERROR_TEXT_MAX]) {
    if (*member->trouble == '\0' ||
        strcmp(member->trouble, text_of(json_array_get(member->problems, 0), "text")) == 0 ||
        strncmp(told, member->trouble, ERROR_TEXT_MAX - 1) == 0)
        return;
    snprintf(told, ERROR_TEXT_MAX, "%s", member->trouble);
    fprintf(stderr, "ttorch: warning: %s reports: %s\n", member->name, told);
}

int whole_watch(const struct client *client, uint32_t restored, bool replaces_restore) {
    char told[MEMBERS_MAX] = "", why[ERROR_TEXT_MAX] = "", trouble[ERROR_TEXT_MAX] = "";
    bool is_primary = false, done = false;
    const struct waiter waiter = waiter_begin(client, WAITER_FOREVER);
    while (!done && !restored_is_interrupted() && waiter_again(&waiter)) {
        auto_status *own = NULL;
        if (status_get(client, &own, NULL) != OK)
            continue;
        bool opened = status_admits_clients(own) && own->fresh && !own->restoring;
        if (opened && skips_timeline(own, restored))
            return worker_failed(
                &(struct error){.text = RESTORE_UNDONE, .hint = "See \"ttorch history\", and restore again."});
        if (opened) /* the lock would keep away the next restore, and the expiry of backups */
            place_unlock();
        if (opened && !is_primary)
            printf("%s is the primary%s\n", own->primary,
                   restored != 0 ? ", with the restored data" : "; \"ttorch history\" shows with which data");
        is_primary = is_primary || opened;
        const struct member_status *self = status_member(own, own->self);
        if (!is_primary && !(replaces_restore && row_where(self->problems, "kind", "restore_stuck") != NULL))
            tell_trouble(self, trouble);
        done = is_primary && (look_at_standbys(own, told) || restore_job_is_unwatched());
        snprintf(why, sizeof why, "%s", own->waiting);
    }
    if (done)
        return EXIT_SUCCESS;
    fprintf(stderr, "ttorch: stopped waiting; the restore continues, and \"ttorch status\" shows it%s%s\n",
            *why != '\0' ? ". " : "", why);
    return EXIT_FAILURE;
}
