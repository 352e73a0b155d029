#include "daemon/container/origin.h"

#include <stdlib.h>

#include "base/file.h"
#include "base/str.h"
#include "base/subprocess.h"
#include "config/variables/variables.h"
#include "daemon/container/volume.h"
#include "net/sql.h"
#include "pgctl/host/datadir.h"

#define ACCEPT "TTORCH_ACCEPT_SORT_ORDER"
#define ANSWER "answer = \"" /* as PostgreSQL prints a column in single-user mode */
#define REMEDY                                                                                                   \
    "Restore a dump into an empty volume. Or set " ACCEPT "=true, and rebuild the indexes before you admit any " \
    "application: see CONTAINERS.md."

/* Both find a database whose locale has no recorded version, or another one than here. musl has no versions. PostgreSQL
 * 14 records them only for the collations that initdb has found. */
#define FIND_DATABASE "SELECT coalesce(min(datname::text), '') AS answer FROM pg_database WHERE datallowconn AND "
static const char find_sql[] =
    FIND_DATABASE "datcollversion IS DISTINCT FROM pg_database_collation_actual_version(oid)";
static const char find_sql_14[] =
    FIND_DATABASE "datcollate !~* '^(C|POSIX|C[.]UTF-?8)$' AND NOT EXISTS (SELECT FROM pg_collation c WHERE "
                  "collprovider = 'c' AND lower(replace(collcollate, '-', '')) = lower(replace(datcollate, '-', '')) "
                  "AND collversion = pg_collation_actual_version(c.oid))";

static status ask_server(const struct config *config, char *ret_output, size_t size, struct error *error) {
    const char *data = config->postgresql.data_directory;
    char input[64], *major = file_read(STR_FORMAT("%s/PG_VERSION", data));
    const char *sql = major != NULL && str_starts_with(major, "14") ? find_sql_14 : find_sql;
    free(major);
    if (datadir_has(data, "standby.signal") || datadir_has(data, "recovery.signal") ||
        datadir_has(data, "backup_label"))
        return error_set(error, "it needs recovery");
    if (variable_store(input, sizeof input, sql, error) != OK || freopen(input, "r", stdin) == NULL)
        return error_set(error, "could not pass a query to PostgreSQL");
    const char *const argv[] = {STR_FORMAT("%s/postgres", config->postgresql.bin_directory),
                                "--single",
                                "-D",
                                data,
                                "--exit_on_error=on",
                                "--shared_preload_libraries=",
                                "--log_destination=stderr",
                                SQL_SINGLE_USER_ARGUMENTS "template1",
                                NULL};
    const struct subprocess server = {.argv = argv,
                                      .output = STREAM_KEPT,
                                      .errors = STREAM_KEPT,
                                      .kept = ret_output,
                                      .kept_size = size,
                                      .keeps_end = true,
                                      .variable = sql_program_variable(argv[0])};
    if (subprocess_run(&server, error) == 0 && strstr(ret_output, ANSWER) != NULL)
        return OK;
    fputs(ret_output, stderr);
    return error_set(error, "PostgreSQL has failed with the message above");
}

status origin_check(const struct config *config, struct error *error) {
    const char *data = config->postgresql.data_directory, *accepts = getenv(ACCEPT);
    char output[8192] = "";
    if (!volume_has_foreign_data(config))
        return OK;
    if (accepts != NULL && strcmp(accepts, "true") == 0) {
        fprintf(stderr, ACCEPT ": the indexes in %s can be wrong until you rebuild them\n", data);
        return OK;
    }
    if (ask_server(config, output, sizeof output, error) != OK) {
        (void)error_prefix(error, "could not check how the data in %s was sorted", data);
        return error_hint(error, "Use the image of that data's major version. " REMEDY);
    }
    const char *database = strstr(output, ANSWER) + strlen(ANSWER);
    if (str_starts_with(database, "\"\t"))
        return OK;
    return error_set_hint(error, REMEDY,
                          "the database \"%.*s\" in %s has not recorded the sort order of this image, so its indexes "
                          "can be wrong; it may come from Alpine or from another release of Debian",
                          (int)strcspn(database, "\"\n"), database, data);
}
