/* pgBackRest chooses the backup and writes the files. The settings are ttorch's own: those of the backup lead to the
 * live data directory, and may ask for more memory than there is beside a PostgreSQL that is in use. */
#include "backup/restore/restored.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "backup/restore/cold_copy.h"
#include "backup/restore/disks.h"
#include "backup/restore/place.h"
#include "backup/restore/restored_wal.h"
#include "backup/restore/sandbox.h"
#include "backup/restore/watcher.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/str.h"
#include "config/programs.h"
#include "model/saved_settings.h"
#include "model/topology.h"
#include "net/row.h"
#include "net/sql.h"
#include "postgres/db.h"
#include "postgres/files/controldata.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"
#include "postgres/log/log_cause.h"
#include "postgres/log/log_file.h"
#include "postgres/log/log_text.h"
#include "postgres/programs/run.h"
#include "postgres/server/private_server.h"
#include "upgrade/link/objects.h"

#define CONTROL_MAX 8192  /* of the output of pg_controldata */
#define TARGET_MAX  256   /* of the settings that name a target */
#define ORIGINS_MAX 65535 /* a replication origin has a number of 16 bits */

#define TOO_EARLY "before consistent recovery point"  /* PostgreSQL's words for a target within the backup */
#define UNREACHED "before configured recovery target" /* and for one behind the WAL */

static volatile sig_atomic_t interrupted;

static void on_interrupt(int number) {
    (void)number;
    int cause = errno;
    interrupted = 1;
    watcher_end_work();
    errno = cause;
}

void restored_catch_interrupts(void) {
    static bool is_done;
    const struct sigaction action = {.sa_handler = on_interrupt};
    if (is_done)
        return;
    is_done = true;
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    if (signal(SIGHUP, SIG_IGN) != SIG_IGN) /* nohup ignores it */
        sigaction(SIGHUP, &action, NULL);
}

bool restored_is_interrupted(void) { return interrupted != 0; }

/* ---- its files ---- */

void restored_programs(char *ret_directory, size_t size, const struct config *config, const char *data_directory) {
    if (programs_find_major(config, layout_read_major(data_directory), ret_directory, size, NULL) == OK)
        return;
    if (config->postgresql.bin_directory[0] != '\0')
        snprintf(ret_directory, size, "%s", config->postgresql.bin_directory);
    else if (layout_find_programs(layout_read_major(data_directory), ret_directory, size) == 0)
        snprintf(ret_directory, size, "%s", layout_name_programs(layout_read_major(data_directory)).text);
}

static void remove_directories(const char *directory, const char *tablespaces) {
    struct error error;
    if (disks_remove_copy(directory, tablespaces, &error) != OK)
        fprintf(stderr, "ttorch: %s: remove it: %s\n", directory, error.text);
    else
        place_leave();
}

/* Removes pgBackRest's lock directory. If pgBackRest was killed, its lock file is still in there. */
static void remove_lock(const char *directory) {
    DIRECTORY_FOREACH(file, directory) { (void)unlink(file.path); }
    (void)rmdir(directory);
}

