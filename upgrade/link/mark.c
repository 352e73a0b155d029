#include "upgrade/link/mark.h"

#include "base/time.h"
#include "pgctl/watch/probe.h"
#include "upgrade/link/mark.sql.h"
#include "upgrade/link/subscription.h"

#define ABSENT_MAX_MS 10000 /* for the worker of a subscription to start */
#define RESTARTS_MAX  3
#define HASTY_MS      500 /* clients can be waiting, so it looks often at first */

status link_mark_set(struct database *database, uint64_t *ret_mark, struct error *error) {
    return db_ask_number(database->live, "SELECT " SQL_WRITE " - '0/0'", NULL, ret_mark, error);
}

/* It asks the worker itself. The live server hears of its progress only when the side has flushed its WAL. */
status link_mark_await(struct task *task, struct database *database, uint64_t mark, struct error *error) {
    nsec began = time_now(), seen_at = began;
    uint64_t last_worker = 0;
    unsigned restarts = 0;
    for (;;) {
        PGresult *row = db_ask(database->side, MARK_RECEIVED_SQL, NULL, error);
        if (row == NULL)
            return FAILED;
        uint64_t worker = PQntuples(row) > 0 ? row_number(row, 0, "pid") : 0;
        uint64_t received = PQntuples(row) > 0 ? row_number(row, 0, "received") : 0;
        PQclear(row);
        if (received >= mark)
            return OK;
        if (worker != 0) {
            restarts += last_worker != 0 && worker != last_worker;
            last_worker = worker;
            seen_at = time_now();
        }
        if (restarts >= RESTARTS_MAX || msec_between(seen_at, time_now()) > ABSENT_MAX_MS)
            return link_explain_stop(task, database->name, error);
        task_wait(task, msec_between(began, time_now()) < HASTY_MS ? 1 : 10);
    }
}

status link_mark_pass(struct task *task, struct databases *databases, struct error *error) {
    uint64_t mark;
    if (link_mark_set(&databases->list[0], &mark, error) != OK)
        return FAILED;
    EACH_DATABASE(database, databases) {
        if (link_mark_await(task, database, mark, error) != OK)
            return FAILED;
    }
    return OK;
}
