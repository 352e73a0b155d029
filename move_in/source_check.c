#include "move_in/source_check.h"

#include <errno.h>
#include <gnu/libc-version.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/panic.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/str.h"
#include "cli/adopt/host.h"
#include "cli/common/cli.h"
#include "config/server/join_needs.h"
#include "model/follow/source.h"
#include "move_in/copy_settings.h"
#include "move_in/danger.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/programs/run.h"

#define OLDEST_SERVER 140000
#define CLONE_SENDERS 2 /* pg_basebackup streams WAL beside the files */
#define SUBSCRIBE     "use a subscription instead; see MOVE_IN.md"

static void report(struct survey *survey, const char *remedy, const char *text) {
    fprintf(stderr, "ttorch: %s\nhint: %s\n", text, remedy);
    survey->faults++;
}
#define FAULT(survey, remedy, ...) report(survey, remedy, STR_FORMAT(__VA_ARGS__))

/* Root can use every file, so it asks with the rights of PostgreSQL's user. */
static bool daemon_can(const char *path, int mode) {
    const struct passwd *user = geteuid() == 0 ? getpwnam(LAYOUT_USER) : NULL;
    bool can = (user == NULL || run_as_user(user, NULL) == OK) && eaccess(path, mode) == 0;
    run_as_root();
    return can;
}

/* ---- logins ---- */

/* Members have none of the caller's certificates, so a check must not succeed because of them. */
static void use_callers_password(void) {
    static const char *const names[] = {"PGSSLROOTCERT", "PGSSLCERT", "PGSSLKEY", "LANGUAGE"};
    environment_give_login_back();
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        unsetenv(names[i]);
}

static PGconn *log_in(struct source_address *address, const struct source_host *host) {
    char *password = address->source.password;
    PGconn *connection = address_connect(address, host, NULL, false);
    if (PQconnectionNeedsPassword(connection) && isatty(STDIN_FILENO)) {
        const char *typed = getpass(STR_FORMAT("Password of %s on the source: ", address->user));
        snprintf(password, sizeof address->source.password, "%s", typed != NULL ? typed : "");
        PQfinish(connection);
        connection = address_connect(address, host, NULL, false);
    }
    if (PQstatus(connection) == CONNECTION_OK && *password == '\0')
        snprintf(password, sizeof address->source.password, "%s", PQpass(connection));
    return connection;
}

static void report_login(struct survey *survey, const struct source_host *host, const PGconn *connection,
                         const char *database) {
    char why[ERROR_TEXT_MAX];
    const char *user = survey->address.user;
    const char *remedy =
        strstr(address_error(connection, why, sizeof why), "does not support SSL") != NULL
            ? "Set ssl = on there, with a certificate. Or leave sslmode out, which sends the data unencrypted."
            : STR_FORMAT("Check that PostgreSQL runs and listens there, and the password (PGPASSWORD or ~/.pgpass). "
                         "Its pg_hba.conf needs this line for each member: host %s %s ADDRESS/32 scram-sha-256",
                         database, user);
    FAULT(survey, remedy, "could not log in to %s as %s for %s: %s", host->text, user, database, why);
}

static const char role_sql[] =
    "SELECT pg_is_in_recovery() AS is_standby, system_identifier, rolsuper OR rolreplication AS replicates, "
    "quote_ident(rolname) AS role, pg_has_role('pg_read_all_settings', 'USAGE') AND "
    "has_table_privilege('pg_file_settings', 'SELECT') AND "
    "has_function_privilege('pg_show_all_file_settings()', 'EXECUTE') AS reads_settings "
    "FROM pg_control_system(), pg_roles WHERE rolname = session_user";

