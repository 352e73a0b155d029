/* Starts a restored server in its sandbox, and serves its recovery. The settings are ttorch's own: those of the backup
 * lead to the live data directory, and may ask for more memory than there is beside a PostgreSQL that is in use. */
#include "tasks/backup/restore/restored_server.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/str.h"
#include "model/topology.h"
#include "postgres/files/controldata.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"
#include "postgres/files/wal_names.h"
#include "postgres/log/log_cause.h"
#include "postgres/log/log_file.h"
#include "postgres/programs/run.h"
#include "postgres/server/private_server.h"
#include "tasks/backup/restore/sandbox.h"
#include "tasks/backup/restore/watcher.h"

#define ORIGINS_MAX 65535 /* a replication origin has a number of 16 bits */

/* ---- WAL from the repository ---- */

#define FETCH_TRIES 5 /* a second apart: hours of replay must not end with one lost connection */

static status fetch_file(const struct restored_wal *wal, const char *name, const char *path, bool *ret_found,
                         struct error *error) {
    for (unsigned tries = 1; archive_get(wal->lineage->backups, wal->directory, name, path, ret_found, error) != OK;
         tries++)
        if (tries == FETCH_TRIES || run_work_has_ended() || sleep(1) != 0)
            return FAILED;
    return OK;
}

/* At the end of a recovery PostgreSQL asks for history files one by one, and takes the first timeline that has none. An
 * empty file has it go on, until the timeline is above all that the cluster and the archive have had. Empty files stay
 * in pg_wal, and are archived later: a restore by hand would end at the first timeline that is missing. */
static status skip_timeline(struct restored_wal *wal, const char *name, uint32_t timeline, const char *path,
                            bool *ret_found, struct error *error) {
    *ret_found = false;
    if (wal->new_timeline == 0)
        return OK;
    if (wal->index.listing == NULL && archive_index_read(&wal->index, wal->lineage->backups, error) != OK)
        return FAILED;
    if (timeline >= wal->new_timeline && timeline > archive_index_newest(&wal->index))
        return OK;
    *ret_found = true;
    const char *placeholder = STR_FORMAT("%s/pg_wal/%s", wal->directory, name);
    if (!archive_index_has_history(&wal->index, timeline) && file_touch(placeholder, error) != OK)
        return FAILED;
    return file_touch(path, error);
}

static status give_history(struct restored_wal *wal, const char *name, uint32_t timeline, bool *ret_found,
                           struct error *error) {
    const struct lineage *lineage = wal->lineage;
    int length = lineage_prefix_length(lineage, timeline);
    const char *path = STR_FORMAT("%s/pg_wal/RECOVERYHISTORY", wal->directory);
    if (timeline > lineage->line.newest)
        return skip_timeline(wal, name, timeline, path, ret_found, error);
    if (length < 0) { /* PostgreSQL only keeps such a file for its standbys */
        *ret_found = false;
        return archive_index_has_history(&lineage->index, timeline) ? fetch_file(wal, name, path, ret_found, error)
                                                                    : OK;
    }
    auto_free char *text = memory_require(strndup(lineage->text, (size_t)length));
    *ret_found = true;
    return file_write(path, 0600, text, error);
}

/* PostgreSQL takes the parent's segment if the archive lacks the first one of a timeline, and would replay it past the
 * switch point: commits that a failover or a restore has given up. Zeros from there on end the replay. */
