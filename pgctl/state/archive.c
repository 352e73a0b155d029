#include "pgctl/state/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/str.h"
#include "pgctl/state/internal.h"
#include "postgres/files/wal_names.h"
#include "postgres/files/wal_pages.h"

#define LOOK_EVERY     msec(1000)
#define WAITS_TOO_LONG msec(60000) /* archive_timeout and a slow repository need less */

/* PostgreSQL archives a file without a mark once it would remove it: NEVER prevents that. */
enum mark { MARK_NONE, MARK_READY, MARK_DONE, MARK_NEVER };
static const char *const mark_suffix[] = {"", ".ready", ".done", ".done"};

static void status_path(char *path, const char *data_directory, const char *name, enum mark mark) {
    path_format(path, PATH_MAX, "%s/pg_wal/archive_status/%s%s", data_directory, name, mark_suffix[mark]);
}

/* ---- how far the archive is ---- */

struct marks {
    uint64_t first_ready, last_done; /* where a segment begins, and where one ends; 0 = there is none */
    uint32_t history_ready;          /* the lowest timeline whose history file waits; 0 = none does */
};

/* A standby marks all that it receives as done. So on an older timeline a mark can be that of another WAL than what
 * `primary` has written there since. */
static void note_mark(struct marks *marks, const char *name, uint64_t segment_size, uint32_t primary) {
    char file[32];
    const char *suffix = strrchr(name, '.');
    uint32_t timeline;
    uint64_t number;
    if (suffix == NULL || suffix - name >= (long)sizeof file)
        return;
    bool ready = strcmp(suffix, ".ready") == 0;
    STR_SET(file, "%.*s", (int)(suffix - name), name);
    if (wal_is_segment(file, segment_size, &timeline, &number)) {
        uint64_t begins = number * segment_size;
        if (ready && (marks->first_ready == 0 || begins < marks->first_ready))
            marks->first_ready = begins;
        if (!ready && timeline == primary && begins + segment_size > marks->last_done)
            marks->last_done = begins + segment_size;
    } else if (ready && wal_is_history(file, &timeline) &&
               (marks->history_ready == 0 || timeline < marks->history_ready)) {
        marks->history_ready = timeline;
    }
}

static bool read_marks(struct marks *ret_marks, const char *data_directory, uint64_t segment_size, uint32_t primary) {
    auto_closedir DIR *directory = opendir(STR_FORMAT("%s/pg_wal/archive_status", data_directory));
    if (directory == NULL)
        return false;
    *ret_marks = (struct marks){0};
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
        note_mark(ret_marks, entry->d_name, segment_size, primary);
    return true;
}

/* PostgreSQL marks a segment before it tells that it has flushed more. So what it told before the marks were read, and
 * has no mark, is archived. */
static void tell_archived(struct pgctl *pgctl, const struct marks *marks) {
    struct archive_watch *watch = &pgctl->archive;
    uint64_t begun = watch->flushed.lsn - watch->flushed.lsn % watch->segment_size;
    uint64_t complete = marks->last_done > begun ? marks->last_done : begun;
    pgctl->facts.archived.lsn = marks->first_ready != 0 ? marks->first_ready : complete;
    pgctl->facts.archived.timeline = marks->history_ready != 0 ? marks->history_ready - 1 : watch->flushed.timeline;
    if (marks->first_ready != watch->waits_at) {
        watch->waits_at = marks->first_ready;
        watch->waits_since = time_now();
        watch->lsn_then = watch->flushed.lsn;
    }
}

void archive_look(struct pgctl *pgctl, bool ended) {
    struct archive_watch *watch = &pgctl->archive;
    const char *data_directory = pgctl->config->postgresql.data_directory;
    struct marks marks;
    if (!pgctl->facts.archives || watch->flushed.lsn == 0 || (!ended && time_now() < watch->looked_at + LOOK_EVERY))
        return;
    watch->looked_at = time_now();
    if (watch->segment_size == 0)
        watch->segment_size = wal_segment_size(data_directory);
    if (watch->segment_size != 0 && read_marks(&marks, data_directory, watch->segment_size, watch->flushed.timeline))
        tell_archived(pgctl, &marks);
}

