#include "pgctl/wal_digest.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "net/token.h"
#include "pgctl/datadir.h"

#define PART_MAX (4u << 20)

/* The bytes that the digest covers: `head` from the beginning of the segment, and `tail` from `tail_at` on. */
struct extent {
    uint64_t segment, head, tail_at, tail;
};

static struct extent find_extent(uint64_t lsn, uint64_t segment_size) {
    uint64_t segment = (lsn - 1) / segment_size, length = lsn - segment * segment_size;
    uint64_t head = length < PART_MAX ? length : PART_MAX, tail = length - head < PART_MAX ? length - head : PART_MAX;
    return (struct extent){segment, head, length - tail, tail};
}

void wal_digest_sql(char ret_sql[WAL_DIGEST_SQL_MAX], uint64_t lsn, uint64_t segment_size) {
    struct extent extent = find_extent(lsn, segment_size);
    uint64_t in_name = ((uint64_t)1 << 32) / segment_size;
    snprintf(ret_sql, WAL_DIGEST_SQL_MAX,
             "SELECT concat('digest ', encode(sha256(pg_read_binary_file(file, 0, %" PRIu64 ", true) || "
             "pg_read_binary_file(file, %" PRIu64 ", %" PRIu64 ", true)), 'hex')) "
             "FROM (SELECT 'pg_wal/' || max(name COLLATE \"C\") AS file FROM pg_ls_dir('pg_wal', false, false) name "
             "WHERE name ~ '^[0-9A-F]{8}%08" PRIX64 "%08" PRIX64 "$') newest",
             extent.head, extent.tail_at, extent.tail, extent.segment / in_name, extent.segment % in_name);
}

/* `ret_fd` is -1 if there is no such segment. */
static status open_segment(int *ret_fd, const char *data_directory, uint64_t segment, uint64_t segment_size,
                           struct error *error) {
    char path[PATH_MAX];
    struct wal_files files = {.segment_size = segment_size};
    const struct dirent *entry;
    uint32_t timeline;
    uint64_t number;
    snprintf(path, sizeof path, "%s/pg_wal", data_directory);
    DIR *directory = opendir(path);
    if (directory == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    while ((entry = readdir(directory)) != NULL)
        if (wal_is_segment(entry->d_name, segment_size, &timeline, &number) && number == segment &&
            timeline > files.timeline)
            files.timeline = timeline;
    closedir(directory);
    wal_segment_path(path, data_directory, &files, segment * segment_size);
    *ret_fd = open(path, O_RDONLY | O_CLOEXEC);
    return *ret_fd >= 0 || errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
}

static bool hash_extent(char ret_digest[WAL_DIGEST_TEXT], int fd, const struct extent *extent) {
    uint8_t hash[TOKEN_HASH_BYTES];
    char *bytes = malloc(extent->head + extent->tail);
    bool is_read = bytes != NULL && pread(fd, bytes, extent->head, 0) == (ssize_t)extent->head &&
                   pread(fd, bytes + extent->head, extent->tail, (off_t)extent->tail_at) == (ssize_t)extent->tail;
    if (is_read) {
        token_hash(bytes, extent->head + extent->tail, hash); /* SHA-256 */
        token_hash_write(hash, ret_digest);
    }
    free(bytes);
    return is_read;
}

status wal_digest_read(char ret_digest[WAL_DIGEST_TEXT], const char *data_directory, uint64_t lsn,
                       uint64_t segment_size, struct error *error) {
    struct extent extent = find_extent(lsn, segment_size);
    int fd = -1;
    if (open_segment(&fd, data_directory, extent.segment, segment_size, error) == FAILED)
        return FAILED;
    ret_digest[0] = '\0';
    if (fd < 0)
        return OK;
    bool is_read = hash_extent(ret_digest, fd, &extent);
    close(fd);
    return is_read ? OK : error_set(error, "could not read a WAL segment in %s", data_directory);
}
