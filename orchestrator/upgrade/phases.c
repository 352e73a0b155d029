#include "orchestrator/upgrade/phases.h"

#include "base/str.h"
#include "model/jobs.h"
#include "model/planted.h"
#include "model/sites.h"
#include "model/upgrade/upgrade.h"
#include "orchestrator/state/votes.h"
#include "orchestrator/upgrade/switching.h"

#define SILENT_MAX      msec(10000)            /* for a member that has to check its host, or runs pg_upgrade */
#define UNHEARD_WAIT    msec(2000)             /* for a member that may have the furthest side, or is the keeper */
#define SETTING_WAIT    msec(30000)            /* for the members to find that wal_level needs a restart */
#define PREPARATION_MAX msec(15000)            /* without progress, for the keeper's task before a switch */
#define RECHECK_MAX     msec(1800000)          /* the same in place, where it checks changed schemas again */
#define LATE_MAX_MS     (30 * UINT64_C(60000)) /* as for jobs */

static bool is_heard(const struct core *core, const Member *member) {
    return core_has_heard(core, member->id, member->observer ? HEARD_AGE_SELDOM : HEARD_AGE);
}

/* NULL unless the member is heard, and has begun this task. */
static const TaskReport *report_of(const struct core *core, uint32_t id, UpgradeTask task) {
    const Member *member = topology_member(&core->topology, id);
    if (member == NULL || !is_heard(core, member))
        return NULL;
    return upgrade_report(&core->history.upgrade, core_observation(core, id), task);
}

static const TaskReport *keepers_report(const struct core *core, UpgradeTask task) {
    return report_of(core, core->history.upgrade.keeper.member, task);
}

static const char *keepers_name(const struct core *core) {
    return core_member_name(core, core->history.upgrade.keeper.member);
}

static bool is_in_state(const TaskReport *report, TaskState state) { return report != NULL && report->state == state; }

static bool phase_has_lasted(struct core *core, nsec time) {
    struct upgrading *upgrading = &core->upgrading;
    if (upgrading->known_turn != core->history.upgrade.turn || upgrading->known_since < core->coordinator.since) {
        upgrading->known_turn = core->history.upgrade.turn;
        upgrading->known_since = core->now;
    }
    return core_due(core, upgrading->known_since + time);
}

/* Always returns true. `change` needs no turn. */
static bool propose(struct core *core, struct actions *actions, ChangeUpgrade change, const char *reason) {
    Command *command = core_propose(core, actions, PROPOSER_COORDINATOR, Command_change_upgrade_tag);
    if (command == NULL)
        return true;
    command->body.change_upgrade = change;
    command->body.change_upgrade.turn = core->history.upgrade.turn;
    STR_SET(command->reason, "%s", reason);
    return true;
}

static bool take_step(struct core *core, struct actions *actions, UpgradeStep step, const char *reason) {
    return propose(core, actions, (ChangeUpgrade){.step = step}, reason);
}

static bool step_request(struct core *core, struct actions *actions, UpgradeStep step, const char *reason) {
    return propose(core, actions, (ChangeUpgrade){.step = step, .request = core->history.upgrade.request}, reason);
}

/* The next task replaces the report, so the command keeps its remedy. */
static bool propose_with_remedy(struct core *core, struct actions *actions, ChangeUpgrade change, const char *reason,
                                const char *remedy) {
    STR_SET(change.remedy, "%s", remedy);
    return propose(core, actions, change, reason);
}

static bool call_off_with(struct core *core, struct actions *actions, const char *why, const char *remedy) {
    const Upgrade *upgrade = &core->history.upgrade;
    return propose_with_remedy(core, actions, (ChangeUpgrade){.step = UPGRADE_CALLS_OFF, .request = upgrade->request},
                               STR_FORMAT("the switch to %u was called off: %s", upgrade_side_major(upgrade), why),
                               remedy);
}

static bool call_off(struct core *core, struct actions *actions, const char *why) {
    return call_off_with(core, actions, why, "");
}

static bool call_off_for(struct core *core, struct actions *actions, const Finding *finding) {
    return call_off_with(core, actions, finding->text, finding->remedy);
}