/* ttorch sets the target itself, so pgBackRest has no reason to compare the backup with the archive's last timeline. */
static status fetch_files(struct restored *restored, const struct restore_plan *plan, struct error *error) {
    enum { FIXED = 9 };
    struct disks_map map = {0};
    const char *options[FIXED + DISKS_MAX + 1] = {STR_FORMAT("--pg1-path=%s", restored->directory),
                                                  STR_FORMAT("--tablespace-map-all=%s", restored->tablespaces),
                                                  "--process-max=2",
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
    remove_lock(strchr(options[FIXED - 1], '=') + 1);
    disks_free(&map);
    return result;
}

static status read_control(const struct restored *restored, const char *directory, char ret_text[static CONTROL_MAX],
                           struct error *error) {
    const char *program = STR_FORMAT("%s/pg_controldata", restored->programs);
    if (run_and_read_all((const char *const[]){program, "-D", directory, NULL}, ret_text, CONTROL_MAX, error) != OK)
        return error_set(error, "pg_controldata failed: %.300s", ret_text);
    return controldata_parse(ret_text).segment_size != 0
               ? OK
               : error_set(error, "pg_controldata gave an unknown answer: %.200s", ret_text);
}

/* ---- its settings ---- */

/* These settings size the tables that the replay fills with prepared transactions and their locks. PostgreSQL records
 * them in pg_control, and the restored cluster would keep a higher value. So only a copy for a look gets spare room.
 * A restore test gets none, because it must fail where a restore would. */
static const struct {
    const char *name;
    unsigned long for_a_look;
} limit_kinds[] = {{"max_connections", 100},
                   {"max_wal_senders", 0},
                   {"max_prepared_transactions", 100},
                   {"max_locks_per_transaction", 256}};
#define LIMITS (sizeof limit_kinds / sizeof *limit_kinds)

/* Raises each limit to the value in the pg_control of `directory`. Returns true if one has grown. */
static bool raise_limits(const struct restored *restored, const char *directory, unsigned long limits[static LIMITS]) {
    char control[CONTROL_MAX];
    struct error error;
    bool has_grown = false;
    if (layout_read_major(directory) != layout_read_major(restored->directory) ||
        read_control(restored, directory, control, &error) != OK)
        return false;
    for (unsigned i = 0; i < LIMITS; i++) {
        unsigned long value = controldata_parse_limit(control, limit_kinds[i].name);
        has_grown |= value > limits[i];
        limits[i] = value > limits[i] ? value : limits[i];
    }
    return has_grown;
}

/* Without hot_standby the server lets nobody in before it has replayed all. With track_commit_timestamp off it would
 * then erase the commit timestamps: the cluster's own setting decides that later. */
static status write_settings(const struct restored *restored, uint32_t timeline, bool stays, const char *target,
                             const unsigned long limits[static LIMITS], const char *control, struct error *error) {
    unsigned long segment_mb = controldata_parse(control).segment_size >> 20;
    char *text = NULL;
    size_t length;
    FILE *out = open_memstream(&text, &length);
    if (out == NULL)
        return error_set(error, "out of memory");
    fprintf(out, "restore_command = '%s'\nrecovery_target_action = 'promote'\nrecovery_target_timeline = '%u'\n%s",
            RESTORED_WAL_COMMAND, timeline, target);
    fputs("shared_buffers = '64MB'\ndynamic_shared_memory_type = mmap\nfsync = off\n", out);
    fprintf(out, "track_commit_timestamp = on\n%s = %d\n",
            pg_has(layout_read_major(restored->directory), PG_ORIGINS_SETTING) ? "max_active_replication_origins"
                                                                               : "max_replication_slots",
            ORIGINS_MAX);
    if (pg_has(layout_read_major(restored->directory),
               PG_RECOVERY_PREFETCH)) /* it would fetch WAL behind the target, and fail if that is damaged */
        fputs("recovery_prefetch = off\n", out);
    if (!stays) /* with checksums, even a read can write each page into the WAL */
        fputs("full_page_writes = off\n", out);
    inherited_print(out, &restored->inherited);
    fprintf(out, "min_wal_size = '%luMB'\nmax_wal_size = '%luMB'\n", 2 * segment_mb, 1024 + segment_mb);
    for (unsigned i = 0; i < LIMITS; i++)
        fprintf(out, "%s = %lu\n", limit_kinds[i].name, limits[i]);
    fclose(out);
    status result = file_write(RESTORED_PATH(restored, "ttorch.restored.conf"), 0600, text, error);
    free(text);
    return result;
}

/* The settings may be used days later, and the operator must learn how old they are. */
static status date_settings(const struct restored *restored, const struct restore_plan *plan, struct error *error) {
    const char *path = RESTORED_PATH(restored, SAVED_SETTINGS_FILE);
    int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    status result = dprintf(fd, SAVED_BACKUP " %s %llu\n", plan->label, (unsigned long long)plan->began_ms) > 0
                        ? OK
                        : error_set(error, "%s: %s", path, strerror(errno));
    close(fd);
    return result;
}

static status prepare_files(const struct restored *restored, struct error *error) {
    const char *path = RESTORED_PATH(restored, PG_AUTO_CONF);
    if (rename(path, RESTORED_PATH(restored, "ttorch.auto.conf")) != 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    if (file_write(RESTORED_PATH(restored, "ttorch.hba"), 0600, PRIVATE_SERVER_HBA, error) != OK ||
        file_touch(RESTORED_PATH(restored, PG_RECOVERY_SIGNAL), error) != OK)
        return FAILED;
    return path_remove(RESTORED_PATH(restored, PG_STANDBY_SIGNAL), error);
}

/* ---- its server ---- */

/* Copies the rest of the last line of the log that has `words`. Returns false if no line has them. */
static bool find_in_log(const struct restored *restored, const char *words, char ret_rest[static TARGET_MAX]) {
    return log_file_find(RESTORED_PATH(restored, "ttorch.log"), words, ret_rest, TARGET_MAX);
}

status restored_check_complete(const struct restored *restored, struct error *error) {
    char gap[LSN_TEXT_MAX], end[LSN_TEXT_MAX];
    if (restored->gap_lsn == 0)
        return OK;
    if (restored->gap_lsn >= restored->archived_lsn)
        return error_set(error, "the archive has a gap: the replay ended at an invalid record in its last WAL segment");
    return error_set(error, "the archive has a gap: the replay ended by %s, but the archive has WAL up to %s",
                     lsn_text(restored->gap_lsn, gap), lsn_text(restored->archived_lsn, end));
}

static status tell_log(const struct restored *restored, struct error *error) {
    char text[16384];
    (void)log_file_read_end(RESTORED_PATH(restored, "ttorch.log"), 0, text, sizeof text);
    const char *detail = "", *found = log_find_last_cause(text, &detail);
    bool is_unreached = strstr(found, UNREACHED) != NULL;
    if (is_unreached && restored_check_complete(restored, error) != OK)
        return error_hint(error, "Name a time before the gap, or after a later backup: see \"ttorch backup list\".");
    return error_set_hint(
        error,
        is_unreached
            ? "The archive does not reach that far. If \"ttorch doctor\" reports that archiving fails, repair that "
              "first, and try again. An earlier time, or --latest, omits the commits that are only in pg_wal."
            : "",
        "the restored PostgreSQL does not start: %s%s%s", found, *detail != '\0' ? ": " : "", detail);
}

static const char *find_socket_directory(const struct restored *restored) {
    return restored->is_live ? restored->backups->config->postgresql.socket_directory : restored->directory;
}

static unsigned find_port(const struct restored *restored) {
    return restored->is_live ? restored->backups->config->postgresql.port : PRIVATE_SERVER_PORT;
}

PGconn *restored_connect(const struct restored *restored, const char *database, struct error *error) {
    PGconn *connection = sql_connect(&(struct sql_login){.role = SQL_SUPERUSER,
                                                         .host = find_socket_directory(restored),
                                                         .port = STR_FORMAT("%u", find_port(restored)),
                                                         .user = restored->superuser,
                                                         .database = database});
    if (PQstatus(connection) == CONNECTION_OK)
        return connection;
    error_set(error, "%s", PQerrorMessage(connection));
    PQfinish(connection);
    return NULL;
}

PGresult *restored_ask(const struct restored *restored, const char *database, const char *sql, struct error *error) {
    PGconn *connection = restored_connect(restored, database, error);
    if (connection == NULL)
        return NULL;
    PGresult *result = db_try(connection, sql);
    if (!db_has_succeeded(result)) {
        error_set(error, "database %s%s: %s", database, restored->is_live ? "" : " of the copy",
                  PQerrorMessage(connection));
        PQclear(result);
        result = NULL;
    }
    PQfinish(connection);
    return result;
}

struct sandbox_start {
    struct supervisor *process;
    struct sandboxed_config config;
};

static status start_in_sandbox(void *user, const char *const argv[], struct error *error) {
    struct sandbox_start *start = user;
    start->config.argv = argv;
    return sandboxed_start(start->process, &start->config, error);
}

static status start_server(struct restored *restored, const char *control, int channel, struct error *error) {
    const char *version_directory = STR_FORMAT("PG_%u_%lu", layout_read_major(restored->directory),
                                               (unsigned long)controldata_parse(control).catalog_version);
    const struct sandboxed_config config = {.directory = restored->directory,
                                            .tablespaces = restored->tablespaces,
                                            .version_directory = version_directory,
                                            .log = RESTORED_PATH(restored, "ttorch.log"),
                                            .channel = channel,
                                            .landlock = sandbox_landlock_version(),
                                            .alarm = watcher_alarm()};
    struct sandbox_start start = {.process = &restored->sandboxed, .config = config};
    const struct private_server server = {.programs = restored->programs,
                                          .data_directory = restored->directory,
                                          .socket_directory = restored->directory,
                                          .hba_file = RESTORED_PATH(restored, "ttorch.hba"),
                                          .port = PRIVATE_SERVER_PORT,
                                          .config_file = RESTORED_PATH(restored, "ttorch.restored.conf"),
                                          .has_no_workers = true,
                                          .start_process = start_in_sandbox,
                                          .user = &start};
    return private_server_start(&server, NULL, error) == OK
               ? OK
               : error_prefix(error, "could not start the restored PostgreSQL");
}

/* PostgreSQL takes a missing segment or an invalid record for the end of the WAL. It has read all of the archive only
 * if it has asked for the segment behind the last one. */
static void look_for_gap(struct restored *restored, const struct restored_wal *wal) {
    restored->gap_lsn = wal->asked_lsn < restored->archived_lsn ? wal->given_lsn : 0;
}

struct replay {
    struct restored *restored;
    struct restored_wal *wal; /* NULL = the server has no archive, and `channel` is -1 */
    int channel;
};

/* Answers the requests for WAL until the server pauses, because it may then be ready. */
static status serve_wal(void *user, struct error *error) {
    const struct replay *replay = user;
    struct restored *restored = replay->restored;
    struct restored_wal *wal = replay->wal;
    while (!interrupted && supervisor_is_running(&restored->sandboxed)) {
        struct pollfd request = {.fd = replay->channel, .events = POLLIN};
        if (poll(&request, 1, 100) <= 0)
            return OK;
        if (restored_wal_answer(wal, replay->channel, error) != OK)
            return FAILED;
    }
    if (wal == NULL)
        return tell_log(restored, error);
    if (interrupted)
        return error_set(error, "interrupted");
    look_for_gap(restored, wal);
    (void)tell_log(restored, error);
    if (wal->lineage->is_former && restored->gap_lsn == 0 && find_in_log(restored, UNREACHED, (char[TARGET_MAX]){0}))
        error_hint(error,
                   "The cluster had left that version by then. For its last state, use --latest with --backup NAME.");
    return FAILED;
}

static status wait_for_replay(struct restored *restored, struct restored_wal *wal, int channel, struct error *error) {
    struct replay replay = {.restored = restored, .wal = wal, .channel = channel};
    const struct private_server_wait wait = {.data_directory = restored->directory,
                                             .attend = serve_wal,
                                             .ping_as = restored->superuser,
                                             .user = &replay,
                                             .deadline = NSEC_NEVER};
    return private_server_wait(&wait, error);
}

static status start(struct restored *restored, const struct restore_plan *plan, const char *control,
                    struct error *error) {
    int ends[2];
    struct restored_wal wal = {.lineage = plan->lineage,
                               .directory = restored->directory,
                               .segment_size = controldata_parse(control).segment_size,
                               .new_timeline = plan->new_timeline};
    restored->gap_lsn = 0;
    if (lineage_find_end(plan->lineage, wal.segment_size, &restored->archived_lsn, error) != OK)
        return FAILED;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return error_set(error, "could not make a socket: %s", strerror(errno));
    status result = start_server(restored, control, ends[1], error);
    close(ends[1]);
    if (result == OK)
        result = wait_for_replay(restored, &wal, ends[0], error);
    if (result == OK && strcmp(plan->target.type, "latest") == 0)
        look_for_gap(restored, &wal);
    close(ends[0]);
    archive_index_free(&wal.index);
    return result;
}

/* On a new host, the rows are worth more than a library that they may not need. */
static bool drop_missing_library(struct restored *restored) {
    char name[TARGET_MAX];
    if (!restored->inherited.are_of_backup ||
        !find_in_log(restored, STR_FORMAT("%scould not access file \"", log_label_text(LABEL_FATAL)), name))
        return false;
    name[strcspn(name, "\"")] = '\0';
    if (!inherited_drop_library(&restored->inherited, name))
        return false;
    fprintf(stderr,
            "ttorch: warning: the backup's cluster preloads the library %s, which this host lacks\n"
            "hint: The restore continues without it. Install it before you use its extension.\n",
            name);
    return true;
}

/* Starts with the higher limits of the backup and the cluster. The WAL can ask for more: the replay then writes the new
 * values into pg_control before it fails, and continues from there. It must not continue once PostgreSQL has removed
 * recovery.signal, because it would ignore the target. */
static status recover(struct restored *restored, const struct restore_plan *plan, const char *target,
                      struct error *error) {
    char control[CONTROL_MAX];
    if (read_control(restored, restored->directory, control, error) != OK)
        return FAILED;
    unsigned long limits[LIMITS];
    for (unsigned i = 0; i < LIMITS; i++)
        limits[i] = plan->new_timeline == 0 && !plan->target.is_test ? limit_kinds[i].for_a_look : 0;
    raise_limits(restored, restored->directory, limits);
    raise_limits(restored, restored->backups->config->postgresql.data_directory, limits);
    do {
        if (write_settings(restored, plan->lineage->line.newest, plan->new_timeline != 0, target, limits, control,
                           error) != OK)
            return FAILED;
        if (start(restored, plan, control, error) == OK)
            return OK;
        (void)supervisor_stop(&restored->sandboxed, SIGQUIT);
    } while (!interrupted && !*watcher_alarm() && file_exists(RESTORED_PATH(restored, PG_RECOVERY_SIGNAL)) &&
             (raise_limits(restored, restored->directory, limits) || drop_missing_library(restored)));
    return FAILED;
}

static status roll_back(const struct restored *restored, const char *database, const char *xid, struct error *error) {
    PGconn *connection = restored_connect(restored, database, error);
    if (connection == NULL)
        return FAILED;
    PGresult *sql = db_ask(connection,
                           "SELECT format('ROLLBACK PREPARED %L', gid) FROM pg_prepared_xacts "
                           "WHERE transaction = $1::xid",
                           DB_PARAMETERS(xid), NULL);
    PGresult *done = PQntuples(sql) == 1 ? db_try(connection, row_text(sql, 0, ONLY_COLUMN)) : NULL;
    status result = PQresultStatus(done) == PGRES_COMMAND_OK
                        ? OK
                        : error_set(error, "could not roll back the prepared transaction %s in the copy: %s", xid,
                                    PQerrorMessage(connection));
    PQclear(done);
    PQclear(sql);
    PQfinish(connection);
    return result;
}

status restored_roll_back_prepared(const struct restored *restored, struct error *error) {
    PGconn *connection = restored_connect(restored, "postgres", error);
    if (connection == NULL)
        return FAILED;
    PGresult *found = db_try(connection, "SELECT database, transaction FROM pg_prepared_xacts "
                                         "JOIN pg_database ON datname = database WHERE datallowconn");
    status result = PQresultStatus(found) == PGRES_TUPLES_OK ? OK : error_set(error, "%s", PQerrorMessage(connection));
    for (int i = 0; result == OK && i < PQntuples(found); i++)
        result = roll_back(restored, row_text(found, i, "database"), row_text(found, i, "transaction"), error);
    PQclear(found);
    PQfinish(connection);
    return result;
}

status restored_disable_event_triggers(const struct restored *restored, struct error *error) {
    PGresult *names = restored_ask(restored, "postgres",
                                   "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2", error);
    status result = names != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(names); i++) {
        PGresult *done = restored_ask(restored, row_text(names, i, ONLY_COLUMN),
                                      "UPDATE pg_event_trigger SET evtenabled = 'D'", error);
        result = done != NULL ? OK : FAILED;
        PQclear(done);
    }
    PQclear(names);
    return result;
}

/* DROP DATABASE sets this connection limit, and removes the files, before it commits. */
status restored_check_databases(const struct restored *restored, const char *database, struct error *error) {
    PGresult *names =
        restored_ask(restored, "postgres", "SELECT datname FROM pg_database WHERE datconnlimit = -2", error);
    status result = names != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(names); i++)
        if (database == NULL || strcmp(database, row_text(names, i, ONLY_COLUMN)) == 0)
            result = error_set_hint(error, "If you need that database, name an earlier time.",
                                    "database \"%s\" cannot be used, because DROP DATABASE had begun at the target",
                                    row_text(names, i, ONLY_COLUMN));
    PQclear(names);
    return result;
}

