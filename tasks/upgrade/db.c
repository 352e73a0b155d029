#include "tasks/upgrade/db.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/panic.h"
#include "base/str.h"
#include "net/sql.h"
#include "tasks/upgrade/db.sql.h"

static void ignore_notice(void *user, const char *text) { (void)user, (void)text; }

PGconn *db_connect(const struct pg_server *server, const char *database, struct error *error) {
    static const char *const keywords[][2] = {
        {"application_name", UPGRADE_NAME}, {"client_encoding", "SQL_ASCII"}, {NULL}};
    PGconn *connection = sql_connect(&(struct sql_login){.role = SQL_SUPERUSER,
                                                         .host = server->socket_directory,
                                                         .port = STR_FORMAT("%u", server->port),
                                                         .user = server->user,
                                                         .database = database,
                                                         .keywords = keywords,
                                                         .options = "-c session_replication_role=replica",
                                                         .major = server->major});
    require(connection != NULL);
    if (PQstatus(connection) != CONNECTION_OK) {
        (void)db_fail(connection, NULL, error);
        PQfinish(connection);
        return NULL;
    }
    PQsetNoticeProcessor(connection, ignore_notice, NULL);
    const char *encoding = PQparameterStatus(connection, "server_encoding");
    const char *wanted = encoding != NULL && strcmp(encoding, "SQL_ASCII") == 0 ? "SQL_ASCII" : "UTF8";
    if (strcmp(pg_encoding_to_char(PQclientEncoding(connection)), wanted) != 0)
        (void)PQsetClientEncoding(connection, wanted);
    return connection;
}

PGresult *db_ask_server(const struct pg_server *server, const char *sql, struct error *error) {
    auto_finish PGconn *connection = db_connect(server, "postgres", error);
    return connection != NULL ? db_ask(connection, sql, NULL, error) : NULL;
}

char *db_add_keyword(char *conninfo, size_t size, const char *name, const char *value) {
    str_append(conninfo, size, "%s='", name);
    for (; *value != '\0'; value++)
        str_append(conninfo, size, "%s%c", *value == '\'' || *value == '\\' ? "\\" : "", *value);
    return str_append(conninfo, size, "' ");
}

status databases_list(struct databases *databases, const struct pg_server *live, struct error *error) {
    auto_finish PGconn *connection = db_connect(live, "postgres", error);
    if (connection == NULL)
        return FAILED;
    /* A login needs the bytes of a name, whatever the encoding of the session is. */
    (void)PQsetClientEncoding(connection, "SQL_ASCII");
    auto_clear PGresult *rows = db_ask(connection, DB_DATABASES_SQL, NULL, error);
    if (rows == NULL)
        return FAILED;
    databases->count = (unsigned)PQntuples(rows);
    databases->list = memory_zeroed(databases->count * sizeof *databases->list);
    for (unsigned i = 0; i < databases->count; i++) {
        STR_SET(databases->list[i].name, "%s", row_text(rows, (int)i, "datname"));
        databases->list[i].oid = (uint32_t)row_number(rows, (int)i, "oid");
    }
    return OK;
}

static bool was_dropped(const struct database *database, const struct pg_server *live) {
    auto_databases struct databases now = {0};
    bool is_gone = databases_list(&now, live, NULL) == OK;
    for (unsigned i = 0; i < now.count; i++)
        is_gone = is_gone && now.list[i].oid != database->oid;
    return is_gone;
}

status databases_open(struct databases *ret_databases, const struct pg_server *live, const struct pg_server *side,
                      struct error *error) {
    struct databases databases = {0};
    if (databases_list(&databases, live, error) != OK)
        return FAILED;
    EACH_DATABASE(database, &databases) {
        database->live = db_connect(live, database->name, error);
        if (database->live != NULL && side != NULL)
            database->side = db_connect(side, database->name, error);
        if (database->live == NULL || (side != NULL && database->side == NULL)) {
            bool is_outdated = was_dropped(database, live);
            databases_close(&databases);
            return is_outdated ? databases_open(ret_databases, live, side, error) : FAILED;
        }
    }
    *ret_databases = databases;
    return OK;
}

status databases_run_each(const struct pg_server *server, const char *sql, struct error *error) {
    auto_databases struct databases databases = {0};
    status result = databases_open(&databases, server, NULL, error);
    for (unsigned i = 0; result == OK && i < databases.count; i++)
        result = db_run_each(databases.list[i].live, sql, NULL, error);
    return result;
}

void databases_close(struct databases *databases) {
    EACH_DATABASE(database, databases) {
        PQfinish(database->live);
        PQfinish(database->side);
    }
    free(databases->list);
    *databases = (struct databases){0};
}

/* Statements that one server writes for another one, which runs them at once or after pg_upgrade. */

char *script_ask(PGconn *connection, const char *sql, const char *const *parameters, struct error *error) {
    auto_clear PGresult *statements = db_ask(connection, sql, parameters, error);
    if (statements == NULL)
        return NULL;
    char *script = NULL;
    FILE *out = STR_STREAM_REQUIRED(&script);
    for (int row = 0; row < PQntuples(statements); row++)
        fprintf(out, "%s;\n", row_text(statements, row, ONLY_COLUMN));
    require(fclose(out) == 0);
    return script;
}

status script_run(PGconn *connection, char *script, struct error *error) {
    status result = script == NULL ? FAILED : script[0] == '\0' ? OK : db_run(connection, script, error);
    free(script);
    return result;
}

status script_save(const char *path, char *script, struct error *error) {
    status result = script != NULL ? file_write(path, 0600, script, error) : FAILED;
    free(script);
    return result;
}

char *script_load(const char *path, struct error *error) {
    char *script = file_read(path);
    if (script == NULL)
        error_set(error, "could not read %s: %s", path, strerror(errno));
    return script;
}
