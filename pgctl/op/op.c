#include "pgctl/op/op.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/panic.h"
#include "base/platform/helper.h"
#include "base/point.h"
#include "base/str.h"
#include "model/plain_names.h"
#include "net/sql.h"
#include "pgctl/host/custody.h"
#include "pgctl/repair/leftovers.h"
#include "pgctl/repair/mend.h"
#include "pgctl/repair/server_log.h"
#include "pgctl/repair/unlogged.h"
#include "pgctl/settings/main_conf.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/files.h"
#include "pgctl/watch/login_queue.h"
#include "postgres/files/controldata.h"
#include "postgres/files/names.h"

#define QUESTION_MS      5000
#define LONG_QUESTION_MS 86400000 /* the operation's own deadline comes first */
#define LOGIN_MS         1500     /* for a new session, if there is one that is kept */
#define LOCKED_OUT_MS    5000     /* then a new session is tried again */
#define SLOW_STEP_MS     500
#define HURRY_MS         300 /* from one step of a change of primary until the next one, or its end */

/* Only a clean end records in pg_control how far it has replayed. The next start replays up to there without a delay.
 */
static bool has_ended_cleanly(const struct pgctl *pgctl) {
    struct control control;
    return control_read(&control, pgctl->config->postgresql.data_directory, NULL) == OK &&
           control.state == CONTROL_SHUT_DOWN_IN_RECOVERY;
}

bool seek_has_ended(struct pgctl *pgctl) {
    if (pgctl->replay.seek != SEEK_RUNS || pgctl->op.sought_ms != pgctl->replay.order.until_ms)
        return false;
    if (server_log_has(pgctl, "shutdown at recovery target") && has_ended_cleanly(pgctl))
        pgctl->replay.seek = SEEK_REACHED;
    else if (server_log_has(pgctl, "requested recovery stop point is before consistent recovery point"))
        pgctl->replay.seek = SEEK_PASSED;
    return pgctl->replay.seek != SEEK_RUNS;
}

/* An operation begins. Takes over its replay_order, if it is one that writes PostgreSQL's settings for a replay. */
static void seek_take_order(struct pgctl *pgctl, const struct operation *operation) {
    if (operation->kind == OP_REPLACE || operation->kind == OP_ADOPT) /* other data is at another point */
        pgctl->replay = (struct replay_conf){.seek = SEEK_NONE};
    if (operation->kind != OP_START && operation->kind != OP_DELAY && operation->kind != OP_REWIND)
        return;
    if (!pgctl_server_running(pgctl))
        (void)seek_has_ended(pgctl);
    replay_conf_take(&pgctl->replay, operation->replay);
    if (operation->kind != OP_START || operation->replay.delay_s == 0 ||
        !datadir_has(pgctl->config->postgresql.data_directory, PG_BACKUP_LABEL))
        pgctl->replay.is_new_clone = false;
}

/* ---- programs that several operations need ---- */

void op_ask_setting(struct pgctl *pgctl, const char *name) {
    const char *data = pgctl->config->postgresql.data_directory;
    const char *file = STR_FORMAT("config_file=%s/" PGCONF_MAIN, data);
    char program[PATH_MAX];
    const char *const argv[] = {pgctl_program(pgctl, "postgres", program), "-D", data, "-c", file, "-C", name, NULL};
    op_run_program(
        pgctl, (struct child_config){.argv = argv, .drops_errors = true, .deadline_ms = NO_DEADLINE_CALLER_CANCELS});
}

void op_dump_wal(struct pgctl *pgctl, const char *directory, Position from, const char *option,
                 const char *other_option, void (*line)(void *user, const char *line)) {
    char program[PATH_MAX], lsn[LSN_TEXT_MAX];
    const char *path = STR_FORMAT("--path=%s", directory), *timeline = STR_FORMAT("--timeline=%u", from.timeline);
    const char *start = STR_FORMAT("--start=%s", lsn_text(from.lsn, lsn));
    const char *const argv[] = {
        pgctl_program(pgctl, "pg_waldump", program), path, timeline, start, option, other_option, NULL};
    op_spawn(pgctl, argv, line);
}

static int is_visible(const struct dirent *entry) { return entry->d_name[0] != '.'; }

