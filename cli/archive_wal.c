#include "cli/archive_wal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/run.h"
#include "model/restore.h"

/* pgBackRest exits with 1 if the archive has no such file. No other end, such as by a signal, may pass for that. */
status archive_get(const struct backups *backups, const char *data_directory, const char *name, const char *path,
                   bool *ret_is_there, struct error *error) {
    char settings[PATH_MAX + 16], stanza[NAME_MAX_LENGTH + 16], data[PATH_MAX + 16], errors[1024];
    snprintf(settings, sizeof settings, "--config=%s", backups->settings);
    snprintf(stanza, sizeof stanza, "--stanza=%s", backups->stanza);
    snprintf(data, sizeof data, "--pg1-path=%s", data_directory);
    const char *const argv[] = {"pgbackrest",
                                "archive-get",
                                settings,
                                stanza,
                                data,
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
    return error_set(error, "could not fetch %s from the archive: %.*s", name, (int)strcspn(errors, "\n"), errors);
}

void archive_line_parse(struct archive_line *ret_line, uint32_t timeline, const char *text) {
    struct archive_line *line = ret_line;
    *line = (struct archive_line){.timeline = timeline};
    while (text != NULL && line->parents_count < ARCHIVE_PARENTS_MAX) {
        unsigned parent, high, low;
        if (sscanf(text, " %u %X/%X", &parent, &high, &low) == 3) {
            line->parents[line->parents_count].timeline = parent;
            line->parents[line->parents_count++].end = (uint64_t)high << 32 | low;
        }
        text = strchr(text, '\n');
        text += text != NULL;
    }
}

status archive_line_read(struct archive_line *ret_line, const struct backups *backups, uint32_t timeline,
                         const char *data_directory, struct error *error) {
    char name[24], path[PATH_MAX];
    bool is_there;
    snprintf(name, sizeof name, "%08X.history", timeline);
    snprintf(path, sizeof path, "%s/%s", backups->config->data_directory, name);
    if (archive_get(backups, data_directory, name, path, &is_there, error) != OK)
        return FAILED;
    char *text = is_there ? file_read(path) : NULL;
    archive_line_parse(ret_line, timeline, text);
    free(text);
    unlink(path);
    return OK;
}

bool archive_line_has(const struct archive_line *line, uint32_t timeline, uint64_t lsn) {
    for (unsigned i = 0; i < line->parents_count; i++)
        if (line->parents[i].timeline == timeline)
            return lsn <= line->parents[i].end;
    return timeline == line->timeline;
}

/* A segment in which a timeline begins has the end of its parent, too: so the newest one is taken. */
static uint32_t timeline_of(const struct archive_line *line, uint64_t segment, uint64_t segment_size) {
    for (unsigned i = 0; i < line->parents_count; i++)
        if (segment < line->parents[i].end / segment_size)
            return line->parents[i].timeline;
    return line->timeline;
}

/* PostgreSQL looks for later timelines one by one. The archive has an empty file for each that was skipped. */
static status fetch_histories(const struct archive_line *line, const struct backups *backups,
                              const char *data_directory, uint32_t above, struct error *error) {
    for (uint32_t timeline = above + 1; timeline <= line->timeline; timeline++) {
        char name[24], path[PATH_MAX];
        bool is_there;
        snprintf(name, sizeof name, "%08X.history", timeline);
        snprintf(path, sizeof path, "%s/pg_wal/%s", data_directory, name);
        if (file_exists(path))
            continue;
        snprintf(path, sizeof path, "%s/" FETCHED_WAL "/%s", data_directory, name);
        if (archive_get(backups, data_directory, name, path, &is_there, error) != OK ||
            (!is_there && file_touch(path, error) != OK))
            return FAILED;
    }
    return OK;
}

status archive_fetch(const struct archive_line *line, const struct backups *backups, const char *data_directory,
                     uint32_t timeline, uint64_t lsn, uint64_t segment_size, unsigned *ret_segments,
                     struct error *error) {
    uint64_t per_name = (1ull << 32) / segment_size;
    bool is_there = true;
    char path[PATH_MAX];
    *ret_segments = 0;
    snprintf(path, sizeof path, "%s/" FETCHED_WAL, data_directory);
    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return error_set(error, "%s: %s", path, strerror(errno));
    if (fetch_histories(line, backups, data_directory, timeline, error) != OK)
        return FAILED;
    for (uint64_t segment = lsn / segment_size; is_there; segment++) {
        char name[40];
        snprintf(name, sizeof name, "%08X%08X%08X", timeline_of(line, segment, segment_size),
                 (unsigned)(segment / per_name), (unsigned)(segment % per_name));
        snprintf(path, sizeof path, "%s/" FETCHED_WAL "/%s", data_directory, name);
        if (archive_get(backups, data_directory, name, path, &is_there, error) != OK)
            return FAILED;
        *ret_segments += is_there;
    }
    return OK;
}
