#include "pgctl/repair/fetched_wal.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "model/restore.h"
#include "pgctl/host/datadir.h"

void fetched_wal_path(char ret_path[PATH_MAX], const char *data_directory) {
    path_format(ret_path, PATH_MAX, "%s/" FETCHED_WAL, data_directory);
}

bool fetched_wal_waits(const char *data_directory) { return datadir_has(data_directory, FETCHED_WAL); }

status fetched_wal_take(const char *data_directory, struct error *error) {
    char path[PATH_MAX];
    status result = OK;
    fetched_wal_path(path, data_directory);
    DIR *directory = opendir(path);
    if (directory == NULL)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    for (const struct dirent *entry; result == OK && (entry = readdir(directory)) != NULL;) {
        const char *target = STR_FORMAT("../%s", entry->d_name);
        if (entry->d_name[0] != '.' && renameat(dirfd(directory), entry->d_name, dirfd(directory), target) != 0)
            result = error_set(error, "could not move %s/%s: %s", path, entry->d_name, strerror(errno));
    }
    closedir(directory);
    if (result == OK && rmdir(path) != 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    return result == OK ? file_sync_directory(path, error) : FAILED;
}
