/* Compares the replicated state with what our PostgreSQL is, and begins the operation that brings the two closer. The
 * rules are tried in order, and the first that holds decides (`next_op_now`). No plan is remembered: after each result
 * and each change the question is asked anew, so a daemon that restarts at any point goes on from what is there.
 *
 *              INITDB/ADOPT                 DETACH               PROMOTE (we are assigned, position = base)
 *     empty ----------------> down --START--> standby --> detached ------------------------------> primary
 *       |                      ^ ^ |            ^ ^          | FOLLOW (a prefix of the epoch's history) |
 *       +-------CLONE----------+ | +---REWIND---+ +----------+                                          |
 *                                |   (diverged; after STOP)                                             |
 *                                +------------------------- KILL (fenced), STOP (switchover) <----------+
 *
 * A PostgreSQL that an operator gave to ttorch while it ran (facts.taken_over) gets its label by ADOPT, and goes on:
 * the primary in the first epoch, a standby by DETACH and FOLLOW.
 *
 * Before a START the files are asked whether their WAL is part of the history (COMPARE). If it left the history, it is
 * rewound at once. WAL that is doubted is compared by its content before a FOLLOW (VERIFY, proof.h). A CLONE leaves
 * the new data beside the old, and REPLACE exchanges them; REWIND and REPLACE need the grant of discard.h. */
#include "orchestrator/reconcile.h"

#include <stdio.h>
#include <string.h>

#include "base/names.h"
#include "base/str.h"
#include "model/jobs.h"
#include "model/move.h"
#include "model/plain_names.h"
#include "model/restore.h"
#include "model/successor.h"
#include "model/upgrade/upgrade.h"
#include "orchestrator/alone.h"
#include "orchestrator/backup.h"
#include "orchestrator/candidate.h"
#include "orchestrator/cloning.h"
#include "orchestrator/data/claim.h"
#include "orchestrator/data/discard.h"
#include "orchestrator/data/room.h"
#include "orchestrator/data/unarchive.h"
#include "orchestrator/delay/replica.h"
#include "orchestrator/follow/follower.h"
#include "orchestrator/hand.h"
#include "orchestrator/handover.h"
#include "orchestrator/jobs.h"
#include "orchestrator/patience.h"
#include "orchestrator/pause.h"
#include "orchestrator/primary.h"
#include "orchestrator/proof.h"
#include "orchestrator/sites/clones.h"
#include "orchestrator/sites/relay.h"
#include "orchestrator/standby.h"
#include "orchestrator/state/drain.h"
#include "orchestrator/state/lease.h"
#include "orchestrator/state/overload.h"
#include "orchestrator/state/rule.h"
#include "orchestrator/upgrade/exchange.h"
#include "orchestrator/upgrade/switching.h"

#define HUNG_STANDBY    msec(10000) /* a standby that lets nobody in is restarted after this */
#define FROZEN_STANDBY  msec(8000)  /* one that does not answer, before its data is older than read.max_lag (10 s) */
#define BACKUP_TRIES    5           /* a new member may not have the settings of the backups yet */
#define LAST_STOP_MS    240000      /* for the last checkpoint, when nobody waits to take over */
#define URGENT_MS       2000        /* for a checkpoint before a switchover, while clients suffer */
#define URGENT_STOP_MS  5000        /* for a primary that takes no new clients, whose handover must end within 30 s */
#define SOURCE_RETURNS  msec(30000) /* without progress: a former primary serves its WAL again as a standby */
#define REWOUND_AWAITED msec(5000)  /* the same while the next primary cannot open without this standby */
#define RETRY_FIRST     msec(100)
#define RETRY_MAX       msec(5000)

/* How long each operation may make no progress, in ms. pgctl/op/op.c tells what counts as progress. */
static const uint32_t operation_deadline_ms[] = {
    [OP_INITDB] = 120000,  [OP_ADOPT] = 10000,      [OP_CLONE] = 24u * 3600 * 1000,
    [OP_REWIND] = 3600000, [OP_START] = 3600000,    [OP_STOP] = 10000,
    [OP_KILL] = 10000,     [OP_DETACH] = 60000,     [OP_FOLLOW] = 5000,
    [OP_PROMOTE] = 8000,   [OP_RULE] = 5000,        [OP_CHECKPOINT] = 60000,
    [OP_PAUSE] = 60000,    [OP_FETCH] = 5000,       [OP_COMPARE] = 10000,
    [OP_ADMIT] = 5000,     [OP_LABEL] = 10000,      [OP_RECOVER] = 3600000,
    [OP_RESTORE] = 60000,  [OP_TAKE_BACK] = 60000,  [OP_VERIFY] = 60000,
    [OP_TRIM] = 3600000,   [OP_DELAY] = 5000,       [OP_REPLACE] = 24u * 3600 * 1000,
    [OP_HIDE] = 5000,      [OP_EXCHANGE] = 3600000, [OP_UNARCHIVE] = 60000,
    [OP_EVICT] = 1000,
};

