#include "tasks/backup/tasks/backup_run.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "base/disk_space.h"
#include "base/file.h"
#include "base/str.h"
#include "base/time.h"
#include "client/cluster_status.h"
#include "client/text.h"
#include "client/waiter.h"
#include "model/backup_access.h"
#include "model/backup_remedy.h"
#include "model/restore.h"
#include "postgres/files/control.h"
#include "postgres/files/controldata.h"
#include "postgres/files/names.h"
#include "postgres/files/wal_names.h"
#include "postgres/programs/run.h"
#include "tasks/backup/repository/archive_gaps.h"
#include "tasks/backup/repository/archive_wal.h"
#include "tasks/backup/repository/authority_copy.h"
#include "tasks/backup/repository/backup_damage.h"
#include "tasks/backup/repository/backup_expiry.h"
#include "tasks/backup/repository/backup_plan.h"
#include "tasks/backup/repository/backup_primary.h"
#include "tasks/backup/repository/backup_remote.h"
#include "tasks/backup/repository/rival.h"
#include "tasks/backup/repository/versions.h"
#include "tasks/backup/restore/lost_pages.h"
#include "tasks/backup/restore/restore_rules.h"
#include "tasks/backup/restore/restored.h"
#include "tasks/backup/restore/watcher.h"
#include "tasks/backup/tasks/backup_members.h"
#include "worker/worker.h"

#define ARCHIVE_TIMEOUT_S     60    /* pgBackRest's default, for an archiver that keeps up */
#define ARCHIVE_TIMEOUT_S_MAX 86400 /* pgBackRest accepts no more */
#define ARCHIVER_TRIES        4     /* each waits twice as long as the archiver was behind, so more would not help */

/* ---- a clone from a backup ---- */

static status look_at(struct controldata *ret_contents, const struct config *config, const char *directory,
                      struct error *error) {
    char programs[PATH_MAX - 32], output[8192];
    restored_programs(programs, sizeof programs, config, directory);
    const char *const argv[] = {STR_FORMAT("%s/pg_controldata", programs), "-D", directory, NULL};
    if (run_and_read(argv, output, sizeof output, error) != OK)
        return FAILED;
    *ret_contents = controldata_parse(output);
    return ret_contents->segment_size != 0 ? OK : error_set(error, "%s has no readable pg_control", directory);
}

/* ---- the WAL alone ---- */

/* True if PostgreSQL can go on with what it has. One segment proves nothing: it may be the one that is there. */
static bool catches_up(const struct backups *backups, const struct timelines *line) {
    const char *live = backups->config->postgresql.data_directory;
    struct controldata contents;
    unsigned segments;
    if (look_at(&contents, backups->config, live, NULL) != OK)
        return false;
    uint32_t timeline = contents.checkpoint_timeline;
    /* Its own WAL ends here, or a little later. */
    uint64_t end = contents.minimum_lsn > contents.redo_lsn ? contents.minimum_lsn : contents.redo_lsn;
    return timelines_have(line, timeline, end) &&
           archive_fetch(line, backups, live, timeline, end, contents.segment_size, &segments, NULL) == OK &&
           segments > 1;
}

/* ---- a whole backup ---- */

/* The newest one that is part of this history: after `ttorch backup restore` later ones are not. Without a data
 * directory the history is not known yet. */
static status choose_set(const struct backups *backups, const struct timelines *line, struct backup_set *ret_set,
                         struct error *error) {
    unsigned count;
    bool found = false;
    auto_free struct backup_set *sets = NULL;
    if (backups_list(backups, &sets, &count, error) != OK)
        return FAILED;
    backup_damage_look_for_manifests(backups, sets, count);
    for (unsigned i = 0; i < count; i++)
        if (!sets[i].is_damaged && !sets[i].is_former &&
            (line->newest == 0 || timelines_have(line, sets[i].timeline, sets[i].stop_lsn))) {
            *ret_set = sets[i];
            found = true;
        }
    return found ? OK : error_set(error, "no intact backup is part of timeline %u", line->newest);
}

/* ttorch gives those places of their own, which pgBackRest does not know. */
static status check_places(const struct backups *backups, struct error *error) {
    const char *wal = STR_FORMAT("%s/pg_wal", backups->config->postgresql.data_directory);
    struct stat info;
    return lstat(wal, &info) == 0 && S_ISLNK(info.st_mode)
               ? error_set(error, "pg_wal is on a separate disk, so the data is cloned from a member")
               : OK;
}

