#include "postgres/db.h"

#include "base/redact.h"
#include "base/str.h"

/* ---- results ---- */

bool db_has_succeeded(const PGresult *result) {
    return PQresultStatus(result) == PGRES_COMMAND_OK || PQresultStatus(result) == PGRES_TUPLES_OK;
}

const char *db_state(const PGresult *result) {
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    return state != NULL ? state : "";
}

#define DATA_EXCEPTION          "22" /* a class of states */
#define INVALID_PARAMETER_VALUE "22023"

static const char *find_message(const PGconn *connection, const PGresult *result) {
    const char *text = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    return text != NULL ? text : PQerrorMessage(connection);
}

status db_fail(PGconn *connection, const PGresult *result, struct error *error) {
    if (error == NULL)
        return FAILED;
    const char *text = find_message(connection, result);
    error_set(error, "database %s: %.*s", PQdb(connection), (int)strcspn(text, "\n"), text);
    if (str_starts_with(db_state(result), DATA_EXCEPTION) && strcmp(db_state(result), INVALID_PARAMETER_VALUE) != 0)
        redact_server_message(error->text); /* it quotes a value, and can become part of the status */
    error->is_timeout = strcmp(db_state(result), LOCK_NOT_AVAILABLE) == 0;
    return FAILED;
}

/* ---- one server ---- */

static int count_parameters(const char *const *parameters) {
    int count = 0;
    while (parameters != NULL && parameters[count] != NULL)
        count++;
    return count;
}

PGresult *db_try(PGconn *connection, const char *sql) { return PQexec(connection, sql); }

PGresult *db_try_values(PGconn *connection, const char *sql, int count, const char *const *values) {
    return PQexecParams(connection, sql, count, NULL, values, NULL, NULL, 0);
}

void db_run_unchecked(PGconn *connection, const char *sql) { PQclear(db_try(connection, sql)); }

static PGresult *check(PGconn *connection, PGresult *result, struct error *error) {
    if (db_has_succeeded(result))
        return result;
    (void)db_fail(connection, result, error);
    PQclear(result);
    return NULL;
}

status db_run(PGconn *connection, const char *sql, struct error *error) {
    auto_clear PGresult *result = check(connection, db_try(connection, sql), error);
    return result != NULL ? OK : FAILED;
}

PGresult *db_ask(PGconn *connection, const char *sql, const char *const *parameters, struct error *error) {
    return check(connection, db_try_values(connection, sql, count_parameters(parameters), parameters), error);
}

PGresult *db_ask_bytes(PGconn *connection, const char *sql, const char *const *parameters, size_t *ret_length,
                       struct error *error) {
    enum { BINARY = 1 };
    PGresult *result =
        check(connection,
              PQexecParams(connection, sql, count_parameters(parameters), NULL, parameters, NULL, NULL, BINARY), error);
    if (result != NULL)
        *ret_length = PQntuples(result) > 0 ? (size_t)PQgetlength(result, 0, 0) : 0;
    return result;
}

status db_ask_number(PGconn *connection, const char *sql, const char *const *parameters, uint64_t *ret_number,
                     struct error *error) {
    auto_clear PGresult *result = db_ask(connection, sql, parameters, error);
    if (result == NULL)
        return FAILED;
    *ret_number = PQntuples(result) > 0 ? row_number(result, 0, ONLY_COLUMN) : 0;
    return OK;
}

status db_run_each(PGconn *connection, const char *sql, const char *const *parameters, struct error *error) {
    auto_clear PGresult *statements = db_ask(connection, sql, parameters, error);
    status result = statements != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(statements); i++)
        result = db_run(connection, row_text(statements, i, ONLY_COLUMN), error);
    return result;
}

/* ---- several servers ---- */

static status fail_with_version(PGconn *connection, const PGresult *result, struct error *error) {
    const char *text = find_message(connection, result);
    return error_set(error, "database %s, PostgreSQL %d: %.*s", PQdb(connection), PQserverVersion(connection) / 10000,
                     (int)strcspn(text, "\n"), text);
}

bool db_send(PGconn *connection, const char *sql, const char *const *parameters) {
    return PQsendQueryParams(connection, sql, count_parameters(parameters), NULL, parameters, NULL, NULL, 0) != 0;
}

bool db_send_prepare(PGconn *connection, const char *name, const char *sql) {
    return PQsendPrepare(connection, name, sql, 0, NULL) != 0;
}

bool db_send_prepared(PGconn *connection, const char *name) {
    return PQsendQueryPrepared(connection, name, 0, NULL, NULL, NULL, 0) != 0;
}

bool db_send_for_single_rows(PGconn *connection, const char *sql, int count, const char *const *values,
                             bool is_binary) {
    return PQsendQueryParams(connection, sql, count, NULL, values, NULL, NULL, is_binary) != 0 &&
           PQsetSingleRowMode(connection) != 0;
}

PGresult *db_collect(PGconn *connection, struct error *error) {
    PGresult *result = PQgetResult(connection);
    if (!db_has_succeeded(result)) {
        (void)fail_with_version(connection, result, error);
        PQclear(result);
        result = NULL;
    }
    for (PGresult *more; PQstatus(connection) == CONNECTION_OK && (more = PQgetResult(connection)) != NULL;)
        PQclear(more);
    return result;
}

static status begin_copy(PGconn *connection, const char *sql, ExecStatusType expected, struct error *error) {
    auto_clear PGresult *result = db_try(connection, sql);
    return PQresultStatus(result) == expected ? OK : fail_with_version(connection, result, error);
}

status db_copy(PGconn *source, const char *copy_to, PGconn *target, const char *copy_from, struct error *error) {
    if (begin_copy(target, copy_from, PGRES_COPY_IN, error) != OK)
        return FAILED;
    auto_clear PGresult *sent = NULL;
    if (begin_copy(source, copy_to, PGRES_COPY_OUT, error) == OK) {
        char *line;
        for (int length; (length = PQgetCopyData(source, &line, 0)) > 0; PQfreemem(line))
            (void)PQputCopyData(target, line, length);
        sent = db_collect(source, error);
    }
    (void)PQputCopyEnd(target, sent != NULL ? NULL : "the source has failed");
    auto_clear PGresult *taken = db_collect(target, sent != NULL ? error : NULL);
    return sent != NULL && taken != NULL ? OK : FAILED;
}
