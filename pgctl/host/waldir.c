#include "pgctl/host/waldir.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/disk_reserve.h"
#include "base/mounted.h"
#include "base/path.h"
#include "base/str.h"
#include "pgctl/host/datadir.h"
#include "postgres/files/wal_names.h"

#define OURS "ttorch-"

/* Where the link pg_wal leads; false if it is a plain directory, or leads nowhere. */
static bool wal_link(char *ret_path, const char *data_directory) {
    const char *link = STR_FORMAT("%s/pg_wal", data_directory);
    struct stat at;
    return lstat(link, &at) == 0 && S_ISLNK(at.st_mode) && realpath(link, ret_path) != NULL;
}

bool waldir_of_clone(char *ret_path, struct paths *chosen, const char *current, const char *member, uint32_t data_id) {
    char wal[PATH_MAX], rest[PATH_MAX];
    if (!wal_link(wal, current) || place_is_inside(wal, current, rest)) /* it would be removed with the old data */
        return false;
    if (place_is_ours(wal))
        *strrchr(wal, '/') = '\0';
    return place_choose(ret_path, chosen, wal, member, data_id);
}

static bool is_of_postgresql(const char *name) { return wal_is_known_entry(name) || strcmp(name, RESERVE_IN_WAL) == 0; }

static bool wal_mount(char *ret_path, const char *data_directory) {
    return mounted_find_below(MOUNTED_TABLE, data_directory, NULL, ret_path) &&
           strcmp(strrchr(ret_path, '/'), "/pg_wal") == 0;
}

bool waldir_is_shared(const char *data_directory, char *ret_other) {
    char wal[PATH_MAX];
    bool is_link = wal_link(wal, data_directory);
    if (!is_link && !wal_mount(wal, data_directory))
        return false;
    DIRECTORY_FOREACH(entry, wal) {
        str_print(ret_other, PATH_MAX, "%s", entry.path);
        bool is_harmless = !is_link && strcmp(entry.name, "lost+found") == 0 && datadir_is_gone(entry.path);
        if (!is_of_postgresql(entry.name) && !is_harmless)
            return true;
    }
    return false;
}

/* An administrator's directory stays, as ttorch may not be able to make it again, and so do the administrator's files
 * in it. PostgreSQL's go into a directory that can be removed. */
static void set_content_aside(const char *wal, char *ret_path) {
    path_format(ret_path, PATH_MAX, "%s/" OURS "old", wal);
    if (mkdir(ret_path, 0700) != 0 && access(ret_path, W_OK) != 0)
        return;
    DIRECTORY_FOREACH(entry, wal) {
        if (is_of_postgresql(entry.name))
            (void)rename(entry.path,
                         STR_FORMAT("%s/%s", ret_path, entry.name)); /* else it is seen that the disk has less room */
    }
}

void waldir_set_content_aside(struct paths *paths, const char *data_directory) {
    char aside[PATH_MAX];
    set_content_aside(STR_FORMAT("%s/pg_wal", data_directory), aside);
    paths_add(paths, aside);
}

void waldir_of_leftover(struct paths *paths, const char *leftover, const char *current) {
    char wal[PATH_MAX], used[PATH_MAX], aside[PATH_MAX], other[PATH_MAX];
    if (!wal_link(wal, leftover) || (wal_link(used, current) && strcmp(used, wal) == 0) ||
        paths->count == sizeof paths->list / sizeof *paths->list)
        return;
    bool goes_whole = place_is_ours(wal) && !waldir_is_shared(leftover, other);
    if (!goes_whole)
        set_content_aside(wal, aside);
    paths_add(paths, goes_whole ? wal : aside);
}