static status restore(const struct backups *backups, const char *primary, struct timelines *line, uint32_t timeline,
                      struct error *error) {
    const char *fresh = STR_FORMAT("%s.new", backups->config->postgresql.data_directory);
    struct backup_set chosen;
    struct controldata contents;
    unsigned segments;
    bool has_tablespaces;
    if (check_places(backups, error) != OK || choose_set(backups, line, &chosen, error) != OK ||
        restore_rules_check(backups, primary, error) != OK ||
        backups_look_for_tablespaces(backups, chosen.label, &has_tablespaces, error) != OK)
        return FAILED;
    if (has_tablespaces)
        return error_set(error, "the backup has tablespaces, so the data is cloned from a member");
    if (mkdir(fresh, 0700) != 0)
        return error_set(error, "%s: %s", fresh, strerror(errno));
    struct disk_space disk;
    if (disk_space_read(fresh, &disk) && disk.left_bytes < chosen.bytes)
        return error_set(error, "the backup does not fit into the free space, so the data is cloned from a member");
    const char *const options[] = {STR_FORMAT("--pg1-path=%s", fresh),
                                   STR_FORMAT("--set=%s", chosen.label),
                                   "--type=none",
                                   BACKUPS_PROCESS_OPTION(backups, LOAD_RESTORE),
                                   BACKUPS_LOCK_OPTION(backups, fresh),
                                   NULL};
    if (backups_run(backups, "restore", options, error) != OK)
        return FAILED;
    if (line->newest == 0 && archive_read_timelines(line, backups, timeline, fresh, error) != OK)
        return FAILED;
    if (!timelines_have(line, chosen.timeline, chosen.stop_lsn))
        return error_set(error, "the latest backup is not part of timeline %u", timeline);
    uint64_t start = 0;
    if (backup_label_read(&start, fresh, NULL) != OK || start == 0)
        return error_set(error, "%s/" PG_BACKUP_LABEL " has no start of its WAL", fresh);
    if (look_at(&contents, backups->config, fresh, error) != OK ||
        restore_rules_fetch(backups, primary, fresh, error) != OK)
        return FAILED;
    return archive_fetch(line, backups, fresh, chosen.timeline, start, contents.segment_size, &segments, error);
}

/* ---- both ---- */

/* Whoever types `ttorch backup run clone`. */
static status check_stopped(const struct config *config, struct error *error) {
    char programs[PATH_MAX - 32], output[1024];
    const char *live = config->postgresql.data_directory;
    restored_programs(programs, sizeof programs, config, live);
    const char *const argv[] = {STR_FORMAT("%s/pg_ctl", programs), "-D", live, "status", NULL};
    if (run_and_read_end(argv, output, sizeof output, error) != OK)
        return OK;
    return error_set_hint(error, "To replace its data, run \"ttorch reclone\".", "PostgreSQL runs in %s", live);
}

/* A ttorchd that has just come to the cluster writes pgBackRest's settings within a second. */
static status open_backups(struct backups *ret_backups, const char *settings_file, const struct cluster_status *own,
                           struct error *error) {
    status result = backups_open(ret_backups, settings_file, error);
    for (unsigned i = 0; result != OK && i < 100 && own->backup != NULL; i++) {
        waiter_pause(msec(100));
        result = backups_open(ret_backups, settings_file, error);
    }
    return result;
}

static status fetch_data(const struct backups *backups, const char *primary, uint32_t timeline, struct error *error) {
    const char *live = backups->config->postgresql.data_directory;
    struct timelines line = {0};
    if (check_stopped(backups->config, error) != OK)
        return FAILED;
    bool has_data = file_exists(STR_FORMAT("%s/" PG_CONTROL_FILE, live));
    /* ttorchd will compare the newest archived segment with the primary's, which an idle primary has removed. */
    backup_archive_now(backups, primary);
    if (has_data && archive_read_timelines(&line, backups, timeline, live, error) != OK)
        return FAILED;
    bool is_whole = has_data && !file_exists(STR_FORMAT("%s/" REWINDING_MARK, live));
    return is_whole && catches_up(backups, &line) ? OK : restore(backups, primary, &line, timeline, error);
}

/* If the archive has the WAL that the present data directory lacks, that is added to it. Else the latest backup is
 * restored beside it, into the directory where a clone is made. Returns the exit status. */
static int backup_clone(const struct client *client, const char *settings_file) {
    struct backups backups;
    struct error error;
    auto_status *own = NULL;
    if (status_get(client, &own, &error) != OK)
        return worker_failed(&error);
    if (versions_await_backup(own))
        return worker_fail("the present version of PostgreSQL has no backup yet, so the data is cloned from a member");
    status result = own->timeline > 0 ? open_backups(&backups, settings_file, own, &error)
                                      : error_set(&error, "there is no primary to follow");
    if (result == OK) {
        result = fetch_data(&backups, own->primary, (uint32_t)own->timeline, &error);
        backups_close(&backups);
    }
    return result == OK ? EXIT_SUCCESS : worker_failed(&error);
}

/* Gets the WAL from `lsn` on for a rewound data directory, along the primary's history. Returns the exit status. */
static int backup_clone_fetch(const struct client *client, const struct backups *backups, uint64_t lsn) {
    const char *live = backups->config->postgresql.data_directory;
    struct timelines line = {0};
    struct controldata contents;
    struct error error;
    unsigned segments;
    auto_status *own = NULL;
    if (status_get(client, &own, &error) != OK)
        return worker_failed(&error);
    if (look_at(&contents, backups->config, live, &error) != OK ||
        archive_read_timelines(&line, backups, (uint32_t)own->timeline, live, &error) != OK ||
        archive_fetch(&line, backups, live, timelines_find(&line, lsn), lsn, contents.segment_size, &segments,
                      &error) != OK)
        return worker_failed(&error);
    return EXIT_SUCCESS;
}

/* ---- backups ---- */

/* pgBackRest waits a fixed time for its WAL. The archiver can be further behind: after a bulk load, or behind hundreds
 * of history files after a restore. So this waits while the archiver makes progress, and then allows for that backlog.
 */
