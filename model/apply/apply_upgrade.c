/* Applies the steps of an upgrade. None of them changes which side is live: only apply_exchange.c does. */
#include "model/applying.h"

#include <string.h>

#include "model/jobs.h"
#include "model/operations/conflicts.h"
#include "model/planted.h"
#include "model/sites.h"
#include "model/upgrade/upgrade.h"

void apply_upgrade_turn(const struct applying *applying, UpgradePhase phase) {
    Upgrade *upgrade = &applying->history->upgrade;
    upgrade->phase = phase;
    upgrade->turn = applying->index;
    upgrade->turned_ms = applying->command->wall_ms;
}

void apply_upgrade_primary(const struct applying *applying, DataId primary) {
    Upgrade *upgrade = &applying->history->upgrade;
    if (upgrade->phase != UPGRADE_NONE && !data_id_equal(primary, upgrade->keeper) && !planted(ORPHAN))
        upgrade->is_orphaned = true;
}

static void keep_reason(const struct applying *applying) {
    Upgrade *upgrade = &applying->history->upgrade;
    memcpy(upgrade->reason, applying->command->reason, sizeof upgrade->reason);
    memcpy(upgrade->remedy, applying->command->body.change_upgrade.remedy, sizeof upgrade->remedy);
}

/* Ends the request for a switch, and the switchover that it has begun. After a seal, the intent stays until a primary
 * opens, so that the keeper is chosen again. */
static void refuse_request(Topology *topology, const struct applying *applying) {
    Upgrade *upgrade = &applying->history->upgrade;
    if (topology->intent.number == upgrade->turn && !topology->sealed)
        memset(&topology->intent, 0, sizeof topology->intent);
    if (upgrade->request.number != 0) {
        upgrade->answered = upgrade->request.number;
        upgrade->was_granted = false;
    }
    upgrade->request = (SwitchRequest){0};
    if (upgrade->former_keeper.member != 0)
        upgrade->keeper = upgrade->former_keeper;
    upgrade->former_keeper = (DataId){0};
}

static void begin_rebuild(const struct applying *applying) {
    applying->history->upgrade.has_restarted = false;
    apply_upgrade_turn(applying, UPGRADE_RESTARTING);
}

static void begin_finish(Topology *topology, const struct applying *applying, UpgradeEnd end) {
    Upgrade *upgrade = &applying->history->upgrade;
    refuse_request(topology, applying);
    upgrade->end = end;
    jobs_forget_upgrade(topology);
    apply_upgrade_turn(applying, upgrade->phase == UPGRADE_CHECKING ? UPGRADE_NONE : UPGRADE_FINISHING);
}

/* ---- an operator's steps; each returns why it is void, or NULL ---- */

static const char *begin(Topology *topology, const struct applying *applying, const ChangeUpgrade *change) {
    Upgrade *upgrade = &applying->history->upgrade;
    const char *conflict = conflict_find(topology, applying->history, LONG_UPGRADE, AT_APPLY);
    if (conflict != NULL)
        return conflict;
    if (!topology->open)
        return NO_PRIMARY_WORDS;
    conflict = conflict_find(topology, applying->history, LONG_UPGRADE, AT_APPLY_LAST);
    if (conflict != NULL)
        return conflict;
    if (topology->major != 0 && topology->major != change->from_major)
        return "the cluster has changed to another version meanwhile";
    memset(upgrade, 0, sizeof *upgrade);
    upgrade->number = applying->index;
    upgrade->from_major = change->from_major;
    upgrade->to_major = change->to_major;
    upgrade->in_place = change->in_place;
    upgrade->checks_only = change->checks_only;
    upgrade->port = change->port;
    upgrade->keeper = topology->primary;
    upgrade->began_ms = applying->command->wall_ms;
    if (change->switches && !change->checks_only)
        upgrade->request = (SwitchRequest){applying->index, change->request.at_ms, change->request.within_ms, false};
    apply_upgrade_turn(applying, UPGRADE_CHECKING);
    return NULL;
}

