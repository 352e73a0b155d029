/* The side of a member that is not the keeper: a standby of the keeper's side. */

#include "base/str.h"
#include "base/time.h"
#include "net/sql.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/side_files.h"
#include "pgctl/settings/pgconf.h"
#include "postgres/files/control.h"
#include "tasks/upgrade/check/check.h"
#include "tasks/upgrade/side/clone.h"
#include "tasks/upgrade/side/server.h"
#include "tasks/upgrade/side/side.h"
#include "tasks/upgrade/side/tool.h"
#include "tasks/upgrade/tasks/physical.h"
#include "tasks/upgrade/tasks/standby_side.sql.h"

#define LOOK_MS     200
#define END_LOOK_MS 5
#define LEVEL_BYTES (16 << 20)
#define AWAY_MS     5000
#define STALL_MS    3000  /* without progress, it is not ready */
#define STUCK_MS    30000 /* without progress while the keeper's side answers, it is cloned again */

struct standby_side {
    struct task *task;
    char conninfo[CONNINFO_MAX], slot[SLOT_NAME_MAX];
    PGconn *keeper, *own;
    uint64_t keepers_system, keepers_lsn;
    uint64_t received, replayed; /* by the own side */
    bool streams, is_paused, is_prepared, has_cloned;
    unsigned reloads;
    nsec moved_at; /* when it last made progress, or had nothing to do */
};

#define PGPASS(task) STR_FORMAT("%s/postgresql/pgpass", (task)->config->data_directory)

/* ---- the keeper's side ---- */

/* Returns true if the way to it has changed, as with replication.tls. */
static bool find_keeper(struct standby_side *standby_side) {
    const struct task *task = standby_side->task;
    char before[CONNINFO_MAX];
    memcpy(before, standby_side->conninfo, sizeof before);
    pgconf_conninfo(standby_side->conninfo, sizeof standby_side->conninfo, task->config, PGPASS(task),
                    &task->order.keeper, NULL, NULL);
    return strcmp(before, standby_side->conninfo) != 0;
}

static status connect_to_keeper(struct standby_side *standby_side, struct error *error) {
    static const char *const keywords[][2] = {{"application_name", UPGRADE_NAME}, {NULL}};
    if (PQstatus(standby_side->keeper) != CONNECTION_OK) {
        PQfinish(standby_side->keeper);
        standby_side->keeper = sql_connect(&(struct sql_login){
            .role = SQL_ANY_ROLE, .conninfo = standby_side->conninfo, .database = "postgres", .keywords = keywords});
    }
    const char *text = PQerrorMessage(standby_side->keeper);
    if (PQstatus(standby_side->keeper) != CONNECTION_OK) {
        (void)error_set(error, "could not reach the copy on %s: %.*s", standby_side->task->order.keeper.name,
                        (int)strcspn(text, "\n"), text);
        return error_hint(error, "All members must reach port %u of that host.", standby_side->task->order.keeper.port);
    }
    return OK;
}

/* A slot that exists is no error. The keeper drops one that has lost its WAL. */
static status reach_keeper(struct standby_side *standby_side, struct error *error) {
    if (connect_to_keeper(standby_side, error) != OK)
        return FAILED;
    auto_clear PGresult *row =
        db_ask(standby_side->keeper, STANDBY_SIDE_UPSTREAM_SQL, DB_PARAMETERS(standby_side->slot), error);
    if (row == NULL)
        return FAILED;
    standby_side->keepers_system = row_number(row, 0, "system");
    standby_side->keepers_lsn = row_number(row, 0, "flushed");
    return OK;
}

/* The keeper starts its side again after a crash, and after a switch that was called off. */
static status await_keeper(struct standby_side *standby_side, struct error *error) {
    for (nsec began = time_now(); reach_keeper(standby_side, error) != OK; task_wait(standby_side->task, LOOK_MS)) {
        if (msec_between(began, time_now()) > AWAY_MS)
            return FAILED;
        if (standby_side->task->report.state == TASK_READY)
            task_tell(standby_side->task, TASK_RUNS);
    }
    return OK;
}

