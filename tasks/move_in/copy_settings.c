#include "tasks/move_in/copy_settings.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "config/libraries.h"
#include "config/needs.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/names.h"
#include "tasks/move_in/copy_settings.sql.h"
#include "worker/worker.h"

/* ---- parameters ---- */

/* Whether the copy takes over this parameter of the source. `name` is in lower case. */
static bool copy_settings_inherits(const char *name) {
    static const char *const starts[] = {"archive_", "primary_", "recovery_target", "unix_socket_", "ssl_passphrase"};
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++)
        if (str_starts_with(name, starts[i]))
            return false;
    return !STR_IS_ONE_OF(name, "restore_command", "recovery_end_command", "recovery_min_apply_delay",
                          "promote_trigger_file", "synchronous_standby_names", "synchronized_standby_slots",
                          "sync_replication_slots", "default_transaction_read_only", "cluster_name", "port",
                          "listen_addresses", "data_directory", "config_file", "hba_file", "ident_file",
                          "external_pid_file", "stats_temp_directory", "logging_collector", "log_destination",
                          "log_directory", "ssl", "ssl_cert_file", "ssl_key_file");
}

/* PostgreSQL does not start with TLS if such a file is missing. */
static bool names_missing_file(const char *directory, const char *name, const char *value) {
    return STR_IS_ONE_OF(name, "ssl_ca_file", "ssl_crl_file", "ssl_crl_dir", "ssl_dh_params_file") &&
           access(*value == '/' ? value : STR_FORMAT("%s/%s", directory, value), R_OK) != 0;
}

static status fail_with(const PGconn *connection, const char *what, struct error *error) {
    char why[ERROR_TEXT_MAX];
    return error_set(error, "could not read %s of the source: %s", what, address_error(connection, why, sizeof why));
}

static status write_parameters(PGconn *connection, const char *directory, struct error *error) {
    auto_clear PGresult *rows = db_ask(connection, COPY_SETTINGS_PARAMETERS_SQL, NULL, NULL);
    if (rows == NULL)
        return fail_with(connection, "the settings", error);
    auto_free char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fputs("# The settings of the server from which this one was cloned. Use \"ttorch config\" to change them.\n", out);
    for (int row = 0; row < PQntuples(rows); row++) {
        const char *name = row_text(rows, row, "name"), *value = row_text(rows, row, "setting");
        if (copy_settings_inherits(name) && !names_missing_file(directory, name, value))
            conf_print(out, name, value);
    }
    fclose(out);
    status result = file_write(STR_FORMAT("%s/" PG_CONF, directory), 0600, text, error);
    return result == OK ? file_write(STR_FORMAT("%s/" PG_AUTO_CONF, directory), 0600, "", error) : FAILED;
}

/* ---- access rules ---- */

/* The clone has the file already if it lies in the source's data directory. */
static status write_rules(PGconn *connection, const char *directory, const char *parameter, const char *file,
                          struct error *error) {
    const char *path = STR_FORMAT("%s/%s", directory, file);
    auto_clear PGresult *place = db_ask(connection, COPY_SETTINGS_IS_USUAL_FILE_SQL, DB_PARAMETERS(parameter), NULL);
    bool is_copied = place != NULL && row_bool(place, 0, ONLY_COLUMN) && file_exists(path);
    if (is_copied)
        return OK;
    auto_clear PGresult *text =
        db_ask(connection, "SELECT pg_read_file(current_setting($1))", DB_PARAMETERS(parameter), NULL);
    return text != NULL ? file_write(path, 0600, row_text(text, 0, ONLY_COLUMN), error)
                        : fail_with(connection, file, error);
}

/* ---- what the databases need ---- */

static void print_need(FILE *out, enum need_kind kind, const char *name, const char *state, const char *user) {
    struct need need = {.kind = kind};
    STR_SET(need.name, "%s", name);
    STR_SET(need.state, "%s", state);
    STR_SET(need.user, "%s", user);
    need_print(out, &need);
}

