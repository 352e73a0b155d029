#include "tasks/upgrade/side/replay.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "base/time.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/side_files.h"
#include "postgres/files/names.h"
#include "postgres/files/wal_names.h"
#include "tasks/upgrade/side/clone.h"
#include "tasks/upgrade/side/replay.sql.h"
#include "tasks/upgrade/side/server.h"
#include "tasks/upgrade/side/wal_scan.h"

#define CHUNK_PAGES    128
#define QUICK_LOOK_US  10000
#define LEVEL_SEGMENTS 2     /* the copy gets the newest segment only when that is complete */
#define STALL_MS       60000 /* the copy has all WAL, but replays none of it */

/* "COPY TIMELINE". It is written when the copy is complete, and its WAL has been searched. */
#define RECEIPT(task) side_path((task)->config, SIDE_COPY ".done", (char[PATH_MAX]){""})

static void find_segment(const struct replay *replay, const struct pg_server *server, uint64_t lsn,
                         char ret_path[static PATH_MAX]) {
    const struct wal_files files = {.timeline = replay->timeline, .segment_size = replay->segment_size};
    wal_segment_path(ret_path, server->data_directory, &files, lsn);
}

/* Searches the file at `path`, which has the segment that begins at `start`, and the page before it. */
static status search_segment(struct replay *replay, const char *path, uint64_t start, struct error *error) {
    static uint8_t pages[(1 + CHUNK_PAGES) * WAL_SCAN_PAGE];
    char before[PATH_MAX];
    bool is_found = false;
    find_segment(replay, &replay->copy, start - 1, before);
    auto_close int earlier = open(before, O_RDONLY | O_CLOEXEC);
    if (earlier < 0 ||
        pread(earlier, pages, WAL_SCAN_PAGE, (off_t)(replay->segment_size - WAL_SCAN_PAGE)) != WAL_SCAN_PAGE)
        memset(pages, 0, WAL_SCAN_PAGE); /* the copy's WAL begins with this segment */
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = -1;
    while (fd >= 0 && !is_found && (length = read(fd, pages + WAL_SCAN_PAGE, sizeof pages - WAL_SCAN_PAGE)) > 0) {
        is_found = wal_creates_tablespace(pages, 1 + (size_t)length / WAL_SCAN_PAGE, start - WAL_SCAN_PAGE);
        memmove(pages, pages + length, WAL_SCAN_PAGE);
        start += (uint64_t)length;
    }
    if (!is_found)
        return length >= 0 ? OK : error_set(error, "could not read %s: %s", path, strerror(errno));
    (void)error_set(error, "a tablespace was created while the data was copied");
    return task_break(replay->task);
}

/* ---- the copy ---- */

static status search_copy(struct task *task, struct error *error) {
    struct replay replay = {.task = task};
    struct wal_files files;
    uint64_t number;
    clone_find_copy(task, &replay.copy);
    if (wal_files_find(&files, replay.copy.data_directory, error) != OK)
        return FAILED;
    replay.segment_size = files.segment_size;
    const char *wal = STR_FORMAT("%s/pg_wal", replay.copy.data_directory);
    DIRECTORY_FOREACH(entry, wal) {
        if (wal_is_segment(entry.name, files.segment_size, &replay.timeline, &number) &&
            search_segment(&replay, entry.path, number * files.segment_size, error) != OK)
            return FAILED;
    }
    return file_write_checked(RECEIPT(task), 0600,
                              STR_FORMAT("%llu %u\n", (unsigned long long)task->order.copy, files.timeline), error);
}

static status copy_primary(struct task *task, PGconn *live, struct error *error) {
    struct pg_server copy;
    char conninfo[STR_FORMAT_SIZE] = "";
    db_add_keyword(conninfo, sizeof conninfo, "host", task->live.socket_directory);
    db_add_keyword(conninfo, sizeof conninfo, "user", task->live.user);
    STR_ADD(conninfo, "port=%u application_name=" UPGRADE_NAME, task->live.port);
    clone_find_copy(task, &copy);
    if (db_run(live, "SELECT pg_create_physical_replication_slot('" REPLAY_SLOT "', true)", error) != OK ||
        clone_make(task, &copy, live, conninfo, REPLAY_SLOT, error) != OK)
        return FAILED;
    return file_write(STR_FORMAT("%s/" PG_AUTO_CONF, copy.data_directory), 0600, "", error);
}