/* The keeper becomes the primary, and an operator may switch the host of a member in maintenance off. */
static bool call_off_for_maintenance(struct core *core, struct actions *actions, uint32_t keeper) {
    const char *name = core_member_name(core, keeper);
    return topology_maintained(&core->topology, keeper) != NULL &&
           call_off(core, actions,
                    STR_FORMAT("%s has the data; first run \"ttorch maintenance %s --end\"", name, name));
}

/* ---- before there is a side ---- */

/* Proposes to clone the standbys after the switch in place, if a member that needs the side's port cannot use it. */
static bool do_without_port(struct core *core, struct actions *actions, UpgradeTask task) {
    if (!core->history.upgrade.in_place || core->topology.protocol < PROTOCOL_OF_CLONING)
        return false;
    EACH_MEMBER(member, &core->topology) {
        const TaskReport *report = report_of(core, member->id, task);
        if (report != NULL && report->lacks_port && switching_needs_side_of(core, member))
            return take_step(core, actions, UPGRADE_CLONES,
                             STR_FORMAT("the standbys will be cloned, because %s cannot use port %u", member->name,
                                        core->history.upgrade.port));
    }
    return false;
}

static bool decide_checking(struct core *core, struct actions *actions) {
    const Upgrade *upgrade = &core->history.upgrade;
    const Member *failed = NULL;
    if (upgrade->is_orphaned)
        return take_step(core, actions, UPGRADE_FAILS, "the primary has changed during the checks; run them again");
    if (do_without_port(core, actions, TASK_CHECK))
        return true;
    EACH_MEMBER(member, &core->topology) {
        const TaskReport *report = report_of(core, member->id, TASK_CHECK);
        if (!upgrade_includes(member))
            continue;
        if (report == NULL && phase_has_lasted(core, SILENT_MAX))
            return take_step(core, actions, UPGRADE_FAILS,
                             STR_FORMAT("%s does not answer; start its ttorchd, or remove that member", member->name));
        if (report == NULL || report->state < TASK_DONE)
            return false;
        failed = failed == NULL && task_has_failed(report) ? member : failed;
    }
    if (failed != NULL)
        return take_step(core, actions, UPGRADE_FAILS,
                         STR_FORMAT("%s: %s", failed->name, core_observation(core, failed->id)->task.findings[0].text));
    return take_step(core, actions, UPGRADE_ADVANCES,
                     STR_FORMAT("all hosts have passed the checks for PostgreSQL %u", upgrade->to_major));
}

static bool has_job_for_now(const Topology *topology) {
    for (unsigned i = 0; i < topology->jobs_count; i++)
        if (topology->jobs[i].at_ms == 0 || topology->jobs[i].now != 0)
            return true;
    return false;
}

static bool all_know_of_restart(const struct core *core) {
    EACH_MEMBER(member, &core->topology) {
        const Observation *seen = core_observation(core, member->id);
        if (upgrade_includes(member) && is_heard(core, member) && !seen->is_logical && !seen->pending_restart)
            return false;
    }
    return true;
}

static bool decide_restarting(struct core *core, struct actions *actions) {
    const Upgrade *upgrade = &core->history.upgrade;
    const Topology *topology = &core->topology;
    const char *primary = core_member_name(core, topology->primary.member);
    if (!topology_is_settled(topology) || has_job_for_now(topology))
        return false;
    if (upgrade->in_place || core_observation(core, topology->primary.member)->is_logical)
        return take_step(core, actions, UPGRADE_ADVANCES,
                         upgrade->is_switched
                             ? STR_FORMAT("%s copies all rows to PostgreSQL %u again", primary, upgrade->from_major)
                             : STR_FORMAT("%s prepares the data for PostgreSQL %u", primary, upgrade->to_major));
    if (upgrade->has_restarted)
        return take_step(core, actions, UPGRADE_FAILS,
                         STR_FORMAT("%s has not restarted with wal_level = logical; see \"ttorch history\"", primary));
    if (!all_know_of_restart(core) && !phase_has_lasted(core, SETTING_WAIT))
        return false;
    return take_step(core, actions, UPGRADE_RESTARTS, "the upgrade restarts the members with wal_level = logical");
}

/* ---- while the side follows ---- */