static void check_rights(struct survey *survey, const PGresult *row) {
    const char *role = row_text(row, 0, "role"), *database = survey->address.database;
    if (!row_bool(row, 0, "replicates"))
        FAULT(survey,
              STR_FORMAT("On the source, run: ALTER ROLE %s REPLICATION; If a cloud does not allow that, " SUBSCRIBE
                         ".",
                         role),
              "the role %s may not replicate", role);
    if (!row_bool(row, 0, "reads_settings")) {
        FAULT(survey,
              STR_FORMAT("In the source's database %s, run: GRANT pg_read_all_settings TO %s; GRANT SELECT ON "
                         "pg_file_settings TO %s; GRANT EXECUTE ON FUNCTION pg_show_all_file_settings() TO %s;",
                         database, role, role, role),
              "the role %s may not read the source's settings", role);
        return;
    }
    PGresult *files = db_ask(survey->primary,
                             "SELECT count(*) FROM pg_settings WHERE name IN ('hba_file', "
                             "'ident_file') AND NOT " SOURCE_FILE_IS_USUAL("name"),
                             NULL, NULL);
    bool are_outside = files == NULL || row_number(files, 0, ONLY_COLUMN) > 0;
    PGresult *text = are_outside ? db_ask(survey->primary,
                                          "SELECT pg_read_file(current_setting('hba_file')) = '' OR "
                                          "pg_read_file(current_setting('ident_file')) = ''",
                                          NULL, NULL)
                                 : NULL;
    if (are_outside && text == NULL)
        FAULT(
            survey,
            STR_FORMAT("In the source's database %s, run: GRANT pg_read_server_files TO %s; GRANT EXECUTE ON FUNCTION "
                       "pg_read_file(text) TO %s;",
                       database, role, role),
            "the source's pg_hba.conf or pg_ident.conf is outside of its data directory, and %s may not read it", role);
    PQclear(files);
    PQclear(text);
}

static void check_replication(struct survey *survey, const struct source_host *host) {
    PGconn *connection = address_connect(&survey->address, host, NULL, true);
    if (PQstatus(connection) != CONNECTION_OK)
        report_login(survey, host, connection, "replication");
    PQfinish(connection);
}

/* After a failover of the source, the members need the same from any of its hosts. */
static void check_host(struct survey *survey, const struct source_host *host) {
    Source *source = &survey->address.source;
    PGconn *connection = log_in(&survey->address, host);
    bool is_old = PQstatus(connection) == CONNECTION_OK && PQserverVersion(connection) < OLDEST_SERVER;
    PGresult *row = PQstatus(connection) == CONNECTION_OK && !is_old ? db_ask(connection, role_sql, NULL, NULL) : NULL;
    uint64_t identifier = row != NULL ? row_number(row, 0, "system_identifier") : 0;
    if (is_old) {
        FAULT(survey, "Upgrade it, or " SUBSCRIBE ".", "%s is older than PostgreSQL 14", host->text);
    } else if (row == NULL) {
        report_login(survey, host, connection, survey->address.database);
    } else if (source->system_identifier != 0 && identifier != source->system_identifier) {
        FAULT(survey, "List only a primary and its standbys.", "%s has another database system", host->text);
    } else {
        source->system_identifier = identifier;
        if (row_bool(row, 0, "replicates"))
            check_replication(survey, host);
        if (!row_bool(row, 0, "is_standby") && survey->primary != NULL) {
            FAULT(survey, "Stop the wrong one.", "both %s and %s are primaries", survey->primary_host, host->text);
        } else if (!row_bool(row, 0, "is_standby")) {
            survey->primary = connection;
            connection = NULL;
            snprintf(survey->primary_host, sizeof survey->primary_host, "%s", host->text);
            check_rights(survey, row);
        }
    }
    PQclear(row);
    PQfinish(connection);
}

status survey_source(struct survey *ret_survey, const char *conninfo) {
    struct source_address *address = &ret_survey->address;
    struct error error;
    uint32_t tag;
    *ret_survey = (struct survey){0};
    use_callers_password();
    if (address_read(address, conninfo, &error) == FAILED) {
        (void)cli_failed(&error);
        return FAILED;
    }
    for (size_t i = 0; i < sizeof address->files / sizeof *address->files; i++)
        if (address->files[i][0] != '\0' && !daemon_can(address->files[i], R_OK))
            FAULT(ret_survey, "Each member needs this file, readable for the user who runs ttorchd.",
                  "ttorchd cannot read %s", address->files[i]);
    for (unsigned i = 0; i < address->count; i++)
        check_host(ret_survey, &address->hosts[i]);
    if (ret_survey->primary == NULL && ret_survey->faults == 0)
        FAULT(ret_survey, "List all of its hosts, such as host=db1,db2.", "no host of the source is a primary");
    require(getrandom(&tag, sizeof tag, 0) == sizeof tag);
    snprintf(address->source.slot_prefix, sizeof address->source.slot_prefix, "move_%06x_", tag & 0xffffff);
    address->source.server_version = (uint32_t)PQserverVersion(ret_survey->primary);
    return ret_survey->faults == 0 ? OK : FAILED;
}

