/* One new session, which loads the libraries that a client's session loads, reads all that the server shares. */
#include "pgctl/rehearsal/serving.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/platform/packages.h"
#include "base/str.h"
#include "config/libraries.h"
#include "config/named_files.h"
#include "net/row.h"
#include "pgctl/rehearsal/rehearse.h"
#include "pgctl/rehearsal/serving.sql.h"
#include "pgctl/state/services.h"
#include "postgres/files/features.h"
#include "postgres/log/log_cause.h"

#define ASK_MS 5000

/* A login trigger may write, which fails on every standby and works after a promotion. So none runs here. */
#define CLIENT_OPTIONS                                                                         \
    "-c log_statement=none -c log_min_duration_statement=-1 -c log_min_error_statement=panic " \
    "-c log_min_duration_sample=-1 -c log_transaction_sample_rate=0 -c pg_stat_statements.track=none"
#define CLIENT_OPTIONS_SINCE_17 " -c transaction_timeout=0 -c event_triggers=off"

static bool has_found(const struct serving *serving, const char *kind) {
    return problem_of_kind(serving->found.list, serving->found.count, kind) != NULL;
}

/* ---- the watchdog ---- */

/* Opening the device would arm it. */
static void check_watchdog(struct rehearsal *rehearsal) {
    const struct config *config = rehearsal->config;
    if (pgctl_is_primary(rehearsal->pgctl) || strcmp(config_watchdog_words[config->watchdog], "required") != 0 ||
        access(config->watchdog_device, W_OK) == 0)
        return;
    problem_add(&rehearsal->serving.found, "watchdog", PROBLEM_BARRED,
                "load the watchdog's driver, as with \"modprobe softdog\", and let ttorchd's user write to the device",
                "this host has no watchdog, and the settings require one: %.80s: %s", config->watchdog_device,
                strerror(errno));
}

/* ---- damaged pages ---- */

/* A restart can reset PostgreSQL's counter, so a file notes the data directory and the server that counted. If that
 * same server counts no more failures, an operator has reset its statistics or dropped the database. */
static void check_damage(struct rehearsal *rehearsal, const char *database, uint64_t failures) {
    const char *path = STR_FORMAT("%s/postgresql/damaged_pages", rehearsal->config->data_directory);
    const char *data = STR_FORMAT("%u ", rehearsal->data->data_id), *member = rehearsal->config->member;
    const char *now = STR_FORMAT("%s%" PRIu64 "\n", data, rehearsal->facts->started_ms);
    struct error error;
    auto_free char *noted = file_read(path);
    bool is_same_server = noted != NULL && strcmp(noted, now) == 0;
    bool is_damaged = failures > 0 || (noted != NULL && str_starts_with(noted, data) && !is_same_server);
    if (failures > 0 && !is_same_server && file_write(path, 0600, now, &error) == FAILED)
        pgctl_notice(rehearsal->pgctl, "%s", error.text);
    if (!is_damaged && noted != NULL)
        unlink(path);
    if (is_damaged)
        problem_add(
            &rehearsal->serving.found, "damaged_pages", PROBLEM_UNFIT,
            STR_FORMAT("%sttorch reclone %s", pgctl_is_primary(rehearsal->pgctl) ? "ttorch switchover; " : "", member),
            "PostgreSQL has read a page with a wrong checksum on this host%s%.63s",
            *database != '\0' ? ", in the database " : "", database);
}

/* ---- libraries and files that settings name ---- */

static void list_need(FILE *needs, enum need_kind kind, const char *name, const char *user) {
    struct need need = {.kind = kind};
    STR_SET(need.user, "%s", user);
    if (snprintf(need.name, sizeof need.name, "%s", name) < (int)sizeof need.name)
        need_print(needs, &need);
}

/* A clone brings the files of the data directory, and ttorchd makes those of its own directory. */
static void list_file(const struct rehearsal *rehearsal, FILE *needs, const char *path, const char *user) {
    if (!str_starts_with(path, STR_FORMAT("%s/", rehearsal->config->postgresql.data_directory)) &&
        !str_starts_with(path, STR_FORMAT("%s/", rehearsal->config->data_directory)))
        list_need(needs, NEED_FILE, path, user);
}

