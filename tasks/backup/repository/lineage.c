#include "tasks/backup/repository/lineage.h"

#include <errno.h>
#include <stdlib.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/str.h"
#include "base/time.h"
#include "client/text.h"
#include "postgres/files/control.h"
#include "postgres/files/names.h"
#include "postgres/files/wal_names.h"
#include "tasks/backup/repository/versions.h"

#define ANSWER_MAX  (1 << 20)
#define NAME_LENGTH 16 /* of both "00000002.history" and the directory "0000000200000000" */

/* ---- the archive ---- */

static status read_answer(const struct backups *backups, const char *command, const char *path, char **ret_text,
                          struct error *error) {
    return backups_read_long(backups, command, (const char *const[]){path, NULL}, ANSWER_MAX, ret_text, error);
}

static status read_index(struct archive_index *ret_index, const struct backups *backups, unsigned server,
                         struct error *error) {
    struct archive_index index = {0};
    if (backups_find_archive(backups, server, &index.place, error) != OK ||
        read_answer(backups, "repo-ls", index.place.path, &index.listing, error) != OK)
        return FAILED;
    *ret_index = index;
    return OK;
}

status archive_index_read(struct archive_index *ret_index, const struct backups *backups, struct error *error) {
    return read_index(ret_index, backups, 0, error);
}

void archive_index_free(struct archive_index *index) {
    free(index->listing);
    index->listing = NULL;
}

/* Moves `cursor` through a listing. Returns the timeline of the next entry; 0 = there is none. */
static uint32_t archive_index_next(const char **cursor, bool only_wal) {
    while (**cursor != '\0') {
        char digits[9] = "";
        const char *name = *cursor;
        *cursor = str_next_line(name);
        if (strcspn(name, "\n") == NAME_LENGTH && sscanf(name, "%8[0-9A-F]", digits) == 1 &&
            !(only_wal && name[8] == '.'))
            return (uint32_t)strtoul(digits, NULL, 16);
    }
    return 0;
}

static uint32_t find_newest(const struct archive_index *index, bool only_wal, uint64_t limit) {
    uint32_t newest = 0, timeline;
    for (const char *cursor = index->listing; (timeline = archive_index_next(&cursor, only_wal)) != 0;)
        newest = timeline > newest && timeline < limit ? timeline : newest;
    return newest;
}

uint32_t archive_index_newest_wal(const struct archive_index *index) { return find_newest(index, true, UINT64_MAX); }

uint32_t archive_index_newest(const struct archive_index *index) { return find_newest(index, false, UINT64_MAX); }

uint32_t archive_index_find_wal_below(const struct archive_index *index, uint32_t limit) {
    return find_newest(index, true, limit);
}

const char *archive_index_list_wal(const struct archive_index *index, char *ret_text, size_t size) {
    uint32_t last = 0, timeline;
    ret_text[0] = '\0';
    for (const char *cursor = index->listing; (timeline = archive_index_next(&cursor, true)) != 0; last = timeline)
        if (timeline != last)
            str_append(ret_text, size, "%s%u", last != 0 ? ", " : "", timeline);
    return ret_text;
}

bool archive_index_has_history(const struct archive_index *index, uint32_t timeline) {
    return strstr(index->listing, STR_FORMAT(PG_HISTORY_FORMAT, timeline)) != NULL;
}

/* `ret_text` is NULL if the archive has no such file. */
static status read_archived(const struct lineage *lineage, uint32_t timeline, char **ret_text, struct error *error) {
    *ret_text = NULL;
    if (!archive_index_has_history(&lineage->index, timeline))
        return OK;
    return read_answer(lineage->backups, "repo-get",
                       STR_FORMAT("%s/" PG_HISTORY_FORMAT, lineage->index.place.path, timeline), ret_text, error);
}

/* ---- what the cluster knows ---- */

#define HISTORY_PATH "%s/pg_wal/" PG_HISTORY_FORMAT /* of a data directory and a timeline */

char *lineage_read_local(const struct backups *backups, uint32_t timeline) {
    return file_read(STR_FORMAT(HISTORY_PATH, backups->config->postgresql.data_directory, timeline));
}

