#include "orchestrator/observe.h"

#include <stdio.h>
#include <string.h>

#include "base/str.h"
#include "model/jobs.h"
#include "model/plain_names.h"
#include "model/planted.h"
#include "model/sql_remedy.h"
#include "orchestrator/backup.h"
#include "orchestrator/candidate.h"
#include "orchestrator/cloning.h"
#include "orchestrator/data/checksums.h"
#include "orchestrator/data/claim.h"
#include "orchestrator/data/room.h"
#include "orchestrator/data/unarchive.h"
#include "orchestrator/delay/replica.h"
#include "orchestrator/follow/follower.h"
#include "orchestrator/hand.h"
#include "orchestrator/membership.h"
#include "orchestrator/patience.h"
#include "orchestrator/pause.h"
#include "orchestrator/primary.h"
#include "orchestrator/proof.h"
#include "orchestrator/quick/silence.h"
#include "orchestrator/sites/clones.h"
#include "orchestrator/sites/isolation.h"
#include "orchestrator/sites/relay.h"
#include "orchestrator/state/drain.h"
#include "orchestrator/state/lease.h"
#include "orchestrator/state/voter.h"

#define FACTS_AGE        msec(1500)   /* after a second without an answer pgctl calls a server hung */
#define DISK_BUSY_AGE    msec(1000)   /* it was busy so lately that it still counts as busy */
#define RESPONSE_STEP_MS 10           /* shorter response times are not told apart */
#define COMMIT_WAITS_MS  1000         /* a commit that waits for less is not told */
#define TAKEN_BACK_SHOWN msec(600000) /* an operator who sees his setting gone looks at the status before that */

/* Where only the primary's member votes, the guard has no deadline (lease_is_endless): however much time passes, that
 * PostgreSQL may still write until it is down. */
static bool may_write_for_ever(const struct core *core) {
    const struct facts *facts = &core->facts;
    bool is_harmless =
        core->facts_known && (facts->server == SERVER_DOWN || facts->server == SERVER_STANDBY || facts->closed);
    return core_is_primary(core) && core->primary.relinquished_epoch != core->topology.epoch && !is_harmless &&
           (!core->facts_known || facts->guard_deadline == NSEC_NEVER);
}

static void observe_voter(struct core *core, Observation *own) {
    const Topology *topology = &core->topology;
    bool expired = core->synced && !core_is_observer(core) && voter_expired(core) && !may_write_for_ever(core);
    own->expired_epoch = expired ? topology->epoch : 0;
    own->released_seal = expired && topology->sealed ? topology->seal_index : 0;
    silence_tell(core, own);
}

/* Returns the shorter of PostgreSQL's last two response times, so that one late answer raises no warning. */
static uint32_t response_ms(const struct facts *facts) {
    if (facts->server != SERVER_STANDBY && facts->server != SERVER_PRIMARY)
        return 0;
    uint32_t faster = facts->response_ms < facts->former_response_ms ? facts->response_ms : facts->former_response_ms;
    return (faster / RESPONSE_STEP_MS + 1) * RESPONSE_STEP_MS;
}

/* Facts come more often than results of DETACH, so they tell how much is left. But only a DETACH can say that nothing
 * is.
 */
static uint64_t replay_left(const struct core *core) {
    const struct detached *detached = &core->standby.detached;
    uint64_t end = detached->position.lsn, replayed = core->facts.position.lsn;
    if (detached->replay_left == 0 || replayed == 0)
        return detached->replay_left;
    return replayed < end ? end - replayed : 1;
}

/* A paused replay must be told: it looks like any lag, but never ends by itself. */
static bool say_paused(const struct facts *facts, char *ret_text, size_t size) {
    if (facts->server != SERVER_STANDBY || !facts->replay_paused)
        return false;
    if (facts->lacks[0] == '\0')
        snprintf(ret_text, size, "replay is paused");
    else
        snprintf(ret_text, size, "replay is paused: %.90s; it restarts when other standbys confirm commits",
                 facts->lacks);
    return true;
}

