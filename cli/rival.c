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
    bool is_copy = text != NULL && lineage_text_is_of_copy(text);
    free(text);
    json_array_foreach(json_object_get(info, "archive"), i, archive) {
        unsigned archived, high, low;
        if (sscanf(text_of(archive, "max"), "%8X%8X%8X", &archived, &high, &low) != 3 ||
            !has_identifier(data, find_identifier(info, json_object_get(archive, "database"))))
            continue;
        if (is_copy || !timelines_have(&own, archived, ((uint64_t)high << 32) + low * find_segment_size(data) + 1) ||
            find_restored_above(&own, archived) != 0)
            return true;
    }
    return false;
}

/* ---- before a restore ---- */

/* Segments by their place in the WAL, whatever their size is. */
struct segments {
    uint64_t first, last;
    bool has_any;
};

/* `directory` is an entry of the archive's index. pgBackRest names a segment "SEGMENT-CHECKSUM". */
static status add_segments(struct segments *segments, const struct lineage *lineage, const char *directory,
                           struct error *error) {
    char path[160], *rest, *names = malloc(LISTING_MAX);
    if (names == NULL)
        return error_set(error, "out of memory");
    snprintf(path, sizeof path, "%s/%.16s", lineage->index.path, directory);
    status result =
        backups_read(lineage->backups, "repo-ls", (const char *const[]){path, NULL}, names, LISTING_MAX, error);
    for (const char *name = result == OK ? strtok_r(names, "\n", &rest) : NULL; name != NULL;
         name = strtok_r(NULL, "\n", &rest)) {
        unsigned high, low;
        char dash;
        if (sscanf(name, "%*8X%8X%8X%c", &high, &low, &dash) != 3 || dash != '-')
            continue;
        uint64_t place = (uint64_t)high << 32 | low;
        segments->first = !segments->has_any || place < segments->first ? place : segments->first;
        segments->last = place > segments->last ? place : segments->last;
        segments->has_any = true;
    }
    free(names);
    return result;
}

/* The index is sorted, so the first and the last directory of a timeline have both ends. */
static status find_segments(struct segments *ret_segments, const struct lineage *lineage, uint32_t timeline,
                            struct error *error) {
    const char *first = NULL, *last = NULL;
    char prefix[9];
    snprintf(prefix, sizeof prefix, "%08X", timeline);
    for (const char *name = lineage->index.listing; *name != '\0'; name = strchrnul(name, '\n'), name += *name != '\0')
        if (strncmp(name, prefix, 8) == 0 && strspn(name, "0123456789ABCDEF") == DIRECTORY_NAME) {
            first = first != NULL ? first : name;
            last = name;
        }
    *ret_segments = (struct segments){0};
    if (first != NULL && add_segments(ret_segments, lineage, first, error) != OK)
        return FAILED;
    return last != first ? add_segments(ret_segments, lineage, last, error) : OK;
}

/* Goes down from the newest timeline, as far as a restore by which the cluster gave up everything before it. */
status rival_check(const struct lineage *lineage, uint32_t oldest, struct error *error) {
    uint64_t left_at = UINT64_MAX; /* the first segment that this history has on a later timeline */
    for (uint32_t timeline = lineage->line.newest; timeline >= oldest && timeline > 0; timeline--) {
        struct segments segments;
        bool is_ours = timelines_have(&lineage->line, timeline, 0);
        if (find_segments(&segments, lineage, timeline, error) != OK)
            return FAILED;
        if (segments.has_any && (!is_ours || segments.last >= left_at)) {
            error_set(error, "the archive has two histories: timeline %u has WAL that is not part of timeline %u",
                      timeline, lineage->line.newest);
            return error_hint(error,
                              "If timeline %u is of a restore test or another copy, add --timeline %u. If the cluster "
                              "went on with it, add --timeline %u.",
                              lineage->line.newest, timeline, lineage->line.newest);
        }
        if (is_ours && lineage_is_own_restore(lineage, timeline))
            break;
        left_at = segments.has_any ? segments.first : left_at;
    }
    return OK;
}
