/* pg_waldump follows only one timeline, so each fetched segment is named as if it were of the newest. Each run begins
 * at the last record of the run before, so that no record is lost at the border of two segments. */
#include "tasks/backup/search/wal_reader.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/file.h"
#include "base/process/subprocess.h"
#include "postgres/files/wal_names.h"
#include "tasks/backup/restore/watcher.h"

#define PIECE_BYTES (UINT64_C(16) << 20) /* its text is about four times as long */
enum { PAGE_BYTES = 8192, PAGE_HEADER_BYTES = 24, SEGMENT_HEADER_BYTES = 40 };

struct reading {
    const struct wal_reader *reader;
    bool wants_only_ends; /* of transactions */
    uint64_t from_lsn;    /* the last record that was taken, or the beginning of a segment */
    bool has_ended;       /* `take` wants no more */
    char fault[512];      /* why the present segment could not be read to its end; "" = it could */
};

#define SEGMENT_PATH(reader, segment)                                                                         \
    RESTORED_PATH((reader)->place,                                                                            \
                  wal_name_segment((reader)->source->line.newest, (segment) * (reader)->source->segment_size, \
                                   (reader)->source->segment_size, (char[SEGMENT_NAME_MAX]){0}))

size_t wal_reader_copy(const struct wal_reader *reader, const struct waldump_record *record, char *ret_bytes,
                       size_t size) {
    uint64_t lsn = record->lsn, segment_size = reader->source->segment_size;
    size_t copied = 0, wanted = record->length < size ? record->length : size;
    while (copied < wanted) {
        if (lsn % PAGE_BYTES == 0)
            lsn += lsn % segment_size == 0 ? SEGMENT_HEADER_BYTES : PAGE_HEADER_BYTES;
        size_t in_page = PAGE_BYTES - lsn % PAGE_BYTES, part = wanted - copied < in_page ? wanted - copied : in_page;
        auto_close int fd = open(SEGMENT_PATH(reader, lsn / segment_size), O_RDONLY | O_CLOEXEC);
        if (fd < 0 || pread(fd, ret_bytes + copied, part, (off_t)(lsn % segment_size)) != (ssize_t)part)
            break;
        copied += part;
        lsn += part;
    }
    return copied;
}

static void take_lines(struct reading *reading, FILE *text, uint64_t end_lsn) {
    auto_free char *line = NULL;
    size_t size = 0;
    struct waldump_record record;
    uint64_t start_lsn = reading->from_lsn;
    rewind(text);
    while (!reading->has_ended && getline(&line, &size, text) > 0) {
        if (!waldump_record_parse(line, &record) || record.lsn <= start_lsn || record.lsn >= end_lsn)
            continue;
        reading->from_lsn = record.lsn;
        reading->has_ended = !reading->reader->take(reading->reader->user, &record);
    }
}

static status check_running(struct error *error) {
    return restored_is_interrupted() ? error_set(error, "interrupted") : watcher_check(error);
}

/* Without --end, pg_waldump would wait five seconds for the next file. It exits with 1 at an invalid record. */
static status read_piece(struct reading *reading, uint64_t end_lsn, struct error *error) {
    const struct restored *place = reading->reader->place;
    char start[LSN_TEXT_MAX], end[LSN_TEXT_MAX], errors[sizeof reading->fault];
    const char *const argv[] = {STR_FORMAT("%s/pg_waldump", place->programs),
                                STR_FORMAT("--path=%s", place->directory),
                                STR_FORMAT("--timeline=%u", reading->reader->source->line.newest),
                                STR_FORMAT("--start=%s", lsn_text(reading->from_lsn, start)),
                                STR_FORMAT("--end=%s", lsn_text(end_lsn, end)),
                                reading->wants_only_ends ? "--rmgr=Transaction" : NULL,
                                NULL};
    FILE *text = fopen(RESTORED_PATH(place, "records"), "w+e");
    if (text == NULL)
        return error_set(error, "could not write into %s: %s", place->directory, strerror(errno));
    const struct subprocess program = {.argv = argv,
                                       .output = fileno(text),
                                       .errors = STREAM_KEPT,
                                       .kept = errors,
                                       .kept_size = sizeof errors,
                                       .keeps_end = true,
                                       .is_bound = true,
                                       .variable = "TZ=UTC0",
                                       .deadline_ms = NO_DEADLINE_GROWS_WITH_DATA};
    int code = subprocess_run(&program, error);
    status result = check_running(error) == OK && (code == 0 || code == 1) ? OK : FAILED;
    if (result == OK)
        take_lines(reading, text, end_lsn);
    if (code == 1)
        STR_ADD(reading->fault, "%.*s", (int)strcspn(errors, "\n"), errors);
    fclose(text);
    return result;
}

