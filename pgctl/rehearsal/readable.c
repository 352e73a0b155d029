#include "pgctl/rehearsal/readable.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/directory.h"
#include "base/str.h"
#include "pgctl/state/internal.h"
#include "postgres/files/names.h"

bool is_settings_file(const char *name) {
    return STR_IS_ONE_OF(name, PG_CONF, PG_AUTO_CONF, PG_HBA_CONF, PG_IDENT_CONF);
}

/* The owner can change the mode himself; any other file only root can give to PostgreSQL's user. */
static void tell(struct pgctl *pgctl, const char *name, const struct stat *at) {
    const struct passwd *user = getpwuid(geteuid());
    const char *path = STR_FORMAT("%.80s/%.36s", pgctl->config->postgresql.data_directory, name);
    const char *owner = user != NULL ? user->pw_name : "postgres";
    const char *remedy = at->st_uid == geteuid() ? STR_FORMAT("chmod u+rwX %s", SHELL_WORD(path))
                                                 : STR_FORMAT("chown %s %s", owner, SHELL_WORD(path));
    problem_add(&pgctl->rehearsal.found, "unreadable", PROBLEM_CRITICAL, remedy, "PostgreSQL cannot read %s: %s", path,
                is_settings_file(name) ? "it will not start again" : "no member can be cloned from here");
}

/* Reports only one unreadable file. The operator who repairs it will see the others in the same place. */
void readable_check(struct pgctl *pgctl) {
    struct stat at, worst = {0};
    char name[NAME_MAX + 1] = "";
    DIRECTORY_FOREACH(entry, pgctl->config->postgresql.data_directory) {
        bool is_worse = name[0] == '\0' || (is_settings_file(entry.name) && !is_settings_file(name));
        if (is_worse && faccessat(AT_FDCWD, entry.path, R_OK, AT_EACCESS) != 0 && errno == EACCES &&
            stat(entry.path, &at) == 0 && (S_ISREG(at.st_mode) || S_ISDIR(at.st_mode))) {
            snprintf(name, sizeof name, "%s", entry.name);
            worst = at;
        }
    }
    if (name[0] != '\0')
        tell(pgctl, name, &worst);
    pgctl->rehearsal.next(pgctl);
}