static bool give_up_side(struct core *core, struct actions *actions, const TaskReport *report) {
    const Upgrade *upgrade = &core->history.upgrade;
    const Finding *finding = &report->findings[0];
    bool is_last = upgrade->failures + 1 >= UPGRADE_FAILURES_MAX;
    return propose_with_remedy(
        core, actions, (ChangeUpgrade){.step = is_last ? UPGRADE_FAILS : UPGRADE_REBUILDS, .is_failure = !is_last},
        STR_FORMAT("the copy for %u %s: %s", upgrade_side_major(upgrade), is_last ? "was given up" : "begins again",
                   finding->text),
        finding->remedy);
}

static bool decide_building(struct core *core, struct actions *actions) {
    const Upgrade *upgrade = &core->history.upgrade;
    const TaskReport *report = keepers_report(core, TASK_BUILD);
    if (is_in_state(report, TASK_BROKEN) || (task_has_failed(report) && upgrade->way == WAY_COPY))
        return give_up_side(core, actions, report);
    return is_in_state(report, TASK_DONE) &&
           take_step(core, actions, UPGRADE_ADVANCES,
                     STR_FORMAT("the copy for PostgreSQL %u on %s follows the primary", upgrade_side_major(upgrade),
                                keepers_name(core)));
}

static bool is_request_due(struct core *core) {
    const SwitchRequest *request = &core->history.upgrade.request;
    if (request->number == 0 || request->at_ms <= core->wall_ms)
        return request->number != 0;
    uint64_t left_ms = request->at_ms - core->wall_ms;
    (void)core_due(core, core->now + msec(left_ms < 60000 ? left_ms : 60000));
    return false;
}

static bool is_request_late(const struct core *core) {
    const SwitchRequest *request = &core->history.upgrade.request;
    return request->at_ms != 0 && core->wall_ms > request->at_ms && core->wall_ms - request->at_ms > LATE_MAX_MS;
}

/* A comparison can take hours. It excuses the delay only while the coordinator sees it run, and so not across a pause.
 * For a planned switch, `known_since` is the last moment with an excuse. */
static bool has_request_expired(struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    bool is_late = is_request_late(core);
    if (upgrade->phase != UPGRADE_COMPARING || upgrade->request.at_ms == 0)
        return is_late;
    if (is_late && core->now > core->upgrading.known_since + SILENT_MAX)
        return true;
    if (!is_late || is_in_state(keepers_report(core, TASK_COMPARE), TASK_RUNS))
        core->upgrading.known_since = core->now;
    return false;
}

/* A member that can hold commits must be ready if it is heard, and one of them must be. Any other member is waited for
 * only while its clone gets on. */
static bool sides_are_ready(struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    const Topology *topology = &core->topology;
    unsigned holders = 0, ready = 0;
    EACH_MEMBER(member, topology) {
        const TaskReport *report = report_of(core, member->id, TASK_FOLLOW);
        bool can_hold = upgrade_may_keep(topology, member);
        if (!upgrade_includes(member) || member->id == upgrade->keeper.member || !switching_needs_side_of(core, member))
            continue;
        holders += can_hold;
        ready += can_hold && is_in_state(report, TASK_READY);
        if (is_heard(core, member) && !is_in_state(report, TASK_READY) && (can_hold || !task_has_failed(report)))
            return core_wait_for(core, "the switch waits for the copy on %s", member->name);
    }
    if (holders == 0 || (ready > 0 && ready >= rule_newest(topology)->needed))
        return true;
    return core_wait_for(core, "the switch waits for a standby, because the copy has to be redundant");
}

static bool may_stop_primary(const struct core *core) {
    return topology_is_settled(&core->topology) && !has_job_for_now(&core->topology);
}

static bool begin_switch(struct core *core, struct actions *actions) {
    uint32_t major = upgrade_side_major(&core->history.upgrade);
    if (core->history.replay_stops_count > 0 && !core->history.upgrade.request.accepts_loss)
        return call_off(
            core, actions,
            STR_FORMAT("it would replace the data at which the replay on %s is stopped; see \"ttorch replay\"",
                       core_member_name(core, core->history.replay_stops[0].member)));
    if (upgrade_keeper_is_remote(&core->topology, &core->history.upgrade))
        return call_off(core, actions,
                        STR_FORMAT("its data is at another site; first make %s the primary", keepers_name(core)));
    return call_off_for_maintenance(core, actions, core->history.upgrade.keeper.member) ||
           step_request(core, actions, UPGRADE_ADVANCES, STR_FORMAT("the switch to PostgreSQL %u begins", major));
}

