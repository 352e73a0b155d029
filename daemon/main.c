#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/program.h"
#include "base/version.h"
#include "config/config.h"
#include "daemon/check.h"
#include "daemon/daemon.h"
#include "daemon/former.h"
#include "daemon/last_good.h"
#include "daemon/libraries.h"
#include "daemon/memory.h"
#include "model/topology.h"

static struct {
    const char *config;
    bool check, version;
} given = {.config = CONFIG_DEFAULT_FILE};

static const struct option options[] = {
    {"--config", OPTION_TEXT, "FILE", "settings file of this member", &given.config, .likely = true},
    {"--check", OPTION_FLAG, NULL, "check the settings file and this machine, and exit", &given.check},
    {"--version", OPTION_FLAG, NULL, "print the version of this program", &given.version},
    {0}};

static void complain(void *user, const char *line, const char *hint) {
    (void)user;
    fprintf(stderr, "%s\n", line);
    if (hint[0] != '\0')
        fprintf(stderr, "hint: %s\n", hint);
}

static void ignore(void *user, const char *line, const char *hint) { (void)user, (void)line, (void)hint; }

/* PostgreSQL's programs fail in a working directory that their user cannot enter, such as /root after "sudo -u
 * postgres". */
static void leave_directory(void) {
    if (geteuid() != 0 && access(".", X_OK) == 0)
        return;
    char *whole = realpath(given.config, NULL); /* kept until the end */
    if (whole != NULL && chdir("/") == 0)
        given.config = whole;
}

/* As root: becomes the user who will run ttorchd. Who that is can be read from a file with mistakes, too. */
static status become_user(struct config *config) {
    struct error error;
    leave_directory();
    (void)!config_load_for_client(config, given.config, ignore, NULL);
    if (check_as_user(config, &error) == OK)
        return OK;
    fprintf(stderr, "ttorchd: %s\n", error.text);
    return FAILED;
}

static int check(struct config *config) {
    if (become_user(config) != OK || config_load(config, given.config, complain, NULL) != OK ||
        check_machine(config) != OK)
        return 1;
    printf("%s: valid, for user %s\n", given.config, check_user_name());
    return 0;
}

static int run(void) {
    if (given.version) {
        printf("ttorchd %s, protocol %d\n%s\n", ttorch_version, PROTOCOL_VERSION, libraries_text());
        return 0;
    }
    signal(SIGPIPE, SIG_IGN); /* a connection that breaks is an error to handle, not a signal to die of */
    struct config *config = calloc(1, sizeof *config);
    if (config != NULL && !given.check && config_load(config, given.config, complain, NULL) == OK &&
        (!former_set_files_aside(config) || config_load(config, given.config, ignore, NULL) == OK))
        return daemon_run(config, false);
    if (config != NULL && !given.check && last_good_load(config, given.config) == OK)
        return daemon_run(config, true);
    int exit_status = config != NULL && given.check ? check(config) : EX_CONFIG; /* systemd does not try again then */
    free(config);
    return exit_status;
}

static const struct program ttorchd = {
    .name = "ttorchd",
    .summary = "Manage the PostgreSQL of one cluster member, and choose the primary together with the other members.",
    .details = "Signals: SIGTERM hands over to another member, stops PostgreSQL and exits. SIGUSR1 exits, and leaves "
               "PostgreSQL to ttorch-guard; on the primary's host, the next ttorchd has 10 s to start. SIGHUP reloads "
               "the settings file.\n\nExit codes of --check: 0 valid, 1 mistakes found, 2 invalid command line",
    .options = options,
    .run = run,
};

int main(int argc, char **argv) {
    (void)argc;
    environment_clean();
    memory_begin();
    return program_run(&ttorchd, argv);
}
