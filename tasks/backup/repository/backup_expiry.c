#include "tasks/backup/repository/backup_expiry.h"

#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/time.h"
#include "client/text.h"
#include "client/waiter.h"
#include "config/restore_lock.h"
#include "tasks/backup/repository/archive_gaps.h"
#include "tasks/backup/repository/backup_damage.h"
#include "tasks/backup/repository/backup_plan.h"
#include "tasks/backup/repository/backup_remote.h"
#include "tasks/backup/repository/lineage.h"

/* An operator who has restored to the wrong time needs the earlier backups again. */
#define KEEP_AFTER_RESTORE_DAYS 7
#define STANDBY_WITHIN          msec(5000)
#define DAY_MS                  INT64_C(86400000)

/* The history file knows only restores that were completed, but it outlasts the loss of all hosts. */
static bool was_restored_lately(const struct backups *backups, const struct cluster_status *own) {
    int64_t restored_ms = number_of(own->backup, "restored_ms");
    return llabs((int64_t)time_wall_ms() - restored_ms) < KEEP_AFTER_RESTORE_DAYS * DAY_MS ||
           lineage_was_restored(backups, own, ((int64_t)time_wall_ms() - KEEP_AFTER_RESTORE_DAYS * DAY_MS) / 1000);
}

/* A running restore can need the oldest backup for hours. A member that does not answer counts as not restoring,
 * because the repository would otherwise grow for as long as that member is down. */
static status check_nobody_restores(const struct config *config, const struct cluster_status *own,
                                    struct error *error) {
    for (const struct member_status *member = own->members; member < own->members_end; member++) {
        const char *name = member->name;
        if (status_is_remote(own, member) && !member_answers(member))
            continue; /* each call to a lost site would run out of time */
        if (strcmp(name, config->member) == 0
                ? restore_lock_is_held(config)
                : holds_data(member) && backup_remote_ask(config, name, RESTORE_LOCK_REQUEST, NULL) == OK)
            return error_set(error, "a restore runs on %s, or ran when the backup ended", name);
    }
    return OK;
}

/* Whether restores would lose their beginning if no backup before `first` could be used. A failover or a restore may
 * have left that one out of the history. */
static bool is_no_beginning(const struct lineage *lineage, const struct backup_set *sets, unsigned first) {
    bool replaces_one = false;
    for (unsigned i = 0; i < first; i++)
        replaces_one = replaces_one || backup_is_in_history(lineage, &sets[i]);
    return (first > 0 && sets[first].is_damaged) || (replaces_one && !backup_is_in_history(lineage, &sets[first]));
}

/* Only a standby that streams is known to be in the cluster's history. */
static bool has_end_of(const struct member_status *member, const struct backup_set *set) {
    if (strcmp(member->state, "streaming") != 0)
        return false;
    return member->timeline > set->timeline ||
           (member->timeline == set->timeline && read_lsn(member->lsn) >= set->stop_lsn);
}

/* A backup's end waits for no standby. An automatic failover keeps it once it has got as far as an acknowledged commit:
 * to as many standbys of the rule as that needs. */
static bool has_reached_standby(const struct cluster_status *cluster, const struct backup_set *set) {
    bool is_async = strcmp(cluster->durability, "async") == 0, has_standby = false;
    int64_t reached = 0;
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (strcmp(member->duty, "standby") != 0 || status_is_remote(cluster, member))
            continue;
        has_standby = true;
        bool counts = is_async ? !member->maintenance : strcmp(member->sync, "sync") == 0;
        reached += counts && has_end_of(member, set);
    }
    bool has_one_rule = json_array_size(cluster->rules) == 1;
    return !has_standby || (has_one_rule && reached > 0 && reached >= cluster->standbys_needed);
}

static bool wait_for_standby(const struct backups *backups, const struct backup_set *set) {
    const struct client client = backups_client(backups);
    for (nsec deadline = time_now() + STANDBY_WITHIN; time_now() < deadline; waiter_pause(msec(100))) {
        auto_status *cluster = NULL;
        if (status_get(&client, &cluster, NULL) == OK && has_reached_standby(cluster, set))
            return true;
    }
    return false;
}

static unsigned find_label(const struct backup_set *sets, unsigned count, const char *label) {
    for (unsigned i = 0; i < count; i++)
        if (!sets[i].is_elsewhere && strcmp(sets[i].label, label) == 0)
            return i;
    return 0;
}

/* The primary can have changed during the backup. */
static status find_present_lineage(struct lineage **ret_lineage, const struct backups *backups, struct error *error) {
    const struct client client = backups_client(backups);
    auto_status *cluster = NULL;
    if (status_get(&client, &cluster, error) != OK)
        return FAILED;
    if (!cluster->fresh || !cluster->open)
        return error_set(error, "this member knew no primary when the backup ended");
    return lineage_find(ret_lineage, backups, cluster, 0, error);
}

static status expire_if_intact(const struct backups *backups, const struct cluster_status *own, const char *settings,
                               const struct backup_set *sets, unsigned count, struct error *error) {
    json_auto_t *info = NULL;
    if (backups_info(backups, &info, error) != OK)
        return FAILED;
    unsigned first_kept = find_label(sets, count, backup_plan_first_kept(settings, info, time_wall_ms() / 1000));
    if (count == 0 || json_array_size(json_object_get(info, "backup")) == 0)
        return error_set(error, "pgBackRest could not list the backups");
    unsigned first_with_wal = backup_plan_find_oldest(settings, sets, count);
    unsigned first = first_kept > first_with_wal ? first_kept : first_with_wal;
    if (first > 0 && !sets[first].is_former && !wait_for_standby(backups, &sets[first]))
        return error_set(error, "too few standbys confirm the end of the backup %s, so a failover could leave it out",
                         sets[first].label);
    struct lineage *lineage;
    if (find_present_lineage(&lineage, backups, error) != OK)
        return FAILED;
    bool must_wait = is_no_beginning(lineage, sets, first_kept) || is_no_beginning(lineage, sets, first_with_wal);
    lineage_free(lineage);
    if (must_wait)
        return OK;
    if (check_nobody_restores(backups->config, own, error) != OK)
        return FAILED;
    return backups_run(backups, "expire", (const char *const[]){FIRST_REPOSITORY, NULL}, error);
}

status backup_expire(const struct backups *backups, const struct cluster_status *own, struct error *error) {
    unsigned count = 0;
    auto_free struct backup_set *sets = NULL;
    auto_free char *settings = file_read(backups->settings);
    if (settings == NULL)
        return error_set(error, "could not read %s", backups->settings);
    if (backups_list_with(backups, NEEDS_CATALOGUE, &sets, &count, error) != OK)
        return FAILED;
    if (backup_option_is(settings, "expire-auto", "n"))
        return OK;
    const struct backup_set *damaged = backup_damage_find(sets, count);
    if (damaged != NULL)
        return error_set(error,
                         "the backup %s is damaged; once your data is right again, run \"ttorch backup repaired\"",
                         damaged->label);
    if (was_restored_lately(backups, own) || flag_of(own->backup, "is_upgrading"))
        return OK;
    return expire_if_intact(backups, own, settings, sets, count, error);
}