/* Runs `first` with the paths in the directory `listed` as further arguments. A link that leads nowhere is left out. */
static void run_with_entries(struct pgctl *pgctl, const char *const first[], size_t first_count, const char *listed) {
    struct dirent **entries;
    int count = scandir(listed, &entries, is_visible, NULL);
    if (count < 0) {
        op_fail(pgctl, "%s: %s", listed, strerror(errno));
        return;
    }
    char **argv = memory_zeroed((first_count + (size_t)count + 1) * sizeof *argv);
    memcpy(argv, first, first_count * sizeof *argv);
    size_t used = first_count;
    for (int i = 0; i < count; i++) {
        const char *path = STR_FORMAT("%s/%s", listed, entries[i]->d_name);
        if (access(path, F_OK) == 0)
            argv[used++] = memory_copy_text(path);
        free(entries[i]);
    }
    free(entries);
    op_spawn(pgctl, (const char *const *)argv, NULL);
    while (used > first_count)
        free(argv[--used]);
    free(argv);
}

void op_sync_files(struct pgctl *pgctl, const char *directory) {
    const char *const first[] = {HELPER, "sync", directory};
    run_with_entries(pgctl, first, sizeof first / sizeof *first, directory);
}

void op_sync_data(struct pgctl *pgctl) {
    const char *data = pgctl->config->postgresql.data_directory;
    const char *const first[] = {HELPER, "sync-disks", data, STR_FORMAT("%s/pg_wal", data)};
    run_with_entries(pgctl, first, sizeof first / sizeof *first, STR_FORMAT("%s/pg_tblspc", data));
}

/* ---- progress ---- */

/* A stop first ends the sessions, which remove their temporary files. It then finishes a regular checkpoint, and makes
 * its own. While it hangs at a session that does not end, the regular checkpoint goes on, and is no progress. */
static void add_checkpoint(struct progress_sample *sample, const struct pgctl *pgctl, pid_t postmaster) {
    static const char *const last_ones[] = {": checkpointer", ": walsender",       ": archiver", ": logger",
                                            ": io worker",    ": stats collector", NULL};
    enum operation_kind kind = pgctl->op.operation.kind;
    bool stops = kind == OP_TAKE_BACK || (kind == OP_STOP && pgctl->op.stopped_at != 0);
    bool awaits_session = stops && progress_add_other_children(sample, postmaster, "postgres: ", last_ones) > 0;
    progress_add_children(sample, postmaster,
                          awaits_session ? ": checkpointer performing shutdown " : ": checkpointer ");
}

static struct progress_sample take_sample(const struct pgctl *pgctl) {
    struct progress_sample sample = {0};
    unsigned workers = pgctl->op.steps->workers;
    pid_t postmaster =
        pgctl->op.operation.kind == OP_TAKE_BACK ? pgctl->stranger.pid : pgctl->guard_state.postmaster_pid;
    if ((workers & WORK_OF_PROGRAM) != 0 && pgctl->op.child != NULL)
        progress_add_process(&sample, child_pid(pgctl->op.child));
    if ((workers & WORK_OF_STARTUP) != 0 && postmaster > 0)
        progress_add_children(&sample, postmaster, ": startup ");
    if (pgctl->op.operation.kind == OP_PROMOTE && postmaster > 0) /* the startup process can wait for it */
        progress_add_children(&sample, postmaster, ": walsummarizer");
    if ((workers & WORK_OF_CHECKPOINTER) != 0 && postmaster > 0)
        add_checkpoint(&sample, pgctl, postmaster);
    return sample;
}

/* An operation's deadline limits its time without progress. This watches the processes that do its work. */
static bool op_work_has_progressed(struct pgctl *pgctl) {
    struct op_work *work = &pgctl->op.work;
    if (work->progress.count == 0)
        disk_find(&work->disk, pgctl->config->postgresql.data_directory);
    const struct progress_sample sample = take_sample(pgctl);
    return progress_judge(&work->progress, &sample, disk_wrote(&work->disk));
}

static const struct step *current(const struct pgctl *pgctl) { return &pgctl->op.steps->steps[pgctl->op.state]; }

/* The log tells where the time of a slow rewind has gone. */
static void log_slow_step(struct pgctl *pgctl) {
    uint64_t step_ms = msec_between(pgctl->op.step_since, time_now());
    if (step_ms >= SLOW_STEP_MS && pgctl->op.operation.kind == OP_REWIND && !pgctl->closing)
        pgctl_notice(pgctl, "rewind: the step \"%s\" took %.1f s", current(pgctl)->name, (double)step_ms / 1000);
    pgctl->op.step_since = time_now();
}

