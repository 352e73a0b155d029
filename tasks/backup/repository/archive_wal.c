#include "tasks/backup/repository/archive_wal.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/disk_space.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/str.h"
#include "client/cluster_status.h"
#include "client/text.h"
#include "model/backup_access.h"
#include "model/restore.h"
#include "postgres/files/names.h"
#include "postgres/files/wal_names.h"
#include "postgres/files/wal_pages.h"
#include "postgres/files/waldump.h"
#include "postgres/programs/run.h"
#include "tasks/backup/repository/lineage.h"
#include "worker/worker.h"

/* ---- the continuation of this member's WAL ---- */

#define WAL_PAGE  8192
#define TRIES_MAX 4

struct fetch {
    const struct backups *backups;
    struct cluster_status *own;
    const char *data_directory, *directory, *temporary;
    Position from;
    uint32_t last_timeline; /* no higher one is followed */
    uint64_t segment_size;
    struct lineage *later; /* NULL: it stays on the member's own timeline */
};

/* Counts a failed read, and waits a second if another one may follow. The line shows ttorchd that the fetch is alive.
 */
static bool may_retry(unsigned *failures) {
    if (++*failures == TRIES_MAX)
        return false;
    puts(UNARCHIVE_RETRY);
    sleep(1);
    return true;
}

/* ---- segments ---- */

/* Gets the segment with the byte at `lsn` into the temporary file. */
static status get_segment(const struct fetch *fetch, uint32_t timeline, uint64_t lsn, bool *ret_is_there,
                          struct error *error) {
    char name[SEGMENT_NAME_MAX];
    printf("asking for %s\n", wal_name_segment(timeline, lsn, fetch->segment_size, name));
    return archive_get(fetch->backups, fetch->data_directory, name, fetch->temporary, ret_is_there, error);
}

struct pages {
    char *bytes;
    size_t length; /* 0 = the file is missing, or is no segment */
};

static struct pages map_pages(const char *path) {
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return (struct pages){0};
    size_t length = (size_t)wal_pages_measure(fd);
    char *bytes = mmap(NULL, length, PROT_READ, MAP_PRIVATE, fd, 0);
    return bytes != MAP_FAILED ? (struct pages){bytes, length} : (struct pages){0};
}

static void unmap_pages(struct pages pages) {
    if (pages.length != 0)
        munmap(pages.bytes, pages.length);
}

/* Compares the temporary file with the member's last segment. Behind a WAL switch, a standby's page can have old bytes.
 */
static bool begins_with_own_wal(const struct fetch *fetch) {
    char name[SEGMENT_NAME_MAX];
    wal_name_segment(fetch->from.timeline, fetch->from.lsn - 1, fetch->segment_size, name);
    struct pages own = map_pages(STR_FORMAT("%s/pg_wal/%s", fetch->data_directory, name));
    struct pages archived = map_pages(fetch->temporary);
    size_t offset = fetch->from.lsn % fetch->segment_size, length = offset != 0 ? offset : own.length - WAL_PAGE;
    bool is_same = own.length != 0 && archived.length != 0 && length <= own.length && length <= archived.length &&
                   memcmp(own.bytes, archived.bytes, length) == 0;
    unmap_pages(own);
    unmap_pages(archived);
    return is_same;
}

/* ---- which timeline ---- */

/* The cluster's last record of a timeline whose field `key` has this number; NULL if there is none. */
static const json_t *find_last_record(const struct fetch *fetch, const char *key, uint32_t timeline) {
    const json_t *records = json_object_get(fetch->own->backup, "timelines");
    for (size_t i = json_array_size(records); i-- > 0;)
        if (number_of(json_array_get(records, i), key) == timeline)
            return json_array_get(records, i);
    return NULL;
}

