#include "tasks/backup/repository/archive_gaps.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "net/sha1.h"
#include "postgres/files/wal_pages.h"

#define DIRECTORY_NAME 16 /* "0000000200000000": a timeline, and the upper half of an LSN */

/* A segment in which a timeline ends is archived under the next one. `ret_lsn`: the end of the last segment from
 * `from` to `to` that the archive lacks; 0 = it has all of them. */
static status gaps_find(const struct lineage *lineage, uint64_t segment_size, uint64_t from, uint64_t to,
                        uint64_t *ret_lsn, struct error *error) {
    char name[32], directory[DIRECTORY_NAME + 1] = "", *names = NULL;
    *ret_lsn = 0;
    for (uint64_t end = to - to % segment_size; *ret_lsn == 0 && end > from; end -= segment_size) {
        uint64_t begin = end - segment_size;
        STR_SET(name, "%08" PRIX32 "%08" PRIX32 "%08" PRIX32 "-", timelines_find(&lineage->line, end - 1),
                (uint32_t)(begin >> 32), (uint32_t)((begin & UINT32_MAX) / segment_size));
        if (strncmp(directory, name, DIRECTORY_NAME) != 0) {
            STR_SET(directory, "%.16s", name);
            free(names);
            names = NULL;
            if (strstr(lineage->index.listing, directory) != NULL &&
                lineage_list_segments(lineage, directory, &names, error) != OK)
                return FAILED;
        }
        if (names == NULL || strstr(names, name) == NULL)
            *ret_lsn = end;
    }
    free(names);
    return OK;
}

bool backup_is_in_history(const struct lineage *lineage, const struct backup_set *set) {
    unsigned server = lineage->index.place.server;
    bool is_of_server = server != 0 ? set->server == server && !set->is_elsewhere : !set->is_former;
    return is_of_server && timelines_have(&lineage->line, set->timeline, set->stop_lsn);
}

/* A restore begins its timeline without an archive, and makes a backup afterwards. */
static bool was_restored_between(const struct lineage *lineage, uint32_t after, uint32_t until) {
    for (unsigned i = 0; i <= lineage->line.count; i++) {
        uint32_t timeline = i < lineage->line.count ? lineage->line.ends[i].timeline : lineage->line.newest;
        if (timeline > after && timeline <= until && lineage_is_own_restore(lineage, timeline))
            return true;
    }
    return false;
}

status gaps_find_oldest(const struct lineage *lineage, const struct backup_set *sets, unsigned count,
                        unsigned *ret_oldest, struct error *error) {
    uint64_t size = archive_find_segment_size(lineage->backups->config->postgresql.data_directory), gap = 0;
    if (size == 0)
        return error_set(error, "this host has no WAL");
    *ret_oldest = count - 1;
    for (unsigned later = count - 1, i = count - 1;
         gap == 0 && i-- > 0 && !sets[i].is_former && !sets[i].is_unrestorable;) {
        if (backup_is_in_history(lineage, &sets[i])) {
            if (gaps_find(lineage, size, sets[i].start_lsn, sets[later].stop_lsn, &gap, error) != OK)
                return FAILED;
            later = i;
        }
        *ret_oldest = gap == 0 ? i : *ret_oldest;
    }
    return OK;
}

status gaps_are_none(const struct lineage *lineage, const struct backup_set *earlier, const struct backup_set *later,
                     bool *ret_none, struct error *error) {
    uint64_t gap = 0, size = later->segment_size != 0
                                 ? later->segment_size
                                 : archive_find_segment_size(lineage->backups->config->postgresql.data_directory);
    *ret_none = false;
    if (size == 0)
        return OK;
    if (gaps_find(lineage, size, earlier->start_lsn, later->stop_lsn, &gap, error) != OK)
        return FAILED;
    *ret_none = gap == 0;
    return OK;
}

status gaps_find_recent(const struct lineage *lineage, const struct backup_set *sets, unsigned count, uint64_t from,
                        uint64_t to, uint64_t *ret_lsn, struct error *error) {
    uint64_t size = archive_find_segment_size(lineage->backups->config->postgresql.data_directory);
    if (size == 0)
        return error_set(error, "this host has no WAL");
    while (count > 0 && !backup_is_in_history(lineage, &sets[count - 1]))
        count--;
    /* A failover may have left out the end of the only backup, and the one after a restore may have failed. */
    *ret_lsn = to;
    if (count == 0 || was_restored_between(lineage, sets[count - 1].timeline, lineage->line.newest))
        return OK;
    return gaps_find(lineage, size, from > sets[count - 1].start_lsn ? from : sets[count - 1].start_lsn, to, ret_lsn,
                     error);
}

