/* Takes the place for a restored server, fills it, and removes it. */
#include "tasks/backup/restore/restored.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/platform/layout.h"
#include "config/programs.h"
#include "model/saved_settings.h"
#include "net/row.h"
#include "net/sql.h"
#include "postgres/db.h"
#include "postgres/files/controldata.h"
#include "postgres/server/private_server.h"
#include "tasks/backup/restore/disks.h"
#include "tasks/backup/restore/place.h"
#include "tasks/backup/restore/restored.sql.h"
#include "tasks/backup/restore/restored_server.h"
#include "tasks/backup/restore/sandbox.h"
#include "tasks/backup/restore/watcher.h"
#include "tasks/upgrade/link/objects.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* Fetches a backup with pgBackRest, and recovers it to the target. Some targets need several tries. */

void restored_programs(char *ret_directory, size_t size, const struct config *config, const char *data_directory) {
    if (programs_find_major(config, layout_read_major(data_directory), ret_directory, size, NULL) == OK)
        return;
    if (config->postgresql.bin_directory[0] != '\0')
        str_print(ret_directory, size, "%s", config->postgresql.bin_directory);
    else if (layout_find_programs(layout_read_major(data_directory), ret_directory, size) == 0)
        str_print(ret_directory, size, "%s", layout_name_programs(layout_read_major(data_directory)).text);
}

/* ttorch sets the target itself, so pgBackRest has no reason to compare the backup with the archive's last timeline. */
static status fetch_files(struct restored *restored, const struct restore_plan *plan, struct error *error) {
    enum { FIXED = 9 };
    struct disks_map map = {0};
    const char *options[FIXED + DISKS_MAX + 1] = {
        STR_FORMAT("--pg1-path=%s", restored->directory),
        STR_FORMAT("--tablespace-map-all=%s", restored->tablespaces),
        BACKUPS_PROCESS_OPTION(restored->backups, plan->target.is_test ? LOAD_BESIDE_STANDBY : LOAD_RESTORE),
        STR_FORMAT("--set=%s", plan->label),
        "--type=default",
        "--target-timeline=current",
        "--no-link-all",
        "--no-delta",
        BACKUPS_LOCK_OPTION(restored->backups, restored->directory)};
    if (!plan->has_one_disk)
        disks_take(&map, restored->backups, plan->label, plan->lineage->is_foreign, plan->new_timeline != 0,
                   restored->tablespaces);
    for (unsigned i = 0; i < map.count; i++)
        options[FIXED + i] = map.options[i];
    status result = backups_run(restored->backups, "restore", options, error);
    /* If pgBackRest was killed, its lock file is still in that directory. */
    const char *locks = strchr(options[FIXED - 1], '=') + 1;
    DIRECTORY_FOREACH(file, locks) { (void)unlink(file.path); }
    (void)rmdir(locks);
    disks_free(&map);
    return result;
}

/* The settings may be used days later, and the operator must learn how old they are. */
static status date_settings(const struct restored *restored, const struct restore_plan *plan, struct error *error) {
    const char *path = RESTORED_PATH(restored, SAVED_SETTINGS_FILE);
    auto_close int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    return dprintf(fd, SAVED_BACKUP " %s %llu\n", plan->label, (unsigned long long)plan->began_ms) > 0
               ? OK
               : error_set(error, "%s: %s", path, strerror(errno));
}

/* Replaces what an earlier try has left. */
static status unpack(struct restored *restored, const struct restore_plan *plan, struct error *error) {
    (void)supervisor_stop(&restored->sandboxed, SIGQUIT);
    if (*watcher_alarm() || disks_empty_copy(restored->directory, restored->tablespaces, error) != OK ||
        restored_is_interrupted())
        return FAILED;
    restored->has_begun = restore_plan_check_room(restored->backups, plan, error) == OK;
    if (!restored->has_begun || fetch_files(restored, plan, error) != OK)
        return FAILED;
    restored_programs(restored->programs, sizeof restored->programs, restored->backups->config, restored->directory);
    sql_set_major(layout_read_major(restored->directory));
    if (date_settings(restored, plan, error) != OK || restored_prepare_files(restored, error) != OK)
        return FAILED;
    inherited_find(&restored->inherited, restored->backups->config, restored->programs, restored->directory,
                   plan->lineage->is_foreign);
    return OK;
}

/* True if the transaction had its number before the backup began. Such numbers wrap around. */
static bool began_before_backup(const struct restored *restored, const char *xid) {
    char control[CONTROL_MAX];
    if (restored_read_control(restored, restored->directory, control, NULL) != OK)
        return false;
    uint32_t next = controldata_parse(control).next_xid;
    return next != 0 && (int32_t)((uint32_t)strtoull(xid, NULL, 10) - next) < 0;
}

/* The repository does not know which transactions a backup has, so this goes back one backup after the other. A
 * transaction that is older than the first backup can still have ended after it. */
