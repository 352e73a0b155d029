#include "upgrade/side/refresh.h"

#include "postgres/files/features.h"
#include "upgrade/side/refresh.sql.h"

status refresh_objects(struct task *task, const char *old_icu, struct error *error) {
    const char *folds_otherwise =
        !pg_has(task->live.major, PG_PROVIDER_CASE_FOLDING) && pg_has(task->side.major, PG_PROVIDER_CASE_FOLDING)
            ? "true"
            : "false";
    struct databases databases;
    status result = OK;
    if (databases_open(&databases, &task->side, NULL, error) != OK)
        return FAILED;
    EACH_DATABASE(database, &databases) {
        if (result != OK)
            break;
        task_step(task, "rebuilding indexes in %s", database->name);
        if (db_run_each(database->live, REFRESH_INDEXES_SQL, DB_PARAMETERS(old_icu, folds_otherwise), error) != OK)
            result = error_prefix(error, "could not rebuild an index");
        else
            result = db_run_each(database->live, REFRESH_COLLATIONS_SQL, DB_PARAMETERS(old_icu), error);
    }
    databases_close(&databases);
    return result;
}

/* A table can be dropped meanwhile, and the expression of an index can fail. The others still need statistics. */
static status analyze_database(PGconn *session, bool is_rough, bool repeats, struct error *error) {
    PGresult *list = !is_rough || db_run(session, "SET default_statistics_target = 5", error) == OK
                         ? db_ask(session, REFRESH_TABLES_SQL, DB_PARAMETERS(repeats ? "true" : "false"), error)
                         : NULL;
    status result = list != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(list); i++)
        if (db_run(session, row_text(list, i, ONLY_COLUMN), error) != OK && PQstatus(session) != CONNECTION_OK)
            result = FAILED;
    PQclear(list);
    return result;
}

/* An idle session in a database of the live server would keep users from copying or dropping it. */
status refresh_statistics(struct task *task, const struct pg_server *server, bool in_stages, struct error *error) {
    struct databases databases;
    status result = OK;
    if (databases_open(&databases, server, NULL, error) != OK)
        return FAILED;
    EACH_DATABASE(database, &databases) {
        PQfinish(database->live);
        database->live = NULL;
    }
    for (int is_rough = in_stages; is_rough >= 0; is_rough--)
        EACH_DATABASE(database, &databases) {
            if (result != OK)
                break;
            task_step(task, "collecting %sstatistics in %s", is_rough ? "rough " : "", database->name);
            PGconn *session = db_connect(server, database->name, error);
            result = session != NULL ? analyze_database(session, is_rough, in_stages && !is_rough, error) : FAILED;
            PQfinish(session);
        }
    databases_close(&databases);
    return result;
}