status restored_stop(struct restored *restored, struct error *error) {
    return supervisor_stop(&restored->sandboxed, SIGINT)
               ? OK
               : error_set(error, "the restored PostgreSQL did not stop cleanly");
}

/* A server never outlives its supervisor, so the process number in an old postmaster.pid is never used. */
void restored_remove(struct restored *restored) {
    (void)supervisor_stop(&restored->sandboxed, SIGQUIT);
    if (*watcher_alarm())
        watcher_stop(); /* it may still be emptying the copy */
    remove_directories(restored->directory, restored->tablespaces);
    watcher_stop();
}

/* ---- the way to the target ---- */

/* Replaces what an earlier try has left. */
static status unpack(struct restored *restored, const struct restore_plan *plan, struct error *error) {
    (void)supervisor_stop(&restored->sandboxed, SIGQUIT);
    if (*watcher_alarm() || disks_empty_copy(restored->directory, restored->tablespaces, error) != OK || interrupted)
        return FAILED;
    restored->has_begun = restore_plan_check_room(restored->backups, plan, error) == OK;
    if (!restored->has_begun || fetch_files(restored, plan, error) != OK)
        return FAILED;
    restored_programs(restored->programs, sizeof restored->programs, restored->backups->config, restored->directory);
    sql_set_major(layout_read_major(restored->directory));
    if (date_settings(restored, plan, error) != OK || prepare_files(restored, error) != OK)
        return FAILED;
    inherited_find(&restored->inherited, restored->backups->config, restored->programs, restored->directory,
                   plan->lineage->is_foreign);
    return OK;
}

