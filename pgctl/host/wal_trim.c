#include "pgctl/host/wal_trim.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/str.h"
#include "model/delay/delay.h"
#include "pgctl/host/datadir.h"
#include "postgres/files/wal_pages.h"

#define WAL_PAGE 8192

static status zero_from(const char *path, uint64_t offset, uint64_t size, struct error *error) {
    static const char zeros[8 * WAL_PAGE];
    auto_close int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool is_written = fd >= 0;
    while (is_written && offset < size) {
        ssize_t length = pwrite(fd, zeros, size - offset < sizeof zeros ? size - offset : sizeof zeros, (off_t)offset);
        is_written = length > 0;
        offset += (uint64_t)length;
    }
    return is_written && fdatasync(fd) == 0 ? OK : error_set(error, "%s: %s", path, strerror(errno));
}

static status remove_file(const char *path, struct error *error) {
    return unlink(path) == 0 ? OK : error_set(error, "%s: %s", path, strerror(errno));
}

/* PostgreSQL follows the newest timeline that has a history file, and could then reach no other branch. An empty file
 * only stands for a number that was skipped. */
static status trim_file(const char *path, const char *name, uint64_t size, const struct wal_trim *trim,
                        struct error *error) {
    uint32_t timeline;
    uint64_t number = 0;
    struct stat at;
    bool is_history = wal_is_history(name, &timeline);
    if (!is_history && !wal_is_segment(name, size, &timeline, &number))
        return OK;
    uint64_t end = trim_find_end(trim->parts, trim->count, trim->replayed, timeline), start = number * size;
    if (is_history)
        return end == 0 && stat(path, &at) == 0 && at.st_size > 0 ? remove_file(path, error) : OK;
    end = trim->limit < end ? trim->limit : end;
    if (start >= end)
        return remove_file(path, error);
    return end - start < size ? zero_from(path, end - start, size, error) : OK;
}

status wal_trim(const char *data_directory, const struct wal_trim *trim, struct error *error) {
    const char *wal = STR_FORMAT("%s/pg_wal", data_directory);
    const struct dirent *entry;
    struct wal_files files;
    status result = OK;
    if (wal_files_find(&files, data_directory, error) == FAILED)
        return FAILED;
    auto_closedir DIR *directory = opendir(wal);
    if (directory == NULL)
        return error_set(error, "%s: %s", wal, strerror(errno));
    for (errno = 0; result == OK && (entry = readdir(directory)) != NULL; errno = 0)
        result = trim_file(STR_FORMAT("%s/%s", wal, entry->d_name), entry->d_name, files.segment_size, trim, error);
    if (result == OK && errno != 0)
        result = error_set(error, "%s: %s", wal, strerror(errno));
    return result == OK ? directory_sync(wal, error) : FAILED;
}

/* A segment that PostgreSQL has recycled has pages with earlier addresses. */
static uint64_t count_pages(const char *path, uint64_t start, uint64_t size) {
    struct wal_page_header page;
    uint64_t offset = 0;
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    while (fd >= 0 && offset < size && pread(fd, &page, sizeof page, (off_t)offset) == (ssize_t)sizeof page &&
           page.magic != 0 && page.position == start + offset)
        offset += WAL_PAGE;
    return offset / WAL_PAGE;
}

uint64_t wal_find_last_page(const char *data_directory) {
    const char *wal = STR_FORMAT("%s/pg_wal", data_directory);
    uint64_t size = wal_segment_size(data_directory), last = 0, number;
    uint32_t timeline;
    DIRECTORY_FOREACH(entry, wal) {
        if (size == 0 || !wal_is_segment(entry.name, size, &timeline, &number) || (number + 1) * size <= last)
            continue;
        uint64_t pages = count_pages(entry.path, number * size, size), page = number * size + (pages - 1) * WAL_PAGE;
        last = pages > 0 && page > last ? page : last;
    }
    return last;
}