static status run_behind_archiver(const struct backups *backups, const char *primary, const char *options[],
                                  struct error *error) {
    char timeout[48];
    uint64_t timeout_s = ARCHIVE_TIMEOUT_S;
    unsigned last = 0;
    while (options[last] != NULL)
        last++;
    options[last] = timeout;
    status result = FAILED;
    for (unsigned i = 0; i < ARCHIVER_TRIES; i++) {
        STR_SET(timeout, "--archive-timeout=%llu", (unsigned long long)timeout_s);
        result = backups_run(backups, "backup", options, error);
        nsec failed_at = time_now();
        if (result == OK || strstr(error->text, "was not archived before") == NULL ||
            backup_archive_all(backups, primary, NULL) != OK)
            break;
        /* The next try gets twice the time that the archiver has needed, because its backlog can grow meanwhile. */
        timeout_s = 2 * (timeout_s + msec_between(failed_at, time_now()) / 1000);
        timeout_s = timeout_s < ARCHIVE_TIMEOUT_S_MAX ? timeout_s : ARCHIVE_TIMEOUT_S_MAX;
    }
    options[last] = NULL;
    return result;
}

/* pgBackRest names a backup by the local time, and refuses a label that is not later than the latest one. That happens
 * after a backup on a member further east, and at the end of summer time. Such a backup runs again in a time zone that
 * is just far enough east. Only its label changes: the times that a restore compares do not depend on a zone.
 *
 * UTC for all backups would not do. Existing labels can be ahead of it, and older releases and the user's own
 * pgBackRest can be behind it. */

#define ZONE_STEP_S (15 * 60L)
#define EAST_MAX_S  (14 * 3600L)

static bool read_label(const char *failure, const char *before, char ret_label[static 40]) {
    const char *at = strstr(failure, before);
    return at != NULL && sscanf(at + strlen(before), " '%39[^']", ret_label) == 1;
}

/* Reads the first or the last time of a label such as 20261229-072859F_20261230-072901I, as if it were UTC. */
static bool read_label_time(const char *label, bool wants_first, time_t *ret_time) {
    struct tm parts = {0};
    const char *joint = wants_first ? NULL : strchr(label, '_');
    if (strptime(joint != NULL ? joint + 1 : label, "%Y%m%d-%H%M%S", &parts) == NULL)
        return false;
    *ret_time = timegm(&parts);
    return true;
}

bool label_zone_find(const char *failure, long east_s, char ret_zone[static LABEL_ZONE_MAX]) {
    char refused_label[40], latest_label[40];
    time_t refused, latest;
    if (!read_label(failure, "new backup label", refused_label) ||
        !read_label(failure, "is not later than latest backup label", latest_label))
        return false;
    /* pgBackRest compares whole labels, so a full backup must be later than the latest full one. */
    bool is_full = strchr(refused_label, '_') == NULL;
    if (!read_label_time(refused_label, is_full, &refused) || !read_label_time(latest_label, is_full, &latest) ||
        latest < refused)
        return false;
    long wanted_s = east_s + ((latest - refused) / ZONE_STEP_S + 1) * ZONE_STEP_S;
    if (wanted_s > EAST_MAX_S)
        return false;
    long minutes = labs(wanted_s) / 60;
    /* In TZ, a minus means east. */
    str_print(ret_zone, LABEL_ZONE_MAX, "LABEL%c%ld:%02ld", wanted_s > 0 ? '-' : '+', minutes / 60, minutes % 60);
    return true;
}

/* The zone stays for the rest of this process, which reads and prints no local time. */
static bool move_past_latest_label(const char *failure) {
    char zone[LABEL_ZONE_MAX];
    struct tm local;
    time_t now = (time_t)(time_wall_ms() / 1000);
    return localtime_r(&now, &local) != NULL && label_zone_find(failure, local.tm_gmtoff, zone) &&
           setenv("TZ", zone, 1) == 0;
}

/* A new primary has the old timeline in pg_control until its first checkpoint ends. pgBackRest reads that file, has
 * PostgreSQL make a checkpoint, and then refuses the old timeline. So a second try succeeds. */
static status run_backup(const struct backups *backups, const char *primary, const char *options[],
                         struct error *error) {
    status result = run_behind_archiver(backups, primary, options, error);
    if (result != OK && strstr(error->text, "does not match pg_control timeline") != NULL)
        result = run_behind_archiver(backups, primary, options, error);
    if (result != OK && move_past_latest_label(error->text))
        result = run_behind_archiver(backups, primary, options, error);
    return result;
}

/* pgBackRest takes a file's time from the primary, and its content from the standby, which may not have written all
 * pages yet. A later or resumed backup would reuse that copy by its time, and lack the WAL that completes it. */
#define BY_CONTENT "--delta"
#define NO_EXPIRY  "--no-expire-auto" /* see tasks/backup/repository/backup_expiry.h */

/* Only the first backup creates the stanza. A later one would begin a second repository below an empty mount point. */
static bool is_first(const struct cluster_status *own) {
    return !json_is_object(json_object_get(own->backup, "last")) ||
           own->protocol < PROTOCOL_OF_GRANTS; /* which cannot forget the last one */
}

#define OPTIONS_MAX 16

#define SHARE_REPOSITORY \
    "All members must reach the primary and one repository, such as an NFS share. Then: ttorch backup now"
#define REPAIR_SOURCE \
    "\"ttorch status\" names the member that made the damaged backup. Repair its data, then run: ttorch backup now"

/* What ttorchd must learn of a backup, besides whether it succeeded. */
struct aftermath {
    bool is_damaged;
    char remedy[ERROR_HINT_MAX]; /* for a failure that ttorch has found itself; "" = none */
    bool lacks_authority;        /* the cluster's CA could not be stored */
    struct error unexpired;      /* why old backups have stayed */
};