/* True if the transaction had its number before the backup began. Such numbers wrap around. */
static bool began_before_backup(const struct restored *restored, const char *xid) {
    char control[CONTROL_MAX];
    struct error error;
    if (read_control(restored, restored->directory, control, &error) != OK)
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
        if (!is_older && recover(restored, plan, target, error) == OK)
            return OK;
        if (!is_older && restored->gap_lsn == 0 && find_in_log(restored, UNREACHED, rest))
            return error_set_hint(error,
                                  "The number of a savepoint, as xmin may show it, is no target. Name a time instead.",
                                  "the archive has no end of transaction %s", xid);
        if (!is_older && !find_in_log(restored, TOO_EARLY, rest))
            return FAILED;
        if (restore_plan_go_back(plan, &has_earlier, error) != OK)
            return FAILED;
        if (has_earlier) {
            fprintf(stderr,
                    "ttorch: transaction %s began before the end of that backup; trying the earlier backup %s\n", xid,
                    plan->label);
            continue;
        }
        if (is_older && recover(restored, plan, target, error) == OK)
            return OK;
        if (restored->gap_lsn != 0 ||
            (!find_in_log(restored, TOO_EARLY, rest) && !find_in_log(restored, UNREACHED, rest)))
            return FAILED;
        error_set(error, "the archive has no commit of transaction %s after the backup %s", xid, plan->label);
        return error_hint(error, "Name a later transaction, or a time: see \"ttorch backup list\". For a transaction "
                                 "before a major upgrade, add --backup with a backup of that version.");
    }
    return FAILED;
}

