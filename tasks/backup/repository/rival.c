#include "tasks/backup/repository/rival.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "base/time.h"
#include "client/text.h"
#include "client/waiter.h"
#include "model/restore.h"
#include "postgres/files/wal_names.h"
#include "tasks/backup/repository/backup_expiry.h"
#include "tasks/backup/repository/versions.h"

#define SILENCE_S      75         /* with ttorch's archive_timeout, a primary with writes archives every 60 s */
#define LOOK_EVERY     msec(2000) /* each look starts pgBackRest three times */
#define SIGN_FILE      "ttorch.alive"
#define USUAL_SEGMENT  (16 << 20)
#define DIRECTORY_NAME 16 /* "0000000200000000": a timeline, and the upper half of an LSN */

/* The first timeline above `timeline` that a restore has begun; 0 = none. A failover does not skip so many. */
static uint32_t find_restored_above(const struct timelines *line, uint32_t timeline) {
    for (unsigned i = 0; i < line->count; i++) {
        uint32_t child = i + 1 < line->count ? line->ends[i + 1].timeline : line->newest;
        if (child > timeline && child - line->ends[i].timeline >= TIMELINES_FREE)
            return child;
    }
    return 0;
}

/* ---- before backups are enabled ---- */

/* Equal numbers prove nothing: a snapshot of a server goes on with the same timeline. */
static enum wal_author compare_segment(const struct backups *tried, const struct cluster_status *own, const char *name,
                                       uint64_t end) {
    bool is_there = false;
    uint64_t lsn = read_lsn(status_member(own, own->primary)->lsn);
    const char *path = STR_FORMAT("%s/ttorchd.segment-%d", tried->config->data_directory, (int)getpid());
    enum wal_author author =
        archive_get(tried, tried->config->postgresql.data_directory, name, path, &is_there, NULL) == OK && is_there
            ? archive_find_author(tried, name, path, end <= read_lsn(status_member(own, tried->config->member)->lsn))
            : WAL_AUTHOR_UNKNOWN;
    unlink(path);
    return author == WAL_AUTHOR_UNKNOWN && lsn != 0 && end > lsn ? WAL_AUTHOR_OTHER : author;
}

/* A cluster that restores its own backup archives the new timeline at once. So if that is missing, this is a copy. */
enum wal_author rival_find_author(const struct backups *tried, const struct cluster_status *own, const json_t *info) {
    uint32_t timeline = lineage_last_timeline(own);
    struct timelines line;
    enum wal_author author = WAL_AUTHOR_US;
    uint64_t identifier, segment_size = archive_find_segment_size(tried->config->postgresql.data_directory);
    auto_free char *text = lineage_read_local(tried, timeline);
    timelines_parse(&line, timeline, text);
    bool is_copy = text != NULL && lineage_text_is_of_copy(text);
    EACH_ROW(archive, json_object_get(info, "archive")) {
        struct wal_name last;
        if (!wal_name_parse(text_of(archive, "max"), &last))
            continue;
        if (segment_size == 0 || timeline == 0 || !lineage_read_identifier(tried, &identifier))
            return WAL_AUTHOR_UNKNOWN;
        const json_t *server = backups_find_server(info, json_object_get(archive, "database"));
        if (identifier != (uint64_t)json_integer_value(json_object_get(server, "system-id")))
            continue;
        uint64_t begin = wal_name_start(last, segment_size);
        if (!timelines_have(&line, last.timeline, begin + 1) || find_restored_above(&line, last.timeline) != 0)
            return WAL_AUTHOR_OTHER;
        enum wal_author found = compare_segment(tried, own, text_of(archive, "max"), begin + segment_size);
        if (found == WAL_AUTHOR_OTHER || (found == WAL_AUTHOR_UNKNOWN && is_copy))
            return WAL_AUTHOR_OTHER;
        author = found == WAL_AUTHOR_US ? author : found;
    }
    return author;
}

uint32_t rival_find_timeline(const json_t *info) {
    unsigned timeline = 0;
    EACH_ROW(archive, json_object_get(info, "archive")) { /* the last one is of the present PostgreSQL */
        struct wal_name last;
        if (wal_name_parse(text_of(archive, "max"), &last))
            timeline = last.timeline;
    }
    return timeline;
}

/* ---- before a claim ---- */

