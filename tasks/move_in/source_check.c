#include "tasks/move_in/source_check.h"

#include <gnu/libc-version.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/panic.h"
#include "base/platform/layout.h"
#include "base/privilege.h"
#include "base/str.h"
#include "config/server/join_needs.h"
#include "model/follow/source.h"
#include "net/row.h"
#include "postgres/db.h"
#include "tasks/move_in/copy_settings.h"
#include "tasks/move_in/danger.h"
#include "tasks/move_in/source_check.sql.h"

#define OLDEST_SERVER 140000
#define CLONE_SENDERS 2 /* pg_basebackup streams WAL beside the files */
#define SUBSCRIBE     "use a subscription instead; see MOVE_IN.md"

static void report(struct source_check *check, const char *remedy, const char *text) {
    check->dialog->show_fault(text, remedy);
    check->faults++;
}
#define FAULT(check, remedy, ...) report(check, remedy, STR_FORMAT(__VA_ARGS__))

/* ---- logins ---- */

/* Members have none of the caller's certificates, so a check must not succeed because of them. */
static void use_callers_password(void) {
    static const char *const names[] = {"PGSSLROOTCERT", "PGSSLCERT", "PGSSLKEY", "LANGUAGE"};
    environment_give_login_back();
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        unsetenv(names[i]);
}

static PGconn *log_in(struct source_check *check, const struct source_host *host) {
    struct source_address *address = &check->address;
    char *password = address->source.password;
    PGconn *connection = address_connect(address, host, NULL, false);
    const char *typed = PQconnectionNeedsPassword(connection) ? check->dialog->ask_password(address->user) : NULL;
    if (typed != NULL) {
        str_print(password, sizeof address->source.password, "%s", typed);
        PQfinish(connection);
        connection = address_connect(address, host, NULL, false);
    }
    if (PQstatus(connection) == CONNECTION_OK && *password == '\0')
        str_print(password, sizeof address->source.password, "%s", PQpass(connection));
    return connection;
}

static void report_login(struct source_check *check, const struct source_host *host, const PGconn *connection,
                         const char *database) {
    char why[ERROR_TEXT_MAX];
    const char *user = check->address.user;
    const char *remedy =
        strstr(address_error(connection, why, sizeof why), "does not support SSL") != NULL
            ? "Set ssl = on there, with a certificate. Or leave sslmode out, which sends the data unencrypted."
            : STR_FORMAT("Check that PostgreSQL runs and listens there, and the password (PGPASSWORD or ~/.pgpass). "
                         "Its pg_hba.conf needs this line for each member: host %s %s ADDRESS/32 scram-sha-256",
                         database, user);
    FAULT(check, remedy, "could not log in to %s as %s for %s: %s", host->text, user, database, why);
}

static void check_rights(struct source_check *check, const PGresult *row) {
    const char *role = row_text(row, 0, "role"), *database = check->address.database;
    if (!row_bool(row, 0, "replicates"))
        FAULT(check,
              STR_FORMAT("On the source, run: ALTER ROLE %s REPLICATION; If a cloud does not allow that, " SUBSCRIBE
                         ".",
                         role),
              "the role %s may not replicate", role);
    if (!row_bool(row, 0, "reads_settings")) {
        FAULT(check,
              STR_FORMAT("In the source's database %s, run: GRANT pg_read_all_settings TO %s; GRANT SELECT ON "
                         "pg_file_settings TO %s; GRANT EXECUTE ON FUNCTION pg_show_all_file_settings() TO %s;",
                         database, role, role, role),
              "the role %s may not read the source's settings", role);
        return;
    }
    auto_clear PGresult *files = db_ask(check->primary, SOURCE_CHECK_UNUSUAL_FILES_SQL, NULL, NULL);
    bool are_outside = files == NULL || row_number(files, 0, ONLY_COLUMN) > 0;
    auto_clear PGresult *text = are_outside ? db_ask(check->primary, SOURCE_CHECK_READ_FILES_SQL, NULL, NULL) : NULL;
    if (are_outside && text == NULL)
        FAULT(
            check,
            STR_FORMAT("In the source's database %s, run: GRANT pg_read_server_files TO %s; GRANT EXECUTE ON FUNCTION "
                       "pg_read_file(text) TO %s;",
                       database, role, role),
            "the source's pg_hba.conf or pg_ident.conf is outside of its data directory, and %s may not read it", role);
}

