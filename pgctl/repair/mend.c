#include "pgctl/repair/mend.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "model/timelines.h"
#include "pgctl/host/datadir.h"
#include "postgres/files/control.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"
#include "postgres/files/wal_names.h"
#include "postgres/files/wal_pages.h"
#include "postgres/log/log_cause.h"

#define NAME_LENGTH     16 /* a full transaction id */
#define IN_CONTROL_AT   40 /* the offset of checkPointCopy in pg_control */
#define IN_RECORD_AT    26 /* XLogRecord, and the short header of its data */
#define CHECKPOINT_LINE "\nCHECKPOINT LOCATION:"

/* Exclusive base backups of PostgreSQL 14: pg_start_backup() writes backup_label into the live data directory. After a
 * crash the file stays, and a standby then waits for the end of that backup, which never comes.
 *
 * A restored backup has the same file, and its data is corrupt without it. So ttorch notes which file it saw while the
 * server was the primary, outside of the data directory, and removes only that one. No copy has its time of change. */

struct backup_label {
    char path[PATH_MAX];
    char note_path[PATH_MAX];
    char identity[64]; /* "" = there is no such file */
};

static void find_label(const struct pgctl *pgctl, struct backup_label *ret_label) {
    struct stat at;
    path_format(ret_label->path, PATH_MAX, "%s/" PG_BACKUP_LABEL, pgctl->config->postgresql.data_directory);
    path_format(ret_label->note_path, PATH_MAX, "%s/postgresql/" PG_BACKUP_LABEL ".seen",
                pgctl->config->data_directory);
    ret_label->identity[0] = '\0';
    if (lstat(ret_label->path, &at) == 0)
        STR_SET(ret_label->identity, "%llu %lld.%09ld\n", (unsigned long long)at.st_ino, (long long)at.st_ctim.tv_sec,
                at.st_ctim.tv_nsec);
}

void exclusive_look(struct pgctl *pgctl) {
    struct backup_label label;
    struct error error;
    find_label(pgctl, &label);
    if (label.identity[0] == '\0')
        (void)unlink(label.note_path);
    else if (pgctl->facts.server == SERVER_PRIMARY && pgctl_server_running(pgctl) &&
             file_write(label.note_path, 0600, label.identity, &error) == FAILED)
        pgctl_notice(pgctl, "after a crash during this backup, " PG_BACKUP_LABEL " must be removed by hand: %s",
                     error.text);
}

status exclusive_cancel(struct pgctl *pgctl, struct error *error) {
    struct backup_label label;
    find_label(pgctl, &label);
    auto_free char *seen = label.identity[0] != '\0' ? file_read(label.note_path) : NULL;
    bool is_own = seen != NULL && strcmp(seen, label.identity) == 0;
    if (!is_own)
        return OK;
    if (rename(label.path, STR_FORMAT("%s.old", label.path)) != 0)
        return error_set(error, "%s: %s", label.path, strerror(errno));
    pgctl_notice(pgctl, "PostgreSQL ended during an exclusive backup, which is not usable: renamed " PG_BACKUP_LABEL
                        " to " PG_BACKUP_LABEL ".old");
    return directory_sync(pgctl->config->postgresql.data_directory, error);
}

/* The beginning of CheckPoint, in versions 17 and 18. */
struct checkpoint {
    uint64_t redo;
    uint32_t timeline, former_timeline, flags, wal_level;
    uint64_t next_xid;
};

/* The record can continue in the next segment. Each timeline that has a segment has the same record there. */
static bool read_record(const char *data_directory, uint64_t lsn, char *ret_bytes, size_t size) {
    const char *wal = STR_FORMAT("%s/pg_wal", data_directory);
    uint64_t segment_size = wal_segment_size(data_directory), number;
    uint32_t timeline;
    size_t done = 0;
    for (size_t before = SIZE_MAX; segment_size != 0 && done != before && done < size;) {
        before = done;
        DIRECTORY_FOREACH(entry, wal) {
            if (wal_is_segment(entry.name, segment_size, &timeline, &number) && number == lsn / segment_size)
                done += wal_pages_read(entry.path, &lsn, ret_bytes + done, size - done);
        }
    }
    return done == size;
}

