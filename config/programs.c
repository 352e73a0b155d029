#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/platform/layout.h"
#include "config/settings.h"

bool programs_find(const char *data_directory, char *ret_directory, size_t size) {
    unsigned major = layout_read_major(data_directory);
    return layout_find_programs(major, ret_directory, size) != 0 ||
           (major != 0 && layout_find_programs(0, ret_directory, size) != 0);
}

status programs_check_owner(const char *directory, struct error *error) {
    char path[PATH_MAX_LENGTH + 16];
    struct stat at;
    if (geteuid() != 0)
        return OK;
    snprintf(path, sizeof path, "%s/postgres", directory);
    for (char *end = path + strlen(path); end != NULL && end != path; end = strrchr(path, '/')) {
        *end = '\0';
        if (stat(path, &at) != 0 || at.st_uid != 0 || (at.st_mode & 0022) != 0)
            return error_set(error,
                             "users other than root can replace PostgreSQL's programs: %.200s must belong to root, and "
                             "only root may write to it",
                             path);
    }
    return OK;
}