static status reach_transaction(struct restored *restored, struct restore_plan *plan, struct error *error) {
    char rest[TARGET_MAX];
    const char *xid = plan->target.value, *target = STR_FORMAT("recovery_target_xid = '%s'\n", xid);
    while (unpack(restored, plan, error) == OK) {
        bool is_older = began_before_backup(restored, xid), has_earlier;
        if (!is_older && restored_recover(restored, plan, target, error) == OK)
            return OK;
        if (!is_older && restored->gap_lsn == 0 && restored_find_in_log(restored, UNREACHED, rest))
            return error_set_hint(error,
                                  "The number of a savepoint, as xmin may show it, is no target. Name a time instead.",
                                  "the archive has no end of transaction %s", xid);
        if (!is_older && !restored_find_in_log(restored, TOO_EARLY, rest))
            return FAILED;
        if (restore_plan_go_back(plan, &has_earlier, error) != OK)
            return FAILED;
        if (has_earlier) {
            fprintf(stderr,
                    "ttorch: transaction %s began before the end of that backup; trying the earlier backup %s\n", xid,
                    plan->label);
            continue;
        }
        if (is_older && restored_recover(restored, plan, target, error) == OK)
            return OK;
        if (restored->gap_lsn != 0 ||
            (!restored_find_in_log(restored, TOO_EARLY, rest) && !restored_find_in_log(restored, UNREACHED, rest)))
            return FAILED;
        error_set(error, "the archive has no commit of transaction %s after the backup %s", xid, plan->label);
        return error_hint(error, "Name a later transaction, or a time: see \"ttorch backup list\". For a transaction "
                                 "before a major upgrade, add --backup with a backup of that version.");
    }
    return FAILED;
}

/* True if DROP DATABASE, or the creation or removal of a tablespace, has changed files but has not committed. */
static bool has_half_statement(const struct restored *restored) {
    auto_clear PGresult *found = restored_ask(restored, "postgres", RESTORED_HALF_STATEMENT_SQL, NULL);
    return PQntuples(found) > 0;
}

/* For a time, PostgreSQL replays up to the first commit after it, and so all that a statement does before its commit.
 * This stops at the last commit before the time instead. The log has only the time of that commit, so a first run stops
 * just before it to learn its number, and a second run continues from there. */
static status reach_last_commit(struct restored *restored, const struct restore_plan *plan, struct error *error) {
    char time[TARGET_MAX], stop[TARGET_MAX], target[2 * TARGET_MAX];
    bool has_commit = restored_find_in_log(restored, "last completed transaction was at log time ", time);
    if (!has_commit &&
        !restored_find_in_log(restored, "redo done at ", stop)) /* else the log is known to name no commit */
        return error_set(error, "the log of the restored PostgreSQL does not show where its replay ended");
    if (unpack(restored, plan, error) != OK)
        return FAILED;
    if (has_commit) {
        STR_SET(target,
                "recovery_target_time = '%s'\nrecovery_target_inclusive = off\nrecovery_target_action = shutdown\n",
                time);
        (void)!restored_recover(restored, plan, target, error); /* it "fails", because the server ends at that target */
        if (restored_is_interrupted() || !restored_find_in_log(restored, "recovery stopping before ", stop))
            return FAILED;
        unsigned xid;
        int length = 0;
        if (sscanf(stop, "%*s of transaction %u, time %n", &xid, &length) != 1 || strcmp(stop + length, time) != 0) {
            error_set(error, "could not find the last commit before the target");
            return error_hint(error, "Name a time before %s.", time);
        }
        has_commit = !restored_find_in_log(restored, TOO_EARLY, stop);
        STR_SET(target, "recovery_target_xid = '%u'\n", xid);
    }
    return restored_recover(restored, plan, has_commit ? target : "recovery_target = immediate\n", error);
}

/* Fills the place of `restored`, and leaves its server running at the plan's target. */
static status restored_reach_target(struct restored *restored, struct restore_plan plan, struct error *error) {
    bool is_time = strcmp(plan.target.type, "time") == 0;
    if (strcmp(plan.target.type, "xid") == 0)
        return reach_transaction(restored, &plan, error);
    const char *target = is_time ? STR_FORMAT("recovery_target_time = '%s'\n", plan.target.value) : "";
    if (unpack(restored, &plan, error) != OK || restored_recover(restored, &plan, target, error) != OK)
        return FAILED;
    if (!is_time || !has_half_statement(restored))
        return OK;
    fputs("ttorch: the replay has ended within a statement that drops a database or changes a tablespace; restoring "
          "again, to the last commit before the target\n",
          stderr);
    return reach_last_commit(restored, &plan, error);
}

static void remove_directories(const char *directory, const char *tablespaces) {
    struct error error;
    if (disks_remove_copy(directory, tablespaces, &error) != OK)
        fprintf(stderr, "ttorch: %s: remove it: %s\n", directory, error.text);
    else
        place_leave();
}

/* A server never outlives its supervisor, so the process number in an old postmaster.pid is never used. */
void restored_remove(struct restored *restored) {
    (void)supervisor_stop(&restored->sandboxed, SIGQUIT);
    if (*watcher_alarm())
        watcher_stop(); /* it may still be emptying the copy */
    remove_directories(restored->directory, restored->tablespaces);
    watcher_stop();
}