static void check_replication(struct source_check *check, const struct source_host *host) {
    auto_finish PGconn *connection = address_connect(&check->address, host, NULL, true);
    if (PQstatus(connection) != CONNECTION_OK)
        report_login(check, host, connection, "replication");
}

/* After a failover of the source, the members need the same from any of its hosts. */
static void check_host(struct source_check *check, const struct source_host *host) {
    Source *source = &check->address.source;
    auto_finish PGconn *connection = log_in(check, host);
    bool is_old = PQstatus(connection) == CONNECTION_OK && PQserverVersion(connection) < OLDEST_SERVER;
    auto_clear PGresult *row =
        PQstatus(connection) == CONNECTION_OK && !is_old ? db_ask(connection, SOURCE_CHECK_ROLE_SQL, NULL, NULL) : NULL;
    uint64_t identifier = row != NULL ? row_number(row, 0, "system_identifier") : 0;
    if (is_old) {
        FAULT(check, "Upgrade it, or " SUBSCRIBE ".", "%s is older than PostgreSQL 14", host->text);
    } else if (row == NULL) {
        report_login(check, host, connection, check->address.database);
    } else if (source->system_identifier != 0 && identifier != source->system_identifier) {
        FAULT(check, "List only a primary and its standbys.", "%s has another database system", host->text);
    } else {
        source->system_identifier = identifier;
        if (row_bool(row, 0, "replicates"))
            check_replication(check, host);
        if (!row_bool(row, 0, "is_standby") && check->primary != NULL) {
            FAULT(check, "Stop the wrong one.", "both %s and %s are primaries", check->primary_host, host->text);
        } else if (!row_bool(row, 0, "is_standby")) {
            check->primary = connection;
            connection = NULL;
            STR_SET(check->primary_host, "%s", host->text);
            check_rights(check, row);
        }
    }
}

status source_check_begin(struct source_check *ret_check, const char *conninfo, const struct source_dialog *dialog) {
    AS_ROOT; /* for root's ~/.pgpass; `conninfo` comes from the command line */
    struct source_address *address = &ret_check->address;
    struct error error;
    uint32_t tag;
    *ret_check = (struct source_check){.dialog = dialog};
    use_callers_password();
    if (address_read(address, conninfo, &error) == FAILED) {
        report(ret_check, error.hint, error.text);
        return FAILED;
    }
    for (size_t i = 0; i < sizeof address->files / sizeof *address->files; i++)
        if (address->files[i][0] != '\0' && !privilege_can(privilege_user(), address->files[i], R_OK))
            FAULT(ret_check, "Each member needs this file, readable for the user who runs ttorchd.",
                  "ttorchd cannot read %s", address->files[i]);
    for (unsigned i = 0; i < address->count; i++)
        check_host(ret_check, &address->hosts[i]);
    if (ret_check->primary == NULL && ret_check->faults == 0)
        FAULT(ret_check, "List all of its hosts, such as host=db1,db2.", "no host of the source is a primary");
    require(getrandom(&tag, sizeof tag, 0) == sizeof tag);
    STR_SET(address->source.slot_prefix, "move_%06x_", tag & 0xffffff);
    address->source.server_version = (uint32_t)PQserverVersion(ret_check->primary);
    return ret_check->faults == 0 ? OK : FAILED;
}

/* ---- this host ---- */

