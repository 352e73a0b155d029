/* BUILD. The side gets the mark of `copy` when it has all rows up to the position of its subscriptions. */
#include <inttypes.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "pgctl/host/side_files.h"
#include "postgres/db.h"
#include "postgres/files/control.h"
#include "tasks/upgrade/carry/globals.h"
#include "tasks/upgrade/carry/pass.h"
#include "tasks/upgrade/check/check.h"
#include "tasks/upgrade/check/installed.h"
#include "tasks/upgrade/check/survey.h"
#include "tasks/upgrade/link/objects.h"
#include "tasks/upgrade/link/subscription.h"
#include "tasks/upgrade/side/side.h"
#include "tasks/upgrade/subscribers/subscribers.h"
#include "tasks/upgrade/tasks/build.sql.h"
#include "tasks/upgrade/tasks/logical.h"

#define LOOK_MS          200
#define CLIENTS_FIRST_MS 300 /* after a switch, all clients log in at once, and need the processors */
#define ERRORS_TOLD      10  /* without progress; a worker that fails is started again each second */
#define ERRORS_MAX       30  /* then all rows are copied again */
#define TABLE_TRIES_MAX  3   /* each leaves its rows on the disk */
#define APPLY_TRIES_MAX  10  /* of the worker that applies the changes of one database */
#define REFILLING_FILE   SIDE_DATA "/ttorch.refilling" /* it has no mark, but a complete schema */

typedef status database_work(struct task *task, struct databases *databases, uint64_t *lsn, struct error *error);

/* Only a new copy can get a database that was created after the side. So the other ways leave it out, as FEED does,
 * and the comparison calls a switch off. A renamed database is not left out, because its name can be restored. */
static status open_side(struct task *task, const struct pg_server *side, struct databases *databases,
                        struct error *error) {
    auto_finish PGconn *catalog = db_connect(side, "postgres", error);
    status result = catalog != NULL ? OK : FAILED;
    unsigned count = 0;
    EACH_DATABASE(database, databases) {
        uint64_t is_known = 1;
        if (result == OK && task->order.way != WAY_COPY)
            result = db_ask_number(catalog, "SELECT count(*) FROM pg_database WHERE oid = $1",
                                   DB_PARAMETERS(STR_FORMAT("%" PRIu32, database->oid)), &is_known, error);
        if (result == OK && is_known != 0 && (database->side = db_connect(side, database->name, error)) == NULL) {
            struct error better;
            if (globals_check_places(task, &better) != OK)
                *error = better;
            result = FAILED;
        }
        if (is_known != 0)
            databases->list[count++] = *database;
        else
            PQfinish(database->live);
    }
    databases->count = count;
    if (result == OK && count == 0)
        return error_set(error, "the copy for PostgreSQL %u has none of the databases", side->major);
    return result;
}

/* No session stays open during the long steps, because a user could not drop its database. */
static status with_databases(struct task *task, const struct pg_server *side, database_work *work, uint64_t *lsn,
                             struct error *error) {
    auto_databases struct databases databases = {0};
    if (databases_open(&databases, &task->live, NULL, error) != OK ||
        (side != NULL && open_side(task, side, &databases, error) != OK))
        return FAILED;
    return work(task, &databases, lsn, error);
}

/* A live server that has been a side still has its subscription, which is disabled. */
static status prepare_live(struct task *task, struct databases *databases, uint64_t *lsn, struct error *error) {
    (void)lsn;
    EACH_DATABASE(database, databases) {
        if (link_unsubscribe(database->live, error) != OK)
            return FAILED;
    }
    if (objects_prepare(task, databases, error) != OK)
        return FAILED;
    if (task->order.way != WAY_COPY)
        return OK;
    if (installed_check_releases(task, error) != OK) /* this host may have joined after the checks */
        return task_break(task);
    return survey_repeat_with_schemas(task, databases, error);
}

/* All slots can send the commits from the position of the last one on. Replay stops only at a record behind that. */
static status create_slots(struct task *task, struct databases *databases, uint64_t *lsn, struct error *error) {
    uint64_t mark;
    task_step(task, "creating replication slots, which wait for open transactions");
    EACH_DATABASE(database, databases) {
        if (link_slot_create(database->live, task->live.major, database, lsn, error) != OK)
            return FAILED;
    }
    return link_mark_set(&databases->list[0], &mark, error);
}