/* ---- which operation is next ---- */

/* The member that made the first data directory was removed and added again before the first epoch. */
static bool has_outdated_first_data(const struct core *core) {
    const Member *self = topology_member(&core->topology, core->self);
    return core->topology.epoch == 0 && self != NULL && self->data_id > core->facts.data_id && core->facts.data_id != 0;
}

static struct next_op op_as_standby(struct core *core) {
    const Topology *topology = &core->topology;
    if (core->handover.stopping)
        return drain_then_stop(core, core->handover.since + HANDOVER_DRAIN, "ttorchd is stopping");
    if (core->facts.taken_over && (topology->epoch == 0 || core->facts.data_id == 0))
        return topology->epoch == 0 || core_data_is_foreign(core)
                   ? no_op()
                   : next_op(OP_ADOPT, "it was already running and continues");
    if (has_outdated_first_data(core))
        return next_op(OP_STOP, "its data directory gets a new number");
    if (patience_has_ended(core, core->facts.admission_pending, HUNG_STANDBY))
        return next_op(OP_KILL, "it accepts no new sessions");
    if (follower_must_stream(core))
        return follower_op_as_standby(core);
    if (topology->epoch == 0)
        return standby_is_detached(core) ? no_op() : standby_op_to_detach(core, "before the first primary is chosen");
    if (core->facts.data_id == 0)
        return next_op(OP_STOP, "its data directory is not registered yet");
    if (core->facts.data == DATA_BROKEN && core->standby.detached.valid)
        return next_op(OP_STOP, "its rewind was interrupted");
    if (core_data_is_foreign(core) && !delay_applies(core))
        return next_op(OP_STOP, "its data directory belongs to another database system");
    struct next_op adjustment = delay_op_to_adjust(core, proof_is_open(core));
    if (adjustment.kind != OP_NONE)
        return adjustment;
    if (core->facts.hidden && standby_is_cut_off(core))
        return next_op(OP_STOP, "it has no contact with a majority, and would keep clients from the other members");
    if (topology->sealed)
        return switching_expects_exchange(core) ? no_op() : standby_op_when_sealed(core);
    return core_is_primary(core) ? primary_op_when_assigned(core) : standby_op_as_follower(core);
}

static struct next_op op_while_hung(struct core *core) {
    if (core->facts.closed)
        return next_op(OP_STOP, "it is writing its last checkpoint");
    if (core->facts.taken_over && core->facts.data_id == 0)
        return no_op(); /* it does not belong to the cluster yet */
    /* At its recovery target, a delayed replica shuts down by itself. */
    nsec patience = core->facts.delay.seek == SEEK_RUNS ? msec(LAST_STOP_MS) : FROZEN_STANDBY;
    bool is_primary = core_is_primary(core) && core->topology.open;
    const char *stall = core_is_primary(core) ? patience_find_stall(core) : NULL;
    if (stall != NULL || (!is_primary && patience_has_ended(core, core->server.hung_since, patience)))
        return next_op(OP_KILL, stall != NULL ? stall : "it does not answer");
    return no_op();
}

static nsec last_progress(const struct core *core, nsec since) {
    return core->facts.progress_at > since ? core->facts.progress_at : since;
}

/* The last ttorchd has left a rewound server that replays. It can lack WAL for good, as when its slot was dropped. */
static bool rewound_is_orphaned(struct core *core) {
    const Topology *topology = &core->topology;
    nsec *since = &core->standby.orphaned_since;
    core_since(core, since,
               core->synced && core->facts.data == DATA_BROKEN && !topology->sealed && !topology_is_paused(topology));
    bool has_source = core->facts.given_timeline == topology->timeline_offset + topology->epoch;
    nsec patience = topology->open || has_source ? SOURCE_RETURNS : REWOUND_AWAITED;
    return *since != 0 && core_due(core, last_progress(core, *since) + patience);
}

/* A server with damaged data may never finish its start, and that is when operators ask for a clone. */
static struct next_op op_while_starting(struct core *core) {
    const Topology *topology = &core->topology;
    bool is_replaced = core->synced && topology->open && !topology->sealed && !core_is_primary(core) &&
                       !topology_is_paused(topology) && jobs_clone_us(core);
    return rewound_is_orphaned(core) || is_replaced ? next_op(OP_KILL, "it must be cloned again") : no_op();
}