/* ---- ends ---- */

static void question_answered(void *user, const PGresult *result, const struct error *error);
static void on_reserve_tried(void *user, const PGresult *result, const struct error *error);

static void cancel_reserve(struct pgctl *pgctl) {
    reserve_cancel(pgctl, question_answered);
    reserve_cancel(pgctl, on_reserve_tried);
}

static void drop_work(struct pgctl *pgctl) {
    struct op *op = &pgctl->op;
    cancel_reserve(pgctl);
    free(op->question);
    free(op->gist_list);
    op->question = op->gist_list = NULL;
    uv_timer_stop(&op->again);
    uv_timer_stop(&op->deadline);
    uv_timer_stop(&op->work_look);
    op->logs_to_stderr = false;
    pgctl_end_session(&op->session);
    pgctl_end_session(&op->replication);
    pgctl_end_session(&op->trial);
    pgctl_end_session(&op->lookup);
    child_cancel(&op->child);
    incoming_end(pgctl);
    op->kept = false;
}

/* A promotion often follows a DETACH, and a planned stop a CHECKPOINT. Without a new connection they are milliseconds
 * faster, and clients wait for them. After a HIDE, no new session gets in. */
static void keep_sessions(struct op *op) {
    uv_timer_stop(&op->again);
    uv_timer_stop(&op->deadline);
    uv_timer_stop(&op->work_look);
    op->kept = true;
}

static void tell_cancelled(struct pgctl *pgctl) {
    struct operation_result result = pgctl->op.cancelled;
    pgctl->op.cancelled.kind = OP_NONE;
    if (result.kind != OP_NONE)
        pgctl->callbacks.done(pgctl->user, &result);
}

static bool changes_primary(enum operation_kind kind) {
    return kind == OP_CHECKPOINT || kind == OP_DETACH || kind == OP_PROMOTE || kind == OP_FOLLOW;
}

static void end(struct pgctl *pgctl, enum operation_outcome outcome, const struct error *error) {
    struct operation_result result = pgctl->op.result;
    result.outcome = outcome;
    log_slow_step(pgctl);
    if (error != NULL)
        result.error = *error;
    if (outcome == OUTCOME_DONE && (result.kind == OP_DETACH || result.kind == OP_CHECKPOINT || result.kind == OP_HIDE))
        keep_sessions(&pgctl->op);
    else
        drop_work(pgctl);
    pgctl->op.operation.kind = OP_NONE;
    if (result.kind == OP_CLONE && outcome != OUTCOME_DONE) {
        running_copy_end(pgctl);
        leftovers_remove(pgctl); /* no other attempt may follow */
    }
    if (result.kind == OP_PROMOTE)
        leftovers_remove(pgctl);
    leftovers_release_fresh(pgctl);
    pgctl_look_at_data(pgctl);
    result.ended_at = time_now();
    if (outcome == OUTCOME_DONE && changes_primary(result.kind))
        pgctl->op.hurries_until = result.ended_at + msec(HURRY_MS);
    if (!pgctl->closing) {
        tell_cancelled(pgctl); /* a KILL may end before it has begun */
        pgctl->callbacks.done(pgctl->user, &result);
    }
    pgctl_look_soon(pgctl);
}

void op_done(struct pgctl *pgctl) { end(pgctl, OUTCOME_DONE, NULL); }

static void end_named(struct pgctl *pgctl, enum operation_outcome outcome, const struct error *error) {
    struct error named = *error;
    (void)error_prefix(&named, "%s, step %s", plain_name(operation_kind_name(pgctl->op.operation.kind)),
                       current(pgctl)->name);
    end(pgctl, outcome, &named);
}

void op_failed(struct pgctl *pgctl, const struct error *error) { end_named(pgctl, OUTCOME_FAILED, error); }

void op_refuse(struct pgctl *pgctl, const char *format, ...) {
    struct error error = {""};
    STR_FORMAT_ARGUMENTS(error.text, sizeof error.text, format);
    end_named(pgctl, OUTCOME_REFUSED, &error);
}

void op_fail(struct pgctl *pgctl, const char *format, ...) {
    struct error error = {""};
    STR_FORMAT_ARGUMENTS(error.text, sizeof error.text, format);
    op_failed(pgctl, &error);
}

