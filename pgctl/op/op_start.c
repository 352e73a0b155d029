/* START: PostgreSQL comes up as a standby of nobody.
 *
 * PREPARE (-> GIST) -> CONTROL (-> WANTED) -> WAIT (-> CONTROL -> WAIT) (-> FALLBACK -> WAIT) (-> END (-> REACHED ->
 * WAL))
 *
 * END also comes if the WAL ends before the data is consistent, as in a backup that somebody has put here: it waits
 * for the rest, and no member sends that. The next START finds another primary perhaps. PostgreSQL's log tells whether
 * the data is consistent. Somebody may have it written elsewhere, or less of it: then REACHED and WAL find out.
 *
 * If a RECOVER is possible, START ends with the server down and `must_recover` in three cases:
 * - CONTROL: its WAL was written at wal_level = minimal, from which no standby starts;
 * - WANTED: the settings ask for fewer connections or the like than pg_control demands of a standby;
 * - END: it has replayed everything, and lets nobody in. So it was killed within a transaction with more than 64
 *   subtransactions, and waits to hear how that ended.
 *
 * A new copy with a long replay stays in WAIT until little of it is left (incoming.h).
 *
 * For a delayed replica START is also done if it is closed (pgctl/watch/probe.c). If it is a new clone, TAIL follows
 * WAIT: PostgreSQL streams only after it has replayed the WAL that came with the clone, so that WAL gets no delay. */
#include <stdlib.h>
#include <string.h>

#include "base/proc.h"
#include "guard/process.h"
#include "net/row.h"
#include "pgctl/op/op_start.sql.h"
#include "pgctl/op/unblock.h"
#include "pgctl/repair/leftovers.h"
#include "pgctl/repair/mend.h"
#include "pgctl/repair/server_log.h"
#include "pgctl/repair/unlogged.h"
#include "pgctl/state/internal.h"
#include "pgctl/subscribers/slot_files.h"
#include "postgres/files/controldata.h"
#include "postgres/files/gist_pages.h"
#include "postgres/files/pid_file.h"

struct start_state {
    unsigned asked;           /* parameters that this step has asked PostgreSQL's program for */
    bool wants_fewer;         /* its files give fewer connections or the like than it had */
    bool may_recover;         /* a RECOVER would add to a timeline that only this member has written */
    bool restarted;           /* once, with more connections or the like */
    bool fell_back;           /* it has tried the settings of the last start */
    struct error start_error; /* why PostgreSQL ended before that */
    bool locked_out;          /* the server is up, and lets our role not in */
    bool consistent;          /* its log says that it could let sessions in */
    pid_t replay_seen_in;     /* the postmaster whose process that replays was seen */
    nsec idle_since;          /* since when the process that replays was seen to sleep at each look */
    const char *gist;         /* the next index of op.gist_list */
    struct gist_position gist_at;
};

static struct start_state *state(const struct pgctl *pgctl) { return pgctl->op.own; }

enum {
    START_PREPARE,
    START_GIST,
    START_CONTROL,
    START_WANTED,
    START_WAIT,
    START_TAIL,
    START_FALLBACK,
    START_END,
    START_REACHED,
    START_WAL,
};

#define WAITS_FOR "waiting for the end of a transaction with more than 64 subtransactions"
#define LACKS_WAL "its data directory needs more WAL than it has, as after a restore, and no member sends it"
#define WAS_RESET "its WAL was reset, or has wal_level = minimal: end any pause, then run ttorch reclone %s"

#define SHORT_START_MS   500
#define CATCH_UP_LOOK_MS 250 /* each look is a login */
#define LOOKS_ALONE      100 /* some 6 seconds, see op_try_again */
#define LOOKS_STREAMING  300 /* it found no upstream: there may be another one by now */
#define LOCKED_OUT       "PostgreSQL rejects ttorchd's role"
#define IDLE_MS          700 /* the process that replays was seen to sleep at each look for so long: it waits */