static struct next_op op_while_closed(struct core *core) {
    if (core->handover.stopping)
        return next_op(OP_STOP, "ttorchd is stopping");
    if (jobs_restart_us(core))
        return next_op(OP_STOP, "an operator asked for a restart");
    struct next_op kill = op_while_starting(core);
    return kill.kind != OP_NONE ? kill : delay_op_while_closed(core, proof_is_open(core));
}

/* The new cluster lacks what this server acknowledges or shows. A clean stop would let a primary commit meanwhile. */
static struct next_op op_when_replaced(const struct core *core) {
    ServerState server = core->facts.server;
    if (server == SERVER_DOWN || server == SERVER_UNKNOWN)
        return no_op();
    return next_op(server == SERVER_STANDBY ? OP_STOP : OP_KILL, "the cluster continues without this member");
}

static struct next_op next_op_now(struct core *core) {
    bool is_up = core->facts.server == SERVER_PRIMARY || core->facts.server == SERVER_STANDBY || delay_is_closed(core);
    if (!core->facts.guard)
        return no_op();
    if (core->config.is_replaced)
        return op_when_replaced(core);
    if (!core->synced && core->facts.server == SERVER_DOWN)
        return standby_op_without_contact(core);
    if (!core->synced) /* what has happened meanwhile is not known: this member may only give power up */
        return !is_up                    ? no_op()
               : core->removed           ? next_op(OP_STOP, "this member was removed from the cluster")
               : core->handover.stopping ? next_op(OP_STOP, "ttorchd is stopping")
                                         : no_op();
    if (core_must_exchange(core))
        return exchange_next_op(core);
    if (switching_keeps_down(core))
        return no_op();
    switch (core->facts.server) {
    case SERVER_PRIMARY:
        return primary_next_op(core);
    case SERVER_STANDBY:
        return op_as_standby(core);
    case SERVER_DOWN:
        return core->handover.stopping  ? no_op()
               : core->topology.follows ? follower_op_while_down(core)
                                        : standby_op_while_down(core);
    case SERVER_HUNG:
        return op_while_hung(core);
    case SERVER_STARTING:
        return delay_is_closed(core) ? op_while_closed(core) : op_while_starting(core);
    default:
        return no_op();
    }
}

/* The rewound server needs more WAL of its source. The next primary may lack WAL whose pages were copied. */
static bool rewind_has_lost_source(struct core *core) {
    const Member *source = topology_member_named(&core->topology, core->op.operation.upstream.name);
    nsec worked_at = last_progress(core, core->op.began_at);
    nsec patience = core->topology.open ? SOURCE_RETURNS : REWOUND_AWAITED;
    return !core->topology.sealed && core->facts.data == DATA_BROKEN && core->facts.server == SERVER_STARTING &&
           (source == NULL || source->id != core->topology.primary.member) && core_due(core, worked_at + patience);
}

/* A standby has nothing to lose by a kill, and the choice of a primary can need its answer. */
static bool stop_delays_failover(struct core *core) {
    const Topology *topology = &core->topology;
    return core->op.operation.restartpoint_first && !core->handover.stopping && (topology->sealed || !topology->open) &&
           core_due(core, core->op.began_at + msec(operation_deadline_ms[OP_STOP]));
}

/* KILL, if the operation under way must not run to its end: a promotion whose epoch has ended must not succeed later.
 */
static struct next_op op_to_break_off(struct core *core) {
    const struct operation *operation = &core->op.operation;
    if (operation->kind == OP_KILL || (operation->kind == OP_STOP && core->facts.closed))
        return no_op();
    if (operation->kind == OP_PROMOTE && (core->topology.sealed || core->topology.epoch != operation->epoch))
        return next_op(OP_KILL, "it is no longer the primary");
    if (operation->kind == OP_STOP && stop_delays_failover(core))
        return next_op(OP_KILL, "a failover waits for its stop");
    if (operation->kind == OP_CLONE && (standby_reclone_is_cancelled(core) || follower_must_stop_cloning(core)))
        return next_op(OP_KILL, "the clone was cancelled");
    if (operation->kind == OP_CLONE && discard_must_answer(core))
        return next_op(OP_KILL, "the clone is given up, because the failover may need the old data");
    if (operation->tries_first && core->facts.data == DATA_COMPLETE && (core->topology.sealed || core_is_paused(core)))
        return next_op(OP_KILL, "the clone is given up, because the old data must not go now");
    if (operation->kind == OP_CLONE && cloning_has_lost_source(core))
        return next_op(OP_KILL, "the source of the clone does not answer");
    if (operation->kind == OP_REWIND && rewind_has_lost_source(core))
        return next_op(OP_KILL, "the source of the rewind is no longer the primary");
    if (operation->kind == OP_UNARCHIVE && (!unarchive_is_pending(core) || core->handover.stopping))
        return next_op(OP_KILL, "the WAL from the archive is no longer awaited");
    if (exchange_breaks_off(core))
        return next_op(OP_KILL, "the cluster has changed to another version of PostgreSQL");
    if (operation->kind == OP_START && core->facts.awaits_primary && !operation->may_fork && alone_may_fork(core))
        return next_op(OP_KILL, "it waits for a primary, and an operator has chosen it as the next one");
    if (operation->kind == OP_START && core->facts.server == SERVER_STARTING)
        return op_while_starting(core);
    struct next_op next = core->synced && core->facts.server == SERVER_PRIMARY ? primary_next_op(core) : no_op();
    return next.kind == OP_KILL ? next : no_op();
}

