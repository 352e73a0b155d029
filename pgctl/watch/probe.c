/* The facts come from:
 * - one cheap query in one session, five times a second, and more often while something changes;
 * - on a primary, the durable write, which shows that its disk takes commits;
 * - a ping every few seconds, because an open session does not show whether PostgreSQL lets new ones in. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/str.h"
#include "guard/process.h"
#include "model/backup_options.h"
#include "net/row.h"
#include "pgctl/repair/leftovers.h"
#include "pgctl/repair/mend.h"
#include "pgctl/settings/cluster_settings.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/clients.h"
#include "pgctl/watch/files.h"
#include "pgctl/watch/login_queue.h"
#include "pgctl/watch/oldest_wal.h"
#include "pgctl/watch/probe.sql.h"
#include "postgres/files/control.h"
#include "postgres/files/pid_file.h"
#include "postgres/log/log_cause.h"

/* How long to wait before the next look */
#define LOOK_IDLE_MS     190 /* members tell each other what they see every 200 ms */
#define LOOK_CHANGING_MS 20
#define LOOK_HASTY_MS    10
#define LOOK_SETTLED_MS  50
#define LOOK_STARTING_MS 100 /* PostgreSQL logs each try before it answers */
#define LOOK_CLOSED_MS   500 /* and that can last for hours */
/* and how long for an answer */
#define ANSWER_MAX_MS  1000     /* then the server counts as hung, unless it is only slow */
#define DURABLE_MAX_MS 86400000 /* the write waits as long as the disk takes; the facts say how long that is */
#define LOCK_WAIT_MS   300
#define STRANGER_MS    200  /* by then whoever has ended a PostgreSQL in our data directory has seen that */
#define REPLAY_HELD_MS 100  /* a query that delays replay for less is left alone */
#define PING_EVERY_MS  6000 /* the fork for a ping costs 2.6 ms on a small machine: 0.05 % of a core */

#define SLEEPS_FOR   msec(1000) /* until a delayed replica counts as closed */
#define AVERAGE_MS   2000       /* of the share of time in which WAL waits for the disk */
#define LOOK_EVERY   msec(1000) /* at a rewound server, as progress.h expects */
#define RESTARTS_MAX 3          /* of a WAL receiver, in a row */
#define IS_STEADY    msec(2000) /* a WAL receiver that has run for so long */

/* Tells an operator why PostgreSQL does not let ttorchd in, and what to type. */
void login_tell_refusal(const struct pgctl *pgctl, struct problems *problems, const char *kind,
                        enum problem_weight weight, const struct session *session, const struct error *error) {
    const char *refusal = session_refusal(session), *user = pgctl->config->postgresql.superuser;
    char remedy[160], english[ERROR_TEXT_MAX];
    log_language_to_english(&pgctl->clients.log.language, log_skip_label(error->text), english, sizeof english);
    bool full = strcmp(refusal, "53300") == 0, is_of_role = strcmp(refusal, "28000") == 0;
    if (full) /* psql would be rejected too */
        snprintf(remedy, sizeof remedy, "ps -o pid,etime,args --ppid %d", (int)pgctl->guard_state.postmaster_pid);
    else if (is_of_role && strstr(english, "does not exist") != NULL)
        snprintf(remedy, sizeof remedy, "on the primary, as another superuser: CREATE ROLE \"%s\" SUPERUSER LOGIN",
                 user);
    else if (is_of_role)
        snprintf(remedy, sizeof remedy, "on the primary, as another superuser: ALTER ROLE \"%s\" LOGIN", user);
    else
        snprintf(remedy, sizeof remedy, "tail %.140s", pgctl->log_path);
    problem_add_at(problems, kind, weight, is_of_role ? REMEDY_AT_NAMED_HOST : REMEDY_AT_PROBLEM, remedy,
                   "PostgreSQL rejects new sessions of ttorchd: %.120s", log_skip_to_fatal(error->text));
}

void login_tell_rights(const struct pgctl *pgctl, struct problems *problems, enum problem_weight weight) {
    const char *user = pgctl->config->postgresql.superuser;
    problem_add_at(problems, "login", weight, REMEDY_AT_NAMED_HOST,
                   STR_FORMAT("on the primary, as another superuser: ALTER ROLE \"%s\" SUPERUSER", user),
                   "the role %.60s, which ttorchd uses, is no superuser", user);
}

/* Whether the files of a PostgreSQL that is down allow a start. A member without a majority tries no start, and must
 * know this before somebody lets it continue alone. */
static void rehearse_start(struct pgctl *pgctl) {
    struct rehearsal *rehearsal = &pgctl->rehearsal;
    const char *directory = pgctl->config->postgresql.data_directory;
    struct error error;
    if (pgctl_is_busy(pgctl) || time_now() < rehearsal->start_due)
        return;
    rehearsal->start_due = time_now() + msec(REHEARSE_START_MS);
    memset(&rehearsal->problems, 0, sizeof rehearsal->problems);
    if (pgctl->data.state != DATA_COMPLETE || mend_need_files(pgctl, &error) == OK)
        return;
    problem_add(&rehearsal->problems, "start", PROBLEM_NO_TAKEOVER,
                STR_FORMAT("ls -l %.60s/pg_wal/ %.60s/pg_tblspc/", directory, directory),
                "PostgreSQL cannot start: %.160s", error.text);
}

/* A WAL receiver that cannot store WAL, for example on a full disk, ends and starts again many times a second. Both
 * servers then show it as streaming most of the time, while commits wait for it. */
bool receiver_loop_look(struct receiver_loop *receiver, int pid, uint64_t received_lsn, nsec now) {
    if (pid != receiver->pid) {
        receiver->restarts++;
        receiver->started_at = now;
    }
    if (received_lsn != receiver->lsn || now >= receiver->started_at + IS_STEADY)
        receiver->restarts = 0;
    receiver->pid = pid;
    receiver->lsn = received_lsn;
    return receiver->restarts >= RESTARTS_MAX;
}

