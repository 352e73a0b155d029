#include "orchestrator/delay/replica.h"

#include "base/str.h"
#include "model/delay/delay.h"
#include "model/jobs.h"
#include "model/planted.h"

#define BACKLOG_FOR    msec(2000) /* a replay that has moved so lately has more to do */
#define STARVED_FOR    msec(5000) /* by then a standby at the end of its WAL streams, if it can */
#define TRIM_AGAIN     msec(500)  /* doubles with each failure, because each try restarts PostgreSQL */
#define TRIM_DOUBLINGS 7
#define TRIM_IS_DUE    "the new primary may lack WAL that it has received"

static uint32_t own_delay_s(const struct core *core) {
    const Member *self = topology_member(&core->topology, core->self);
    return self != NULL ? self->delay_s : 0;
}

bool delay_applies(const struct core *core) { return own_delay_s(core) != 0; }

static const ReplayStop *own_stop(const struct core *core) { return replay_stop_of(&core->history, core->self); }

static bool is_open(const struct core *core) { return core->topology.open && !core->topology.sealed; }

bool delay_follows(const struct core *core, bool needs_proof) {
    return is_open(core) && core->standby.attached_epoch == core->topology.epoch && !needs_proof;
}

/* TRIM, a clone and FOLLOW each give the data directory the timeline of their epoch. */
static bool is_trimmed(const struct core *core, bool needs_proof) {
    const Topology *topology = &core->topology;
    return delay_follows(core, needs_proof) || planted(UNTRIMMED) ||
           (core->facts.given_timeline == topology->timeline_offset + topology->epoch && !needs_proof);
}

bool delay_is_closed(const struct core *core) {
    return core->facts.server == SERVER_STARTING && core->facts.delay.waits;
}

/* ---- how it should replay ---- */

static bool may_replay(const struct core *core, bool needs_proof) {
    return delay_follows(core, needs_proof) ||
           (delay_is_closed(core) && is_open(core) && is_trimmed(core, needs_proof) && !core_data_is_foreign(core));
}

/* A closed server cannot be asked. It has been sent the signal. */
static bool is_loaded(const struct core *core) { return core->facts.delay.is_loaded || delay_is_closed(core); }

/* No commit that it has is later than this; 0 = not known. */
static uint64_t past_ms(const struct facts *facts) {
    return facts->replayed_ms != 0 ? facts->replayed_ms : facts->delay.checkpoint_ms;
}

/* The time of the stop, once PostgreSQL can be given it as a target; else 0. */
static uint64_t target_ms(const struct core *core) {
    uint64_t until_ms = own_stop(core) != NULL ? own_stop(core)->until_ms : 0;
    return until_ms == core->facts.delay.until_ms || until_ms == core->delay.seeks_until_ms ? until_ms : 0;
}

static struct replay_order find_order(const struct core *core, bool needs_proof) {
    if (!delay_applies(core))
        return (struct replay_order){0};
    return (struct replay_order){.delay_s = own_delay_s(core),
                                 .holds = own_stop(core) != NULL || !may_replay(core, needs_proof),
                                 .until_ms = target_ms(core)};
}

static bool has_order(const struct delay_facts *facts, struct replay_order order) {
    return facts->delay_s == order.delay_s && facts->holds == order.holds && facts->until_ms == order.until_ms;
}

/* PostgreSQL runs with a target, or is about to. */
static bool is_seeking(const struct core *core) {
    return target_ms(core) != 0 &&
           (target_ms(core) != core->facts.delay.until_ms || core->facts.delay.seek == SEEK_RUNS);
}

/* PostgreSQL notices a target in its past only if that is after its last restartpoint. So the replay is held first, and
 * the time of its last commit decides. */
static void judge_target(struct core *core) {
    const struct facts *facts = &core->facts;
    uint64_t until_ms = own_stop(core) != NULL ? own_stop(core)->until_ms : 0;
    bool is_held = facts->delay.holds && is_loaded(core) && facts->delay.seek == SEEK_NONE;
    core->delay.seeks_until_ms = is_held && past_ms(facts) != 0 && past_ms(facts) < until_ms ? until_ms : 0;
}