/* ---- what it needs to know ---- */

/* How well `member` serves as the source of a clone; 0 = not at all. A standby spares the primary. */
static unsigned rate_source(const struct core *core, const Member *member) {
    const Topology *topology = &core->topology;
    const Member *self = topology_member(topology, core->self);
    const Observation *seen = core_observation(core, member->id);
    bool is_current = core_has_caught_up(core, member) && seen->streaming && seen->attached_epoch == topology->epoch;
    if (member->id == core->self || member->delay_s != 0 || !topology->open || !is_current)
        return 0;
    if (member->id == jobs_clone_source(core))
        return 5;
    if (strcmp(member->name, core->situation.clone_from) == 0)
        return 4;
    unsigned by_site = clones_rate_site(core, member);
    return by_site == 2 && self != NULL && strcmp(member->zone, self->zone) == 0 ? 3 : by_site;
}

/* After a clone that failed, the next one comes from the primary, and the one after that from a standby again. */
static uint32_t clone_source(const struct core *core) {
    uint32_t best = core->topology.primary.member;
    unsigned rating = 0;
    if (proof_is_doubted(core))
        return best; /* a standby's copy could replay CREATE TABLESPACE into the old data, which may stay */
    if (jobs_clone_source(core) == best || discard_judge(core) == DISCARD_BY_CLONE ||
        clones_fall_back_to_primary(core) || strcmp(core->situation.clone_from, core_member_name(core, best)) == 0)
        return best;
    EACH_MEMBER(member, &core->topology) {
        if (rate_source(core, member) <= rating)
            continue;
        rating = rate_source(core, member);
        best = member->id;
    }
    return best;
}

/* The source of a clone that could as well wait for a member of its own site; 0 = its source is fixed. */
static uint32_t open_clone_source(const struct core *core) {
    uint32_t source = clone_source(core);
    bool is_named = jobs_clone_source(core) == source ||
                    strcmp(core->situation.clone_from, core_member_name(core, source)) == 0 ||
                    strcmp(core->situation.clone_from, CLONE_FROM_BACKUP) == 0;
    return is_named || proof_is_doubted(core) ? 0 : source;
}

/* A backup spares the primary, and a standby that is too far behind gets only the WAL that it lacks. After a failure
 * the data comes from a member, and so it does after a doubt, which the archive may have caused. An operator who asks
 * for a clone wants one. */
static bool clones_from_backup(const struct core *core) {
    const Backup *backup = &core->history.backup;
    bool is_wanted = strcmp(core->situation.clone_from, CLONE_FROM_BACKUP) == 0 &&
                     topology_member_named(&core->topology, CLONE_FROM_BACKUP) == NULL;
    bool has_own_data = core->facts.data == DATA_COMPLETE &&
                        !member_is_remote(&core->topology, topology_member(&core->topology, core->self));
    bool is_better = has_own_data || clone_source(core) == core->topology.primary.member;
    return backup->settings.size > 0 && backup->last.ended_ms != 0 && !delay_applies(core) &&
           core->op.failures < (is_wanted ? BACKUP_TRIES : 1) && core->topology.open && !core->standby.must_rewind &&
           !proof_is_doubted(core) && !jobs_clone_us(core) && discard_judge(core) != DISCARD_BY_CLONE &&
           (is_wanted || (core->situation.clone_from[0] == '\0' && is_better));
}

static void fill_upstream(const struct core *core, struct operation *operation) {
    bool fetch = operation->kind == OP_FETCH;
    struct upstream *upstream = &operation->upstream;
    application_name(operation->application_name, core->config.name, core->facts.data_id,
                     fetch ? 0 : core->topology.epoch);
    uint32_t id = fetch                          ? candidate_source(core)
                  : operation->kind == OP_VERIFY ? proof_fill(core, operation)
                  : operation->kind == OP_CLONE  ? clone_source(core)
                  : operation->kind == OP_FOLLOW ? relay_wanted_upstream(core)
                                                 : core->topology.primary.member;
    const Member *member = topology_member(&core->topology, id);
    if (member == NULL || (operation->kind == OP_CLONE && clones_from_backup(core)))
        return;
    snprintf(upstream->name, sizeof upstream->name, "%s", member->name);
    snprintf(upstream->host, sizeof upstream->host, "%s", member->postgres_host);
    upstream->port = member->postgres_port;
    upstream->tls = core_observation(core, id)->tls;
}