/* When the newest file in `directory` whose name has this beginning was stored; 0 = there is none. */
static status find_time(const struct backups *backups, const char *directory, const char *name, int64_t *ret_s,
                        struct error *error) {
    const char *const options[] = {"--output=json", FIRST_REPOSITORY, STR_FORMAT("--filter=^%s", name),
                                   STR_FORMAT("archive/%s%s", backups->stanza, directory), NULL};
    char listing[4096];
    *ret_s = 0;
    if (backups_read(backups, "repo-ls", options, listing, sizeof listing, error) != OK)
        return FAILED;
    json_auto_t *files = json_loads(listing, 0, NULL);
    for (void *each = json_object_iter(files); each != NULL; each = json_object_iter_next(files, each))
        if (number_of(json_object_iter_value(each), "time") > *ret_s)
            *ret_s = number_of(json_object_iter_value(each), "time");
    return OK;
}

/* Without the look for archive.info, pgBackRest would create the directories below an empty mount point. */
status rival_leave_sign(const struct backups *backups, struct error *error) {
    const char *const options[] = {FIRST_REPOSITORY, STR_FORMAT("archive/%s/" SIGN_FILE, backups->stanza), NULL};
    int64_t stored_s;
    if (find_time(backups, "", "archive.info", &stored_s, error) != OK)
        return FAILED;
    return stored_s != 0 && !backups->is_read_only ? backups_run(backups, "repo-put", options, error) : OK;
}

/* When the last segment of the archive was stored, by the repository's clock; 0 = there is none. */
static status find_last_write(const struct backups *backups, int64_t *ret_s, struct error *error) {
    json_auto_t *info = NULL;
    const json_t *last = NULL;
    *ret_s = 0;
    if (backups_info(backups, &info, error) != OK)
        return FAILED;
    EACH_ROW(archive, json_object_get(info, "archive")) {
        if (number_of(json_object_get(archive, "database"), "repo-key") == 1 && *text_of(archive, "max") != '\0')
            last = archive;
    }
    if (last == NULL)
        return OK;
    const char *name = text_of(last, "max");
    if (find_time(backups, STR_FORMAT("/%s/%.16s", text_of(last, "id"), name), name, ret_s, error) != OK)
        return FAILED;
    return *ret_s > 0 ? OK : error_set(error, "pgBackRest does not tell when %s was archived", name);
}

status rival_check_gone(const struct backups *backups, const struct cluster_status *own, bool accepts_later_wal,
                        struct error *error) {
    int64_t first_s, last_s, first_sign_s, last_sign_s;
    if (find_last_write(backups, &first_s, error) != OK ||
        find_time(backups, "", SIGN_FILE, &first_sign_s, error) != OK)
        return FAILED;
    if (!accepts_later_wal && !flag_of(own->side, "independent") && flag_of(own->backup, "read_only") &&
        lineage_was_restored(backups, own, 0) && !lineage_was_restored(backups, own, first_s))
        return error_set_hint(error,
                              "For a staging copy, run \"ttorch backup stage\". If that cluster is gone for good, and "
                              "you give up its later commits, add --accept-problems.",
                              "the other cluster has archived WAL since this one was restored from its backup");
    int64_t age_s = (int64_t)(time_wall_ms() / 1000) - (first_s > first_sign_s ? first_s : first_sign_s);
    if (age_s >= SILENCE_S)
        return OK;
    int64_t left_s = age_s > 0 ? SILENCE_S - age_s : SILENCE_S;
    printf("Another cluster has just written into this repository. Waiting %d s, to see that it is gone.\n",
           (int)left_s);
    fflush(stdout);
    struct waiter waiter = waiter_within(left_s * NSEC_PER_SEC);
    waiter.interval = LOOK_EVERY;
    while (waiter_next(&waiter)) {
        if (find_last_write(backups, &last_s, error) != OK ||
            find_time(backups, "", SIGN_FILE, &last_sign_s, error) != OK)
            return FAILED;
        if (last_s != first_s || last_sign_s != first_sign_s)
            return error_set_hint(
                error,
                "Stop that cluster for good, or use another repository. For a staging copy, run: ttorch backup stage",
                "another cluster still archives into this repository");
    }
    return OK;
}

/* ---- before a restore ---- */

/* The index is sorted, so the last directory of a timeline has its last segment. `ret_end` is the place after that one,
 * by the numbers in its name; 0 = the timeline has none. */