/* Whether another member was heard to lack what ALTER SYSTEM has set here, up to `end`. */
static const Member *member_without(const struct core *core, const char *setting, const char *end) {
    char text[sizeof core->facts.altered];
    snprintf(text, sizeof text, "%.*s" ALTERED_END, (int)(end - setting), setting);
    EACH_MEMBER(member, &core->topology) {
        const Observation *seen = core_observation(core, member->id);
        bool serves = seen->server == SERVER_PRIMARY || seen->server == SERVER_STANDBY;
        if (member->id != core->self && member_is_full(member) && serves &&
            core_has_heard(core, member->id, HEARD_AGE_SELDOM) && strstr(seen->altered, text) == NULL)
            return member;
    }
    return NULL;
}

/* What ALTER SYSTEM has set on one host is gone after a failover. Where all hosts have it, nothing is missing. */
static void altered_problems(const struct core *core, struct problems *problems) {
    for (const char *at = core->facts.altered, *end; (end = strstr(at, ALTERED_END)) != NULL;
         at = end + strlen(ALTERED_END)) {
        const Member *without = member_without(core, at, end);
        int name = (int)strcspn(at, " ");
        if (without == NULL || name >= end - at)
            continue;
        problem_add(problems, "alter_system", PROBLEM_WARNING, "ttorch config adopt",
                    "ALTER SYSTEM has set %.*s here, and not on %s", name, at, without->name);
        return;
    }
}

/* The coordinator finds this bar by itself. As a problem it also reaches the status, switchovers and readers. */
static void sort_order_problems(const struct core *core, const Observation *own, struct problems *problems) {
    if (own->server == SERVER_STANDBY && own->position.timeline != 0 && !core_is_primary(core) &&
        candidate_missed_a_sort_order(core, own) &&
        problem_of_kind(problems->list, problems->count, "sort_order") == NULL)
        problem_add(problems, "sort_order", PROBLEM_BARRED, "let it stream from the primary; see OS_UPGRADE.md",
                    "the primary's sort order has changed, and this host has not compared its own with the new one; "
                    "another order would corrupt indexes");
}

/* An update has replaced programs or libraries that PostgreSQL still runs. */
static bool runs_replaced(const struct facts *facts) {
    return problem_of_kind(facts->problems.list, facts->problems.count, "replaced") != NULL;
}

/* A ttorchd that has just started has not heard yet how far the archive is. Older primaries never tell that. */
static bool may_lack_unarchived(const struct core *core) {
    if (core->facts.server != SERVER_STANDBY || core->archives_nothing)
        return false;
    return core->archived.lsn != 0 ? core->facts.kept_from > core->archived.lsn
                                   : core->facts.archives && core->topology.protocol >= PROTOCOL_OF_GRANTS;
}

/* It makes the restartpoint before its stop, and commits need it. Otherwise it counts as gone at once, so that no other
 * standby begins a restart. */
static bool confirms_before_stop(const struct core *core) {
    const Rule *rule = rule_newest(&core->topology);
    unsigned others = 0;
    for (unsigned i = 0; rule != NULL && i < rule->standbys_count; i++) {
        uint32_t id = rule->standbys[i].member;
        others += id != core->self && core_has_heard(core, id, HEARD_AGE) && core_observation(core, id)->streaming;
    }
    return core->facts.prepares_stop && rule != NULL && others < rule->needed;
}

