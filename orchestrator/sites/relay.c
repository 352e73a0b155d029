#include "orchestrator/sites/relay.h"

#include "base/str.h"
#include "model/planted.h"
#include "model/relays.h"
#include "model/successor.h"

#define STALLED     msec(5000)  /* without WAL, although the primary has more */
#define SHUNNED     msec(60000) /* a relay that passed no WAL on, or was too slow */
#define GAP_EVERY   msec(5000)
#define GAP_LARGE   (16u << 20) /* bytes */
#define GAP_GROWS   msec(30000)
#define GAP_AGAIN   msec(600000)
#define LEVEL       msec(2500) /* a new relay lacks at most what we have received in this time */
#define AWAITED     msec(3000) /* for a member that is about to become the relay */
#define DIRECT_WAIT msec(5000) /* a switchover waits for the standbys of its target site */

static bool may_use_relay(const struct core *core, const Member *member) {
    return member != NULL && member_may_use_relay(&core->topology, &core->history, member);
}

static bool may_follow(const struct core *core, const Member *relay) {
    return member_may_relay_to(relay, core_self(core)) ||
           (planted(LOOP) && member_may_relay_to(core_self(core), relay));
}

static bool is_heard(const struct core *core, uint32_t member) {
    return core_has_heard(core, member, core_is_observer(core) ? HEARD_AGE_SELDOM : HEARD_AGE);
}

