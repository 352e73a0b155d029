#include "orchestrator/sites/clones.h"

#include "base/str.h"
#include "model/relays.h"
#include "model/sites.h"

#define SETTLE         msec(1000)   /* members that need a clone at the same time have heard of each other by then */
#define BEGINS_BY      msec(30000)  /* a clone that is wanted, and waits for no other one */
#define STALLED        msec(300000) /* without progress; a checkpoint at its beginning can take minutes */
#define LOCAL_PATIENCE msec(30000)  /* for failing clones from our own site */

static bool is_behind_link(const struct core *core) {
    return core_self(core) != NULL && member_is_behind_link(&core->topology, core_self(core));
}

/* ---- the source ---- */

unsigned clones_rate_site(const struct core *core, const Member *source) {
    const Member *self = core_self(core);
    if (self == NULL || !topology_has_sites(&core->topology))
        return 2;
    if (!member_is_full(source))
        return 0; /* it keeps no slot for us */
    if (members_share_site(source, self))
        return 2;
    return member_is_behind_link(&core->topology, source) ? 0 : 1;
}

bool clones_fall_back_to_primary(const struct core *core) {
    const struct op *op = &core->op;
    if (op->failures % 2 == 0)
        return false;
    return !is_behind_link(core) || (op->failed_kind == OP_CLONE && core->now >= op->failing_since + LOCAL_PATIENCE);
}

/* ---- waiting for the clone of another member ---- */

static bool has_failed(const struct core *core) { return core->op.failed_kind == OP_CLONE; }

static uint32_t find_awaited(const struct core *core) {
    const Member *self = core_self(core);
    uint32_t first = 0;
    EACH_MEMBER(member, &core->topology) {
        CloneStage stage = core_observation(core, member->id)->clone_stage;
        if (member == self || !members_share_site(member, self) || !core_has_heard(core, member->id, HEARD_AGE_SELDOM))
            continue;
        if (stage == CLONE_STAGE_UNDER_WAY)
            return member->id;
        if (stage == CLONE_STAGE_WANTED && (has_failed(core) || member_may_relay_to(member, self)) &&
            (first == 0 || member->id < first))
            first = member->id;
    }
    return first;
}

bool clones_wait(struct core *core, uint32_t source) {
    struct site_clone *clone = &core->site_clone;
    const Member *member = topology_member(&core->topology, source);
    bool crosses_link = member != NULL && is_behind_link(core) && !members_share_site(member, core_self(core));
    bool has_waited = clone->awaited != 0;
    core_since(core, &clone->wanted_since, crosses_link);
    clone->awaited = crosses_link ? find_awaited(core) : 0;
    if (has_waited && crosses_link && clone->wanted_since + SETTLE < core->now)
        clone->wanted_since = core->now - SETTLE; /* its own turn begins when the wait ends */
    return crosses_link && (clone->awaited != 0 || !core_has_lasted(core, clone->wanted_since, SETTLE));
}

/* ---- our own clone ---- */

static bool copies(const struct core *core) {
    return core->op.operation.kind == OP_CLONE || core->op.operation.kind == OP_REWIND;
}

void clones_begins(struct core *core) {
    if (copies(core))
        core->site_clone = (struct site_clone){.moved_at = core->now};
}

void clones_failed(struct core *core) {
    if (copies(core) || core->op.failures >= 2)
        core->site_clone.moved_at = 0;
}

/* A restore from the backups reports no progress. pgBackRest has a timeout of its own. */
void clones_facts(struct core *core) {
    struct site_clone *clone = &core->site_clone;
    const struct facts *facts = &core->facts;
    bool restores = core->op.running && copies(core) && core->op.operation.upstream.name[0] == '\0';
    if (clone->moved_at != 0 && (restores || facts->position.lsn > clone->replayed))
        clone->moved_at = core->now;
    clone->replayed = facts->position.lsn;
    if (facts->streaming && core->standby.attached_epoch == core->topology.epoch)
        clone->moved_at = 0;
}

static CloneStage find_stage(const struct core *core) {
    const struct site_clone *clone = &core->site_clone;
    if (!is_behind_link(core) || !member_is_full(core_self(core)) || core->handover.stopping)
        return CLONE_STAGE_NONE;
    if (clone->wanted_since != 0)
        return !has_failed(core) && core->now < clone->wanted_since + BEGINS_BY ? CLONE_STAGE_WANTED : CLONE_STAGE_NONE;
    return clone->moved_at != 0 && core->now < clone->moved_at + STALLED ? CLONE_STAGE_UNDER_WAY : CLONE_STAGE_NONE;
}

void clones_tell(const struct core *core, Observation *own) {
    own->clone_stage = find_stage(core);
    if (core->site_clone.awaited != 0 && !core->op.running)
        STR_SET(own->activity, "waiting to clone from %s, which gets its data first",
                core_member_name(core, core->site_clone.awaited));
}
