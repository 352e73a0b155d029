/* SWITCH. It changes nothing that the live server needs, so it can be killed at any moment: FEED then undoes the rest.
 */
#include <stdlib.h>

#include "base/time.h"
#include "pgctl/host/side_files.h"
#include "pgctl/watch/probe.h"
#include "tasks/upgrade/carry/carry.h"
#include "tasks/upgrade/carry/parallel.h"
#include "tasks/upgrade/link/fence.h"
#include "tasks/upgrade/link/subscription.h"
#include "tasks/upgrade/side/side.h"
#include "tasks/upgrade/subscribers/subscribers.h"
#include "tasks/upgrade/tasks/logical.h"
#include "tasks/upgrade/tasks/switch.sql.h"

#define LEVEL_MS        50 /* a mark that takes longer is followed by another one, */
#define LEVEL_MARKS_MAX 5  /* unless the machine is just slow */
#define MORE_HOLDERS_MS 20 /* when enough sides have the last commit, the others get so long */
#define ORDER_WAIT_MS   1000

struct switching {
    struct task *task;
    struct databases databases;
    struct carry *carry;
    struct fence fence;
};

static void await_stage(struct task *task, enum task_stage stage) {
    while (task->order.stage < stage)
        task_wait(task, ORDER_WAIT_MS);
}

/* ---- while clients are served ---- */

/* The former live server will read from these slots, from the end that the side's WAL has at the Exchange. */
static status prepare_way_back(struct switching *switching, struct error *error) {
    uint64_t lsn;
    task_step(switching->task, "preparing the way back");
    if (publication_check_all(switching->task, &switching->databases, error) != OK ||
        link_slots_drop(switching->databases.list[0].side, error) != OK)
        return FAILED;
    EACH_DATABASE(database, &switching->databases) {
        if (link_check_tables(database, error) != OK ||
            link_slot_create(database->side, switching->task->side.major, database, &lsn, error) != OK)
            return FAILED;
        task_note_progress(switching->task);
    }
    return OK;
}

static status become_level(struct switching *switching, struct error *error) {
    task_step(switching->task, "catching up");
    for (unsigned i = 0; i < LEVEL_MARKS_MAX; i++) {
        nsec began = time_now();
        if (link_mark_pass(switching->task, &switching->databases, error) != OK)
            return FAILED;
        if (msec_between(began, time_now()) <= LEVEL_MS)
            break;
    }
    return OK;
}

static status prepare(struct switching *switching, struct error *error) {
    struct task *task = switching->task;
    struct databases *databases = &switching->databases;
    if (side_read_mark(task->config) != task->order.copy)
        return error_set(error, "the copy for PostgreSQL %u is missing on this host", task->side.major);
    if (databases_open(databases, &task->live, &task->side, error) != OK)
        return FAILED;
    task_note_progress(task);
    if (carry_begin(&switching->carry, task, databases, error) != OK)
        return FAILED;
    task_note_progress(task);
    if (users_prepare(task, databases, error) != OK || prepare_way_back(switching, error) != OK ||
        fence_prepare(&switching->fence, databases, error) != OK)
        return FAILED;
    task_note_progress(task);
    return side_prepare_switch(task, error) == OK ? become_level(switching, error) : FAILED;
}

/* ---- while clients wait ---- */

static status disable_subscription(not_used struct task *task, unsigned index, void *user, struct error *error) {
    const struct databases *databases = user;
    return db_run(databases->list[index].side,
                  "SET LOCAL synchronous_commit = off; ALTER SUBSCRIPTION " UPGRADE_NAME " DISABLE", error);
}

/* The live server would wait for the WAL senders when it stops. */
static status end_subscriptions(struct switching *switching, struct error *error) {
    struct databases *databases = &switching->databases;
    if (parallel_run(switching->task, databases->count, disable_subscription, databases, error) != OK)
        return FAILED;
    return db_run(switching->databases.list[0].live, SWITCH_END_SENDERS_SQL, error);
}