static void start_prepare(struct pgctl *pgctl) {
    const char *data = pgctl->config->postgresql.data_directory;
    struct error error;
    if (pgctl_server_running(pgctl)) { /* the operation is repeated */
        op_enter(pgctl, START_WAIT);
        return;
    }
    if (op_need_down(pgctl) == FAILED)
        return;
    fallback_forget(pgctl);
    pgctl_search_data(pgctl);
    if (pgctl->data.state != DATA_COMPLETE)
        op_refuse(pgctl, "the data directory is %s%s%s", data_state_name(pgctl->data.state),
                  pgctl->data.refused[0] != '\0' ? ": " : "", pgctl->data.refused);
    else if (op_need_ok(pgctl, exclusive_cancel(pgctl, &error), &error) == OK &&
             op_need_ok(pgctl, slot_remove_conflict_detection(data, &error), &error) == OK) {
        leftovers_remove(pgctl); /* a clone that was given up */
        incoming_begin(pgctl);
        state(pgctl)->may_recover = pgctl->op.operation.may_recover && recover_wrote_newest_timeline(pgctl);
        if (pgctl->op.operation.keep_unlogged && unlogged_are_intact(data))
            state(pgctl)->gist = pgctl->op.gist_list = unlogged_list_gist(data);
        op_enter(pgctl, state(pgctl)->gist != NULL && *state(pgctl)->gist != '\0' ? START_GIST : START_CONTROL);
    }
}

/* Works in parts, so that the loop goes on. */
static void start_reset_gist(struct pgctl *pgctl) {
    struct start_state *start = state(pgctl);
    struct error error;
    if (op_need_down(pgctl) == FAILED ||
        op_need_ok(pgctl, gist_reset_some(start->gist, &start->gist_at, &error), &error) == FAILED)
        return;
    op_extend(pgctl);
    if (start->gist_at.is_done) {
        start->gist += strlen(start->gist) + 1;
        start->gist_at = (struct gist_position){0};
    }
    if (*start->gist != '\0')
        op_again(pgctl, 1);
    else
        op_enter(pgctl, START_CONTROL);
}

static void must_recover(struct pgctl *pgctl) {
    pgctl->op.result.must_recover = true;
    op_done(pgctl);
}

static void start_alone(struct pgctl *pgctl) {
    if (op_start_alone(pgctl) == OK)
        op_enter(pgctl, START_WAIT);
}

/* It fails however often it is tried, unless a setting is the cause. */
static void start_fall_back(struct pgctl *pgctl, const struct error *error) {
    const struct guard_state *guard = &pgctl->guard_state;
    bool ended_by_itself = guard->guard_pid == pgctl->op.guard_pid && guard->exits > pgctl->op.exits;
    bool again = !state(pgctl)->fell_back && ended_by_itself;
    state(pgctl)->start_error = state(pgctl)->fell_back ? state(pgctl)->start_error : *error;
    state(pgctl)->fell_back = true;
    if (again) {
        fallback_forget(pgctl);
        state(pgctl)->asked = 0;
        op_enter(pgctl, START_FALLBACK);
        return;
    }
    if (ended_by_itself && fallback_substitute(pgctl, error)) {
        start_alone(pgctl);
        return;
    }
    fallback_forget(pgctl); /* they are not the cause */
    op_failed(pgctl, &state(pgctl)->start_error);
}

/* Compares one setting of the last start after the other with what the files give now. */
static void start_search_settings(struct pgctl *pgctl) {
    struct kept_setting kept;
    if (fallback_kept_setting(pgctl, state(pgctl)->asked, &kept))
        op_ask_setting(pgctl, kept.name);
    else if (fallback_found(pgctl, &state(pgctl)->start_error) ||
             fallback_substitute(pgctl, &state(pgctl)->start_error))
        start_alone(pgctl);
    else
        op_failed(pgctl, &state(pgctl)->start_error);
}

static void start_setting_found(struct pgctl *pgctl, const struct child_result *result) {
    struct kept_setting kept;
    if (fallback_kept_setting(pgctl, state(pgctl)->asked++, &kept) && result->exit_status == 0)
        fallback_compare(pgctl, &kept, result->output);
    op_enter(pgctl, START_FALLBACK);
}

/* After a start that failed, pg_control is read once more. If it says the same as before, the next start would fail,
 * too. */
