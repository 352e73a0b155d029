#include "upgrade/carry/unlogged.h"

#include <stdlib.h>

#include "upgrade/carry/digest.h"
#include "upgrade/carry/names.h"
#include "upgrade/carry/pairs.h"
#include "upgrade/carry/unlogged.sql.h"

/* After a switch, the side still has the rows from its time as the live server. TRUNCATE would refuse a table to which
 * a foreign key refers. */
static status empty_table(const struct pass *pass, const struct database *database, const char *name,
                          struct error *error) {
    sql_owned char *delete_sql = sql_format("DELETE FROM ONLY %s", name);
    if (db_run(database->side, delete_sql, error) != OK)
        return FAILED;
    sql_owned char *vacuum_sql = sql_format("VACUUM %s", name);
    return pass->is_paused ? OK : db_run(database->side, vacuum_sql, error);
}

static status copy_table(const struct database *database, const PGresult *tables, int row, struct error *error) {
    status result = both_run(database, "BEGIN; " DIGEST_SAME_OUTPUT_SQL, error);
    if (result == OK)
        result = db_copy(database->live, row_text(tables, row, "copy_to"), database->side,
                         row_text(tables, row, "copy_from"), error);
    if (result == OK)
        result = db_run(database->side, "COMMIT", error);
    both_roll_back(database);
    return result;
}

status unlogged_carry(struct pass *pass, struct database *database, bool *ret_is_carried, struct error *error) {
    struct answers answers;
    uint64_t bytes = 0;
    if (answers_ask_names(&answers, database, UNLOGGED_TABLES_SQL, error) != OK)
        return FAILED;
    for (int i = 0; i < PQntuples(answers.live); i++)
        bytes += row_number(answers.live, i, "bytes");
    bool is_carried = bytes <= UNLOGGED_BYTES_MAX;
    if (PQntuples(answers.live) > 0)
        task_step(pass->task, "%s the unlogged tables of database %s", is_carried ? "copying" : "emptying",
                  database->name);
    struct pairs pairs = pairs_make(&answers);
    status result = OK;
    EACH_PAIR(pair, pairs) {
        if (pair->live == ABSENT || pair->side == ABSENT)
            continue;
        if (result == OK && row_bool(answers.side, pair->side, "has_pages"))
            result = empty_table(pass, database, pair->key, error);
        if (result == OK && is_carried && row_bool(answers.live, pair->live, "has_pages"))
            result = copy_table(database, answers.live, pair->live, error);
    }
    free(pairs.list);
    answers_clear(&answers);
    *ret_is_carried = is_carried;
    return result;
}