/* Each member with a marked side has stopped it, and reports its end. Only the keeper's has unlogged rows, so it wins a
 * tie. */
static bool begin_switch_to_furthest(struct core *core, struct actions *actions) {
    const Upgrade *upgrade = &core->history.upgrade;
    const TaskReport *furthest = NULL, *failed = NULL;
    ChangeUpgrade change = {.step = UPGRADE_ADVANCES, .request = upgrade->request};
    EACH_MEMBER(member, &core->topology) {
        const TaskReport *report = report_of(core, member->id, TASK_SWITCH);
        bool has_mark = core_observation(core, member->id)->side_mark == upgrade->copy;
        nsec patience = !is_heard(core, member) ? UNHEARD_WAIT : has_mark ? PREPARATION_MAX : 0;
        if (!upgrade_may_keep(&core->topology, member))
            continue;
        if ((report == NULL || report->state < TASK_DONE) && patience != 0 && !phase_has_lasted(core, patience))
            return core_wait_for(core, "the switch waits for the copy on %s", member->name);
        failed = task_has_failed(report) ? report : failed;
        if (!is_in_state(report, TASK_DONE))
            continue;
        int lead = furthest != NULL ? position_compare(report->end, furthest->end) : 1;
        if (lead > 0 || (lead == 0 && member->id == upgrade->keeper.member)) {
            furthest = report;
            change.keeper = member->id;
        }
    }
    if (furthest == NULL)
        return failed != NULL ? call_off_for(core, actions, &failed->findings[0])
                              : call_off(core, actions, "no member that answers has its data");
    return call_off_for_maintenance(core, actions, change.keeper) ||
           propose(core, actions, change,
                   STR_FORMAT("the switch to PostgreSQL %u begins, with the data on %s", upgrade_side_major(upgrade),
                              core_member_name(core, change.keeper)));
}

static bool decide_following(struct core *core, struct actions *actions) {
    const Upgrade *upgrade = &core->history.upgrade;
    const TaskReport *report = keepers_report(core, TASK_FEED);
    if (is_in_state(report, TASK_BROKEN))
        return give_up_side(core, actions, report);
    if (!is_request_due(core) || !may_stop_primary(core))
        return false;
    if (!is_in_state(report, TASK_READY))
        return core_wait_for(core, "the switch waits for the copy on %s", keepers_name(core));
    if (upgrade->in_place)
        return do_without_port(core, actions, TASK_FOLLOW) || (sides_are_ready(core) && begin_switch(core, actions));
    return sides_are_ready(core) && step_request(core, actions, UPGRADE_ADVANCES,
                                                 STR_FORMAT("%s compares both versions' data", keepers_name(core)));
}

static bool decide_comparing(struct core *core, struct actions *actions) {
    const TaskReport *report = keepers_report(core, TASK_COMPARE);
    if (is_in_state(report, TASK_BROKEN))
        return give_up_side(core, actions, report);
    if (task_has_failed(report))
        return call_off_for(core, actions, &report->findings[0]);
    return is_in_state(report, TASK_DONE) && may_stop_primary(core) && sides_are_ready(core) &&
           begin_switch(core, actions);
}

/* ---- the switch ---- */

/* By its last report, however old. */
static bool has_keeper_closed(const struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    const TaskReport *last = upgrade_report(upgrade, core_observation(core, upgrade->keeper.member), TASK_SWITCH);
    return is_in_state(last, TASK_CLOSED) || is_in_state(last, TASK_DONE);
}

/* During a switchover, commits wait even for a dead last standby. So the coordinator calls the switch off when every
 * standby is silent or has failed. */
static bool are_all_sides_lost(const struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    bool has_standbys = false;
    EACH_MEMBER(member, &core->topology) {
        if (member->id == upgrade->keeper.member || !switching_needs_side_of(core, member))
            continue;
        if (core_has_heard(core, member->id, HEARD_AGE_SELDOM) &&
            !task_has_failed(upgrade_report(upgrade, core_observation(core, member->id), TASK_FOLLOW)))
            return false;
        has_standbys = true;
    }
    return has_standbys;
}