static bool print_libraries(FILE *out, const struct source_address *address, const char *database, const char *path) {
    auto_finish PGconn *connection = address_connect(address, NULL, database, false);
    auto_clear PGresult *rows = db_ask(connection, COPY_SETTINGS_LIBRARIES_SQL, NULL, NULL);
    bool is_known = rows != NULL;
    for (int row = 0; row < PQntuples(rows); row++)
        print_need(out, NEED_LIBRARY, row_text(rows, row, ONLY_COLUMN), path, STR_FORMAT("the database %s", database));
    return is_known;
}

unsigned copy_settings_print_needs(FILE *out, const struct source_address *address, PGconn *primary,
                                   bool with_sort_order) {
    char library[LIBRARY_NAME_MAX];
    auto_clear PGresult *rows = db_ask(primary, COPY_SETTINGS_DATABASES_SQL, NULL, NULL);
    if (rows == NULL)
        return 1;
    unsigned unknown = 0;
    const char *path = row_text(rows, 0, "path"), *preloads = row_text(rows, 0, "preloads");
    if (!row_is_null(rows, 0, "processor"))
        print_need(out, NEED_PROCESSOR, "architecture", row_text(rows, 0, "processor"), "the data");
    while ((preloads = library_read_name("shared_preload_libraries", preloads, library)) != NULL)
        print_need(out, NEED_PRELOAD, library, path, "shared_preload_libraries");
    for (int row = 0; row < PQntuples(rows); row++) {
        const char *name = row_text(rows, row, "datname"), *user = STR_FORMAT("the database %s", name);
        print_need(out, NEED_LOCALE, row_text(rows, row, "datcollate"), "", user);
        if (strcmp(row_text(rows, row, "datcollate"), row_text(rows, row, "datctype")) != 0)
            print_need(out, NEED_LOCALE, row_text(rows, row, "datctype"), "", user);
        if (with_sort_order && !row_is_null(rows, row, "libc"))
            print_need(out, NEED_LIBC, row_text(rows, row, "datcollate"),
                       STR_FORMAT("%s ", row_text(rows, row, "libc")), user);
        unknown += row_bool(rows, row, "datallowconn") && !print_libraries(out, address, name, path);
    }
    return unknown;
}

/* Hosts that join get this list, and members try it. */
static status write_needs(const struct source_address *address, PGconn *primary, const char *directory,
                          struct error *error) {
    auto_free char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    (void)copy_settings_print_needs(out, address, primary, false);
    fclose(out);
    return file_write(STR_FORMAT("%s/" NEEDS_FILE, directory), 0600, text, error);
}

/* ---- all together ---- */

static status remove_leftovers(const char *directory, struct error *error) {
    static const char *const names[] = {"postgresql.base.conf", "postgresql.base.conf.backup", PG_CONF ".backup",
                                        "patroni.dynamic.json", PG_RECOVERY_SIGNAL};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (path_remove(STR_FORMAT("%s/%s", directory, names[i]), error) == FAILED)
            return FAILED;
    return OK;
}

int copy_settings_into(const char *directory) {
    static struct source_address address;
    static char conninfo[sizeof address.source.conninfo + 1], passfile[PATH_MAX_LENGTH + 32];
    struct error error;
    if (fgets(conninfo, sizeof conninfo, stdin) == NULL || fgets(passfile, sizeof passfile, stdin) == NULL ||
        !file_exists(STR_FORMAT("%s/" PG_BACKUP_LABEL, directory)))
        return worker_fail("\"ttorch follow run\" is only for ttorchd");
    if (address_read(&address, conninfo, &error) == FAILED)
        return worker_failed(&error);
    address.passfile = passfile;
    auto_finish PGconn *primary = address_connect(&address, NULL, NULL, false);
    bool is_done = PQstatus(primary) == CONNECTION_OK || fail_with(primary, "the settings", &error) == OK;
    is_done = is_done && write_parameters(primary, directory, &error) == OK &&
              write_rules(primary, directory, "hba_file", PG_HBA_CONF, &error) == OK &&
              write_rules(primary, directory, "ident_file", PG_IDENT_CONF, &error) == OK &&
              write_needs(&address, primary, directory, &error) == OK && remove_leftovers(directory, &error) == OK;
    return is_done ? EXIT_SUCCESS : worker_failed(&error);
}
