#include "tasks/upgrade/check/installed.h"

#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/platform/packages.h"
#include "config/libraries.h"
#include "pgctl/host/side_files.h"
#include "pgctl/host/version.h"
#include "pgctl/settings/rejected.h"
#include "tasks/upgrade/check/installed.sql.h"
#include "tasks/upgrade/check/survey.h"

static const char *const programs[] = {LAYOUT_PROGRAMS, "pg_upgrade", "pg_ctl",      "pg_dump",
                                       "pg_dumpall",    "pg_restore", "pg_resetwal", "vacuumdb"};

bool installed_check_programs(const struct task *task, json_t *findings) {
    unsigned major = task->order.side_major;
    char directory[PATH_MAX], missing[160] = "";
    struct error error;
    STR_SET(directory, "%s", task->side.programs);
    if (directory[0] == '\0' && side_find_programs(task->config, major, directory, &error) != OK) {
        findings_add(findings, FINDING_FAILURE, "programs", &error);
        return false;
    }
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++)
        if (access(STR_FORMAT("%s/%s", directory, programs[i]), X_OK) != 0)
            STR_ADD(missing, "%s%s", *missing != '\0' ? ", " : "", programs[i]);
    if (*missing == '\0')
        return true;
    error_set(&error, "PostgreSQL %u lacks %s in %s", major, missing, directory);
    error_hint(&error, "On that host: %s", packages_complete_server(major, directory).text);
    findings_add(findings, FINDING_FAILURE, "programs", &error);
    return false;
}

static status refuse_release(unsigned number, const char *fault, unsigned good_minor, struct error *error) {
    error_set(error, "with PostgreSQL %u.%u, %s", number / 10000, number % 10000, fault);
    return error_hint(error,
                      "Install the newest minor release, at least %u.%u, on every host. Then run \"ttorch restart\" if "
                      "the live server has the old one.",
                      number / 10000, good_minor);
}

status installed_check_release(const struct task_order *order, unsigned number, struct error *error) {
    unsigned major = number / 10000, minor = number % 10000;
    const struct version *version = version_find(major);
    bool is_converted =
        !order->in_place && (order->task == TASK_FOLLOW || order->task == TASK_COMPARE || order->task == TASK_SWITCH);
    if (version == NULL)
        return OK;
    if (!is_converted && major < order->side_major && minor < version->dump_minor)
        return refuse_release(number, "pg_upgrade can change the ORDER BY of views", version->dump_minor, error);
    if (!order->in_place && minor < version->logical_minor)
        return refuse_release(number, "logical replication can skip changes", version->logical_minor, error);
    if (!order->in_place && minor != 0 && minor == version->greedy_minor)
        return refuse_release(number, "logical replication can use up the primary's memory", minor + 1, error);
    return OK;
}

static status check_installed(const struct task_order *order, const struct pg_server *server, struct error *error) {
    unsigned number;
    if (server->programs[0] == '\0')
        return OK;
    return version_of_programs(&number, server->programs, error) == OK ? installed_check_release(order, number, error)
                                                                       : FAILED;
}

/* A server can be older than its installed programs. One that does not answer is no fault here. */
static status check_running(const struct task_order *order, const struct pg_server *server, struct error *error) {
    auto_finish PGconn *session =
        order->is_keeper || order->task == TASK_CHECK ? db_connect(server, "postgres", NULL) : NULL;
    return session != NULL ? installed_check_release(order, (unsigned)PQserverVersion(session), error) : OK;
}

/* Each version sends changes in one direction, and applies them in the other. */
status installed_check_releases(const struct task *task, struct error *error) {
    const struct task_order *order = &task->order;
    if (check_installed(order, &task->live, error) != OK || check_installed(order, &task->side, error) != OK ||
        check_running(order, &task->live, error) != OK)
        return FAILED;
    if (order->task == TASK_BUILD || check_running(order, &task->side, error) == OK) /* a build replaces the side */
        return OK;
    return error_hint(error, "The primary's copy still runs it. As PostgreSQL's user, run pg_ctl stop -D "
                             "DATA_DIRECTORY.upgrade/data there; ttorch starts that server again.");
}

/* ---- libraries and extensions ---- */

static bool find_extensions(const struct pg_server *server, char ret_directory[static PATH_MAX]) {
    const char *const places[] = {"share", "share/postgresql", "share/pgsql",
                                  STR_FORMAT("../../../share/postgresql/%u", server->major)};
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        path_format(ret_directory, PATH_MAX, "%s/../%s/extension", server->programs, places[i]);
        if (file_exists(STR_FORMAT("%s/plpgsql.control", ret_directory)))
            return true;
    }
    return false;
}