static const char *find_loss_fault(const Topology *topology, const Upgrade *upgrade, const SwitchRequest *request) {
    if (!upgrade->is_switched)
        return "only \"ttorch upgrade back\" can accept a loss";
    return request->takes_any ? NULL : upgrade_keeper_fault(topology, upgrade);
}

static const char *ask(Topology *topology, const struct applying *applying, const ChangeUpgrade *change) {
    Upgrade *upgrade = &applying->history->upgrade;
    bool is_kept = upgrade->phase == UPGRADE_KEEPING;
    if (!upgrade_has_side(upgrade) && upgrade->phase != UPGRADE_CHECKING)
        return "the upgrade is being finished";
    const char *conflict = conflict_find(topology, applying->history, LONG_VERSION_SWITCH, AT_APPLY);
    if (conflict != NULL)
        return conflict;
    if (is_kept && !upgrade->is_switched)
        return "the new version's data was given up; run \"ttorch upgrade finish\", and upgrade again";
    if (change->request.accepts_loss && find_loss_fault(topology, upgrade, &change->request) != NULL)
        return find_loss_fault(topology, upgrade, &change->request);
    if (change->request.accepts_loss && change->request.at_ms != 0)
        return "a switch that accepts a loss can begin only at once; leave out --at";
    if (change->request.takes_any && !change->request.accepts_loss)
        return "the data of another member can become live only with --accept-loss";
    if (is_kept && upgrade->in_place && !change->request.accepts_loss)
        return "the old data lacks all commits since the upgrade; to lose them, add --accept-loss";
    upgrade->request = change->request;
    upgrade->request.number = applying->index;
    upgrade->reason[0] = upgrade->remedy[0] = '\0';
    if (change->request.takes_any) /* so that no report on an earlier request counts */
        apply_upgrade_turn(applying, upgrade->phase);
    if (is_kept && !change->request.accepts_loss) {
        upgrade->failures = 0;
        begin_rebuild(applying);
    }
    return NULL;
}

static const char *call_off(Topology *topology, const struct applying *applying) {
    Upgrade *upgrade = &applying->history->upgrade;
    bool was_lossy = upgrade->request.accepts_loss;
    if (upgrade->request.number == 0)
        return "no switch is in progress or scheduled";
    refuse_request(topology, applying);
    keep_reason(applying);
    if (upgrade->phase == UPGRADE_SWITCHING && was_lossy)
        apply_upgrade_turn(applying, UPGRADE_KEEPING);
    else if (upgrade->phase == UPGRADE_SWITCHING && upgrade->in_place) /* pg_upgrade may have changed the side */
        begin_finish(topology, applying, UPGRADE_END_FAILED);
    else if (upgrade->phase == UPGRADE_SWITCHING || upgrade->phase == UPGRADE_COMPARING)
        apply_upgrade_turn(applying, UPGRADE_FOLLOWING);
    return NULL;
}

static const char *finish(Topology *topology, const struct applying *applying) {
    const Upgrade *upgrade = &applying->history->upgrade;
    if (upgrade->phase == UPGRADE_FINISHING)
        return "the upgrade is already being finished";
    begin_finish(topology, applying, upgrade->is_switched ? UPGRADE_END_DONE : UPGRADE_END_CANCELLED);
    return NULL;
}

static const char *take_operators_step(Topology *topology, const struct applying *applying) {
    const ChangeUpgrade *change = &applying->command->body.change_upgrade;
    const Upgrade *upgrade = &applying->history->upgrade;
    if (change->step == UPGRADE_BEGINS)
        return begin(topology, applying, change);
    if (upgrade->phase == UPGRADE_NONE)
        return "no upgrade is in progress";
    if (change->number != upgrade->number || change->is_switched != upgrade->is_switched)
        return "the upgrade has changed since you were asked; see \"ttorch upgrade status\"";
    return change->step == UPGRADE_ASKS        ? ask(topology, applying, change)
           : change->step == UPGRADE_WITHDRAWS ? call_off(topology, applying)
                                               : finish(topology, applying);
}

