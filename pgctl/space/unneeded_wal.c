#include "pgctl/space/unneeded_wal.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/str.h"

#define NAME_LENGTH 24
#define AT_ONCE     32 /* the caller's loop waits meanwhile */

static bool read_start(const char *name, uint64_t segment_size, uint64_t *ret_lsn) {
    unsigned high, low;
    if (strlen(name) != NAME_LENGTH || strspn(name, "0123456789ABCDEF") != NAME_LENGTH ||
        sscanf(name + 8, "%8X%8X", &high, &low) != 2)
        return false;
    *ret_lsn = ((uint64_t)high << 32) + low * segment_size;
    return true;
}

/* The oldest go first, so that the remaining WAL has no gap. */
static uint64_t find_end(const char *wal_directory, uint64_t end, uint64_t segment_size) {
    uint64_t lsn;
    DIRECTORY_FOREACH(entry, wal_directory) {
        if (!read_start(entry.name, segment_size, &lsn) || lsn >= end)
            continue;
        if (!file_exists(STR_FORMAT("%s/archive_status/%s.ready", wal_directory, entry.name)))
            lsn += AT_ONCE * segment_size;
        end = lsn < end ? lsn : end;
    }
    return end;
}

unsigned unneeded_wal_remove(const char *wal_directory, uint64_t needed_lsn, uint64_t segment_size) {
    uint64_t end = find_end(wal_directory, needed_lsn, segment_size), lsn;
    unsigned removed = 0;
    DIRECTORY_FOREACH(entry, wal_directory) {
        if (!read_start(entry.name, segment_size, &lsn) || lsn + segment_size > end || unlink(entry.path) != 0)
            continue;
        (void)unlink(STR_FORMAT("%s/archive_status/%s.done", wal_directory, entry.name));
        removed++;
    }
    return removed;
}
