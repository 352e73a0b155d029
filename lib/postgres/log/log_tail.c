#include "postgres/log/log_tail.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/str.h"

/* With a log_filename such as "%a.log", the collector returns to a file that has last week's lines. */
static bool is_created_since(const struct statx *file, const struct timespec *since) {
    const struct statx_timestamp *created = &file->stx_btime;
    return (file->stx_mask & STATX_BTIME) != 0 &&
           (created->tv_sec != since->tv_sec ? created->tv_sec > since->tv_sec : created->tv_nsec >= since->tv_nsec);
}

/* Returns where the lines begin that are new since the last look. */
static off_t find_start(const struct log_tail *tail, const char *path, const struct statx *file) {
    off_t size = (off_t)file->stx_size;
    if (tail->path[0] == '\0')
        return size;
    if (strcmp(tail->path, path) != 0 || tail->inode != file->stx_ino)
        return is_created_since(file, &tail->written_at) ? 0 : size;
    if (tail->at <= size)
        return tail->at;
    return size <= LOG_TAIL_MOST ? 0 : size; /* it was emptied, or ttorchd has cut off its older half */
}

/* Returns where to continue. A crash or logrotate's copytruncate can leave zeros in a log. */
static off_t read_part(int fd, const char *path, off_t start, off_t end, log_reader *reader, void *user) {
    size_t wanted = end - start < LOG_TAIL_MOST ? (size_t)(end - start) : LOG_TAIL_MOST;
    char *text = wanted > 0 ? malloc(wanted + 1) : NULL;
    ssize_t length = text != NULL ? pread(fd, text, wanted, start) : 0;
    if (length > 0) {
        for (char *zero = text; (zero = memchr(zero, '\0', (size_t)(text + length - zero))) != NULL;)
            *zero = '\n';
        text[length] = '\0';
        start += (off_t)reader(user, path, text);
    }
    free(text);
    return wanted == LOG_TAIL_MOST ? end : start;
}

static bool read_file(struct log_tail *tail, const char *path, log_reader *reader, void *user) {
    struct statx file;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_known = statx(fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_BTIME, &file) == 0;
    if (is_known) {
        tail->at = read_part(fd, path, find_start(tail, path, &file), (off_t)file.stx_size, reader, user);
        tail->inode = file.stx_ino;
        tail->written_at = (struct timespec){.tv_sec = file.stx_mtime.tv_sec, .tv_nsec = file.stx_mtime.tv_nsec};
        STR_SET(tail->path, "%s", path);
    }
    close(fd);
    return is_known;
}

bool log_tail_read(struct log_tail *tail, const char *path, log_reader *reader, void *user) {
    struct log_tail former = *tail;
    if (former.path[0] != '\0' && strcmp(former.path, path) != 0)
        (void)read_file(&former, tail->path, reader, user); /* it can be gone */
    return read_file(tail, path, reader, user);
}
