#include <errno.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/companion.h"
#include "base/controls.h"
#include "base/environment.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/platform/reboot.h"
#include "base/platform/service.h"
#include "base/privilege.h"
#include "base/program.h"
#include "base/str.h"
#include "base/terminal.h"
#include "base/version.h"
#include "config/config.h"
#include "config/container/user.h"
#include "config/owner.h"
#include "config/variable_values.h"
#include "daemon/container/first_database.h"
#include "daemon/container/official.h"
#include "daemon/container/supervisor.h"
#include "daemon/container/volume.h"
#include "daemon/daemon.h"
#include "daemon/former.h"
#include "daemon/memory.h"
#include "daemon/stored/last_good.h"
#include "daemon/view.h"
#include "model/topology.h"
#include "pgctl/pgctl.h"
#include "tasks/table.h"

/* ---- the check of the machine ---- */

/* `ttorchd --check`: what the start will lack on this machine, beside a good settings file. Changes nothing. */
/* Each complaint names the setting, what is wrong, and what to type. */

struct checker {
    const struct config *config;
    const char *user; /* who will run it */
    unsigned complaints;
};

/* ---- who will run it ---- */

/* When run by root: becomes the user who will run ttorchd, because root may do what that user may not. */
static status check_as_user(const char *file, struct error *error) {
    if (!privilege_has_root())
        return OK;
    if (config_become_owner(file, error) != OK || privilege_leave_root(error) != OK)
        return FAILED;
    if (geteuid() == privilege_usual_user() && getpwnam(LAYOUT_USER) == NULL)
        return error_set(error, "PostgreSQL cannot run as root, and the user postgres does not exist; install "
                                "PostgreSQL, or run this as the user who will run ttorchd");
    return privilege_give_up_root() ? OK : error_set(error, "could not leave root: %s", strerror(errno));
}

static const char *check_user_name(void) {
    const struct passwd *user = getpwuid(geteuid());
    return user != NULL ? user->pw_name : "?";
}

/* ---- directories ---- */

static void on_warning(void *user, const char *text) {
    const struct checker *checker = user;
    fprintf(stderr, "%s: %s\n", variables_stand_alone(checker->config->file) ? "variables" : checker->config->file,
            text);
}

static void on_complaint(void *user, const char *text) {
    struct checker *checker = user;
    checker->complaints++;
    on_warning(checker, text);
}

__attribute__((format(printf, 2, 3))) static void complain_of_machine(struct checker *checker, const char *format,
                                                                      ...) {
    char text[2 * PATH_MAX_LENGTH + 256];
    STR_FORMAT_ARGUMENTS(text, sizeof text, format);
    on_complaint(checker, text);
}

static void parent_of(const char *path, char parent[PATH_MAX_LENGTH + 1]) {
    const char *slash = strrchr(path, '/');
    snprintf(parent, PATH_MAX_LENGTH + 1, "%.*s", slash > path ? (int)(slash - path) : 1, path);
}

static bool may_write(const char *directory) { return access(directory, W_OK | X_OK) == 0; }

/* The unit file has systemd make these before each start. */
static bool is_made_by_systemd(const char *path) {
    bool is_ours = str_starts_with(path, "/var/lib/ttorch") || str_starts_with(path, "/run/ttorch") ||
                   str_starts_with(path, "/var/run/ttorch");
    return is_ours && service_has_systemd();
}

/* Says which command lets the user who will run ttorchd write there. */
static void complain_of_access(struct checker *checker, const char *setting, const char *path, const char *what) {
    struct stat at;
    if (stat(path, &at) == 0 && at.st_uid == geteuid())
        complain_of_machine(checker, "%s: user %s cannot write to %s%s; run \"chmod u+rwx %s\"", setting, checker->user,
                            path, what, SHELL_WORD(path));
    else
        complain_of_machine(checker, "%s: user %s cannot write to %s%s; run \"chown %s %s\"", setting, checker->user,
                            path, what, checker->user, SHELL_WORD(path));
}

