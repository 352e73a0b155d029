#include "tasks/backup/restore/restore_plan.h"

#include <stdio.h>
#include <time.h>

#include "base/str.h"
#include "client/moment.h"
#include "client/text.h"
#include "config/programs.h"
#include "tasks/backup/repository/archive_gaps.h"
#include "tasks/backup/repository/backup_damage.h"
#include "tasks/backup/repository/rival.h"
#include "tasks/backup/repository/versions.h"
#include "tasks/backup/restore/disks.h"

/* ---- the timeline ---- */

/* If the cluster has been restored after the time of `target`: the timeline that it was on until then. Else 0.
 * The history is short, but release 0.3 has left no other trace of its restores. */
static uint32_t find_given_up(const struct client *client, const struct restore_target *target) {
    json_auto_t *answer = NULL;
    uint32_t timeline = 0;
    if (strcmp(target->type, "time") != 0 || client_get(client, "/v1/history", &answer, NULL) != OK)
        return 0;
    int64_t at_s = moment_seconds(target->value);
    EACH_ROW(entry, json_object_get(answer, "history")) {
        if (timeline == 0 && strcmp(text_of(entry, "kind"), "member") == 0 && number_of(entry, "time_ms") / 1000 > at_s)
            timeline = (uint32_t)number_of(entry, "timeline"); /* only a restore has one */
    }
    return timeline;
}

/* Nothing tells a cluster from its restored copy once both are gone, so the operator has to choose. */
static status check_histories(const struct restore_plan *plan, const struct backup_set *sets, unsigned count,
                              struct error *error) {
    char others[RIVAL_LIST_MAX];
    uint32_t followed = plan->lineage->line.newest;
    bool are_earlier;
    if (rival_list(plan->lineage, sets, count, others, &are_earlier, error) != OK)
        return FAILED;
    if (others[0] == '\0')
        return OK;
    if (plan->target.follow != 0) {
        fprintf(stderr, "ttorch: warning: timeline %u lacks WAL that the archive has of these timelines: %s\n",
                followed, others);
        return OK;
    }
    error_set(error, "the archive has several histories, which end on these timelines: %u, %s", followed, others);
    if (are_earlier)
        return error_hint(
            error,
            "Timeline %u is the later one: it branched off as after a change of primary. Add --timeline %u, unless a "
            "copy that was promoted by hand wrote it. The latest backup is of timeline %u. To look first, add --serve.",
            followed, followed, sets[count - 1].timeline);
    return error_hint(
        error,
        "Choose one with --timeline N. The latest backup is of timeline %u. A higher number can be a rebuilt "
        "cluster that you have claimed, or a mere copy. To look at one first, add --serve.",
        sets[count - 1].timeline);
}

static int64_t target_seconds(const struct restore_target *target) {
    return strcmp(target->type, "time") == 0 ? moment_seconds(target->value) : INT64_MAX;
}

static status find_lineage(struct restore_plan *plan, const struct backups *backups, const struct client *client,
                           const struct backup_set *sets, unsigned count, struct error *error) {
    auto_status *own = NULL;
    uint32_t wanted = plan->target.follow;
    unsigned server = versions_choose_server(sets, count, plan->target.backup, target_seconds(&plan->target), wanted);
    if (client == NULL || status_get(client, &own, NULL) != OK)
        own = status_decode(NULL);
    else if (wanted == 0 && server == 0 && !backups->is_read_only && !flag_of(own->backup, "read_only"))
        wanted = find_given_up(client, &plan->target);
    status result = lineage_find_on(&plan->lineage, backups, own, server, wanted, error);
    if (result == OK && plan->lineage->is_foreign)
        result = check_histories(plan, sets, count, error);
    while (result == OK && plan->target.follow == 0 && strcmp(plan->target.type, "time") == 0 &&
           (wanted = lineage_find_replaced(plan->lineage, moment_seconds(plan->target.value))) != 0) {
        restore_plan_free(plan);
        result = lineage_find_on(&plan->lineage, backups, own, server, wanted, error);
    }
    if (result == OK)
        lineage_warn(plan->lineage, own, stderr);
    return result;
}