static void observe_server(struct core *core, Observation *own) {
    const struct facts *facts = &core->facts;
    const struct detached *detached = &core->standby.detached;
    own->data = facts->data;
    own->coming = !core->server.came_up && !core->handover.stopping && facts->data == DATA_COMPLETE;
    own->data_id = core->claim.holds_data ? facts->data_id : 0;
    own->started_ms = facts->started_ms;
    own->rehearsing = facts->rehearsing;
    own->tried = facts->tried;
    own->tried_restarts = facts->tried_restarts;
    own->tried_lowers = facts->tried_lowers && facts->server == SERVER_PRIMARY;
    memcpy(own->tried_overridden, facts->tried_overridden, sizeof own->tried_overridden);
    memcpy(own->tried_fault, facts->tried_fault, sizeof own->tried_fault);
    memcpy(own->altered, facts->altered, sizeof own->altered);
    memcpy(own->overrides, facts->overrides, sizeof own->overrides);
    own->system_identifier = facts->system_identifier;
    own->server_version = facts->server_version;
    own->tls = core->situation.tls;
    bool stops = facts->server == SERVER_HUNG && facts->closed; /* it answers nobody until its last checkpoint ends */
    own->server = stops ? SERVER_STOPPING : facts->server;
    own->position = facts->position;
    own->receive_lsn = facts->receive_lsn;
    own->data_age_ms = (uint64_t)(isolation_age_ms(core) + 1); /* rounded up; LAG_UNKNOWN becomes 0 */
    own->replay_bytes_per_s = core->standby.replay.bytes_per_s;
    own->promotion_ms = facts->promotion_ms;
    own->replay_hold = facts->replay_paused ? REPLAY_HOLD_ALLOWED : facts->replay_hold;
    own->must_restart = facts->lacks[0] != '\0' || facts->slot_waits[0] != '\0';
    own->slots_ready = facts->slots_ready;
    own->slots_absent = facts->slots_absent;
    own->slots_unlisted_count = facts->slots_unlisted_count;
    memcpy(own->slots_unlisted, facts->slots_unlisted, sizeof *own->slots_unlisted * facts->slots_unlisted_count);
    own->slots_syncing = facts->slots_syncing;
    own->restart_unchecked = facts->server != SERVER_DOWN &&
                             (facts->restart_unchecked || facts->restart_checked_for < core->topology.document_index);
    own->pending_restart = facts->pending_restart || own->must_restart || runs_replaced(facts);
    own->restart_lowers = facts->restart_lowers && facts->server == SERVER_PRIMARY;
    own->archive_off = facts->archive_off;
    own->lacks_unarchived = may_lack_unarchived(core);
    own->lists_archive = core->facts.lists_archive;
    own->archive_timeline = core->facts.archive_timeline;
    unarchive_tell(core, own);
    own->checksums = facts->checksums;
    own->refused_settings = facts->refused_settings;
    own->settings_read = facts->server == SERVER_PRIMARY ? facts->settings_read + facts->needs_written : 0;
    own->sort_unchecked = facts->sort_unchecked;
    own->sort_changes = facts->sort_changes;
    own->response_ms = response_ms(facts);
    /* A server that is being stopped may say for seconds that it streams. If that were told, another standby would
     * restart at the same time. */
    bool leaves = core->op.running && core->op.operation.kind == OP_STOP && !confirms_before_stop(core);
    own->streaming = facts->streaming && !leaves;
    own->attached_epoch = core->standby.attached_epoch;
    own->cloning = core->op.running && (core->op.operation.kind == OP_CLONE || core->op.operation.kind == OP_REWIND);
    own->disk_busy = facts->disk_busy_at != 0 && core->now < facts->disk_busy_at + DISK_BUSY_AGE;
    own->room = room_told(core);
    own->room_bytes = facts->room.left;
    own->room_size = facts->room.size;
    own->sizes = cloning_sizes(core);
    own->checkpoints_wanted = facts->slots_given_up + facts->checkpoints_wanted;
    own->sessions = facts->sessions;
    own->sessions_max = facts->sessions_max;
    own->transactions = facts->transactions;
    own->committed_lsn = facts->committed_lsn;
    own->write_us = facts->write_us;
    own->wal_waits = facts->wal_waits;
    if (facts->durable_pending != 0)
        own->wal_waits.write_ms = (uint32_t)msec_between(facts->durable_pending, core->now);
    own->standby_signal = facts->standby_signal;
    own->hidden = facts->hidden;
    own->task = core->upgrading.report;
    own->has_side = facts->has_side;
    own->side_mark = facts->side_mark;
    own->is_logical = facts->is_logical;
    own->draining = drain_is_announced(core);
    own->no_more_sessions = facts->clients.sessions_max != 0 && facts->clients.sessions >= facts->clients.sessions_max;
    memcpy(own->long_work, facts->clients.long_work, sizeof own->long_work);
    own->long_writer = facts->clients.long_writer;
    own->awaits_primary = facts->awaits_primary && (facts->server == SERVER_DOWN || facts->server == SERVER_STARTING ||
                                                    facts->server == SERVER_STOPPING);
    own->guard_epoch = facts->guard_epoch;
    snprintf(own->upstream, sizeof own->upstream, "%s", facts->upstream_name);
    own->reached_count = (pb_size_t)facts->reach.reached_count;
    own->unreached_count = (pb_size_t)facts->reach.unreached_count;
    memcpy(own->reached, facts->reach.reached, sizeof own->reached);
    memcpy(own->unreached, facts->reach.unreached, sizeof own->unreached);
    struct problems problems = {0};
    const Job *restore = topology_restore_job(&core->topology);
    bool may_be_restored = core->topology.restoring != 0 || (restore != NULL && restore->member == core->self);
    for (const Problem *problem = facts->problems.list; problem < facts->problems.list + facts->problems.count;
         problem++)
        if (!may_be_restored || strcmp(problem->kind, "restored_data") != 0) /* whose remedy is to remove that data */
            problems.list[problems.count++] = *problem;
    if (!may_be_restored)
        sort_order_problems(core, own, &problems);
    cloning_problems(core, &problems);
    patience_problems(core, &problems);
    backup_problems(core, &problems);
    altered_problems(core, &problems);
    checksums_problems(core, &problems);
    follower_observe(core, own, &problems);
    char paused[REASON_MAX_LENGTH + 1];
    if (say_paused(facts, paused, sizeof paused))
        problem_add(&problems, "replay_paused", PROBLEM_WARNING,
                    delay_applies(core) ? STR_FORMAT("ttorch restart %s", core->config.name)
                                        : sql_remedy(core->config.name, NULL, "SELECT pg_wal_replay_resume()").text,
                    "%s", paused);
    delay_tell(core, proof_is_open(core), own, &problems);
    own->problems_count = (pb_size_t)problems.count;
    memcpy(own->problems, problems.list, sizeof(Problem) * problems.count);
    bool is_final = detached->valid && facts->server == SERVER_STANDBY && !facts->receiver;
    if (is_final) {
        own->replay_left = replay_left(core);
        own->position = detached->position;
        own->oldest_lsn = detached->oldest_lsn;
    }
    if (is_final && core->topology.sealed && detached->pledged >= core->topology.epoch && !unarchive_is_pending(core))
        own->prepared_seal = core->topology.seal_index;
    proof_tell(core, own);
    own->bootstrap_ready = is_final && own->replay_left == 0 && core->topology.epoch == 0;
}