/* A switchover waits for no remote standby, except at the site to which the primary moves. */
static bool needs_last_wal(const Topology *topology, const Member *member) {
    const Member *target = move_target(topology);
    return !member_is_remote(topology, member) || topology->intent.kind != INTENT_SWITCHOVER ||
           (target != NULL && members_share_site(member, target));
}

/* A fast stop waits for these standbys: they are alive, and may be asked for the last WAL of our PostgreSQL. */
static void fill_receivers(const struct core *core, struct rule_setting *receivers) {
    for (unsigned i = 0; core->facts.server == SERVER_PRIMARY && i < core->topology.members_count; i++) {
        const Member *member = &core->topology.members[i];
        const Observation *seen = core_observation(core, member->id);
        if (member->id != core->self && member_is_full(member) && handover_stays(core, member->id) && seen->streaming &&
            seen->attached_epoch == core->topology.epoch && needs_last_wal(&core->topology, member))
            application_name(receivers->names[receivers->names_count++], member->name, seen->data_id,
                             core->topology.epoch);
    }
}

/* Otherwise clients can only wait for this primary's stop, and a kill would add a crash recovery. */
static bool awaits_successor(const struct core *core) {
    const Topology *topology = &core->topology;
    bool has_other = false;
    for (unsigned i = 0; i < topology->members_count; i++)
        has_other |= topology->members[i].id != core->self && member_may_succeed(&topology->members[i]);
    bool is_in_place = topology->intent.kind == INTENT_SWITCHOVER && topology->intent.to == topology->intent.from;
    return has_other && !is_in_place && core->history.upgrade.phase != UPGRADE_SWITCHING;
}

/* Its stop can wait, because the primary counts on it as it is. */
static bool serves_open_epoch(const struct core *core) {
    const Topology *topology = &core->topology;
    return core->synced && !core->removed && !core->config.is_replaced && core->facts.server == SERVER_STANDBY &&
           core->facts.streaming && topology->open && !topology->sealed &&
           core->standby.attached_epoch == topology->epoch && !delay_applies(core);
}

static void fill_stop(const struct core *core, struct operation *operation) {
    fill_receivers(core, &operation->rule);
    operation->restartpoint_first = serves_open_epoch(core) && core->op.failed_kind != OP_STOP; /* it may hang */
    operation->moves = core_is_primary(core) && move_target(&core->topology) != NULL;
    operation->upgrades_in_place = core_is_primary(core) && switching_is_in_place(core);
    operation->deadline_ms += core_is_primary(core) ? switching_more_stop_ms(core) : 0;
    if (hand_stops(core) || (core->handover.stopping && !(core_is_primary(core) && handover_successor_stays(core))))
        operation->deadline_ms = LAST_STOP_MS;
    /* A successor need not wait for a long last checkpoint, which then ends in its own time (state/lease.c). */
    operation->is_urgent =
        core_is_primary(core) && awaits_successor(core) && operation->deadline_ms == operation_deadline_ms[OP_STOP];
    if (operation->is_urgent && core->topology.intent.failure != LOGIN_UNKNOWN)
        operation->deadline_ms = URGENT_STOP_MS;
}

static void fill_promotion(const struct core *core, struct operation *operation) {
    rule_setting(&core->topology, rule_newest(&core->topology), &operation->rule);
    operation->base = topology_epoch(&core->topology, core->topology.epoch)->base;
    operation->timeline = primary_timeline(core);
    operation->archived = core->archived;
    /* The empty files of skipped timelines must not replace the history files of a copy that has taken them. */
    uint32_t taken = core->history.backup.archive_timeline;
    if (core->archived.timeline >= operation->base.timeline && taken > core->archived.timeline &&
        taken < operation->timeline)
        operation->archived.timeline = taken;
    uint32_t listed = proof_listed_timeline(core);
    if (listed > operation->base.timeline && listed > operation->archived.timeline && listed < operation->timeline)
        operation->archived.timeline = listed;
    unarchive_fill_promotion(core, operation);
    if (upgrade_is_opening(&core->topology)) /* no backup leads to the WAL that it wrote as a side */
        operation->archived = (Position){.timeline = operation->base.timeline, .lsn = operation->base.lsn};
    /* What it has on its own timeline after a restore is in no archive yet, nor are the history files before it. */
    if (core->topology.restoring != 0) {
        uint32_t before = core->topology.epochs_count > 1
                              ? core->topology.epochs[core->topology.epochs_count - 2].timeline
                              : core->topology.timeline_offset;
        operation->archived = (Position){.timeline = before, .lsn = operation->base.lsn};
    }
}

