/* The side of a member that is not the keeper: a standby of the keeper's side. */
#include <stdlib.h>

#include "base/file.h"
#include "base/str.h"
#include "base/time.h"
#include "net/sql.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/side_files.h"
#include "pgctl/settings/pgconf.h"
#include "postgres/files/control.h"
#include "upgrade/check/check.h"
#include "upgrade/side/clone.h"
#include "upgrade/side/server.h"
#include "upgrade/side/settings.h"
#include "upgrade/side/side.h"
#include "upgrade/side/tool.h"
#include "upgrade/tasks/physical.h"
#include "upgrade/tasks/standby_side.sql.h"

#define LOOK_MS     200
#define END_LOOK_MS 5
#define LEVEL_BYTES (16 << 20)
#define AWAY_MS     5000
#define STALL_MS    3000  /* without progress, it is not ready */
#define STUCK_MS    30000 /* without progress while the keeper's side answers, it is cloned again */

struct follower {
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
static bool find_keeper(struct follower *follower) {
    const struct task *task = follower->task;
    char before[CONNINFO_MAX];
    memcpy(before, follower->conninfo, sizeof before);
    pgconf_conninfo(follower->conninfo, sizeof follower->conninfo, task->config, PGPASS(task), &task->order.keeper,
                    NULL, NULL);
    return strcmp(before, follower->conninfo) != 0;
}

/* A slot that exists is no error. The keeper drops one that has lost its WAL. */
static status reach_keeper(struct follower *follower, struct error *error) {
    static const char *const keywords[][2] = {{"application_name", UPGRADE_NAME}, {NULL}};
    if (PQstatus(follower->keeper) != CONNECTION_OK) {
        PQfinish(follower->keeper);
        follower->keeper = sql_connect(&(struct sql_login){
            .role = SQL_ANY_ROLE, .conninfo = follower->conninfo, .database = "postgres", .keywords = keywords});
    }
    const char *text = PQerrorMessage(follower->keeper);
    if (PQstatus(follower->keeper) != CONNECTION_OK) {
        (void)error_set(error, "could not reach the copy on %s: %.*s", follower->task->order.keeper.name,
                        (int)strcspn(text, "\n"), text);
        return error_hint(error, "All members must reach port %u of that host.", follower->task->order.keeper.port);
    }
    PGresult *row = db_ask(follower->keeper, FOLLOW_UPSTREAM_SQL, DB_PARAMETERS(follower->slot), error);
    if (row == NULL)
        return FAILED;
    follower->keepers_system = row_number(row, 0, "system");
    follower->keepers_lsn = row_number(row, 0, "flushed");
    PQclear(row);
    return OK;
}

/* The keeper starts its side again after a crash, and after a switch that was called off. */
static status await_keeper(struct follower *follower, struct error *error) {
    for (nsec began = time_now(); reach_keeper(follower, error) != OK; task_wait(follower->task, LOOK_MS)) {
        if (msec_between(began, time_now()) > AWAY_MS)
            return FAILED;
        if (follower->task->report.state == TASK_READY)
            task_tell(follower->task, TASK_RUNS);
    }
    return OK;
}

/* ---- the own side ---- */

static bool is_of_keeper(const struct follower *follower) {
    const struct task *task = follower->task;
    struct control control;
    bool has_version = version_file_read(task->side.data_directory) == task->side.major;
    return has_version && side_read_mark(task->config) == task->order.copy &&
           control_read(&control, task->side.data_directory, NULL) == OK &&
           control.system_identifier == follower->keepers_system;
}

static status clone_side(struct follower *follower, struct error *error) {
    struct task *task = follower->task;
    follower->has_cloned = true;
    follower->received = follower->replayed = 0;
    if (clone_renew_home(task, error) != OK ||
        clone_make(task, &task->side, follower->keeper, follower->conninfo, follower->slot, error) != OK ||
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

static status launch_side(struct follower *follower, struct error *error) {
    struct task *task = follower->task;
    char name[64], conninfo[CONNINFO_MAX];
    side_standby_name(task, task->config->member, name);
    pgconf_conninfo(conninfo, sizeof conninfo, task->config, PGPASS(task), &task->order.keeper, name, NULL);
    if (server_look(&task->side) == SERVER_STATE_DOWN && prepare_start(task, error) != OK)
        return FAILED;
    follower->moved_at = time_now();
    return server_launch(task, &task->side, SERVER_ROLE_FOLLOWER,
                         TOOL_WORDS(STR_FORMAT("primary_conninfo=%s", conninfo),
                                    STR_FORMAT("primary_slot_name=%s", follower->slot),
                                    "wal_receiver_status_interval=1s"),
                         error);
}

/* A side that starts has no sessions, and can be busy with its own WAL for long. */
static void look_at_side(struct follower *follower) {
    if (PQstatus(follower->own) != CONNECTION_OK) {
        PQfinish(follower->own);
        bool accepts = server_look(&follower->task->side) == SERVER_STATE_ACCEPTS;
        follower->own = accepts ? db_connect(&follower->task->side, "postgres", NULL) : NULL;
    }
    PGresult *row = follower->own == NULL ? NULL : db_ask(follower->own, FOLLOW_STANDBY_SQL, NULL, NULL);
    follower->streams = row != NULL && row_bool(row, 0, "streams");
    follower->is_paused = row != NULL && row_bool(row, 0, "is_paused");
    if (row == NULL || row_number(row, 0, "received") > follower->received ||
        row_number(row, 0, "replayed") > follower->replayed ||
        (follower->streams && follower->received >= follower->keepers_lsn))
        follower->moved_at = time_now();
    if (row != NULL) {
        follower->received = row_number(row, 0, "received");
        follower->replayed = row_number(row, 0, "replayed");
    }
    PQclear(row);
}

static void report(struct follower *follower) {
    struct task *task = follower->task;
    uint64_t lag = follower->keepers_lsn > follower->replayed ? follower->keepers_lsn - follower->replayed : 0;
    bool is_ready = follower->streams && lag <= LEVEL_BYTES && msec_between(follower->moved_at, time_now()) < STALL_MS;
    lag = follower->replayed != 0 ? lag : 0;
    if (is_ready && task->report.state == TASK_READY && lag >> 20 == task->report.lag_bytes >> 20)
        return;
    task->report.lag_bytes = lag;
    snprintf(task->report.step, sizeof task->report.step, "%s", is_ready ? "" : "catching up");
    task_tell(task, is_ready ? TASK_READY : TASK_RUNS);
}

/* ---- a switch ---- */

/* Its start as the live server replays from the last restartpoint, which follows a checkpoint of the keeper's side. */
static status prepare_switch(struct follower *follower, struct error *error) {
    if (!follower->is_prepared &&
        (check_again(follower->task, error) != OK || settings_try(follower->task, error) != OK ||
         settings_carry(follower->task, error) != OK))
        return FAILED;
    follower->is_prepared = true;
    return follower->streams ? db_run(follower->own, "CHECKPOINT", error) : OK;
}

/* The keeper's side sends all of its WAL before it closes the connection. */
static status stop_at_end(struct follower *follower, struct error *error) {
    struct task *task = follower->task;
    for (look_at_side(follower); follower->streams && task->order.stage == STAGE_STOPPED; look_at_side(follower))
        task_wait(task, END_LOOK_MS);
    if (task->order.stage == STAGE_STOPPED && server_stop(task, &task->side, true, error) != OK)
        return FAILED;
    while (task->order.stage == STAGE_STOPPED)
        task_wait(task, LOOK_MS);
    task_tell(task, TASK_RUNS);
    return launch_side(follower, error);
}

/* ---- the task ---- */

/* The keeper's side writes its messages in English. */
static bool is_stuck(const struct follower *follower) {
    const struct pg_server *side = &follower->task->side;
    return msec_between(follower->moved_at, time_now()) > STUCK_MS ||
           (!follower->streams && (server_has_logged(side, "has already been removed") ||
                                   server_has_logged(side, "is not in this server's history")));
}

/* It is no failure that the WAL of a former live server does not lead to that of the keeper's side (side_skip_wal). */
static status clone_again(struct follower *follower, struct error *error) {
    struct task *task = follower->task;
    if (server_stop(task, &task->side, false, error) != OK || side_write_mark(task->config, 0, error) != OK)
        return FAILED;
    if (follower->has_cloned)
        return error_set_hint(error, "If that repeats, raise postgresql.slot_keep.",
                              "the copy gets no WAL from %s, and is cloned again", task->order.keeper.name);
    task_tell(task, TASK_RUNS);
    return clone_side(follower, error) == OK ? launch_side(follower, error) : FAILED;
}

/* A reload can have enabled backups. A member that fails the checks is not ready, so no switch begins. */
static status follow_reload(struct follower *follower, struct error *error) {
    struct task *task = follower->task;
    bool was_reloaded = follower->reloads != task->reloads;
    follower->reloads = task->reloads;
    if (was_reloaded && check_again(task, error) != OK)
        return FAILED;
    return find_keeper(follower) ? launch_side(follower, error) : OK;
}

/* During a switch the keeper's side stops, and this member can hear of that later. */
static status follow_once(struct follower *follower, struct error *error) {
    struct task *task = follower->task;
    if (task->order.stage == STAGE_STOPPED)
        return stop_at_end(follower, error);
    follower->is_prepared &= task->order.stage == STAGE_SOON;
    if (server_look(&task->side) == SERVER_STATE_DOWN)
        return server_explain_end(&task->side, error);
    if (task->order.stage == STAGE_NONE && follow_reload(follower, error) != OK)
        return FAILED;
    if (reach_keeper(follower, error) != OK) {
        if (task->order.stage == STAGE_NONE && await_keeper(follower, error) != OK)
            return FAILED;
        follower->moved_at = time_now();
    }
    look_at_side(follower);
    if (!follower->streams && check_mark(task, error) != OK)
        return FAILED;
    if (follower->is_paused) /* the keeper's side has more connections or the like now */
        return server_stop(task, &task->side, true, error) == OK ? launch_side(follower, error) : FAILED;
    if (PQstatus(follower->keeper) == CONNECTION_OK && is_stuck(follower))
        return clone_again(follower, error);
    if (task->order.stage == STAGE_SOON && prepare_switch(follower, error) != OK)
        return FAILED;
    report(follower);
    return OK;
}

/* A side can end once because it needs more connections or the like. One that ends again and again is damaged. */
static status note_end(struct follower *follower, unsigned *ends, struct error *error) {
    struct task *task = follower->task;
    if (server_look(&task->side) != SERVER_STATE_DOWN || task->order.stage == STAGE_STOPPED)
        return FAILED;
    if (++*ends < 3)
        return launch_side(follower, error) == OK ? OK : note_end(follower, ends, error);
    return side_write_mark(task->config, 0, NULL) == OK ? error_hint(error, "It is cloned again.") : FAILED;
}

/* Drops the slots that this member made for a side while it was the primary. False if the live server is down. */
static bool drop_former_slots(struct task *task) {
    struct error error;
    return side_drop_live_slots(task, &error) == OK && side_drop_copying_slots(task, &error) == OK;
}

status side_follow(struct task *task, struct error *error) {
    struct follower follower = {.task = task};
    unsigned ends = 0;
    bool has_dropped = false;
    slot_name(follower.slot, task->config->member);
    (void)find_keeper(&follower);
    status result = await_keeper(&follower, error);
    if (result == OK && !is_of_keeper(&follower))
        result = clone_side(&follower, error);
    if (result == OK)
        result = settings_try(task, error);
    if (result == OK && launch_side(&follower, error) != OK)
        result = note_end(&follower, &ends, error);
    if (result == OK)
        result = check_again(task, error);
    for (; result == OK; task_wait(task, follower.streams ? LOOK_MS : LOOK_MS / 4)) {
        bool has_ended = task->order.stage != STAGE_STOPPED && server_look(&task->side) == SERVER_STATE_DOWN;
        has_dropped = has_dropped || drop_former_slots(task);
        result = follow_once(&follower, error);
        if (result != OK && has_ended)
            result = note_end(&follower, &ends, error);
        ends = follower.streams && !has_ended ? 0 : ends;
    }
    PQfinish(follower.keeper);
    PQfinish(follower.own);
    return FAILED;
}