/* True if DROP DATABASE, or the creation or removal of a tablespace, has changed files but has not committed. */
static bool has_half_statement(const struct restored *restored) {
    struct error error;
    PGresult *found =
        restored_ask(restored, "postgres",
                     "SELECT FROM pg_database WHERE datconnlimit = -2 UNION ALL SELECT "
                     "FROM (SELECT oid::text AS name FROM pg_tablespace WHERE spcname !~ '^pg_') known "
                     "FULL JOIN (SELECT name FROM pg_ls_dir('pg_tblspc') name WHERE name ~ '^[0-9]+$') linked "
                     "USING (name) WHERE known.name IS NULL OR linked.name IS NULL",
                     &error);
    bool has = PQntuples(found) > 0;
    PQclear(found);
    return has;
}

/* For a time, PostgreSQL replays up to the first commit after it, and so all that a statement does before its commit.
 * This stops at the last commit before the time instead. The log has only the time of that commit, so a first run stops
 * just before it to learn its number, and a second run continues from there. */
static status reach_last_commit(struct restored *restored, const struct restore_plan *plan, struct error *error) {
    char time[TARGET_MAX], stop[TARGET_MAX], target[2 * TARGET_MAX];
    bool has_commit = find_in_log(restored, "last completed transaction was at log time ", time);
    if (!has_commit && !find_in_log(restored, "redo done at ", stop)) /* else the log is known to name no commit */
        return error_set(error, "the log of the restored PostgreSQL does not show where its replay ended");
    if (unpack(restored, plan, error) != OK)
        return FAILED;
    if (has_commit) {
        snprintf(target, sizeof target,
                 "recovery_target_time = '%s'\nrecovery_target_inclusive = off\nrecovery_target_action = shutdown\n",
                 time);
        (void)!recover(restored, plan, target, error); /* it "fails", because the server ends at that target */
        if (interrupted || !find_in_log(restored, "recovery stopping before ", stop))
            return FAILED;
        unsigned xid;
        int length = 0;
        if (sscanf(stop, "%*s of transaction %u, time %n", &xid, &length) != 1 || strcmp(stop + length, time) != 0) {
            error_set(error, "could not find the last commit before the target");
            return error_hint(error, "Name a time before %s.", time);
        }
        has_commit = !find_in_log(restored, TOO_EARLY, stop);
        snprintf(target, sizeof target, "recovery_target_xid = '%u'\n", xid);
    }
    return recover(restored, plan, has_commit ? target : "recovery_target = immediate\n", error);
}