/* Where the epochs begin in which this member wrote the end of its WAL; UINT64_MAX if it received that end. */
static uint64_t find_own_writing(const struct core *core) {
    const Topology *topology = &core->topology;
    const Epoch *epoch = topology_epoch_of_timeline(topology, core->standby.left_lineage_at.timeline);
    if (epoch == NULL || epoch->primary.member != core->self)
        return UINT64_MAX;
    while (epoch > topology->epochs && epoch[-1].primary.member == core->self &&
           epoch[-1].epoch >= topology->exchange_epoch) /* earlier positions are those of another version */
        epoch--;
    return epoch->base.lsn;
}

/* The history has left the same timeline at the same place, by a promotion of its own. */
static bool history_forks_with_us(const struct core *core) {
    const Topology *topology = &core->topology;
    const Epoch *epoch = topology_epoch_of_timeline(topology, core->standby.left_lineage_at.timeline);
    return epoch != NULL && lineage_end(topology, topology->epoch, epoch->base.timeline) == epoch->base.lsn;
}

static void fill_operation(const struct core *core, struct operation *operation) {
    const Topology *topology = &core->topology;
    const Member *self = topology_member(topology, core->self); /* NULL: told to stop before the cluster is known */
    operation->epoch = topology->epoch;
    operation->data_id = self != NULL ? self->data_id : 0;
    operation->ticket = core->config.run_id;
    operation->former_ticket = self != NULL ? self->ticket : 0;
    operation->deadline_ms = operation_deadline_ms[operation->kind];
    operation->timeline = topology->epoch != 0 ? topology->timeline_offset + topology->epoch : 0;
    delay_fill(core, proof_is_open(core), operation);
    if (follower_fill(core, operation))
        return;
    fill_upstream(core, operation);
    switch (operation->kind) {
    case OP_LABEL:
        operation->data_id = core->facts.data_id;
        operation->doubts = claim_doubts(core);
        break;
    case OP_DETACH:
        operation->doubts = relay_is_suspect(core) && !proof_is_doubted(core);
        operation->epoch = core_newest_pledge(core); /* an epoch that still stands is not pledged */
        break;
    case OP_PROMOTE:
        fill_promotion(core, operation);
        break;
    case OP_RULE:
        rule_setting(topology, rule_newest(topology), &operation->rule);
        break;
    case OP_START:
        operation->hidden = standby_starts_hidden(core);
        operation->keep_unlogged = topology->epoch == 0 || core_is_primary(core);
        operation->may_recover = !core->standby.has_recovered && alone_may_recover(core, &operation->base);
        operation->may_fork = alone_may_fork(core);
        operation->is_new_copy = standby_is_new_copy(core);
        break;
    case OP_RECOVER:
        operation->may_fork = core->facts.awaits_primary && alone_may_fork(core);
        (void)alone_may_recover(core, &operation->base);
        break;
    case OP_COMPARE:
        operation->lineage_count = (uint16_t)lineage_parts(topology, topology->epoch, operation->lineage);
        break;
    case OP_CHECKPOINT:
        operation->is_urgent = primary_is_in_distress(core);
        if (operation->is_urgent)
            operation->deadline_ms = URGENT_MS;
        break;
    case OP_STOP:
        fill_stop(core, operation);
        break;
    case OP_REWIND:
        operation->leaves_slot = discard_is_only_named(core);
        operation->writes_from = find_own_writing(core);
        operation->history_may_go_on = !history_forks_with_us(core);
        if (!core->standby.is_unproven && !proof_is_doubted(core))
            operation->base = core->standby.left_lineage_at;
        break;
    case OP_CLONE:
        cloning_fill(core, operation);
        break;
    case OP_EXCHANGE:
        exchange_fill(core, operation);
        break;
    case OP_UNARCHIVE:
        unarchive_fill(core, operation);
        break;
    case OP_REPLACE:
        operation->timeline = core->standby.clone.timeline;
        operation->keeps_old = core->standby.clone.keeps_old;
        break;
    default:
        break;
    }
}

static void begin(struct core *core, struct actions *actions, struct next_op next) {
    struct op *op = &core->op;
    memset(&op->operation, 0, sizeof op->operation);
    op->operation.kind = next.kind;
    op->operation.serial = op->next_serial++;
    fill_operation(core, &op->operation);
    op->running = true;
    op->began_at = op->progress_at = core->now;
    op->progress[0] = '\0';
    standby_begins(core);
    primary_begins(core, next.why);
    clones_begins(core);
    follower_begins(core);
    switching_begins(core);
    core_action(actions, ACTION_OPERATE)->operation = op->operation;
    core_log(actions, false, "%s%s%s", operation_kind_name(next.kind), next.why[0] != '\0' ? ": " : "", next.why);
}

