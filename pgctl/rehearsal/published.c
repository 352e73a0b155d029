#include "pgctl/rehearsal/published.h"

#include "base/str.h"
#include "config/client_tls.h"
#include "model/sql_remedy.h"
#include "net/row.h"
#include "pgctl/rehearsal/published.sql.h"
#include "pgctl/state/internal.h"

#define ASK_MS  3000
#define HEX_MAX 128 /* for a name of PostgreSQL */

#define READ_ONLY "default_transaction_read_only"

struct obstacle {
    const char *column, *text;
    const char *before, *after; /* the SQL around the name */
};

static const struct obstacle of_database[] = {
    {"no_database",
     "does not exist: after a DROP, first run \"ttorch backup search\"; otherwise create it, or correct "
     "publish.database",
     "CREATE DATABASE ", ""},
    {"closed", "accepts no logins", "ALTER DATABASE ", " ALLOW_CONNECTIONS true"},
    {"database_limit", "accepts no logins: its connection limit is 0", "ALTER DATABASE ", " CONNECTION LIMIT -1"},
    {0},
};

static const struct obstacle of_role[] = {
    {"no_role", "does not exist: create it, or correct publish.user", "CREATE ROLE ", " LOGIN"},
    {"no_login", "accepts no logins", "ALTER ROLE ", " LOGIN"},
    {"role_limit", "accepts no logins: its connection limit is 0", "ALTER ROLE ", " CONNECTION LIMIT -1"},
    {"expired", "accepts no logins with its expired password", "ALTER ROLE ", " VALID UNTIL 'infinity'"},
    {0},
};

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

static void report(struct pgctl *pgctl, const char *remedy, const char *text) {
    problem_add(&pgctl->rehearsal.found, "published_login", PROBLEM_WARNING, remedy, "the published URLs %s", text);
}

static void judge_name(struct pgctl *pgctl, const PGresult *result, const struct obstacle *obstacle, const char *noun,
                       const char *name) {
    while (obstacle->column != NULL && !row_bool(result, 0, obstacle->column))
        obstacle++;
    if (obstacle->column == NULL)
        return;
    sql_owned char *sql = sql_format("%s%s%s", obstacle->before, sql_remedy_name(name).text, obstacle->after);
    report(pgctl, sql_remedy(NULL, NULL, sql).text,
           STR_FORMAT("name the %s \"%.63s\", which %s", noun, name, obstacle->text));
}

static void report_revoked(struct pgctl *pgctl) {
    const struct remedy_text database = sql_remedy_name(pgctl->config->publish.database);
    const struct remedy_text role = sql_remedy_name(pgctl->config->publish.user);
    sql_owned char *sql = sql_format("GRANT CONNECT ON DATABASE %s TO %s", database.text, role.text);
    report(pgctl, sql_remedy(NULL, NULL, sql).text,
           STR_FORMAT("name the role %s, which may not connect to %s", role.text, database.text));
}

/* ttorch itself rejects all clients for a moment, such as after a crash or during an upgrade. */
static bool has_usual_rules(const struct pgctl *pgctl) { return !pgctl->hidden && !pgctl->facts.hidden; }

/* psql asks for the password, and would hash it with MD5 if that is the server's default. */
static struct remedy_text advise_password(const char *quoted_role) {
    return sql_remedy("-c \"SET password_encryption = 'scram-sha-256'\"", NULL,
                      STR_FORMAT("\\password %s", quoted_role));
}

static void judge_authentication(struct pgctl *pgctl, const PGresult *result) {
    const struct remedy_text database = sql_remedy_name(pgctl->config->publish.database);
    const struct remedy_text role = sql_remedy_name(pgctl->config->publish.user);
    if (row_bool(result, 0, "no_rule"))
        report(pgctl, "ttorch config edit",
               STR_FORMAT("name the role %s, which no rule of pg_hba.conf admits to %s over TCP", role.text,
                          database.text));
    else if (row_bool(result, 0, "no_password"))
        report(pgctl, advise_password(role.text).text,
               STR_FORMAT("name the role %s, which has no password, but pg_hba.conf requires one", role.text));
    else if (row_bool(result, 0, "md5_password"))
        report(pgctl, advise_password(role.text).text,
               STR_FORMAT("name the role %s, which has an MD5 password, but pg_hba.conf requires SCRAM", role.text));
}

/* If the URLs name no role, the clients may use a role or a database that is exempt from the setting. */
static bool are_clients_read_only(const struct config *config, const PGresult *result) {
    if (!row_bool(result, 0, "read_only"))
        return false;
    if (config->publish.user[0] != '\0')
        return true;
    return row_bool(result, 0, "by_database") ? names_own_database(config) : !row_bool(result, 0, "has_writers");
}

/* The setting can apply to the operator's session too, so its transaction asks for READ WRITE. */
static struct remedy_text advise_writing(const struct config *config, const PGresult *result) {
    if (row_is_null(result, 0, "by_role"))
        return row_bool(result, 0, "by_alter_system")
                   ? (struct remedy_text){"ttorch psql -c 'ALTER SYSTEM RESET " READ_ONLY
                                          "' -c 'SELECT pg_reload_conf()'"}
                   : (struct remedy_text){"ttorch config set " READ_ONLY "=off"};
    const char *in_database = STR_FORMAT(" IN DATABASE %s", sql_remedy_name(config->publish.database).text);
    sql_owned char *sql =
        sql_format("BEGIN READ WRITE; ALTER ROLE %s%s RESET " READ_ONLY "; COMMIT",
                   row_bool(result, 0, "by_role") ? sql_remedy_name(config->publish.user).text : "ALL",
                   row_bool(result, 0, "by_database") ? in_database : "");
    return sql_remedy(NULL, NULL, sql);
}

static void on_names(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    const struct config *config = pgctl->config;
    (void)error; /* other checks report a session that fails */
    if (result != NULL && names_own_database(config))
        judge_name(pgctl, result, of_database, "database", config->publish.database);
    if (result != NULL && config->publish.user[0] != '\0')
        judge_name(pgctl, result, of_role, "role", config->publish.user);
    if (result != NULL && row_bool(result, 0, "revoked"))
        report_revoked(pgctl);
    if (result != NULL && has_usual_rules(pgctl))
        judge_authentication(pgctl, result);
    if (result != NULL && are_clients_read_only(config, result))
        report(pgctl, advise_writing(config, result).text, "lead to read-only sessions, because " READ_ONLY " is on");
    pgctl->rehearsal.next(pgctl);
}

/* All members have the same roles and databases, so only the primary reports. */
void published_check(struct pgctl *pgctl) {
    const struct config *config = pgctl->config;
    const struct client_tls tls = client_tls_read(config->publish.options);
    char database[HEX_MAX], role[HEX_MAX];
    bool is_primary = pgctl->facts.server == SERVER_PRIMARY;
    if (is_primary && config->postgresql.require_tls && strcmp(tls.mode, "disable") == 0)
        report(pgctl, "remove sslmode=disable from publish.options",
               "have sslmode=disable, but postgresql.require_tls rejects such clients");
    if (is_primary && reserve_has(pgctl, RESERVE_SQL)) {
        sql_owned char *sql =
            PUBLISHED_NAMES_SQL(encode_name(config->publish.database, database),
                                encode_name(config->publish.user, role), has_usual_rules(pgctl) ? "true" : "false");
        reserve_ask(pgctl, RESERVE_SQL, false, sql, ASK_MS, on_names, pgctl);
    } else
        pgctl->rehearsal.next(pgctl);
}
