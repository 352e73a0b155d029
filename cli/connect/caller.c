#include "cli/connect/caller.h"

#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/named.h"
#include "base/str.h"
#include "cli/common/cli.h"
#include "config/owner.h"

/* A user who can run one of these as root is root. Each other program can be a wrapper for this command. */
static bool is_shell(const char *program) {
    bool is_listed = STR_IS_ONE_OF(basename(program), "su", "tmux", "screen");
    for (const char *shell; (shell = getusershell()) != NULL;)
        is_listed |= strcmp(basename(shell), basename(program)) == 0;
    endusershell();
    return is_listed;
}

/* doas does not tell its command, so its shells count as wrappers. */
static status read_variables(uid_t *ret_caller, struct error *error) {
    const char *command = getenv("SUDO_COMMAND"), *id = getenv("SUDO_UID"), *name = getenv("DOAS_USER");
    const char *program = command != NULL ? STR_FORMAT("%.*s", (int)strcspn(command, " "), command) : "";
    const struct passwd *user = name != NULL ? getpwnam(name) : NULL;
    bool is_for_sudo = command != NULL && !is_shell(program);
    *ret_caller = user != NULL ? user->pw_uid : 0;
    if (is_for_sudo ? id == NULL || sscanf(id, "%u", ret_caller) != 1 || getpwuid(*ret_caller) == NULL
                    : name != NULL && user == NULL)
        return error_set(error, "psql must not run as root under sudo or doas, and their variables name no user");
    if (*ret_caller != 0 && !str_starts_with(basename(program), "ttorch"))
        fprintf(stderr,
                "ttorch: psql runs as user %u, who has used sudo or doas\n"
                "hint: To run it as root, unset SUDO_COMMAND and DOAS_USER in root's shell or script.\n",
                *ret_caller);
    return OK;
}

static status check_options(uid_t caller, struct error *error) {
    static const char hint[] = "Leave that option out, or run this command without sudo.";
    const char *file = cli_settings_file();
    bool has_file = cli_can_read_settings();
    cli_hide_complaints();
    if (cli_names_credentials())
        return error_set_hint(error, hint, "under sudo, psql takes no --token-file, --cert or --key");
    if (caller != privilege_usual_user() && has_file && named_inspect(file, caller).can_write)
        return error_set_hint(error, hint, "under sudo, --config must name a file that you cannot change");
    if ((has_file && config_become_owner(file, error) != OK) || privilege_leave_root(error) != OK)
        return FAILED;
    if (privilege_user() != privilege_usual_user() && !config_is_installed(file))
        return error_set_hint(error, hint, "under sudo, --config must not name another user's cluster");
    return OK;
}

status caller_find(uid_t *ret_caller, struct error *error) {
    *ret_caller = geteuid();
    if (*ret_caller != 0)
        return OK;
    if (read_variables(ret_caller, error) != OK)
        return FAILED;
    return *ret_caller != 0 ? check_options(*ret_caller, error) : OK;
}

void caller_prepare_psql(uid_t caller) {
    const struct passwd *user = getpwuid(geteuid());
    if (!privilege_has_root() || geteuid() == 0)
        return;
    if (geteuid() != caller)
        privilege_leave_terminal();
    setenv("USER", user != NULL ? user->pw_name : "", 1);
    setenv("LOGNAME", user != NULL ? user->pw_name : "", 1);
    if (access(".", X_OK) != 0)
        (void)!chdir("/"); /* that user cannot be in /root */
}
