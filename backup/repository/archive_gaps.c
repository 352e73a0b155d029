#include "backup/repository/archive_gaps.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define DIRECTORY_NAME 16 /* "0000000200000000": a timeline, and the upper half of an LSN */

/* A segment in which a timeline ends is archived under the next one. `ret_lsn`: the end of the last segment from
 * `from` to `to` that the archive lacks; 0 = it has all of them. */
static status gaps_find(const struct lineage *lineage, uint64_t segment_size, uint64_t from, uint64_t to,
                        uint64_t *ret_lsn, struct error *error) {
    char name[32], directory[DIRECTORY_NAME + 1] = "", *names = NULL;
    *ret_lsn = 0;
    for (uint64_t end = to - to % segment_size; *ret_lsn == 0 && end > from; end -= segment_size) {
        uint64_t begin = end - segment_size;
        snprintf(name, sizeof name, "%08" PRIX32 "%08" PRIX32 "%08" PRIX32 "-", timelines_find(&lineage->line, end - 1),
                 (uint32_t)(begin >> 32), (uint32_t)((begin & UINT32_MAX) / segment_size));
        if (strncmp(directory, name, DIRECTORY_NAME) != 0) {
            snprintf(directory, sizeof directory, "%.16s", name);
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
