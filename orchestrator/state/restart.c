#include "orchestrator/state/restart.h"

#include "base/str.h"
#include "model/pause.h"
#include "model/planted.h"
#include "orchestrator/state/lease.h"
#include "orchestrator/state/overload.h"
#include "orchestrator/state/voter.h"

#define GRANT_WAIT  msec(5000) /* then the daemon exits without the grant; until then it renews the lease */
#define GRANT_EVERY msec(2500)

static bool holds_epoch(const struct core *core) {
    return core->synced && core_is_primary(core) && !core->topology.sealed &&
           core->primary.relinquished_epoch != core->topology.epoch;
}

static nsec granted_until(nsec proposed_at) {
    return proposed_at + msec(RESTART_GRANT_MS) - lease_margin(RESTART_GRANT_MS);
}

static void propose_grant(struct core *core, struct actions *actions, const char *why) {
    Command *command = core_propose(core, actions, PROPOSER_MEMBER, Command_restart_grant_tag);
    if (command == NULL)
        return;
    command->body.restart_grant = (RestartGrant){.run_id = core->config.run_id, .sent_at = core->now};
    command_set_reason(command, "ttorchd on %s %s; a failover waits up to %u s for it", core->config.name, why,
                       RESTART_GRANT_MS / 1000);
}

/* ---- an overloaded daemon ---- */

/* A server that is being stopped or killed must not hold up its successor. */
static bool needs_more_time(const struct core *core) {
    const Topology *topology = &core->topology;
    return overload_lasts(core) && overload_trusts_guard(core) && holds_epoch(core) && topology->open &&
           topology->protocol >= PROTOCOL_OF_GRANTS && topology->pause.number == 0 &&
           topology->settings.lease_ms < RESTART_GRANT_MS && !lease_is_endless(core) &&
           core->facts.server == SERVER_PRIMARY && !core->facts.closed;
}

/* ---- the old daemon ---- */

void restart_begin(struct core *core) { core_since(core, &core->restart.since, true); }

/* The guard's deadline is late enough without a grant in a cluster of two, in a pause, and with a long lease. */
static bool needs_grant(const struct core *core) {
    const struct facts *facts = &core->facts;
    if (!holds_epoch(core) || core->handover.stopping || core->topology.protocol < PROTOCOL_OF_GRANTS)
        return false;
    return !core->facts_known || (facts->server != SERVER_DOWN && facts->server != SERVER_STANDBY &&
                                  facts->guard_deadline < granted_until(core->restart.since));
}

void restart_granted(struct core *core, struct actions *actions, const RestartGrant *grant) {
    if (grant->ends != 0 || grant->run_id != core->config.run_id || !holds_epoch(core))
        return;
    if (core->restart.since == 0 && !needs_more_time(core))
        return;
    core->restart.is_granted = core->restart.since != 0 && grant->sent_at >= core->restart.since;
    core->restart.armed_until = granted_until(grant->sent_at);
    struct action *action = core_action(actions, ACTION_ARM);
    action->arm.epoch = core->topology.epoch;
    action->arm.deadline = core->restart.armed_until;
}

/* The daemon stays until the guard reports the later deadline. While a pause ends, each renewal takes any late deadline
 * from the guard, so only a grant from after the pause counts. */
static void exit_when_safe(struct core *core, struct actions *actions) {
    bool pause_ends = holds_epoch(core) && core->topology.pause.ends && !lease_is_endless(core);
    bool lacks_grant = pause_ends || needs_grant(core);
    if (pause_ends)
        core->restart.is_granted = false;
    if (lacks_grant && !core_due(core, core->restart.since + GRANT_WAIT)) {
        if (!core->restart.is_granted && !pause_ends)
            propose_grant(core, actions, "restarts");
        return;
    }
    if (lacks_grant)
        core_log(actions, true,
                 "got no additional time for the restart; the next ttorchd must start before the lease ends");
    struct action *action = core_action(actions, ACTION_EXIT);
    action->exit.keep = true;
    STR_SET(action->exit.why, "received SIGUSR1; leaving PostgreSQL to ttorch-guard");
}

/* ---- the new daemon ---- */

/* A lease that is nearly over would let the guard kill PostgreSQL although the grant still has time. */
static void lower_deadline(struct core *core, struct actions *actions) {
    if (core->lease.until < core->now + msec(core->topology.settings.lease_ms) / 2)
        return;
    core->restart.lowered_for = core->topology.restart_grant;
    core->restart.lowered_to = core->lease.until;
    struct action *action = core_action(actions, ACTION_ARM);
    action->arm.epoch = core->topology.epoch;
    action->arm.deadline = core->lease.until;
    action->arm.lowers = !planted(UNLOWERED);
}

/* An earlier deadline than this daemon has asked for is an old report: the guard may have taken the late one since. */
static bool guard_tracks_lease(const struct core *core) {
    const struct facts *facts = &core->facts;
    return facts->guard_epoch == core->topology.epoch && facts->guard_deadline >= core->restart.lowered_to &&
           (facts->guard_deadline <= core->lease.until || planted(UNLOWERED));
}

static void propose_end(struct core *core, struct actions *actions) {
    Command *command = core_propose(core, actions, PROPOSER_MEMBER, Command_restart_grant_tag);
    if (command == NULL)
        return;
    command->body.restart_grant.ends = core->topology.restart_grant;
    command_set_reason(command, "ttorchd on %s %s; a failover waits for the lease only", core->config.name,
                       core->restart.armed_until != 0 ? "is not overloaded any more" : "has restarted");
}

/* The guard must keep the deadline of a pause, and must get none if this member has the only vote. */
static void give_grant_back(struct core *core, struct actions *actions) {
    const Topology *topology = &core->topology;
    if (topology->restart_grant == 0 || !holds_epoch(core) || core->lease.epoch != topology->epoch ||
        pause_keeps_epoch(&topology->pause) || core->facts.closed)
        return;
    if (!lease_is_endless(core) && core->restart.lowered_for != topology->restart_grant)
        lower_deadline(core, actions);
    else if (lease_is_endless(core) ? core->facts.guard_deadline == NSEC_NEVER : guard_tracks_lease(core))
        propose_end(core, actions);
}

void restart_step(struct core *core, struct actions *actions) {
    if (core->restart.since != 0)
        exit_when_safe(core, actions);
    else if (needs_more_time(core) && granted_until(core->now) >= core->restart.armed_until + GRANT_EVERY)
        propose_grant(core, actions, "is overloaded");
    else if (core_due(core, core->restart.armed_until)) /* its own grant runs out first */
        give_grant_back(core, actions);
}
