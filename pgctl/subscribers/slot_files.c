#include "pgctl/subscribers/slot_files.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "postgres/files/wal_names.h"

#define DATABASE_OFFSET 80 /* in a slot's state file, behind its header and its name */

static bool is_logical(const char *slot) {
    uint32_t database;
    auto_close int fd = open(STR_FORMAT("%s/state", slot), O_RDONLY | O_CLOEXEC);
    return fd >= 0 && pread(fd, &database, sizeof database, DATABASE_OFFSET) == (ssize_t)sizeof database &&
           database != 0;
}

/* Tells replication slots apart without asking PostgreSQL. */
bool slots_have_logical(const char *data_directory) {
    const char *slots = STR_FORMAT("%s/pg_replslot", data_directory);
    DIRECTORY_FOREACH(entry, slots) {
        if (is_logical(entry.path))
            return true;
    }
    return false;
}

/* ---- marks ---- */

bool slot_has_mark(const char *data_directory, const char *slot, const char *mark) {
    return file_exists(STR_FORMAT("%s/pg_replslot/%s/%s", data_directory, slot, mark));
}

status slot_set_mark(const char *data_directory, const char *slot, const char *mark, bool set, struct error *error) {
    const char *path = STR_FORMAT("%s/pg_replslot/%s/%s", data_directory, slot, mark);
    if (file_exists(path) == set)
        return OK;
    if (set)
        return file_touch(path, error);
    return unlink(path) == 0 ? file_sync_directory(path, error) : error_set(error, "%s: %s", path, strerror(errno));
}

/* ---- WAL ---- */

bool slot_copies_table(const char *data_directory) {
    const char *slots = STR_FORMAT("%s/pg_replslot", data_directory);
    DIRECTORY_FOREACH(entry, slots) {
        if (fnmatch("pg_[0-9]*_sync_[0-9]*", entry.name, 0) == 0)
            return true;
    }
    return false;
}

bool slot_has_wal(const char *data_directory, uint64_t lsn, uint64_t segment_size) {
    auto_closedir DIR *directory = segment_size != 0 ? opendir(STR_FORMAT("%s/pg_wal", data_directory)) : NULL;
    if (directory == NULL)
        return true; /* a slot is dropped only if its WAL is known to be gone */
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
        if (wal_is_segment_at(entry->d_name, segment_size, lsn))
            return true;
    return false;
}

/* ---- files that are copied from the primary ---- */

static bool write_hex(FILE *file, const char *hex) {
    for (; hex[0] != '\0' && hex[1] != '\0'; hex += 2)
        if (fputc((int)strtoul((char[]){hex[0], hex[1], '\0'}, NULL, 16), file) == EOF)
            return false;
    return fflush(file) == 0 && fsync(fileno(file)) == 0;
}

static status write_file(const char *path, const char *hex, struct error *error) {
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;
    status result = file != NULL && write_hex(file, hex) ? OK : error_set(error, "%s: %s", path, strerror(errno));
    if (file != NULL)
        fclose(file);
    else if (fd >= 0)
        close(fd);
    return result;
}

static status put_in_place(const char *temporary, const char *path, struct error *error) {
    if (rename(temporary, path) != 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    return file_sync_directory(path, error);
}

static status replace_file(const char *path, const char *hex, struct error *error) {
    const char *temporary = STR_FORMAT("%s.tmp", path);
    return write_file(temporary, hex, error) == OK ? put_in_place(temporary, path, error) : FAILED;
}

#define SNAPSHOT_PATH "%s/pg_logical/snapshots/%X-%X.snap"

bool slot_has_snapshot(const char *data_directory, uint64_t lsn) {
    return file_exists(STR_FORMAT(SNAPSHOT_PATH, data_directory, (unsigned)(lsn >> 32), (unsigned)lsn));
}

status slot_write_snapshot(const char *data_directory, uint64_t lsn, const char *hex, struct error *error) {
    return replace_file(STR_FORMAT(SNAPSHOT_PATH, data_directory, (unsigned)(lsn >> 32), (unsigned)lsn), hex, error);
}

/* PostgreSQL does not start with half a slot, but removes directories that end in ".tmp". */
status slot_write_state(const char *data_directory, const char *slot, const char *hex, bool replaces,
                        struct error *error) {
    const char *path = STR_FORMAT("%s/pg_replslot/%s", data_directory, slot), *temporary = STR_FORMAT("%s.tmp", path);
    if (file_exists(path))
        return replaces ? replace_file(STR_FORMAT("%s/state", path), hex, error) : OK;
    if (!path_create_directory(temporary, 0700))
        return error_set(error, "%s: %s", temporary, strerror(errno));
    if (write_file(STR_FORMAT("%s/state", temporary), hex, error) == FAILED ||
        directory_sync(temporary, error) == FAILED)
        return FAILED;
    return put_in_place(temporary, path, error);
}

uint64_t slot_read_two_phase_at(const char *data_directory, const char *slot) {
    uint64_t lsn;
    auto_close int fd = open(STR_FORMAT("%s/pg_replslot/%s/state", data_directory, slot), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    bool is_read = pread(fd, &lsn, sizeof lsn, TWO_PHASE_AT_OFFSET) == (ssize_t)sizeof lsn;
    return is_read ? lsn : 0;
}

/* PostgreSQL drops a slot by the same rename, and removes such a directory when it starts. */
status slot_remove_conflict_detection(const char *data_directory, struct error *error) {
    const char *slots = STR_FORMAT("%s/pg_replslot", data_directory);
    const char *slot = STR_FORMAT("%s/pg_conflict_detection", slots);
    if (rename(slot, STR_FORMAT("%s.tmp", slot)) == 0)
        return directory_sync(slots, error);
    return errno == ENOENT ? OK : error_set(error, "%s: %s", slot, strerror(errno));
}