static bool read_checkpoint(const char *data_directory, struct checkpoint *ret_checkpoint) {
    char bytes[IN_CONTROL_AT + sizeof *ret_checkpoint];
    uint64_t redo, lsn;
    auto_free char *label = file_read(STR_FORMAT("%s/" PG_BACKUP_LABEL, data_directory));
    if (label == NULL) {
        if (errno != ENOENT || control_read_bytes(bytes, sizeof bytes, data_directory, NULL) != OK)
            return false;
        memcpy(ret_checkpoint, bytes + IN_CONTROL_AT, sizeof *ret_checkpoint);
        return true;
    }
    const char *line = strstr(label, CHECKPOINT_LINE);
    bool has_place = line != NULL && scan_lsn(line + strlen(CHECKPOINT_LINE), &lsn) != NULL;
    if (!has_place || backup_label_read(&redo, data_directory, NULL) != OK ||
        !read_record(data_directory, lsn, bytes, IN_RECORD_AT + sizeof *ret_checkpoint))
        return false;
    memcpy(ret_checkpoint, bytes + IN_RECORD_AT, sizeof *ret_checkpoint);
    return ret_checkpoint->redo == redo;
}

/* The state files of transactions that were prepared after the checkpoint at which a recovery begins. A copy, a rewind
 * or a crash during a checkpoint leaves them.
 *
 * PostgreSQL must remove them, and read those transactions from the WAL. Versions 17 and 18 try that under a wrong
 * name, then skip the WAL record because of the file, and so lack the transaction after a promotion. */
status future_prepared_remove(const char *data_directory, struct error *error) {
    const char *directory = STR_FORMAT("%s/pg_twophase", data_directory);
    struct checkpoint checkpoint = {0};
    bool has_removed = false;
    if (!pg_has(version_file_read(data_directory), PG_FUTURE_PREPARED_STAYS))
        return OK;
    DIRECTORY_FOREACH(entry, directory) {
        if (strlen(entry.name) != NAME_LENGTH || strspn(entry.name, "0123456789ABCDEF") != NAME_LENGTH)
            continue;
        if (checkpoint.next_xid == 0 && (!read_checkpoint(data_directory, &checkpoint) || checkpoint.next_xid == 0))
            return OK;
        if (strtoull(entry.name, NULL, 16) < checkpoint.next_xid)
            continue;
        if (unlink(entry.path) != 0)
            return error_set(error, "could not remove %s: %s", entry.path, strerror(errno));
        has_removed = true;
    }
    return has_removed ? directory_sync(directory, error) : OK;
}

enum { CHUNK = 65536 };

enum copy { COPY_WHOLE, COPY_HAS_GAPS, COPY_DIFFERS };

struct segments {
    int parent, child;
    off_t shared; /* both have the same WAL before this offset */
};

static size_t chunk_at(const struct segments *segments, off_t offset) {
    return segments->shared - offset < CHUNK ? (size_t)(segments->shared - offset) : CHUNK;
}

static enum copy compare(const struct segments *segments) {
    char parent[CHUNK], child[CHUNK];
    enum copy copy = COPY_WHOLE;
    for (off_t offset = 0; offset < segments->shared; offset += CHUNK) {
        size_t length = chunk_at(segments, offset);
        if (pread(segments->parent, parent, length, offset) != (ssize_t)length ||
            pread(segments->child, child, length, offset) != (ssize_t)length)
            return COPY_DIFFERS;
        if (memcmp(parent, child, length) == 0)
            continue;
        for (size_t i = 0; i < length; i++)
            if (child[i] != 0 && child[i] != parent[i])
                return COPY_DIFFERS;
        copy = COPY_HAS_GAPS;
    }
    return copy;
}

static bool fill(const struct segments *segments) {
    char bytes[CHUNK];
    for (off_t offset = 0; offset < segments->shared; offset += CHUNK) {
        size_t length = chunk_at(segments, offset);
        if (pread(segments->parent, bytes, length, offset) != (ssize_t)length ||
            pwrite(segments->child, bytes, length, offset) != (ssize_t)length)
            return false;
    }
    return fdatasync(segments->child) == 0;
}

/* Several timelines can begin in one segment, and a standby has no file of those that it has skipped. Returns where the
 * history left the newest ancestor that has a file of the last switch point's segment; 0 = none has one. */
static uint64_t find_parent(char ret_path[PATH_MAX], const char *data_directory, const struct wal_files *newest) {
    struct timelines history;
    struct wal_files files = *newest;
    history_read(&history, data_directory, newest->timeline);
    for (unsigned i = history.count; i-- > 0;) {
        Position end = history.ends[i];
        if (end.lsn / files.segment_size != history.ends[history.count - 1].lsn / files.segment_size)
            break;
        files.timeline = end.timeline;
        wal_segment_path(ret_path, data_directory, &files, end.lsn);
        if (file_exists(ret_path))
            return end.lsn;
    }
    return 0;
}

/* The segment in which a timeline begins. It starts with a copy of the parent timeline's WAL, and a standby receives
 * that copy again although it has replayed it. A crash can leave the copy incomplete. PostgreSQL then reads only the
 * file of the newest timeline, finds a gap, and does not start, although the parent's file has the missing WAL. */