/* The loop reports the result, before the next operation begins. */
static void cancel(struct pgctl *pgctl) {
    struct op *op = &pgctl->op;
    drop_work(pgctl);
    op->cancelled = op->result;
    op->cancelled.outcome = OUTCOME_CANCELLED;
    (void)error_set(&op->cancelled.error, "%s, step %s: cancelled", plain_name(operation_kind_name(op->operation.kind)),
                    current(pgctl)->name);
    op->operation.kind = OP_NONE;
}

void op_close(struct pgctl *pgctl) {
    login_queue_end(pgctl);
    if (pgctl_is_busy(pgctl))
        cancel(pgctl);
    drop_work(pgctl);
    uv_close((uv_handle_t *)&pgctl->op.again, NULL);
    uv_close((uv_handle_t *)&pgctl->op.deadline, NULL);
    uv_close((uv_handle_t *)&pgctl->op.work_look, NULL);
}

void op_open(struct pgctl *pgctl) {
    pgctl_init_timer(pgctl, &pgctl->op.again);
    pgctl_init_timer(pgctl, &pgctl->op.deadline);
    pgctl_init_timer(pgctl, &pgctl->op.work_look);
}

static void deadline_passed(uv_timer_t *timer) { op_fail(timer->data, "took too long"); }

void op_extend(struct pgctl *pgctl) {
    struct op *op = &pgctl->op;
    uv_timer_start(&op->deadline, deadline_passed,
                   op->operation.deadline_ms > 0 ? op->operation.deadline_ms : op->steps->deadline_ms, 0);
}

static void look_at_work(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    if (!op_work_has_progressed(pgctl))
        return;
    op_extend(pgctl);
    pgctl->facts.progress_at = time_now();
    pgctl_tell_facts(pgctl);
}

void op_progress(struct pgctl *pgctl, const char *format, ...) {
    char text[256];
    STR_FORMAT_ARGUMENTS(text, sizeof text, format);
    pgctl->callbacks.progress(pgctl->user, pgctl->op.operation.serial, text);
}

static void left_text(double seconds, char *buffer, size_t size) {
    unsigned left = (unsigned)seconds + 1;
    if (left < 60)
        snprintf(buffer, size, "%u s", left);
    else if (left < 3600)
        snprintf(buffer, size, "%u min %u s", left / 60, left % 60);
    else
        snprintf(buffer, size, "%u h %u min", left / 3600, left / 60 % 60);
}

void op_progress_kb(struct pgctl *pgctl, const char *what, unsigned long long done, unsigned long long all) {
    bool large = all >= 1048576;
    char speed[64] = "", left[32];
    nsec now = time_now(), *since = &pgctl->op.copying_since;
    if (*since == 0)
        *since = now;
    if (now < *since + msec(100)) /* a copy that was resumed first repeats its earlier progress */
        pgctl->op.copied_before_kb = done;
    double rate =
        (double)(done - pgctl->op.copied_before_kb) * NSEC_PER_SEC / (double)(now - *since + 1); /* kB a second */
    if (now > *since + msec(900) && done > pgctl->op.copied_before_kb && done < all) {
        left_text((double)(all - done) / rate, left, sizeof left);
        snprintf(speed, sizeof speed, ", %.0f MB/s, %s left", rate / 1024, left);
    }
    op_progress(pgctl, "%s from %s: %llu %% of %.1f %s%s", what, pgctl->op.operation.upstream.name,
                done >= all ? 100 : done * 100 / all, (double)all / (large ? 1048576 : 1024), large ? "GB" : "MB",
                speed);
}

/* ---- steps ---- */

/* Whatever the last step has left unfinished is of no interest to the next one. */
void op_enter(struct pgctl *pgctl, int state) {
    uv_timer_stop(&pgctl->op.again);
    if (pgctl->op.session != NULL && session_asking(pgctl->op.session))
        session_drop(pgctl->op.session);
    cancel_reserve(pgctl);
    log_slow_step(pgctl);
    pgctl->op.state = state;
    pgctl->op.looks = 0;
    pgctl->op.copying_since = 0;
    point_reach(operation_kind_name(pgctl->op.operation.kind), current(pgctl)->name);
    current(pgctl)->enter(pgctl);
}

void op_next(struct pgctl *pgctl) {
    require(current(pgctl)->next != 0);
    op_enter(pgctl, current(pgctl)->next);
}

void op_next_anyway(struct pgctl *pgctl, not_used const struct error *error) { op_next(pgctl); }

static void enter_again(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    current(pgctl)->enter(pgctl);
}