/* The first `count` of `options` name the primary. There are none on the primary's own host. */
static status make_backup_with(const struct backups *backups, const struct cluster_status *own, const char *kind,
                               const char *options[static OPTIONS_MAX], unsigned count, struct aftermath *aftermath,
                               struct error *error) {
    bool needs_full, is_standby = count > 0;
    if (versions_prepare_stanza(backups, own, is_first(own), options, error) != OK)
        return FAILED;
    if (is_standby && backup_compare_repository(backups, own, error) != OK) {
        if (backup_remedy(error->text) == NULL)
            strcpy(aftermath->remedy, SHARE_REPOSITORY);
        return FAILED;
    }
    if (backup_damage_check_last(backups, &needs_full, error) != OK)
        return FAILED;
    if (is_standby)
        options[count++] = "--backup-standby";
    const char **type = &options[count++];
    bool is_full = needs_full || strcmp(kind, "full") == 0;
    *type = is_full ? "--type=full" : "--type=incr";
    options[count++] = BY_CONTENT;
    options[count++] = FIRST_REPOSITORY;
    options[count++] = BACKUPS_PROCESS_OPTION(backups, is_standby ? LOAD_BESIDE_STANDBY : LOAD_BESIDE_PRIMARY);
    options[count++] = NO_EXPIRY;
    if (run_backup(backups, own->primary, options, error) == OK)
        return OK;
    if (is_full || strstr(error->text, "is not later than latest backup label") == NULL)
        return FAILED;
    *type = "--type=full"; /* pgBackRest remembers the label of a full backup that was removed */
    return run_backup(backups, own->primary, options, error);
}

/* This host's PostgreSQL is a standby: pgBackRest reads its files, and asks the primary's for the rest. */
static status make_backup_of_standby(const struct backups *backups, const struct cluster_status *own, const char *kind,
                                     struct aftermath *aftermath, struct error *error) {
    char place[BACKUP_REMOTE_PLACE_MAX], self[PATH_MAX], *rest = NULL;
    if (backup_remote_ask_place(backups->config, own->primary, place, error) != OK)
        return FAILED;
    worker_find_program(self, sizeof self);
    const char *options[OPTIONS_MAX] = {STR_FORMAT("--cmd-ssh=%s", self), STR_FORMAT("--pg2-host=%s", own->primary)};
    unsigned count = 2;
    for (char *line = strtok_r(place, "\n", &rest); line != NULL && count < 8; line = strtok_r(NULL, "\n", &rest))
        if (str_starts_with(line, "--pg2-"))
            options[count++] = line;
    setenv(BACKUP_REMOTE_VARIABLE, backups->config->file, 1);
    status result = make_backup_with(backups, own, kind, options, count, aftermath, error);
    unsetenv(BACKUP_REMOTE_VARIABLE);
    return result;
}

/* pgBackRest only warns of pages with wrong checksums, and exits with 0. */
static status check_newest(const struct backups *backups, const char *primary, struct aftermath *aftermath,
                           struct error *error) {
    struct backup_set last = {.label = ""};
    if (backups_find_last(backups, &last, error) != OK)
        return FAILED;
    if (last.label[0] == '\0')
        return error_set(error, "pgBackRest does not list the backup that it has just made");
    if (!last.is_damaged)
        return backup_manifest_check_new(backups, last.label, error);
    aftermath->is_damaged = true;
    const char *self = backups->config->member;
    STR_SET(aftermath->remedy, "Check the disk of %s. Then%s: ttorch reclone %s", self,
            strcmp(self, primary) == 0 ? " switch over to an intact standby, and run" : "", self);
    return error_set(error, "the data of %s has pages with wrong checksums, so the backup %s is damaged", self,
                     last.label);
}

/* A failed expiry fails no backup: each repetition of it would make another old backup expire. */
static void expire(const struct backups *backups, const struct cluster_status *own, struct aftermath *aftermath) {
    struct error error;
    if (backup_expire(backups, own, &error) == OK)
        return;
    fprintf(stderr, "ttorch: warning: old backups were not removed: %s\n", error.text);
    if (own->protocol >= PROTOCOL_OF_GRANTS) /* a ttorchd of release 0.3 would reject that field */
        aftermath->unexpired = error;
}

/* A site that is cut off cannot hear of `ttorch recover` at the other one, but it finds that timeline in the archive.
 * Its backups would be of a lost history, and would make those of the surviving one expire. */
static status check_not_replaced(const struct backups *backups, const struct cluster_status *own,
                                 struct aftermath *aftermath, struct error *error) {
    auto_index struct archive_index index = {0};
    struct error unreadable; /* the backup itself reports that */
    const json_t *silent = NULL;
    EACH_ROW(site, json_object_get(own->json, "sites"))
        silent = flag_of(site, "silent") ? site : silent;
    if (silent == NULL || archive_index_read(&index, backups, &unreadable) != OK)
        return OK;
    uint32_t newest = archive_index_newest_wal(&index);
    if (newest < own->newest_timeline + TIMELINES_FREE)
        return OK;
    STR_SET(aftermath->remedy,
            "If it was, stop ttorchd at this site. If not, restore the link, or remove the members of site %s.",
            text_of(silent, "name"));
    return error_set(error, "the archive has timeline %u, so site %s may have been recovered without this one", newest,
                     text_of(silent, "name"));
}