/* ---- the backup ---- */

static status tell_first(const struct restore_target *target, const struct backup_set *first, struct error *error) {
    char text[64];
    time_t seconds = (time_t)(first->ended_ms / 1000 + 1);
    struct tm local;
    strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", localtime_r(&seconds, &local));
    error_set(error, "no backup had ended by %s", target->value);
    return error_hint(error, "The first backup ended just before \"%s\". Name a later time.", text);
}

/* The latest of these backups that ended before `at_s`, on this history. NULL if there is none. */
static status find_latest(const struct restore_plan *plan, const struct backup_set *sets, unsigned count, int64_t at_s,
                          const struct backup_set **ret_set, struct error *error) {
    *ret_set = NULL;
    for (unsigned i = count; *ret_set == NULL && i-- > 0;) {
        bool is_ours;
        if ((int64_t)(sets[i].ended_ms / 1000) >= at_s || !backup_is_in_history(plan->lineage, &sets[i]))
            continue;
        if (lineage_compare(plan->lineage, sets[i].timeline, &is_ours, error) != OK)
            return FAILED;
        *ret_set = is_ours ? &sets[i] : NULL;
    }
    return OK;
}

static bool is_avoided(const struct restore_plan *plan, const struct backup_set *set) {
    return plan->target.is_test ? set->has_bad_pages : set->is_damaged;
}

/* An earlier backup and its WAL give the same rows without the damage, if the archive has all of that WAL. */
static status avoid_damage(struct restore_plan *plan, const struct backup_set *sets, const struct backup_set **chosen,
                           struct error *error) {
    const struct backup_set *damaged = *chosen, *earlier = damaged;
    bool leads_there = false;
    while (earlier != NULL && is_avoided(plan, earlier))
        if (find_latest(plan, sets, (unsigned)(earlier - sets), INT64_MAX, &earlier, error) != OK)
            return FAILED;
    if (earlier != NULL && gaps_are_none(plan->lineage, earlier, damaged, &leads_there, error) != OK)
        return FAILED;
    if (leads_there) {
        fprintf(stderr,
                "ttorch: the backup %s has %s; using the earlier backup %s\n"
                "hint: If that fails, add --backup %s to use the damaged one.\n",
                damaged->label, backup_damage_words(damaged), earlier->label, damaged->label);
        plan->avoided_for = backup_damage_words(damaged);
        STR_SET(plan->avoided, "%s", damaged->label);
        *chosen = earlier;
    } else {
        fprintf(stderr,
                "ttorch: warning: the backup %s has %s, and no intact backup reaches the "
                "target\n"
                "hint: To try an earlier backup, name it with --backup, or give --to-time a moment before the end of "
                "this one: ttorch backup list\n",
                damaged->label, backup_damage_words(damaged));
    }
    return OK;
}

static void take(struct restore_plan *plan, const struct backup_set *set) {
    STR_SET(plan->label, "%s", set->label);
    plan->timeline = set->timeline;
    plan->major = set->major;
    plan->bytes = set->bytes;
    plan->began_ms = set->began_ms;
    plan->can_be_marked = !set->lacks_manifest && !set->is_elsewhere;
    plan->has_failed_before = set->is_unrestorable;
}

static status warn_of_gap(const struct restore_plan *plan, const struct backup_set *named,
                          const struct backup_set *sets, unsigned count, int64_t at_s, struct error *error) {
    const struct backup_set *latest;
    bool leads_there = true;
    if (find_latest(plan, sets, count, at_s, &latest, error) != OK ||
        (latest != named && latest != NULL && gaps_are_none(plan->lineage, named, latest, &leads_there, error) != OK))
        return FAILED;
    if (!leads_there)
        fprintf(stderr,
                "ttorch: warning: the archive may lack WAL between the backups %s and %s\n"
                "hint: If the restore ends at a gap, leave out --backup.\n",
                named->label, latest->label);
    return OK;
}