/* An empty file stands for a timeline that was skipped. */
static bool has_content(const char *text) { return text != NULL && *text != '\0'; }

uint32_t lineage_find_local_timeline(const struct backups *backups) {
    uint32_t newest = 1;
    const char *path = STR_FORMAT("%s/pg_wal", backups->config->postgresql.data_directory);
    DIRECTORY_FOREACH(entry, path) {
        const char *name = entry.name;
        uint32_t timeline = archive_index_next(&name, false);
        auto_free char *text = timeline > newest ? lineage_read_local(backups, timeline) : NULL;
        if (has_content(text))
            newest = timeline;
    }
    return newest;
}

bool lineage_read_identifier(const struct backups *backups, uint64_t *ret_identifier) {
    return control_read_identifier(ret_identifier, backups->config->postgresql.data_directory);
}

/* Returns 0 if the cluster has no primary, or ttorchd does not answer. */
static uint32_t timeline_of(const struct cluster_status *own) {
    return own->timeline > 0 ? (uint32_t)own->timeline : 0;
}

static const json_t *records_of(const struct cluster_status *own) { return json_object_get(own->backup, "timelines"); }

uint32_t lineage_last_timeline(const struct cluster_status *own) {
    size_t count = json_array_size(records_of(own));
    if (timeline_of(own) != 0 || count == 0)
        return timeline_of(own);
    return (uint32_t)number_of(json_array_get(records_of(own), count - 1), "timeline");
}

/* The cluster records where each of its recent timelines began. NULL: no record has this one as its `key`. */
static const json_t *find_record(const struct cluster_status *own, const char *key, uint32_t timeline) {
    EACH_ROW(record, records_of(own)) {
        if (number_of(record, key) == timeline)
            return record;
    }
    return NULL;
}

/* Takes `text` if it has the recorded switch point, and frees it otherwise. */
static bool take_text(struct lineage *lineage, uint32_t timeline, char *text, const json_t *record) {
    struct timelines *line = &lineage->line;
    timelines_parse(line, timeline, text);
    unsigned count = line->count;
    if (count > 0 && (record == NULL || (line->ends[count - 1].timeline == number_of(record, "parent") &&
                                         line->ends[count - 1].lsn == read_lsn(text_of(record, "lsn"))))) {
        lineage->text = text;
        return true;
    }
    free(text);
    return false;
}

/* A recorded timeline whose history file is nowhere has no WAL in the archive either: its parent is followed then. */
static status read_history(struct lineage *lineage, const struct cluster_status *own, uint32_t timeline,
                           struct error *error) {
    for (;;) {
        char *archived;
        const json_t *record = lineage->is_foreign ? NULL : find_record(own, "timeline", timeline);
        if (!lineage->is_foreign && !lineage->is_former &&
            take_text(lineage, timeline, lineage_read_local(lineage->backups, timeline), record))
            return OK;
        if (read_archived(lineage, timeline, &archived, error) != OK)
            return FAILED;
        bool is_there = has_content(archived);
        if (take_text(lineage, timeline, archived, record))
            return OK;
        if (record == NULL)
            break;
        uint32_t parent = (uint32_t)number_of(record, "parent");
        if (is_there || parent >= timeline) {
            error_set(error, "timeline %u in the archive is not this cluster's timeline %u", timeline, timeline);
            return error_hint(error, "To restore the history before that timeline, add --timeline %u.", parent);
        }
        timeline = parent;
    }
    lineage->text = memory_copy_text("");
    return OK;
}

static status check_archived(const struct lineage *lineage, uint32_t wanted, struct error *error) {
    uint32_t timeline;
    for (const char *cursor = lineage->index.listing; (timeline = archive_index_next(&cursor, false)) != 0;)
        if (timeline == wanted)
            return OK;
    error_set(error, "the archive has no timeline %u", wanted);
    return error_hint(error, "Its newest one is %u.", archive_index_newest_wal(&lineage->index));
}