static status make_backup(const struct client *client, const struct backups *backups, const char *kind,
                          struct aftermath *aftermath, struct error *error) {
    auto_status *own = NULL;
    if (status_get(client, &own, error) != OK)
        return FAILED;
    const char *options[OPTIONS_MAX] = {NULL};
    if (flag_of(own->backup, "read_only"))
        return error_set(error, "the repository belongs to another cluster");
    if (*own->primary == '\0')
        return error_set(error, "there is no primary now");
    if (backup_try_repository(backups, error) != OK || check_not_replaced(backups, own, aftermath, error) != OK)
        return FAILED;
    status made = strcmp(own->primary, backups->config->member) == 0
                      ? make_backup_with(backups, own, kind, options, 0, aftermath, error)
                      : make_backup_of_standby(backups, own, kind, aftermath, error);
    if (made != OK || lineage_archive(backups, own, error) != OK ||
        check_newest(backups, own->primary, aftermath, error) != OK)
        return FAILED;
    aftermath->lacks_authority = authority_copy_store(backups, client, error) != OK;
    if (!aftermath->lacks_authority) {
        expire(backups, own, aftermath);
        return OK;
    }
    fprintf(stderr, "ttorch: warning: %s\n", error->text);
    (void)error_set(&aftermath->unexpired, "one of them can have the only copy of the cluster's CA");
    return OK; /* the backup is good, and must not be repeated */
}

/* ---- a restore test ---- */

static status check_checksums(const struct restored *restored, struct error *error) {
    char output[4096];
    struct controldata contents;
    if (look_at(&contents, restored->backups->config, restored->directory, error) != OK)
        return FAILED;
    if (!contents.has_checksums)
        return OK;
    const char *const check[] = {STR_FORMAT("%s/pg_checksums", restored->programs), "--check", "-D",
                                 restored->directory, NULL};
    if (run_and_read_end(check, output, sizeof output, error) == OK)
        return OK;
    return error_set(error, "pg_checksums: %.300s", output);
}

/* Reads every table and index as far as amcheck does, in each database, and then every page. The users' event triggers
 * would run, and could fail, when the check creates its extension. */
static status check_contents(struct restored *restored, struct error *error) {
    const char *const amcheck[] = {"pg_amcheck", "--all", "--install-missing", NULL};
    if (restored_check_complete(restored, error) != OK || restored_roll_back_prepared(restored, error) != OK ||
        restored_run_in_all(restored, "UPDATE pg_event_trigger SET evtenabled = 'D'", error) != OK ||
        restored_run(restored, amcheck, -1, error) != OK)
        return FAILED;
    if (lost_pages_check(restored, error) != OK)
        return error_hint(error, "See \"A backup is damaged\" in BACKUP.md. After a repair: ttorch backup now --full");
    return restored_stop(restored, error) == OK ? check_checksums(restored, error) : FAILED;
}

static status drill(const struct client *client, const struct backups *backups, struct aftermath *aftermath,
                    struct error *error) {
    struct restored restored;
    struct restore_plan plan;
    if (restored_lock(backups, "drill", error) != OK ||
        restore_plan_make(&plan, backups, client, &(struct restore_target){.type = "latest", .is_test = true}, error) !=
            OK)
        return FAILED;
    status result = restored_make(&restored, backups, "drill", &plan, error);
    restore_plan_free(&plan);
    struct error unmarked;
    if ((result == OK ? plan.has_failed_before
                      : restored.has_begun && !restored_is_interrupted() && plan.can_be_marked) &&
        backup_damage_mark_unrestorable(backups, plan.label, result != OK, &unmarked) != OK) {
        fprintf(stderr, "ttorch: warning: could not record the result with the backup %s: %s\n", plan.label,
                unmarked.text);
        if (result != OK)
            error_prefix(error, "not marked as damaged");
    }
    if (result != OK)
        return FAILED;
    result = check_contents(&restored, error);
    if (watcher_check(error) != OK)
        result = FAILED;
    if (result == OK && plan.avoided[0] != '\0') {
        strcpy(aftermath->remedy, REPAIR_SOURCE); /* this member may have the only intact data */
        result = error_set(error, "the latest backup %s has %s; the earlier backup %s passed", plan.avoided,
                           plan.avoided_for, plan.label);
    }
    restored_remove(&restored);
    return result;
}

/* ---- what came of it ---- */

/* The repository, as the cluster's history sees it. */
struct inventory {
    struct cluster_status *own;
    struct lineage *lineage;
    struct backup_set *sets;
    unsigned count;
};

static void inventory_free(struct inventory *inventory) {
    status_free(inventory->own);
    lineage_free(inventory->lineage);
    free(inventory->sets);
}

#define auto_inventory __attribute__((cleanup(inventory_free)))

/* What could not be read stays empty. */
static status inventory_make(struct inventory *inventory, const struct client *client, const struct backups *backups,
                             struct error *error) {
    if (status_get(client, &inventory->own, error) != OK) { /* first: its last backup must be in the list */
        inventory->own = status_decode(NULL);
        return FAILED;
    }
    if (backups_list_with(backups, NEEDS_NO_ERROR, &inventory->sets, &inventory->count, error) != OK)
        return FAILED;
    return lineage_find(&inventory->lineage, backups, inventory->own, 0, error);
}

static Position start_of(const struct backup_set *set) {
    return (Position){.timeline = set->timeline, .lsn = set->start_lsn};
}

/* A restore avoids such a backup, and begins with an earlier one. */
static bool is_passed_over(const struct inventory *inventory, const struct backup_set *set) {
    return set->is_damaged || set->is_elsewhere || !backup_is_in_history(inventory->lineage, set);
}