/* The lineage follows the parent of a timeline that has no history file, but the operator has named that timeline. */
static uint32_t named_timeline(const struct restore_plan *plan) {
    return plan->target.follow != 0 ? plan->target.follow : plan->lineage->line.newest;
}

static status take_named(struct restore_plan *plan, const struct backup_set *sets, unsigned count, int64_t at_s,
                         struct error *error) {
    const char *label = plan->target.backup;
    const struct backup_set *set;
    unsigned i = 0;
    while (i < count && strcmp(sets[i].label, label) != 0)
        i++;
    if (i == count)
        return error_set_hint(error, "Take a name from: ttorch backup list", "the repository has no backup \"%.60s\"",
                              label);
    if (find_latest(plan, &sets[i], 1, at_s, &set, error) != OK)
        return FAILED;
    if (set == NULL)
        return error_set_hint(error, "Name another backup, or leave out --backup.",
                              "the backup %s ended after the target, or is not part of the history of timeline %u",
                              label, named_timeline(plan));
    if (set->is_damaged)
        fprintf(stderr, "ttorch: warning: the backup %s has %s\n", label, backup_damage_words(set));
    take(plan, set);
    return warn_of_gap(plan, set, sets, count, at_s, error);
}

static status take_latest(struct restore_plan *plan, const struct backup_set *sets, unsigned count, int64_t at_s,
                          bool *ret_found, struct error *error) {
    const struct backup_set *set;
    if (find_latest(plan, sets, count, at_s, &set, error) != OK ||
        (set != NULL && is_avoided(plan, set) && avoid_damage(plan, sets, &set, error) != OK))
        return FAILED;
    *ret_found = set != NULL;
    if (set != NULL)
        take(plan, set);
    return OK;
}

status restore_plan_go_back(struct restore_plan *plan, bool *ret_found, struct error *error) {
    auto_free struct backup_set *sets = NULL;
    unsigned count, earlier = 0;
    if (backups_list(plan->lineage->backups, &sets, &count, error) != OK)
        return FAILED;
    for (unsigned i = 0; i < count; i++)
        if (strcmp(sets[i].label, plan->label) == 0)
            earlier = i;
    return take_latest(plan, sets, earlier, INT64_MAX, ret_found, error);
}

static status choose(struct restore_plan *plan, const struct backup_set *sets, unsigned count, struct error *error) {
    const struct restore_target *target = &plan->target;
    int64_t at_s = target_seconds(target);
    bool found;
    if ((int64_t)(sets[0].ended_ms / 1000) >= at_s)
        return tell_first(target, &sets[0], error);
    if (target->backup != NULL)
        return take_named(plan, sets, count, at_s, error);
    if (at_s == INT64_MAX && target->follow == 0 && (plan->lineage->is_former || sets[count - 1].is_former)) {
        error_set(error, "no backup has ended since the cluster left PostgreSQL %u", sets[count - 1].major);
        return error_hint(error, "For the data from before, add --backup %s.%s", sets[count - 1].label,
                          plan->lineage->is_foreign ? ""
                                                    : " If there is a primary, \"ttorch backup now\" makes a new one.");
    }
    if (take_latest(plan, sets, count, at_s, &found, error) != OK)
        return FAILED;
    if (found)
        return OK;
    error_set(error, "no backup before the target is part of the history of timeline %u", named_timeline(plan));
    if (backup_is_in_history(plan->lineage, &sets[count - 1]))
        return error_hint(error, "Name a later time; \"ttorch backup list\" shows when each backup ended.");
    char archived[RIVAL_LIST_MAX];
    return error_hint(error,
                      "The latest backup is of timeline %u. To follow that one, add --timeline %u. The archive has WAL "
                      "of these timelines: %s",
                      sets[count - 1].timeline, sets[count - 1].timeline,
                      archive_index_list_wal(&plan->lineage->index, archived, sizeof archived));
}