/* Every installation has pgoutput. Without it, the libraries are in a place that ttorch does not know. */
static void check_preloaded(struct rehearsal *rehearsal, const char *name) {
    struct serving *serving = &rehearsal->serving;
    const char *programs = rehearsal->config->postgresql.bin_directory;
    bool is_relative = strchr(name, '/') != NULL && strchr("/$", *name) == NULL;
    if (is_relative || library_is_installed(programs, serving->library_path, name) ||
        !library_is_installed(programs, NULL, "pgoutput") || has_found(serving, "library"))
        return;
    problem_add(&serving->found, "library", PROBLEM_UNFIT,
                packages_install_library(rehearsal->server_version / 10000, programs).text,
                "the library %.80s of shared_preload_libraries is not installed any more", name);
}

static void take_setting(struct rehearsal *rehearsal, FILE *needs, const char *name, const char *value) {
    struct serving *serving = &rehearsal->serving;
    char library[LIBRARY_NAME_MAX], path[PATH_MAX];
    struct error error;
    for (const char *at = value; library_is_named_by(name) && (at = library_read_name(name, at, library)) != NULL;) {
        if (strcmp(name, "shared_preload_libraries") == 0)
            check_preloaded(rehearsal, library);
        if (library_is_installed(rehearsal->config->postgresql.bin_directory, NULL, library))
            list_need(needs, NEED_PRELOAD, library, name);
    }
    if (!named_file_path(name, value, rehearsal->config->postgresql.data_directory, path))
        return;
    if (named_file_check(name, path, &error) == OK)
        list_file(rehearsal, needs, path, name);
    else if (!has_found(serving, "unusable_file"))
        problem_add(&serving->found, "unusable_file", PROBLEM_UNFIT,
                    STR_FORMAT("correct %.100s on this host, then reload ttorchd", path), "%s", error.text);
}

static void take_default(FILE *needs, const char *name, const char *value) {
    char library[LIBRARY_NAME_MAX];
    for (const char *at = value; (at = library_read_name(name, at, library)) != NULL;)
        list_need(needs, NEED_LIBRARY, library, STR_FORMAT("%s of a role or database", name));
}

/* ---- the list of databases ---- */

static void forget_databases(struct serving *serving) {
    for (unsigned i = 0; i < serving->databases_count; i++)
        free(serving->databases[i].needs);
    free(serving->databases);
}

/* A standby forgets what it found as primary: it does not see which databases change. */
static void list_databases(struct serving *serving, const PGresult *result, bool keeps_findings) {
    struct served_database *list = memory_zeroed((size_t)PQntuples(result) * sizeof *list);
    unsigned count = 0;
    for (int row = 0; row < PQntuples(result); row++) {
        if (strcmp(row_text(result, row, "kind"), "database") != 0)
            continue;
        uint32_t oid = (uint32_t)row_number(result, row, "oid");
        struct served_database *database = &list[count++], *known = serving_database(serving, oid);
        if (known != NULL && keeps_findings) {
            *database = *known;
            known->needs = NULL;
        }
        database->oid = oid;
        STR_SET(database->name, "%s", row_text(result, row, "name"));
        STR_SET(database->changes, "%s", row_text(result, row, "value"));
    }
    forget_databases(serving);
    serving->databases = list;
    serving->databases_count = count;
}

/* ---- the session ---- */