static uint64_t later(uint64_t a, uint64_t b) { return a > b ? a : b; }
static uint64_t earlier(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint64_t wal_end(const Observation *seen) { return later(seen->receive_lsn, seen->position.lsn); }

static uint64_t own_wal_end(const struct core *core) {
    const struct detached *detached = &core->standby.detached;
    return detached->valid ? detached->position.lsn : later(core->facts.receive_lsn, core->facts.position.lsn);
}

/* ---- the present upstream ---- */

uint32_t relay_followed(const struct core *core) {
    const struct upstream_address *upstream = &core->facts.upstream;
    const Epoch *epoch = topology_epoch(&core->topology, core->standby.attached_epoch);
    for (unsigned i = 0; epoch != NULL && upstream->port != 0 && i < core->topology.members_count; i++) {
        const Member *member = &core->topology.members[i];
        if (member->postgres_port == upstream->port && strcmp(member->postgres_host, upstream->host) == 0)
            return member->id != epoch->primary.member && member->id != core->self ? member->id : 0;
    }
    return 0;
}

bool relay_is_suspect(const struct core *core) {
    uint32_t relay = relay_followed(core);
    const Observation *seen = relay != 0 ? core_observation(core, relay) : NULL;
    return seen != NULL && (seen->doubted || seen->hand == HAND_SERVER);
}

/* ---- how WAL reaches each member of our site ---- */

static struct relay_watch *watch_of(struct core *core, uint32_t member) {
    return &core->relay.members[member_place(member)];
}

/* No member is to blame while the link is cut. Our own server gets no WAL before it has replayed what it has. */
static void watch_progress(struct core *core, uint32_t member) {
    const Observation *seen = core_observation(core, member);
    const Observation *primary = core_observation(core, core->topology.primary.member);
    struct relay_watch *watch = watch_of(core, member);
    bool primary_writes = core_has_heard(core, core->topology.primary.member, HEARD_AGE_SELDOM) &&
                          primary->running_epoch == core->topology.epoch;
    bool has_new_upstream = watch->epoch != seen->attached_epoch || watch->relay != seen->relay;
    bool receives = seen->streaming && (wal_end(seen) > watch->received || wal_end(seen) >= primary->position.lsn);
    bool replays = member == core->self && seen->position.lsn > watch->replayed;
    if (!primary_writes || has_new_upstream || receives || replays || seen->attached_epoch != core->topology.epoch)
        watch->moved_at = core->now;
    if (watch->epoch != seen->attached_epoch)
        watch->ours_at = watch->level_at = 0;
    watch->epoch = seen->attached_epoch;
    watch->relay = seen->relay;
    watch->received = wal_end(seen);
    watch->replayed = seen->position.lsn;
}

/* Its report is always older than our own facts, so it is compared with the WAL that we had a moment ago. */
static void watch_level(struct core *core, uint32_t member) {
    struct relay_watch *watch = watch_of(core, member);
    uint64_t ours = own_wal_end(core);
    if (watch->received >= ours) {
        watch->level_at = core->now;
        watch->ours_at = 0;
    } else if (watch->ours_at == 0 || watch->received >= watch->ours) {
        watch->level_at = watch->ours_at != 0 ? watch->ours_at : watch->level_at;
        watch->ours = ours;
        watch->ours_at = core->now;
    }
}

static bool is_stalled(struct core *core, uint32_t member) {
    return core->now >= watch_of(core, member)->moved_at + STALLED;
}

static void shun_useless_relay(struct core *core) {
    uint32_t relay = watch_of(core, core->self)->relay; /* newer facts can name one that has had no time yet */
    if (relay == 0 || !is_stalled(core, core->self) || is_stalled(core, relay))
        return;
    if (!core->facts.streaming || watch_of(core, relay)->received > own_wal_end(core))
        watch_of(core, relay)->shunned_until = core->now + SHUNNED;
}

/* A relay falls behind if its host is slow, or if the link is full. Only a second stream can tell which. On a full link
 * that stream does harm, so it is tried seldom, and never while the relay catches up. */
static void shun_slow_relay(struct core *core) {
    struct relay_gap *gap = &core->relay.gap;
    uint32_t relay = relay_followed(core);
    if (core->now < gap->at + GAP_EVERY)
        return;
    uint64_t written = core_observation(core, core->topology.primary.member)->position.lsn;
    uint64_t bytes = relay != 0 ? written - earlier(written, watch_of(core, relay)->received) : 0;
    core_since(core, &gap->grows_since, bytes > GAP_LARGE && bytes > gap->bytes);
    gap->bytes = bytes;
    gap->at = core->now;
    if (gap->grows_since == 0 || core->now < gap->grows_since + GAP_GROWS ||
        (gap->left_at != 0 && core->now < gap->left_at + GAP_AGAIN))
        return;
    gap->left_at = core->now;
    watch_of(core, relay)->shunned_until = core->now + SHUNNED;
}

/* ---- the choice ---- */

enum fitness { UNFIT, SOON_FIT, FIT };

static bool can_serve(struct core *core, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    if (!is_heard(core, member->id) || seen->server != SERVER_STANDBY || seen->hidden || seen->doubted)
        return false;
    if (member->leaves || seen->leaving || seen->draining)
        return false;
    return core->now >= watch_of(core, member->id)->shunned_until &&
           !successor_is_unreached(core_observation(core, core->self), member->id);
}

static enum fitness judge_relay(struct core *core, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    const struct relay_watch *watch = watch_of(core, member->id);
    if (!may_follow(core, member) || !can_serve(core, member))
        return UNFIT;
    if (seen->attached_epoch != core->topology.epoch || seen->relay != 0)
        return SOON_FIT;
    if (is_stalled(core, member->id))
        return UNFIT;
    if (core->facts.feedback && !seen->feedback)
        return SOON_FIT; /* it turns that on for us */
    if (member->id == relay_followed(core))
        return FIT;
    if (seen->oldest_lsn > own_wal_end(core))
        return UNFIT;
    if (seen->position.timeline < core->topology.timeline_offset + core->topology.epoch)
        return SOON_FIT; /* if an operator promoted it now, its new timeline would pass for one of the cluster's */
    bool is_level = watch->level_at != 0 && core->now <= watch->level_at + LEVEL;
    return is_level && seen->oldest_lsn != 0 && (seen->streaming || !core->facts.streaming) ? FIT : SOON_FIT;
}

static uint32_t choose_upstream(struct core *core) {
    uint32_t best = 0;
    bool is_awaited = false;
    EACH_MEMBER(member, &core->topology) {
        enum fitness fitness = judge_relay(core, member);
        if (fitness == FIT && (best == 0 || member->id < best))
            best = member->id;
        is_awaited |= fitness == SOON_FIT;
    }
    bool is_direct = core->standby.attached_epoch == core->topology.epoch && relay_followed(core) == 0;
    core_since(core, &core->relay.lacks_since, best == 0 && !is_direct);
    if (best != 0)
        return best;
    /* A daemon that has just started has not heard its relay yet. */
    is_awaited |= relay_followed(core) != 0 && core->heard_at[member_place(relay_followed(core))] == 0;
    return is_awaited && !is_direct && !core_has_lasted(core, core->relay.lacks_since, AWAITED)
               ? 0
               : core->topology.primary.member;
}

void relay_step(struct core *core) {
    const Member *self = core_self(core);
    if (!may_use_relay(core, self) || core->topology.sealed || core->facts.server != SERVER_STANDBY) {
        if (core->relay.wanted != 0 || core->relay.lacks_since != 0)
            memset(&core->relay, 0, sizeof core->relay);
        return;
    }
    EACH_MEMBER(member, &core->topology) {
        if (member == self || may_follow(core, member)) {
            watch_progress(core, member->id);
            watch_level(core, member->id);
        }
    }
    shun_useless_relay(core);
    shun_slow_relay(core);
    core->relay.wanted = choose_upstream(core);
}

uint32_t relay_wanted_upstream(const struct core *core) {
    bool has_chosen = core->relay.wanted != 0 || core->relay.lacks_since != 0;
    return has_chosen ? core->relay.wanted : core->topology.primary.member;
}

/* ---- what others have to know ---- */

void relay_fill_observation(const struct core *core, Observation *own) {
    const Member *self = core_self(core);
    if (core->facts.server != SERVER_STANDBY)
        return;
    own->relay = relay_followed(core);
    own->feedback = core->facts.feedback;
    if (self != NULL && member_is_behind_link(&core->topology, self) && own->oldest_lsn == 0)
        own->oldest_lsn = core->facts.kept_from;
}

/* The last report counts however old it is, because a PostgreSQL streams on while its ttorchd restarts. */
static bool passes_feedback(const struct core *core, const Member *self) {
    for (unsigned i = 0; i < core->topology.members_count && relay_followed(core) == 0; i++) {
        const Member *member = &core->topology.members[i];
        if (member_may_relay_to(self, member) && core_observation(core, member->id)->feedback &&
            may_use_relay(core, member))
            return true;
    }
    return false;
}

void relay_fill_slots(const struct core *core, struct slots *slots) {
    const Member *self = core_self(core), *primary = topology_member(&core->topology, core->topology.primary.member);
    if (self == NULL || !member_is_behind_link(&core->topology, self))
        return;
    slots->passes_feedback = passes_feedback(core, self);
    slots->primary_epoch = core->topology.epoch;
    STR_SET(slots->primary.name, "%s", primary->name);
    STR_SET(slots->primary.host, "%s", primary->postgres_host);
    slots->primary.port = primary->postgres_port;
    slots->primary.tls = core_observation(core, primary->id)->tls;
}

/* ---- as the primary ---- */

static bool streams_from_us(const struct core *core, const Member *member) {
    const Sender *sender = sender_named(core_observation(core, core->self), member->name, core->topology.epoch);
    return sender != NULL && strcmp(sender->state, "streaming") == 0;
}

/* A stopping primary waits only for its own standbys. One behind a relay could miss the last records, and so could not
 * take over. The wait ends in any case, because a standby of that site may be broken. */
bool relay_delays_switchover(struct core *core) {
    const Topology *topology = &core->topology;
    for (unsigned i = 0; i < topology->members_count && !core->handover.stopping; i++) {
        const Member *member = &topology->members[i];
        const Observation *seen = core_observation(core, member->id);
        bool follows = member_is_full(member) && core_has_heard(core, member->id, HEARD_AGE_SELDOM) &&
                       seen->attached_epoch == topology->epoch;
        if (follows && member_is_behind_link(topology, member) && member_is_at_target(topology, member) &&
            (seen->relay != 0 || !seen->streaming || !streams_from_us(core, member)))
            return !core_due(core, core->primary.prepared_since + DIRECT_WAIT);
    }
    return false;
}