static status read_segment(struct reading *reading, uint64_t segment, struct error *error) {
    const struct wal_reader *reader = reading->reader;
    uint64_t size = reader->source->segment_size, step = size < PIECE_BYTES ? size : PIECE_BYTES;
    char position[LSN_TEXT_MAX];
    bool is_there = wal_source_fetch(reader->source, segment, SEGMENT_PATH(reader, segment));
    status result = check_running(error);
    reading->fault[0] = '\0';
    if (!is_there)
        STR_ADD(reading->fault, "the segment at %s is missing", lsn_text(segment * size, position));
    for (uint64_t end = step; end <= size && result == OK && !reading->has_ended && reading->fault[0] == '\0';
         end += step)
        result = read_piece(reading, segment * size + end, error);
    if (result != OK || reading->has_ended || reading->fault[0] == '\0')
        return result;
    reading->from_lsn = (segment + 1) * size;
    bool is_end_of_wal = is_there && segment == reader->source->last;
    if (!is_end_of_wal && reader->skip != NULL)
        reader->skip(reader->user, reading->fault);
    return OK;
}

static status read_segments(struct reading reading, uint64_t first, uint64_t last, struct error *error) {
    uint64_t size = reading.reader->source->segment_size, oldest = first, segment = first;
    status result = OK;
    reading.from_lsn = first * size;
    for (; segment <= last && result == OK && !reading.has_ended; segment++) {
        result = read_segment(&reading, segment, error);
        for (; oldest < reading.from_lsn / size; oldest++)
            unlink(SEGMENT_PATH(reading.reader, oldest));
    }
    for (; oldest < segment; oldest++)
        unlink(SEGMENT_PATH(reading.reader, oldest));
    return result;
}

status wal_reader_run(const struct wal_reader *reader, uint64_t first, uint64_t last, struct error *error) {
    return read_segments((struct reading){.reader = reader}, first, last, error);
}

static bool take_first_commit(void *user, const struct waldump_record *record) {
    *(int64_t *)user = record->commit_us;
    return record->commit_us == 0;
}

/* A segment that is missing, or has no commit, counts as later. The reading then begins too early, and misses nothing.
 */
static bool begins_before(const struct wal_reader *reader, uint64_t segment, int64_t time_us) {
    int64_t commit_us = 0;
    const struct wal_reader probe = {reader->source, reader->place, take_first_commit, .user = &commit_us};
    (void)read_segments((struct reading){.reader = &probe, .wants_only_ends = true}, segment, segment, NULL);
    return commit_us != 0 && commit_us < time_us;
}

/* Steps back in doubling steps, because recent segments are cheap to get. Then it halves the remaining range. */
uint64_t wal_reader_seek(const struct wal_reader *reader, int64_t time_us) {
    uint64_t before = reader->source->first, after = reader->source->last + 1;
    for (uint64_t step = 1; after - before > 1; step *= 2) {
        step = step < (after - before) / 2 ? step : (after - before) / 2;
        if (begins_before(reader, after - step, time_us))
            before = after - step;
        else
            after -= step;
    }
    return before;
}