static status reach_target(struct restored *restored, struct restore_plan plan, struct error *error) {
    bool is_time = strcmp(plan.target.type, "time") == 0;
    if (strcmp(plan.target.type, "xid") == 0)
        return reach_transaction(restored, &plan, error);
    const char *target = is_time ? STR_FORMAT("recovery_target_time = '%s'\n", plan.target.value) : "";
    if (unpack(restored, &plan, error) != OK || recover(restored, &plan, target, error) != OK)
        return FAILED;
    if (!is_time || !has_half_statement(restored))
        return OK;
    fputs("ttorch: the replay has ended within a statement that drops a database or changes a tablespace; restoring "
          "again, to the last commit before the target\n",
          stderr);
    return reach_last_commit(restored, &plan, error);
}

/* A lack of room says nothing about the backup. */
static status reach_with_room(struct restored *restored, const struct restore_plan *plan, struct error *error) {
    restored->has_begun = true;
    status result = reach_target(restored, *plan, error);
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

/* ---- its life ---- */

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
    struct error error;
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++) {
        (void)!lock_and_clean(backups, names[i], 0, &error);
        place_unlock();
    }
}

static status take_place(struct restored *restored, const struct backups *backups, const char *name,
                         struct error *error) {
    *restored = (struct restored){.backups = backups, .superuser = backups->config->postgresql.superuser};
    snprintf(restored->directory, sizeof restored->directory, "%s.%s", backups->config->postgresql.data_directory,
             name);
    snprintf(restored->tablespaces, sizeof restored->tablespaces, "%s" PLACE_TABLESPACES, restored->directory);
    restored_catch_interrupts();
    return place_take(restored->directory, error) == OK
               ? watcher_start(restored->directory, restored->tablespaces, error)
               : FAILED;
}