/* Watches a rewound server that the last ttorchd has left while it replayed. No operation does that. */
static void rewound_look(struct pgctl *pgctl) {
    struct rewound_watch *watch = &pgctl->rewound;
    struct progress_sample sample = {0};
    if (pgctl_is_busy(pgctl) || pgctl->facts.server != SERVER_STARTING || pgctl->data.state != DATA_BROKEN ||
        pgctl->guard_state.postmaster_pid <= 0 || time_now() < watch->looked_at + LOOK_EVERY)
        return;
    watch->looked_at = time_now();
    progress_add_children(&sample, pgctl->guard_state.postmaster_pid, ": startup ");
    if (progress_judge(&watch->progress, &sample, true))
        pgctl->facts.progress_at = time_now();
}

/* Measures where this host's WAL waits, so that daemon/api/causes/wal_flow.h can tell a slow disk from a slow network.
 *
 * A stopped or starved process keeps its last wait event, and not every version has an event for each write of the
 * receiver. So the kernel is asked, too. */
static void wal_waits_take(struct wal_waits *waits, const PGresult *result, WalWaits *ret_told) {
    struct process receiver = {0};
    pid_t pid = (pid_t)row_number(result, 0, "receiver_pid");
    if (pid != 0 && process_look(&receiver, pid) != OK)
        receiver.state = '\0';
    bool waits_for_disk = receiver.state == 'D' || (row_bool(result, 0, "writes_wal") && receiver.state != 'R');
    bool is_idle = receiver.state == 'S' && row_bool(result, 0, "receiver_sleeps");
    double passed_ms = (double)msec_between(waits->taken_at, time_now());
    waits->taken_at = time_now();
    waits->disk_share += (waits_for_disk - waits->disk_share) * passed_ms / (passed_ms + AVERAGE_MS);
    ret_told->disk_percent = (uint32_t)(100 * waits->disk_share);
    ret_told->receiver = receiver.state == 'T' ? RECEIVER_STOPPED : is_idle ? RECEIVER_IDLE : RECEIVER_OTHER;
}

struct search {
    pid_t postmaster;
    bool replay_sleeps;
};

static void visit(void *user, pid_t pid) {
    struct search *search = user;
    struct process process;
    char title[256];
    if (process_parent(pid) == search->postmaster && process_title(pid, title, sizeof title) &&
        strstr(title, ": startup") != NULL)
        search->replay_sleeps = process_look(&process, pid) == OK && process.state == 'S';
}

static bool has_slept(struct pgctl *pgctl) {
    struct search search = {.postmaster = pgctl->guard_state.postmaster_pid};
    nsec *since = &pgctl->probe.replay_sleeps_since;
    processes_visit(visit, &search);
    *since = !search.replay_sleeps ? 0 : *since != 0 ? *since : time_now();
    return *since != 0 && time_now() >= *since + SLEEPS_FOR;
}

/* Logins time out while the replay holds a lock on a catalog, and those that wait use up max_connections (53300). */
static bool can_be_closed(const struct pgctl *pgctl) {
    return STR_IS_ONE_OF(session_refusal(pgctl->probe.session), "", "57P03", "53300");
}

/* A delayed replica is *closed* if its PostgreSQL has started, has nothing to replay for now, and admits no session.
 * That is so if a transaction with more than 64 subtransactions was open at its last restartpoint, or if a replayed
 * lock blocks each login. Only the replay of a commit ends it, which the delay holds back.
 *
 * Call it whenever a server that has never answered fails to answer. See delay_is_closed for the facts that it sets. */
static void closed_look(struct pgctl *pgctl) {
    struct facts *facts = &pgctl->facts;
    if (pgctl->pgconf.replay.order.delay_s == 0 || facts->server != SERVER_STARTING)
        return;
    if (!facts->delay.waits) {
        if (!can_be_closed(pgctl) || !has_slept(pgctl))
            return;
        facts->delay.waits = true;
        facts->started_ms = pid_file_read(pgctl->config->postgresql.data_directory).started_ms;
    }
    facts->delay.checkpoint_ms = control_read_checkpoint_ms(pgctl->config->postgresql.data_directory);
}

static void look(struct pgctl *pgctl);
static void begin_durable_write(struct pgctl *pgctl);
static void send_ping(struct pgctl *pgctl);

static bool is_late(nsec asked_at) { return asked_at != 0 && msec_between(asked_at, time_now()) >= PROBE_LATE_MS; }

void facts_forget_inside(struct facts *facts) {
    facts->position = (Position){0};
    facts->receive_lsn = 0;
    facts->receiver = facts->streaming = facts->durable_seen = facts->closed = facts->finished = false;
    facts->upstream_name[0] = '\0';
    facts->durable_lsn = facts->oldest_lsn = facts->kept_from = 0;
    facts->durable_pending = facts->answer_pending = facts->admission_pending = facts->commits_waiting = 0;
    facts->disk_busy_at = facts->strained_at = facts->locked_at = 0;
    facts->has_stopped_process = facts->waits_for_data = false;
    facts->replay_waits = false;
    facts->replay_hold = REPLAY_HOLD_NONE;
    facts->senders_count = 0;
    facts->wal_waits = (WalWaits){0};
    facts->pending_restart = facts->restart_lowers = facts->archive_off = facts->refused_settings = false;
    facts->checksums = CHECKSUMS_UNKNOWN;
    facts->started_ms = facts->replayed_ms = facts->transactions = facts->client_transactions = facts->committed_lsn =
        0;
    facts->delay.checkpoint_ms = 0;
    facts->delay.waits = facts->is_logical = false;
    facts->sessions = facts->sessions_max = facts->write_us = 0;
}

/* ---- when to look next ---- */

static bool all_senders_stream(const struct facts *facts) {
    for (unsigned i = 0; i < facts->senders_count; i++)
        if (strcmp(facts->senders[i].state, "streaming") != 0)
            return false;
    return true;
}