/* A lack of room says nothing about the backup. */
static status reach_with_room(struct restored *restored, const struct restore_plan *plan, struct error *error) {
    restored->has_begun = true;
    status result = restored_reach_target(restored, *plan, error);
    if (!restored->has_begun || watcher_check(error) == OK)
        return result;
    restored->has_begun = false;
    return FAILED;
}

static status retry_on_one_disk(struct restored *restored, struct restore_plan plan, struct error *error) {
    fprintf(stderr, "ttorch: warning: %s; restoring again, with all tablespaces beside the data directory\n",
            error->text);
    plan.has_one_disk = true;
    (void)supervisor_stop(&restored->sandboxed, SIGQUIT);
    watcher_stop();
    if (disks_empty_copy(restored->directory, restored->tablespaces, error) != OK ||
        watcher_start(restored->directory, restored->tablespaces, error) != OK)
        return FAILED;
    return reach_with_room(restored, &plan, error);
}

static status lock_and_clean(const struct backups *backups, const char *name, nsec patience, struct error *error) {
    char directory[PATH_MAX], tablespaces[PATH_MAX + 16];
    if (place_lock(backups, name, patience, error) != OK)
        return FAILED;
    if (place_find_left(backups, directory, tablespaces))
        remove_directories(directory, tablespaces);
    else
        place_leave();
    return OK;
}

/* After a restore was killed, its watcher and ttorchd's clean-up each have the lock for a moment. */
status restored_lock(const struct backups *backups, const char *name, struct error *error) {
    return lock_and_clean(backups, name, msec(1800), error);
}

void restored_clean(const struct backups *backups) {
    static const char *const names[] = {"restored", "restore", "drill"};
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++) {
        (void)!lock_and_clean(backups, names[i], 0, NULL);
        place_unlock();
    }
}

static status take_place(struct restored *restored, const struct backups *backups, const char *name,
                         struct error *error) {
    *restored = (struct restored){.backups = backups, .superuser = backups->config->postgresql.superuser};
    STR_SET(restored->directory, "%s.%s", backups->config->postgresql.data_directory, name);
    STR_SET(restored->tablespaces, "%s" PLACE_TABLESPACES, restored->directory);
    restored_catch_interrupts();
    return place_take(restored->directory, error) == OK
               ? watcher_start(restored->directory, restored->tablespaces, error)
               : FAILED;
}

/* A database that refuses the login cannot have had an upgrade. */
static bool has_upgrade_objects(const struct restored *restored) {
    bool has = false;
    auto_clear PGresult *names =
        restored_ask(restored, "postgres", "SELECT datname FROM pg_database WHERE datallowconn", NULL);
    for (int i = 0; !has && i < PQntuples(names); i++) {
        auto_clear PGresult *found = restored_ask(restored, row_text(names, i, ONLY_COLUMN),
                                                  "SELECT FROM pg_namespace WHERE nspname = '" UPGRADE_NAME "'", NULL);
        has = PQntuples(found) > 0;
    }
    return has;
}

/* A backup from the time of an upgrade would reject DDL. The rows are worth more than a clean catalog. */
static void remove_upgrade_objects(const struct restored *restored) {
    struct error error;
    struct pg_server server = {
        .major = layout_read_major(restored->directory), .port = PRIVATE_SERVER_PORT, .user = restored->superuser};
    STR_SET(server.socket_directory, "%s", restored->directory);
    if (has_upgrade_objects(restored) && objects_remove(NULL, &server, &error) != OK)
        fprintf(stderr,
                "ttorch: warning: the restored data keeps objects of a major upgrade: %s\n"
                "hint: End the prepared transactions, if there are any. Then run in each database: SET "
                "session_replication_role = replica; DROP PUBLICATION IF EXISTS " UPGRADE_NAME "; DROP SCHEMA IF "
                "EXISTS " UPGRADE_NAME " CASCADE. Check the REPLICA IDENTITY of tables without a primary key.\n",
                error.text);
}

status restored_make(struct restored *ret_restored, const struct backups *backups, const char *name,
                     const struct restore_plan *plan, struct error *error) {
    struct restored *restored = ret_restored;
    if (sandbox_check(error) != OK || take_place(restored, backups, name, error) != OK)
        return FAILED;
    if (reach_with_room(restored, plan, error) == OK ||
        (!restored->has_begun && !restored_is_interrupted() && watcher_blames_other_disk() &&
         retry_on_one_disk(restored, *plan, error) == OK)) {
        remove_upgrade_objects(restored);
        return OK;
    }
    restored_remove(restored);
    return restored_is_interrupted() ? error_set(error, "interrupted; nothing was changed") : FAILED;
}

status restored_begin_live(struct restored *ret_restored, const struct backups *backups, const char *name,
                           struct error *error) {
    if (take_place(ret_restored, backups, name, error) != OK)
        return FAILED;
    ret_restored->is_live = true;
    restored_programs(ret_restored->programs, sizeof ret_restored->programs, backups->config,
                      backups->config->postgresql.data_directory);
    return OK;
}
