#include "upgrade/carry/transaction_ids.h"

#include <inttypes.h>

#include "postgres/sql_text.h"

#define IDS_PER_STATEMENT 100000

status transaction_ids_carry(const struct pass *pass, struct error *error) {
    static const char next_sql[] = "SELECT pg_snapshot_xmax(pg_current_snapshot())";
    const struct database *database = &pass->databases->list[0];
    uint64_t goal, next;
    if (db_ask_number(database->live, next_sql, NULL, &goal, error) != OK ||
        db_ask_number(database->side, next_sql, NULL, &next, error) != OK)
        return FAILED;
    while (next < goal) {
        task_step(pass->task, "advancing the transaction ID by %" PRIu64, goal - next);
        next = goal - next > IDS_PER_STATEMENT ? next + IDS_PER_STATEMENT : goal;
        sql_owned char *sql =
            sql_format("DO $$BEGIN WHILE pg_current_xact_id() < '%" PRIu64 "' LOOP ROLLBACK; END LOOP; END$$", next);
        if (db_run(database->side, sql, error) != OK)
            return FAILED;
    }
    return OK;
}