static void take_rows(struct rehearsal *rehearsal, const PGresult *result) {
    struct serving *serving = &rehearsal->serving;
    char *list = NULL;
    FILE *needs = STR_STREAM_REQUIRED(&list);
    for (int row = 0; row < PQntuples(result); row++) {
        const char *kind = row_text(result, row, "kind"), *name = row_text(result, row, "name"),
                   *value = row_text(result, row, "value");
        if (strcmp(kind, "a path") == 0)
            STR_SET(serving->library_path, "%s", value);
        else if (strcmp(kind, "setting") == 0)
            take_setting(rehearsal, needs, name, value);
        else if (strcmp(kind, "default") == 0)
            take_default(needs, name, value);
        else if (strcmp(kind, "host setting") == 0)
            list_need(needs, NEED_SETTING, name, "a role or database");
        else if (strcmp(kind, "server setting") == 0)
            list_need(needs, NEED_SETTING, name, "the primary's settings");
        else if (strcmp(kind, "include") == 0 && access(value, R_OK) == 0)
            list_file(rehearsal, needs, value, name);
        else if (strcmp(kind, "damage") == 0)
            check_damage(rehearsal, name, row_number(result, row, "value"));
    }
    fclose(needs);
    free(serving->settings_needs);
    serving->settings_needs = list;
    list_databases(serving, result, pgctl_is_primary(rehearsal->pgctl));
}

/* Other checks tell why nobody can log in. */
static void on_answer(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    if (result == NULL)
        needs_miss(rehearsal, error->text);
    pgctl_end_session(&rehearsal->session);
    if (result == NULL) {
        rehearsal->next(rehearsal);
        return;
    }
    take_rows(rehearsal, result);
    if (pgctl_is_primary(rehearsal->pgctl))
        needs_search(rehearsal);
    else
        needs_try(rehearsal, needs_load(rehearsal));
}

/* If ttorch's own session gets the answer, then only clients are locked out. A server that is full, stops or cancels a
 * statement says nothing about its libraries. */
static void on_client_answer(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    const char *refusal = session_refusal(rehearsal->session);
    if (result != NULL) {
        on_answer(user, result, error);
        return;
    }
    if (*refusal != '\0' && !str_starts_with(refusal, "53") && !str_starts_with(refusal, "57") &&
        !str_starts_with(refusal, "40") && session_connection(rehearsal->session) == NULL)
        problem_add(&rehearsal->serving.found, "client_login", PROBLEM_UNFIT,
                    "correct session_preload_libraries and local_preload_libraries, or install the library",
                    "PostgreSQL rejects the sessions of clients: %.140s", log_skip_to_fatal(error->text));
    pgctl_end_session(&rehearsal->session);
    rehearsal->session = pgctl_session(rehearsal->pgctl, false);
    session_ask(rehearsal->session, SERVING_SHARED_SQL, ASK_MS, on_answer, rehearsal);
}

void serving_check(struct rehearsal *rehearsal) {
    const char *options =
        pg_has(rehearsal->version->major, PG_LOGIN_TRIGGERS) ? CLIENT_OPTIONS CLIENT_OPTIONS_SINCE_17 : CLIENT_OPTIONS;
    struct session_config login = pgctl_session_config(rehearsal->pgctl);
    login.options = options;
    login.as_client = true;
    rehearsal->serving.found.count = 0;
    rehearsal->serving.is_behind = false;
    check_watchdog(rehearsal);
    pgctl_end_session(&rehearsal->session);
    if (problem_of_kind(rehearsal->found.list, rehearsal->found.count, "login") == NULL) {
        rehearsal->session = memory_require(session_new(rehearsal->loop, &login));
        session_ask(rehearsal->session, SERVING_SHARED_SQL, ASK_MS, on_client_answer, rehearsal);
        return;
    }
    needs_miss(rehearsal, "ttorchd cannot log in");
    rehearsal->next(rehearsal);
}

void serving_expect(struct rehearsal *rehearsal) {
    struct serving *serving = &rehearsal->serving;
    struct need need;
    auto_free char *list = needs_load(rehearsal);
    serving->sort_changes = needs_sort_changes(list);
    for (const char *at = list; at != NULL && (at = need_read(at, &need)) != NULL;)
        serving->is_awaited =
            serving->is_awaited || need.kind == NEED_LIBC || need.kind == NEED_ICU || need_is_other_processor(&need);
}

void serving_close(struct rehearsal *rehearsal) {
    struct serving *serving = &rehearsal->serving;
    forget_databases(serving);
    free(serving->settings_needs);
    free(serving->tried);
    *serving = (struct serving){0};
}
