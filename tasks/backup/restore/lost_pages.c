#include "tasks/backup/restore/lost_pages.h"

#include <stdio.h>

#include "net/sql.h"
#include "postgres/db.h"
#include "tasks/backup/repository/backup_primary.h"
#include "tasks/backup/restore/lost_pages.sql.h"

/* Connects to the server that this member follows; on the primary, to its own. */
static PGconn *connect_upstream(const struct config *config) {
    static const char *const keywords[][2] = {{"application_name", "ttorch"}, {"connect_timeout", "10"}, {NULL}};
    PGconn *own = backup_connect_here(config);
    auto_clear PGresult *upstream = db_ask(own, LOST_PAGES_UPSTREAM_SQL, NULL, NULL);
    if (PQntuples(upstream) == 0)
        return own;
    PQfinish(own);
    return sql_connect(&(struct sql_login){.role = SQL_ANY_ROLE,
                                           .conninfo = row_text(upstream, 0, ONLY_COLUMN),
                                           .database = "postgres",
                                           .keywords = keywords});
}

/* Fails if the live server has a page that the copy lacks. If that server cannot answer, the backup may well be intact,
 * so this only warns. */
static status compare(const struct restored *restored, const char *database, struct error *error) {
    struct error unasked;
    auto_clear PGresult *absent = restored_ask(restored, database, LOST_PAGES_ABSENT_SQL, error);
    if (PQntuples(absent) == 0)
        return absent != NULL ? OK : FAILED;
    auto_finish PGconn *upstream = connect_upstream(restored->backups->config);
    auto_clear PGresult *lost =
        db_ask(upstream, LOST_PAGES_WRITTEN_SQL, DB_PARAMETERS(row_text(absent, 0, ONLY_COLUMN)), &unasked);
    if (PQntuples(lost) == 0)
        fprintf(stderr, "ttorch: warning: could not compare the tables of %s with the live ones: %s\n", database,
                lost == NULL ? unasked.text : "the live server is behind the copy, or has another system identifier");
    else if (!PQgetisnull(lost, 0, 0))
        return error_set(error, "database %s of the copy: table %s lacks pages that the live table has", database,
                         row_text(lost, 0, ONLY_COLUMN));
    return OK;
}

status lost_pages_check(const struct restored *restored, struct error *error) {
    auto_clear PGresult *names = restored_list_databases(restored, error);
    status result = names != NULL ? restored_run_in_all(restored, LOST_PAGES_REFERRED_SQL, error) : FAILED;
    for (int i = 0; result == OK && i < PQntuples(names); i++)
        result = compare(restored, row_text(names, i, ONLY_COLUMN), error);
    return result;
}