/* ---- the coordinator's steps ---- */

static const char *begin_building(const Topology *topology, const struct applying *applying) {
    Upgrade *upgrade = &applying->history->upgrade;
    if (!topology->open || applying->command->epoch != topology->epoch)
        return NO_PRIMARY_WORDS;
    upgrade->keeper = topology->primary;
    upgrade->is_orphaned = false;
    upgrade->way = upgrade->is_switched ? WAY_REFILL : WAY_COPY;
    upgrade->copy = applying->index;
    apply_upgrade_turn(applying, UPGRADE_BUILDING);
    return NULL;
}

/* The primary hands over to itself, which stops it and ends its epoch. Only a switch that accepts a loss can begin in
 * an epoch that has ended already. */
static const char *begin_switching(Topology *topology, const struct applying *applying) {
    Upgrade *upgrade = &applying->history->upgrade;
    bool is_lossy = upgrade->request.accepts_loss;
    if (applying->command->epoch != topology->epoch ||
        conflict_find(topology, applying->history, LONG_VERSION_SWITCH, AT_START) != NULL)
        return "decided on another epoch, or before a pause";
    if (!(topology_is_settled(topology) || (is_lossy && topology->sealed)) || (upgrade->is_orphaned && !is_lossy))
        return NO_PRIMARY_WORDS;
    if (applying->history->replay_stops_count > 0 && !is_lossy)
        return "the replay of a delayed replica is stopped";
    if (!upgrade->request.takes_any && upgrade_keeper_is_remote(topology, upgrade))
        return "the member that has the other side is at another site";
    if (upgrade->request.takes_any) {
        const Member *keeper = topology_member(topology, applying->command->body.change_upgrade.keeper);
        if (keeper == NULL || !upgrade_may_keep(topology, keeper))
            return "the data of that member cannot become live";
        upgrade->former_keeper = upgrade->keeper;
        upgrade->keeper = (DataId){keeper->id, keeper->data_id};
    }
    uint32_t primary = topology->primary.member;
    if (topology->open)
        topology->intent = (Intent){INTENT_SWITCHOVER, primary, primary, topology->epoch, applying->index};
    upgrade->epoch = topology->epoch;
    apply_upgrade_turn(applying, UPGRADE_SWITCHING);
    return NULL;
}

static bool may_switch(const Upgrade *upgrade) {
    if (upgrade->request.accepts_loss)
        return upgrade_has_side(upgrade) && upgrade->phase != UPGRADE_SWITCHING;
    return upgrade->phase == (upgrade->in_place ? UPGRADE_FOLLOWING : UPGRADE_COMPARING);
}

static const char *advance(Topology *topology, const struct applying *applying) {
    Upgrade *upgrade = &applying->history->upgrade;
    const SwitchRequest *request = &applying->command->body.change_upgrade.request;
    bool is_asked = request->number != 0;
    if (is_asked && request->number != upgrade->request.number)
        return "decided for another request";
    if (is_asked && upgrade->phase == UPGRADE_FOLLOWING && !upgrade->in_place && !upgrade->request.accepts_loss)
        apply_upgrade_turn(applying, UPGRADE_COMPARING);
    else if (is_asked && !may_switch(upgrade))
        return "the other side is not ready for a switch";
    else if (is_asked)
        return begin_switching(topology, applying);
    else if (upgrade->phase == UPGRADE_CHECKING && upgrade->checks_only)
        begin_finish(topology, applying, UPGRADE_END_CHECKED);
    else if (upgrade->phase == UPGRADE_CHECKING)
        begin_rebuild(applying);
    else if (upgrade->phase == UPGRADE_RESTARTING)
        return begin_building(topology, applying);
    else if (upgrade->phase == UPGRADE_BUILDING)
        apply_upgrade_turn(applying, UPGRADE_FOLLOWING);
    else if (upgrade->phase == UPGRADE_FINISHING)
        apply_upgrade_turn(applying, UPGRADE_NONE);
    else
        return "this phase does not end by itself";
    return NULL;
}