status forked_wal_complete(bool *ret_was_incomplete, const char *data_directory, struct error *error) {
    char parent[PATH_MAX], child[PATH_MAX];
    struct wal_files files;
    *ret_was_incomplete = false;
    if (wal_files_find(&files, data_directory, error) == FAILED)
        return FAILED;
    uint64_t end = find_parent(parent, data_directory, &files);
    if (end == 0)
        return OK;
    wal_segment_path(child, data_directory, &files, end);
    auto_close int from = open(parent, O_RDONLY | O_CLOEXEC), to = open(child, O_RDWR | O_CLOEXEC);
    const struct segments segments = {.parent = from, .child = to, .shared = (off_t)(end % files.segment_size)};
    /* PostgreSQL reports files that it cannot read. */
    *ret_was_incomplete = segments.parent >= 0 && segments.child >= 0 && compare(&segments) == COPY_HAS_GAPS;
    return !*ret_was_incomplete || fill(&segments) ? OK : error_set(error, "%s: %s", child, strerror(errno));
}

void mend_tell(struct pgctl *pgctl, const char *format, ...) {
    struct facts *facts = &pgctl->facts;
    STR_FORMAT_ARGUMENTS(facts->taken_back, sizeof facts->taken_back, format);
    facts->taken_back_at = time_now();
    pgctl_notice(pgctl, "%s", facts->taken_back);
}

/* ---- empty directories ---- */

/* PostgreSQL does not start without them, though they may be empty. `find -empty -delete`, `rsync -m` and object stores
 * leave them out. */
static const char *const directories[] = {
    "pg_commit_ts", "pg_dynshmem", "pg_logical",  "pg_logical/mappings",  "pg_logical/snapshots",
    "pg_notify",    "pg_replslot", "pg_serial",   "pg_snapshots",         "pg_stat",
    "pg_stat_tmp",  "pg_tblspc",   "pg_twophase", "pg_wal/archive_status"};

/* pg_tablespace has a row for each, and two of PostgreSQL's own. The file has that name until somebody rewrites it. */
#define CATALOG_OF_TABLESPACES "global/1213"
#define PAGE_BYTES             8192
#define TWO_ROWS               32 /* where free space begins behind the places of two rows */

static bool never_had_tablespaces(const char *data_directory) {
    uint16_t header[8] = {0}; /* of the page; the seventh number is where its free space begins */
    struct stat at;
    auto_fclose FILE *file = fopen(STR_FORMAT("%s/" CATALOG_OF_TABLESPACES, data_directory), "re");
    return file != NULL && fstat(fileno(file), &at) == 0 && at.st_size == PAGE_BYTES &&
           fread(header, sizeof header, 1, file) == 1 && header[6] == TWO_ROWS;
}

static status make_directories(struct pgctl *pgctl, struct error *error) {
    const char *data_directory = pgctl->config->postgresql.data_directory;
    char made[REASON_MAX_LENGTH + 1] = "";
    struct stat data;
    if (stat(data_directory, &data) != 0)
        return error_set(error, "%s: %s", data_directory, strerror(errno));
    for (size_t i = 0; i < sizeof directories / sizeof *directories; i++) {
        const char *path = STR_FORMAT("%s/%s", data_directory, directories[i]);
        if (file_exists(path) || (strcmp(directories[i], "pg_tblspc") == 0 && !never_had_tablespaces(data_directory)))
            continue;
        if (!path_create_directory(path, data.st_mode & 0777))
            return error_set(error, "%s: %s", path, strerror(errno));
        STR_ADD(made, " %s", directories[i]);
    }
    if (made[0] != '\0')
        mend_tell(pgctl, "made the empty directories that were missing:%s", made);
    return OK;
}

/* ---- files ---- */