static bool is_changing(const struct pgctl *pgctl) {
    const struct facts *facts = &pgctl->facts;
    if (facts->durable_pending != 0)
        return true;
    if (facts->server == SERVER_STANDBY && pgctl->probe.replays_the_rest)
        return true;
    if (facts->server == SERVER_STANDBY)
        return facts->upstream_name[0] != '\0' && facts->receiver && !facts->streaming;
    return facts->server == SERVER_PRIMARY && !all_senders_stream(facts);
}

static bool all_senders_have_durable_write(const struct facts *facts) {
    for (unsigned i = 0; i < facts->senders_count; i++)
        if (facts->senders[i].flush_lsn < facts->durable_lsn)
            return false;
    return facts->durable_seen && facts->senders_count > 0;
}

/* The change has probably ended. Now all clients log in at once, and they need the processors more than the probe. */
static bool has_settled(const struct pgctl *pgctl) {
    const struct facts *facts = &pgctl->facts;
    if (pgctl_is_busy(pgctl) || is_changing(pgctl))
        return false;
    return facts->server == SERVER_PRIMARY ? all_senders_have_durable_write(facts) : facts->streaming;
}

/* A server that was told to stop lets nobody in. Each try would cost a process, while clients may be waiting for the
 * next primary. The operation tells how far it is. */
static bool is_stopping(const struct pgctl *pgctl) {
    return pgctl_is_busy(pgctl) && pgctl->op.operation.kind == OP_STOP && pgctl->op.stopped_at != 0;
}

static unsigned pause_ms(const struct pgctl *pgctl) {
    if (!pgctl_server_running(pgctl) || is_stopping(pgctl))
        return LOOK_IDLE_MS;
    if (!pgctl->probe.answered)
        return pgctl->facts.delay.waits ? LOOK_CLOSED_MS : LOOK_STARTING_MS;
    if (time_now() < pgctl->probe.hasty_until)
        return has_settled(pgctl) ? LOOK_SETTLED_MS : LOOK_HASTY_MS;
    return is_changing(pgctl) ? LOOK_CHANGING_MS : LOOK_IDLE_MS;
}

static void on_tick(uv_timer_t *timer) { look(timer->data); }

static void look_later(struct pgctl *pgctl);

static void on_answered_aside(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    (void)error; /* a later look asks again, or the next server is asked */
    if (result != NULL)
        pgctl->probe.take_aside(pgctl, result);
    look_later(pgctl);
}

/* Another question must not wait for a lock: the probe would give its session up, and might get no new one. */
static void ask_aside(struct pgctl *pgctl, const char *sql, void (*take)(struct pgctl *, const PGresult *)) {
    sql_owned char *limited = sql_format("SET LOCAL lock_timeout = %d; %s", LOCK_WAIT_MS, sql);
    pgctl->probe.take_aside = take;
    session_ask(pgctl->probe.session, limited, ANSWER_MAX_MS, on_answered_aside, pgctl);
}

/* Asks, once after each reload, whether PostgreSQL has read a setting of ttorch from somebody else's line. Not while an
 * operation is under way, which may be loading new settings. Only on a primary is it urgent. */
static bool compare_files(struct pgctl *pgctl) {
    struct probe *probe = &pgctl->probe;
    bool must_wait = pgctl->facts.server == SERVER_PRIMARY ? pgctl_is_busy(pgctl) : pgctl_is_in_a_hurry(pgctl);
    if (!probe->answered || probe->load_us == probe->compared_us || must_wait || pgctl_server_is_untouched(pgctl))
        return false;
    probe->compared_us = probe->load_us;
    pgctl_rehearse_soon(pgctl); /* while the end of the log tells what the reload did */
    slots_check_restart(pgctl);
    probe->take_aside = overrides_found;
    session_ask(probe->session, overrides_sql(pgctl), ANSWER_MAX_MS, on_answered_aside, pgctl);
    return true;
}

/* Asks now and then what clients meet, in the same wake-up. */
static bool look_at_clients(struct pgctl *pgctl) {
    struct probe *probe = &pgctl->probe;
    bool may_ask = probe->answered && probe->unanswered_since == 0 && !pgctl_is_in_a_hurry(pgctl) &&
                   !pgctl_server_is_untouched(pgctl);
    const char *sql = may_ask ? lock_queue_sql(pgctl) : NULL;
    if (sql != NULL)
        ask_aside(pgctl, sql, lock_queue_found);
    else if (may_ask && pgctl->lock_queue.problems.count == 0 && (sql = clients_sql(pgctl)) != NULL)
        ask_aside(pgctl, sql, clients_found);
    else if (may_ask && pgctl->lock_queue.problems.count == 0 && (sql = client_sample_sql(pgctl)) != NULL)
        ask_aside(pgctl, sql, client_sample_found);
    return sql != NULL;
}

static void look_later(struct pgctl *pgctl) {
    if (compare_files(pgctl) || look_at_clients(pgctl))
        return;
    bool again = pgctl->probe.again;
    pgctl->probe.again = false;
    uv_timer_start(&pgctl->probe.tick, on_tick, again ? 0 : pause_ms(pgctl), 0);
}

static bool is_looking(const struct probe *probe) {
    return session_asking(probe->session) || session_asking(probe->identify);
}

static void on_look_now(uv_async_t *look_now) {
    struct pgctl *pgctl = look_now->data;
    if (is_looking(&pgctl->probe))
        pgctl->probe.again = true;
    else
        look(pgctl);
}

/* ---- the answer ---- */

static void text(char *ret_text, size_t size, const PGresult *result, int row, const char *column) {
    snprintf(ret_text, size, "%s", row_text(result, row, column));
}

