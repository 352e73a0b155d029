#include "pgctl/state/internal.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/platform/swap.h"
#include "base/str.h"
#include "config/restore_lock.h"
#include "pgctl/host/custody.h"
#include "pgctl/host/side_files.h"
#include "pgctl/host/unfinished.h"

#define REMOVAL_EVERY_MS  1000
#define RESTORED_EVERY_MS 2000
#define GUARD_FROZEN_MS   12000 /* by then the core has replaced it, if it may */

/* A standby behind a relay streams from the relay. It still asks the primary about settings and subscribers' slots. */
const struct upstream *relayed_primary(const struct pgctl *pgctl) {
    const struct slots *told = &pgctl->slots.wanted;
    const struct upstream_address *upstream = &pgctl->facts.upstream;
    char name[NAME_MAX_LENGTH + 1];
    uint32_t data_id, epoch;
    if (told->primary.name[0] == '\0' || !application_name_parse(pgctl->facts.upstream_name, name, &data_id, &epoch) ||
        epoch != told->primary_epoch)
        return NULL;
    return upstream->port == told->primary.port && strcmp(upstream->host, told->primary.host) == 0 ? NULL
                                                                                                   : &told->primary;
}

/* synchronous_standby_names is empty, or "ANY 1 (...)". */
static bool lacks_standbys(const struct pgctl *pgctl) {
    const char *number = strchr(pgctl->pgconf.synchronous_standby_names, ' ');
    unsigned long needed = number != NULL ? strtoul(number, NULL, 10) : 0, streaming = 0;
    EACH_ITEM(const Sender, sender, pgctl->facts.senders, pgctl->facts.senders_count)
        streaming += strcmp(sender->state, "streaming") == 0 && strcmp(sender->sync_state, "quorum") == 0;
    return streaming < needed;
}

/* A subscription's worker that starts confirms to its publisher what the primary has on disk. It does not wait for a
 * standby then, although the worker before it may have waited in vain. */
static void subscription_risk_report(const struct pgctl *pgctl, struct problems *problems) {
    const struct unwaited *unwaited = &pgctl->unwaited;
    if (unwaited->waiting_subscriptions[0] != '\0' && pgctl->facts.server == SERVER_PRIMARY && lacks_standbys(pgctl))
        problem_add(problems, "subscription_at_risk", PROBLEM_WARNING, "start the standbys that are down",
                    "too few standbys stream: after a restart of its worker, a failover can lose a commit of %s",
                    unwaited->waiting_subscriptions);
}

void pgctl_lend(struct pgctl *pgctl) {
    struct space *space = &pgctl->space;
    struct subscribers *subscribers = &pgctl->subscribers;
    struct rehearsal *rehearsal = &pgctl->rehearsal;
    space->pgctl = subscribers->pgctl = rehearsal->pgctl = pgctl;
    space->loop = subscribers->loop = rehearsal->loop = pgctl->loop;
    space->facts = subscribers->facts = rehearsal->facts = &pgctl->facts;
    space->statements = subscribers->statements = &pgctl->slots.statements;
    space->config = subscribers->config = rehearsal->config = pgctl->config;
    space->slots = subscribers->slots = rehearsal->slots = &pgctl->slots;
    space->pgconf = subscribers->pgconf = rehearsal->pgconf = &pgctl->pgconf;
    space->probe = rehearsal->probe = &pgctl->probe;
    space->data = rehearsal->data = &pgctl->data;
    space->version = rehearsal->version = pgctl->version;
    space->log_path = pgctl->log_path;
    space->diverged_directory = pgctl->diverged_directory;
    space->fresh_directory = pgctl->fresh_directory;
    space->fresh_mark = pgctl->fresh_mark;
    space->old_directory = pgctl->old_directory;
    space->clone_places = &pgctl->clone_places;
    subscribers->pgpass_path = pgctl->pgpass_path;
    subscribers->server_version = rehearsal->server_version = pgctl->server_version;
    rehearsal->guard_state = &pgctl->guard_state;
    rehearsal->op = &pgctl->op;
    rehearsal->editions = &pgctl->editions;
    rehearsal->fallback = &pgctl->fallback;
    rehearsal->hidden = &pgctl->hidden;
    pgctl->trial.rehearsal = pgctl->promotion_time.rehearsal = rehearsal;
}

const char *pgctl_data_path(const struct pgctl *pgctl) { return pgctl->config->postgresql.data_directory; }

bool pgctl_is_primary(const struct pgctl *pgctl) { return pgctl->facts.server == SERVER_PRIMARY; }