/* A member without contact to the majority may have missed a failover. It cannot tell whose a later timeline is. */
static status choose_timeline(const struct lineage *lineage, const struct cluster_status *own, uint32_t *ret_timeline,
                              struct error *error) {
    uint32_t archived = archive_index_newest_wal(&lineage->index), known = lineage_last_timeline(own);
    bool is_certain = known != 0 && own->fresh;
    if (known == 0)
        known = lineage_find_local_timeline(lineage->backups);
    bool is_ours_now = !lineage->is_foreign && !lineage->is_former;
    if (is_ours_now && !is_certain && archived > known) {
        error_set(error,
                  "the archive has timeline %u, but this member knows only timeline %u and cannot ask the cluster",
                  archived, known);
        return error_hint(error,
                          "If the cluster went on without this member, add --timeline %u; if not, --timeline %u.",
                          archived, known);
    }
    *ret_timeline = is_ours_now ? known : archived;
    return OK;
}

static bool has_other_data(const struct archive_index *index, const struct backups *backups,
                           const struct cluster_status *own) {
    uint64_t identifier = strtoull(text_of(own->backup, "system_identifier"), NULL, 10);
    if (identifier == 0)
        (void)lineage_read_identifier(backups, &identifier);
    return index->place.last_identifier != identifier;
}

static bool is_foreign(const struct archive_index *index, const struct backups *backups,
                       const struct cluster_status *own) {
    return (has_other_data(index, backups, own) && !versions_await_backup(own)) || backups->is_read_only ||
           flag_of(own->backup, "read_only");
}

bool lineage_is_foreign(const struct backups *backups, const struct cluster_status *own) {
    auto_index struct archive_index index = {0};
    struct error unreadable;
    if (archive_index_read(&index, backups, &unreadable) != OK)
        return backups->is_read_only;
    return is_foreign(&index, backups, own);
}

status lineage_find(struct lineage **ret_lineage, const struct backups *backups, const struct cluster_status *own,
                    uint32_t wanted, struct error *error) {
    return lineage_find_on(ret_lineage, backups, own, 0, wanted, error);
}

status lineage_find_on(struct lineage **ret_lineage, const struct backups *backups, const struct cluster_status *own,
                       unsigned server, uint32_t wanted, struct error *error) {
    struct lineage *lineage = memory_zeroed(sizeof *lineage);
    lineage->backups = backups;
    status result = read_index(&lineage->index, backups, server, error);
    lineage->is_foreign = is_foreign(&lineage->index, backups, own);
    /* Without a primary since the change of version, the last recorded timeline is the other version's. */
    lineage->is_former = server != 0 || (versions_await_backup(own) &&
                                         (timeline_of(own) == 0 || has_other_data(&lineage->index, backups, own)));
    if (result == OK && wanted == 0)
        result = choose_timeline(lineage, own, &wanted, error);
    else if (result == OK && find_record(own, "timeline", wanted) == NULL)
        result = check_archived(lineage, wanted, error);
    if (result == OK)
        result = read_history(lineage, own, wanted, error);
    if (result == OK)
        *ret_lineage = lineage;
    else
        lineage_free(lineage);
    return result;
}

void lineage_free(struct lineage *lineage) {
    if (lineage == NULL)
        return;
    archive_index_free(&lineage->index);
    free(lineage->text);
    free(lineage);
}

/* ---- questions ---- */

status lineage_list_segments(const struct lineage *lineage, const char *directory, char **ret_names,
                             struct error *error) {
    const char *path = STR_FORMAT("%s/%.16s", lineage->index.place.path, directory);
    if (read_answer(lineage->backups, "repo-ls", path, ret_names, error) != OK)
        return FAILED;
    char *kept = *ret_names;
    for (const char *line = kept; *line != '\0';) {
        size_t length = strcspn(line, "\n"), whole = length + (line[length] == '\n');
        if (length < 4 || strncmp(line + length - 4, ".tmp", 4) != 0)
            kept = (char *)memmove(kept, line, whole) + whole;
        line += whole;
    }
    *kept = '\0';
    return OK;
}