/* ---- whether it may begin ---- */

/* A new data directory gets a new number before it is made: else the answers of the old one could be taken for its own.
 */
static bool has_new_data_id(struct core *core, struct actions *actions, enum operation_kind kind) {
    if (kind != OP_CLONE && !(kind == OP_ADOPT && core->topology.epoch > 0))
        return true;
    const Member *self = topology_member(&core->topology, core->self);
    if (core->standby.given_data_id != 0 && core->standby.given_data_id == self->data_id)
        return true;
    if (core_is_primary(core) && !core->topology.sealed)
        return false; /* not before it is no longer the primary */
    Command *command = core_propose(core, actions, PROPOSER_MEMBER, Command_new_data_id_tag);
    if (command != NULL) {
        command->body.new_data_id = (NewDataId){.member = core->self, .former_data_id = self->data_id};
        command_set_reason(command,
                           kind == OP_CLONE ? "%s creates a new data directory" : "%s uses the existing data directory",
                           self->name);
    }
    return false;
}

/* After these operations the standby counts for commits, or our PostgreSQL is the primary. The cluster has to know
 * first which data directory has the number that it does so under: else two copies of one directory could both count.
 */
static bool needs_the_number(enum operation_kind kind) {
    return kind == OP_FOLLOW || kind == OP_FETCH || kind == OP_PROMOTE || kind == OP_REWIND || kind == OP_TRIM;
}

static bool may_try(struct core *core, enum operation_kind kind) {
    return kind != core->op.failed_kind || core_due(core, core->op.retry_at);
}

static void propose_note(struct core *core, struct actions *actions) {
    if (core->note[0] == '\0')
        return;
    Command *command = core_propose(core, actions, PROPOSER_MEMBER, Command_note_tag);
    if (command == NULL)
        return;
    text_clean(core->note); /* as it comes back */
    command->body.note.member = core->self;
    memcpy(command->reason, core->note, sizeof command->reason);
}

/* This member has one proposal under way at most, so the first of these that is needed goes first. */
static void propose(struct core *core, struct actions *actions) {
    pause_propose(core, actions);
    hand_propose(core, actions);
    claim_propose(core, actions);
    primary_propose_weakened(core, actions);
    primary_propose_calling_off(core, actions);
    handover_propose(core, actions);
    propose_note(core, actions);
}

void reconcile_step(struct core *core, struct actions *actions) {
    handover_end(core, actions);
    if (!core->facts_known || core_is_witness(core) || core->handover.left)
        return;
    if (core_is_released(core)) {
        lease_lift_deadline(core, actions);
        drain_enter_phase(core, actions, no_op());
        return;
    }
    overload_replace_frozen_guard(core, actions);
    room_step(core, actions);
    cloning_step(core, core->self != 0 && clones_from_backup(core));
    relay_step(core);
    exchange_step(core);
    if (core->synced) {
        primary_judge(core, actions);
        switching_judge(core, actions);
        lease_lift_deadline(core, actions);
        pause_keep_deadline(core, actions);
        propose(core, actions);
    }
    if (core->op.running) {
        struct next_op kill = op_to_break_off(core);
        if (kill.kind != OP_NONE && hand_allows(core, kill.kind))
            begin(core, actions, kill);
        return;
    }
    if (core_facts_are_old(core))
        return;
    struct next_op next = hand_next_op(core, next_op_now(core));
    next.drain = switching_drain_phase(core, next.drain);
    drain_enter_phase(core, actions, next);
    bool is_urgent = next.kind == OP_KILL || next.kind == OP_STOP;
    if (!is_urgent && claim_needs_label(core) && may_try(core, OP_LABEL))
        next = next_op(OP_LABEL, "this ttorchd now owns the data directory");
    if (next.kind == OP_CLONE && !cloning_may_begin(core))
        next = no_op();
    if (clones_wait(core, next.kind == OP_CLONE && !cloning_resumes(core) ? open_clone_source(core) : 0))
        return;
    if (next.kind == OP_NONE || !may_try(core, next.kind) || (needs_the_number(next.kind) && !core->claim.holds_data))
        return;
    if (has_new_data_id(core, actions, next.kind))
        begin(core, actions, next);
}