static void observe_primary(struct core *core, Observation *own) {
    const struct facts *facts = &core->facts;
    const struct primary *primary = &core->primary;
    /* A daemon that was frozen must not tell old facts as if they were still so. */
    nsec alive_at = facts->strained_at > facts->seen_at ? facts->strained_at : facts->seen_at;
    own->running_epoch = core->now <= alive_at + FACTS_AGE ? core_running_epoch(core) : 0;
    patience_tell(core, own);
    /* The coordinator begins a failover when it hears that the epoch was given up. It must know by then that commits
     * may be on our disk only. */
    own->relinquished_epoch = primary_hides_weakness(core) ? 0 : primary->relinquished_epoch;
    own->stopped_cleanly = primary->stopped_cleanly;
    own->unwritten = primary->relinquished_epoch != 0 &&
                     (primary->relinquished_epoch != primary->promotion_epoch || planted(UNWRITTEN));
    own->durable = own->running_epoch != 0 && primary->durable_epoch == own->running_epoch;
    own->rule_in_force = primary->forced_generation;
    own->rule_acknowledged = primary->acknowledged_generation != 0 &&
                             primary->acknowledged_generation == primary->forced_generation &&
                             (planted(HELD) || core->topology.rules_count < 2 || lease_is_held(core));
    own->lease_left_ms = core_is_primary(core) ? msec_between(core->now, core->lease.until) : 0;
    if (own->running_epoch != 0) /* before its first durable write only the last DETACH has told that */
        own->oldest_lsn = facts->oldest_lsn != 0 ? facts->oldest_lsn : core->standby.detached.oldest_lsn;
    memcpy(own->unwaited, facts->unwaited, sizeof own->unwaited);
    memcpy(own->unwaited_remedy, facts->unwaited_remedy, sizeof own->unwaited_remedy);
    own->has_subscriptions = facts->has_subscriptions;
    own->has_no_subscriptions = facts->has_no_subscriptions;
    memcpy(own->unlogged, facts->unlogged, sizeof own->unlogged);
    own->shutdown = facts->shutdown;
    own->archived = core_is_primary(core) ? facts->archived : (Position){0};
    own->archiver_unset = facts->archiver_unset;
    own->archives_nothing = own->running_epoch != 0 && !facts->archives;
    uint64_t waits_ms = facts->commits_waiting == 0 ? 0 : msec_between(facts->commits_waiting, core->now);
    own->commits_wait_ms = waits_ms >= COMMIT_WAITS_MS ? (uint32_t)waits_ms : 0;
    own->senders_count = facts->senders_count;
    memcpy(own->senders, facts->senders, sizeof(Sender) * facts->senders_count);
}

