/* UNARCHIVE: FETCH -> TAKE. A worker fetches the WAL (tasks/backup/repository/archive_wal.h), and prints a line for
 * each step. Clients wait, so the fetch ends when those lines stop. The segments that have arrived by then are used. */
#include <stdlib.h>
#include <unistd.h>

#include "base/str.h"
#include "model/backup_access.h"
#include "pgctl/repair/leftovers.h"
#include "pgctl/state/internal.h"
#include "worker/worker.h"

#define SILENCE_S 10

enum { UNARCHIVE_FETCH, UNARCHIVE_TAKE };

static void read_line(void *user, const char *line) {
    struct pgctl *pgctl = user;
    struct operation_result *result = &pgctl->op.result;
    if (str_starts_with(line, UNARCHIVE_NEWEST)) {
        result->archive_timeline = (uint32_t)strtoul(line + strlen(UNARCHIVE_NEWEST), NULL, 10);
    } else if (str_starts_with(line, UNARCHIVE_REMARK)) {
        (void)error_set(&result->error, "%s", line + strlen(UNARCHIVE_REMARK));
    } else if (str_starts_with(line, UNARCHIVE_RETRY)) {
        op_progress(pgctl, "trying the archive again after a failed read");
    } else if (str_starts_with(line, UNARCHIVE_FETCHED)) {
        result->has_fetched = true;
        op_progress(pgctl, "fetching WAL from the archive: %s", line + strlen(UNARCHIVE_FETCHED));
    }
    op_extend(pgctl);
    op_again(pgctl, SILENCE_S * 1000);
}

/* This step is entered again when the program has been silent for too long. */
static void fetch_wal(struct pgctl *pgctl) {
    const struct operation *operation = &pgctl->op.operation;
    char lsn[LSN_TEXT_MAX];
    const char *request = STR_FORMAT(UNARCHIVE "%u %s %u", operation->base.timeline, lsn_text(operation->base.lsn, lsn),
                                     operation->timeline);
    const char *const argv[] = WORKER_ARGV(WORKER_BACKUP, pgctl->config->file, request);
    if (pgctl->op.child != NULL) {
        child_cancel(&pgctl->op.child);
        (void)error_set(&pgctl->op.result.error, "it may have more, but did not answer for %d s", SILENCE_S);
        op_enter(pgctl, UNARCHIVE_TAKE);
    } else {
        op_again(pgctl, SILENCE_S * 1000);
        op_spawn(pgctl, argv, read_line);
    }
}

static void end_fetch(struct pgctl *pgctl, const struct child_result *ended) {
    struct error error;
    if (child_succeeded(ended, &error) == FAILED)
        (void)error_set(&pgctl->op.result.error, "it may have more: %s", error.text);
    op_enter(pgctl, UNARCHIVE_TAKE);
}

static void take_wal(struct pgctl *pgctl) {
    const char *data_directory = pgctl->config->postgresql.data_directory;
    struct error error;
    (void)unlink(STR_FORMAT("%s/" UNARCHIVE_TEMPORARY, data_directory));
    if (!pgctl->op.result.has_fetched || op_need_ok(pgctl, fetched_wal_take(data_directory, &error), &error) == OK)
        op_done(pgctl);
}

static const struct step steps[] = {
    [UNARCHIVE_FETCH] = {.name = "fetch", .enter = fetch_wal, .ended = end_fetch, .may_fail = true},
    [UNARCHIVE_TAKE] = {.name = "take", .enter = take_wal},
};
const struct op_steps unarchive_steps = {steps, UNARCHIVE_FETCH, 60000};
