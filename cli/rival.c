#include "cli/rival.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "cli/text.h"
#include "model/restore.h"

#define LISTING_MAX    (1 << 20)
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

/* Returns 0 if the data directory has no WAL. */
static uint64_t find_segment_size(const char *data_directory) {
    char pattern[PATH_MAX];
    struct stat segment = {0};
    glob_t found;
    snprintf(pattern, sizeof pattern, "%s/pg_wal/????????????????????????", data_directory);
    if (glob(pattern, 0, NULL, &found) == 0)
        (void)stat(found.gl_pathv[0], &segment);
    globfree(&found);
    return (uint64_t)segment.st_size;
}

/* pg_control begins with the system identifier. */
static bool has_identifier(const char *data_directory, json_int_t archived) {
    char path[PATH_MAX];
    uint64_t identifier = 0;
    snprintf(path, sizeof path, "%s/global/pg_control", data_directory);
    FILE *control = fopen(path, "re");
    if (control == NULL)
        return false;
    bool is_read = fread(&identifier, sizeof identifier, 1, control) == 1;
    fclose(control);
    return is_read && identifier == (uint64_t)archived;
}

/* Each repository has an entry for each PostgreSQL that the stanza has had. */
static json_int_t find_identifier(const json_t *info, const json_t *database) {
    const json_t *entry;
    size_t i;
    json_array_foreach(json_object_get(info, "db"), i, entry) {
        if (number_of(entry, "id") == number_of(database, "id") &&
            number_of(entry, "repo-key") == number_of(database, "repo-key"))
            return json_integer_value(json_object_get(entry, "system-id"));
    }
    return 0;
}

/* A cluster that restores its own backup archives the new timeline at once. So if that is missing, this is a copy. */
bool rival_has_archived(const struct config *config, uint32_t timeline, const json_t *info) {
    const char *data = config->postgresql.data_directory;
    char path[PATH_MAX];
    struct timelines own;
    const json_t *archive;
    size_t i;
    snprintf(path, sizeof path, "%s/pg_wal/%08X.history", data, timeline);
    char *text = file_read(path);
    timelines_parse(&own, timeline, text);
    free(text);
    json_array_foreach(json_object_get(info, "archive"), i, archive) {
        unsigned archived, high, low;
        if (sscanf(text_of(archive, "max"), "%8X%8X%8X", &archived, &high, &low) != 3 ||
            !has_identifier(data, find_identifier(info, json_object_get(archive, "database"))))
            continue;
        if (!timelines_have(&own, archived, ((uint64_t)high << 32) + low * find_segment_size(data) + 1) ||
            find_restored_above(&own, archived) != 0)
            return true;
    }
    return false;
}

/* ---- before a restore ---- */

struct arrivals {
    int64_t first_s, last_s; /* when the repository got the first and the last file; 0 = it has none */
};

/* `directory` is an entry of the archive's index. */
static status add_arrivals(struct arrivals *arrivals, const struct lineage *lineage, const char *directory,
                           struct error *error) {
    char path[160], *text = malloc(LISTING_MAX);
    const char *name;
    json_t *file;
    if (text == NULL)
        return error_set(error, "out of memory");
    snprintf(path, sizeof path, "%s/%.16s", lineage->index.path, directory);
    status result = backups_read(lineage->backups, "repo-ls", (const char *const[]){"--output=json", path, NULL}, text,
                                 LISTING_MAX, error);
    json_t *listing = result == OK ? json_loads(text, 0, NULL) : NULL;
    free(text);
    json_object_foreach(listing, name, file) {
        int64_t time_s = number_of(file, "time");
        if (time_s != 0 && (arrivals->first_s == 0 || time_s < arrivals->first_s))
            arrivals->first_s = time_s;
        if (time_s > arrivals->last_s)
            arrivals->last_s = time_s;
    }
    json_decref(listing);
    return result;
}

/* The index is sorted, so the first and the last directory of a timeline have both times. */
static status find_arrivals(struct arrivals *ret_arrivals, const struct lineage *lineage, uint32_t timeline,
                            struct error *error) {
    const char *first = NULL, *last = NULL;
    char prefix[9];
    snprintf(prefix, sizeof prefix, "%08X", timeline);
    for (const char *name = lineage->index.listing; *name != '\0'; name = strchrnul(name, '\n'), name += *name != '\0')
        if (strncmp(name, prefix, 8) == 0 && strspn(name, "0123456789ABCDEF") == DIRECTORY_NAME) {
            first = first != NULL ? first : name;
            last = name;
        }
    *ret_arrivals = (struct arrivals){0};
    if (first != NULL && add_arrivals(ret_arrivals, lineage, first, error) != OK)
        return FAILED;
    return last != first ? add_arrivals(ret_arrivals, lineage, last, error) : OK;
}

/* When the first WAL of this history from `timeline` on arrived. */
static status find_beginning(int64_t *ret_time_s, const struct lineage *lineage, uint32_t timeline,
                             struct error *error) {
    struct arrivals arrivals = {0};
    for (unsigned i = 0; i <= lineage->line.count && arrivals.first_s == 0; i++) {
        uint32_t next = i < lineage->line.count ? lineage->line.ends[i].timeline : lineage->line.newest;
        if (next >= timeline && find_arrivals(&arrivals, lineage, next, error) != OK)
            return FAILED;
    }
    *ret_time_s = arrivals.first_s;
    return OK;
}

/* After a failover the new primary archives some WAL of the old timeline, so only restores count. */
status rival_check(const struct lineage *lineage, struct error *error) {
    uint32_t rival = 0, known = 0;
    int64_t began_s = 0;
    const char *cursor = lineage->index.listing;
    for (uint32_t timeline, previous = 0; (timeline = archive_index_next(&cursor, true)) != 0; previous = timeline) {
        uint32_t restored = find_restored_above(&lineage->line, timeline);
        struct arrivals arrivals;
        if (restored == 0 || timeline == previous)
            continue;
        if ((restored != known && find_beginning(&began_s, lineage, restored, error) != OK) ||
            find_arrivals(&arrivals, lineage, timeline, error) != OK)
            return FAILED;
        known = restored;
        rival = began_s != 0 && arrivals.last_s > began_s ? timeline : rival;
    }
    if (rival == 0)
        return OK;
    error_set(error,
              "two clusters have written into this archive: timeline %u went on after a restore had begun timeline %u",
              rival, lineage->line.newest);
    return error_hint(
        error, "For the cluster that was there first, add --timeline %u. For its restored copy, add --timeline %u.",
        rival, lineage->line.newest);
}