/* ---- the own side ---- */

static bool is_of_keeper(const struct standby_side *standby_side) {
    const struct task *task = standby_side->task;
    struct control control;
    bool has_version = version_file_read(task->side.data_directory) == task->side.major;
    return has_version && side_read_mark(task->config) == task->order.copy &&
           control_read(&control, task->side.data_directory, NULL) == OK &&
           control.system_identifier == standby_side->keepers_system;
}

static status clone_side(struct standby_side *standby_side, struct error *error) {
    struct task *task = standby_side->task;
    standby_side->has_cloned = true;
    standby_side->received = standby_side->replayed = 0;
    if (room_make_for_copy(task, error) != OK || clone_renew_home(task, error) != OK ||
        clone_make(task, &task->side, standby_side->keeper, standby_side->conninfo, standby_side->slot, error) != OK ||
        settings_carry(task, error) != OK || clone_forget_places(task, error) != OK)
        return FAILED;
    return side_write_mark(task->config, task->order.copy, error);
}

static status check_mark(const struct task *task, struct error *error) {
    return side_read_mark(task->config) == task->order.copy
               ? OK
               : error_set(error, "the copy was promoted or changed by hand, and is cloned again");
}

static status prepare_start(const struct task *task, struct error *error) {
    if (server_stop(task, &task->side, false, error) != OK || check_mark(task, error) != OK ||
        server_remove_slots(&task->side, "", error) != OK ||
        datadir_make_standby(task->side.data_directory, error) != OK)
        return FAILED;
    return side_note_standby(task->config, task->order.copy, error);
}

static status launch_side(struct standby_side *standby_side, struct error *error) {
    struct task *task = standby_side->task;
    char name[64], conninfo[CONNINFO_MAX];
    side_standby_name(task, task->config->member, name);
    pgconf_conninfo(conninfo, sizeof conninfo, task->config, PGPASS(task), &task->order.keeper, name, NULL);
    if (server_look(&task->side) == SERVER_STATE_DOWN && prepare_start(task, error) != OK)
        return FAILED;
    standby_side->moved_at = time_now();
    return server_launch(task, &task->side, SERVER_ROLE_STANDBY_SIDE,
                         TOOL_WORDS(STR_FORMAT("primary_conninfo=%s", conninfo),
                                    STR_FORMAT("primary_slot_name=%s", standby_side->slot),
                                    "wal_receiver_status_interval=1s"),
                         error);
}

/* A side that starts has no sessions, and can be busy with its own WAL for long. */
static void look_at_side(struct standby_side *standby_side) {
    if (PQstatus(standby_side->own) != CONNECTION_OK) {
        PQfinish(standby_side->own);
        bool accepts = server_look(&standby_side->task->side) == SERVER_STATE_ACCEPTS;
        standby_side->own = accepts ? db_connect(&standby_side->task->side, "postgres", NULL) : NULL;
    }
    auto_clear PGresult *row =
        standby_side->own == NULL ? NULL : db_ask(standby_side->own, STANDBY_SIDE_STANDBY_SQL, NULL, NULL);
    standby_side->streams = row != NULL && row_bool(row, 0, "streams");
    standby_side->is_paused = row != NULL && row_bool(row, 0, "is_paused");
    if (row == NULL || row_number(row, 0, "received") > standby_side->received ||
        row_number(row, 0, "replayed") > standby_side->replayed ||
        (standby_side->streams && standby_side->received >= standby_side->keepers_lsn))
        standby_side->moved_at = time_now();
    if (row != NULL) {
        standby_side->received = row_number(row, 0, "received");
        standby_side->replayed = row_number(row, 0, "replayed");
    }
}