/* `ret_coming` counts the sides that stream, and lack `lsn`. */
static status find_holders(struct switching *switching, uint64_t lsn, unsigned *ret_coming, struct error *error) {
    struct task *task = switching->task;
    auto_clear PGresult *senders = db_ask(switching->databases.list[0].side, SWITCH_STANDBYS_SQL, NULL, error);
    if (senders == NULL)
        return FAILED;
    task->report.holders_count = 0;
    *ret_coming = 0;
    EACH_ITEM(const struct task_member, member, task->order.members, task->order.members_count) {
        char name[64];
        bool streams = false, holds = false;
        side_standby_name(task, member->name, name);
        for (int row = 0; member->can_hold && row < PQntuples(senders); row++)
            if (strcmp(row_text(senders, row, "application_name"), name) == 0) {
                streams = true;
                holds = holds || row_number(senders, row, "held") >= lsn;
            }
        *ret_coming += streams && !holds;
        if (holds && task->report.holders_count < sizeof task->report.holders / sizeof *task->report.holders)
            task->report.holders[task->report.holders_count++] = member->id;
    }
    return OK;
}

/* This commit lies behind all that the side has got, and puts it on disk. A standby that cannot replay it could not
 * start as the live server either. With remote_apply, the others report their replay at once. */
static status await_holders(struct switching *switching, struct error *error) {
    struct task *task = switching->task;
    uint64_t lsn;
    unsigned coming;
    task_step(task, "waiting for the copies on the standbys");
    if (db_ask_number(switching->databases.list[0].side,
                      "SELECT " SQL_WRITE " - '0/0', set_config('synchronous_commit', 'remote_apply', true)", NULL,
                      &lsn, error) != OK)
        return FAILED;
    for (nsec lacked_at = time_now();; task_wait(task, 1)) {
        if (find_holders(switching, lsn, &coming, error) != OK)
            return FAILED;
        if (task->report.holders_count < task->order.needed)
            lacked_at = time_now();
        else if (coming == 0 || msec_between(lacked_at, time_now()) >= MORE_HOLDERS_MS)
            return OK;
    }
}

/* A write that is found now costs no restart of the primary. */
static status complete_side(struct switching *switching, struct error *error) {
    struct task *task = switching->task;
    struct databases *databases = &switching->databases;
    PGconn *live = databases->list[0].live;
    uint64_t last;
    task_step(task, "ending the remaining sessions");
    if (fence_end_sessions(task, live, error) != OK || users_hold(task, databases, error) != OK ||
        fence_raise(&switching->fence, task, live, error) != OK)
        return FAILED;
    task_step(task, "applying the last commits");
    if (publication_check_all(task, databases, error) != OK || link_mark_pass(task, databases, error) != OK ||
        carry_complete(switching->carry, error) != OK || users_hand_over(task, databases, error) != OK ||
        end_subscriptions(switching, error) != OK || await_holders(switching, error) != OK)
        return FAILED;
    return fence_check(&switching->fence, task->live.data_directory, &last, error);
}

/* Both servers stop at the same time. Nothing reaches the side any more, so it need not wait for the proof. */
static status run_switch(struct switching *switching, struct error *error) {
    struct task *task = switching->task;
    if (prepare(switching, error) != OK)
        return FAILED;
    task_tell(task, TASK_READY);
    await_stage(task, STAGE_HIDDEN);
    if (complete_side(switching, error) != OK)
        return FAILED;
    STR_SET(task->report.step, "stopping both versions");
    task_tell(task, TASK_CLOSED);
    if (side_finish(task, error) != OK)
        return FAILED;
    await_stage(task, STAGE_STOPPED);
    return fence_prove(&switching->fence, task->live.data_directory, error);
}

status link_switch(struct task *task, struct error *error) {
    struct switching switching = {.task = task};
    status result = run_switch(&switching, error);
    carry_free(switching.carry);
    databases_close(&switching.databases);
    free(switching.fence.files);
    return result;
}