static status subscribe(struct task *task, struct databases *databases, uint64_t *lsn, struct error *error) {
    task_step(task, "creating subscriptions");
    EACH_DATABASE(database, databases) {
        if (link_subscribe(task, database, *lsn, error) != OK)
            return FAILED;
    }
    return side_carry_password(task, databases->list[0].live, databases->list[0].side, error); /* before it listens */
}

/* ---- WAY_COPY ---- */

static status build_from_copy(struct task *task, struct error *error) {
    uint64_t lsn = 0;
    if (room_make_for_copy(task, error) != OK || side_copy(task, error) != OK ||
        with_databases(task, NULL, create_slots, &lsn, error) != OK || side_convert(task, lsn, error) != OK ||
        users_quiet_side(task, error) != OK || with_databases(task, &task->side, subscribe, &lsn, error) != OK)
        return FAILED;
    return side_write_mark(task->config, task->order.copy, error);
}

/* ---- WAY_RESUME ---- */

/* The Exchange has marked the side. No subscription runs before all have their positions. */
static status resume(struct task *task, struct error *error) {
    uint64_t lsn = task->order.resume_lsn;
    if (side_read_mark(task->config) != task->order.copy || lsn == 0) {
        error_set(error, "the former data directory of PostgreSQL %u is missing on this host", task->side.major);
        return task_break(task);
    }
    if (side_reopen(task, error) != OK || users_quiet_side(task, error) != OK)
        return FAILED;
    return with_databases(task, &task->side, subscribe, &lsn, error);
}

/* ---- WAY_REFILL ---- */

/* Each table has a transaction of its own, because all locks together can exceed max_locks_per_transaction. */
static status empty_side(struct task *task, struct databases *databases, not_used uint64_t *lsn, struct error *error) {
    task_step(task, "emptying the tables of PostgreSQL %u", task->side.major);
    EACH_DATABASE(database, databases) {
        if (link_unsubscribe(database->side, error) != OK || objects_expect_copying(database, error) != OK ||
            db_run(database->side, "SET synchronous_commit = off", error) != OK ||
            db_run_each(database->side, BUILD_TRUNCATE_SQL, NULL, error) != OK)
            return FAILED;
    }
    return OK;
}

/* A new copy helps if the slot of one table was lost, or if a TRUNCATE has met tables that were not copied yet. */
static status give_up_rows(struct task *task, const char *database, struct error *error) {
    link_report_trouble(task, NULL);
    (void)link_explain_stop(task, database, error);
    error_hint(error, "Correct a row that the old version rejects, and avoid TRUNCATE during the copy. If a slot was "
                      "lost, raise postgresql.slot_keep.");
    return task_break(task);
}

/* Finds workers of any database that fail after they have worked for a while. `workers` has an object for each table
 * and each subscription, whose keys are the processes that have worked on it. A table in the state f has been copied,
 * and catches up; only its own database shows that state. */
static status check_tries(struct task *task, PGconn *side, json_t *workers, struct error *error) {
    auto_clear PGresult *rows = db_ask(side, BUILD_WORKERS_SQL, NULL, error);
    status result = rows != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(rows); i++) {
        json_t *tries = known_part(workers, row_text(rows, i, "work"));
        known_set(tries, row_text(rows, i, "pid"), "");
        if (json_object_size(tries) > (row_bool(rows, i, "applies") ? APPLY_TRIES_MAX : TABLE_TRIES_MAX))
            result = give_up_rows(task, row_text(rows, i, "datname"), error);
    }
    return result;
}

/* A copied table waits until the subscription's own worker has caught up. Meanwhile it holds a replication origin, so
 * the workers of other tables can fail, although the copy makes progress. */