/* Before it opens an epoch, ttorchd writes PROBE_POINT; before 0.6.0, an empty logical message. */
static status look_for_ttorchd(const struct fetch *fetch, const struct timelines *line, bool *ret_found,
                               struct error *error) {
    static const struct __attribute__((packed)) {
        size_t prefix_size, message_size;
        char prefix[sizeof "ttorch"];
    } message = {sizeof "ttorch", 0, "ttorch"};
    bool is_there = line->count > 0;
    uint64_t lsn = is_there ? line->ends[line->count - 1].lsn : 0;
    *ret_found = false;
    for (unsigned i = 0; i < 2 && is_there && !*ret_found; i++) {
        size_t offset = lsn % fetch->segment_size;
        if (get_segment(fetch, line->newest, lsn, &is_there, error) != OK)
            return FAILED;
        struct pages pages = is_there ? map_pages(fetch->temporary) : (struct pages){0};
        *ret_found = pages.length > offset &&
                     (memmem(pages.bytes + offset, pages.length - offset, PROBE_POINT, sizeof PROBE_POINT) != NULL ||
                      memmem(pages.bytes + offset, pages.length - offset, &message, sizeof message) != NULL);
        unmap_pages(pages);
        lsn += fetch->segment_size - offset;
    }
    return OK;
}

/* Sets `later` if a primary of this cluster has written that timeline. */
static status try_timeline(struct fetch *fetch, uint32_t timeline, struct error *error) {
    struct lineage *lineage;
    bool is_ours = find_last_record(fetch, "timeline", timeline) != NULL;
    if (timeline > fetch->last_timeline || (!is_ours && timeline <= lineage_last_timeline(fetch->own)))
        return OK;
    if (lineage_find(&lineage, fetch->backups, fetch->own, timeline, error) != OK)
        return FAILED;
    status result = is_ours ? OK : look_for_ttorchd(fetch, &lineage->line, &is_ours, error);
    if (is_ours)
        fetch->later = lineage;
    else
        lineage_free(lineage);
    return result;
}

static status choose_timeline(struct fetch *fetch, struct error *error) {
    auto_index struct archive_index index = {0};
    char others[64] = "";
    status result = OK;
    if (archive_index_read(&index, fetch->backups, error) != OK)
        return FAILED;
    printf(UNARCHIVE_NEWEST "%u\n", archive_index_newest(&index));
    for (uint32_t timeline = archive_index_newest_wal(&index);
         timeline > fetch->from.timeline && result == OK && fetch->later == NULL;
         timeline = archive_index_find_wal_below(&index, timeline)) {
        result = try_timeline(fetch, timeline, error);
        if (fetch->later == NULL)
            STR_ADD(others, "%s%u", *others != '\0' ? ", " : "", timeline);
    }
    if (result == OK && *others != '\0')
        printf(UNARCHIVE_REMARK "left out, as possibly of a copy, a restore or a drill: timeline %s\n", others);
    return result;
}

/* ---- the fetch ---- */

/* Writes the history files that PostgreSQL needs to get from one timeline to a later one. Skipped ones are empty. */
static status write_histories(const struct fetch *fetch, uint32_t above, uint32_t last, struct error *error) {
    for (uint32_t timeline = above + 1; timeline <= last; timeline++) {
        int length = lineage_prefix_length(fetch->later, timeline);
        auto_free char *text = memory_require(strndup(fetch->later->text, length > 0 ? (size_t)length : 0));
        if (file_write(STR_FORMAT("%s/" PG_HISTORY_FORMAT, fetch->directory, timeline), 0600, text, error) != OK)
            return FAILED;
    }
    return OK;
}

/* Neither pgBackRest nor PostgreSQL flushes this file. */
static status keep_segment(const struct fetch *fetch, uint32_t before, uint32_t timeline, uint64_t lsn,
                           struct error *error) {
    char name[SEGMENT_NAME_MAX];
    const char *path =
        STR_FORMAT("%s/%s", fetch->directory, wal_name_segment(timeline, lsn, fetch->segment_size, name));
    if (!path_create_directory(fetch->directory, 0700))
        return error_set(error, "%s: %s", fetch->directory, strerror(errno));
    if (write_histories(fetch, before, timeline, error) != OK)
        return FAILED;
    auto_close int fd = open(fetch->temporary, O_RDWR | O_CLOEXEC);
    if (fd < 0 || fchmod(fd, 0600) != 0 || fdatasync(fd) != 0 || rename(fetch->temporary, path) != 0)
        return error_set(error, "%s: %s", name, strerror(errno));
    printf(UNARCHIVE_FETCHED "%s\n", name);
    return OK;
}