static void check_room(struct source_check *check) {
    char why[ERROR_TEXT_MAX];
    auto_clear PGresult *row = db_ask(check->primary, SOURCE_CHECK_ROOM_SQL, NULL, NULL);
    if (row == NULL) {
        FAULT(check, "Repeat this command.", "the source: %s", address_error(check->primary, why, sizeof why));
        return;
    }
    if (row_number(row, 0, "senders") < CLONE_SENDERS)
        FAULT(check, "Raise max_wal_senders there by 2 for each member, and restart it.",
              "the source has too few free WAL senders");
    if (row_number(row, 0, "slots") == 0)
        FAULT(check, "Raise max_replication_slots there by 1 for each member, and restart it.",
              "the source has no free replication slot");
    if (row_is_null(row, 0, "superuser"))
        FAULT(check, "Create one there.", "the source has no superuser that can log in, which ttorchd needs");
    check->is_logical = row_bool(row, 0, "is_logical");
    STR_SET(check->superuser, "%s", row_text(row, 0, "superuser"));
}

/* The copy replays CREATE TABLESPACE, and is cloned, with the source's paths. */
static void check_tablespaces(struct source_check *check) {
    auto_clear PGresult *rows = db_ask(check->primary, SOURCE_CHECK_TABLESPACES_SQL, NULL, NULL);
    for (int row = 0; row < PQntuples(rows); row++) {
        const char *place = row_text(rows, row, "place");
        if (access(place, W_OK) != 0)
            FAULT(check, STR_FORMAT("On each member, run: install -d -m 700 -o " LAYOUT_USER " %s", place),
                  "this host has no directory %s for the tablespace %s", place, row_text(rows, row, "spcname"));
    }
}

static void check_needs(struct source_check *check, const char *programs, bool accepts_problems) {
    struct host_lacks lacks;
    auto_free char *needs = NULL;
    FILE *out = STR_STREAM_REQUIRED(&needs);
    unsigned unknown = copy_settings_print_needs(out, &check->address, check->primary, true);
    unsigned faults = check->faults;
    fclose(out);
    join_find_lacks(&lacks, needs, programs, false);
    if (unknown > 0)
        check->dialog->show_warning(
            STR_FORMAT("%s may not connect to %u database%s, so ttorch has not checked the extensions there",
                       check->address.user, unknown, plural(unknown)));
    if (*lacks.missing != '\0')
        FAULT(check, "Provide that on each member. To continue without it, add --accept-problems.",
              "this host lacks what the source has: %s", lacks.missing);
    if (*lacks.other_glibc != '\0')
        FAULT(check,
              "Use the same release, or " SUBSCRIBE ". Or add --accept-problems, and run REINDEX after the takeover.",
              "this host has glibc %s, and the source has %s, so its indexes of text can miss rows here",
              gnu_get_libc_version(), lacks.other_glibc);
    if (accepts_problems)
        check->faults = faults;
}

static void check_confirmations(struct source_check *check, bool accepts_problems) {
    if (!danger_takes_any_standby(check->primary))
        return;
    FAULT(check,
          "Replace the * with the names of the source's own standbys. To continue with it, add --accept-problems.",
          "%s " SOURCE_ANY_STANDBY_WORDS, check->primary_host);
    check->faults -= accepts_problems;
}

status source_check_host(struct source_check *check, const char *programs, bool accepts_problems) {
    check_room(check);
    check_tablespaces(check);
    check_confirmations(check, accepts_problems);
    check_needs(check, programs, accepts_problems);
    return check->faults == 0 ? OK : FAILED;
}

/* ---- the plan ---- */

void source_check_show_plan(const struct source_check *check, const char *member) {
    const Source *source = &check->address.source;
    char slot[SOURCE_SLOT_MAX];
    check->dialog->show_plan(STR_FORMAT(
        "It follows PostgreSQL %u on %s, and takes no writes before \"ttorch switchover\".\nOn the source, ttorch "
        "creates one replication slot for each member, first %s, and nothing else.",
        source->server_version / 10000, check->primary_host, source_slot_name(source, member, slot)));
    auto_clear PGresult *notes = db_ask(check->primary, SOURCE_CHECK_NOTES_SQL, NULL, NULL);
    for (int row = 0; row < PQntuples(notes); row++)
        check->dialog->show_plan(row_text(notes, row, ONLY_COLUMN));
}

void source_check_end(struct source_check *check) {
    unsetenv("PGPASSWORD");
    PQfinish(check->primary);
    explicit_bzero(check, sizeof *check);
}
