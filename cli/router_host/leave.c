/* `ttorch leave`: removes the router from this host. The settings file goes last, so the command can be repeated. */
#include <unistd.h>

#include "base/file.h"
#include "base/named.h"
#include "base/path.h"
#include "base/platform/service.h"
#include "base/str.h"
#include "cli/adopt/host.h"
#include "cli/common/cli.h"
#include "cli/common/router_place.h"
#include "cli/router_host/set_up.h"
#include "cli/router_host/variables.h"
#include "config/router/files.h"

static struct {
    const char *file;
    bool yes;
} given = {.file = ROUTER_SETTINGS_FILE};

static const struct option options[] = {
    {"--file", OPTION_TEXT, "PATH", "settings file of the router", &given.file},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y'},
    {0}};

struct leaving {
    char directory[PATH_MAX_LENGTH + 1];
    bool is_for_root; /* root can act on the directory */
    bool runs;
    struct router_token token; /* its name is "" if the file has no valid one */
};

static status read_settings(struct leaving *leaving, struct error *error) {
    struct variables variables = {0};
    char token[ROUTER_TOKEN_MAX + 1] = "", members[2];
    status result = variables_load(&variables, given.file, error);
    bool has_members = variables_get(&variables, "MEMBERS", members, sizeof members);
    (void)variables_get(&variables, "DIRECTORY", leaving->directory, sizeof leaving->directory);
    (void)variables_get(&variables, "TOKEN", token, sizeof token);
    (void)!router_token_parse(&leaving->token, token, NULL);
    bool is_usual = strcmp(leaving->directory, ROUTER_DEFAULT_DIRECTORY) == 0;
    leaving->is_for_root = (variables.is_roots || is_usual) && named_is_safe(leaving->directory);
    variables_free(&variables);
    if (result == OK && !has_members && strcmp(given.file, ROUTER_SETTINGS_FILE) != 0)
        return error_set(error, "\"%s\" is not the settings file of a router", given.file);
    return result;
}

/* The state of a router whose settings file is lost would keep `ttorch dsn` and `ttorch join` on its cluster. */
static status find_router(struct leaving *leaving, struct error *error) {
    bool has_rests =
        strcmp(given.file, ROUTER_SETTINGS_FILE) == 0 && file_exists(ROUTER_DEFAULT_DIRECTORY "/" ROUTER_STATE_FILE);
    if (!file_exists(given.file) && !has_rests)
        return error_set_hint(error,
                              file_exists(CONFIG_DEFAULT_FILE)
                                  ? "To remove a member from its cluster, run \"ttorch member remove NAME\"."
                                  : "If the router has another settings file, name it with --file.",
                              "this host has no router: \"%s\" does not exist", given.file);
    if (read_settings(leaving, error) == FAILED)
        return FAILED;
    AS_ROOT_IF(leaving->is_for_root);
    leaving->runs = router_state_is_running(leaving->directory);
    if (!router_has_unit(given.file) && leaving->runs)
        return error_set_hint(error, "Stop ttorch-router, and run this command again.",
                              "the router is running, and systemd has not started it");
    return OK;
}

static status remove_files(const struct leaving *leaving, struct error *error) {
    static const char *const files[] = {ROUTER_ENV_FILE, ROUTER_SERVICE_FILE, ROUTER_STATE_FILE};
    const char *directory = leaving->directory;
    AS_ROOT_IF(leaving->is_for_root);
    for (unsigned i = 0; i < sizeof files / sizeof *files; i++)
        if (path_remove(STR_FORMAT("%s/%s", directory, files[i]), error) == FAILED ||
            path_remove(STR_FORMAT("%s/%s" FILE_TEMPORARY_SUFFIX, directory, files[i]), error) == FAILED)
            return FAILED;
    if (strcmp(directory, ROUTER_DEFAULT_DIRECTORY) == 0)
        (void)rmdir(directory);
    return OK;
}

static status remove_router(const struct leaving *leaving, struct error *error) {
    fflush(stdout);
    if (router_has_unit(given.file) && SERVICE_RUN(NULL, "disable", "--now", ROUTER_UNIT) != OK)
        return error_set(error, "could not stop " ROUTER_UNIT);
    if (remove_files(leaving, error) == FAILED)
        return FAILED;
    AS_NAMED(given.file);
    return path_remove(given.file, error);
}

static int run(void) {
    struct leaving leaving = {.directory = ROUTER_DEFAULT_DIRECTORY};
    struct error error;
    host_make_absolute(&given.file);
    if (find_router(&leaving, &error) == FAILED)
        return cli_failed(&error);
    printf("This removes the router from this host: %s, and its files in %s.\n", given.file, leaving.directory);
    if (leaving.runs)
        printf("All connections through the router end.\n");
    if (!given.yes && !cli_confirmed())
        return EXIT_FAILED;
    if (remove_router(&leaving, &error) == FAILED)
        return cli_failed(&error);
    printf("The router is removed. If no other host uses its token, run \"ttorch router remove %s\" on a member.\n",
           leaving.token.name[0] != '\0' ? leaving.token.name : "NAME");
    return EXIT_DONE;
}

const struct program verb_leave = {
    .name = "ttorch leave",
    .synonyms = "unjoin",
    .summary = "Remove the router from this host.",
    .details = "Undoes \"ttorch join\" on an application's host: stops the router, which ends its connections, and "
               "deletes its settings and its published files. To remove a member, use \"ttorch member remove\".",
    .options = options,
    .run = run,
};