#define AWAITS_RESTART \
    "it was adopted while running: some settings and the full protection against two primaries wait for a restart"

/* What an operator should know first. */
static const char *trouble(const struct core *core) {
    const struct facts *facts = &core->facts;
    const Member *self = topology_member(&core->topology, core->self);
    if (self != NULL && self->witness != (core->config.postgres_port == 0))
        return self->witness ? "it was added as a witness, but its settings file has a PostgreSQL; remove the member "
                               "and add it without --witness"
                             : "it was added with data, but its settings file has no PostgreSQL; remove the member and "
                               "add it with --witness";
    if (facts->damaged[0] != '\0')
        return facts->damaged;
    if (facts->refused[0] != '\0')
        return facts->refused;
    bool is_being_restored = core->topology.restoring != 0 && core->topology.primary.member == core->self;
    if (core_data_is_foreign(core) && !core_must_exchange(core) && !is_being_restored)
        return facts->system_identifier == core->topology.system_identifier
                   ? "its data directory is not the one that the upgrade has kept; move it away, and ttorch uses that "
                     "one"
                   : "its data directory belongs to another database system; move it away, and ttorch clones this "
                     "member";
    if (membership_has_moved(core) && !facts->is_reached && facts->not_reached[0] != '\0')
        return facts->not_reached;
    if (facts->unfenced[0] != '\0')
        return facts->unfenced;
    if (core->standby.awaits_grant)
        return "its old data stays until the other members have every acknowledged commit";
    if (core->op.trouble[0] != '\0')
        return core->op.trouble;
    bool taken_back = facts->taken_back_at != 0 && core->now < facts->taken_back_at + TAKEN_BACK_SHOWN;
    if (taken_back)
        return facts->taken_back;
    if (facts->stranger_at_boot[0] != '\0' || !facts->taken_over)
        return facts->stranger_at_boot;
    return facts->server == SERVER_PRIMARY ? AWAITS_RESTART "; run \"ttorch restart --in-place\"" : AWAITS_RESTART;
}

static Making find_making(const struct op *op) {
    switch (op->running ? op->operation.kind : OP_NONE) {
    case OP_CLONE:
        return MAKING_CLONE;
    case OP_REWIND:
        return MAKING_REWIND;
    case OP_INITDB:
        return MAKING_INITDB;
    case OP_ADOPT:
        return MAKING_ADOPT;
    default:
        return MAKING_NOTHING;
    }
}

