/* Runs SQL and client programs on a restored server. */
#include "base/memory.h"
#include "base/str.h"
#include "net/row.h"
#include "net/sql.h"
#include "postgres/db.h"
#include "postgres/programs/run.h"
#include "postgres/server/private_server.h"
#include "tasks/backup/restore/restored.h"
#include "tasks/backup/restore/restored_sessions.sql.h"
#include "tasks/backup/restore/watcher.h"

static const char *find_socket_directory(const struct restored *restored) {
    return restored->is_live ? restored->backups->config->postgresql.socket_directory : restored->directory;
}

static unsigned find_port(const struct restored *restored) {
    return restored->is_live ? restored->backups->config->postgresql.port : PRIVATE_SERVER_PORT;
}

PGconn *restored_connect(const struct restored *restored, const char *database, struct error *error) {
    PGconn *connection = sql_connect(&(struct sql_login){.role = SQL_SUPERUSER,
                                                         .host = find_socket_directory(restored),
                                                         .port = STR_FORMAT("%u", find_port(restored)),
                                                         .user = restored->superuser,
                                                         .database = database});
    if (PQstatus(connection) == CONNECTION_OK)
        return connection;
    error_set(error, "%s", PQerrorMessage(connection));
    PQfinish(connection);
    return NULL;
}

PGresult *restored_ask(const struct restored *restored, const char *database, const char *sql, struct error *error) {
    auto_finish PGconn *connection = restored_connect(restored, database, error);
    if (connection == NULL)
        return NULL;
    PGresult *result = db_try(connection, sql);
    if (!db_has_succeeded(result)) {
        error_set(error, "database %s%s: %s", database, restored->is_live ? "" : " of the copy",
                  PQerrorMessage(connection));
        PQclear(result);
        result = NULL;
    }
    return result;
}

status restored_run(const struct restored *restored, const char *const words[], int output, struct error *error) {
    const char *program = STR_FORMAT("%s/%s", restored->programs, words[0]);
    char errors[2048];
    unsigned count = 7, words_count = 0;
    while (words[words_count] != NULL)
        words_count++;
    auto_free const char **argv = memory_zeroed((count + words_count + 1) * sizeof *argv);
    const char *port = STR_FORMAT("%u", find_port(restored));
    memcpy(argv,
           (const char *const[]){program, "-h", find_socket_directory(restored), "-p", port, "-U", restored->superuser},
           count * sizeof *argv);
    for (unsigned i = 1; i < words_count; i++)
        argv[count++] = words[i];
    bool done = output < 0 ? run_and_read_all(argv, errors, sizeof errors, error) == OK
                           : run_into(argv, output, errors, sizeof errors) == 0;
    if (watcher_check(error) != OK)
        return FAILED;
    return done ? OK : error_set(error, "%s failed: %.400s", words[0], errors);
}

static status roll_back(const struct restored *restored, const char *database, const char *xid, struct error *error) {
    auto_finish PGconn *connection = restored_connect(restored, database, error);
    if (connection == NULL)
        return FAILED;
    auto_clear PGresult *sql = db_ask(connection, RESTORED_SESSIONS_ROLLBACK_SQL, DB_PARAMETERS(xid), NULL);
    auto_clear PGresult *done = PQntuples(sql) == 1 ? db_try(connection, row_text(sql, 0, ONLY_COLUMN)) : NULL;
    return PQresultStatus(done) == PGRES_COMMAND_OK
               ? OK
               : error_set(error, "could not roll back the prepared transaction %s in the copy: %s", xid,
                           PQerrorMessage(connection));
}

status restored_roll_back_prepared(const struct restored *restored, struct error *error) {
    auto_finish PGconn *connection = restored_connect(restored, "postgres", error);
    if (connection == NULL)
        return FAILED;
    auto_clear PGresult *found = db_try(connection, RESTORED_SESSIONS_PREPARED_SQL);
    status result = PQresultStatus(found) == PGRES_TUPLES_OK ? OK : error_set(error, "%s", PQerrorMessage(connection));
    for (int i = 0; result == OK && i < PQntuples(found); i++)
        result = roll_back(restored, row_text(found, i, "database"), row_text(found, i, "transaction"), error);
    return result;
}

PGresult *restored_list_databases(const struct restored *restored, struct error *error) {
    return restored_ask(restored, "postgres",
                        "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2", error);
}

status restored_run_in_all(const struct restored *restored, const char *sql, struct error *error) {
    auto_clear PGresult *names = restored_list_databases(restored, error);
    status result = names != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(names); i++) {
        auto_clear PGresult *done = restored_ask(restored, row_text(names, i, ONLY_COLUMN), sql, error);
        result = done != NULL ? OK : FAILED;
    }
    return result;
}

/* DROP DATABASE sets this connection limit, and removes the files, before it commits. */
status restored_check_databases(const struct restored *restored, const char *database, struct error *error) {
    auto_clear PGresult *names =
        restored_ask(restored, "postgres", "SELECT datname FROM pg_database WHERE datconnlimit = -2", error);
    status result = names != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(names); i++)
        if (database == NULL || strcmp(database, row_text(names, i, ONLY_COLUMN)) == 0)
            result = error_set_hint(error, "If you need that database, name an earlier time.",
                                    "database \"%s\" cannot be used, because DROP DATABASE had begun at the target",
                                    row_text(names, i, ONLY_COLUMN));
    return result;
}