void op_again(struct pgctl *pgctl, unsigned after_ms) { uv_timer_start(&pgctl->op.again, enter_again, after_ms, 0); }

static void question_answered(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    const struct step *step = current(pgctl);
    bool kept = pgctl->op.kept;
    pgctl->op.kept = false;
    if (result != NULL && step->answered == NULL)
        op_next(pgctl);
    else if (result != NULL)
        step->answered(pgctl, result);
    else if (kept)
        step->enter(pgctl); /* the session of the last operation was lost: ask in a new one */
    else if (step->failed != NULL)
        step->failed(pgctl, error);
    else
        op_failed(pgctl, error);
}

/* No new session gets in, or not in time: so one is asked that is kept for that. */
static void on_login_tried(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    struct op *op = &pgctl->op;
    auto_free char *question = op->question;
    enum reserve_kind kind = op->question_kind;
    const struct session *session = kind == RESERVE_SQL ? op->session : op->replication;
    op->question = NULL;
    if (result == NULL && question != NULL && !session_is_open(session) && reserve_has(pgctl, kind)) {
        op->locked_out_until = time_now() + msec(LOCKED_OUT_MS);
        reserve_ask(pgctl, kind, op->question_anew, question, QUESTION_MS, question_answered, pgctl);
    } else {
        question_answered(pgctl, result, error);
    }
}

/* Repeats the step with a new session if the kept session failed, or if PostgreSQL did not reply to the ping. */
static void on_reserve_tried(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    if (result != NULL && (!pgctl->op.question_anew || ping_was_accepted(pgctl->reserve.ping))) {
        question_answered(pgctl, result, error);
        return;
    }
    pgctl->op.reserve_first = false;
    current(pgctl)->enter(pgctl);
}

static void ask_reserve_or(struct pgctl *pgctl, struct session *session, enum reserve_kind kind, const char *sql) {
    struct op *op = &pgctl->op;
    if (op->reserve_first) {
        reserve_ask(pgctl, kind, op->question_anew, sql, QUESTION_MS, on_reserve_tried, pgctl);
        return;
    }
    if (time_now() < op->locked_out_until) {
        reserve_ask(pgctl, kind, op->question_anew, sql, QUESTION_MS, question_answered, pgctl);
        return;
    }
    free(op->question);
    op->question = memory_copy_text(sql);
    op->question_kind = kind;
    session_ask(session, sql, LOGIN_MS, on_login_tried, pgctl);
}

/* Asks in `session`, which is made when it is first needed. */
static void ask(struct pgctl *pgctl, struct session **session, enum reserve_kind kind, const char *sql,
                unsigned deadline_ms) {
    if (*session == NULL)
        *session = pgctl_session(pgctl, kind == RESERVE_REPLICATION);
    if (deadline_ms == QUESTION_MS && !session_is_open(*session) && reserve_has(pgctl, kind))
        ask_reserve_or(pgctl, *session, kind, sql);
    else
        session_ask(*session, sql, deadline_ms, question_answered, pgctl);
}

void op_ask(struct pgctl *pgctl, const char *sql) {
    pgctl->op.question_anew = false;
    ask(pgctl, &pgctl->op.session, RESERVE_SQL, sql, QUESTION_MS);
}

void op_ask_long(struct pgctl *pgctl, const char *sql) {
    ask(pgctl, &pgctl->op.session, RESERVE_SQL, sql, LONG_QUESTION_MS);
}

void op_ask_anew(struct pgctl *pgctl, const char *sql) {
    if (!guard_has_signalled(pgctl->guard)) {
        op_again(pgctl, 1); /* until then a kept session could load the settings before the postmaster */
        return;
    }
    if (pgctl->op.session != NULL)
        session_drop(pgctl->op.session);
    pgctl->op.question_anew = true;
    ask(pgctl, &pgctl->op.session, RESERVE_SQL, sql, QUESTION_MS);
}

void op_identify(struct pgctl *pgctl) {
    struct session *session = pgctl->op.replication;
    pgctl->op.identify = true;
    pgctl->op.question_anew = false;
    if (session == NULL || !session_asking(session))
        ask(pgctl, &pgctl->op.replication, RESERVE_REPLICATION, "IDENTIFY_SYSTEM", QUESTION_MS);
}

/* The answer may be older than the step that needs it: so it only proves that the connection works. */
static void early_answered(void *user, not_used const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    if (pgctl->op.identify)
        op_identify(pgctl);
}