bool archive_waits_before(const char *data_directory, uint64_t lsn) {
    struct marks marks;
    uint64_t size = wal_segment_size(data_directory);
    return size != 0 && read_marks(&marks, data_directory, size, 0) && marks.first_ready != 0 &&
           marks.first_ready + size <= lsn;
}

static uint64_t oldest_segment(const char *data_directory, uint64_t segment_size) {
    const char *wal = STR_FORMAT("%s/pg_wal", data_directory);
    uint32_t timeline;
    uint64_t number, oldest = 0;
    DIRECTORY_FOREACH(entry, wal) {
        if (wal_is_segment(entry.name, segment_size, &timeline, &number) && (oldest == 0 || number < oldest))
            oldest = number;
    }
    return oldest;
}

void archive_look_at_kept(struct pgctl *pgctl) {
    struct archive_watch *watch = &pgctl->archive;
    const char *data_directory = pgctl->config->postgresql.data_directory;
    bool is_needed = pgctl->slots.wanted.archived.lsn != 0 || pgctl->slots.wanted.primary.name[0] != '\0';
    if (pgctl->facts.kept_from != 0 && (!is_needed || time_now() < watch->kept_looked_at + LOOK_EVERY))
        return;
    watch->kept_looked_at = time_now();
    if (watch->segment_size == 0)
        watch->segment_size = wal_segment_size(data_directory);
    if (watch->segment_size != 0)
        pgctl->facts.kept_from = oldest_segment(data_directory, watch->segment_size) * watch->segment_size;
}

/* ---- what an operator has to know ---- */

/* "5 min", "3 h", "2 days" */
static const char *rough_time(uint64_t seconds, char text[static 32]) {
    if (seconds < 2 * 3600)
        str_print(text, 32, "%" PRIu64 " min", seconds / 60 + 1);
    else if (seconds < 2 * 86400)
        str_print(text, 32, "%" PRIu64 " h", seconds / 3600);
    else
        str_print(text, 32, "%" PRIu64 " days", seconds / 86400);
    return text;
}

void archive_problems(const struct pgctl *pgctl, struct problems *problems) {
    const struct archive_watch *watch = &pgctl->archive;
    const struct facts *facts = &pgctl->facts;
    char waited[32], full[64] = "", left[32];
    if (facts->server != SERVER_PRIMARY || !facts->archives || watch->waits_at == 0 ||
        time_now() < watch->waits_since + WAITS_TOO_LONG)
        return;
    uint64_t seconds = msec_between(watch->waits_since, time_now()) / 1000;
    uint64_t written = watch->flushed.lsn - watch->lsn_then;
    uint64_t until_full =
        written > 0 && seconds > 0 && facts->room.size > 0 ? facts->room.left / (written / seconds + 1) : 0;
    if (until_full > 0 && until_full < 365 * 86400ull)
        STR_SET(full, "; the disk is full in about %s", rough_time(until_full, left));
    problem_add(problems, "archive", until_full > 0 && until_full < 86400 ? PROBLEM_CRITICAL : PROBLEM_WARNING,
                STR_FORMAT("tail %.140s", pgctl->log_path), /* it has what archive_command says */
                "the archive has accepted no WAL for %s%s", rough_time(seconds, waited), full);
}

/* ---- before a promotion ---- */

#define RECENT_SEGMENTS 4