static void observe_texts(struct core *core, Observation *own) {
    const struct op *op = &core->op;
    const struct facts *facts = &core->facts;
    own->making = find_making(op);
    own->progress_mark = (uint32_t)(facts->progress_at / msec(1)) + core->upgrading.report.progress;
    if (op->running && op->progress[0] != '\0')
        snprintf(own->activity, sizeof own->activity, "%s", op->progress);
    else if (op->running && op->operation.kind == OP_DETACH && facts->receive_lsn > facts->position.lsn)
        snprintf(own->activity, sizeof own->activity, "replaying the last %s of WAL",
                 size_text(facts->receive_lsn - facts->position.lsn, (char[SIZE_TEXT_MAX]){0}));
    else if (op->running && facts->progress_at > op->began_at)
        snprintf(own->activity, sizeof own->activity, "%s: it makes progress, and has taken %llu s so far",
                 plain_name(operation_kind_name(op->operation.kind)),
                 (unsigned long long)((facts->progress_at - op->began_at) / NSEC_PER_SEC));
    else if (op->running)
        snprintf(own->activity, sizeof own->activity, "%s", operation_kind_name(op->operation.kind));
    else if (core->leader && core->coordinator.why[0] != '\0')
        snprintf(own->activity, sizeof own->activity, "%s", core->coordinator.why);
    char paused[REASON_MAX_LENGTH + 1];
    if (!delay_applies(core) && say_paused(&core->facts, paused, sizeof paused))
        snprintf(own->trouble, sizeof own->trouble, "%.140s%s", paused,
                 core->facts.lacks[0] != '\0' ? ", or after \"SELECT pg_wal_replay_resume()\""
                                              : "; to resume it, run \"SELECT pg_wal_replay_resume()\" there");
    else
        snprintf(own->trouble, sizeof own->trouble, "%s", trouble(core));
    if (own->trouble[0] == '\0' || own->room == ROOM_NONE) /* a full disk is the cause of other troubles */
        room_text(core, own->trouble, sizeof own->trouble);
}

/* ---- when it is told ---- */

/* Copies the fields that change all the time, and that no member acts on at once. */
static void copy_unurgent(Observation *to, const Observation *from) {
    to->applied_index = from->applied_index;
    to->wall_ms = from->wall_ms;
    to->data_age_ms = from->data_age_ms;
    to->receive_lsn = from->receive_lsn;
    to->replay_bytes_per_s = from->replay_bytes_per_s;
    to->replay_hold = from->replay_hold;
    to->promotion_ms = from->promotion_ms;
    to->replay.commit_ms = from->replay.commit_ms;
    to->replay.past_ms = from->replay.past_ms;
    to->lease_left_ms = from->lease_left_ms;
    to->oldest_lsn = from->oldest_lsn;
    to->archived = from->archived;
    to->response_ms = from->response_ms;
    if ((to->replay_left == 0) == (from->replay_left == 0))
        to->replay_left = from->replay_left;
    to->disk_busy = from->disk_busy;
    to->is_strained = from->is_strained;
    to->heard_epoch = from->heard_epoch;
    to->heard_lsn = from->heard_lsn;
    to->heard_pause_ended_ms = from->heard_pause_ended_ms;
    to->stored_epoch = from->stored_epoch;
    to->stored_lsn = from->stored_lsn;
    to->room_bytes = from->room_bytes;
    to->sizes = from->sizes;
    to->sessions = from->sessions;
    to->transactions = from->transactions;
    to->committed_lsn = from->committed_lsn;
    to->write_us = from->write_us;
    to->wal_waits = from->wal_waits;
    to->task.lag_bytes = from->task.lag_bytes;
    to->task.progress = from->task.progress;
    memcpy(to->task.step, from->task.step, sizeof to->task.step);
    to->commits_wait_ms = from->commits_wait_ms;
    memcpy(to->activity, from->activity, sizeof to->activity);
    if (to->prepared_seal == from->prepared_seal && to->doubted_seal == from->doubted_seal)
        to->position = from->position;
    for (unsigned i = 0; i < to->senders_count && to->senders_count == from->senders_count; i++) {
        to->senders[i].sent_lsn = from->senders[i].sent_lsn;
        to->senders[i].flush_lsn = from->senders[i].flush_lsn;
        to->senders[i].flush_lag_ms = from->senders[i].flush_lag_ms;
        to->senders[i].replay_lsn = from->senders[i].replay_lsn;
        to->senders[i].replay_lag_ms = from->senders[i].replay_lag_ms;
    }
}