/* `makes`: ttorchd makes a missing directory itself, if it may write to the parent. */
static void check_directory(struct checker *checker, const char *setting, const char *path, bool makes) {
    char parent[PATH_MAX_LENGTH + 1];
    struct stat at;
    parent_of(path, parent);
    if (stat(path, &at) == 0 && !S_ISDIR(at.st_mode))
        complain_of_machine(checker, "%s: %s is not a directory", setting, path);
    else if (may_write(path) || (errno == ENOENT && ((makes && may_write(parent)) || is_made_by_systemd(path))))
        return;
    else if (access(path, F_OK) == 0)
        complain_of_access(checker, setting, path, "");
    else
        complain_of_machine(checker,
                            "%s: %s does not exist, or user %s cannot reach it; run \"install -d -o %s -m 0700 %s\"",
                            setting, path, checker->user, checker->user, path);
}

/* A clone is made beside the data directory, and then renamed to it. */
static void check_parent_of_data(struct checker *checker) {
    const char *path = checker->config->postgresql.data_directory;
    char parent[PATH_MAX_LENGTH + 1];
    struct stat at, above;
    parent_of(path, parent);
    if (stat(path, &at) == 0 && stat(parent, &above) == 0 && at.st_dev != above.st_dev)
        complain_of_machine(
            checker,
            "postgresql.data_directory: %s is a mount point, which ttorch could not replace by a clone; move its "
            "contents into the directory %s/data, owned by %s, and use that",
            path, path, checker->user);
    else if (access(parent, F_OK) != 0)
        complain_of_machine(
            checker,
            "postgresql.data_directory: %s, where ttorch creates clones, does not exist; run \"install -d -o %s "
            "-m 0700 %s\"",
            parent, checker->user, parent);
    else if (!may_write(parent))
        complain_of_access(checker, "postgresql.data_directory", parent, ", where ttorch creates clones");
}

static void check_files(struct checker *checker) {
    const struct config *config = checker->config;
    const struct {
        const char *setting, *path;
    } files[] = {{"publish.topology_file", config->publish.topology_file},
                 {"publish.freshness_file", config->publish.freshness_file},
                 {"publish.env_file", config->publish.env_file},
                 {"publish.service_file", config->publish.service_file},
                 {"publish.pgbouncer_file", config->publish.pgbouncer_file}};
    char parent[PATH_MAX_LENGTH + 1];
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        parent_of(files[i].path, parent);
        if (files[i].path[0] != '\0' && strcmp(parent, config->data_directory) != 0)
            check_directory(checker, files[i].setting, parent, false);
    }
    for (unsigned i = 0; i < config->publish.templates.count; i++) {
        parent_of(config->publish.templates.list[i].target, parent);
        check_directory(checker, "publish.templates", parent, false);
    }
}

/* PostgreSQL writes its log there if log_directory names an absolute path, else into our data directory. */
static void check_log(struct checker *checker) {
    const struct config_parameters *parameters = &checker->config->postgresql.all;
    for (unsigned i = 0; i < parameters->count; i++)
        if (strcmp(parameters->list[i].name, "log_directory") == 0 && parameters->list[i].value[0] == '/')
            check_directory(checker, "postgresql.parameters.log_directory", parameters->list[i].value, true);
}

/* ---- all of it ---- */

static void check_postgresql(struct checker *checker) {
    const struct config *config = checker->config;
    char guard[PATH_MAX_LENGTH + 32];
    struct error error;
    if (geteuid() == 0)
        complain_of_machine(checker,
                            "PostgreSQL cannot run as root; run ttorchd as the user who owns its data directory");
    if (companion_find_guard(guard, sizeof guard, &error) != OK)
        complain_of_machine(checker, "%s", error.text);
    check_parent_of_data(checker);
    check_directory(checker, "postgresql.socket_directory", config->postgresql.socket_directory, false);
    check_log(checker);
    pgctl_check(config, on_complaint, on_warning, checker);
}

/* Complains on stderr of everything that is missing; FAILED if anything is. */
static status check_machine(const struct config *config) {
    struct checker checker = {.config = config, .user = check_user_name()};
    check_directory(&checker, "data_directory", config->data_directory, true);
    if (strcmp(config->runtime_directory, config->data_directory) != 0)
        check_directory(&checker, "runtime_directory", config->runtime_directory, true);
    check_files(&checker);
    if (config_member_has_data(&config->members[config->self]))
        check_postgresql(&checker);
    return checker.complaints == 0 ? OK : FAILED;
}

