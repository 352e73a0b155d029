#include "postgres/files/wal_pages.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* XLogLongPageHeaderData. Pages other than the first one have only the fields up to `position`. */
struct header {
    uint16_t magic, flags;
    uint32_t timeline;
    uint64_t position;
    uint32_t rest_length, padding;
    uint64_t system_identifier;
    uint32_t segment_size, page_size;
};

static bool read_header(int fd, off_t offset, struct header *ret_header) {
    return pread(fd, ret_header, sizeof *ret_header, offset) == (ssize_t)sizeof *ret_header;
}

off_t wal_pages_measure(int fd) {
    struct header first, page;
    struct stat file;
    if (fstat(fd, &file) != 0 || !read_header(fd, 0, &first) || first.segment_size != file.st_size ||
        first.page_size == 0)
        return 0;
    off_t written = 1, most = first.segment_size / first.page_size;
    while (written < most) {
        off_t middle = (written + most) / 2, offset = middle * first.page_size;
        if (!read_header(fd, offset, &page))
            return 0;
        if (page.magic == first.magic && page.position == first.position + (uint64_t)offset)
            written = middle + 1;
        else
            most = middle;
    }
    return written * first.page_size;
}

static bool clear_from(int fd, off_t offset) {
    static const char zeros[65536];
    char bytes[sizeof zeros];
    bool has_written = false;
    ssize_t length;
    for (; (length = pread(fd, bytes, sizeof bytes, offset)) > 0; offset += length) {
        if (memcmp(bytes, zeros, (size_t)length) == 0)
            continue;
        has_written = true;
        if (pwrite(fd, zeros, (size_t)length, offset) != length)
            return false;
    }
    return length == 0 && (!has_written || fdatasync(fd) == 0);
}

status wal_pages_clear_rest(const char *path, struct error *error) {
    int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    off_t written = wal_pages_measure(fd);
    status result = written == 0 || clear_from(fd, written) ? OK : error_set(error, "%s: %s", path, strerror(errno));
    close(fd);
    return result;
}