void pgctl_notice(struct pgctl *pgctl, const char *format, ...) {
    char text[ERROR_TEXT_MAX];
    STR_FORMAT_ARGUMENTS(text, sizeof text, format);
    if (!pgctl->closing)
        pgctl->callbacks.notice(pgctl->user, text);
}

const char *pgctl_program(const struct pgctl *pgctl, const char *name, char *buffer) {
    path_format(buffer, PATH_MAX, "%s/%s", pgctl->config->postgresql.bin_directory, name);
    return buffer;
}

/* Only the probe shows that the whole server is slow. Another session may be waiting for a lock. */
static bool is_slow(void *user) {
    struct pgctl *pgctl = user;
    bool probe_waits =
        session_asking(pgctl->probe.session) && msec_between(pgctl->probe.asking_since, time_now()) >= PROBE_LATE_MS;
    return (probe_waits || pgctl->facts.response_ms >= PROBE_LATE_MS) &&
           (slowness_look(pgctl) || (pgctl->pgconf.primary && slowness_is_of_lock(pgctl)));
}

struct session_config pgctl_session_config(struct pgctl *pgctl) {
    return (struct session_config){.host = pgctl->config->postgresql.socket_directory,
                                   .spare_host = pgctl->spare_sockets,
                                   .port = pgctl->config->postgresql.port,
                                   .user = pgctl->config->postgresql.superuser,
                                   .more_database = pgctl->rehearsal.more_database,
                                   .options = pgctl->session_options,
                                   .options_change = true,
                                   .is_slow = is_slow,
                                   .is_slow_user = pgctl,
                                   .server = &pgctl->guard_state.postmaster_pid};
}

static struct session *open_session(struct pgctl *pgctl, const char *database, bool replication) {
    struct session_config config = pgctl_session_config(pgctl);
    config.database = database;
    config.replication = replication;
    return memory_require(session_new(pgctl->loop, &config));
}

struct session *pgctl_session(struct pgctl *pgctl, bool replication) {
    return open_session(pgctl, NULL, replication);
}

struct session *pgctl_session_in(struct pgctl *pgctl, const char *database) {
    return open_session(pgctl, database, false);
}

void pgctl_end_session(struct session **session) {
    session_free(*session);
    *session = NULL;
}

void pgctl_init_timer(struct pgctl *pgctl, uv_timer_t *timer) {
    uv_timer_init(pgctl->loop, timer);
    timer->data = pgctl;
}

bool pgctl_server_running(const struct pgctl *pgctl) {
    return pgctl->guard_state.connected && pgctl->guard_state.server == GUARD_RUNNING;
}

bool pgctl_server_is_untouched(const struct pgctl *pgctl) {
    return pgctl->facts.taken_over && pgctl->data.data_id == 0;
}

bool pgctl_is_busy(const struct pgctl *pgctl) { return pgctl->op.operation.kind != OP_NONE; }

bool pgctl_is_in_a_hurry(const struct pgctl *pgctl) {
    return pgctl_is_busy(pgctl) || time_now() < pgctl->op.hurries_until;
}

/* ---- the data directory ---- */

/* A PostgreSQL that the guard did not start is left alone, and so is the data directory. */
static void look_for_stranger(struct pgctl *pgctl, bool full_round) {
    struct stranger *stranger = &pgctl->stranger;
    const char *directory = pgctl->config->postgresql.data_directory;
    pid_t before = stranger->pid;
    *stranger = (struct stranger){.pid = 0};
    if (pgctl->guard_state.connected && pgctl->guard_state.server == GUARD_DOWN)
        stranger_in_directory(stranger, directory, pgctl->config->postgresql.bin_directory, full_round || before != 0);
    bool is_tool = str_starts_with(stranger->name, "pg_");
    if (stranger->pid != 0)
        pgctl->data.state = DATA_REFUSED;
    if (is_tool)
        snprintf(pgctl->data.refused, sizeof pgctl->data.refused,
                 "%s (process %d) works in it; PostgreSQL can start when that has ended", stranger->name,
                 (int)stranger->pid);
    else if (stranger->pid != 0)
        snprintf(pgctl->data.refused, sizeof pgctl->data.refused,
                 "PostgreSQL %d runs in it, which ttorch did not start; %.130s", (int)stranger->pid, stranger->command);
    if (stranger->pid != 0 && stranger->pid != before && !is_tool)
        pgctl_notice(
            pgctl,
            "another PostgreSQL runs in %s, which ttorch did not start (process %d%s%s); waiting until you stop it: %s",
            directory, (int)stranger->pid, stranger->unit[0] != '\0' ? ", " : "", stranger->unit, stranger->command);
    else if (stranger->pid == 0 && before != 0)
        pgctl_notice(pgctl, "the other process in %s has stopped; this member continues", directory);
}