void op_identify_early(struct pgctl *pgctl) {
    pgctl->op.identify = false;
    if (pgctl->op.reserve_first && reserve_has(pgctl, RESERVE_REPLICATION))
        return;
    if (pgctl->op.replication == NULL)
        pgctl->op.replication = pgctl_session(pgctl, true);
    if (!session_asking(pgctl->op.replication))
        session_ask(pgctl->op.replication, "IDENTIFY_SYSTEM", LOGIN_MS, early_answered, pgctl);
}

static void child_ended(void *user, const struct child_result *result) {
    struct pgctl *pgctl = user;
    struct error error;
    if (child_succeeded(result, &error) == FAILED && !current(pgctl)->may_fail)
        op_failed(pgctl, &error);
    else if (current(pgctl)->ended == NULL)
        op_next(pgctl);
    else
        current(pgctl)->ended(pgctl, result);
}

void op_run_program(struct pgctl *pgctl, struct child_config config) {
    struct error error;
    config.variable = sql_program_variable(config.argv[0]);
    config.ended = child_ended;
    config.user = pgctl;
    if (child_spawn(&pgctl->op.child, pgctl->loop, &config, &error) == FAILED)
        op_failed(pgctl, &error);
}

void op_spawn(struct pgctl *pgctl, const char *const argv[], void (*line)(void *user, const char *line)) {
    op_run_program(pgctl, (struct child_config){.argv = argv, .line = line, .deadline_ms = NO_DEADLINE_CALLER_CANCELS});
}

void op_server_changed(struct pgctl *pgctl) {
    if (!pgctl_is_busy(pgctl))
        drop_work(pgctl);
    pgctl->op.kept = false;
    pgctl->op.writes_nothing &= pgctl->guard_state.server != GUARD_DOWN;
}

void op_guard_changed(struct pgctl *pgctl) {
    if (pgctl_is_busy(pgctl) && current(pgctl)->guard != NULL)
        current(pgctl)->guard(pgctl);
}

/* ---- beginning ---- */

static void begin(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    tell_cancelled(pgctl);
    op_enter(pgctl, pgctl->op.steps->first);
}

/* PostgreSQL and its programs ask the name server by themselves. Without an answer no standby could follow, and one
 * that has lost its primary would wait for the answer before it can be promoted. Of several addresses PostgreSQL finds
 * the one that works. */
static void find_address(struct pgctl *pgctl, struct upstream *upstream) {
    const struct named_host *host = hosts_find(&pgctl->slots.hosts, upstream->host);
    bool is_needed = host != NULL && (host->count == 1 || resolver_is_silent(&host->resolver));
    snprintf(upstream->address, sizeof upstream->address, "%s", is_needed ? host->addresses[0] : "");
}

void op_begin(struct pgctl *pgctl, const struct operation *operation, const struct op_steps *steps) {
    struct op *op = &pgctl->op;
    if (operation->kind == OP_KILL && pgctl_is_busy(pgctl))
        cancel(pgctl);
    if (operation->kind == OP_RESTORE || operation->kind == OP_REWIND || operation->kind == OP_REPLACE)
        subscribers_cancel_install(&pgctl->subscribers);
    if (!operation->resumes && operation->kind != OP_LABEL)
        running_copy_end(pgctl);
    if (operation->kind != OP_STOP && operation->kind != OP_ADMIT) /* these two send their signal first */
        login_queue_end(pgctl);
    seek_take_order(pgctl, operation);
    op->operation = *operation;
    find_address(pgctl, &op->operation.upstream);
    op->steps = steps;
    op->step_since = time_now();
    op->state = op->steps->first;
    op->result = (struct operation_result){.serial = operation->serial, .kind = operation->kind};
    op->reserve_first = operation->kind == OP_DETACH || operation->kind == OP_PROMOTE;
    op->spare_database = false;
    free(op->own);
    op->own = memory_zeroed(steps->own_size);
    op_extend(pgctl);
    op->work = (struct op_work){0};
    if (steps->workers != WORK_OF_NOBODY && !operation->is_urgent)
        uv_timer_start(&op->work_look, look_at_work, WORK_LOOK_MS, WORK_LOOK_MS);
    uv_timer_start(&op->again, begin, 0, 0);
}

/* ---- shared by several ---- */

const char *op_database(const struct pgctl *pgctl) { return pgctl->op.spare_database ? "template1" : "postgres"; }