/* ---- the program ---- */

static struct {
    const char *config;
    bool check, needs_reboot, version;
} given = {.config = CONFIG_DEFAULT_FILE};

static const struct option options[] = {
    {"--config", OPTION_TEXT, "FILE", "settings file of this member", &given.config, .likely = true},
    {"--check", OPTION_FLAG, NULL, "check the settings file and this machine, and exit", &given.check},
    {"--needs-reboot", OPTION_FLAG, NULL, "wait for package updates; exit with 0 if a reboot is then needed",
     &given.needs_reboot},
    {"--version", OPTION_FLAG, NULL, "print the version of this program", &given.version},
    {0}};

/* Workers run in another directory. Links are not resolved, because they can get a new target before a reload. */
static void make_settings_path_absolute(void) {
    static char whole[PATH_MAX];
    char here[PATH_MAX];
    if (given.config[0] == '/' || getcwd(here, sizeof here) == NULL)
        return;
    path_format(whole, sizeof whole, "%s/%s", here, given.config);
    given.config = whole;
}

/* PostgreSQL's programs fail in a working directory that their user cannot enter, such as /root after "sudo -u
 * postgres". */
static void leave_directory(void) {
    if (geteuid() != 0 && access(".", X_OK) == 0)
        return;
    make_settings_path_absolute();
    (void)!chdir("/");
}

static int fail(const struct error *error, int exit_status) {
    config_print_complaint(NULL, STR_FORMAT("ttorchd: %s", error->text), error->hint);
    return exit_status;
}

static status check_container(const struct config *config, struct error *error) {
    struct official official;
    bool may_found = volume_is_new(config) && !config->join && !config->members[config->self].observer &&
                     config_member_has_data(&config->members[config->self]);
    if (volume_check(config, error) != OK || (may_found && official_check_locale(error) != OK) ||
        official_read(&official, config, may_found, error) != OK)
        return FAILED;
    official_free(&official);
    return OK;
}

static int check(struct config *config) {
    terminal_guard_output();
    struct error error;
    leave_directory();
    if (check_as_user(given.config, &error) != OK)
        return fail(&error, 1);
    if (config_load(config, given.config, config_print_complaint, NULL) != OK)
        return 1;
    if (variables_in_container() && check_container(config, &error) != OK)
        return fail(&error, 1);
    if (check_machine(config) != OK)
        return 1;
    printf("%s%s: valid, for user %s\n", variables_stand_alone(given.config) ? "variables" : given.config,
           !variables_stand_alone(given.config) && variables_find(given.config, NULL) != NULL ? " and variables" : "",
           check_user_name());
    return 0;
}

static int run_daemon(void) {
    struct error error;
    make_settings_path_absolute();
    if (config_become_owner(given.config, &error) != OK)
        return fail(&error, EX_CONFIG);
    struct config *config = memory_zeroed(sizeof *config);
    if (privilege_is_dropped()) {
        (void)!config_load(config, given.config, config_print_complaint, NULL);
        free(config);
        (void)error_set_hint(&error, "Start it as that user, for example with: runuser -u " LAYOUT_USER " -- ttorchd",
                             "ttorchd does not run as root with PostgreSQL, or with files of another user");
        return fail(&error, EX_CONFIG);
    }
    if (config_load(config, given.config, config_print_complaint, NULL) == OK &&
        (!former_set_files_aside(config) || config_load(config, given.config, NULL, NULL) == OK))
        return daemon_run(config, false);
    if (!variables_in_container() && last_good_load(config, given.config) == OK)
        return daemon_run(config, true);
    free(config);
    return EX_CONFIG; /* systemd does not try again then */
}

/* Returns 0, or the exit status. ttorchd does not pass
 * PGDATA to its own programs, so it passes the two directories that it derives from PGDATA. */