static status find_end(uint64_t *ret_end, const struct lineage *lineage, uint32_t timeline, struct error *error) {
    const char *last = NULL, *prefix = STR_FORMAT("%08X", timeline);
    char *names, *rest;
    for (const char *name = lineage->index.listing; *name != '\0'; name = str_next_line(name))
        if (strncmp(name, prefix, 8) == 0 && strspn(name, "0123456789ABCDEF") == DIRECTORY_NAME)
            last = name;
    *ret_end = 0;
    if (last == NULL)
        return OK;
    if (lineage_list_segments(lineage, last, &names, error) != OK)
        return FAILED;
    for (const char *name = strtok_r(names, "\n", &rest); name != NULL; name = strtok_r(NULL, "\n", &rest)) {
        struct wal_name segment;
        if (!wal_name_parse(name, &segment) || *segment.suffix != '-')
            continue;
        uint64_t place = (uint64_t)segment.high << 32 | segment.low;
        *ret_end = place >= *ret_end ? place + 1 : *ret_end;
    }
    free(names);
    return OK;
}

/* The first segment that this history no longer has on `timeline`, one of its ancestors. */
static uint64_t find_fork(const struct lineage *lineage, uint32_t timeline, uint64_t segment_size) {
    uint64_t lsn = timelines_left_at(&lineage->line, timeline).lsn;
    return (lsn >> 32 << 32) | (lsn & UINT32_MAX) / segment_size;
}

/* Goes down from the followed timeline, as far as a restore by which the cluster gave up everything before it. */
status rival_list(const struct lineage *lineage, const struct backup_set *sets, unsigned count,
                  char ret_timelines[static RIVAL_LIST_MAX], bool *ret_are_earlier, struct error *error) {
    uint32_t oldest = UINT32_MAX;
    uint64_t segment_size = 0;
    for (unsigned i = 0; i < count; i++) {
        oldest = sets[i].timeline < oldest ? sets[i].timeline : oldest;
        segment_size = sets[i].segment_size > segment_size ? sets[i].segment_size : segment_size;
    }
    segment_size = segment_size != 0 ? segment_size : USUAL_SEGMENT;
    ret_timelines[0] = '\0';
    bool are_earlier = true;
    for (uint32_t timeline = lineage->line.newest; timeline >= oldest && timeline > 0; timeline--) {
        uint64_t end;
        bool is_ours = timelines_have(&lineage->line, timeline, 0);
        if (find_end(&end, lineage, timeline, error) != OK)
            return FAILED;
        size_t used = strlen(ret_timelines);
        bool is_rival = end != 0 && timeline != lineage->line.newest &&
                        (!is_ours || end > find_fork(lineage, timeline, segment_size));
        if (is_rival && (!is_ours || find_restored_above(&lineage->line, timeline) != 0))
            are_earlier = false;
        if (is_rival && used + sizeof ", 4294967295" < RIVAL_LIST_MAX)
            str_append(ret_timelines, RIVAL_LIST_MAX, "%s%u", used > 0 ? ", " : "", timeline);
        if (is_ours && lineage_is_own_restore(lineage, timeline))
            break;
    }
    *ret_are_earlier = are_earlier;
    return OK;
}

/* ---- while the cluster archives ---- */

/* Compares two segments: the one that blocks the archiver, if any does, and the last one of the present timeline. The
 * status is read after the listing, so that the primary's position includes all that it has archived itself. */
bool rival_has_taken_names(const struct lineage *lineage, const struct client *client, uint64_t archived) {
    const struct backups *backups = lineage->backups;
    uint64_t place, size = archive_find_segment_size(backups->config->postgresql.data_directory);
    uint32_t timeline = lineage->line.newest;
    auto_status *own = NULL;
    struct error error;
    char name[SEGMENT_NAME_MAX];
    if (lineage->is_foreign && !lineage->is_former) /* the hosts went back behind a major upgrade */
        return status_get(client, &own, &error) == OK && own->fresh && !versions_await_backup(own);
    if (size == 0 || lineage->is_former || find_end(&place, lineage, timeline, &error) != OK ||
        status_get(client, &own, &error) != OK || own->timeline != timeline)
        return false;
    /* The cluster has gone back behind a restore or a recovery. A new cluster would restore that timeline. */
    if (archive_index_find_wal_below(&lineage->index, UINT32_MAX) >= own->newest_timeline + TIMELINES_FREE)
        return true;
    wal_name_segment(timelines_find(&lineage->line, archived + size - 1), archived, size, name);
    if (file_exists(
            STR_FORMAT("%s/pg_wal/archive_status/%s.ready", backups->config->postgresql.data_directory, name)) &&
        compare_segment(backups, own, name, 0) == WAL_AUTHOR_OTHER)
        return true;
    uint64_t end = (place >> 32 << 32) + (place & UINT32_MAX) * size;
    return end > archived &&
           compare_segment(backups, own, wal_name_segment(timeline, end - 1, size, name), end) == WAL_AUTHOR_OTHER;
}