/* ---- this host ---- */

static const char room_sql[] =
    "SELECT current_setting('max_wal_senders')::int - (SELECT count(*) FROM pg_stat_replication "
    "WHERE application_name <> 'ttorch') AS senders, "
    "current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots) AS slots, "
    "current_setting('wal_level') = 'logical' AS is_logical, (SELECT rolname FROM pg_roles WHERE rolsuper AND "
    "rolcanlogin ORDER BY rolname <> 'postgres', oid LIMIT 1) AS superuser";

static void check_room(struct survey *survey) {
    char why[ERROR_TEXT_MAX];
    PGresult *row = db_ask(survey->primary, room_sql, NULL, NULL);
    if (row == NULL) {
        FAULT(survey, "Repeat this command.", "the source: %s", address_error(survey->primary, why, sizeof why));
        return;
    }
    if (row_number(row, 0, "senders") < CLONE_SENDERS)
        FAULT(survey, "Raise max_wal_senders there by 2 for each member, and restart it.",
              "the source has too few free WAL senders");
    if (row_number(row, 0, "slots") == 0)
        FAULT(survey, "Raise max_replication_slots there by 1 for each member, and restart it.",
              "the source has no free replication slot");
    if (row_is_null(row, 0, "superuser"))
        FAULT(survey, "Create one there.", "the source has no superuser that can log in, which ttorchd needs");
    survey->is_logical = row_bool(row, 0, "is_logical");
    snprintf(survey->superuser, sizeof survey->superuser, "%s", row_text(row, 0, "superuser"));
    PQclear(row);
}

/* The copy replays CREATE TABLESPACE, and is cloned, with the source's paths. */
static void check_tablespaces(struct survey *survey) {
    PGresult *rows = db_ask(survey->primary,
                            "SELECT spcname, pg_tablespace_location(oid) AS place FROM pg_tablespace "
                            "WHERE pg_tablespace_location(oid) LIKE '/%'",
                            NULL, NULL);
    for (int row = 0; row < PQntuples(rows); row++) {
        const char *place = row_text(rows, row, "place");
        if (!daemon_can(place, W_OK))
            FAULT(survey, STR_FORMAT("On each member, run: install -d -m 700 -o " LAYOUT_USER " %s", place),
                  "this host has no directory %s for the tablespace %s", place, row_text(rows, row, "spcname"));
    }
    PQclear(rows);
}

static void check_needs(struct survey *survey, const char *programs, bool accepts_problems) {
    struct host_lacks lacks;
    char *needs = NULL;
    size_t length;
    FILE *out = open_memstream(&needs, &length);
    require(out != NULL);
    unsigned unknown = copy_settings_print_needs(out, &survey->address, survey->primary, true);
    unsigned faults = survey->faults;
    fclose(out);
    join_find_lacks(&lacks, needs, programs, false);
    free(needs);
    if (unknown > 0)
        fprintf(stderr,
                "warning: %s may not connect to %u database%s, so ttorch has not checked the extensions there\n",
                survey->address.user, unknown, plural(unknown));
    if (*lacks.missing != '\0')
        FAULT(survey, "Provide that on each member. To continue without it, add --accept-problems.",
              "this host lacks what the source has: %s", lacks.missing);
    if (*lacks.other_glibc != '\0')
        FAULT(survey,
              "Use the same release, or " SUBSCRIBE ". Or add --accept-problems, and run REINDEX after the takeover.",
              "this host has glibc %s, and the source has %s, so its indexes of text can miss rows here",
              gnu_get_libc_version(), lacks.other_glibc);
    if (accepts_problems)
        survey->faults = faults;
}

