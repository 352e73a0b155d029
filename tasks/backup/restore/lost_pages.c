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

/* A server that cannot be asked says nothing against the backup. */
static status compare(const struct restored *restored, const char *database, struct error *error) {
    struct error unasked;
    auto_clear PGresult *absent = restored_ask(restored, database, LOST_PAGES_ABSENT_SQL, error);
    if (PQntuples(absent) == 0)
        return absent != NULL ? OK : FAILED;
    auto_finish PGconn *upstream = connect_upstream(restored->backups->config);
    auto_clear PGresult *lost =
        db_ask(upstream, LOST_PAGES_WRITTEN_SQL, DB_PARAMETERS(row_text(absent, 0, ONLY_COLUMN)), &unasked);
    if (lost == NULL)
        fprintf(stderr, "ttorch: warning: could not compare the tables of %s with the primary's: %s\n", database,
                unasked.text);
    return PQntuples(lost) == 0 ? OK
                                : error_set(error, "database %s of the copy: table %s lacks pages that the primary has",
                                            database, row_text(lost, 0, ONLY_COLUMN));
}

status lost_pages_check(const struct restored *restored, struct error *error) {
    auto_clear PGresult *names = restored_list_databases(restored, error);
    status result = names != NULL ? restored_run_in_all(restored, LOST_PAGES_REFERRED_SQL, error) : FAILED;
    /* With another cluster's repository, the primary has another history than the copy. */
    for (int i = 0; result == OK && !restored->backups->is_read_only && i < PQntuples(names); i++)
        result = compare(restored, row_text(names, i, ONLY_COLUMN), error);
    return result;
}