/* A database that refuses the login cannot have had an upgrade. */
static bool has_upgrade_objects(const struct restored *restored) {
    struct error error;
    bool has = false;
    PGresult *names = restored_ask(restored, "postgres", "SELECT datname FROM pg_database WHERE datallowconn", &error);
    for (int i = 0; !has && i < PQntuples(names); i++) {
        PGresult *found = restored_ask(restored, row_text(names, i, ONLY_COLUMN),
                                       "SELECT FROM pg_namespace WHERE nspname = '" UPGRADE_NAME "'", &error);
        has = PQntuples(found) > 0;
        PQclear(found);
    }
    PQclear(names);
    return has;
}

/* A backup from the time of an upgrade would reject DDL. The rows are worth more than a clean catalog. */
static void remove_upgrade_objects(const struct restored *restored) {
    struct error error;
    struct pg_server server = {
        .major = layout_read_major(restored->directory), .port = find_port(restored), .user = restored->superuser};
    snprintf(server.socket_directory, sizeof server.socket_directory, "%s", restored->directory);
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
        (!restored->has_begun && !interrupted && watcher_blames_other_disk() &&
         retry_on_one_disk(restored, *plan, error) == OK)) {
        remove_upgrade_objects(restored);
        return OK;
    }
    restored_remove(restored);
    return interrupted ? error_set(error, "interrupted; nothing was changed") : FAILED;
}

status restored_run(const struct restored *restored, const char *const words[], int output, struct error *error) {
    const char *program = STR_FORMAT("%s/%s", restored->programs, words[0]);
    char errors[2048];
    unsigned count = 7, words_count = 0;
    while (words[words_count] != NULL)
        words_count++;
    const char **argv = calloc(count + words_count + 1, sizeof *argv);
    if (argv == NULL)
        return error_set(error, "out of memory");
    const char *port = STR_FORMAT("%u", find_port(restored));
    memcpy(argv,
           (const char *const[]){program, "-h", find_socket_directory(restored), "-p", port, "-U", restored->superuser},
           count * sizeof *argv);
    for (unsigned i = 1; i < words_count; i++)
        argv[count++] = words[i];
    bool done = output < 0 ? run_and_read_all(argv, errors, sizeof errors, error) == OK
                           : run_into(argv, output, errors, sizeof errors) == 0;
    free(argv);
    if (watcher_check(error) != OK)
        return FAILED;
    return done ? OK : error_set(error, "%s failed: %.400s", words[0], errors);
}

/* ---- of the member's own standby ---- */

status restored_begin_live(struct restored *ret_restored, const struct backups *backups, const char *name,
                           struct error *error) {
    if (take_place(ret_restored, backups, name, error) != OK)
        return FAILED;
    ret_restored->is_live = true;
    restored_programs(ret_restored->programs, sizeof ret_restored->programs, backups->config,
                      backups->config->postgresql.data_directory);
    return OK;
}