static bool decide_switching(struct core *core, struct actions *actions) {
    const Upgrade *upgrade = &core->history.upgrade;
    const TaskReport *report = keepers_report(core, TASK_SWITCH);
    if (task_has_failed(report))
        return call_off_for(core, actions, &report->findings[0]);
    if (core->topology.epoch != upgrade->epoch)
        return call_off(core, actions, "the primary has failed during the switch");
    if (core->topology.intent.number != upgrade->turn)
        return call_off(core, actions, "the primary was not ready to stop in time");
    bool rechecks = switching_is_in_place(core) && is_in_state(report, TASK_RUNS);
    if (rechecks && phase_has_lasted(core, UNHEARD_WAIT) && are_all_sides_lost(core))
        return call_off(core, actions, "no standby can convert its copy any more");
    nsec limit = rechecks ? RECHECK_MAX : PREPARATION_MAX;
    if ((report == NULL || report->state == TASK_RUNS) && !has_keeper_closed(core) && phase_has_lasted(core, limit) &&
        core_primary_lacks_progress(core, core->upgrading.known_since, limit))
        return call_off(core, actions,
                        STR_FORMAT("%s was not ready within %u s: %s", keepers_name(core),
                                   (unsigned)(limit / NSEC_PER_SEC),
                                   report != NULL ? report->step : "it does not answer"));
    return false;
}

static bool has_released(const struct core *core, const Member *member) {
    return core_observation(core, member->id)->released_seal == core->topology.seal_index || planted(UNRELEASED);
}

static void propose_exchange(struct core *core, struct actions *actions, const TaskReport *report) {
    const Upgrade *upgrade = &core->history.upgrade;
    Command *command = core_propose(core, actions, PROPOSER_COORDINATOR, Command_exchange_tag);
    if (command == NULL)
        return;
    Exchange *exchange = &command->body.exchange;
    exchange->turn = upgrade->turn;
    exchange->seal_index = core->topology.seal_index;
    exchange->system_identifier = report->system_identifier;
    exchange->end = report->end;
    exchange->holders_count = report->holders_count;
    memcpy(exchange->holders, report->holders, sizeof exchange->holders);
    command_set_reason(command, "the cluster changes from PostgreSQL %u to %u: %s", upgrade_live_major(upgrade),
                       upgrade_side_major(upgrade),
                       upgrade->request.accepts_loss
                           ? "an operator accepted the loss of the commits that its data lacks"
                           : STR_FORMAT("the copy on %s has every commit", keepers_name(core)));
}

/* Another primary would waste the pause, and lack the keeper's unlogged rows and slots. The time counts from when this
 * member notices the silence, because it may have stalled itself. */
static bool awaits_silent_keeper(struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    bool is_silent = upgrade->phase == UPGRADE_SWITCHING && core->topology.sealed &&
                     core->topology.epoch == upgrade->epoch && !upgrade->request.accepts_loss &&
                     !core_has_heard(core, upgrade->keeper.member, HEARD_AGE) && has_keeper_closed(core);
    core_since(core, &core->upgrading.silent_since, is_silent);
    if (!is_silent ||
        core_has_lasted(core, core->upgrading.silent_since, upgrade->in_place ? SILENT_MAX : UNHEARD_WAIT))
        return false;
    return !core_wait_for(core, "writes are stopped for the switch, and %s does not answer", keepers_name(core));
}