static void report(struct standby_side *standby_side) {
    struct task *task = standby_side->task;
    uint64_t lag =
        standby_side->keepers_lsn > standby_side->replayed ? standby_side->keepers_lsn - standby_side->replayed : 0;
    bool is_ready =
        standby_side->streams && lag <= LEVEL_BYTES && msec_between(standby_side->moved_at, time_now()) < STALL_MS;
    lag = standby_side->replayed != 0 ? lag : 0;
    if (is_ready && task->report.state == TASK_READY && lag >> 20 == task->report.lag_bytes >> 20)
        return;
    task->report.lag_bytes = lag;
    STR_SET(task->report.step, "%s", is_ready ? "" : "catching up");
    task_tell(task, is_ready ? TASK_READY : TASK_RUNS);
}

/* ---- a switch ---- */

/* When the side starts as the live server, it replays the WAL since its last restartpoint. It can make a
 * restartpoint only after the keeper's side has made a checkpoint. */
static status prepare_switch(struct standby_side *standby_side, struct error *error) {
    if (!standby_side->is_prepared &&
        (check_again(standby_side->task, error) != OK || settings_try(standby_side->task, error) != OK ||
         settings_carry(standby_side->task, error) != OK))
        return FAILED;
    standby_side->is_prepared = true;
    return standby_side->streams ? db_run(standby_side->own, "CHECKPOINT", error) : OK;
}

/* The keeper's side sends all of its WAL before it closes the connection. */
static status stop_at_end(struct standby_side *standby_side, struct error *error) {
    struct task *task = standby_side->task;
    for (look_at_side(standby_side); standby_side->streams && task->order.stage == STAGE_STOPPED;
         look_at_side(standby_side))
        task_wait(task, END_LOOK_MS);
    if (task->order.stage == STAGE_STOPPED && server_stop(task, &task->side, true, error) != OK)
        return FAILED;
    while (task->order.stage == STAGE_STOPPED)
        task_wait(task, LOOK_MS);
    task_tell(task, TASK_RUNS);
    return launch_side(standby_side, error);
}

/* ---- the task ---- */

/* The keeper's side writes its messages in English. */
static bool is_stuck(const struct standby_side *standby_side) {
    const struct pg_server *side = &standby_side->task->side;
    return msec_between(standby_side->moved_at, time_now()) > STUCK_MS ||
           (!standby_side->streams && (server_has_logged(side, "has already been removed") ||
                                       server_has_logged(side, "is not in this server's history")));
}

/* It is no failure that the WAL of a former live server does not lead to that of the keeper's side (side_skip_wal). */
static status clone_again(struct standby_side *standby_side, struct error *error) {
    struct task *task = standby_side->task;
    if (server_stop(task, &task->side, false, error) != OK || side_write_mark(task->config, 0, error) != OK)
        return FAILED;
    if (standby_side->has_cloned)
        return error_set_hint(error, "If that repeats, raise postgresql.slot_keep.",
                              "the copy gets no WAL from %s, and is cloned again", task->order.keeper.name);
    task_tell(task, TASK_RUNS);
    return clone_side(standby_side, error) == OK ? launch_side(standby_side, error) : FAILED;
}

/* A reload can have enabled backups. A member that fails the checks is not ready, so no switch begins. */
static status apply_reload(struct standby_side *standby_side, struct error *error) {
    struct task *task = standby_side->task;
    bool was_reloaded = standby_side->reloads != task->reloads;
    standby_side->reloads = task->reloads;
    if (was_reloaded && check_again(task, error) != OK)
        return FAILED;
    return find_keeper(standby_side) ? launch_side(standby_side, error) : OK;
}