bool reconcile_cannot_start(const struct core *core) {
    bool is_down =
        core->facts.server != SERVER_STANDBY && core->facts.server != SERVER_PRIMARY && !delay_is_closed(core);
    bool starts = core->op.running && core->op.operation.kind == OP_START;
    bool is_stuck = starts && core->now >= last_progress(core, core->op.began_at) + HUNG_STANDBY;
    return is_down && !core->facts.awaits_primary && (core->op.failed_kind == OP_START || is_stuck);
}

/* ---- what has happened ---- */

void reconcile_facts(struct core *core) {
    ServerState server = core->facts.server;
    core_since(core, &core->server.down_since, server == SERVER_DOWN);
    core_since(core, &core->server.hung_since, server == SERVER_HUNG);
    core->server.came_up = core->server.came_up || server == SERVER_PRIMARY;
    standby_facts(core);
    delay_facts(core);
    primary_facts(core);
    clones_facts(core);
}

/* The history tells which WAL a rewind or a clone set aside. */
static void note_diverged(struct core *core, const struct operation_result *result) {
    const struct diverged_wal *diverged = &result->diverged;
    char size[SIZE_TEXT_MAX];
    if (diverged->bytes != 0)
        core_note(core, "%s was %s: %s%u commit%s (%s of WAL) that no primary has, kept in %s", core->config.name,
                  result->kind == OP_REWIND ? "rewound"
                  : result->kind == OP_TRIM ? "trimmed"
                                            : "cloned",
                  diverged->has_more ? "at least " : "", diverged->commits, plural(diverged->commits),
                  size_text(diverged->bytes, size), diverged->path);
    else if (diverged->path[0] != '\0' && result->kind != OP_TRIM)
        core_note(core, "%s %s: its old data may have commits that no primary has, and is kept in %s",
                  core->config.name, result->kind == OP_EXCHANGE ? "has missed the switch" : "was cloned",
                  diverged->path);
}

static void succeeded(struct core *core, struct actions *actions, const struct operation_result *result) {
    struct op *op = &core->op;
    enum operation_kind kind = op->operation.kind;
    core->server.came_up = core->server.came_up || kind == OP_DETACH;
    standby_done(core, result);
    primary_done(core, result);
    if (kind == OP_LABEL) {
        core->facts.doubted = core->facts.doubted || op->operation.doubts;
        core->facts.ticket = op->operation.ticket;
        core->facts.former_ticket = op->operation.former_ticket;
    }
    note_diverged(core, result);
    backup_note_promotion(core, result);
    core_log(actions, false, "%s done in %llu ms", operation_kind_name(kind),
             (unsigned long long)msec_between(op->began_at, core->now));
    if (op->failed_kind == kind || kind == OP_FOLLOW || kind == OP_PROMOTE) {
        op->failed_kind = OP_NONE;
        op->failures = 0;
        op->trouble[0] = '\0';
    }
}

static void failed(struct core *core, struct actions *actions, const struct operation_result *result) {
    struct op *op = &core->op;
    const char *name = operation_kind_name(op->operation.kind);
    op->failures = op->failed_kind == op->operation.kind ? op->failures + 1 : 1;
    op->failed_kind = op->operation.kind;
    if (op->failures == 1)
        op->failing_since = core->now;
    nsec pause = RETRY_FIRST << (op->failures < 8 ? op->failures - 1 : 7);
    op->retry_at = core->now + (pause < RETRY_MAX ? pause : RETRY_MAX);
    const char *prefix = STR_FORMAT("%s, ", plain_name(name)); /* pgctl mostly names the operation itself */
    bool tells_why_killed = op->operation.kind == OP_KILL && core->primary.killed.epoch != 0 &&
                            core->primary.killed.epoch == core->topology.epoch && !core->topology.sealed;
    if (!tells_why_killed)
        snprintf(op->trouble, sizeof op->trouble, "%.41s%.150s",
                 str_starts_with(result->error.text, prefix) ? "" : prefix, result->error.text);
    core_log(actions, true, "%s failed: %s", name, result->error.text);
    standby_failed(core, result);
    clones_failed(core);
    primary_failed(core, actions, result);
}

void reconcile_result(struct core *core, struct actions *actions, const struct operation_result *result) {
    struct op *op = &core->op;
    if (!op->running || result->serial != op->operation.serial)
        return; /* of an operation that was broken off */
    op->running = false;
    if (op->operation.kind != OP_PAUSE) /* that one is about the poolers: what is known of PostgreSQL still holds */
        op->ended_at = result->ended_at != 0 ? result->ended_at : core->now;
    op->progress[0] = '\0';
    unarchive_note_result(core, result);
    follower_ended(core, result->outcome == OUTCOME_DONE);
    delay_ended(core, result);
    cloning_ended(core, result);
    if (result->outcome == OUTCOME_DONE)
        succeeded(core, actions, result);
    else
        failed(core, actions, result);
}