struct next_op delay_op_to_adjust(struct core *core, bool needs_proof) {
    const struct delay_facts *facts = &core->facts.delay;
    judge_target(core);
    struct replay_order order = find_order(core, needs_proof);
    if (order.until_ms != facts->until_ms && order.until_ms != 0)
        return next_op(OP_STOP, "an operator wants it to replay until a time");
    if (order.until_ms != facts->until_ms && facts->seek == SEEK_RUNS)
        return next_op(OP_STOP, "an operator has changed how far it replays");
    if (has_order(facts, order))
        return no_op();
    return next_op(OP_DELAY, order.holds          ? "it replays no further commit for now"
                             : order.delay_s != 0 ? "it replays with its delay"
                                                  : "it has no delay any more");
}

/* A later `ttorch stop` of the operator counts more. */
bool delay_restarts_for_operator(const struct core *core) {
    if (own_stop(core) != NULL && own_stop(core)->number < core->hand.order)
        return false;
    if (own_stop(core) != NULL && !core->facts.delay.holds &&
        (delay_is_closed(core) || core->op.operation.kind == OP_STOP))
        return true;
    return core->facts.delay.seek == SEEK_RUNS || is_seeking(core);
}

/* ---- its WAL and the cluster's history ---- */

/* FAILED if it is known that TRIM cannot help. */
static status check_history(const struct core *core, bool needs_proof, struct error *why) {
    const struct facts *facts = &core->facts;
    struct lineage_part parts[LINEAGE_PARTS_MAX];
    if (core_data_is_foreign(core))
        return error_set(why, "the primary has the data of another database system");
    if (!is_open(core) || is_trimmed(core, needs_proof))
        return OK;
    unsigned count = lineage_parts(&core->topology, core->topology.epoch, parts);
    if (facts->server == SERVER_STANDBY && facts->position.timeline != 0 &&
        trim_check(parts, count, facts->given_timeline, facts->position, why) != OK)
        return FAILED;
    if (core->delay.refused.epoch == core->topology.epoch && core->delay.refused.data_id == facts->data_id)
        return error_set(why, "%s", core->delay.refused.why);
    return OK;
}

/* An operator who has stopped it may be reading there, and may want the WAL as it is. */
static bool is_trim_due(struct core *core, bool needs_proof) {
    return is_open(core) && !is_trimmed(core, needs_proof) && (own_stop(core) == NULL || is_seeking(core)) &&
           check_history(core, needs_proof, NULL) == OK && core_due(core, core->delay.trim_again_at);
}

struct next_op delay_op_to_follow(struct core *core, bool needs_proof, bool primary_writes) {
    if (is_trim_due(core, needs_proof))
        return next_op(OP_STOP, TRIM_IS_DUE);
    bool may_follow = is_open(core) && primary_writes && core->facts.pledged_epoch < core->topology.epoch;
    return may_follow && is_trimmed(core, needs_proof) && !core_data_is_foreign(core)
               ? next_op(OP_FOLLOW, "its WAL matches the primary's history")
               : no_op();
}

/* Rows come from a copy of its files, which ends where pg_control says. Only a clean stop records that point. */
struct next_op delay_op_while_closed(struct core *core, bool needs_proof) {
    bool may_restart = !topology_is_paused(&core->topology) || delay_restarts_for_operator(core);
    struct next_op next = delay_op_to_adjust(core, needs_proof);
    if (next.kind == OP_DELAY && may_restart && !core->facts.delay.holds && find_order(core, needs_proof).holds)
        return next_op(OP_STOP, "it replays no further commit for now");
    if (next.kind == OP_NONE && is_trim_due(core, needs_proof))
        return next_op(OP_STOP, TRIM_IS_DUE);
    return next;
}

