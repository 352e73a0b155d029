#include "base/platform/service.h"

#include <errno.h>
#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/privilege.h"
#include "base/process/subprocess.h"

#define SETTINGS_DIRECTORY "/etc/ttorch/" /* where ttorchd's unit finds its settings */

/* sd_booted(3) looks at the same directory. */
bool service_has_systemd(void) { return file_exists(PLATFORM_PATH("%s", SERVICE_RUNTIME)); }

static bool ends_with(const char *text, const char *end) {
    return strlen(text) > strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

struct words service_of_settings(const char *settings_file) {
    const char *name =
        str_starts_with(settings_file, SETTINGS_DIRECTORY) ? settings_file + strlen(SETTINGS_DIRECTORY) : "";
    if (!ends_with(name, ".yaml") || strchr(name, '/') != NULL || !service_has_systemd())
        return (struct words){""};
    return words_format("ttorchd@%.*s", (int)(strlen(name) - strlen(".yaml")), name);
}

struct words service_read_unit(const char *control_groups) {
    struct words unit = {""};
    char line[1024];
    auto_fclose FILE *groups = fopen(control_groups, "re");
    while (groups != NULL && fgets(line, sizeof line, groups) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        const char *slash = strrchr(line, '/');
        if (slash != NULL && ends_with(slash + 1, ".service"))
            unit = words_format("%s", slash + 1);
    }
    return unit;
}

struct words service_of_process(pid_t pid) {
    return service_read_unit(STR_FORMAT("/proc/%d/cgroup", (int)pid));
}

/* ---- advice ---- */

static const char *say_without_systemd(const char *verb) {
    return strcmp(verb, "reload") == 0    ? "send SIGHUP to ttorchd"
           : strcmp(verb, "restart") == 0 ? "send SIGUSR1 to ttorchd, and start it again"
           : strcmp(verb, "stop") == 0    ? "send SIGTERM to ttorchd"
                                          : "start ttorchd";
}

struct words service_advise(const char *verb, const char *settings_file) {
    const struct words unit = service_of_settings(settings_file);
    return unit.text[0] != '\0' ? words_format("systemctl %s %s", verb, unit.text)
                                : words_format("%s", say_without_systemd(verb));
}

const char *service_advise_router(void) {
    return "systemctl restart ttorch-router # on its host; or start its sidecar";
}

bool service_is_command(const char *advice) { return str_starts_with(advice, "systemctl "); }

const char *service_advise_check(void) {
    return service_has_systemd() ? "Check that the service is running: systemctl status 'ttorchd@*'"
                                 : "Check that ttorchd is running.";
}

struct words service_advise_log(const char *unit) {
    return words_format("journalctl -u %s", unit);
}

struct words service_advise_start(const char *unit) {
    return words_format("Run \"systemctl start %s\". If it fails, see \"%s\".", unit, service_advise_log(unit).text);
}

/* ---- systemd ---- */

static int run_aloud(const char *const argv[], struct error *error) {
    AS_ROOT;
    fflush(stdout);
    return subprocess_run(
        &(struct subprocess){
            .argv = argv, .output = STDOUT_FILENO, .errors = STDERR_FILENO, .deadline_ms = NO_DEADLINE_USER_WATCHES},
        error);
}

status service_run(const char *const argv[], struct error *error) {
    if (run_aloud(argv, NULL) == 0)
        return OK;
    char words[ERROR_TEXT_MAX] = "";
    for (const char *const *word = argv + 2; *word != NULL; word++)
        STR_ADD(words, " %s", *word);
    return error_set(error, "\"systemctl%s\" failed", words);
}

bool service_has_property(const char *unit, const char *property, const char *value) {
    char text[256];
    const char *const argv[] = {"systemctl", "show", "--value", "--property", property, "--", unit, NULL};
    AS_ROOT;
    if (subprocess_ask(argv, STDERR_FILENO, text, sizeof text, NULL) != 0)
        return false;
    text[strcspn(text, "\n")] = '\0';
    return strcmp(text, value) == 0;
}

void service_print_log(const char *unit, const char *program) {
    char text[8192]; /* the unit's user chooses these bytes, so they must pass base/terminal.h */
    const char *const argv[] = {"journalctl",
                                "--no-pager",
                                "--output=cat",
                                "--lines=5",
                                "--unit",
                                unit,
                                program != NULL ? "--identifier" : NULL,
                                program,
                                NULL};
    AS_ROOT;
    (void)subprocess_ask(argv, STDERR_FILENO, text, sizeof text, NULL);
    fputs(text, stdout);
}

status service_write_drop_in(const char *place, const char *unit, const char *name, const char *text,
                             struct error *error) {
    const char *directory = PLATFORM_PATH("%s/%s.d", place, unit);
    AS_ROOT;
    if (!path_create_directory(directory, 0755))
        return error_set(error, "%s: %s", directory, strerror(errno));
    return file_sync_directory(directory, error) == OK
               ? file_write(STR_FORMAT("%s/%s.conf", directory, name), 0644, text, error)
               : FAILED;
}

char *service_read_drop_in(const char *place, const char *unit, const char *name) {
    return file_read(PLATFORM_PATH("%s/%s.d/%s.conf", place, unit, name));
}

status service_remove_drop_in(const char *place, const char *unit, const char *name, struct error *error) {
    const char *directory = PLATFORM_PATH("%s/%s.d", place, unit);
    AS_ROOT;
    if (path_remove(STR_FORMAT("%s/%s.conf", directory, name), error) == FAILED)
        return FAILED;
    (void)rmdir(directory); /* it stays if it has drop-ins of others */
    return OK;
}