/* Adds this host's WAL segments to the archive where that lacks them. Only a primary's PostgreSQL archives, and a new
 * primary need not have all WAL that the last one left unarchived. */

#define POSITION_OFFSET 8 /* in the header of a page */
#define READS_MAX       3 /* one failed read does not show that a segment is damaged */
#define PUSHES_MAX      3

struct filling {
    const struct lineage *lineage;
    const char *copies; /* a directory, which this process has locked */
    uint64_t segment_size, from, limit;
    char listed[DIRECTORY_NAME + 1], *names;
    unsigned added;
};

static status list_directory_of(struct filling *filling, const char *name, struct error *error) {
    if (strncmp(filling->listed, name, DIRECTORY_NAME) == 0)
        return OK;
    STR_SET(filling->listed, "%.*s", DIRECTORY_NAME, name);
    free(filling->names);
    filling->names = NULL;
    return lineage_list_segments(filling->lineage, name, &filling->names, error);
}

/* `ret_is_intact` is false if the file has older WAL than its name says, or if PostgreSQL has reused it meanwhile. */
static status copy_segment(const char *path, const char *copy, uint64_t lsn, uint64_t size, bool *ret_is_intact,
                           struct error *error) {
    uint64_t position = 0;
    auto_close int from = open(path, O_RDONLY | O_CLOEXEC);
    *ret_is_intact = false;
    if (from < 0)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    auto_close int to = open(copy, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ssize_t sent = to >= 0 ? 1 : -1;
    while (sent > 0)
        sent = sendfile(to, from, NULL, size);
    status result = sent == 0 ? OK : error_set(error, "%s: %s", copy, strerror(errno));
    *ret_is_intact = result == OK && wal_pages_measure(to) != 0 &&
                     pread(to, &position, sizeof position, POSITION_OFFSET) > 0 && position == lsn && file_exists(path);
    return *ret_is_intact ? wal_pages_clear_rest(copy, error) : result;
}

/* Computes the checksum that pgBackRest adds to a segment's name. */
static status hash_segment(const char *path, uint64_t size, char ret_checksum[static SHA1_TEXT_MAX],
                           struct error *error) {
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    void *bytes = lseek(fd, 0, SEEK_END) == (off_t)size ? mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0) : MAP_FAILED;
    if (bytes == MAP_FAILED)
        return error_set(error, "could not read a whole segment from %s", path);
    status result = sha1_compute(bytes, size, ret_checksum, error);
    munmap(bytes, size);
    return result;
}

/* Replaces `copy` with the archive's segment of that name. */
static bool reads_back(const struct filling *filling, const char *copy, const char *checksum) {
    const struct backups *backups = filling->lineage->backups;
    char found[SHA1_TEXT_MAX];
    bool is_there;
    unlink(copy);
    return archive_get(backups, backups->config->postgresql.data_directory, strrchr(copy, '/') + 1, copy, &is_there,
                       NULL) == OK &&
           is_there && hash_segment(copy, filling->segment_size, found, NULL) == OK && strcmp(found, checksum) == 0;
}

/* A damaged file would hide the gap from the primary's listing. A file with another checksum is not ours to remove. */
static status remove_archived(const struct lineage *lineage, const char *name, const char *checksum,
                              struct error *error) {
    auto_free char *names = NULL;
    if (lineage_list_segments(lineage, name, &names, error) != OK)
        return FAILED;
    const char *file = strstr(names, STR_FORMAT("%s-%s", name, checksum));
    if (file == NULL)
        return OK;
    const char *path =
        STR_FORMAT("%s/%.*s/%.*s", lineage->index.place.path, DIRECTORY_NAME, name, (int)strcspn(file, "\n"), file);
    return backups_run(lineage->backups, "repo-rm", (const char *const[]){path, NULL}, error);
}

/* With its usual limit, pgBackRest would drop the segment if much WAL waits here, and report a success.
 *
 * Two members that push one segment share a temporary file. The slower one still writes after the faster one has
 * renamed it, and then fails. So this reads the segment back after a failed push, too. */