/* A switchover would empty the unlogged tables. */
static const char *restart(Topology *topology, const struct applying *applying) {
    Upgrade *upgrade = &applying->history->upgrade;
    Command *job = &(Command){.wall_ms = applying->command->wall_ms};
    job->body.change_job.job = (Job){.kind = JOB_RESTART, .pending = true, .in_place = true};
    if (upgrade->has_restarted || jobs_change(topology, applying->history, applying->index, job, NULL) != APPLIED)
        return "no restart can be recorded";
    upgrade->has_restarted = true;
    return NULL;
}

/* The standbys will be cloned after the switch. The phase begins again, so that earlier reports of a closed port do
 * not count. */
static const char *choose_cloning(const struct applying *applying) {
    Upgrade *upgrade = &applying->history->upgrade;
    if (!upgrade->in_place || (upgrade->phase != UPGRADE_CHECKING && upgrade->phase != UPGRADE_FOLLOWING))
        return "the standbys need their sides now";
    upgrade->clones_standbys = true;
    apply_upgrade_turn(applying, upgrade->phase);
    return NULL;
}

/* Once the new version is live, only an operator removes the old data. */
static void give_up(Topology *topology, const struct applying *applying) {
    Upgrade *upgrade = &applying->history->upgrade;
    keep_reason(applying);
    if (!upgrade->is_switched) {
        begin_finish(topology, applying, upgrade->phase == UPGRADE_CHECKING ? UPGRADE_END_REFUSED : UPGRADE_END_FAILED);
        return;
    }
    refuse_request(topology, applying);
    apply_upgrade_turn(applying, UPGRADE_KEEPING);
}

static const char *take_coordinators_step(Topology *topology, const struct applying *applying) {
    const ChangeUpgrade *change = &applying->command->body.change_upgrade;
    Upgrade *upgrade = &applying->history->upgrade;
    if (upgrade->phase == UPGRADE_NONE || change->turn != upgrade->turn)
        return "decided in another phase of the upgrade";
    if (change->step == UPGRADE_ADVANCES)
        return advance(topology, applying);
    if (change->step == UPGRADE_RESTARTS)
        return restart(topology, applying);
    if (change->step == UPGRADE_CLONES)
        return choose_cloning(applying);
    if (change->step == UPGRADE_CALLS_OFF)
        return change->request.number == upgrade->request.number ? call_off(topology, applying)
                                                                 : "decided for another request";
    if (upgrade->phase >= UPGRADE_SWITCHING || (change->step == UPGRADE_REBUILDS && !upgrade_is_linked(upgrade)))
        return "no side is being built or follows";
    if (change->step == UPGRADE_FAILS) {
        give_up(topology, applying);
        return NULL;
    }
    if (change->is_failure && upgrade->phase == UPGRADE_COMPARING) /* an operator has to hear that the sides differ */
        refuse_request(topology, applying);
    upgrade->failures += change->is_failure;
    keep_reason(applying);
    begin_rebuild(applying);
    return NULL;
}

enum applied apply_change_upgrade(Topology *topology, const struct applying *applying, struct error *why) {
    bool is_operators = applying->command->body.change_upgrade.step <= UPGRADE_FINISHES;
    const char *fault = (is_operators ? take_operators_step : take_coordinators_step)(topology, applying);
    if (fault != NULL)
        return void_because(why, fault);
    remember(applying, HISTORY_NOTE, topology->epoch, 0);
    return APPLIED;
}
