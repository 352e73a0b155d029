#include "pgctl/rehearsal/published.h"

#include "base/str.h"
#include "config/client_tls.h"
#include "net/row.h"
#include "pgctl/state/internal.h"

#define ASK_MS  3000
#define HEX_MAX 128 /* for a name of PostgreSQL */

/* A login compares the bytes of a name, whatever the encoding. */
#define NAMES_SQL                                                                                                   \
    "WITH d AS (SELECT * FROM pg_database WHERE encode(convert_to(datname::text, getdatabaseencoding()), 'hex') = " \
    "'%s') "                                                                                                        \
    "SELECT (SELECT datallowconn AND datconnlimit <> 0 FROM d) AS database, "                                       \
    "(SELECT rolcanlogin AND (rolsuper OR rolconnlimit <> 0) AND coalesce(rolvaliduntil > now(), true) "            \
    "AND coalesce((SELECT has_database_privilege(r.oid, d.oid, 'CONNECT') FROM d), true) "                          \
    "FROM pg_roles r WHERE encode(convert_to(rolname::text, getdatabaseencoding()), 'hex') = '%s') AS role"

static const char *encode_name(const char *name, char ret_hex[static HEX_MAX]) {
    ret_hex[0] = '\0';
    for (; *name != '\0'; name++)
        str_append(ret_hex, HEX_MAX, "%02x", (unsigned char)*name);
    return ret_hex;
}

/* Another check covers the database postgres. */
static bool names_own_database(const struct config *config) {
    return !STR_IS_ONE_OF(config->publish.database, "", "postgres");
}

static void judge_name(struct pgctl *pgctl, const PGresult *result, const char *column, const char *setting,
                       const char *name) {
    bool is_missing = row_is_null(result, 0, column);
    if (is_missing || !row_bool(result, 0, column))
        problem_add(
            &pgctl->rehearsal.found, "published_login", PROBLEM_WARNING,
            STR_FORMAT("%s that %s, or correct %s", is_missing ? "create" : "allow logins for", column, setting),
            "the published URLs name the %s \"%.63s\", which %s%s", column, name,
            is_missing ? "does not exist" : "accepts no logins",
            is_missing || strcmp(column, "role") != 0 ? "" : " (see LOGIN, VALID UNTIL, CONNECTION LIMIT and CONNECT)");
}

static void on_names(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    const struct config *config = pgctl->config;
    (void)error; /* other checks report a session that fails */
    if (result != NULL && names_own_database(config))
        judge_name(pgctl, result, "database", "publish.database", config->publish.database);
    if (result != NULL && config->publish.user[0] != '\0')
        judge_name(pgctl, result, "role", "publish.user", config->publish.user);
    pgctl->rehearsal.next(pgctl);
}

/* All members have the same roles and databases, so only the primary reports. */
void published_check(struct pgctl *pgctl) {
    const struct config *config = pgctl->config;
    const struct client_tls tls = client_tls_read(config->publish.options);
    char database[HEX_MAX], role[HEX_MAX];
    bool is_primary = pgctl->facts.server == SERVER_PRIMARY;
    if (is_primary && config->postgresql.require_tls && strcmp(tls.mode, "disable") == 0)
        problem_add(&pgctl->rehearsal.found, "published_login", PROBLEM_WARNING,
                    "remove sslmode=disable from publish.options",
                    "the published URLs have sslmode=disable, but postgresql.require_tls rejects such clients");
    if (is_primary && reserve_has(pgctl, RESERVE_SQL) &&
        (names_own_database(config) || config->publish.user[0] != '\0'))
        reserve_ask(pgctl, RESERVE_SQL, false,
                    STR_FORMAT(NAMES_SQL, encode_name(config->publish.database, database),
                               encode_name(config->publish.user, role)),
                    ASK_MS, on_names, pgctl);
    else
        pgctl->rehearsal.next(pgctl);
}