status replay_make_copy(struct task *task, struct error *error) {
    if (clone_renew_home(task, error) != OK)
        return FAILED;
    PGconn *live = db_connect(&task->live, "postgres", error);
    status result = live != NULL ? copy_primary(task, live, error) : FAILED;
    PQfinish(live);
    return result == OK ? search_copy(task, error) : FAILED;
}

status replay_forget_copy(const struct task *task, struct error *error) {
    return path_remove(RECEIPT(task), error) == OK ? file_sync_directory(RECEIPT(task), error) : FAILED;
}

/* ---- its WAL ---- */

status replay_open(struct replay *ret_replay, struct task *task, struct error *error) {
    unsigned long long copy = 0;
    auto_free char *receipt = NULL;
    *ret_replay = (struct replay){.task = task};
    clone_find_copy(task, &ret_replay->copy);
    bool is_read = file_read_checked(&receipt, RECEIPT(task), NULL) == OK && receipt != NULL &&
                   sscanf(receipt, "%llu %u", &copy, &ret_replay->timeline) == 2;
    ret_replay->segment_size = wal_segment_size(ret_replay->copy.data_directory);
    if (!is_read || copy != task->order.copy || ret_replay->segment_size == 0) {
        (void)error_set(error, "the copy in %s is missing", ret_replay->copy.data_directory);
        return task_break(task);
    }
    ret_replay->live = db_connect(&task->live, "postgres", error);
    return ret_replay->live != NULL ? OK : FAILED;
}

void replay_close(struct replay *replay) {
    PQfinish(replay->live);
    replay->live = NULL;
}

/* The rest of the file is zeros, because the primary may be writing there. */
static status copy_segment(const char *from, const char *to, uint64_t length, uint64_t size, struct error *error) {
    static char chunk[CHUNK_PAGES * WAL_SCAN_PAGE];
    auto_close int in = open(from, O_RDONLY | O_CLOEXEC);
    auto_close int out = in >= 0 ? open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    bool is_whole = out >= 0;
    while (is_whole && length > 0) {
        ssize_t part = read(in, chunk, length < sizeof chunk ? length : sizeof chunk);
        is_whole = part > 0 && write(out, chunk, (size_t)part) == part;
        length -= (uint64_t)part;
    }
    is_whole = is_whole && ftruncate(out, (off_t)size) == 0 && fsync(out) == 0;
    return is_whole ? OK : error_set(error, "could not copy %s: %s", from, strerror(errno));
}

/* Hands over the WAL up to `end`, which must be on disk. The primary can be down. */
static must_check status replay_deliver(struct replay *replay, uint64_t end, struct error *error) {
    const char *fresh = STR_FORMAT("%s/pg_wal/xlogtemp.ttorch", replay->copy.data_directory);
    char from[PATH_MAX], to[PATH_MAX];
    uint64_t size = replay->segment_size;
    while (replay->delivered < end) {
        uint64_t start = replay->delivered / size * size, length = end - start < size ? end - start : size;
        find_segment(replay, &replay->task->live, start, from);
        find_segment(replay, &replay->copy, start, to);
        if (copy_segment(from, fresh, length, size, error) != OK || search_segment(replay, fresh, start, error) != OK)
            return FAILED;
        if (rename(fresh, to) != 0)
            return error_set(error, "could not rename %s: %s", fresh, strerror(errno));
        if (file_sync_directory(to, error) != OK)
            return FAILED;
        replay->delivered = start + length;
    }
    return OK;
}

static status look_at_primary(struct replay *replay, uint64_t *ret_kept, struct error *error) {
    auto_clear PGresult *row = db_ask(replay->live, REPLAY_POSITIONS_SQL, NULL, error);
    if (row == NULL)
        return FAILED;
    replay->is_behind = row_is_null(row, 0, "timeline") || row_bool(row, 0, "lags");
    bool is_same = row_is_null(row, 0, "timeline") || row_number(row, 0, "timeline") == replay->timeline;
    replay->flushed = row_number(row, 0, "flushed");
    *ret_kept = row_number(row, 0, "kept");
    if (!is_same)
        (void)error_set(error, "the primary has restarted since it was copied");
    else if (*ret_kept == 0)
        (void)error_set_hint(error, "Raise postgresql.slot_keep.", "the primary has not kept the WAL for the copy");
    return is_same && *ret_kept != 0 ? OK : task_break(replay->task);
}