static void check_confirmations(struct survey *survey, bool accepts_problems) {
    if (!danger_takes_any_standby(survey->primary))
        return;
    FAULT(survey,
          "Replace the * with the names of the source's own standbys. To continue with it, add --accept-problems.",
          "%s " SOURCE_ANY_STANDBY_WORDS, survey->primary_host);
    survey->faults -= accepts_problems;
}

status survey_host(struct survey *survey, const char *programs, bool accepts_problems) {
    check_room(survey);
    check_tablespaces(survey);
    check_confirmations(survey, accepts_problems);
    check_needs(survey, programs, accepts_problems);
    return survey->faults == 0 ? OK : FAILED;
}

/* ---- the plan ---- */

static const char notes_sql[] =
    "SELECT note FROM (VALUES "
    "(CASE WHEN current_setting('max_slot_wal_keep_size') = '-1' THEN 'While a member is down, its slot can fill "
    "the source''s disk; max_slot_wal_keep_size there limits that.' END), "
    "('Unlogged tables arrive empty. To keep their rows, run ALTER TABLE ... SET LOGGED on the source.'), "
    "(CASE WHEN current_setting('archive_mode') <> 'off' THEN 'The copy does not use the source''s archive. After the "
    "takeover, run \"ttorch backup enable\".' END), "
    "((SELECT 'The copy lacks the source''s logical slots, so their subscribers must start again: ' || "
    "string_agg(slot_name, ', ') || '.' FROM pg_replication_slots WHERE slot_type = 'logical')), "
    "((SELECT 'These subscriptions start on the new primary after the takeover: ' || string_agg(subname, ', ') || '.' "
    "FROM pg_subscription WHERE subenabled))) notes (note) WHERE note IS NOT NULL";

void survey_print_plan(const struct survey *survey, const char *member) {
    const Source *source = &survey->address.source;
    char slot[SOURCE_SLOT_MAX];
    printf("It follows PostgreSQL %u on %s, and takes no writes before \"ttorch switchover\".\nOn the source, ttorch "
           "creates one replication slot for each member, first %s, and nothing else.\n",
           source->server_version / 10000, survey->primary_host, source_slot_name(source, member, slot));
    PGresult *notes = db_ask(survey->primary, notes_sql, NULL, NULL);
    for (int row = 0; row < PQntuples(notes); row++)
        puts(row_text(notes, row, ONLY_COLUMN));
    PQclear(notes);
}

static status write_first_file(const Source *source, const char *directory, struct error *error) {
    const struct file_options owner = host_file_options(0600);
    bool is_new = !file_exists(directory);
    if (is_new && (!path_create_directory(directory, 0700) || chown(directory, owner.uid, owner.gid) != 0))
        return error_set(error, "could not create %s: %s", directory, strerror(errno));
    json_auto_t *json =
        json_pack("{s:s, s:s, s:s, s:s, s:I, s:I}", "conninfo", source->conninfo, "password", source->password, "hosts",
                  source->hosts, "slot_prefix", source->slot_prefix, "server_version",
                  (json_int_t)source->server_version, "system_identifier", (json_int_t)source->system_identifier);
    char *text = json_dumps(json, JSON_COMPACT);
    status result = text != NULL ? file_replace(STR_FORMAT("%s/" SOURCE_FIRST_FILE, directory), &owner, text, error)
                                 : error_set(error, "the source and its password must be UTF-8");
    free(text);
    return result;
}

status survey_hand_over(const struct survey *survey, const char *settings_file, const char *settings,
                        struct error *error) {
    struct config *config = calloc(1, sizeof *config);
    require(config != NULL);
    status result = config_load_text(config, settings_file, settings, cli_print_complaint, NULL);
    const char *path = STR_FORMAT("%s/" SOURCE_FIRST_FILE, config->data_directory);
    if (result == FAILED)
        (void)error_set(error, "the new settings would be invalid; nothing was written");
    else if (survey != NULL)
        result = write_first_file(&survey->address.source, config->data_directory, error);
    else if (file_exists(path))
        result = path_remove(path, error);
    free(config);
    return result;
}

void survey_end(struct survey *survey) {
    unsetenv("PGPASSWORD");
    PQfinish(survey->primary);
    explicit_bzero(survey, sizeof *survey);
}