static status await_rows(struct task *task, struct database *database, struct error *error) {
    json_auto_t *workers = json_object();
    off_t log_offset = 0;
    for (unsigned errors = 0;; task_wait(task, LOOK_MS)) {
        auto_clear PGresult *row = db_ask(database->side, BUILD_PROGRESS_SQL, NULL, error);
        if (row == NULL)
            return FAILED;
        uint64_t tables = row_number(row, 0, "tables"), ready = row_number(row, 0, "ready");
        char step[sizeof task->report.step];
        STR_SET(step, "copying rows: %" PRIu64 " of %" PRIu64 " tables in database %.40s", ready, tables,
                database->name);
        bool is_new = strcmp(step, task->report.step) != 0;
        bool is_copying =
            row_number(row, 0, "copying") + row_number(row, 0, "waiting") != 0 && row_number(row, 0, "applying") != 0;
        bool has_failed = link_has_new_error(task, &log_offset);
        errors = is_new || is_copying ? 0 : errors + has_failed;
        if (ready == tables)
            return OK;
        if (link_slot_check(task, database, 0, error) != OK ||
            check_tries(task, database->side, workers, error) != OK ||
            side_carry_password(task, database->live, database->side, error) != OK)
            return FAILED;
        if (errors == ERRORS_MAX)
            return give_up_rows(task, database->name, error);
        if (is_new || (has_failed && errors == ERRORS_TOLD)) {
            link_report_trouble(task, is_new ? NULL : database->name);
            task_step(task, "%s", step);
        }
    }
}

static status complete_rows(struct task *task, struct databases *databases, uint64_t *lsn, struct error *error) {
    (void)lsn;
    EACH_DATABASE(database, databases) {
        if (await_rows(task, database, error) != OK)
            return FAILED;
    }
    link_report_trouble(task, NULL);
    task_step(task, "collecting statistics");
    EACH_DATABASE(database, databases) {
        if (db_run_each(database->side, BUILD_ANALYZE_SQL, NULL, error) != OK)
            return FAILED;
    }
    return db_run(databases->list[0].side, "CHECKPOINT", error);
}

static bool has_schema(const struct task *task, const char *refilling) {
    bool is_of_side = version_file_read(task->side.data_directory) == task->side.major;
    return is_of_side && (side_read_mark(task->config) != 0 || file_exists(refilling));
}

/* pg_upgrade cannot go back, so an earlier side of this host supplies the schema, which no DDL has changed since. */
static status refill(struct task *task, struct error *error) {
    char refilling[PATH_MAX];
    uint64_t unused, from_scratch = 0;
    side_path(task->config, REFILLING_FILE, refilling);
    if (!has_schema(task, refilling)) {
        error_set(error, "the primary's host has no data of PostgreSQL %u; switch over to a member that has it",
                  task->side.major);
        error_hint(error, "Run \"ttorch switchover\" and \"ttorch upgrade back\", or \"ttorch upgrade finish\".");
        return task_break(task);
    }
    if (side_read_mark(task->config) != task->order.copy &&
        (file_touch(refilling, error) != OK || side_write_mark(task->config, 0, error) != OK ||
         side_reopen(task, error) != OK || users_quiet_side(task, error) != OK ||
         with_databases(task, &task->side, empty_side, &unused, error) != OK ||
         side_drop_live_slots(task, error) != OK ||
         with_databases(task, &task->side, create_slots, &unused, error) != OK ||
         with_databases(task, &task->side, subscribe, &from_scratch, error) != OK ||
         side_start(task, SERVER_ROLE_PRIMARY, error) != OK ||
         with_databases(task, &task->side, complete_rows, &unused, error) != OK ||
         side_write_mark(task->config, task->order.copy, error) != OK))
        return FAILED;
    (void)unlink(refilling);
    return OK;
}

/* Any position will do: FEED reports how the side catches up. */
static status await_workers(struct task *task, struct databases *databases, uint64_t *lsn, struct error *error) {
    (void)lsn;
    task_step(task, "waiting for the subscriptions to connect");
    EACH_DATABASE(database, databases) {
        if (link_mark_await(task, database, 1, error) != OK)
            return FAILED;
    }
    return OK;
}

status link_build(struct task *task, struct error *error) {
    UpgradeWay way = task->order.way;
    if (way == WAY_RESUME)
        task_wait(task, CLIENTS_FIRST_MS);
    if (with_databases(task, NULL, prepare_live, NULL, error) != OK ||
        (way == WAY_COPY     ? build_from_copy
         : way == WAY_RESUME ? resume
                             : refill)(task, error) != OK)
        return FAILED;
    return side_start(task, SERVER_ROLE_PRIMARY, error) == OK
               ? with_databases(task, &task->side, await_workers, NULL, error)
               : FAILED;
}