static void take_upstream_name(struct facts *facts, const char *conninfo) {
    PQconninfoOption *options = PQconninfoParse(conninfo, NULL);
    facts->upstream_name[0] = '\0';
    memset(&facts->upstream, 0, sizeof facts->upstream);
    for (const PQconninfoOption *option = options; option != NULL && option->keyword != NULL; option++) {
        if (option->val == NULL)
            continue;
        if (strcmp(option->keyword, "application_name") == 0)
            snprintf(facts->upstream_name, sizeof facts->upstream_name, "%s", option->val);
        else if (strcmp(option->keyword, "host") == 0)
            snprintf(facts->upstream.host, sizeof facts->upstream.host, "%s", option->val);
        else if (strcmp(option->keyword, "port") == 0)
            facts->upstream.port = (uint32_t)strtoul(option->val, NULL, 10);
        else if (strcmp(option->keyword, "sslmode") == 0)
            facts->upstream.tls = strcmp(option->val, "require") == 0;
    }
    PQconninfoFree(options);
}

/* Notes since when the oldest commit has been waiting for a standby. The time begins anew when another commit is the
 * oldest one: on a busy primary some commit always waits, and nothing is wrong. */
static void take_oldest_commit(struct pgctl *pgctl, uint64_t began_us) {
    if (began_us != pgctl->probe.commit_us)
        pgctl->facts.commits_waiting = began_us != 0 ? time_now() : 0;
    pgctl->probe.commit_us = began_us;
}

/* One of a standby of this cluster: rules count nothing else. */
static bool is_of_member(const PGresult *result, int row) {
    char member[NAME_MAX_LENGTH + 1];
    uint32_t data_id, epoch;
    return application_name_parse(row_text(result, row, "sender_name"), member, &data_id, &epoch);
}

/* Backups, archives and subscribers may have many more WAL senders than the facts have room for: so the cluster's own
 * standbys come first. Sessions of ttorchd have a WAL sender, too, and stream nothing. */
static void take_senders(struct facts *facts, const PGresult *result) {
    facts->senders_count = 0;
    for (int turn = 0; turn < 2 * PQntuples(result) && facts->senders_count < SENDERS_MAX; turn++) {
        int row = turn % PQntuples(result);
        if (row_is_null(result, row, "sender_name") || is_of_member(result, row) != (turn < PQntuples(result)) ||
            strcmp(row_text(result, row, "sender_name"), SESSION_NAME) == 0)
            continue;
        Sender *sender = &facts->senders[facts->senders_count++];
        *sender = (Sender){0};
        text(sender->name, sizeof sender->name, result, row, "sender_name");
        text(sender->state, sizeof sender->state, result, row, "sender_state");
        text(sender->sync_state, sizeof sender->sync_state, result, row, "sender_sync");
        sender->sent_lsn = row_number(result, row, "sender_sent");
        sender->flush_lsn = row_number(result, row, "sender_flush");
        sender->flush_lag_ms = (uint32_t)row_number(result, row, "sender_flush_lag");
        sender->replay_lsn = row_number(result, row, "sender_replay");
        sender->replay_lag_ms = (uint32_t)row_number(result, row, "sender_lag");
    }
}

/* PostgreSQL names no wait while it gives a new segment of the WAL its name, which can take seconds: so the kernel is
 * asked who waits for a disk (D). A process that a signal has stopped does not. */
static bool waits_for_disk(const char *pids) {
    char *end;
    struct process process;
    for (long pid; (pid = strtol(pids, &end, 10)) > 0; pids = end)
        if (process_look(&process, (pid_t)pid) == OK && process.state == 'D')
            return true;
    return false;
}

/* A process that waits to write WAL is no sign of a disk that hangs, as long as the disk finishes other writes. */
static void look_at_disk(struct pgctl *pgctl, const char *wal_writers) {
    if (pgctl->facts.durable_pending != 0 && waits_for_disk(wal_writers) && disk_wrote(&pgctl->probe.disk))
        pgctl->facts.disk_busy_at = time_now();
}

static void take_replay_hold(struct pgctl *pgctl, const PGresult *result) {
    struct facts *facts = &pgctl->facts;
    if (!facts->replay_waits || row_number(result, 0, "lsn") != pgctl->probe.lsn)
        pgctl->probe.replay_waits_since = time_now();
    facts->replay_waits = row_bool(result, 0, "replay_waits");
    if (!facts->replay_waits || msec_between(pgctl->probe.replay_waits_since, time_now()) < REPLAY_HELD_MS)
        facts->replay_hold = REPLAY_HOLD_NONE;
    else
        facts->replay_hold = row_bool(result, 0, "is_wait_allowed") && !pgctl->pgconf.replay_first ? REPLAY_HOLD_ALLOWED
                                                                                                   : REPLAY_HOLD_QUERY;
}

static void take_standby(struct pgctl *pgctl) {
    pgctl->facts.server = SERVER_STANDBY;
    pgctl->facts.archived = (Position){0};
    archive_look_at_kept(pgctl);
}

static void take_primary(struct pgctl *pgctl, const PGresult *result) {
    struct facts *facts = &pgctl->facts;
    facts->server = SERVER_PRIMARY;
    facts->position.timeline = (uint32_t)strtoul(row_text(result, 0, "timeline"), NULL, 16);
    facts->position.lsn = pgctl->probe.lsn;
    pgctl->archive.flushed = facts->position;
    archive_look(pgctl, false);
    if (pgctl->probe.was_primary)
        return;
    pgctl->probe.was_primary = true;
    pgctl->probe.promoted_at = time_now();
    facts->has_subscriptions = facts->has_no_subscriptions = false;
    pgctl_look_at_data(pgctl); /* standby.signal is back */
    begin_durable_write(pgctl);
    recount_begin(pgctl);
    slots_look_soon(pgctl);
    pgctl_rehearse_soon(pgctl);
}

/* An earlier daemon has started this server, perhaps an older release, or one with other settings. */
static void take_over_server(struct pgctl *pgctl) {
    struct error error;
    pgctl->op.started = true;
    memset(&pgctl->start_problems, 0, sizeof pgctl->start_problems);
    if (files_write(pgctl, &error) == FAILED)
        pgctl_notice(pgctl, "PostgreSQL uses the settings of an earlier start: %s", error.text);
}