static int enter_container(struct config *config) {
    struct error error;
    if (privilege_leave_root(&error) != OK)
        return fail(&error, EX_CONFIG);
    bool is_read = config_load_for_client(config, given.config, NULL, NULL) == OK;
    if (is_read && volume_take(config, &error) != OK)
        return fail(&error, EX_CONFIG);
    if (config_load(config, given.config, config_print_complaint, NULL) != OK)
        return EX_CONFIG;
    if (check_container(config, &error) != OK || volume_claim(config, &error) != OK)
        return fail(&error, EX_CONFIG);
    volume_warn_of_strays(config);
    log_copy_begin(config->data_directory);
    setenv(VARIABLE_PREFIX "DATA_DIRECTORY", config->data_directory, 1);
    setenv(VARIABLE_PREFIX "POSTGRESQL_DATA_DIRECTORY", config->postgresql.data_directory, 1);
    return 0;
}

static int run(void) {
    if (given.needs_reboot)
        return reboot_is_needed() && reboot_await_packages() ? EXIT_SUCCESS : EXIT_FAILURE;
    if (given.version) {
        printf("ttorchd %s, protocol %d\n%s\n", ttorch_version, PROTOCOL_VERSION, libraries_text());
        return 0;
    }
    signal(SIGPIPE, SIG_IGN); /* a connection that breaks is an error to handle, not a signal to die of */
    variables_tell_ignored(config_print_complaint, NULL);
    auto_free struct config *config = memory_zeroed(sizeof *config);
    int exit_status = given.check ? check(config) : variables_in_container() ? enter_container(config) : 0;
    const char *data = variables_in_container() ? STR_FORMAT("%s", config->postgresql.data_directory) : NULL;
    if (given.check || exit_status != 0)
        return exit_status;
    return variables_in_container() || getpid() == 1 ? supervisor_run(run_daemon, data) : run_daemon();
}

/* ---- the two commands of a container ---- */

static int run_entrypoint(char **words) {
    struct error error;
    char *const *command = official_command(words, &error);
    if (command == NULL)
        return fail(&error, EXIT_USAGE);
    execvp(command[0], command);
    (void)error_set(&error, "could not run %s: %s", command[0], strerror(errno));
    return fail(&error, 127);
}

/* ttorchd takes the last line for the status. */
static int make_first_database(char **words) {
    auto_free struct config *config = memory_zeroed(sizeof *config);
    struct error error = {"invalid settings"};
    given.config = words[0];
    bool is_made = config_load(config, given.config, config_print_complaint, NULL) == OK &&
                   first_database_make(config, words[1], words + 2, &error) == OK;
    if (!is_made)
        fprintf(stderr, "\n%s\n", error.text);
    return is_made ? EXIT_SUCCESS : EXIT_FAILURE;
}

static const char *settings_file(void) { return given.config; }

static const struct program ttorchd = {
    .name = "ttorchd",
    .summary = "Manage the PostgreSQL of one cluster member, and choose the primary together with the other members.",
    .details =
        "Signals: SIGTERM hands over to another member, stops PostgreSQL and exits. SIGUSR1 exits, and leaves "
        "PostgreSQL to ttorch-guard; on the primary's host, the next ttorchd has 10 s to start. SIGHUP reloads "
        "the settings file.\n\nVariables override the settings file: TTORCH_PROBE_INTERVAL is probe.interval. With "
        "TTORCH_MEMBERS, the file need not exist.\n\nExit codes of --check: 0 valid, 1 mistakes found, 2 invalid "
        "command line",
    .options = options,
    .run = run,
};

int main(int argc, char **argv) {
    if (argc > 1 && strcmp(argv[1], "--entrypoint") == 0)
        return run_entrypoint(argv + 2);
    tasks_run_if_worker(argv);
    container_name_user(argv);
    if (container_stand_alone(argv))
        config_print_complaint(NULL, "TTORCH_MEMBERS is not set, so this container is a single server without failover",
                               "");
    variables_take(settings_file);
    container_add_defaults();
    if (variables_in_container())
        official_take();
    environment_clean();
    if (argc > 4 && strcmp(argv[1], FIRST_DATABASE_OPTION) == 0)
        return make_first_database(argv + 2);
    memory_begin();
    return program_run(&ttorchd, argv);
}