/* FAILED: the data directory of interrupted init scripts is still there. */
static status clear_unfinished(struct pgctl *pgctl, struct error *error) {
    char aside[PATH_MAX];
    if (!unfinished_is_marked(pgctl->config->postgresql.data_directory))
        return OK;
    if (unfinished_set_aside(pgctl->config, aside, error) != OK)
        return FAILED;
    pgctl_notice(pgctl, "the init scripts were interrupted; their data is now in %s, which you can remove", aside);
    return OK;
}

/* An empty directory where a disk should be mounted is no place for a clone. */
static void look_at_directory(struct pgctl *pgctl) {
    const char *directory = pgctl->config->postgresql.data_directory;
    char note[PATH_MAX], mount[PATH_MAX];
    path_format(note, sizeof note, "%s/postgresql/mount", pgctl->config->data_directory);
    const struct mount_files files = {"/proc/self/mounts", "/etc/fstab", note};
    struct error error;
    bool is_half_swapped = swap_recover(directory, &error) != OK;
    if (is_half_swapped || clear_unfinished(pgctl, &error) != OK) {
        pgctl->data = (struct datadir){.state = DATA_REFUSED, .unreadable = is_half_swapped};
        snprintf(pgctl->data.refused, sizeof pgctl->data.refused, "%.*s", REASON_MAX_LENGTH, error.text);
        return;
    }
    datadir_look(&pgctl->data, directory, pgctl->config->member, pgctl->version);
    custody_look(&pgctl->data, directory);
    pgctl->not_mounted = pgctl->data.state == DATA_EMPTY && mount_is_missing(&files, directory, mount);
    if (pgctl->not_mounted) {
        pgctl->data.state = DATA_REFUSED;
        snprintf(pgctl->data.refused, sizeof pgctl->data.refused,
                 "the disk of its data directory is not mounted; mount %.100s", mount);
    } else if (pgctl->data.state == DATA_COMPLETE && !pgctl->mount_noted) {
        mount_note(&files, directory);
        pgctl->mount_noted = true;
    }
}

/* The data directory counts as empty until initdb and the init scripts have ended. */
static bool initdb_runs(const struct pgctl *pgctl) {
    return pgctl->op.child != NULL && pgctl->op.operation.kind == OP_INITDB;
}

void pgctl_look_at_data(struct pgctl *pgctl) {
    if (initdb_runs(pgctl))
        return;
    look_at_directory(pgctl);
    look_for_stranger(pgctl, false);
}

void pgctl_search_data(struct pgctl *pgctl) {
    struct error removed;
    if (initdb_runs(pgctl))
        return;
    look_at_directory(pgctl);
    look_for_stranger(pgctl, true);
    if (pgctl->stranger.pid != 0)
        return;
    lock_files_clear(pgctl->config->postgresql.data_directory, pgctl->config->postgresql.socket_directory,
                     pgctl->config->postgresql.port, &removed);
    if (removed.text[0] != '\0')
        pgctl_notice(pgctl, "%s", removed.text);
}

/* ---- facts ---- */

void pgctl_read_pledge(struct pgctl *pgctl) {
    struct error damage = {""};
    if (pledge_read(&pgctl->pledged, pgctl->pledge_path, &damage) == FAILED)
        pgctl->pledged = UINT32_MAX;
    snprintf(pgctl->pledge_damage, sizeof pgctl->pledge_damage, "%.140s", damage.text);
}

static void tell_damage(struct pgctl *pgctl) {
    const char *damage = pgctl->data.label_damaged ? pgctl->data.refused : pgctl->pledge_damage;
    char text[sizeof pgctl->facts.damaged] = "";
    if (damage[0] != '\0')
        snprintf(text, sizeof text, "%.140s; to replace it, run \"ttorch rejoin\"", damage);
    if (text[0] != '\0' && strcmp(text, pgctl->facts.damaged) != 0)
        pgctl_notice(pgctl, "%s", text);
    memcpy(pgctl->facts.damaged, text, sizeof text);
}

/* The text of one that lasts may change, as it may have figures. */
static const Problem *find_problem(const struct problems *problems, const Problem *wanted) {
    for (unsigned i = 0; i < problems->count; i++)
        if (strcmp(problems->list[i].kind, wanted->kind) == 0 && strcmp(problems->list[i].remedy, wanted->remedy) == 0)
            return &problems->list[i];
    return NULL;
}

