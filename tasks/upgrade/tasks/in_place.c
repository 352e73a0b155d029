/* An upgrade in place. The copy replays all WAL of the primary up to its clean stop, and pg_upgrade then runs on the
 * copy. The standbys get the result as a delta (standby_in_place.c). The live data directory is only read. */
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/platform/subtree.h"
#include "base/str.h"
#include "base/time.h"
#include "pgctl/host/side_files.h"
#include "pgctl/settings/pgconf.h"
#include "pgctl/watch/probe.h"
#include "postgres/db.h"
#include "tasks/upgrade/check/check.h"
#include "tasks/upgrade/check/survey.h"
#include "tasks/upgrade/delta/format.h"
#include "tasks/upgrade/delta/pack.h"
#include "tasks/upgrade/link/fence.h"
#include "tasks/upgrade/side/convert.h"
#include "tasks/upgrade/side/replay.h"
#include "tasks/upgrade/side/server.h"
#include "tasks/upgrade/side/side.h"
#include "tasks/upgrade/subscribers/subscribers.h"
#include "tasks/upgrade/task.h"
#include "tasks/upgrade/tasks/in_place.sql.h"
#include "tasks/upgrade/tasks/physical.h"

#define LOOK_MS       100
#define LEVEL_LOOK_MS 1000
#define QUICK_LOOK_US 10000

/* ---- while clients are served ---- */

status in_place_build(struct task *task, struct error *error) {
    if (room_make_for_copy(task, error) != OK || side_copy(task, error) != OK)
        return FAILED;
    return convert_create(task, error) == OK ? settings_try(task, error) : FAILED;
}

status in_place_feed(struct task *task, struct error *error) {
    struct replay replay;
    struct side_port port = {0};
    side_port_answer(&port, task); /* the standbys would take a slow start of the copy for a closed port */
    status result = replay_open(&replay, task, error);
    for (bool has_started = false; result == OK; has_started = true) {
        side_port_answer(&port, task);
        result = replay_keep_level(&replay, has_started, error);
        task_wait(task, result != OK ? 0 : task->report.state == TASK_READY ? LEVEL_LOOK_MS : LOOK_MS);
    }
    replay_close(&replay);
    return FAILED;
}

/* ---- the switch ---- */

/* The keeper's side serves the delta (format.h) to the standbys, and streams all later changes to their sides. */

#define OFFER_LOOK_MS   20
#define ABSENT_MS       10000 /* without progress, while too few standbys are connected */
#define STALL_MS        60000 /* without progress, while enough are */
#define MORE_HOLDERS_MS 30000 /* when there are enough holders, the others get so long to avoid a clone, */
#define MORE_STALL_MS   8000  /* unless they make no progress for so long */

struct standbys {
    unsigned connected;
    uint64_t progress[DATA_MEMBERS_MAX]; /* the highest so far, so that a standby that reconnects makes none */
    nsec moved_at;
    const char *late; /* the name of a standby that is no holder */
};

/* Starts the side, and keeps its WAL for each member that can be a holder. */
static status offer_begin(struct task *task, struct error *error) {
    char slot[SLOT_NAME_MAX];
    uint64_t ignored;
    if (server_start(task, &task->side, SERVER_ROLE_SENDER, NULL, error) != OK)
        return FAILED;
    auto_finish PGconn *side = db_connect(&task->side, "postgres", error);
    status result = side != NULL ? OK : FAILED;
    for (unsigned i = 0; result == OK && i < task->order.members_count; i++) {
        slot_name(slot, task->order.members[i].name);
        if (task->order.members[i].can_hold)
            result = db_ask_number(side, IN_PLACE_CREATE_SLOT_SQL, DB_PARAMETERS(slot), &ignored, error);
    }
    return result;
}

static status look_at_standbys(struct task *task, PGconn *side, uint64_t lsn, struct standbys *standbys,
                               struct error *error) {
    TaskReport *report = &task->report;
    report->holders_count = 0;
    standbys->connected = 0;
    for (unsigned i = 0; i < task->order.members_count; i++) {
        const struct task_member *member = &task->order.members[i];
        char name[64];
        if (!member->can_hold)
            continue;
        side_standby_name(task, member->name, name);
        auto_clear PGresult *row =
            db_ask(side, IN_PLACE_STANDBY_SQL, DB_PARAMETERS(name, STR_FORMAT("%" PRIu64, lsn)), error);
        if (row == NULL)
            return FAILED;
        standbys->connected += row_bool(row, 0, "is_connected");
        if (row_number(row, 0, "progress") > standbys->progress[i]) {
            standbys->progress[i] = row_number(row, 0, "progress");
            standbys->moved_at = time_now();
        }
        if (row_number(row, 0, "held") < lsn)
            standbys->late = member->name;
        else if (report->holders_count < sizeof report->holders / sizeof *report->holders)
            report->holders[report->holders_count++] = member->id;
    }
    return OK;
}

