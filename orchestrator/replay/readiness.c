#include "orchestrator/replay/readiness.h"

#include "model/sites.h"
#include "model/successor.h"

#define MEASURABLE_BYTES (1u << 20)  /* with less to replay, a standby also waits for WAL */
#define MEASURED_MS      300         /* of replay give a first speed */
#define REMEMBERED_MS    2000        /* older replay counts less and less */
#define CURRENT_BYTES    (8u << 20)  /* are replayed in a moment */
#define HELD_BYTES_MAX   (32u << 20) /* take about half a second */
#define HELD_AT_LEAST    msec(1500)  /* so that short queries survive a bulk load */

/* ---- the speed ---- */

/* The time between two facts counts if the standby had work at both, and no query was in its way. */
void readiness_measure(struct core *core) {
    const struct facts *facts = &core->facts;
    struct replay *replay = &core->standby.replay;
    uint64_t replayed = facts->position.lsn;
    bool is_behind = facts->server == SERVER_STANDBY && facts->receive_lsn >= replayed + MEASURABLE_BYTES;
    bool works = is_behind && !facts->replay_waits && !facts->replay_paused;
    if (works && replay->since != 0 && replayed > replay->lsn) {
        replay->bytes += replayed - replay->lsn;
        replay->ms += msec_between(replay->since, facts->seen_at);
    }
    if (replay->ms >= MEASURED_MS)
        replay->bytes_per_s = replay->bytes * 1000 / replay->ms;
    if (replay->ms > REMEMBERED_MS) {
        replay->bytes = replay->bytes * REMEMBERED_MS / replay->ms;
        replay->ms = REMEMBERED_MS;
    }
    replay->since = works ? facts->seen_at : 0;
    replay->lsn = replayed;
    core_since(core, &replay->held_since, is_behind && (facts->replay_waits || replay->held_since != 0));
}

/* ---- which standby is protected ---- */

static bool streams(const struct core *core, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    return member->id != core->topology.primary.member && core_has_heard(core, member->id, HEARD_AGE) &&
           seen->streaming && seen->attached_epoch == core->topology.epoch;
}

static bool is_successor(const struct core *core, const Member *member) {
    return streams(core, member) && member_may_take_over(&core->topology, member) &&
           successor_obstacle(core_observation(core, member->id)) == NULL;
}

/* Of the standbys that have replayed most, the one with the highest priority; 0 if another standby is ready. A replay
 * that is held back does not move, so all standbys come to the same result. */
static uint32_t find_protected(const struct core *core) {
    const Member *members = core->topology.members, *end = members + core->topology.members_count, *best = NULL;
    uint64_t furthest = 0;
    for (const Member *member = members; member < end; member++) {
        const Observation *seen = core_observation(core, member->id);
        if (!is_successor(core, member))
            continue;
        if (member->id != core->self && successor_unreplayed(seen) < CURRENT_BYTES)
            return 0;
        if (seen->replay_hold != REPLAY_HOLD_ALLOWED && seen->position.lsn > furthest)
            furthest = seen->position.lsn;
    }
    for (const Member *member = members; member < end; member++) {
        const Observation *seen = core_observation(core, member->id);
        if (is_successor(core, member) && seen->replay_hold != REPLAY_HOLD_ALLOWED &&
            seen->position.lsn + CURRENT_BYTES >= furthest && (best == NULL || member->priority > best->priority))
            best = member;
    }
    return best != NULL ? best->id : 0;
}

/* The member takes over in the switchover that is under way, or can confirm the first commit afterwards. */
static bool serves_switchover(const struct core *core, const Member *member) {
    const Intent *intent = &core->topology.intent;
    const Member *target = topology_member(&core->topology, intent->to != 0 ? intent->to : intent->from);
    return intent->kind == INTENT_SWITCHOVER && intent->epoch == core->topology.epoch && target != NULL &&
           streams(core, member) && member_is_full(member) && members_share_site(member, target);
}

struct next_op readiness_next_op(struct core *core) {
    const struct facts *facts = &core->facts;
    struct replay *replay = &core->standby.replay;
    uint64_t left = facts->receive_lsn > facts->position.lsn ? facts->receive_lsn - facts->position.lsn : 0;
    replay->catches_up &= left >= CURRENT_BYTES;
    if (facts->replay_hold != REPLAY_HOLD_QUERY || left < CURRENT_BYTES || !core->topology.open)
        return no_op();
    if (serves_switchover(core, topology_member(&core->topology, core->self)))
        return next_op(OP_EVICT, "a query holds replay back, and the switchover needs this standby");
    bool is_due = left >= HELD_BYTES_MAX && core_has_lasted(core, replay->held_since, HELD_AT_LEAST);
    replay->catches_up = (replay->catches_up || is_due) && find_protected(core) == core->self;
    return replay->catches_up
               ? next_op(OP_EVICT, "a query holds replay back, and no other standby is ready to take over")
               : no_op();
}

/* ---- at a change of primary ---- */

bool readiness_is_awaited(const struct core *core) {
    bool another_is_ready = false, another_comes = false;
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        const Member *member = &core->topology.members[i];
        const Observation *seen = core_observation(core, member->id);
        if (!serves_switchover(core, member))
            continue;
        bool is_ready = successor_unreplayed(seen) < CURRENT_BYTES;
        bool comes = !is_ready && seen->replay_hold != REPLAY_HOLD_ALLOWED;
        if (member->id == core->topology.intent.to && comes)
            return true;
        another_is_ready |= member->id != core->topology.intent.to && is_ready;
        another_comes |= comes;
    }
    return another_comes && !another_is_ready;
}

bool readiness_is_sooner(const struct core *core, uint32_t member, uint32_t source) {
    const Observation *own = core_observation(core, member), *other = core_observation(core, source);
    if (own->position.timeline != other->position.timeline || own->position.lsn >= other->position.lsn)
        return false;
    uint64_t work = other->position.lsn - own->position.lsn + own->replay_left;
    return 2 * work + HELD_BYTES_MAX < other->replay_left;
}