static void start_control_read(struct pgctl *pgctl, const struct child_result *result) {
    struct error error;
    struct minimums before = pgctl->minimums;
    bool may_recover = state(pgctl)->may_recover;
    op_control_read(pgctl, result);
    if (state(pgctl)->restarted && controldata_parse(result->output).has_minimal_wal_level)
        op_fail(pgctl, WAS_RESET, pgctl->config->member);
    else if (state(pgctl)->restarted && memcmp(&before, &pgctl->minimums, sizeof before) == 0 &&
             op_start_failed(pgctl, &error))
        start_fall_back(pgctl, &error);
    else if (may_recover && controldata_parse(result->output).has_minimal_wal_level)
        must_recover(pgctl);
    else if (may_recover && pgctl->data.shut_down && !state(pgctl)->restarted)
        op_enter(pgctl, START_WANTED);
    else
        start_alone(pgctl);
}

/* ---- fewer connections than before ---- */

/* Asks PostgreSQL's program what its files say without ttorch's minimums. */
static void start_wanted(struct pgctl *pgctl) {
    struct minimums found = pgctl->minimums;
    struct error error;
    pgconf_of_nobody(&pgctl->pgconf);
    memset(&pgctl->minimums, 0, sizeof pgctl->minimums);
    status written = op_prepare_start(pgctl, &error);
    pgctl->minimums = found;
    if (written == FAILED)
        op_failed(pgctl, &error);
    else
        op_ask_setting(pgctl, minimum_name(0));
}

/* Without an answer it starts with as much as before: PostgreSQL itself will say what is wrong with its files. */
static void start_wanted_known(struct pgctl *pgctl, const struct child_result *result) {
    struct start_state *start = state(pgctl);
    struct minimums kept = pgctl->minimums;
    unsigned i = start->asked++;
    recover_keep_minimums(pgctl, &kept);
    start->wants_fewer |= strtoul(result->output, NULL, 10) < pgctl->minimums.values[i] && kept.values[i] == 0;
    if (result->exit_status == 0 && start->asked < MINIMUMS)
        op_ask_setting(pgctl, minimum_name(start->asked));
    else if (result->exit_status == 0 && start->wants_fewer)
        must_recover(pgctl);
    else
        start_alone(pgctl);
}

/* ---- it starts ---- */

/* PostgreSQL forks a process for each login that it refuses, which slows its start. So while clients wait for a
 * primary, ttorchd logs in only once postmaster.pid shows that the server is ready, or after SHORT_START_MS. */
static void start_wait(struct pgctl *pgctl) {
    incoming_take(pgctl);
    if (pgctl->op.looks == 0 && time_now() < pgctl->op.hurries_until) {
        enum pid_file_state seen = pid_file_read(pgctl->config->postgresql.data_directory).state;
        bool is_starting = seen == PID_FILE_UNKNOWN || seen == PID_FILE_STARTING;
        if (is_starting && msec_between(pgctl->op.step_since, time_now()) < SHORT_START_MS) {
            op_again(pgctl, 2);
            return;
        }
        pgctl_look_soon(pgctl);
    }
    op_ask_anew(pgctl, OP_START_STATE_SQL);
}

/* Of the process that replays: does it do nothing? While it works, it computes (R), or waits for a disk (D). */
struct replayer {
    pid_t postmaster;
    bool exists, sleeps;
    bool streams; /* its upstream will tell what it waits for */
};

/* With FUSE, a process that reads is in the state S too. A wait for WAL is a poll. "0": the kernel does not say. */
static bool may_await_wal(pid_t pid) {
    char place[64];
    return proc_read(pid, "wchan", place, sizeof place) <= 0 || strcmp(place, "0") == 0 ||
           strstr(place, "poll") != NULL;
}

static void visit_replayer(void *user, pid_t pid) {
    struct replayer *replayer = user;
    struct process process;
    char title[256];
    if (process_parent(pid) != replayer->postmaster || !process_title(pid, title, sizeof title))
        return;
    if (strstr(title, ": startup") != NULL) {
        replayer->exists = true;
        replayer->sleeps = process_look(&process, pid) == OK && process.state == 'S' && may_await_wal(pid);
    }
    replayer->streams = replayer->streams || strstr(title, ": walreceiver streaming") != NULL;
}

/* PostgreSQL has replayed all WAL that it has, and gets no more. Its log tells whether it could let sessions in, as far
 * as the data is concerned: then only what it does not know of transactions can keep it from that. */