static Position read_trusted(const struct cluster_status *own) {
    const json_t *known = json_object_get(own->backup, "trusted");
    if (known == NULL) /* a ttorchd of release 0.3 does not say */
        return (Position){0};
    return (Position){.timeline = (uint32_t)number_of(known, "timeline"), .lsn = (uint64_t)number_of(known, "lsn")};
}

/* Just behind the beginning of the latest backup. If it is not listed although the run has succeeded, the cause is a
 * temporary one, and this takes the backup that ttorchd knows. */
static Position find_behind_backups(const struct inventory *inventory, bool is_done) {
    for (unsigned i = inventory->lineage != NULL ? inventory->count : 0; i-- > 0;)
        if (backup_is_in_history(inventory->lineage, &inventory->sets[i]))
            return (Position){.timeline = inventory->sets[i].timeline, .lsn = inventory->sets[i].start_lsn + 1};
    int64_t timeline = inventory->own->timeline;
    int64_t lsn = number_of(inventory->own->backup, "last_stop_lsn");
    return is_done && timeline > 0 && lsn > 0 ? (Position){.timeline = (uint32_t)timeline, .lsn = (uint64_t)lsn}
                                              : (Position){0};
}

/* The first backup that begins at `trusted` or later, and from which the archive leads to the latest one. Returns NULL
 * if there is none, or if the archive cannot be read. */
static const struct backup_set *find_oldest(const struct inventory *inventory, const struct backups *backups,
                                            Position trusted) {
    struct error error;
    unsigned complete;
    auto_free char *settings = file_read(backups->settings);
    unsigned kept = backup_plan_find_oldest(settings != NULL ? settings : "", inventory->sets, inventory->count);
    if (inventory->lineage == NULL ||
        gaps_find_oldest(inventory->lineage, inventory->sets + kept, inventory->count - kept, &complete, &error) != OK)
        return NULL;
    for (const struct backup_set *set = &inventory->sets[kept + complete]; set < inventory->sets + inventory->count;
         set++)
        if (position_compare(start_of(set), trusted) >= 0 && !is_passed_over(inventory, set))
            return set;
    return NULL;
}

/* A test restores only the latest state, so one that passes does not show that an earlier failure was harmless. No
 * backup counts that was made before a test has passed again. */
static void add_oldest(const struct inventory *inventory, const struct backups *backups, bool is_done, json_t *report) {
    bool is_in_doubt =
        flag_of(inventory->own->backup, "in_doubt") || (!is_done && strcmp(text_of(report, "kind"), "drill") == 0);
    Position trusted = is_in_doubt ? find_behind_backups(inventory, is_done) : read_trusted(inventory->own);
    const struct backup_set *oldest =
        is_done && !is_in_doubt && inventory->count > 0 ? find_oldest(inventory, backups, trusted) : NULL;
    if (is_done)
        json_object_set_new(report, "oldest_ms",
                            json_integer((json_int_t)(oldest != NULL ? oldest->ended_ms : time_wall_ms())));
    if (oldest != NULL) /* so a gap stays known after a restore has left its timeline */
        trusted = start_of(oldest);
    if (inventory->own->protocol >= PROTOCOL_OF_GRANTS)
        json_object_set_new(
            report, "trusted",
            json_pack("{s:I, s:I}", "timeline", (json_int_t)trusted.timeline, "lsn", (json_int_t)trusted.lsn));
}

static void add_inventory(const struct client *client, const struct backups *backups, bool is_done, json_t *report) {
    struct error error;
    auto_inventory struct inventory inventory = {0};
    /* A ttorchd of release 0.3 would reject the fields that depend on the protocol. */
    if (inventory_make(&inventory, client, backups, &error) == OK && inventory.own->protocol >= PROTOCOL_OF_GRANTS)
        json_object_set_new(report, "archive_timeline",
                            json_integer(archive_index_newest_wal(&inventory.lineage->index)));
    unsigned last = inventory.count;
    while (last > 0 && inventory.sets[last - 1].is_elsewhere)
        last--;
    if (last > 0 && inventory.own->protocol >= PROTOCOL_OF_GRANTS)
        json_object_set_new(report, "stop_lsn", json_integer((json_int_t)inventory.sets[last - 1].stop_lsn));
    if (inventory.count > 0)
        json_object_set_new(report, "bytes", json_integer((json_int_t)inventory.sets[inventory.count - 1].bytes));
    add_oldest(&inventory, backups, is_done, report);
}

/* ---- whether the archive has what PostgreSQL has given to it ---- */

/* Whether the first repository has the last backup, or a later one of the user's. A wrong volume or an old snapshot
 * lacks it. Only backups of the cluster's history count, because LSNs repeat after a restore. */
static bool has_last_backup(const struct inventory *inventory, const struct backups *backups) {
    int64_t lsn = number_of(inventory->own->backup, "last_stop_lsn");
    for (unsigned i = inventory->count; i-- > 0;) {
        const struct backup_set *set = &inventory->sets[i];
        if ((int64_t)set->stop_lsn >= lsn && !set->is_elsewhere && backup_is_in_history(inventory->lineage, set) &&
            backup_damage_has_manifests(backups, set))
            return true;
    }
    return false;
}

/* The repository has the stanza's WAL, so it is mounted, but pgBackRest finds no catalogue of backups. */
static bool has_lost_catalogue(const struct backups *backups) {
    char state[BACKUP_STATE_MAX], names[4096];
    struct error error;
    const char *const options[] = {STR_FORMAT("archive/%s", backups->stanza), NULL};
    return backups_read_state(backups, state, &error) == OK && strcmp(state, "none") == 0 &&
           backups_read(backups, "repo-ls", options, names, sizeof names, &error) == OK && names[0] != '\0';
}