static status check_former(const struct restore_plan *plan, struct error *error) {
    char programs[PATH_MAX];
    if (!plan->lineage->is_former)
        return OK;
    if (programs_find_major(plan->lineage->backups->config, plan->major, programs, sizeof programs, error) != OK)
        return error_prefix(error, "the backup %s is of PostgreSQL %u", plan->label, plan->major);
    fprintf(stderr, "ttorch: the backup %s is of PostgreSQL %u; its WAL ends where the cluster left that version\n",
            plan->label, plan->major);
    return OK;
}

static void warn_of_damage(const struct backup_set *sets, unsigned count) {
    const struct backup_set *damaged = backup_damage_find(sets, count), *end = sets + count;
    while (damaged != NULL && !damaged->has_bad_pages) /* other damage harms no other backup */
        damaged = backup_damage_find(damaged + 1, (unsigned)(end - damaged - 1));
    if (damaged != NULL)
        fprintf(stderr,
                "ttorch: warning: the backup %s has damaged pages; later backups can have that damage too, and so can "
                "WAL since the backup before it\n"
                "hint: Check the restored data. To restore data from before the damage, use an earlier --to-time.\n",
                damaged->label);
}

static void warn_of_restores(const struct restore_plan *plan, const struct backup_set *first) {
    if (strcmp(plan->target.type, "time") == 0)
        lineage_warn_of_restores(plan->lineage, plan->timeline, stderr);
    uint32_t replaced = lineage_find_replaced(plan->lineage, (int64_t)(first->ended_ms / 1000));
    if (replaced != 0 && strcmp(plan->target.type, "xid") == 0 && plan->target.follow == 0)
        fprintf(stderr,
                "ttorch: warning: PostgreSQL has used transaction numbers again since an earlier restore, and this "
                "restore takes the present ones\n"
                "hint: For a transaction that the earlier restore has undone, add --timeline %u.\n",
                replaced);
}

status restore_plan_check_room(const struct backups *backups, const struct restore_plan *plan, struct error *error) {
    uint64_t bytes = plan->bytes;
    char needed[TEXT_MAX], left[TEXT_MAX];
    char *directory = STR_FORMAT("%s", backups->config->postgresql.data_directory);
    char *slash = strrchr(directory, '/');
    if (slash != NULL)
        slash[slash == directory] = '\0';
    uint64_t room = disks_measure_room(directory);
    if (room <= bytes && !plan->has_one_disk) {
        uint64_t elsewhere = disks_measure_elsewhere(backups, plan->label, plan->lineage->is_foreign);
        bytes -= elsewhere < bytes ? elsewhere : bytes;
    }
    if (room > bytes)
        return OK;
    error_set(error, "not enough disk space: the backup needs %s in %s, and %s are free beyond the cluster's reserve",
              text_bytes(bytes, needed), directory, text_bytes(room, left));
    return error_hint(error, "Free some space, or run this on another member. \"df -i\" shows if inodes are lacking.");
}

status restore_plan_make(struct restore_plan *ret_plan, const struct backups *backups, const struct client *client,
                         const struct restore_target *target, struct error *error) {
    struct restore_plan plan = {.target = *target};
    auto_free struct backup_set *sets = NULL;
    unsigned count;
    if (backups_list_for_people(backups, &sets, &count, error) != OK)
        return FAILED;
    backup_damage_look_for_manifests(backups, sets, count);
    status result = count > 0 ? find_lineage(&plan, backups, client, sets, count, error)
                              : error_set_hint(error, "Run: ttorch backup now", "the repository has no backup");
    if (result == OK)
        result = choose(&plan, sets, count, error);
    if (result == OK)
        result = check_former(&plan, error);
    if (result == OK) {
        warn_of_damage(sets, count);
        warn_of_restores(&plan, &sets[0]);
        result = restore_plan_check_room(backups, &plan, error);
    }
    if (result == OK)
        *ret_plan = plan;
    else
        restore_plan_free(&plan);
    return result;
}

void restore_plan_free(struct restore_plan *plan) {
    lineage_free(plan->lineage);
    plan->lineage = NULL;
}