/* Each id below `transactions` has ended, unless it is open. A durable write that is under way may have ended too. The
 * first look finds a rise, because nobody knows what was committed before. */
static void count_client_transactions(struct pgctl *pgctl, const PGresult *result) {
    struct facts *facts = &pgctl->facts;
    uint64_t others =
        row_number(result, 0, "open_transactions") + pgctl->probe.durable_writes + (facts->durable_pending != 0);
    if (facts->transactions <= facts->client_transactions + others)
        return;
    facts->client_transactions = facts->transactions - others;
    facts->committed_lsn = row_number(result, 0, "insert_lsn");
}

static void take(struct pgctl *pgctl, const PGresult *result) {
    struct facts *facts = &pgctl->facts;
    struct probe *probe = &pgctl->probe;
    unsigned senders = facts->senders_count;
    bool first = !probe->answered, streaming = facts->streaming;
    int pid = PQbackendPID(session_connection(probe->session));
    bool is_new = pid != probe->backend_pid && !session_uses_spare_database(probe->session);
    probe->answered = true;
    probe->is_refused = false;
    probe->denial.count = 0;
    probe->answered_at = time_now();
    probe->unanswered_since = facts->answer_pending = 0;
    probe->inside_asked_at = probe->asking_since;
    facts->former_response_ms = facts->response_ms;
    facts->response_ms = (uint32_t)msec_between(probe->asking_since, time_now());
    facts->receiver = row_bool(result, 0, "receiver");
    probe->replays_the_rest =
        row_bool(result, 0, "recovery") && !facts->receiver && row_number(result, 0, "lsn") != probe->lsn;
    take_replay_hold(pgctl, result);
    pgctl->clients.sees_drop = row_bool(result, 0, "drops_database");
    pgctl->clients.sees_psql = row_bool(result, 0, "has_psql");
    if (session_uses_spare_database(probe->session)) /* a login behind DROP DATABASE would look like a hung disk */
        session_avoid_usual_database(probe->durable);
    probe->lsn = row_number(result, 0, "lsn");
    probe->version = (unsigned)PQserverVersion(session_connection(probe->session));
    probe->load_us = row_number(result, 0, "load_time");
    facts->settings_read = (uint32_t)(probe->load_us / 1000);
    facts->started_ms = row_number(result, 0, "start_time");
    facts->refused_settings = pgctl->fallback.names[0] != '\0';
    facts->replayed_ms = row_number(result, 0, "replayed_time");
    probe->delay_ms = row_number(result, 0, "delay");
    facts->delay.checkpoint_ms = row_number(result, 0, "checkpoint_time");
    facts->delay.waits = row_bool(result, 0, "is_delayed");
    facts->receive_lsn = row_number(result, 0, "receive_lsn");
    facts->transactions = row_number(result, 0, "transactions");
    count_client_transactions(pgctl, result);
    facts->waits_for_data = row_bool(result, 0, "waits_for_data");
    probe->is_writing = row_bool(result, 0, "writing") || !row_bool(result, 0, "ends_segments");
    facts->sessions = (uint32_t)row_number(result, 0, "sessions");
    facts->sessions_max = (uint32_t)row_number(result, 0, "sessions_max");
    facts->archives = row_bool(result, 0, "archives");
    facts->archives_elsewhere = !archiving_is_ours(pgctl->config, row_text(result, 0, "archiver"));
    facts->archiver_unset = facts->archives && *archiving_skip_guard(row_text(result, 0, "archiver")) == '\0';
    facts->archives_late = !row_bool(result, 0, "ends_segments");
    facts->archive_off = row_bool(result, 0, "archive_off");
    facts->checksums = row_bool(result, 0, "checksums") ? CHECKSUMS_ON : CHECKSUMS_OFF;
    take_oldest_commit(pgctl, row_number(result, 0, "oldest_commit"));
    facts->streaming = row_bool(result, 0, "streaming") &&
                       !receiver_loop_look(&probe->receiver_loop, (int)row_number(result, 0, "receiver_pid"),
                                           facts->receive_lsn, time_now());
    facts->is_logical = row_bool(result, 0, "logical");
    facts->feedback = row_bool(result, 0, "feedback");
    if (is_late(facts->admission_pending) || is_late(facts->durable_pending))
        (void)slowness_look(pgctl);
    look_at_disk(pgctl, row_text(result, 0, "wal_writers"));
    probe->received_timeline = (uint32_t)row_number(result, 0, "received_timeline");
    take_upstream_name(facts, row_text(result, 0, "conninfo"));
    take_senders(facts, result);
    wal_waits_take(&probe->wal_waits, result, &facts->wal_waits);
    pause_seen(pgctl, row_bool(result, 0, "replay_paused"));
    if (row_bool(result, 0, "recovery"))
        take_standby(pgctl);
    else
        take_primary(pgctl, result);
    if (first || facts->senders_count != senders || facts->streaming != streaming)
        probe->hasty_until = time_now() + PROBE_HASTY_NS;
    if (first && pgctl_server_is_untouched(pgctl)) {
        send_ping(pgctl);
        pgctl_rehearse_soon(pgctl);
    } else if (first) {
        if (!pgctl->op.started)
            take_over_server(pgctl);
        slots_look_soon(pgctl);
        overrides_watch(pgctl);
        pgctl_rehearse_soon(pgctl);
        send_ping(pgctl);
    } else if (is_new && facts->server == SERVER_STANDBY && !reserve_has(pgctl, RESERVE_TEST_COMMIT)) {
        slots_look_soon(pgctl); /* the other sessions that a failover needs have ended too */
        pgctl_rehearse_soon(pgctl);
    } else if (facts->streaming && !streaming) {
        pgctl_rehearse_soon(pgctl); /* only now can it fetch the primary's list of needs */
    }
    probe->backend_pid = pid;
}