struct next_op delay_op_while_down(struct core *core, bool needs_proof) {
    if (core->facts.data != DATA_COMPLETE)
        return no_op();
    if (core->facts.data_id == 0)
        return core_data_is_foreign(core) ? no_op() : next_op(OP_ADOPT, "it holds this cluster's data");
    if (!is_trim_due(core, needs_proof))
        return next_op(OP_START, "");
    return next_op(core->standby.comparison.epoch != core->topology.epoch ? OP_COMPARE : OP_TRIM, "");
}

void delay_fill(const struct core *core, bool needs_proof, struct operation *operation) {
    operation->replay = find_order(core, needs_proof);
    if (operation->kind != OP_TRIM)
        return;
    operation->lineage_count = (uint16_t)lineage_parts(&core->topology, core->topology.epoch, operation->lineage);
    operation->needs_proof = needs_proof;
    operation->keeps_old = core->standby.comparison.within != WITHIN_YES;
}

/* ---- what has happened ---- */

void delay_facts(struct core *core) {
    const struct facts *facts = &core->facts;
    struct delay *delay = &core->delay;
    if (facts->server != SERVER_STANDBY || facts->position.lsn == 0)
        delay->starved_since = 0;
    else if (delay->starved_since == 0)
        delay->starved_since = core->now > BACKLOG_FOR ? core->now - BACKLOG_FOR : 1; /* it was not seen to move */
    else if (facts->streaming || facts->delay.waits || facts->position.lsn != delay->starved_lsn)
        delay->starved_since = core->now;
    delay->starved_lsn = facts->position.lsn;
}

void delay_ended(struct core *core, const struct operation_result *result) {
    struct delay *delay = &core->delay;
    if (core->op.operation.kind != OP_TRIM)
        return;
    if (result->outcome == OUTCOME_DONE) {
        delay->trim_failures = 0;
    } else if (result->outcome == OUTCOME_REFUSED && result->within == WITHIN_NO) {
        delay->refused.epoch = core->op.operation.epoch;
        delay->refused.data_id = core->facts.data_id;
        STR_SET(delay->refused.why, "%.*s", REASON_MAX_LENGTH, result->error.text);
    } else {
        delay->trim_again_at = core->now + (TRIM_AGAIN << delay->trim_failures);
        delay->trim_failures += delay->trim_failures < TRIM_DOUBLINGS;
    }
}

/* ---- what it tells ---- */

/* The end of its WAL is known only when it has replayed all of it. */
static bool wal_is_gone(struct core *core, bool needs_proof) {
    if (core->topology.epoch == 0)
        return false;
    const Observation *primary = core_observation(core, core->topology.primary.member);
    return delay_follows(core, needs_proof) && primary->running_epoch == core->topology.epoch &&
           !core->facts.replay_paused && core->facts.position.lsn < primary->oldest_lsn &&
           core->facts.receive_lsn < primary->oldest_lsn &&
           core_has_lasted(core, core->delay.starved_since, STARVED_FOR);
}

static status check_following(struct core *core, bool needs_proof, struct error *why) {
    if (core->facts.data == DATA_BROKEN)
        return error_set(why, "its data directory is not complete");
    if (wal_is_gone(core, needs_proof))
        return error_set(why, "the primary has removed the WAL that it needs next");
    return check_history(core, needs_proof, why);
}

static ReplayState find_stopped_state(const struct core *core, const ReplayStop *stop) {
    const struct facts *facts = &core->facts;
    bool has_passed = past_ms(facts) >= stop->until_ms;
    if (stop->until_ms == 0)
        return REPLAY_STOPPED;
    switch (facts->delay.seek) {
    case SEEK_RUNS:
        return REPLAY_SEEKING;
    case SEEK_REACHED: /* it replays later rollbacks, and later commits once they are older than the hold */
        return has_passed && core->wall_ms > stop->until_ms + HOLD_S * UINT64_C(1000) ? REPLAY_PASSED : REPLAY_REACHED;
    case SEEK_PASSED:
        return REPLAY_PASSED;
    default:
        return has_passed ? REPLAY_PASSED : REPLAY_UNKNOWN;
    }
}