/* `ttorch backup restore` holds its lock until the restored data is in use. */
static void add_restored_data(struct pgctl *pgctl, struct problems *problems) {
    const struct config *config = pgctl->config;
    uint64_t serial = pgctl_is_busy(pgctl) ? 0 : pgctl->op.result.serial;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s" RESTORED_SUFFIX, config->postgresql.data_directory);
    if (time_now() >= pgctl->restored.due || serial != pgctl->restored.serial) {
        const char *note = STR_FORMAT("%s/restore.kept", config->data_directory); /* else `path` is an operator's */
        pgctl->restored.waits = file_exists(path) && file_exists(note) && !restore_lock_is_taken(config, "restore");
        pgctl->restored.due = time_now() + msec(RESTORED_EVERY_MS);
        pgctl->restored.serial = serial;
    }
    if (pgctl->restored.waits)
        problem_add(problems, "restored_data", PROBLEM_WARNING,
                    "remove that directory, or run \"ttorch backup restore --continue\" on that host",
                    "a restore has stopped, and its data waits in %.140s", path);
}

/* The applications of a server that was just adopted may know no other host. */
static struct words advise_restart(const struct pgctl *pgctl) {
    return words_format("ttorch restart %s", !pgctl->facts.taken_over ? "--pending"
                                             : pgctl->facts.server == SERVER_PRIMARY
                                                 ? "--in-place"
                                                 : pgctl->config->members[pgctl->config->self].name);
}

/* Everything that an operator has to solve here. The log says when a problem begins, and when it has ended. */
static void tell_problems(struct pgctl *pgctl) {
    struct problems before = pgctl->facts.problems, *now = &pgctl->facts.problems;
    memset(now, 0, sizeof *now);
    problems_join(now, &pgctl->lock_queue.problems);
    if (pgctl->guard != NULL && pgctl->guard_state.guard_pid > 0 && guard_silent_ms(pgctl->guard) > GUARD_FROZEN_MS)
        problem_add(now, "guard", PROBLEM_CRITICAL,
                    STR_FORMAT("kill -CONT %d # or end the debugger that holds it", (int)pgctl->guard_state.guard_pid),
                    "ttorch-guard does not answer, so no pause can end, and PostgreSQL cannot be started or stopped");
    problems_join(now, &pgctl->rehearsal.problems);
    if (pgctl->probe.denial.count > 0)
        problem_put(now, &pgctl->probe.denial.list[0]);
    problems_join(now, &pgctl->rehearsal.serving.problems);
    problems_join(now, &pgctl->editions.missing);
    problems_join(now, &pgctl->editions.former);
    problems_join(now, &pgctl->refused);
    problems_join(now, &pgctl->start_problems);
    archive_problems(pgctl, now);
    if (pgctl->op.result.kind != OP_RESTORE) /* else the cluster waits for that data */
        add_restored_data(pgctl, now);
    problems_join(now, &pgctl->overrides.problems);
    if (pgctl->facts.pending_restart && pgctl->slots.restart_for[0] != '\0')
        problem_add(now, "restart", PROBLEM_WARNING, advise_restart(pgctl).text, "PostgreSQL must restart for %s",
                    pgctl->slots.restart_for);
    problems_join(now, &pgctl->clients.problems);
    problems_join(now, &pgctl->certificate.problems);
    problems_join(now, &pgctl->subscribers.problems);
    problems_join(now, &pgctl->unwaited.problems);
    subscription_risk_report(pgctl, now);
    for (unsigned i = 0; i < now->count; i++)
        if (find_problem(&before, &now->list[i]) == NULL)
            pgctl_notice(pgctl, "problem: %s: %s", now->list[i].text, now->list[i].remedy);
    for (unsigned i = 0; i < before.count; i++)
        if (find_problem(now, &before.list[i]) == NULL)
            pgctl_notice(pgctl, "solved: %s", before.list[i].text);
}

/* PostgreSQL goes on with the files that it has open, and acknowledges commits that are on no disk. */
static void end_without_data(struct pgctl *pgctl) {
    struct error error;
    if (!pgctl_server_running(pgctl) || pgctl->data.state != DATA_COMPLETE || pgctl_is_busy(pgctl) ||
        !datadir_was_removed(pgctl->config->postgresql.data_directory))
        return;
    pgctl_notice(pgctl, "%s was removed while PostgreSQL ran in it: PostgreSQL is killed",
                 pgctl->config->postgresql.data_directory);
    if (guard_kill(pgctl->guard, &error) == FAILED)
        pgctl_notice(pgctl, "%s", error.text);
}