static bool waits_for_others(struct pgctl *pgctl) {
    struct op *op = &pgctl->op;
    struct replayer replayer = {.postmaster = pgctl->guard_state.postmaster_pid};
    if (state(pgctl)->replay_seen_in == replayer.postmaster && !state(pgctl)->consistent)
        state(pgctl)->consistent = server_log_has(pgctl, "consistent recovery state reached");
    processes_visit(visit_replayer, &replayer);
    if (replayer.exists) /* before that, the collector's file can still end with the former run */
        state(pgctl)->replay_seen_in = replayer.postmaster;
    if (!replayer.sleeps || replayer.streams)
        state(pgctl)->idle_since = 0;
    else if (state(pgctl)->idle_since == 0)
        state(pgctl)->idle_since = time_now();
    bool waits = state(pgctl)->idle_since != 0 && time_now() >= state(pgctl)->idle_since + msec(IDLE_MS);
    state(pgctl)->locked_out = op->session != NULL && session_is_denied(op->session);
    if (state(pgctl)->locked_out)
        op_progress(pgctl, "start: " LOCKED_OUT);
    else if (state(pgctl)->consistent && (waits || replayer.streams) && !space_is_full(&pgctl->space))
        op_progress(pgctl, "start: " WAITS_FOR);
    pgctl->facts.awaits_primary |= waits && state(pgctl)->consistent && !state(pgctl)->may_recover;
    return waits;
}

static bool must_fork(const struct pgctl *pgctl) {
    return pgctl->op.operation.may_fork && pgctl->facts.awaits_primary && state(pgctl)->consistent;
}

static bool has_upstream(const struct pgctl *pgctl) {
    const struct upstream *upstream = &pgctl->op.operation.upstream;
    return upstream->host[0] != '\0' && strcmp(upstream->name, pgctl->config->member) != 0;
}

static status stream_without_slot(struct pgctl *pgctl) {
    pgconf_follow(&pgctl->pgconf, pgctl->config, pgctl->pgpass_path, &pgctl->op.operation.upstream,
                  PGCONF_STARTING_NAME);
    pgctl->pgconf.primary_slot_name[0] = '\0'; /* the slot keeps what it needs, and must not move yet */
    return op_load_pgconf(pgctl);
}

/* It replays; or it was killed in the moment in which it went over to a newer timeline. Then its files end before what
 * it had written into its tables, and PostgreSQL lets nobody in before it has the rest. So after a while it may stream
 * that, under a name that counts for no commit. */
static void start_is_silent(struct pgctl *pgctl, const struct error *error) {
    bool may_stream = has_upstream(pgctl);
    if (pgctl->facts.server == SERVER_STARTING && pgctl->facts.delay.waits) {
        if (!may_stream || stream_without_slot(pgctl) == OK)
            op_done(pgctl);
        return;
    }
    bool waits = waits_for_others(pgctl), may_recover = state(pgctl)->may_recover && state(pgctl)->consistent;
    /* Its WAL receiver then stays connected, but never gets what logins wait for. It needs a rewind. */
    bool has_diverged = may_stream && error->is_timeout && pgctl->op.looks > LOOKS_ALONE &&
                        server_log_has(pgctl, "forked off current database system timeline");
    if (has_diverged || (waits && (may_recover || must_fork(pgctl) ||
                                   pgctl->op.looks > (may_stream ? LOOKS_STREAMING : LOOKS_ALONE)))) {
        op_enter(pgctl, START_END);
        return;
    }
    if (error->is_timeout && pgctl->op.looks < LOOKS_ALONE)
        pgctl->op.looks = LOOKS_ALONE; /* logins wait for a lock of a transaction whose end only others know */
    if (pgctl->op.looks == LOOKS_ALONE && may_stream && stream_without_slot(pgctl) == FAILED)
        return;
    op_try_again(pgctl, error);
}

static void start_answers(struct pgctl *pgctl, const PGresult *result) {
    if (!row_bool(result, 0, "is_standby")) {
        op_refuse(pgctl, "PostgreSQL runs as a primary");
        return;
    }
    fallback_worked(pgctl);
    pgctl->facts.awaits_primary = false;
    if (pgctl->replay.is_new_clone)
        op_enter(pgctl, START_TAIL);
    else if (incoming_is_needed(pgctl, read_lsn(row_text(result, 0, "replayed"))))
        op_again(pgctl, CATCH_UP_LOOK_MS);
    else
        op_done(pgctl);
}

static void start_tail(struct pgctl *pgctl) { op_ask(pgctl, OP_START_IS_REPLAY_IDLE_SQL); }

