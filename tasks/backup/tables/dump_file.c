#include "tasks/backup/tables/dump_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/named.h"
#include "base/path.h"
#include "base/str.h"

static status tell_failure(const char *path, int cause, struct error *error) {
    const char *hint = cause == EACCES && privilege_has_root() ? "Name a file in a directory of root's." : "";
    return error_set_hint(error, hint, "could not write \"%s\": %s", path, strerror(cause));
}

/* A new name in /tmp is safe, because the dump never opens it. */
static bool is_safe(const char *path, bool *ret_is_new) {
    struct stat info;
    AS_ROOT;
    *ret_is_new = lstat(path, &info) != 0 && errno == ENOENT;
    return named_is_safe(*ret_is_new ? STR_FORMAT("%s/.", dirname(STR_FORMAT("%s", path))) : path);
}

/* stat comes before realpath, because only stat obeys fs.protected_symlinks. */
status dump_file_check(struct dump_file *ret_file, const char *path, struct error *error) {
    struct dump_file file = {.fd = -1};
    char directory[PATH_MAX];
    bool is_new;
    file.is_roots = is_safe(path, &is_new);
    AS_ROOT_IF(file.is_roots);
    errno = ENOENT;
    bool exists = !is_new && stat(path, &file.before) == 0;
    if (!exists && (errno != ENOENT || *path == '\0' || path[strlen(path) - 1] == '/'))
        return tell_failure(path, errno, error);
    if (S_ISDIR(file.before.st_mode))
        return tell_failure(path, EISDIR, error);
    if (S_ISBLK(file.before.st_mode))
        return error_set(error, "\"%s\" is a disk; --into takes a file", path);
    file.is_stream = exists && !S_ISREG(file.before.st_mode);
    file.has_data = S_ISREG(file.before.st_mode) && file.before.st_size > 0;
    if (!exists || file.is_stream || realpath(path, file.path) == NULL)
        STR_SET(file.path, "%s", path);
    file.is_roots = file.is_roots && is_safe(file.path, &is_new); /* /dev/stdout can lead anywhere */
    STR_SET(directory, "%s", file.path);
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
    AS_ROOT_IF(file->is_roots);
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
    AS_ROOT_IF(file->is_roots);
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
    AS_ROOT_IF(file->is_roots);
    close(file->fd);
    file->fd = -1;
    if (!file->is_stream)
        unlink(file->temporary);
}