static status push_copy(const struct filling *filling, const char *copy, struct error *error) {
    const char *const options[] = {"--reset-archive-push-queue-max", copy, NULL};
    const char *name = strrchr(copy, '/') + 1;
    char checksum[SHA1_TEXT_MAX];
    if (hash_segment(copy, filling->segment_size, checksum, error) != OK)
        return FAILED;
    status pushed = backups_run(filling->lineage->backups, "archive-push", options, error);
    for (unsigned reads = 0; reads < READS_MAX; reads++)
        if (reads_back(filling, copy, checksum))
            return OK;
    if (remove_archived(filling->lineage, name, checksum, error) != OK || pushed != OK)
        return FAILED;
    return error_set(error, "could not read segment %s back", name);
}

static status push_segment(struct filling *filling, const char *path, uint64_t lsn, struct error *error) {
    const char *copy = STR_FORMAT("%s%s", filling->copies, strrchr(path, '/'));
    bool is_intact = false;
    status result = FAILED;
    for (unsigned pushes = 0; pushes < PUSHES_MAX && result != OK; pushes++) {
        result = copy_segment(path, copy, lsn, filling->segment_size, &is_intact, error);
        if (result == OK && is_intact)
            result = push_copy(filling, copy, error);
    }
    filling->added += result == OK && is_intact;
    unlink(copy);
    return result;
}

/* A segment in which a timeline ends is archived under the next one. */
static status offer_segment(struct filling *filling, const char *path, struct error *error) {
    const char *name = strrchr(path, '/') + 1;
    struct wal_name segment;
    if (!wal_name_parse(name, &segment))
        return OK;
    uint32_t timeline = segment.timeline;
    uint64_t lsn = wal_name_start(segment, filling->segment_size), end = lsn + filling->segment_size;
    if (end <= filling->from || end > filling->limit || timelines_find(&filling->lineage->line, end - 1) != timeline ||
        lineage_is_own_restore(filling->lineage, timeline))
        return OK;
    if (list_directory_of(filling, name, error) != OK)
        return FAILED;
    return strstr(filling->names, STR_FORMAT("%s-", name)) != NULL ? OK : push_segment(filling, path, lsn, error);
}

static status offer_all(struct filling *filling, const char *data_directory, struct error *error) {
    auto_glob glob_t found = {0};
    auto_close int lock =
        path_create_directory(filling->copies, 0700) ? open(filling->copies, O_RDONLY | O_CLOEXEC) : -1;
    if (lock < 0)
        return error_set(error, "%s: %s", filling->copies, strerror(errno));
    status result = flock(lock, LOCK_EX) == 0 ? OK : error_set(error, "%s: %s", filling->copies, strerror(errno));
    DIRECTORY_FOREACH(entry, filling->copies) {
        if (result == OK) /* a process that was killed has left it */
            result = path_remove(entry.path, error);
    }
    (void)glob(STR_FORMAT("%s/pg_wal/????????????????????????", data_directory), 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && result == OK; i++)
        result = offer_segment(filling, found.gl_pathv[i], error);
    return result;
}

status archive_fill(const struct lineage *lineage, const struct backup_set *sets, unsigned count, uint64_t limit) {
    const struct config *config = lineage->backups->config;
    struct error error;
    struct filling filling = {.lineage = lineage,
                              .copies = STR_FORMAT("%s/pgbackrest-fill", config->data_directory),
                              .segment_size = archive_find_segment_size(config->postgresql.data_directory),
                              .from = limit,
                              .limit = limit};
    for (unsigned i = 0; i < count; i++)
        if (backup_is_in_history(lineage, &sets[i]) && sets[i].start_lsn < filling.from)
            filling.from = sets[i].start_lsn;
    bool may_write = !lineage->is_foreign && !lineage->is_former && filling.segment_size != 0;
    status result = may_write ? offer_all(&filling, config->postgresql.data_directory, &error) : OK;
    free(filling.names);
    if (result == OK)
        printf("added %u missing WAL segment%s to the archive\n", filling.added, plural(filling.added));
    else
        printf("could not add missing WAL to the archive: %.*s\n", (int)strcspn(error.text, "\n"), error.text);
    return result;
}