bool phases_decide_sealed(struct core *core, struct actions *actions) {
    const Upgrade *upgrade = &core->history.upgrade;
    unsigned released, voters;
    if (awaits_silent_keeper(core))
        return true;
    if (!core->topology.sealed || !upgrade_has_side(upgrade))
        return false;
    const Member *keeper = topology_full_member(&core->topology, upgrade->keeper.member);
    bool can_switch = keeper != NULL && is_heard(core, keeper) && !upgrade_voters_are_changing(&core->topology);
    if (upgrade->phase != UPGRADE_SWITCHING && upgrade->request.takes_any)
        return !upgrade_voters_are_changing(&core->topology) && begin_switch_to_furthest(core, actions);
    if (upgrade->phase != UPGRADE_SWITCHING)
        return can_switch && upgrade->request.accepts_loss && is_request_due(core) && begin_switch(core, actions);
    const TaskReport *report = keepers_report(core, TASK_SWITCH);
    bool has_failed = task_has_failed(report) || core->topology.epoch != upgrade->epoch;
    if (upgrade_keeper_is_remote(&core->topology, upgrade))
        return call_off(core, actions, STR_FORMAT("%s is at another site now", keepers_name(core)));
    if (call_off_for_maintenance(core, actions, upgrade->keeper.member))
        return true;
    if (has_failed && upgrade->request.accepts_loss) /* no primary may ever open */
        return decide_switching(core, actions);
    if (!can_switch && upgrade->request.accepts_loss && phase_has_lasted(core, PREPARATION_MAX))
        return call_off(core, actions, STR_FORMAT("%s does not answer, or the voters change", keepers_name(core)));
    if (has_failed || !can_switch || (report == NULL && !upgrade->request.accepts_loss))
        return false;
    if (is_in_state(report, TASK_DONE) && votes_majority(core, has_released, &released, &voters))
        propose_exchange(core, actions, report);
    else
        core_wait_for(core, "writes are stopped for the switch to PostgreSQL %u: %s", upgrade_side_major(upgrade),
                      report != NULL && report->step[0] != '\0' ? report->step : "waiting for the members");
    return true;
}

/* ---- the end ---- */

/* A member that is away, or does not follow the primary, removes its side later. */
static bool decide_finishing(struct core *core, struct actions *actions) {
    const Upgrade *upgrade = &core->history.upgrade;
    if (!is_in_state(report_of(core, core->topology.primary.member, TASK_REMOVE), TASK_DONE))
        return false;
    EACH_MEMBER(member, &core->topology) {
        const TaskReport *report = report_of(core, member->id, TASK_REMOVE);
        const Observation *seen = core_observation(core, member->id);
        bool is_late = seen->applied_index < upgrade->turn && !phase_has_lasted(core, SILENT_MAX);
        if (upgrade_includes(member) && is_heard(core, member) && (is_late || is_in_state(report, TASK_RUNS)))
            return false;
    }
    return take_step(
        core, actions, UPGRADE_ADVANCES,
        STR_FORMAT("the upgrade has ended, and the cluster stays on PostgreSQL %u", upgrade_live_major(upgrade)));
}

bool phases_decide(struct core *core, struct actions *actions) {
    const Upgrade *upgrade = &core->history.upgrade;
    if (upgrade->phase == UPGRADE_NONE ||
        (upgrade->phase != UPGRADE_SWITCHING && !core_has_heard(core, core->topology.primary.member, HEARD_AGE)))
        return false;
    if (upgrade->phase == UPGRADE_SWITCHING)
        return decide_switching(core, actions);
    if (has_request_expired(core))
        return call_off(core, actions, "it was planned for a time, and has waited for 30 min");
    if (upgrade->request.accepts_loss && is_request_due(core))
        return may_stop_primary(core) &&
               (upgrade->request.takes_any ? begin_switch_to_furthest : begin_switch)(core, actions);
    if (upgrade->is_orphaned && upgrade_is_linked(upgrade))
        return take_step(
            core, actions, UPGRADE_REBUILDS,
            STR_FORMAT("the copy for %u begins again, because the primary has changed", upgrade_side_major(upgrade)));
    static bool (*const deciders[_UpgradePhase_ARRAYSIZE])(struct core * core, struct actions * actions) = {
        [UPGRADE_CHECKING] = decide_checking,   [UPGRADE_RESTARTING] = decide_restarting,
        [UPGRADE_BUILDING] = decide_building,   [UPGRADE_FOLLOWING] = decide_following,
        [UPGRADE_COMPARING] = decide_comparing, [UPGRADE_FINISHING] = decide_finishing,
    };
    return (unsigned)upgrade->phase < _UpgradePhase_ARRAYSIZE && deciders[upgrade->phase] != NULL &&
           deciders[upgrade->phase](core, actions);
}