/* `directory` is an entry of the index. */
static status find_end_in(const struct lineage *lineage, const char *directory, uint64_t segment_size,
                          uint64_t *ret_lsn, struct error *error) {
    char *names, *rest;
    if (lineage_list_segments(lineage, directory, &names, error) != OK)
        return FAILED;
    *ret_lsn = 0;
    for (const char *name = strtok_r(names, "\n", &rest); name != NULL; name = strtok_r(NULL, "\n", &rest)) {
        struct wal_name segment;
        if (!wal_name_parse(name, &segment) || *segment.suffix != '-')
            continue;
        uint64_t begin = wal_name_start(segment, segment_size);
        if (timelines_have(&lineage->line, segment.timeline, begin + 1) && begin >= *ret_lsn)
            *ret_lsn = begin + segment_size;
    }
    free(names);
    return OK;
}

/* The index is sorted, so the search begins at its end. */
status lineage_find_end(const struct lineage *lineage, uint64_t segment_size, uint64_t *ret_lsn, struct error *error) {
    const char *listing = lineage->index.listing;
    *ret_lsn = 0;
    for (size_t at = strlen(listing); at-- > 0 && *ret_lsn == 0;) {
        unsigned timeline, high;
        const char *name = listing + at;
        if ((at > 0 && name[-1] != '\n') || strspn(name, "0123456789ABCDEF") != NAME_LENGTH ||
            sscanf(name, "%8X%8X", &timeline, &high) != 2 ||
            !timelines_have(&lineage->line, timeline, ((uint64_t)high << 32) + 1))
            continue;
        if (find_end_in(lineage, name, segment_size, ret_lsn, error) != OK)
            return FAILED;
    }
    return OK;
}

/* A restore of the whole cluster adds a timeline that is only ever a parent. */
static bool is_recorded(const struct cluster_status *own, uint32_t timeline) {
    return find_record(own, "timeline", timeline) != NULL || find_record(own, "parent", timeline) != NULL;
}

/* The cluster has forgotten the timelines before its oldest record, so those are not named. */
void lineage_warn(const struct lineage *lineage, const struct cluster_status *own, FILE *out) {
    const json_t *oldest = json_array_get(records_of(own), 0);
    uint32_t timeline, told = 0;
    bool has_warned = false;
    if (!lineage->is_foreign)
        told = oldest != NULL ? (uint32_t)number_of(oldest, "parent") : lineage->line.newest;
    for (const char *cursor = lineage->index.listing; (timeline = archive_index_next(&cursor, true)) != 0;) {
        if (timeline <= told || timelines_have(&lineage->line, timeline, 0) ||
            (!lineage->is_foreign && is_recorded(own, timeline)))
            continue;
        fprintf(out,
                "ttorch: warning: the archive has WAL of timeline %u, which is not part of %s; this restore follows "
                "timeline %u\n",
                timeline, lineage->is_foreign ? "the restored history" : "this cluster's history",
                lineage->line.newest);
        told = timeline;
        has_warned = true;
    }
    if (has_warned && told > lineage->line.newest && !lineage->is_foreign)
        fputs("hint: Check whether a restored copy of this cluster writes into the repository.\n", out);
}

/* PostgreSQL makes a history file from that of the parent, and one more line. */
int lineage_prefix_length(const struct lineage *lineage, uint32_t timeline) {
    const char *text = lineage->text, *end = text;
    for (const char *line = text; *line != '\0';) {
        bool is_entry = *line >= '0' && *line <= '9';
        if (is_entry && strtoul(line, NULL, 10) == timeline)
            return (int)(end - text);
        line = str_next_line(line);
        end = is_entry ? line : end;
    }
    return timeline == lineage->line.newest ? (int)strlen(text) : -1;
}

status lineage_compare(const struct lineage *lineage, uint32_t timeline, bool *ret_agrees, struct error *error) {
    auto_free char *archived = NULL;
    int length = lineage_prefix_length(lineage, timeline);
    if (read_archived(lineage, timeline, &archived, error) != OK)
        return FAILED;
    *ret_agrees = length == 0 ||
                  (length > 0 && (!has_content(archived) || strncmp(archived, lineage->text, (size_t)length) == 0));
    return OK;
}