/* PostgreSQL 12 and later refuse to start beside this file. */
static status set_recovery_conf_aside(struct pgctl *pgctl, struct error *error) {
    const char *path = STR_FORMAT("%s/recovery.conf", pgctl->config->postgresql.data_directory);
    if (!file_exists(path))
        return OK;
    if (rename(path, STR_FORMAT("%s.old", path)) != 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    mend_tell(pgctl, "renamed recovery.conf to recovery.conf.old, as PostgreSQL does not start with it");
    return OK;
}

static bool somebody_listens(const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    auto_close int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    size_t length = strnlen(path, sizeof address.sun_path - 1);
    memcpy(address.sun_path, path, length);
    return fd < 0 || path[length] != '\0' || connect(fd, (struct sockaddr *)&address, sizeof address) == 0 ||
           (errno != ECONNREFUSED && errno != ENOENT);
}

/* PostgreSQL does not start if it may not open this file, as after a server of another user was killed. */
static void remove_lock_of_others(struct pgctl *pgctl) {
    const struct config *config = pgctl->config;
    const char *socket = STR_FORMAT("%s/.s.PGSQL.%u", config->postgresql.socket_directory, config->postgresql.port);
    const char *path = STR_FORMAT("%s.lock", socket);
    if (access(path, R_OK | W_OK) == 0 || errno != EACCES || somebody_listens(socket) || unlink(path) != 0)
        return;
    mend_tell(pgctl, "removed %.130s, which belonged to another user", path);
}

/* As after `chmod -R`: PostgreSQL does not start while others may read its data. */
static void close_to_others(struct pgctl *pgctl) {
    const char *data_directory = pgctl->config->postgresql.data_directory;
    struct stat at;
    if (stat(data_directory, &at) != 0 || (at.st_mode & 0027) == 0 || chmod(data_directory, at.st_mode & 0750) != 0)
        return;
    mend_tell(pgctl, "set the mode of %.100s to %04o, as PostgreSQL did not start with %04o", data_directory,
              at.st_mode & 0750, at.st_mode & 07777);
}

/* PostgreSQL would say that it finds no valid checkpoint, and people would reset the WAL. */
static status need_wal(const char *data_directory, struct error *error) {
    struct wal_files files;
    char real[PATH_MAX];
    struct stat at;
    if (wal_files_find(&files, data_directory, NULL) == OK)
        return OK;
    int failure = errno;
    const char *wal = STR_FORMAT("%s/pg_wal", data_directory);
    if (failure != ENOENT)
        return error_set(error, "%s: %s", wal, strerror(failure));
    if (lstat(wal, &at) == 0 && S_ISLNK(at.st_mode))
        return error_set(error, "%.100s has no WAL: mount the disk of pg_wal",
                         realpath(wal, real) != NULL ? real : wal);
    if (datadir_has(data_directory, PG_BACKUP_LABEL))
        return error_set(error, "its data directory is a restored backup without WAL: move it away, and it is cloned");
    return error_set(error, "%.100s has no WAL: put back what was there", wal);
}

/* Each tablespace has a directory for this version, from its creation on. */
static bool has_version(const char *tablespace, unsigned major) {
    const char *wanted = STR_FORMAT("PG_%u_", major);
    DIRECTORY_FOREACH(entry, tablespace) {
        if (str_starts_with(entry.name, wanted))
            return true;
    }
    return false;
}

/* PostgreSQL would make the files anew that its WAL names, and lack all other rows without a word. */
static status need_tablespaces(const struct pgctl *pgctl, struct error *error) {
    const char *links = STR_FORMAT("%s/pg_tblspc", pgctl->config->postgresql.data_directory);
    char place[PATH_MAX];
    DIRECTORY_FOREACH(link, links) {
        if (path_read_link(link.path, place, sizeof place) && !has_version(link.path, pgctl->server_version / 10000))
            return error_set(error, "%.120s has no data: mount the disk of this tablespace", place);
    }
    return OK;
}

status mend_need_files(const struct pgctl *pgctl, struct error *error) {
    return need_wal(pgctl->config->postgresql.data_directory, error) == OK ? need_tablespaces(pgctl, error) : FAILED;
}

status mend_directory(struct pgctl *pgctl, struct error *error) {
    bool was_incomplete;
    if (mend_need_files(pgctl, error) == FAILED ||
        forked_wal_complete(&was_incomplete, pgctl->config->postgresql.data_directory, error) == FAILED)
        return FAILED;
    if (was_incomplete)
        mend_tell(pgctl, "completed the first WAL segment of the newest timeline from its parent's");
    if (fallback_restore_hba(pgctl))
        mend_tell(pgctl, "pg_hba.conf was empty: the one of the last start is back");
    close_to_others(pgctl);
    remove_lock_of_others(pgctl);
    return make_directories(pgctl, error) == OK ? set_recovery_conf_aside(pgctl, error) : FAILED;
}

/* PostgreSQL removes directories of slots that end in ".tmp" when it starts. */
bool mend_slot(struct pgctl *pgctl, const char *log) {
    static const char before[] = "\"pg_replslot/";
    char name[SLOT_NAME_MAX];
    const char *line = log_find_message(log, LABEL_PANIC), *at = line != NULL ? strstr(line, before) : NULL;
    if (at == NULL || at > line + strcspn(line, "\n") || sscanf(at + strlen(before), "%63[a-z0-9_]/state\"", name) != 1)
        return false;
    const char *path = STR_FORMAT("%s/pg_replslot/%s", pgctl->config->postgresql.data_directory, name);
    if (rename(path, STR_FORMAT("%s.tmp", path)) != 0)
        return false;
    mend_tell(pgctl, "removed the replication slot %s, whose file is damaged: PostgreSQL did not start", name);
    return true;
}