/* The slot also tells a later task where to continue. */
status replay_fetch(struct replay *replay, bool takes_all, struct error *error) {
    uint64_t kept, size = replay->segment_size;
    if (look_at_primary(replay, &kept, error) != OK)
        return FAILED;
    if (replay->delivered == 0) { /* a standby's slot can begin on an earlier timeline */
        struct wal_files files;
        if (wal_files_find(&files, replay->copy.data_directory, error) != OK)
            return FAILED;
        replay->delivered = kept > files.first ? kept / size * size : files.first;
    }
    if (replay_deliver(replay, takes_all ? replay->flushed : replay->flushed / size * size, error) != OK)
        return FAILED;
    uint64_t complete = replay->delivered / size * size;
    if (complete <= kept)
        return OK;
    sql_owned char *sql = REPLAY_ADVANCE_SLOT_SQL(lsn_text(complete, (char[LSN_TEXT_MAX]){""}));
    return db_run(replay->live, sql, error);
}

status replay_ask_position(const struct replay *replay, uint64_t *ret_lsn, struct error *error) {
    if (server_ask(&replay->copy, "SELECT pg_last_wal_replay_lsn() - '0/0'", ret_lsn, error) == OK)
        return OK;
    return server_look(&replay->copy) == SERVER_STATE_DOWN ? server_explain_end(&replay->copy, error) : FAILED;
}

/* ---- an upgrade in place ---- */

status replay_catch_up(struct replay *replay, bool *ret_is_level, struct error *error) {
    uint64_t position;
    if (replay_fetch(replay, false, error) != OK ||
        server_launch(replay->task, &replay->copy, SERVER_ROLE_REPLAYER, NULL, error) != OK)
        return FAILED;
    *ret_is_level = false;
    if (server_look(&replay->copy) == SERVER_STATE_STARTS)
        return OK;
    if (replay_ask_position(replay, &position, error) != OK)
        return task_break(replay->task);
    replay->task->report.lag_bytes = replay->flushed > position ? replay->flushed - position : 0;
    *ret_is_level = !replay->is_behind && replay->task->report.lag_bytes <= LEVEL_SEGMENTS * replay->segment_size;
    return OK;
}

/* A copy that has ended by itself would mostly do so again, so it is made again. */
status replay_keep_level(struct replay *replay, bool has_started, struct error *error) {
    struct task *task = replay->task;
    bool is_level;
    if (has_started && server_look(&replay->copy) == SERVER_STATE_DOWN) {
        (void)server_explain_end(&replay->copy, error);
        return task_break(task);
    }
    if (replay_catch_up(replay, &is_level, error) != OK)
        return FAILED;
    if (is_level != (task->report.state == TASK_READY) || !has_started || !is_level) {
        STR_SET(task->report.step, "%s",
                is_level            ? ""
                : replay->is_behind ? "waiting for the standby to catch up"
                                    : "replaying WAL");
        task_tell(task, is_level ? TASK_READY : TASK_RUNS);
    }
    return OK;
}

status replay_to_end(struct replay *replay, Position end, struct error *error) {
    uint64_t position = 0, before = 0;
    task_step(replay->task, "replaying the last WAL");
    if (end.timeline != replay->timeline)
        return error_set(error, "the primary has restarted since it was copied");
    if (replay_deliver(replay, end.lsn, error) != OK ||
        server_start(replay->task, &replay->copy, SERVER_ROLE_REPLAYER, NULL, error) != OK)
        return FAILED;
    for (nsec moved = time_now(); position < end.lsn && msec_between(moved, time_now()) < STALL_MS; before = position) {
        usleep(QUICK_LOOK_US);
        if (replay_ask_position(replay, &position, error) != OK)
            return FAILED;
        moved = position != before ? time_now() : moved;
    }
    if (position == end.lsn)
        return OK;
    return error_set(error, "the copy has replayed up to %s, but the primary has stopped at %s",
                     lsn_text(position, (char[LSN_TEXT_MAX]){""}), lsn_text(end.lsn, (char[LSN_TEXT_MAX]){""}));
}
