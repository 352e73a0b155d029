/* Opens every libpq connection of ttorch, with the settings of net/sql.h. */
#include "net/sql.h"

#include <stdatomic.h>
#include <stdio.h>

#include "base/panic.h"
#include "base/str.h"
#include "postgres/files/features.h"

#define KEYWORDS_MAX              32
#define OPTIONS_MAX               2048
#define FIRST_TRANSACTION_TIMEOUT 170000 /* older servers refuse a login that names this setting */

/* These sessions poll, and send password hashes. pgaudit still logs programs such as pg_dump. */
#define WITHOUT_AUDIT " -c pgaudit.log=none"

static atomic_bool is_17_or_later; /* the thread of pgctl sets it at a reload, and the main thread logs in too */

void sql_set_major(unsigned major) { is_17_or_later = pg_has(major, PG_TRANSACTION_TIMEOUT); }

struct keywords {
    const char *names[KEYWORDS_MAX + 1], *values[KEYWORDS_MAX + 1];
    unsigned count;
};

static void add_keyword(struct keywords *keywords, const char *name, const char *value) {
    require(keywords->count < KEYWORDS_MAX);
    keywords->names[keywords->count] = name;
    keywords->values[keywords->count] = value;
    if (value != NULL)
        keywords->count++;
    keywords->names[keywords->count] = NULL;
}

PGconn *sql_connect(const struct sql_login *login) {
    struct keywords keywords = {0};
    char options[OPTIONS_MAX];
    bool is_new = login->major != 0 ? pg_has(login->major, PG_TRANSACTION_TIMEOUT) : is_17_or_later;
    int length = snprintf(options, sizeof options, "%s%s %s",
                          login->role == SQL_SUPERUSER ? SESSION_OPTIONS_OF_SUPERUSER WITHOUT_AUDIT
                          : login->role == SQL_CLIENT  ? SESSION_OPTIONS_WITH_PRELOADS
                                                       : SESSION_OPTIONS,
                          login->role == SQL_SUPERUSER && is_new ? SESSION_OPTIONS_SINCE_17 : "",
                          login->options != NULL ? login->options : "");
    require(length < OPTIONS_MAX);
    /* libpq expands only the first "dbname", and the last value of a keyword wins. */
    add_keyword(&keywords, "connect_timeout", login->polled ? NULL : "10");
    add_keyword(&keywords, "dbname", login->conninfo);
    add_keyword(&keywords, "host", login->host);
    add_keyword(&keywords, "port", login->port);
    add_keyword(&keywords, "user", login->user);
    add_keyword(&keywords, "dbname", login->database);
    add_keyword(&keywords, "fallback_application_name", login->role == SQL_SUPERUSER ? "ttorch" : NULL);
    for (unsigned i = 0; login->keywords != NULL && login->keywords[i][0] != NULL; i++)
        add_keyword(&keywords, login->keywords[i][0], login->keywords[i][1]);
    add_keyword(&keywords, "options", login->role == SQL_POOLER ? NULL : options);
    if (login->polled)
        return PQconnectStartParams(keywords.names, keywords.values, login->conninfo != NULL);
    PGconn *connection = PQconnectdbParams(keywords.names, keywords.values, login->conninfo != NULL);
    if (login->role == SQL_SUPERUSER && PQserverVersion(connection) >= FIRST_TRANSACTION_TIMEOUT)
        PQclear(PQexec(connection, "SET transaction_timeout = 0"));
    return connection;
}

const char *sql_program_variable(const char *program) {
    const char *slash = strrchr(program, '/');
    const char *name = slash != NULL ? slash + 1 : program;
    if (STR_IS_ONE_OF(name, "pg_amcheck", "pg_dump", "pg_dumpall", "pg_restore", "pgbackrest", "vacuumdb"))
        return is_17_or_later ? "PGOPTIONS=" SESSION_OPTIONS_OF_SUPERUSER SESSION_OPTIONS_SINCE_17
                              : "PGOPTIONS=" SESSION_OPTIONS_OF_SUPERUSER;
    return STR_IS_ONE_OF(name, "pg_basebackup", "pg_rewind", "psql") ? "PGOPTIONS=" SESSION_OPTIONS : NULL;
}