static bool changed_urgently(const Observation *own, const Observation *sent) {
    Observation compared = *own;
    copy_unurgent(&compared, sent);
    return memcmp(&compared, sent, sizeof compared) != 0;
}

/* Whom to tell now. Voters tell each other several times a second; observers are told, and tell, less often, which
 * keeps a hundred of them cheap. What is urgent is told to all at once. False: nobody yet. */
static bool audience_now(struct core *core, const struct actions *actions, const Observation *own,
                         enum audience *ret_audience) {
    bool all =
        core_due_about(core, actions, core->told.all_at, OBSERVE_SELDOM) || changed_urgently(own, &core->told.last);
    *ret_audience = all && !core_is_observer(core) ? SEND_ALL : SEND_FULL;
    return all || (!core_is_observer(core) && core_due_about(core, actions, core->told.at, OBSERVE_EVERY));
}

static void tell(struct core *core, struct actions *actions, const Observation *own, enum audience audience) {
    core->told.at = core->now;
    if (audience == SEND_ALL || core_is_observer(core))
        core->told.all_at = core->now;
    core->told.last = *own;
    struct action *action = core_action(actions, ACTION_SEND);
    action->send.audience = audience;
    action->send.message.which_body = Message_observation_tag;
    action->send.message.body.observation = *own;
}

void observe_step(struct core *core, struct actions *actions) {
    Observation own;
    enum audience audience;
    memset(&own, 0, sizeof own);
    own.member = core->self;
    own.applied_index = core->topology.index;
    own.synced = core->synced;
    own.start_count = core->config.start_count;
    own.stopped_by_order = core_is_paused(core) && core->hand.stops && core->hand.order > core->topology.pause.number;
    own.leaving = core->handover.stopping;
    own.serves_routers = core->situation.serves_routers;
    own.host = core->situation.host;
    own.backs_up = core->situation.backs_up;
    own.wall_ms = core->wall_ms;
    own.pause_over = core_is_observer(core) ? 0 : pause_over(core);
    own.restart_unchecked = !core_is_witness(core);
    own.logins = core->access.own;
    observe_voter(core, &own);
    if (core->facts_known && !core_is_witness(core)) {
        observe_server(core, &own);
        observe_primary(core, &own);
        relay_fill_observation(core, &own);
    }
    own.heard_epoch = core->primary_wal.epoch;
    own.heard_lsn = core->primary_wal.lsn;
    own.heard_pause_ended_ms = core->primary_wal.pause_ended_ms;
    own.stored_epoch = core->unreplicated.stored.epoch;
    own.stored_lsn = core->unreplicated.stored.lsn;
    claim_tell(core, &own);
    observe_texts(core, &own);
    clones_tell(core, &own);
    hand_observe(core, &own);
    core->seen[member_place(core->self)] = own;
    core->heard_at[member_place(core->self)] = core->now;
    voter_relinquished(core, core->self, own.relinquished_epoch);
    if (audience_now(core, actions, &own, &audience))
        tell(core, actions, &own, audience);
    (void)core_due(core, core->told.all_at + OBSERVE_SELDOM);
    if (!core_is_observer(core))
        (void)core_due(core, core->told.at + OBSERVE_EVERY);
}