static status await_position(struct task *task, PGconn *side, uint64_t lsn, struct error *error) {
    struct standbys standbys = {.moved_at = time_now(), .late = "a standby"};
    for (nsec lacked_at = time_now();; task_wait(task, OFFER_LOOK_MS)) {
        if (look_at_standbys(task, side, lsn, &standbys, error) != OK)
            return FAILED;
        unsigned holders = task->report.holders_count, needed = task->order.needed;
        if (holders >= needed) {
            if (standbys.connected == holders || msec_between(lacked_at, time_now()) >= MORE_HOLDERS_MS ||
                msec_between(standbys.moved_at, time_now()) >= MORE_STALL_MS)
                return OK;
            continue;
        }
        lacked_at = time_now();
        if (msec_between(standbys.moved_at, lacked_at) > (standbys.connected < needed ? ABSENT_MS : STALL_MS))
            break;
    }
    (void)error_set(error, "too few standbys have converted their copies to PostgreSQL %u", task->side.major);
    return error_hint(error, "See the log of ttorchd on %s. That host must reach port %u of %s.", standbys.late,
                      task->side.port, task->config->member);
}

/* Waits until enough sides have all that the keeper's side has written, puts these holders into the report, and removes
 * the delta. Fails if too few standbys make progress.
 * After this checkpoint, the standbys need not replay the rebuilt indexes again at their next start. With remote_apply,
 * they report their replay at once. */
static status offer_await_holders(struct task *task, struct error *error) {
    uint64_t lsn;
    task_step(task, "waiting for the copies on the standbys");
    auto_finish PGconn *side = db_connect(&task->side, "postgres", error);
    bool is_held =
        side != NULL && db_run(side, "CHECKPOINT", error) == OK &&
        db_ask_number(side, "SELECT " SQL_WRITE " - '0/0', set_config('synchronous_commit', 'remote_apply', true)",
                      NULL, &lsn, error) == OK &&
        await_position(task, side, lsn, error) == OK;
    return is_held ? path_remove(STR_FORMAT("%s/" DELTA_FILE, task->side.data_directory), error) : FAILED;
}

/* Only the application's transaction manager can end prepared transactions: it may have committed them elsewhere. */
static status refuse_prepared(const struct pg_server *server, struct error *error) {
    uint64_t count;
    if (server_ask(server, "SELECT count(*) FROM pg_prepared_xacts", &count, error) != OK)
        return FAILED;
    if (count == 0)
        return OK;
    return error_set_hint(error, "End those that pg_prepared_xacts lists, and upgrade again.",
                          "pg_upgrade cannot keep %llu prepared transaction%s", (unsigned long long)count,
                          plural(count));
}

/* The copy got no WAL during the checks. This replays that WAL before writes stop. */
static status await_level(struct replay *replay, struct error *error) {
    for (bool is_level; replay_catch_up(replay, &is_level, error) == OK; task_wait(replay->task, LOOK_MS)) {
        if (is_level)
            return OK;
        task_step(replay->task, "replaying WAL");
    }
    return FAILED;
}

/* The primary ends the session when it stops, so only an order tells how to continue. An early sync leaves less to
 * write during the pause. */
static status await_stop(struct replay *replay, struct error *error) {
    struct task *task = replay->task;
    if (check_later_ddl(task, error) != OK || refuse_prepared(&task->live, error) != OK ||
        survey_repeat_shared(task, &task->live, error) != OK || settings_try(task, error) != OK ||
        server_sync(&replay->copy, error) != OK || await_level(replay, error) != OK ||
        fence_end_long_statements(task, error) != OK || users_close(task, error) != OK)
        return FAILED;
    STR_SET(task->report.step, "waiting for PostgreSQL %u to stop", task->live.major);
    task_tell(task, TASK_CLOSED);
    while (task->order.stage != STAGE_STOPPED) {
        if (replay->live != NULL && replay_fetch(replay, false, error) != OK) {
            if (task->is_broken)
                return FAILED;
            replay_close(replay);
        }
        task_wait(task, LOOK_MS);
    }
    return OK;
}

/* The order can come a moment before the last checkpoint is recorded. */
static status read_live_end(struct task *task, Position *ret_end, struct error *error) {
    uint64_t system;
    for (;; usleep(QUICK_LOOK_US)) {
        bool is_down = server_look(&task->live) == SERVER_STATE_DOWN;
        status result = server_read_end(&task->live, ret_end, &system, error);
        if (result == OK || is_down)
            return result;
    }
}

