#include "base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "base/checksum.h"
#include "base/disk_reserve.h"
#include "base/panic.h"
#include "base/privilege.h"
#include "base/spare_files.h"

#define ANYBODY   ((uid_t)-1)
#define ANY_GROUP ((gid_t)-1)

#define READ_AHEAD 1024 /* bytes beyond the expected end of a file */

static status failed(struct error *error, const char *path) {
    const char *hint = errno == EACCES && privilege_is_dropped() ? PRIVILEGE_HINT : "";
    return error_set_hint(error, hint, "%s: %s", path, strerror(errno));
}

/* ---- reading ---- */

bool file_exists(const char *path) { return access(path, F_OK) == 0; }

bool file_is_locked(const char *path) {
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

/* The size is only a first guess: pipes and the files of /proc have none, and a file can grow. */
static char *read_all(int fd, size_t *ret_bytes) {
    struct stat found;
    if (fstat(fd, &found) != 0)
        return NULL;
    char *text = NULL;
    size_t length = 0, guess = (size_t)found.st_size;
    while (guess <= FILE_TEXT_MAX) {
        char *larger = realloc(text, guess + READ_AHEAD);
        if (larger == NULL)
            break;
        text = larger;
        ssize_t got = read(fd, text + length, guess + READ_AHEAD - length);
        if (got == 0) {
            text[length] = '\0';
            *ret_bytes = length;
            return text;
        }
        if (got < 0 && errno != EINTR)
            break;
        length += got > 0 ? (size_t)got : 0;
        guess = length > guess ? length : guess;
    }
    free(text);
    if (guess > FILE_TEXT_MAX)
        errno = EFBIG;
    return NULL;
}

char *file_read_and_close(int fd, size_t *ret_bytes) {
    if (fd < 0)
        return NULL;
    char *text = read_all(fd, ret_bytes);
    close(fd);
    return text;
}

char *file_read_counted(const char *path, size_t *ret_bytes) {
    return file_read_and_close(open(path, O_RDONLY | O_CLOEXEC), ret_bytes);
}

char *file_read(const char *path) {
    size_t bytes;
    return file_read_counted(path, &bytes);
}

/* ---- writing ---- */

static void temporary_path(char ret_path[PATH_MAX], const char *path) {
    snprintf(ret_path, PATH_MAX, "%s" FILE_TEMPORARY_SUFFIX, path);
}

static bool write_all(int fd, const char *text) {
    for (size_t left = strlen(text); left > 0;) {
        ssize_t written = write(fd, text, left);
        if (written < 0 && errno == EINTR)
            continue;
        if (written < 0)
            return false;
        text += written;
        left -= (size_t)written;
    }
    return true;
}

/* The owner first: giving a file away may take bits of its mode. A file of root's becomes the user's if root's command
 * replaces it with that user's rights. */
static bool set_access(int fd, const struct file_options *options) {
    bool given = options->uid != ANYBODY || options->gid != ANY_GROUP;
    bool has_owner =
        !given || fchown(fd, options->uid, options->gid) == 0 || (errno == EPERM && privilege_is_dropped());
    return has_owner && fchmod(fd, options->mode) == 0;
}

static status give_up(const char *path, int fd, struct error *error) {
    char temporary[PATH_MAX];
    failed(error, path);
    temporary_path(temporary, path);
    if (fd >= 0) {
        close(fd);
        unlink(temporary);
    }
    return FAILED;
}

/* `*fd` is that of an earlier attempt, or -1. The caller closes the new one, also after a failure. */
static bool write_temporary(const char *temporary, const char *text, const struct file_options *options, int *fd) {
    if (*fd >= 0)
        close(*fd);
    (void)unlink(temporary); /* a crash may have left one, or somebody else who may write here have put one */
    *fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    return *fd >= 0 && write_all(*fd, text) && set_access(*fd, options);
}

/* The former content can be a secret, so it must be gone from the disk before others may read the file. */
static bool write_spare(const char *temporary, const char *text, const struct file_options *options, int *fd) {
    int spare = spare_files_take(temporary, strlen(text), options->mode == 0600);
    if (spare < 0)
        return false;
    if (*fd >= 0)
        close(*fd);
    *fd = spare;
    return write_all(*fd, text) && ftruncate(*fd, (off_t)strlen(text)) == 0 && fsync(*fd) == 0 &&
           set_access(*fd, options);
}

/* A file that is written all the time would use the reserves up. */
static bool write_on_full_disk(const char *path, const char *temporary, const char *text,
                               const struct file_options *options, int *fd) {
    if (errno != ENOSPC || options->no_fsync)
        return false;
    if (write_spare(temporary, text, options, fd)) {
        spare_files_recycle(path);
        return true;
    }
    bool has_room = disk_reserve_rescue(path, strlen(text));
    errno = ENOSPC;
    return has_room && write_temporary(temporary, text, options, fd);
}

status file_begin(struct file_change *ret_change, const char *path, const char *text,
                  const struct file_options *options, struct error *error) {
    char temporary[PATH_MAX];
    temporary_path(temporary, path);
    int fd = -1;
    if (!write_temporary(temporary, text, options, &fd) && !write_on_full_disk(path, temporary, text, options, &fd))
        return give_up(path, fd, error);
    if (!options->no_fsync)
        (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE); /* not every filesystem can; fsync says what fails */
    *ret_change = (struct file_change){.path = path, .fd = fd, .no_fsync = options->no_fsync};
    return OK;
}

status file_finish(struct file_change *change, struct error *error) {
    char temporary[PATH_MAX];
    temporary_path(temporary, change->path);
    if ((!change->no_fsync && fsync(change->fd) != 0) || rename(temporary, change->path) != 0)
        return give_up(change->path, change->fd, error);
    close(change->fd);
    return OK;
}

static status open_and_sync(const char *path, int flags, struct error *error) {
    auto_close int fd = open(path, flags | O_CLOEXEC, 0600);
    if (fd < 0)
        return failed(error, path);
    return fsync(fd) == 0 ? OK : failed(error, path);
}

status directory_sync(const char *path, struct error *error) {
    return open_and_sync(path, O_RDONLY | O_DIRECTORY, error);
}

status file_sync_directory(const char *path, struct error *error) {
    char copy[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", path);
    return directory_sync(dirname(copy), error);
}

struct file_options file_options_of(const char *path) {
    struct stat at;
    if (stat(path, &at) != 0)
        return (struct file_options){.mode = 0600, .uid = (uid_t)-1, .gid = (gid_t)-1};
    return (struct file_options){.mode = at.st_mode & 07777, .uid = at.st_uid, .gid = at.st_gid};
}

status file_replace(const char *path, const struct file_options *options, const char *text, struct error *error) {
    struct file_change change;
    if (file_begin(&change, path, text, options, error) == FAILED || file_finish(&change, error) == FAILED)
        return FAILED;
    return file_sync_directory(path, error);
}

status file_write(const char *path, mode_t mode, const char *text, struct error *error) {
    const struct file_options options = {.mode = mode, .uid = ANYBODY, .gid = ANY_GROUP};
    return file_replace(path, &options, text, error);
}

status file_touch(const char *path, struct error *error) {
    if (open_and_sync(path, O_WRONLY | O_CREAT, error) == OK)
        return file_sync_directory(path, error);
    return errno == ENOSPC && !file_exists(path) ? file_write(path, 0600, "", error) : FAILED;
}

/* ---- with a checksum ---- */

#define CHECK "check %08" PRIx32 "\n"

static int checked_text(char *buffer, size_t size, const char *text, size_t length) {
    return snprintf(buffer, size, "%.*s" CHECK, (int)length, text, crc32_update(0, (const uint8_t *)text, length));
}

status file_write_checked(const char *path, mode_t mode, const char *text, struct error *error) {
    char checked[FILE_CHECKED_MAX + 32];
    size_t length = strlen(text);
    require(length <= FILE_CHECKED_MAX);
    checked_text(checked, sizeof checked, text, length);
    return file_write(path, mode, checked, error);
}

status file_read_checked(char **ret_text, const char *path, struct error *error) {
    char expected[FILE_CHECKED_MAX + 32] = "";
    char *text = file_read(path);
    if (text == NULL && errno == ENOENT) {
        *ret_text = NULL;
        return OK;
    }
    if (text == NULL)
        return failed(error, path);
    char *check = strstr(text, "check ");
    size_t length = check != NULL ? (size_t)(check - text) : 0;
    if (length > 0 && length <= FILE_CHECKED_MAX)
        checked_text(expected, sizeof expected, text, length);
    if (length == 0 || strcmp(text, expected) != 0) {
        free(text);
        return error_set(error, "%s has a wrong checksum", path);
    }
    *check = '\0';
    *ret_text = text;
    return OK;
}