static int fill_archive(const struct client *client, const struct backups *backups, uint64_t limit) {
    struct error error;
    auto_inventory struct inventory inventory = {0};
    if (inventory_make(&inventory, client, backups, &error) != OK)
        return worker_failed(&error);
    bool is_done =
        inventory.own->fresh && archive_fill(inventory.lineage, inventory.sets, inventory.count, limit) == OK;
    return is_done ? EXIT_SUCCESS : EXIT_FAILURE;
}

static void fill_from(const struct inventory *inventory, const char *member, uint64_t limit) {
    const struct config *config = inventory->lineage->backups->config;
    struct error error;
    char answer[ERROR_TEXT_MAX];
    if (strcmp(member, config->member) == 0)
        (void)archive_fill(inventory->lineage, inventory->sets, inventory->count, limit);
    else
        printf("%s: %s\n", member,
               backup_remote_ask_line(config, member, ARCHIVE_FILL, answer, &error) == OK ? answer : error.text);
}

/* `ret_gap`: as of gaps_find_recent, after the members have added what they have. */
static status find_lasting_gap(struct inventory *inventory, const char *range, uint64_t *ret_gap, struct error *error) {
    struct lineage *lineage = inventory->lineage;
    uint64_t from = read_lsn(range), to = read_lsn(range + strcspn(range, " "));
    if (gaps_find_recent(lineage, inventory->sets, inventory->count, from, to, ret_gap, error) != OK)
        return FAILED;
    for (const struct member_status *member = inventory->own->members;
         *ret_gap != 0 && member < inventory->own->members_end; member++) {
        if (strcmp(member->name, inventory->own->self) != 0 && strcmp(member->state, "streaming") != 0)
            continue;
        fill_from(inventory, member->name, to);
        archive_index_free(&lineage->index);
        if (archive_index_read(&lineage->index, lineage->backups, error) != OK ||
            gaps_find_recent(lineage, inventory->sets, inventory->count, from, to, ret_gap, error) != OK)
            return FAILED;
    }
    return OK;
}

static bool lacks_history(const struct lineage *lineage) {
    return !lineage->is_foreign && !lineage->is_former && lineage->line.count > 0 &&
           !archive_index_has_history(&lineage->index, lineage->line.newest);
}

static int check_archive(const struct client *client, const struct backups *backups, const char *range) {
    struct error error;
    char lsn[LSN_TEXT_MAX];
    uint64_t gap = 0;
    auto_inventory struct inventory inventory = {0};
    status result = inventory_make(&inventory, client, backups, &error);
    if (result == OK && rival_has_taken_names(inventory.lineage, client, read_lsn(range + strcspn(range, " "))))
        return EXIT_ARCHIVE_MIXED;
    if (result == OK && lacks_history(inventory.lineage))
        result = lineage_archive(backups, inventory.own, &error);
    if (result == OK)
        result = find_lasting_gap(&inventory, range, &gap, &error);
    bool has_last = result == OK && has_last_backup(&inventory, backups);
    if (result != OK && !has_lost_catalogue(backups))
        return worker_failed(&error);
    if (!has_last)
        puts("the repository lacks the last backup");
    else if (gap != 0)
        printf("no backup and WAL in the repository lead to %s\n", lsn_text(gap, lsn));
    return gap != 0 || !has_last ? EXIT_ARCHIVE_GAP : EXIT_SUCCESS;
}

/* After a restore to an earlier time, the last backup is not of the cluster's history. */
static bool was_restored_since_backup(const struct cluster_status *own) {
    return number_of(own->backup, "restored_ms") > number_of(json_object_get(own->backup, "last"), "began_ms");
}

/* See daemon/repository_watch.h. A remote standby that is cut off may not know the present timeline. That is no
 * fault of the repository. */
static int check_reach(const struct client *client, const struct backups *backups) {
    struct error error;
    auto_inventory struct inventory inventory = {0};
    status result = backup_try_repository(backups, &error);
    if (result == OK && inventory_make(&inventory, client, backups, &error) != OK)
        result = inventory.own->fresh ? FAILED : OK;
    else if (result == OK && inventory.own->fresh && !versions_await_backup(inventory.own) &&
             !was_restored_since_backup(inventory.own) && !has_last_backup(&inventory, backups))
        result = error_set(&error, "the repository that this host sees lacks the last backup");
    if (result != OK)
        printf("%.*s\n", (int)strcspn(error.text, "\n"), error.text);
    return result == OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* Leaves out the far timelines of restores and recoveries, and the empty history files that lead to them. */
static int print_newest_timeline(const struct backups *backups) {
    auto_index struct archive_index index = {0};
    struct error error;
    if (backups->is_read_only)
        return EXIT_SUCCESS;
    if (archive_index_read(&index, backups, &error) != OK) {
        printf("%.*s\n", (int)strcspn(error.text, "\n"), error.text);
        return EXIT_FAILURE;
    }
    uint32_t newest = archive_index_newest(&index), far = lineage_find_local_timeline(backups) + TIMELINES_FREE - 1;
    printf(UNARCHIVE_NEWEST "%u\n", newest < far ? newest : archive_index_find_wal_below(&index, far));
    return EXIT_SUCCESS;
}

/* PostgreSQL on this host goes first, with the processor and with the disk. The programs that follow inherit this. */
static void be_modest(void) {
    enum { IOPRIO_WHO_PROCESS = 1, BEST_EFFORT = 2 << 13, LOWEST = 7 };
    (void)!nice(10);
    (void)!syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, BEST_EFFORT | LOWEST);
}