/* ---- the position of a standby ----
 * Only IDENTIFY_SYSTEM tells the timeline of the last record that was replayed. The probe asks again when the timeline
 * may have changed: when there is more WAL, and it may have been received on another timeline. The facts get a position
 * only if the timeline is the same before and after the question for its LSN. */

static bool is_timeline_known(const struct pgctl *pgctl) {
    const struct probe *probe = &pgctl->probe;
    if (probe->replay_timeline == 0)
        return false;
    if (pgctl->facts.streaming && probe->received_timeline == probe->replay_timeline)
        return true;
    return probe->lsn == probe->replay_timeline_lsn;
}

static void tell_standby(struct pgctl *pgctl) {
    struct probe *probe = &pgctl->probe;
    probe->replay_timeline_lsn = probe->lsn;
    pgctl->facts.position = (Position){.timeline = probe->replay_timeline, .lsn = probe->lsn};
    pgctl_tell_facts(pgctl);
    look_later(pgctl);
}

static void on_identified(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    uint32_t before = pgctl->probe.replay_timeline;
    session_drop(pgctl->probe.identify); /* an open connection would hold a WAL sender */
    if (result == NULL) {                /* the facts keep the position that they have */
        pgctl_tell_facts(pgctl);
        look_later(pgctl);
        return;
    }
    pgctl->probe.replay_timeline = (uint32_t)row_number(result, 0, "timeline");
    if (pgctl->probe.replay_timeline == before)
        tell_standby(pgctl);
    else
        look(pgctl);
}

/* A server that starts refuses everybody, too. */
static bool refuses_us(const struct session *session) {
    const char *refusal = session_refusal(session);
    return refusal[0] != '\0' && strcmp(refusal, "57P03") != 0;
}

/* Clients have taken all processes, memory or sessions, and would do the same to a successor. */
static bool is_exhausted(const struct session *session) {
    return STR_IS_ONE_OF(session_refusal(session), "53000", "53200", "53300");
}

/* The probe has lost its session and cannot log in, so it takes the one that was kept for the trial commit. The probe
 * needs it more: in a failover, a standby reports its position only after the probe has seen its WAL receiver end. */
static bool take_spare_session(struct pgctl *pgctl) {
    struct probe *probe = &pgctl->probe;
    if (session_is_open(probe->session) || !reserve_has(pgctl, RESERVE_TEST_COMMIT))
        return false;
    session_free(probe->session);
    probe->session = reserve_take(pgctl, RESERVE_TEST_COMMIT);
    session_prepare(probe->session, PROBE_STATE_SQL);
    return true;
}

static void note_denial(struct pgctl *pgctl, const struct error *error) {
    struct probe *probe = &pgctl->probe;
    probe->denial.count = 0;
    if (session_lacks_rights(probe->session))
        login_tell_rights(pgctl, &probe->denial, PROBLEM_NO_TAKEOVER);
    else
        login_tell_refusal(pgctl, &probe->denial, "login", PROBLEM_NO_TAKEOVER, probe->session, error);
}

/* PostgreSQL has the class XX for damaged data and indexes, but also for a cache file that finds no room. */
static void note_damage(struct pgctl *pgctl, const struct error *error) {
    struct probe *probe = &pgctl->probe;
    if (!str_starts_with(session_refusal(probe->session), "XX") || pgctl->facts.server == SERVER_PRIMARY ||
        space_is_full(&pgctl->space))
        return;
    probe->denial.count = 0;
    problem_add(&probe->denial, "damaged", PROBLEM_NO_TAKEOVER, STR_FORMAT("ttorch reclone %s", pgctl->config->member),
                "PostgreSQL cannot answer ttorchd: %.*s", (int)strcspn(error->text, "\n"), error->text);
}

/* A server can start although its sessions cannot open a file. The start then waits, and nothing else says why. */
static void note_unreadable_file(struct pgctl *pgctl, const struct error *error) {
    struct probe *probe = &pgctl->probe;
    if (pgctl->facts.server != SERVER_STARTING || session_is_open(probe->session) ||
        !STR_IS_ONE_OF(session_refusal(probe->session), "42501", "58P01", "58030"))
        return;
    probe->denial.count = 0;
    login_tell_refusal(pgctl, &probe->denial, "login", PROBLEM_NO_TAKEOVER, probe->session, error);
}

static void on_answered(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    struct probe *probe = &pgctl->probe;
    bool is_denied = result == NULL && session_is_denied(probe->session);
    if (!probe->is_refused && (is_denied || (result == NULL && !probe->answered && refuses_us(probe->session)))) {
        probe->is_refused = true;
        pgctl_rehearse_soon(pgctl); /* which tells why */
    }
    if (is_denied && pgctl->facts.server == SERVER_STANDBY) {
        if (take_spare_session(pgctl)) {
            look(pgctl);
            return;
        }
        note_denial(pgctl, error);
    }
    if (result == NULL) {
        note_damage(pgctl, error);
        note_unreadable_file(pgctl, error);
    }
    if (result == NULL && !probe->answered)
        closed_look(pgctl);
    if (result != NULL)
        take(pgctl, result);
    else if (is_denied || is_exhausted(probe->session)) /* it lives, and must not be stopped for that */
        probe->unanswered_since = pgctl->facts.answer_pending = pgctl->facts.commits_waiting = 0;
    else if (slowness_counts(pgctl) &&
             msec_between(probe->answered ? probe->answered_at : probe->unanswered_since, time_now()) >= ANSWER_MAX_MS)
        pgctl->facts.server = SERVER_HUNG;
    lock_queue_judge(pgctl);
    if (result != NULL && pgctl->facts.server == SERVER_STANDBY) {
        if (is_timeline_known(pgctl))
            tell_standby(pgctl);
        else
            session_ask(probe->identify, "IDENTIFY_SYSTEM", ANSWER_MAX_MS, on_identified, pgctl);
        return;
    }
    pgctl_tell_facts(pgctl);
    look_later(pgctl);
}