static status cut_at_switch_point(struct restored_wal *wal, const char *path, uint32_t timeline, uint64_t begin,
                                  struct error *error) {
    const struct timelines *line = &wal->lineage->line;
    uint64_t end = begin + wal->segment_size, left_at = timelines_left_at(line, timeline).lsn;
    if (timeline == line->newest || left_at >= end)
        return OK;
    wal->asked_lsn = end > wal->asked_lsn ? end : wal->asked_lsn; /* this history has nothing more in that segment */
    if (truncate(path, (off_t)(left_at - begin)) != 0 || truncate(path, (off_t)wal->segment_size) != 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    return OK;
}

static status give_segment(struct restored_wal *wal, const char *name, struct wal_name parsed, bool *ret_found,
                           struct error *error) {
    bool agrees = true;
    uint32_t timeline = parsed.timeline;
    uint64_t begin = wal_name_start(parsed, wal->segment_size);
    *ret_found = false;
    wal->asked_lsn = begin > wal->asked_lsn ? begin : wal->asked_lsn;
    if (!timelines_have(&wal->lineage->line, timeline, begin + 1))
        return OK; /* the timeline went on there after this history had left it */
    if (timeline != wal->compared && lineage_compare(wal->lineage, timeline, &agrees, error) != OK)
        return FAILED;
    if (!agrees)
        return error_set_hint(error, "Another server has written into the repository. Restore to an earlier time.",
                              "timeline %u in the archive is not this cluster's timeline %u", timeline, timeline);
    wal->compared = timeline;
    const char *path = STR_FORMAT("%s/pg_wal/RECOVERYXLOG", wal->directory);
    status result = fetch_file(wal, name, path, ret_found, error);
    if (result == OK && *ret_found && !wal->lineage->is_foreign && !wal->lineage->is_former &&
        archive_find_author(wal->lineage->backups, name, path, false) == WAL_AUTHOR_OTHER)
        return error_set_hint(error,
                              "Another server has written into the repository. Restore to an earlier time, and give "
                              "this cluster a new --stanza or --repository with \"ttorch backup enable\".",
                              "WAL segment %s in the archive differs from this member's", name);
    if (result == OK && *ret_found && begin >= wal->given_lsn)
        wal->given_lsn = begin + wal->segment_size;
    return result == OK && *ret_found ? cut_at_switch_point(wal, path, timeline, begin, error) : result;
}

status restored_wal_answer(struct restored_wal *wal, int channel, struct error *error) {
    char name[64];
    bool found = false;
    ssize_t length = recv(channel, name, sizeof name - 1, 0);
    if (length <= 0)
        return OK; /* the server has ended */
    name[length - 1] = '\0';
    struct wal_name segment;
    uint32_t timeline;
    status result;
    if (wal_name_parse(name, &segment) && *segment.suffix == '\0')
        result = give_segment(wal, name, segment, &found, error);
    else if (wal_is_history(name, &timeline))
        result = give_history(wal, name, timeline, &found, error);
    else
        result = error_set(error, "the restored PostgreSQL asked for a file that is not WAL");
    const char *answer = result != OK ? "126\n" : found ? "0\n" : "1\n";
    (void)send(channel, answer, strlen(answer), MSG_NOSIGNAL);
    return result;
}

/* ---- the server ---- */

status restored_read_control(const struct restored *restored, const char *directory, char ret_text[static CONTROL_MAX],
                             struct error *error) {
    const char *program = STR_FORMAT("%s/pg_controldata", restored->programs);
    if (run_and_read_all((const char *const[]){program, "-D", directory, NULL}, ret_text, CONTROL_MAX, error) != OK)
        return error_set(error, "pg_controldata failed: %.300s", ret_text);
    return controldata_parse(ret_text).segment_size != 0
               ? OK
               : error_set(error, "pg_controldata gave an unknown answer: %.200s", ret_text);
}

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
    bool has_grown = false;
    if (layout_read_major(directory) != layout_read_major(restored->directory) ||
        restored_read_control(restored, directory, control, NULL) != OK)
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
    auto_free char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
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
    return file_write(RESTORED_PATH(restored, "ttorch.restored.conf"), 0600, text, error);
}

