#include "backup/tables/dump_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/path.h"

static status tell_failure(const char *path, int cause, struct error *error) {
    return error_set(error, "could not write \"%s\": %s", path, strerror(cause));
}

/* stat comes before realpath, because only stat obeys fs.protected_symlinks. */
status dump_file_check(struct dump_file *ret_file, const char *path, struct error *error) {
    struct dump_file file = {.fd = -1};
    char directory[PATH_MAX];
    bool exists = stat(path, &file.before) == 0;
    if (!exists && (errno != ENOENT || *path == '\0' || path[strlen(path) - 1] == '/'))
        return tell_failure(path, errno, error);
    if (S_ISDIR(file.before.st_mode))
        return tell_failure(path, EISDIR, error);
    if (S_ISBLK(file.before.st_mode))
        return error_set(error, "\"%s\" is a disk; --into takes a file", path);
    file.is_stream = exists && !S_ISREG(file.before.st_mode);
    file.has_data = S_ISREG(file.before.st_mode) && file.before.st_size > 0;
    if (!exists || file.is_stream || realpath(path, file.path) == NULL)
        snprintf(file.path, sizeof file.path, "%s", path);
    snprintf(directory, sizeof directory, "%s", file.path);
    if ((exists && access(path, W_OK) != 0) || (!file.is_stream && access(dirname(directory), W_OK | X_OK) != 0))
        return tell_failure(path, errno, error);
    *ret_file = file;
    return OK;
}

static bool is_same(const struct stat *before, const struct stat *now) {
    return before->st_nlink != 0 && before->st_dev == now->st_dev && before->st_ino == now->st_ino &&
           (!S_ISREG(now->st_mode) || before->st_size == now->st_size);
}

status dump_file_begin(struct dump_file *file, struct error *error) {
    struct stat now;
    path_format(file->temporary, sizeof file->temporary, "%s.part-XXXXXX", file->path);
    file->fd = file->is_stream ? open(file->path, O_WRONLY | O_CLOEXEC) : mkostemp(file->temporary, O_CLOEXEC);
    if (file->fd < 0)
        return tell_failure(file->path, errno, error);
    if (file->is_stream && (fstat(file->fd, &now) != 0 || !is_same(&file->before, &now)))
        return error_set(error, "\"%s\" was replaced during the restore", file->path);
    return OK;
}

status dump_file_finish(struct dump_file *file, struct error *error) {
    struct stat now;
    if (!file->is_stream && fsync(file->fd) != 0) {
        int cause = errno;
        dump_file_cancel(file);
        return tell_failure(file->path, cause, error);
    }
    close(file->fd);
    file->fd = -1;
    if (file->is_stream)
        return OK;
    if (lstat(file->path, &now) == 0 && !is_same(&file->before, &now))
        error_set(error, "\"%s\" is not what it was when the restore began, so it was not replaced", file->path);
    else if (rename(file->temporary, file->path) != 0)
        (void)tell_failure(file->path, errno, error);
    else
        return OK;
    return error_hint(error, "The dump is in %s.", file->temporary);
}

void dump_file_cancel(struct dump_file *file) {
    if (file->fd < 0)
        return;
    close(file->fd);
    file->fd = -1;
    if (!file->is_stream)
        unlink(file->temporary);
}
