#include "orchestrator/state/voter.h"

#include "model/planted.h"

/* A voter that has restarted does not know what it had granted, so it takes it for the longest lease that the cluster
 * ever had. When an epoch is assigned, each voter grants its primary one lease at once: the primary needs that time for
 * its first renewal. */
void voter_reset(struct core *core, bool restarted) {
    uint32_t lease_ms = restarted || !core->synced ? core->topology.longest_lease_ms : core->topology.settings.lease_ms;
    if (planted(AMNESIA) && (restarted || !core->synced))
        lease_ms = 0;
    nsec until = (restarted ? core->started_at : core->now) + msec(lease_ms);
    core->voter = (struct voter){.epoch = core->topology.epoch, .until = until};
}

void voter_keeps_longer_lease(struct core *core, uint32_t lease_ms) {
    nsec until = core->now + msec(lease_ms);
    if (until > core->voter.until)
        core->voter.until = until;
}

static bool may_grant(const struct core *core, uint32_t from, uint32_t epoch) {
    return !core_is_observer(core) && (core->synced || planted(STALETOPO)) && epoch == core->topology.epoch &&
           !core->topology.sealed && core->topology.primary.member == from && core->standby.detached.pledged < epoch &&
           !core->voter.given_back && core->facts.pledged_epoch < epoch;
}

bool voter_grants(struct core *core, uint32_t from, const Renew *renew) {
    if (!may_grant(core, from, renew->epoch))
        return false;
    nsec until = core->now + msec(planted(MIXED) ? core->topology.settings.lease_ms : renew->duration_ms);
    core->voter.epoch = renew->epoch;
    core->voter.held_until =
        core->now + msec(renew->held_ms < renew->duration_ms ? renew->held_ms : renew->duration_ms);
    if (until > core->voter.until)
        core->voter.until = until;
    return true;
}

void voter_renewed(struct core *core, struct actions *actions, uint32_t from, const Renew *renew) {
    if (!voter_grants(core, from, renew))
        return;
    struct action *action = core_action(actions, ACTION_SEND);
    action->send.audience = SEND_ONE;
    action->send.to = from;
    action->send.message = (Message){.which_body = Message_grant_tag};
    action->send.message.body.grant =
        (Grant){.epoch = renew->epoch, .sent_at = renew->sent_at, .duration_ms = renew->duration_ms};
}

void voter_primary_started(struct core *core) { core->voter.given_back = false; }

/* Restore names its member as the primary while the last one may still write. */
static uint32_t find_lease_holder(const Topology *topology) {
    return topology->restoring != 0 && topology->epochs_count > 0
               ? topology->epochs[topology->epochs_count - 1].primary.member
               : topology->primary.member;
}

/* Only the primary can give back what it was granted. A renewal that comes later was delayed, unless its daemon has
 * started anew: then it does not know that it gave the epoch up, and may still begin it. */
void voter_relinquished(struct core *core, uint32_t from, uint32_t epoch) {
    if (epoch != 0 && epoch == core->topology.epoch && find_lease_holder(&core->topology) == from)
        core->voter.given_back = true;
}

void voter_learn_restart_grant(struct core *core) {
    if (core->restart.known == core->topology.restart_grant)
        return;
    core->restart.known = core->topology.restart_grant;
    core->restart.kept_until =
        core->restart.known != 0 && !planted(UNPROMISED) ? core->now + msec(RESTART_GRANT_MS) : 0;
}

bool voter_expired(struct core *core) {
    return core->topology.epoch != 0 &&
           (core->voter.given_back || (core_due(core, core->voter.until) && core_due(core, core->restart.kept_until)));
}
