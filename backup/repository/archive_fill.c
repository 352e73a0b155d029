/* Runs on any member with data: see backup/repository/archive_fill.h. */
#include "backup/repository/archive_fill.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "backup/repository/archive_gaps.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "net/sha1.h"
#include "postgres/files/wal_names.h"
#include "postgres/files/wal_pages.h"

#define DIRECTORY_NAME  16 /* the archive has a directory for the segments whose names begin alike */
#define POSITION_OFFSET 8  /* in the header of a page */
#define READS_MAX       3  /* one failed read does not show that a segment is damaged */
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
    snprintf(filling->listed, sizeof filling->listed, "%.*s", DIRECTORY_NAME, name);
    free(filling->names);
    filling->names = NULL;
    return lineage_list_segments(filling->lineage, name, &filling->names, error);
}

/* `ret_is_intact` is false if the file has older WAL than its name says, or if PostgreSQL has reused it meanwhile. */
static status copy_segment(const char *path, const char *copy, uint64_t lsn, uint64_t size, bool *ret_is_intact,
                           struct error *error) {
    uint64_t position = 0;
    int from = open(path, O_RDONLY | O_CLOEXEC);
    *ret_is_intact = false;
    if (from < 0)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    int to = open(copy, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ssize_t sent = to >= 0 ? 1 : -1;
    while (sent > 0)
        sent = sendfile(to, from, NULL, size);
    status result = sent == 0 ? OK : error_set(error, "%s: %s", copy, strerror(errno));
    *ret_is_intact = result == OK && wal_pages_measure(to) != 0 &&
                     pread(to, &position, sizeof position, POSITION_OFFSET) > 0 && position == lsn && file_exists(path);
    close(from);
    if (to >= 0)
        close(to);
    return *ret_is_intact ? wal_pages_clear_rest(copy, error) : result;
}

/* Computes the checksum that pgBackRest adds to a segment's name. */
static status hash_segment(const char *path, uint64_t size, char ret_checksum[static SHA1_TEXT_MAX],
                           struct error *error) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    void *bytes = lseek(fd, 0, SEEK_END) == (off_t)size ? mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0) : MAP_FAILED;
    close(fd);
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
    struct error error;
    bool is_there;
    unlink(copy);
    return archive_get(backups, backups->config->postgresql.data_directory, strrchr(copy, '/') + 1, copy, &is_there,
                       &error) == OK &&
           is_there && hash_segment(copy, filling->segment_size, found, &error) == OK && strcmp(found, checksum) == 0;
}

/* A damaged file would hide the gap from the primary's listing. A file with another checksum is not ours to remove. */
static status remove_archived(const struct lineage *lineage, const char *name, const char *checksum,
                              struct error *error) {
    char *names;
    if (lineage_list_segments(lineage, name, &names, error) != OK)
        return FAILED;
    const char *file = strstr(names, STR_FORMAT("%s-%s", name, checksum));
    status result = OK;
    if (file != NULL) {
        const char *path =
            STR_FORMAT("%s/%.*s/%.*s", lineage->index.place.path, DIRECTORY_NAME, name, (int)strcspn(file, "\n"), file);
        result = backups_run(lineage->backups, "repo-rm", (const char *const[]){path, NULL}, error);
    }
    free(names);
    return result;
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
    glob_t found = {0};
    int lock = path_create_directory(filling->copies, 0700) ? open(filling->copies, O_RDONLY | O_CLOEXEC) : -1;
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
    globfree(&found);
    close(lock);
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
