/* The transactions for which a planned stop waits, and I26: a drain neither outlasts its time, nor delays the answer to
 * a seal. */
#include "orchestrator/state/drain.h"
#include "tests/sim/world.h"

#define LATE msec(1500) /* beyond the timeout of a phase */

/* Most transactions end soon, and some never do. The stop must also come if pgctl never reports. */
void drains_obey(struct world *world, unsigned member, const struct drain_order *order) {
    struct modelled_member *self = &world->members[member];
    if (self->drain.run_id == self->config.run_id && self->drain.serial == order->serial)
        return; /* the poolers have paused, and the phase continues */
    self->drain = (struct modelled_drain){self->config.run_id, order->serial, NSEC_NEVER};
    if (!drain_is_under_way(&self->core) || (!world->plan.even && chance(world, 150)))
        return;
    self->drain.done_at = world->now + draw(world, msec(order->phase == DRAIN_WAITS ? 1000 : 100));
    timer_at_latest(world, member, TIMER_FACTS, self->drain.done_at);
}

uint64_t drains_find_done(const struct world *world, unsigned member) {
    const struct modelled_member *self = &world->members[member];
    return self->drain.run_id == self->config.run_id && world->now >= self->drain.done_at ? self->drain.serial : 0;
}

/* The drain stands still while a lost standby has its lease to return, and then until the end of the switchover is
 * recorded, which takes a majority. */
static bool may_stand_still(const struct core *core) {
    const struct primary *primary = &core->primary;
    if (primary->called_off.intent != 0 && primary->called_off.intent == core->topology.intent.number)
        return true;
    return primary->standby_lost_since != 0 &&
           core->now <= primary->standby_lost_since + msec(core->topology.settings.lease_ms) + LATE;
}

void check_drain(struct world *world, unsigned member) {
    const struct core *core = &world->members[member].core;
    if (!drain_is_under_way(core) || core->op.running || core_facts_are_old(core) || core->handover.left)
        return;
    if (core->topology.sealed)
        violated(world, "I26: m%u waits for transactions in a sealed epoch", member + 1);
    if (core->now > core->drain.since + msec(world->plan.drain_ms) + LATE && !may_stand_still(core))
        violated(world, "I26: m%u waits for transactions beyond its time", member + 1);
}