void op_ask_upstream_each(struct pgctl *pgctl, const char *const queries[], unsigned count) {
    char program[PATH_MAX], conninfo[CONNINFO_MAX];
    const char *argv[5 + 2 * 3 + 1] = {pgctl_program(pgctl, "psql", program), "-XAtq", "--no-password", "-d", conninfo};
    require(count <= 3);
    for (unsigned i = 0; i < count; i++) {
        argv[5 + 2 * i] = "-c";
        argv[6 + 2 * i] = queries[i];
    }
    pgconf_conninfo(conninfo, sizeof conninfo, pgctl->config, pgctl->pgpass_path, &pgctl->op.operation.upstream, NULL,
                    op_database(pgctl));
    op_spawn(pgctl, argv, NULL);
}

void op_ask_upstream(struct pgctl *pgctl, const char *query) { op_ask_upstream_each(pgctl, &query, 1); }

bool op_could_ask(struct pgctl *pgctl, const struct child_result *result) {
    struct error error;
    if (child_succeeded(result, &error) == OK)
        return true;
    if (pgctl->op.spare_database || strstr(result->output, "postgres") == NULL) { /* in any language it names it */
        op_failed(pgctl, &error);
        return false;
    }
    pgctl->op.spare_database = true;
    op_enter(pgctl, pgctl->op.state);
    return false;
}

bool op_data_is_granted(const struct pgctl *pgctl) {
    const struct datadir *now = &pgctl->data, *then = &pgctl->op.granted;
    return now->state == DATA_EMPTY ||
           (now->state == then->state && now->data_id == then->data_id &&
            now->system_identifier == then->system_identifier && now->doubted == then->doubted);
}

status op_prepare_start(struct pgctl *pgctl, struct error *error) {
    if (files_prepare_start(pgctl, error) == FAILED ||
        future_prepared_remove(pgctl->config->postgresql.data_directory, error) == FAILED)
        return FAILED;
    overrides_settle(pgctl);
    return OK;
}

bool op_server_is_down(const struct pgctl *pgctl) {
    return pgctl->guard_state.connected && pgctl->guard_state.server == GUARD_DOWN;
}

status op_need_ok(struct pgctl *pgctl, status result, const struct error *error) {
    if (result == FAILED)
        op_failed(pgctl, error);
    return result;
}

status op_need_down(struct pgctl *pgctl) {
    if (op_server_is_down(pgctl))
        return OK;
    op_refuse(pgctl, pgctl->guard_state.connected ? "PostgreSQL runs" : "no ttorch-guard answers");
    return FAILED;
}

status op_need_running(struct pgctl *pgctl) {
    if (pgctl_server_running(pgctl))
        return OK;
    op_refuse(pgctl, "PostgreSQL does not run");
    return FAILED;
}

status op_label(struct pgctl *pgctl, const char *path, struct custody custody, struct error *error) {
    const struct operation *operation = &pgctl->op.operation;
    struct label label = {.data_id = operation->data_id,
                          .ticket = operation->ticket,
                          .former_ticket = operation->former_ticket,
                          .custody = custody};
    return label_write(path, pgctl->config->member, &label, error);
}

status op_label_known(struct pgctl *pgctl, const char *path, struct error *error) {
    struct custody custody = {CUSTODY_HELD, pgctl->op.operation.timeline};
    return custody_sign(path, error) == OK ? op_label(pgctl, path, custody, error) : FAILED;
}

status op_load_pgconf(struct pgctl *pgctl) {
    struct error error;
    return op_need_ok(pgctl, files_write_pgconf(pgctl, &error), &error) == OK ? op_reload(pgctl) : FAILED;
}

/* Only to be compared with pg_conf_load_time(), on the same host. */
static uint64_t wall_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

status op_reload(struct pgctl *pgctl) {
    struct error error;
    pgctl->op.pgconf_written_us = wall_us();
    pgctl->op.reloaded_at = time_now();
    return op_need_ok(pgctl, guard_signal(pgctl->guard, SIGHUP, &error), &error);
}

void op_control(struct pgctl *pgctl) {
    char program[PATH_MAX];
    const char *const argv[] = {pgctl_program(pgctl, "pg_controldata", program), "-D",
                                pgctl->config->postgresql.data_directory, NULL};
    op_spawn(pgctl, argv, NULL);
}