/* After this record a primary has sent nothing to any subscriber. */
static void note_shutdown(struct pgctl *pgctl) {
    struct control control;
    if ((pgctl->facts.finished || pgctl->facts.server == SERVER_DOWN) &&
        control_read(&control, pgctl->config->postgresql.data_directory, NULL) == OK &&
        control.state == CONTROL_SHUT_DOWN)
        pgctl->facts.shutdown = (Position){.timeline = control.timeline, .lsn = control.checkpoint};
}

void pgctl_tell_facts(struct pgctl *pgctl) {
    struct facts *facts = &pgctl->facts;
    bool inside = facts->server == SERVER_STANDBY || facts->server == SERVER_PRIMARY;
    if (pgctl->pledge_damage[0] != '\0')
        pgctl_read_pledge(pgctl); /* the disk may have failed for a moment only */
    facts->seen_at = inside ? pgctl->probe.inside_asked_at : time_now();
    facts->data = pgctl->data.state;
    facts->data_id = pgctl->data.data_id;
    facts->ticket = pgctl->data.ticket;
    facts->former_ticket = pgctl->data.former_ticket;
    facts->system_identifier = pgctl->data.system_identifier;
    facts->standby_signal = pgctl->data.standby_signal;
    if (facts->server == SERVER_DOWN && !pgctl_is_busy(pgctl)) /* an operator may be at work */
        custody_look(&pgctl->data, pgctl->config->postgresql.data_directory);
    facts->doubted = pgctl->data.doubted;
    facts->only_fetched = pgctl->data.only_fetched;
    facts->given_timeline = pgctl->data.custody.timeline;
    facts->hidden = pgctl->hidden || pgctl->op.operation.kind == OP_ADMIT;
    facts->rehearsing = time_now() < pgctl->rehearsal.awaited_until;
    facts->sort_unchecked = pgctl->rehearsal.serving.is_awaited;
    facts->sort_changes = pgctl->rehearsal.serving.sort_changes;
    facts->replay_first = pgctl->pgconf.replay_first;
    facts->delay.delay_s = pgctl->pgconf.replay.order.delay_s;
    facts->delay.holds = pgctl->pgconf.replay.order.holds;
    facts->delay.until_ms = pgctl->pgconf.replay.order.until_ms;
    facts->delay.seek = pgctl->pgconf.replay.seek;
    facts->delay.is_loaded = inside && pgctl->probe.delay_ms == replay_conf_delay_ms(&pgctl->pgconf.replay);
    facts->delay.slot_keep_bytes = pgctl->config->postgresql.slot_keep_bytes;
    bool is_same_major = pgctl->probe.version / 10000 == pgctl->server_version / 10000;
    facts->server_version = is_same_major ? pgctl->probe.version : pgctl->server_version;
    facts->has_side = side_exists(pgctl->config);
    facts->side_mark = facts->has_side ? side_read_mark(pgctl->config) : 0;
    facts->pledged_epoch = pgctl->pledged;
    facts->guard_silent_ms = pgctl->guard != NULL ? guard_silent_ms(pgctl->guard) : 0;
    memcpy(facts->refused, pgctl->data.refused, sizeof facts->refused);
    facts->hand = pgctl->stranger.hand;
    facts->hand_started_ms = pgctl->stranger.started_ms;
    memcpy(facts->hand_command, pgctl->stranger.command, sizeof facts->hand_command);
    tell_damage(pgctl);
    tell_problems(pgctl);
    if (time_now() >= pgctl->removal_checked_at + msec(REMOVAL_EVERY_MS)) {
        pgctl->removal_checked_at = time_now();
        end_without_data(pgctl);
    }
    facts->guard = pgctl->guard_state.connected;
    facts->shut_down = pgctl->data.shut_down;
    note_shutdown(pgctl);
    facts->is_killed = facts->server == SERVER_STOPPING && !facts->taken_over &&
                       WIFSIGNALED(pgctl->guard_state.exit_status) && kill(pgctl->guard_state.postmaster_pid, 0) != 0;
    facts->lease_ran_out = pgctl->guard_state.killed_by_deadline;
    if (!pgctl->closing)
        pgctl->callbacks.facts(pgctl->user, facts);
}

void pgctl_rehearse_soon(struct pgctl *pgctl) {
    if (!pgctl->closing)
        uv_async_send(&pgctl->rehearsal.changed);
}

void pgctl_look_soon(struct pgctl *pgctl) {
    if (pgctl->closing)
        return;
    pgctl->probe.hasty_until = time_now() + PROBE_HASTY_NS;
    uv_async_send(&pgctl->probe.look_now);
}