static void add_missing(const struct task *task, const char *topic, const char *database, json_t *names,
                        const char *otherwise, json_t *findings) {
    unsigned major = task->order.side_major;
    findings_add_objects(findings, FINDING_FAILURE, topic, STR_FORMAT("PostgreSQL %u lacks %s", major, topic), database,
                         names, STR_FORMAT("Install them for PostgreSQL %u on that host, or %s.", major, otherwise));
}

static status check_extensions(const struct task *task, const struct database *database, json_t *findings,
                               bool *ret_lacks_any, struct error *error) {
    char directory[PATH_MAX];
    *ret_lacks_any = false;
    if (!find_extensions(&task->side, directory))
        return OK; /* this installation has them in an unknown place */
    json_auto_t *names = survey_ask_names(database->live, "SELECT extname FROM pg_extension", error);
    if (names == NULL)
        return FAILED;
    json_t *missing = json_array(), *name;
    size_t i;
    json_array_foreach(names, i, name) {
        if (!file_exists(STR_FORMAT("%s/%s.control", directory, json_string_value(name))))
            json_array_append(missing, name);
    }
    *ret_lacks_any = json_array_size(missing) > 0;
    add_missing(task, "extensions", database->name, missing, "remove them with DROP EXTENSION", findings);
    return OK;
}

/* `sql` gives a `name`, or the `list` of the parameter `name`. */
static status check_libraries(const struct task *task, PGconn *connection, const char *database, const char *sql,
                              const char *otherwise, json_t *findings, struct error *error) {
    char name[LIBRARY_NAME_MAX];
    if (!library_is_installed(task->side.programs, NULL, "pgoutput"))
        return OK; /* this installation has them in an unknown place */
    sql_owned char *sorted = INSTALLED_LIBRARIES_SQL(sql);
    auto_clear PGresult *rows = db_ask(connection, sorted, NULL, error);
    if (rows == NULL)
        return FAILED;
    json_t *missing = json_array();
    for (int i = 0; i < PQntuples(rows); i++) {
        const char *first = row_text(rows, i, "name"), *path = row_text(rows, i, "path");
        if (row_is_null(rows, i, "list") && !library_is_installed(task->side.programs, path, first))
            json_array_append_new(missing, finding_string(first));
        for (const char *at = row_text(rows, i, "list"); (at = library_read_name(first, at, name)) != NULL;)
            if (!library_is_installed(task->side.programs, path, name))
                json_array_append_new(missing, finding_string(STR_FORMAT("%s (%s)", name, first)));
    }
    add_missing(task, "libraries", database, missing, otherwise, findings);
    return OK;
}

/* ---- settings ---- */

static status check_files(const struct task *task, json_t *findings, struct error *error) {
    struct rejected rejected;
    struct error fault;
    auto_free char *text = rejected_collect(task->config, SOURCE_ALL);
    status result = rejected_find(&rejected, text, task->side.programs, error);
    for (unsigned i = 0; result == OK && i < rejected.count; i++) {
        const struct rejected_parameter *each = &rejected.list[i];
        bool is_outside = each->outside[0] != '\0';
        error_set(&fault, "PostgreSQL %u rejects the setting %s: %s", task->order.side_major, each->name, each->what);
        if (is_outside)
            error_hint(&fault, "Remove it from %s.", each->outside);
        else
            error_hint(&fault, "ttorch leaves it out for that version. Its release notes say what replaces it.");
        findings_add(findings, is_outside ? FINDING_FAILURE : FINDING_WARNING, "settings", &fault);
    }
    return result;
}

status installed_check_needs(const struct task *task, struct databases *databases, json_t *findings,
                             struct error *error) {
    EACH_DATABASE(database, databases) {
        bool lacks_extension; /* then its library would be a second finding with the same remedy */
        if (check_extensions(task, database, findings, &lacks_extension, error) != OK ||
            (!lacks_extension && check_libraries(task, database->live, database->name, INSTALLED_FUNCTION_LIBRARIES_SQL,
                                                 "drop the functions that use them", findings, error) != OK))
            return FAILED;
    }
    if (check_libraries(task, survey_shared_session(databases), NULL, INSTALLED_SHARED_LIBRARIES_SQL,
                        "remove them from those settings", findings, error) != OK)
        return FAILED;
    if (check_files(task, findings, error) != OK)
        return FAILED;
    struct error fault;
    if (installed_check_releases(task, &fault) != OK)
        findings_add(findings, FINDING_FAILURE, "release", &fault);
    return OK;
}