/* During a switch the keeper's side stops, and this member can hear of that later. */
static status tend_side(struct standby_side *standby_side, struct error *error) {
    struct task *task = standby_side->task;
    if (task->order.stage == STAGE_STOPPED)
        return stop_at_end(standby_side, error);
    standby_side->is_prepared &= task->order.stage == STAGE_SOON;
    if (server_look(&task->side) == SERVER_STATE_DOWN)
        return server_explain_end(&task->side, error);
    if (task->order.stage == STAGE_NONE && apply_reload(standby_side, error) != OK)
        return FAILED;
    if (reach_keeper(standby_side, error) != OK) {
        if (task->order.stage == STAGE_NONE && await_keeper(standby_side, error) != OK)
            return FAILED;
        standby_side->moved_at = time_now();
    }
    look_at_side(standby_side);
    if (!standby_side->streams && check_mark(task, error) != OK)
        return FAILED;
    if (standby_side->is_paused) /* the keeper's side has more connections or the like now */
        return server_stop(task, &task->side, true, error) == OK ? launch_side(standby_side, error) : FAILED;
    if (PQstatus(standby_side->keeper) == CONNECTION_OK && is_stuck(standby_side))
        return clone_again(standby_side, error);
    if (task->order.stage == STAGE_SOON && prepare_switch(standby_side, error) != OK)
        return FAILED;
    report(standby_side);
    return OK;
}

/* A side can end once because it needs more connections or the like. One that ends again and again is damaged. */
static status note_end(struct standby_side *standby_side, unsigned *ends, struct error *error) {
    struct task *task = standby_side->task;
    if (server_look(&task->side) != SERVER_STATE_DOWN || task->order.stage == STAGE_STOPPED)
        return FAILED;
    if (++*ends < 3)
        return launch_side(standby_side, error) == OK ? OK : note_end(standby_side, ends, error);
    return side_write_mark(task->config, 0, NULL) == OK ? error_hint(error, "It is cloned again.") : FAILED;
}

/* Drops the slots that this member made for a side while it was the primary. False if the live server is down. */
static bool drop_former_slots(struct task *task) {
    struct error error;
    return side_drop_live_slots(task, &error) == OK && side_drop_copying_slots(task, &error) == OK;
}

/* This member can hear of a switch late. The keeper counts only sides that stream after it has prepared the switch. */
bool standby_side_withdraw(struct task *task) {
    struct standby_side standby_side = {.task = task};
    struct error error;
    uint64_t mark;
    if (side_stop_all(task->config, &error) != OK || side_ask_mark(task->config, &mark, &error) != OK)
        return false;
    if (mark != task->order.copy || task->order.in_place)
        return mark != task->order.copy;
    (void)find_keeper(&standby_side);
    bool is_unused = connect_to_keeper(&standby_side, &error) == OK &&
                     db_ask_number(standby_side.keeper, STANDBY_SIDE_IS_NOT_SWITCHING_SQL, NULL,
                                   &standby_side.keepers_system, &error) == OK &&
                     is_of_keeper(&standby_side);
    PQfinish(standby_side.keeper);
    return is_unused;
}

status standby_side_run(struct task *task, struct error *error) {
    struct standby_side standby_side = {.task = task};
    unsigned ends = 0;
    bool has_dropped = false;
    slot_name(standby_side.slot, task->config->member);
    (void)find_keeper(&standby_side);
    status result = await_keeper(&standby_side, error);
    if (result == OK && !is_of_keeper(&standby_side))
        result = clone_side(&standby_side, error);
    if (result == OK)
        result = settings_try(task, error);
    if (result == OK && launch_side(&standby_side, error) != OK)
        result = note_end(&standby_side, &ends, error);
    if (result == OK)
        result = check_again(task, error);
    for (; result == OK; task_wait(task, standby_side.streams ? LOOK_MS : LOOK_MS / 4)) {
        bool has_ended = task->order.stage != STAGE_STOPPED && server_look(&task->side) == SERVER_STATE_DOWN;
        has_dropped = has_dropped || drop_former_slots(task);
        result = tend_side(&standby_side, error);
        if (result != OK && has_ended)
            result = note_end(&standby_side, &ends, error);
        ends = standby_side.streams && !has_ended ? 0 : ends;
    }
    PQfinish(standby_side.keeper);
    PQfinish(standby_side.own);
    return FAILED;
}