/* Writes an option of pg_basebackup, which ends with a zero. */
static void print_mapping(FILE *out, const char *from, const char *to) {
    fputs("--tablespace-mapping=", out);
    for (const char *at = from; *at != '\0'; at++)
        fprintf(out, "%s%c", *at == '=' ? "\\" : "", *at);
    fputc('=', out);
    for (const char *at = to; *at != '\0'; at++)
        fprintf(out, "%s%c", *at == '=' ? "\\" : "", *at);
    fputc('\0', out);
}

/* The links count, because the catalog lacks a tablespace whose creation has not committed. pg_basebackup refuses to
 * write into one that is not mapped, as that directory is not empty. */
static status fetch_live_files(const struct restored *restored, struct error *error) {
    enum { FIXED = 6 };
    const char *links = STR_FORMAT("%s/pg_tblspc", restored->backups->config->postgresql.data_directory);
    const char *argv[FIXED + DISKS_MAX + 1] = {"pg_basebackup",     STR_FORMAT("--pgdata=%s", restored->directory),
                                               "--checkpoint=fast", "--no-sync",
                                               "--no-manifest",     "--no-verify-checksums"};
    char *mappings = NULL, location[PATH_MAX];
    size_t length;
    FILE *out = open_memstream(&mappings, &length);
    if (out == NULL)
        return error_set(error, "out of memory");
    DIRECTORY_FOREACH(link, links) {
        ssize_t used = readlink(link.path, location, sizeof location - 1);
        location[used > 0 ? used : 0] = '\0';
        if (used > 0)
            print_mapping(out, location, STR_FORMAT("%s/%s", restored->tablespaces, link.name));
    }
    fclose(out);
    unsigned count = FIXED;
    for (const char *at = mappings; at < mappings + length && count < FIXED + DISKS_MAX; at += strlen(at) + 1)
        argv[count++] = at;
    status result = restored_run(restored, argv, -1, error);
    free(mappings);
    return result;
}

static status start_without_archive(struct restored *restored, const char *target,
                                    const unsigned long limits[static LIMITS], const char *control,
                                    struct error *error) {
    uint32_t timeline = controldata_parse(control).minimum_timeline;
    if (timeline == 0) /* it is a copy of a primary */
        timeline = controldata_parse(control).checkpoint_timeline;
    int ends[2];
    if (write_settings(restored, timeline, false, STR_FORMAT("restore_command = 'exit 1'\n%s", target), limits, control,
                       error) != OK)
        return FAILED;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return error_set(error, "could not make a socket: %s", strerror(errno));
    status result = start_server(restored, control, ends[1], error);
    close(ends[0]);
    close(ends[1]);
    return result == OK ? wait_for_replay(restored, NULL, -1, error) : FAILED;
}

static bool must_end(void) { return interrupted || *watcher_alarm(); }

/* The backup begins with a restartpoint, after which the minimum recovery point is behind each commit that the standby
 * has replayed. The copy is consistent there, and must not replay the WAL that follows. */
status restored_copy_live(struct restored *restored, bool admits_sessions, struct error *error) {
    char control[CONTROL_MAX];
    unsigned long limits[LIMITS];
    if (sandbox_check(error) != OK)
        return FAILED;
    status fetched = admits_sessions ? fetch_live_files(restored, error)
                                     : cold_copy(restored->backups->config->postgresql.data_directory,
                                                 restored->directory, restored->tablespaces, must_end, error);
    if (watcher_check(error) != OK || fetched != OK || prepare_files(restored, error) != OK ||
        read_control(restored, restored->directory, control, error) != OK)
        return FAILED;
    restored->is_live = false;
    inherited_find(&restored->inherited, restored->backups->config, restored->programs, restored->directory, false);
    for (unsigned i = 0; i < LIMITS; i++)
        limits[i] = limit_kinds[i].for_a_look;
    raise_limits(restored, restored->directory, limits);
    if (start_without_archive(restored, "recovery_target = immediate\n", limits, control, error) == OK)
        return OK;
    /* PostgreSQL notices that target only at the next record. If the copy has none, its WAL ends at the right place. */
    (void)supervisor_stop(&restored->sandboxed, SIGQUIT);
    return !interrupted && find_in_log(restored, UNREACHED, (char[TARGET_MAX]){0})
               ? start_without_archive(restored, "", limits, control, error)
               : FAILED;
}