static ReplayState find_state(const struct core *core, bool needs_proof, bool is_stranded) {
    const struct facts *facts = &core->facts;
    if (!core->synced || (facts->server != SERVER_STANDBY && !delay_is_closed(core)) || !is_loaded(core) ||
        !has_order(&facts->delay, find_order(core, needs_proof)) ||
        (core->op.running && core->op.operation.kind == OP_STOP))
        return REPLAY_UNKNOWN;
    if (own_stop(core) != NULL)
        return find_stopped_state(core, own_stop(core));
    return is_stranded ? REPLAY_STRANDED : facts->delay.holds ? REPLAY_WAITING : REPLAY_DELAYED;
}

/* After a restart or a new epoch, it streams nothing until it has replayed its backlog. Meanwhile its slots must keep
 * as much WAL as that backlog has. */
static void tell_slot_keep(const struct core *core, struct problems *problems) {
    const struct facts *facts = &core->facts;
    const Member *least = NULL;
    char backlog[SIZE_TEXT_MAX], keep[SIZE_TEXT_MAX];
    uint64_t bytes = facts->receive_lsn > facts->position.lsn ? facts->receive_lsn - facts->position.lsn : 0;
    uint64_t least_bytes = bytes + bytes / 4;
    EACH_MEMBER(member, &core->topology) {
        uint64_t keep_bytes = core_observation(core, member->id)->slot_keep_bytes;
        if (member->observer || keep_bytes == 0 || keep_bytes >= least_bytes)
            continue;
        least = member;
        least_bytes = keep_bytes;
    }
    if (least != NULL)
        problem_add(problems, "delay_slot_keep", PROBLEM_WARNING,
                    STR_FORMAT("ttorch config set postgresql.slot_keep=%lluGB", (unsigned long long)(bytes >> 29) + 1),
                    "its delay holds %s of WAL, and postgresql.slot_keep is %s on %s; after a restart or a failover, "
                    "it can lose the WAL that it needs",
                    size_text(bytes, backlog), size_text(least_bytes, keep), least->name);
}

void delay_tell(struct core *core, bool needs_proof, Observation *own, struct problems *problems) {
    const struct facts *facts = &core->facts;
    const ReplayStop *stop = own_stop(core);
    struct error why;
    own->slot_keep_bytes = facts->delay.slot_keep_bytes;
    if (!delay_applies(core))
        return;
    bool is_stranded = core->synced && !own->cloning && check_following(core, needs_proof, &why) != OK;
    bool has_moved = core->delay.starved_since != 0 && core->now < core->delay.starved_since + BACKLOG_FOR;
    own->replay.state = find_state(core, needs_proof, is_stranded);
    own->replay.stop = stop != NULL ? stop->number : 0;
    own->replay.commit_ms = facts->replayed_ms;
    own->replay.past_ms = past_ms(facts);
    own->replay.has_backlog = facts->delay.waits || (has_moved && !facts->streaming);
    if (delay_is_closed(core))
        problem_add(problems, "delay_closed", PROBLEM_WARNING,
                    STR_FORMAT("ttorch replay %s --stop --serve", core->config.name),
                    "its PostgreSQL admits no session until it has replayed more WAL. Do nothing, unless you need its "
                    "rows now");
    if (is_stranded)
        problem_add(problems, "delay_stranded", PROBLEM_WARNING, STR_FORMAT("ttorch reclone %s", core->config.name),
                    "it cannot follow: %.110s. It keeps its old data until you clone it, which loses the delay",
                    why.text);
    if (stop != NULL)
        problem_add(problems, "replay_stopped", PROBLEM_WARNING,
                    STR_FORMAT("ttorch replay %s --resume", core->config.name),
                    "\"ttorch replay\" or \"ttorch recover\" has stopped its replay");
    else
        tell_slot_keep(core, problems);
}