/* Small tasks of ttorchd, of which the cluster needs no report. */
static int help(const struct client *client, const char *settings_file, const char *kind) {
    struct backups backups;
    struct error error;
    bool cleans = strcmp(kind, "clean") == 0; /* also the copy of a rehearsal, which needs no repository */
    if ((cleans ? backups_open_host(&backups, settings_file, &error) : backups_open(&backups, settings_file, &error)) !=
        OK)
        return worker_failed(&error);
    int code = EXIT_SUCCESS;
    if (cleans)
        restored_clean(&backups);
    else if (strcmp(kind, REACH_CHECK) == 0)
        code = check_reach(client, &backups);
    else if (strcmp(kind, SIGN_OF_LIFE) == 0)
        code = rival_leave_sign(&backups, &error) == OK ? EXIT_SUCCESS : worker_failed(&error);
    else if (strcmp(kind, ARCHIVE_NEWEST) == 0)
        code = print_newest_timeline(&backups);
    else if (str_starts_with(kind, ARCHIVE_CHECK))
        code = check_archive(client, &backups, kind + strlen(ARCHIVE_CHECK));
    else if (str_starts_with(kind, ARCHIVE_FILL))
        code = fill_archive(client, &backups, read_lsn(kind + strlen(ARCHIVE_FILL)));
    else if (str_starts_with(kind, ARCHIVE_FETCH))
        code = backup_clone_fetch(client, &backups, read_lsn(kind + strlen(ARCHIVE_FETCH)));
    else if (str_starts_with(kind, UNARCHIVE))
        code = continuation_fetch(client, &backups, kind + strlen(UNARCHIVE));
    else
        code = backup_help_standby(&backups, kind);
    backups_close(&backups);
    return code;
}

/* A ttorchd of release 0.3 would reject the report. */
static bool daemon_takes_remedy(const struct client *client) {
    auto_status *own = NULL;
    return status_get(client, &own, NULL) == OK && json_object_get(own->json, "own_archive") != NULL;
}

/* JSON takes only valid UTF-8, and ttorchd reads a report without "failure" as a success. So if the text is invalid,
 * this replaces its bytes outside ASCII. */
static void add_text(json_t *report, const char *name, const char *text, int most) {
    char cut[ERROR_TEXT_MAX];
    while (most > 0 && strlen(text) > (size_t)most && (text[most] & 0xC0) == 0x80) /* within a character */
        most--;
    STR_SET(cut, "%.*s", most, text);
    if (json_object_set_new(report, name, json_string(cut)) == 0)
        return;
    for (char *at = cut; *at != '\0'; at++)
        if ((unsigned char)*at > '~')
            *at = '?';
    json_object_set_new(report, name, json_string(cut));
}

int backup_run(const struct client *client, const char *settings_file, const char *kind) {
    if (strcmp(kind, "clone") == 0)
        return backup_clone(client, settings_file);
    if (str_starts_with(kind, HOST_CHECK))
        return backup_members_answer(settings_file, kind + strlen(HOST_CHECK));
    struct backups backups;
    struct error error = {""};
    if (STR_IS_ONE_OF(kind, "archive", "clean", REACH_CHECK, SIGN_OF_LIFE, ARCHIVE_NEWEST) ||
        str_starts_with(kind, "try:") || str_starts_with(kind, REPOSITORY_CHECK) ||
        str_starts_with(kind, ARCHIVE_CHECK) || str_starts_with(kind, ARCHIVE_FILL) ||
        str_starts_with(kind, ARCHIVE_FETCH) || str_starts_with(kind, UNARCHIVE))
        return help(client, settings_file, kind);
    struct aftermath aftermath = {0};
    be_modest();
    json_auto_t *report = json_pack("{s:s, s:I}", "kind", kind, "began_ms", (json_int_t)time_wall_ms());
    status result = backups_open(&backups, settings_file, &error);
    if (result == OK) {
        result = strcmp(kind, "drill") == 0 ? drill(client, &backups, &aftermath, &error)
                                            : make_backup(client, &backups, kind, &aftermath, &error);
        add_inventory(client, &backups, result == OK, report);
        backups_close(&backups);
    }
    json_object_set_new(report, "ended_ms", json_integer((json_int_t)time_wall_ms()));
    if (result != OK) {
        add_text(report, "failure", error.text, 180);
        const char *remedy = aftermath.remedy; /* the words that select a hint can lie behind the cut */
        if (remedy[0] == '\0' && strlen(error.hint) <= 150)
            remedy = error.hint;
        if (remedy[0] != '\0' && daemon_takes_remedy(client))
            add_text(report, "remedy", remedy, 150);
        worker_failed(&error);
    }
    if (aftermath.lacks_authority)
        json_object_set_new(report, "lacks_ca", json_true());
    if (aftermath.unexpired.text[0] != '\0')
        add_text(report, "unexpired", aftermath.unexpired.text, 150);
    json_auto_t *answer = NULL;
    int code =
        client_post(client, "/v1/backup/done", report, &answer, &error) == OK ? EXIT_SUCCESS : worker_failed(&error);
    return result == OK ? code : aftermath.is_damaged ? EXIT_DAMAGED : EXIT_FAILURE;
}
