#include "base/mounted.h"

#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/str.h"

/* Finds a mount point below `directory`, or else exactly there. */
static bool find_mount(const char *table, const char *directory, bool is_below, const char *except, char *ret_mount) {
    char real[PATH_MAX], line[4 * PATH_MAX];
    struct mntent entry;
    bool is_found = false;
    FILE *mounts = realpath(directory, real) != NULL ? setmntent(table, "re") : NULL;
    if (mounts == NULL)
        return false;
    size_t length = strlen(real);
    while (!is_found && getmntent_r(mounts, &entry, line, sizeof line) != NULL) {
        is_found = strncmp(entry.mnt_dir, real, length) == 0 && entry.mnt_dir[length] == (is_below ? '/' : '\0') &&
                   (except == NULL || strcmp(entry.mnt_dir + length + 1, except) != 0);
        str_print(ret_mount, PATH_MAX, "%s", entry.mnt_dir);
    }
    endmntent(mounts);
    return is_found;
}

bool mounted_find_below(const char *table, const char *directory, const char *except, char ret_mount[static PATH_MAX]) {
    return find_mount(table, directory, true, except, ret_mount);
}

bool mounted_is_point(const char *table, const char *directory) {
    return find_mount(table, directory, false, NULL, (char[PATH_MAX]){""});
}