/* Names archived WAL behind a missing segment. */
static status report_gap(const struct fetch *fetch, uint64_t lsn, struct error *error) {
    char text[LSN_TEXT_MAX];
    struct lineage *own = NULL;
    uint64_t end = 0;
    if (fetch->later == NULL && lineage_find(&own, fetch->backups, fetch->own, fetch->from.timeline, error) != OK)
        return FAILED;
    status result = lineage_find_end(own != NULL ? own : fetch->later, fetch->segment_size, &end, error);
    lineage_free(own);
    if (end > lsn + fetch->segment_size)
        printf(UNARCHIVE_REMARK "it has more behind a gap at %s\n", lsn_text(lsn, text));
    return result;
}

/* Whether another segment fits after so many bytes. Half of the free space stays, because the replay needs some. */
static bool archive_has_room(const char *data_directory, uint64_t fetched_bytes, uint64_t segment_size) {
    struct disk_space disk;
    return !disk_space_read(STR_FORMAT("%s/pg_wal", data_directory), &disk) ||
           disk.left_bytes > fetched_bytes + 2 * segment_size;
}

static status fetch_segments(const struct fetch *fetch, struct error *error) {
    uint64_t size = fetch->segment_size, first = (fetch->from.lsn - 1) / size * size;
    uint32_t before = fetch->from.timeline;
    for (uint64_t lsn = first;; lsn += size) {
        uint32_t timeline = fetch->later != NULL ? timelines_find(&fetch->later->line, lsn + size - 1) : before;
        const json_t *next = fetch->later == NULL ? find_last_record(fetch, "parent", timeline) : NULL;
        bool is_there, is_needed = lsn + size > fetch->from.lsn;
        if (next != NULL && read_lsn(text_of(next, "lsn")) < lsn + size)
            return OK; /* a failover has given the rest of this timeline up */
        if (!archive_has_room(fetch->data_directory, lsn - first, fetch->segment_size))
            return error_set(error, "the disk of pg_wal has too little free space");
        for (unsigned failures = 0; get_segment(fetch, timeline, lsn, &is_there, error) != OK;)
            if (!may_retry(&failures))
                return FAILED;
        if (!is_there && is_needed)
            return report_gap(fetch, lsn, error);
        if (is_there && lsn == first && !begins_with_own_wal(fetch)) {
            puts(UNARCHIVE_REMARK "the archived WAL does not match this member's");
            return OK;
        }
        if (is_needed && keep_segment(fetch, before, timeline, lsn, error) != OK)
            return FAILED;
        before = is_needed ? timeline : before;
    }
}

static status fetch_all(struct fetch *fetch, struct error *error) {
    if (fetch->segment_size == 0)
        return error_set(error, "this host has no WAL");
    DIRECTORY_FOREACH(entry, fetch->directory) {
        if (path_remove(entry.path, error) != OK)
            return FAILED;
    }
    for (unsigned failures = 0; choose_timeline(fetch, error) != OK;)
        if (!may_retry(&failures))
            return FAILED;
    if (fetch->later == NULL || timelines_have(&fetch->later->line, fetch->from.timeline, fetch->from.lsn))
        return fetch_segments(fetch, error);
    printf(UNARCHIVE_REMARK "its timeline %u forks off earlier, so only a restore can reach those commits\n",
           fetch->later->line.newest);
    return OK;
}

