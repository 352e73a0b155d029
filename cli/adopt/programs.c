#include "cli/adopt/programs.h"

#include <errno.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/platform/layout.h"
#include "base/platform/packages.h"
#include "base/privilege.h"
#include "cli/adopt/running.h"

status programs_check_user(struct error *error) {
    if (!privilege_has_root() || getpwnam(LAYOUT_USER) != NULL)
        return OK;
    (void)error_set(error, "the user " LAYOUT_USER ", who runs ttorchd, does not exist");
    return error_hint(error, "Create it, and repeat this command: %s", packages_add_user().text);
}

status programs_check(const char *programs, struct error *error) {
    static const char *const names[] = {LAYOUT_PROGRAMS};
    if (programs_check_user(error) == FAILED)
        return FAILED;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *path = STR_FORMAT("%s/%s", programs, names[i]);
        if (access(path, X_OK) == 0)
            continue;
        if (errno != ENOENT)
            return error_set_hint(error, "Install PostgreSQL where that user can reach it.",
                                  "the user who runs ttorchd cannot run %s: %s", path, strerror(errno));
        (void)error_set(error, "%s is missing, which ttorchd needs", path);
        return error_hint(error, "Install all of PostgreSQL's programs: %s",
                          packages_complete_server(layout_ask_major(programs), programs).text);
    }
    return OK;
}

static status refuse_none(unsigned major, struct error *error) {
    if (major == 0)
        (void)error_set(error, "no PostgreSQL server is installed in " LAYOUT_SEARCHED);
    else
        (void)error_set(error, "the cluster uses PostgreSQL %u, which is not installed here", major);
    return error_hint(error, "Name the directory of its initdb with --bin-directory, or install it: %s",
                      packages_install_server(major).text);
}

static status refuse_given(const char *given, struct error *error) {
    if (access(STR_FORMAT("%s/postgres", given), X_OK) != 0 && errno == EACCES &&
        programs_check(given, error) == FAILED)
        return FAILED;
    (void)error_set(error, "--bin-directory: %s has no PostgreSQL server that runs", given);
    if (file_exists(STR_FORMAT("%s/bin/postgres", given)))
        return error_hint(error, "Use --bin-directory %s/bin.", given);
    return error_hint(error, "Name the directory that has postgres and initdb, or omit the option.");
}

status programs_choose(char ret_programs[static PATH_MAX_LENGTH + 1], const char *given, const char *usual,
                       unsigned major, struct error *error) {
    const char *named = given != NULL ? given : usual;
    unsigned found = named != NULL ? layout_ask_major(named) : 0;
    if (given != NULL && found == 0)
        return refuse_given(given, error);
    if (given != NULL && major != 0 && found != major)
        return error_set(error, "--bin-directory: %s has PostgreSQL %u, but the cluster uses PostgreSQL %u", given,
                         found, major);
    if (found != 0 && (major == 0 || found == major))
        str_print(ret_programs, PATH_MAX_LENGTH + 1, "%s", named);
    else if ((found = layout_find_programs(major, ret_programs, PATH_MAX_LENGTH + 1)) == 0)
        return refuse_none(major, error);
    if (layout_supports(found))
        return programs_check(ret_programs, error);
    (void)error_set(error, "%s has PostgreSQL %u, which is not supported", ret_programs, found);
    return error_hint(error, "Use PostgreSQL %d to %d; --bin-directory names its programs.", LAYOUT_OLDEST_MAJOR,
                      LAYOUT_NEWEST_MAJOR);
}

/* ---- the data directory ---- */

static void cut_last_name(char *path) {
    char *slash = strrchr(path, '/');
    slash[slash == path] = '\0';
}

/* host_start creates a missing parent, and gives the user the home of the layout. */
status programs_check_place(const char *data_directory, const char *programs, struct error *error) {
    struct stat own, above;
    char *parent = STR_FORMAT("%s", data_directory), *grandparent = STR_FORMAT("%s", data_directory);
    cut_last_name(parent);
    cut_last_name(grandparent);
    cut_last_name(grandparent);
    bool exists = stat(data_directory, &own) == 0, has_parent = stat(parent, &above) == 0;
    bool gets_parent = has_parent ? privilege_has_root() && strcmp(parent, layout_home(programs)) == 0
                                  : access(grandparent, privilege_has_root() ? X_OK : W_OK | X_OK) == 0;
    if (running_is_up(data_directory))
        return error_set_hint(error, "To take it over, name that directory with --adopt instead.",
                              "--data-directory: a PostgreSQL is running in %s", data_directory);
    if (exists && own.st_dev != above.st_dev)
        return error_set_hint(error, "Name a directory below it.",
                              "--data-directory: %s is a mount point, which ttorch could not replace by a clone",
                              data_directory);
    if (exists && layout_read_major(data_directory) == 0 &&
        (!S_ISDIR(own.st_mode) || directory_has_entries(data_directory)))
        return error_set_hint(error, "Name a new or an empty directory.",
                              "--data-directory: %s exists, and is not a data directory of PostgreSQL", data_directory);
    if (gets_parent || access(parent, W_OK | X_OK) == 0)
        return OK;
    (void)error_set(error, "--data-directory: the user who runs ttorchd cannot write to %s, where it creates clones",
                    parent);
    return error_hint(error, "Name a directory below one of its own, which this creates: install -d -o " LAYOUT_USER
                             " DIRECTORY");
}