/* If the end of the WAL was not seen, the rest of it gets the delay, too. */
static void start_delay(struct pgctl *pgctl, not_used const struct error *error) {
    pgctl->replay.is_new_clone = false;
    if (op_load_pgconf(pgctl) == OK)
        op_done(pgctl);
}

static void start_tail_seen(struct pgctl *pgctl, const PGresult *result) {
    if (row_bool(result, 0, ONLY_COLUMN) || pgctl->op.looks > LOOKS_STREAMING)
        start_delay(pgctl, NULL);
    else
        op_try_again(pgctl, NULL);
}

/* The server may have read in the WAL that its primary had more max_connections than this server. Then it has ended,
 * and pg_control says how many it needs. */
static void start_ended(struct pgctl *pgctl) {
    char log[8192];
    struct error error;
    if (!op_start_failed(pgctl, &error))
        return;
    pgctl->facts.awaits_primary = false;
    server_log_read(pgctl, log, sizeof log);
    pgctl->op.logs_to_stderr = !pgctl->op.logs_to_stderr && server_log_is_elsewhere(pgctl);
    if (pgctl->op.logs_to_stderr || seek_has_ended(pgctl) || unblock_start(pgctl) || fallback_hba(pgctl, log) ||
        mend_slot(pgctl, log)) {
        start_alone(pgctl);
    } else if (state(pgctl)->restarted) {
        start_fall_back(pgctl, &error);
    } else {
        state(pgctl)->restarted = true;
        op_enter(pgctl, START_CONTROL);
    }
}

/* A server that is stopped cleanly notes in pg_control how far its WAL goes. RECOVER compares that. */
static void start_end_seen(struct pgctl *pgctl) {
    if (!op_server_is_down(pgctl))
        return;
    if ((state(pgctl)->may_recover && state(pgctl)->consistent) || must_fork(pgctl))
        must_recover(pgctl);
    else if (state(pgctl)->may_recover)
        op_enter(pgctl, START_REACHED);
    else if (state(pgctl)->locked_out)
        op_fail(pgctl, LOCKED_OUT);
    else if (state(pgctl)->consistent)
        op_fail(pgctl, "PostgreSQL is " WAITS_FOR ", and there is no primary to send it");
    else if (has_upstream(pgctl))
        op_fail(pgctl, "it lacks WAL that %s does not send; run ttorch reclone %s", pgctl->op.operation.upstream.name,
                pgctl->config->member);
    else
        op_fail(pgctl, LACKS_WAL);
}

static void start_reached_known(struct pgctl *pgctl, const struct child_result *result) {
    if (recover_read_wal(pgctl, result->output))
        pgctl->op.state = START_WAL;
    else
        op_fail(pgctl, LACKS_WAL);
}

static void start_wal_read(struct pgctl *pgctl, const struct child_result *result) {
    if (result->exit_status == 0)
        must_recover(pgctl);
    else
        op_fail(pgctl, LACKS_WAL);
}

static const struct step steps_of_start[] = {
    [START_PREPARE] = {.name = "prepare", .enter = start_prepare},
    [START_GIST] = {.name = "unlogged GiST indexes", .enter = start_reset_gist},
    [START_CONTROL] = {.name = "pg_controldata", .enter = op_control, .ended = start_control_read, .may_fail = true},
    [START_WANTED] = {.name = "settings", .enter = start_wanted, .ended = start_wanted_known, .may_fail = true},
    [START_WAIT] = {"wait", start_wait, start_answers, start_is_silent, NULL, start_ended},
    [START_TAIL] = {"replay the clone's WAL", start_tail, start_tail_seen, start_delay},
    [START_FALLBACK] = {.name = "settings of the last start",
                        .enter = start_search_settings,
                        .ended = start_setting_found,
                        .may_fail = true},
    [START_END] = {.name = "end", .enter = op_stop_server, .guard = start_end_seen},
    [START_REACHED] = {.name = "pg_controldata", .enter = op_control, .ended = start_reached_known},
    [START_WAL] = {.name = "pg_waldump", .ended = start_wal_read, .may_fail = true},
};
const struct op_steps start_steps = {steps_of_start, START_PREPARE, 300000, sizeof(struct start_state),
                                     WORK_OF_PROGRAM | WORK_OF_STARTUP};