status lineage_archive(const struct backups *backups, const struct cluster_status *own, struct error *error) {
    uint32_t timeline = timeline_of(own);
    struct lineage *lineage = memory_zeroed(sizeof *lineage);
    status result = archive_index_read(&lineage->index, backups, error);
    const char *path = STR_FORMAT(HISTORY_PATH, backups->config->postgresql.data_directory, timeline);
    if (result == OK && !archive_index_has_history(&lineage->index, timeline) &&
        take_text(lineage, timeline, file_read(path), find_record(own, "timeline", timeline)))
        result = backups_run(backups, "archive-push",
                             (const char *const[]){"--reset-archive-push-queue-max", path, NULL}, error);
    lineage_free(lineage);
    return result;
}

/* ---- earlier restores ---- */

#define RESTORE_NOTE "# ttorch: a restore replaced timeline %u at Unix time %lld\n"
#define OWN_NOTE     "# ttorch: the cluster restored its own backup\n"

/* The note stands before the last entry, so that lineage_prefix_length counts it as part of this timeline's file. */
status lineage_note_restore(const char *directory, uint32_t timeline, uint32_t replaced, bool is_own,
                            struct error *error) {
    const char *path = STR_FORMAT(HISTORY_PATH, directory, timeline);
    auto_free char *text = file_read(path), *noted = NULL;
    if (text == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    const char *last = text;
    for (const char *at = text; (at = strchr(at, '\n')) != NULL;)
        if (*++at >= '0' && *at <= '9')
            last = at;
    require(asprintf(&noted, "%.*s" RESTORE_NOTE "%s%s", (int)(last - text), text, replaced,
                     (long long)(time_wall_ms() / 1000), is_own ? OWN_NOTE : "", last) >= 0);
    const struct file_options options = file_options_of(path);
    return file_replace(path, &options, noted, error);
}

bool lineage_is_own_restore(const struct lineage *lineage, uint32_t timeline) {
    int from = 0, to = lineage_prefix_length(lineage, timeline);
    for (unsigned i = 0; i < lineage->line.count && lineage->line.ends[i].timeline < timeline; i++)
        from = lineage_prefix_length(lineage, lineage->line.ends[i].timeline);
    return from >= 0 && to > from &&
           memmem(lineage->text + from, (size_t)(to - from), OWN_NOTE, strlen(OWN_NOTE)) != NULL;
}

bool lineage_text_is_of_copy(const char *text) {
    for (const char *at = text; (at = strchr(at, '#')) != NULL; at++) {
        unsigned replaced;
        long long restored_s;
        if (sscanf(at, RESTORE_NOTE, &replaced, &restored_s) == 2 &&
            strncmp(strchrnul(at, '\n'), "\n" OWN_NOTE, sizeof OWN_NOTE) != 0)
            return true;
    }
    return false;
}

static uint32_t find_replaced(const char *history, uint32_t timeline, int64_t at_s) {
    for (const char *at = history; (at = strchr(at, '#')) != NULL; at++) {
        unsigned replaced;
        long long restored_s;
        if (sscanf(at, RESTORE_NOTE, &replaced, &restored_s) == 2 && restored_s >= at_s && replaced < timeline)
            return replaced;
    }
    return 0;
}

uint32_t lineage_find_replaced(const struct lineage *lineage, int64_t at_s) {
    return find_replaced(lineage->text, lineage->line.newest, at_s);
}

bool lineage_was_restored(const struct backups *backups, const struct cluster_status *own, int64_t since_s) {
    uint32_t timeline = lineage_last_timeline(own);
    auto_free char *text = lineage_read_local(backups, timeline);
    return text != NULL && find_replaced(text, timeline, since_s) != 0;
}

/* The third column of an entry says why the recovery ended there. */
void lineage_warn_of_restores(const struct lineage *lineage, uint32_t timeline, FILE *out) {
    bool is_noted = false;
    for (const char *line = lineage->text; *line != '\0'; line = str_next_line(line)) {
        unsigned parent;
        char reason[80];
        is_noted = is_noted || *line == '#';
        if (!wal_history_parse_reason(line, &parent, reason))
            continue;
        if (!is_noted && parent >= timeline && strcmp(reason, "no recovery target specified") != 0)
            fprintf(out,
                    "ttorch: warning: an earlier restore has left timeline %u (%s), and this restore follows it\n"
                    "hint: For a time between that point and the earlier restore, add --timeline %u, or the last "
                    "timeline that the cluster had then.\n",
                    parent, reason, parent);
        is_noted = false;
    }
}