status restored_prepare_files(const struct restored *restored, struct error *error) {
    const char *path = RESTORED_PATH(restored, PG_AUTO_CONF);
    if (rename(path, RESTORED_PATH(restored, "ttorch.auto.conf")) != 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    if (file_write(RESTORED_PATH(restored, "ttorch.hba"), 0600, PRIVATE_SERVER_HBA, error) != OK ||
        file_touch(RESTORED_PATH(restored, PG_RECOVERY_SIGNAL), error) != OK)
        return FAILED;
    return path_remove(RESTORED_PATH(restored, PG_STANDBY_SIGNAL), error);
}

bool restored_find_in_log(const struct restored *restored, const char *words, char ret_rest[static TARGET_MAX]) {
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

struct sandbox_start {
    struct supervisor *process;
    struct sandboxed_config config;
};

static status start_in_sandbox(void *user, const char *const argv[], struct error *error) {
    struct sandbox_start *start = user;
    start->config.argv = argv;
    return sandboxed_start(start->process, &start->config, error);
}

/* `ret_channel` gets the server's requests for WAL. The caller closes it, also after a failure. */
static status start_server(struct restored *restored, const char *control, int *ret_channel, struct error *error) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return error_set(error, "could not make a socket: %s", strerror(errno));
    *ret_channel = ends[0];
    auto_close int channel = ends[1];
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
    while (!restored_is_interrupted() && supervisor_is_running(&restored->sandboxed)) {
        struct pollfd request = {.fd = replay->channel, .events = POLLIN};
        if (poll(&request, 1, 100) <= 0)
            return OK;
        if (restored_wal_answer(wal, replay->channel, error) != OK)
            return FAILED;
    }
    if (wal == NULL)
        return tell_log(restored, error);
    if (restored_is_interrupted())
        return error_set(error, "interrupted");
    look_for_gap(restored, wal);
    (void)tell_log(restored, error);
    if (wal->lineage->is_former && restored->gap_lsn == 0 &&
        restored_find_in_log(restored, UNREACHED, (char[TARGET_MAX]){0}))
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
    auto_close int channel = -1;
    struct restored_wal wal = {.lineage = plan->lineage,
                               .directory = restored->directory,
                               .segment_size = controldata_parse(control).segment_size,
                               .new_timeline = plan->new_timeline};
    restored->gap_lsn = 0;
    if (lineage_find_end(plan->lineage, wal.segment_size, &restored->archived_lsn, error) != OK ||
        start_server(restored, control, &channel, error) != OK)
        return FAILED;
    status result = wait_for_replay(restored, &wal, channel, error);
    if (result == OK && strcmp(plan->target.type, "latest") == 0)
        look_for_gap(restored, &wal);
    archive_index_free(&wal.index);
    return result;
}

/* On a new host, the rows are worth more than a library that they may not need. */
static bool drop_missing_library(struct restored *restored) {
    char name[TARGET_MAX];
    if (!restored->inherited.are_of_backup ||
        !restored_find_in_log(restored, STR_FORMAT("%scould not access file \"", log_label_text(LABEL_FATAL)), name))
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
status restored_recover(struct restored *restored, const struct restore_plan *plan, const char *target,
                        struct error *error) {
    char control[CONTROL_MAX];
    if (restored_read_control(restored, restored->directory, control, error) != OK)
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
    } while (!restored_is_interrupted() && !*watcher_alarm() &&
             file_exists(RESTORED_PATH(restored, PG_RECOVERY_SIGNAL)) &&
             (raise_limits(restored, restored->directory, limits) || drop_missing_library(restored)));
    return FAILED;
}

status restored_stop(struct restored *restored, struct error *error) {
    return supervisor_stop(&restored->sandboxed, SIGINT)
               ? OK
               : error_set(error, "the restored PostgreSQL did not stop cleanly");
}

static status start_without_archive(struct restored *restored, const char *target,
                                    const unsigned long limits[static LIMITS], const char *control,
                                    struct error *error) {
    uint32_t timeline = controldata_parse(control).minimum_timeline;
    if (timeline == 0) /* it is a copy of a primary */
        timeline = controldata_parse(control).checkpoint_timeline;
    int channel = -1;
    if (write_settings(restored, timeline, false, STR_FORMAT("restore_command = 'exit 1'\n%s", target), limits, control,
                       error) != OK)
        return FAILED;
    status result = start_server(restored, control, &channel, error);
    file_close_variable(&channel);
    return result == OK ? wait_for_replay(restored, NULL, -1, error) : FAILED;
}

/* The backup begins with a restartpoint, after which the minimum recovery point is behind each commit that the standby
 * has replayed. The copy is consistent there, and must not replay the WAL that follows. */
status restored_recover_copy(struct restored *restored, struct error *error) {
    char control[CONTROL_MAX];
    unsigned long limits[LIMITS];
    if (restored_read_control(restored, restored->directory, control, error) != OK)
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
    return !restored_is_interrupted() && restored_find_in_log(restored, UNREACHED, (char[TARGET_MAX]){0})
               ? start_without_archive(restored, "", limits, control, error)
               : FAILED;
}