/* ---- looking ---- */

/* Somebody who stops it with pg_ctl looks ten times a second whether postmaster.pid is gone. If our PostgreSQL had made
 * a new one by then, he would wait for a minute, and be told that it does not shut down. */
static bool stranger_has_ended(struct pgctl *pgctl) {
    nsec *since = &pgctl->probe.stranger_gone_since;
    if (pgctl->stranger.pid == 0 || process_parent(pgctl->stranger.pid) != 0)
        *since = 0;
    else if (*since == 0)
        *since = time_now();
    return *since != 0 && msec_between(*since, time_now()) >= STRANGER_MS;
}

/* During a pause no operation comes that would find it. */
static bool stranger_has_come(const struct pgctl *pgctl) {
    const struct config *config = pgctl->config;
    struct stranger stranger;
    if (pgctl->stranger.hand == HAND_SERVER || !pgctl->guard_state.connected || pgctl->guard_state.server != GUARD_DOWN)
        return false;
    stranger_in_directory(&stranger, config->postgresql.data_directory, config->postgresql.bin_directory, false);
    return stranger.hand == HAND_SERVER;
}

/* Notices that an operator has moved the data directory away, or has started or ended a PostgreSQL in it. A directory
 * that somebody is filling is not looked at before an operation needs it. */
static void look_whether_gone(struct pgctl *pgctl) {
    bool ended = stranger_has_ended(pgctl);
    if (!pgctl_is_busy(pgctl) && pgctl->data.state != DATA_EMPTY &&
        (ended || pgctl->not_mounted || datadir_is_gone(pgctl->config->postgresql.data_directory) ||
         stranger_has_come(pgctl)))
        pgctl_look_at_data(pgctl);
}

/* A disk may fail for a moment, and an operator may correct a file. Other directories that were refused are left alone,
 * because somebody may be filling them. */
static void look_whether_readable(struct pgctl *pgctl) {
    bool runs = pgctl_server_running(pgctl);
    if (pgctl->data.state != DATA_REFUSED || pgctl_is_busy(pgctl) ||
        !(runs || pgctl->data.unreadable || pgctl->data.label_damaged))
        return;
    pgctl_look_at_data(pgctl);
    if (!runs || pgctl->data.state != DATA_COMPLETE || pgctl_server_is_untouched(pgctl))
        return;
    pgctl->files_due = true; /* nothing was written into it meanwhile */
    slots_look_soon(pgctl);
}

/* The server has been silent since its last answer, but not for longer than it has been asked. */
static void on_slow_answer(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    struct probe *probe = &pgctl->probe;
    if (probe->unanswered_since != 0) { /* else the server has answered, and this is a further question */
        nsec earliest = probe->unanswered_since - msec(LOOK_IDLE_MS);
        pgctl->facts.answer_pending = probe->answered_at > earliest ? probe->answered_at : earliest;
    }
    (void)slowness_look(pgctl);
    lock_queue_judge(pgctl);
    pgctl_tell_facts(pgctl);
}

static void look(struct pgctl *pgctl) {
    struct probe *probe = &pgctl->probe;
    uv_timer_stop(&probe->tick);
    if (is_looking(probe))
        return;
    login_queue_look(pgctl);
    look_whether_readable(pgctl);
    editions_look(pgctl);
    if (!pgctl_server_running(pgctl)) {
        look_whether_gone(pgctl);
        if (!pgctl_is_busy(pgctl)) /* an operator may remove an unfinished copy */
            leftovers_release_fresh(pgctl);
        rehearse_start(pgctl);
        pgctl_tell_facts(pgctl);
        look_later(pgctl);
        return;
    }
    own_files_keep(pgctl);
    rewound_look(pgctl);
    probe->asking_since = time_now();
    if (probe->unanswered_since == 0)
        probe->unanswered_since = probe->asking_since;
    if (slowness_counts(pgctl))
        uv_timer_start(&probe->tick, on_slow_answer, PROBE_LATE_MS, LOOK_IDLE_MS);
    session_ask(probe->session, PROBE_STATE_SQL, ANSWER_MAX_MS, on_answered, pgctl);
}

static ServerState state_by_guard(const struct pgctl *pgctl) {
    const struct guard_state *guard = &pgctl->guard_state;
    if (!guard->connected)
        return SERVER_UNKNOWN;
    if (guard->server == GUARD_DOWN)
        return SERVER_DOWN;
    return guard->server == GUARD_KILLING ? SERVER_STOPPING : SERVER_STARTING;
}

/* There is another postmaster, or none: what the last one answered is void. */
static void start_over(struct pgctl *pgctl) {
    struct probe *probe = &pgctl->probe;
    session_drop(probe->session);
    session_drop(probe->identify);
    session_drop(probe->durable);
    ping_cancel(probe->ping);
    uv_timer_stop(&probe->durable_tick);
    uv_timer_stop(&probe->ping_tick);
    probe->answered = probe->was_primary = probe->again = probe->is_refused = false;
    pgctl->archive = (struct archive_watch){0};
    probe->denial.count = 0;
    probe->unanswered_since = probe->replay_sleeps_since = 0;
    probe->replay_timeline = 0;
    probe->replay_timeline_lsn = 0;
    facts_forget_inside(&pgctl->facts);
    slowness_forget(pgctl);
    pause_forget(pgctl);
    pgctl->lock_queue = (struct lock_queue){0};
    pgctl->probe.durable_writes = 0;
    clients_forget(pgctl);
    pgctl->facts.server = state_by_guard(pgctl);
    if (pgctl->facts.server == SERVER_DOWN)
        files_remove_spare_socket(pgctl);
    pgctl_look_at_data(pgctl);
    disk_find(&probe->disk, STR_FORMAT("%s/pg_wal", pgctl->config->postgresql.data_directory));
}