/* Of a damaged pg_control it prints that the CRC is wrong, and then the numbers all the same. */
void op_control_read(struct pgctl *pgctl, const struct child_result *result) {
    bool damaged = controldata_parse(result->output).is_damaged;
    minimums_read(&pgctl->minimums, damaged ? "" : result->output);
}

unsigned op_add_settings(const struct pgctl *pgctl, const char *argv[], unsigned count, char raised[MINIMUMS][64]) {
    unsigned raises = minimums_against_auto(raised, &pgctl->minimums, pgctl->config->postgresql.data_directory);
    for (unsigned i = 0; i < raises; i++) {
        argv[count++] = "-c";
        argv[count++] = raised[i];
    }
    fallback_arguments(pgctl, argv, &count);
    if (files_keep_logical(pgctl) && pgconf_is_altered(pgctl->config->postgresql.data_directory, "wal_level")) {
        argv[count++] = "-c";
        argv[count++] = "wal_level=logical";
    }
    return count;
}

status op_start_server(struct pgctl *pgctl, const struct pgconf *pgconf) {
    const char *data = pgctl->config->postgresql.data_directory;
    char program[PATH_MAX], raised[MINIMUMS][64];
    struct error error;
    const char *argv[6 + OP_SETTINGS_MAX + REPLAY_ARGUMENTS_MAX + 1] = {
        pgctl_program(pgctl, "postgres", program), "-D", data, "-c", STR_FORMAT("config_file=%s/" PGCONF_MAIN, data)};
    unsigned count = replay_conf_add_arguments(&pgctl->replay, argv, op_add_settings(pgctl, argv, 5, raised));
    argv[count] = pgctl->op.logs_to_stderr ? "--log_destination=stderr,syslog" : NULL;
    pgctl->op.sought_ms = pgctl->replay.seek == SEEK_RUNS ? pgctl->replay.order.until_ms : 0;
    server_log_begin(pgctl);
    pgctl->op.has_cloned_stamp = false;
    pgctl->op.guard_pid = pgctl->guard_state.guard_pid;
    pgctl->op.exits = pgctl->guard_state.exits;
    pgctl->op.started = true;
    pgctl->pgconf = *pgconf;
    if (pgctl->op.operation.kind != OP_PROMOTE) /* PROMOTE starts the same server again */
        pgctl->hidden = pgctl->op.operation.hidden;
    pgctl->clients.log.was_hidden |= pgctl->hidden;
    bool keeps_unlogged = pgctl->op.operation.keep_unlogged && unlogged_are_intact(data);
    if (port_is_free(pgctl->config->postgresql.listen_addresses, pgctl->config->postgresql.port,
                     pgctl->config->postgresql.socket_directory, pgctl->config->postgresql.bin_directory,
                     &error) == OK &&
        op_prepare_start(pgctl, &error) == OK && (!keeps_unlogged || unlogged_set_aside(data, &error) == OK) &&
        guard_start(pgctl->guard, argv, &error) == OK)
        return OK;
    op_failed(pgctl, &error);
    return FAILED;
}

bool op_start_failed(struct pgctl *pgctl, struct error *ret_error) {
    const struct guard_state *guard = &pgctl->guard_state;
    if (!op_server_is_down(pgctl))
        return false;
    if (guard->guard_pid != pgctl->op.guard_pid) /* a new guard has not seen the server end */
        (void)error_set(ret_error, "ttorch-guard was killed, and PostgreSQL with it");
    else if (guard->exits > pgctl->op.exits)
        server_log_reason(pgctl, ret_error);
    else if (guard->failure[0] != '\0')
        (void)error_set(ret_error, "%s", guard->failure);
    else
        return false; /* the guard has not started it yet */
    return true;
}

void op_watch_start(struct pgctl *pgctl) {
    struct error error;
    if (op_start_failed(pgctl, &error))
        op_failed(pgctl, &error);
}

void op_stop_server(struct pgctl *pgctl) {
    struct error error;
    if (guard_signal(pgctl->guard, SIGINT, &error) == FAILED)
        op_failed(pgctl, &error);
}

status op_start_alone(struct pgctl *pgctl) {
    struct pgconf nobody;
    pgconf_of_nobody(&nobody);
    return op_start_server(pgctl, &nobody);
}

#define OFTEN_LOOKS 50 /* then it asks less often, as each try is a line in the server's log */

void op_try_again(struct pgctl *pgctl, not_used const struct error *error) {
    op_again(pgctl, pgctl->op.looks++ < OFTEN_LOOKS ? 10 : 100);
}