/* Needs no fsync: after a crash the server is promoted anew, and this is done again. */
static status set_mark(const char *data_directory, const char *name, enum mark mark, struct error *error) {
    char is[PATH_MAX], other[PATH_MAX];
    bool is_done = mark == MARK_DONE || mark == MARK_NEVER;
    status_path(is, data_directory, name, is_done ? MARK_DONE : MARK_READY);
    status_path(other, data_directory, name, is_done ? MARK_READY : MARK_DONE);
    if (mark == MARK_NONE)
        return path_remove(is, error);
    if (rename(other, is) == 0)
        return OK;
    if (errno != ENOENT)
        return error_set(error, "%s: %s", other, strerror(errno));
    if (mark == MARK_DONE)
        return OK; /* it never waited */
    int fd = open(is, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return error_set(error, "%s: %s", is, strerror(errno));
    close(fd);
    return OK;
}

/* A WAL receiver marks a segment once all of it has arrived. But it may have got one of the last segments from a
 * standby that lacked the zeros. To read all of them would delay the failover. */
static status complete_segment(const char *data_directory, const char *name, bool is_recent, struct error *error) {
    char ready[PATH_MAX], done[PATH_MAX], path[PATH_MAX];
    status_path(ready, data_directory, name, MARK_READY);
    status_path(done, data_directory, name, MARK_DONE);
    path_format(path, sizeof path, "%s/pg_wal/%s", data_directory, name);
    return file_exists(ready) || (file_exists(done) && !is_recent) ? OK : wal_pages_clear_rest(path, error);
}

struct marking {
    const char *data_directory;
    uint64_t segment_size;
    struct timelines timelines;
    Position base, archived;
    uint32_t timeline;
    uint64_t first; /* where the first segment begins that the archive lacks and that is there */
};

/* The last segment of a timeline is seldom full. PostgreSQL archives it as a part of the next one. Without a
 * mark, a promotion renames it to NAME.partial. A standby that is two timelines behind could then not read it. */
static status mark_file(struct marking *marking, const char *name, struct error *error) {
    uint32_t timeline;
    uint64_t number;
    if (wal_is_history(name, &timeline))
        return timeline >= marking->timeline
                   ? OK
                   : set_mark(marking->data_directory, name,
                              timeline > marking->archived.timeline ? MARK_READY : MARK_DONE, error);
    if (!wal_is_segment(name, marking->segment_size, &timeline, &number))
        return OK;
    uint64_t begins = number * marking->segment_size, ends = begins + marking->segment_size;
    Position base = marking->base;
    bool is_unused = timeline > base.timeline || (timeline == base.timeline && begins >= base.lsn);
    if (ends > base.lsn || !timelines_have(&marking->timelines, timeline, ends))
        return set_mark(marking->data_directory, name, is_unused ? MARK_NONE : MARK_NEVER, error);
    bool is_recent = ends > marking->archived.lsn && base.lsn - ends < RECENT_SEGMENTS * marking->segment_size;
    if (complete_segment(marking->data_directory, name, is_recent, error) == FAILED)
        return FAILED;
    if (ends <= marking->archived.lsn && timeline <= marking->archived.timeline)
        return set_mark(marking->data_directory, name, MARK_DONE, error);
    if (marking->first == 0 || begins < marking->first)
        marking->first = begins;
    return set_mark(marking->data_directory, name, MARK_READY, error);
}

status archive_mark(const char *data_directory, Position archived, Position base, uint32_t timeline, uint64_t *ret_gap,
                    struct error *error) {
    const char *wal = STR_FORMAT("%s/pg_wal", data_directory);
    const struct dirent *entry;
    auto_free struct marking *marking = memory_zeroed(sizeof *marking);
    *marking = (struct marking){.data_directory = data_directory,
                                .segment_size = wal_segment_size(data_directory),
                                .base = base,
                                .archived = archived,
                                .timeline = timeline};
    history_read(&marking->timelines, data_directory, base.timeline);
    auto_closedir DIR *directory = marking->segment_size != 0 ? opendir(wal) : NULL;
    status result = directory != NULL ? OK : error_set(error, "%s: %s", wal, strerror(errno));
    while (result == OK && (entry = readdir(directory)) != NULL)
        result = mark_file(marking, entry->d_name, error);
    if (result == OK) {
        uint64_t first = marking->first != 0 ? marking->first : base.lsn - base.lsn % marking->segment_size;
        *ret_gap = first > archived.lsn ? first : 0;
    }
    return result;
}