void probe_guard_changed(struct pgctl *pgctl, const struct guard_state *before) {
    const struct guard_state *now = &pgctl->guard_state;
    bool same = before->connected == now->connected && before->server == now->server &&
                before->postmaster_pid == now->postmaster_pid && before->exits == now->exits;
    if (!same && now->server == GUARD_DOWN)
        archive_look(pgctl, true); /* a clean stop archives all WAL */
    if (!same)
        start_over(pgctl);
    pgctl_tell_facts(pgctl);
    if (!same)
        pgctl_look_soon(pgctl);
}

/* ---- the durable write ---- */

/* With archive_timeout PostgreSQL fills a segment of the WAL each time, if something was written since. While nobody
 * else writes, ttorch does not either. Then a disk that hangs is noticed only at the next write of somebody: a commit
 * that hangs counts as one. */
static bool is_idle(const struct pgctl *pgctl) {
    const struct probe *probe = &pgctl->probe;
    return pgctl->facts.durable_seen && !probe->is_writing && pgctl->facts.transactions <= probe->durable_transactions;
}

static void on_durable_tick(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    if (pgctl->facts.server == SERVER_PRIMARY && is_idle(pgctl))
        uv_timer_start(timer, on_durable_tick, pgctl->config->probe_interval_ms, 0);
    else
        begin_durable_write(pgctl);
}

static void on_durable_written(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    (void)error; /* other facts tell why the write failed */
    if (result != NULL && pgctl->facts.durable_pending != 0)
        pgctl->facts.write_us = (uint32_t)((time_now() - pgctl->facts.durable_pending) / 1000);
    pgctl->facts.durable_pending = 0;
    if (result != NULL && !pgctl->facts.durable_seen)
        pgctl_look_soon(pgctl); /* the epoch opens when a look shows that the standbys have this write */
    if (result != NULL) {
        pgctl->facts.durable_seen = true;
        pgctl->facts.durable_lsn = row_number(result, 0, "flushed");
        pgctl->facts.oldest_lsn = result_oldest_lsn(result);
        pgctl->probe.durable_transactions = row_number(result, 0, "transactions");
        pgctl->probe.durable_writes++;
    }
    pgctl_tell_facts(pgctl);
    uv_timer_start(&pgctl->probe.durable_tick, on_durable_tick, pgctl->config->probe_interval_ms, 0);
}

const char *probe_choose_write(const struct pgctl *pgctl) {
    const char *is_superuser = session_setting(pgctl->probe.session, "is_superuser");
    if (is_superuser != NULL && strcmp(is_superuser, "off") == 0)
        return SQL_WRITE;
    return "set_config('log_min_messages', 'fatal', true), pg_create_restore_point('" PROBE_POINT "')";
}

static void begin_durable_write(struct pgctl *pgctl) {
    if (pgctl->facts.server != SERVER_PRIMARY || session_asking(pgctl->probe.durable))
        return;
    if (pgctl->op.writes_nothing) {
        uv_timer_start(&pgctl->probe.durable_tick, on_durable_tick, pgctl->config->probe_interval_ms, 0);
        return;
    }
    pgctl->facts.durable_pending = time_now();
    disk_wrote(&pgctl->probe.disk); /* earlier writes do not show that the disk still works */
    sql_owned char *sql = PROBE_DURABLE_WRITE_SQL(probe_choose_write(pgctl));
    session_ask(pgctl->probe.durable, sql, DURABLE_MAX_MS, on_durable_written, pgctl);
}

static void on_prepared(void *user, not_used const PGresult *result, not_used const struct error *error) {
    begin_durable_write(user); /* if it has been promoted meanwhile */
}

void probe_prepare(struct pgctl *pgctl) {
    struct session *session = pgctl->probe.durable;
    if (pgctl->facts.server == SERVER_STANDBY && !session_asking(session) && !session_is_alive(session)) {
        session_drop(session);
        session_ask(session, "SELECT 1", ANSWER_MAX_MS, on_prepared, pgctl);
    }
}

/* ---- the ping ---- */

static void on_ping_tick(uv_timer_t *timer) { send_ping(timer->data); }

static void on_ping_answered(void *user) {
    struct pgctl *pgctl = user;
    pgctl->facts.admission_pending = 0;
    uv_timer_start(&pgctl->probe.ping_tick, on_ping_tick, PING_EVERY_MS, 0);
}

static void send_ping(struct pgctl *pgctl) {
    if (ping_is_under_way(pgctl->probe.ping))
        return;
    pgctl->facts.admission_pending = pgctl->op.queues_logins_until == 0 ? time_now() : 0;
    ping_start(pgctl->probe.ping, on_ping_answered, pgctl);
}

/* ---- opening ---- */

void probe_open(struct pgctl *pgctl) {
    struct probe *probe = &pgctl->probe;
    uv_async_init(pgctl->loop, &probe->look_now, on_look_now);
    uv_timer_init(pgctl->loop, &probe->tick);
    uv_timer_init(pgctl->loop, &probe->durable_tick);
    uv_timer_init(pgctl->loop, &probe->ping_tick);
    probe->look_now.data = probe->tick.data = probe->durable_tick.data = probe->ping_tick.data = pgctl;
    probe->session = pgctl_session(pgctl, false);
    probe->identify = pgctl_session(pgctl, true);
    probe->durable = pgctl_session(pgctl, false);
    probe->ping = ping_new(pgctl->loop, pgctl->config->postgresql.socket_directory, pgctl->config->postgresql.port);
    session_prepare(probe->session, PROBE_STATE_SQL);
}

void probe_close(struct pgctl *pgctl) {
    struct probe *probe = &pgctl->probe;
    session_free(probe->session);
    session_free(probe->identify);
    session_free(probe->durable);
    ping_free(probe->ping);
    slowness_forget(pgctl);
    uv_close((uv_handle_t *)&probe->look_now, NULL);
    uv_close((uv_handle_t *)&probe->tick, NULL);
    uv_close((uv_handle_t *)&probe->durable_tick, NULL);
    uv_close((uv_handle_t *)&probe->ping_tick, NULL);
}