static status promote_copy(struct replay *replay, struct error *error) {
    if (refuse_prepared(&replay->copy, error) != OK ||
        server_ask(&replay->copy, "SELECT pg_promote(false)::int", NULL, error) != OK)
        return FAILED;
    for (uint64_t is_standby = 1; is_standby != 0; usleep(QUICK_LOOK_US))
        if (server_ask(&replay->copy, "SELECT pg_is_in_recovery()::int", &is_standby, error) != OK)
            return FAILED;
    return OK;
}

/* An unlogged relation has a file NUMBER_init. Its rows are in NUMBER, NUMBER.1 and so on, and its maps in NUMBER_fsm
 * and NUMBER_vm. make_side syncs these files later. */
static status copy_unlogged_of_database(const char *live, const char *copy, struct error *error) {
    DIRECTORY_FOREACH(file, live) {
        int digits = (int)strspn(file.name, "0123456789");
        bool is_unlogged = digits > 0 && file_exists(STR_FORMAT("%s/%.*s_init", copy, digits, file.name));
        if (is_unlogged && subtree_copy(file.path, STR_FORMAT("%s/%s", copy, file.name), error) != OK)
            return FAILED;
    }
    return OK;
}

/* No WAL has the rows of unlogged tables, but the clean stop has written them. `path` is the same in both data
 * directories, and has databases `depth` levels below it. */
static status copy_unlogged(const struct replay *replay, const char *path, unsigned depth, struct error *error) {
    const char *copy = STR_FORMAT("%s/%s", replay->copy.data_directory, path);
    if (depth == 0)
        return copy_unlogged_of_database(STR_FORMAT("%s/%s", replay->task->live.data_directory, path), copy, error);
    DIRECTORY_FOREACH(entry, copy) {
        if (copy_unlogged(replay, STR_FORMAT("%s/%s", path, entry.name), depth - 1, error) != OK)
            return FAILED;
    }
    return OK;
}

/* `shared` is NULL if no standby converts a copy. */
static status complete_copy(struct replay *replay, Position end, struct shared_files *shared, struct error *error) {
    struct task *task = replay->task;
    if (replay_to_end(replay, end, error) != OK ||
        (shared != NULL && pack_note_shared(shared, &replay->copy, error) != OK) || promote_copy(replay, error) != OK ||
        survey_repeat_shared(task, &replay->copy, error) != OK || users_record(task, &replay->copy, error) != OK ||
        server_stop(task, &replay->copy, true, error) != OK)
        return FAILED;
    task_step(task, "copying unlogged tables");
    return copy_unlogged(replay, "base", 1, error) == OK ? copy_unlogged(replay, "pg_tblspc", 3, error) : FAILED;
}

/* The delta is written before the side starts, so that every later change reaches the standbys as WAL. Clients
 * wait, so side_keep removes pg_upgrade's input later. */
static status make_side(struct replay *replay, Position end, struct error *error) {
    struct task *task = replay->task;
    struct shared_files shared = {0};
    bool has_standbys = task->order.needed > 0;
    bool is_converted = complete_copy(replay, end, has_standbys ? &shared : NULL, error) == OK &&
                        convert_files(task, error) == OK &&
                        (!has_standbys || pack_write(task, &shared, end, error) == OK);
    pack_free_shared(&shared);
    if (!is_converted || convert_separate(task, error) != OK ||
        (has_standbys ? offer_begin(task, error) : side_start(task, SERVER_ROLE_ALONE, error)) != OK ||
        server_sync(&task->side, error) != OK || convert_refresh(task, error) != OK || users_restore(task, error) != OK)
        return FAILED;
    return has_standbys ? offer_await_holders(task, error) : OK;
}

static status prove_still_stopped(struct task *task, Position end, struct error *error) {
    Position now;
    uint64_t system;
    if (server_read_end(&task->live, &now, &system, NULL) == OK && position_compare(now, end) == 0)
        return OK;
    return error_set(error, "PostgreSQL %u was started during pg_upgrade", task->live.major);
}

status in_place_switch(struct task *task, struct error *error) {
    struct replay replay;
    Position end;
    status result = replay_open(&replay, task, error) == OK ? await_stop(&replay, error) : FAILED;
    replay_close(&replay);
    if (result != OK || read_live_end(task, &end, error) != OK || make_side(&replay, end, error) != OK ||
        side_finish(task, error) != OK || prove_still_stopped(task, end, error) != OK)
        return FAILED;
    return side_write_mark(task->config, task->order.copy, error);
}