int continuation_fetch(const struct client *client, const struct backups *backups, const char *request) {
    const char *data_directory = backups->config->postgresql.data_directory;
    struct error error;
    char lsn[32];
    struct fetch fetch = {.backups = backups,
                          .data_directory = data_directory,
                          .directory = STR_FORMAT("%s/" FETCHED_WAL, data_directory),
                          .temporary = STR_FORMAT("%s/" UNARCHIVE_TEMPORARY, data_directory),
                          .segment_size = archive_find_segment_size(data_directory)};
    if (sscanf(request, "%u %31s %u", &fetch.from.timeline, lsn, &fetch.last_timeline) != 3 || read_lsn(lsn) == 0)
        return worker_fail("\"ttorch backup run\" is only for ttorchd");
    fetch.from.lsn = read_lsn(lsn);
    setvbuf(stdout, NULL, _IOLBF, 0);
    status result = status_get(client, &fetch.own, &error) == OK ? fetch_all(&fetch, &error) : FAILED;
    if (result != OK)
        printf("%.*s\n", (int)strcspn(error.text, "\n"), error.text);
    status_free(fetch.own);
    lineage_free(fetch.later);
    return result == OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* ---- fetching ---- */

/* pgBackRest exits with 1 if the archive has no such file. No other end, such as by a signal, may pass for that. */
status archive_get(const struct backups *backups, const char *data_directory, const char *name, const char *path,
                   bool *ret_is_there, struct error *error) {
    char errors[1024];
    const char *const argv[] = {"pgbackrest",
                                "archive-get",
                                STR_FORMAT("--config=%s", backups->settings),
                                STR_FORMAT("--stanza=%s", backups->stanza),
                                STR_FORMAT("--pg1-path=%s", data_directory),
                                "--log-level-console=off",
                                "--log-level-stderr=error",
                                "--no-archive-async",
                                name,
                                path,
                                NULL};
    int code = run_into(argv, STDERR_FILENO, errors, sizeof errors);
    *ret_is_there = code == 0;
    if (code == 0 || code == 1)
        return OK;
    const char *cause = errors + strcspn(errors, "\n"); /* it follows on a line of its own, such as a full disk */
    int length = (int)(cause - errors);
    cause += strspn(cause, "\n ");
    return error_set(error, "could not fetch %s from the archive: %.*s%s%.*s", name, length, errors,
                     cause[0] != '\0' ? " " : "", (int)strcspn(cause, "\n"), cause);
}

status archive_read_timelines(struct timelines *ret_line, const struct backups *backups, uint32_t timeline,
                              const char *data_directory, struct error *error) {
    const char *name = STR_FORMAT(PG_HISTORY_FORMAT, timeline);
    const char *path = STR_FORMAT("%s/%s", backups->config->data_directory, name);
    bool is_there;
    if (archive_get(backups, data_directory, name, path, &is_there, error) != OK)
        return FAILED;
    auto_free char *text = is_there ? file_read(path) : NULL;
    timelines_parse(ret_line, timeline, text);
    unlink(path);
    return OK;
}

/* PostgreSQL looks for later timelines one by one. The archive has an empty file for each that was skipped. A WAL
 * receiver also asks for the file of its first timeline, which a primary that was cloned later does not have. */
static status fetch_histories(const struct timelines *line, const struct backups *backups, const char *data_directory,
                              uint32_t first, struct error *error) {
    for (uint32_t timeline = first > 1 ? first : 2; timeline <= line->newest; timeline++) {
        const char *name = STR_FORMAT(PG_HISTORY_FORMAT, timeline);
        const char *path = STR_FORMAT("%s/" FETCHED_WAL "/%s", data_directory, name);
        bool is_there;
        if (file_exists(STR_FORMAT("%s/pg_wal/%s", data_directory, name)))
            continue;
        if (archive_get(backups, data_directory, name, path, &is_there, error) != OK ||
            (!is_there && file_touch(path, error) != OK))
            return FAILED;
    }
    return OK;
}

/* archive-get writes neither at once nor durably, and a segment counts by its name. */
static status fetch_whole(const struct backups *backups, const char *data_directory, const char *name,
                          bool *ret_is_there, struct error *error) {
    const char *temporary = STR_FORMAT("%s/" UNARCHIVE_TEMPORARY, data_directory);
    if (archive_get(backups, data_directory, name, temporary, ret_is_there, error) != OK)
        return FAILED;
    if (!*ret_is_there)
        return OK;
    auto_close int fd = open(temporary, O_RDWR | O_CLOEXEC);
    const char *path = STR_FORMAT("%s/" FETCHED_WAL "/%s", data_directory, name);
    if (fd < 0 || fdatasync(fd) != 0 || rename(temporary, path) != 0)
        return error_set(error, "%s: %s", name, strerror(errno));
    return OK;
}

/* A part would leave the data directory doubted, and still too far behind for a comparison with the primary. */
static status give_up_fetch(const char *fetched, struct error *error) {
    DIRECTORY_FOREACH(file, fetched) { (void)unlink(file.path); }
    (void)rmdir(fetched);
    return error_set(error, "the WAL from the archive does not fit into half of the free space");
}

status archive_fetch(const struct timelines *line, const struct backups *backups, const char *data_directory,
                     uint32_t timeline, uint64_t lsn, uint64_t segment_size, unsigned *ret_segments,
                     struct error *error) {
    bool is_there = true;
    const char *fetched = STR_FORMAT("%s/" FETCHED_WAL, data_directory);
    *ret_segments = 0;
    if (!path_create_directory(fetched, 0700))
        return error_set(error, "%s: %s", fetched, strerror(errno));
    if (fetch_histories(line, backups, data_directory, timeline, error) != OK)
        return FAILED;
    for (uint64_t segment = lsn / segment_size; is_there; segment++) {
        if (!archive_has_room(data_directory, *ret_segments * segment_size, segment_size))
            return give_up_fetch(fetched, error);
        char name[SEGMENT_NAME_MAX]; /* a segment in which a timeline begins has the end of its parent, too */
        wal_name_segment(timelines_find(line, (segment + 1) * segment_size - 1), segment * segment_size, segment_size,
                         name);
        if (fetch_whole(backups, data_directory, name, &is_there, error) != OK)
            return FAILED;
        *ret_segments += is_there;
    }
    return OK;
}

/* Other files can be old segments that wait to be used again. Without archive_mode, a primary marks none. */
static bool is_complete(const char *data_directory, const char *name) {
    return file_exists(STR_FORMAT("%s/pg_wal/archive_status/%s.ready", data_directory, name)) ||
           file_exists(STR_FORMAT("%s/pg_wal/archive_status/%s.done", data_directory, name));
}

/* A standby marks the last segment of a timeline as done, although it has only its beginning. */
static bool has_later_timeline(const char *data_directory, const char *name) {
    auto_glob glob_t found = {0};
    const char *pattern = STR_FORMAT("%s/pg_wal/????????%s", data_directory, name + 8);
    return glob(pattern, 0, NULL, &found) == 0 &&
           strcmp(strrchr(found.gl_pathv[found.gl_pathc - 1], '/') + 1, name) > 0;
}

static enum wal_author compare_pages(int ours, int archived) {
    char first[8192], second[sizeof first];
    off_t length = wal_pages_measure(ours);
    if (length == 0)
        return WAL_AUTHOR_UNKNOWN;
    for (off_t at = 0; at < length; at += (off_t)sizeof first)
        if (pread(ours, first, sizeof first, at) != pread(archived, second, sizeof second, at) ||
            memcmp(first, second, sizeof first) != 0)
            return WAL_AUTHOR_OTHER;
    return WAL_AUTHOR_US;
}

enum wal_author archive_find_author(const struct backups *backups, const char *name, const char *path, bool is_passed) {
    const char *data = backups->config->postgresql.data_directory;
    const char *own = STR_FORMAT("%s/pg_wal/%s", data, name);
    if ((!is_passed && !is_complete(data, name)) || has_later_timeline(data, name))
        return WAL_AUTHOR_UNKNOWN;
    auto_close int ours = open(own, O_RDONLY | O_CLOEXEC), archived = open(path, O_RDONLY | O_CLOEXEC);
    enum wal_author author = ours >= 0 && archived >= 0 ? compare_pages(ours, archived) : WAL_AUTHOR_UNKNOWN;
    return file_exists(own) ? author : WAL_AUTHOR_UNKNOWN; /* PostgreSQL may have reused the file meanwhile */
}

uint64_t archive_find_segment_size(const char *data_directory) {
    struct stat segment = {0};
    auto_glob glob_t found = {0};
    if (glob(STR_FORMAT("%s/pg_wal/????????????????????????", data_directory), 0, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc && stat(found.gl_pathv[i], &segment) != 0; i++)
            continue; /* a checkpoint has removed that one */
    return (uint64_t)segment.st_size;
}
