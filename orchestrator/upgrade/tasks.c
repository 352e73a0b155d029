#include "orchestrator/upgrade/tasks.h"

#include <stddef.h>
#include <string.h>

#include "model/planted.h"
#include "model/upgrade/upgrade.h"
#include "orchestrator/upgrade/switching.h"

#define RESULTS_STAY msec(10000)
#define AGAIN_FIRST  msec(1000)
#define AGAIN_MAX    msec(60000)

void tasks_see_turn(struct core *core) {
    core->upgrading.seen_turn = core->synced ? core->history.upgrade.turn : 0;
    core->upgrading.held_since = core->upgrading.stopped_at = 0;
    core->slots.is_news = true;
}

/* ---- which task ---- */

static bool is_open_primary(const struct core *core) {
    return core_is_primary(core) && core->topology.open && core->primary.relinquished_epoch != core->topology.epoch;
}

/* The live data directory is of use to the cluster, so the side is not all that this member has. */
static bool is_current(const struct core *core) {
    return is_open_primary(core) || planted(TIDY) ||
           (core->topology.open && core->claim.holds_data && core->standby.attached_epoch == core->topology.epoch);
}

static UpgradeTask find_keepers_task(const struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    if (upgrade->phase == UPGRADE_SWITCHING)
        return switching_is_given_up(core) || core->topology.epoch != upgrade->epoch ? TASK_NONE : TASK_SWITCH;
    if (upgrade->is_orphaned || !is_open_primary(core))
        return TASK_NONE;
    return upgrade->phase == UPGRADE_BUILDING    ? TASK_BUILD
           : upgrade->phase == UPGRADE_FOLLOWING ? TASK_FEED
                                                 : TASK_COMPARE;
}

static UpgradeTask find_task(const struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    if (!core->synced || !core->facts_known || core_is_witness(core) || core_must_exchange(core) ||
        (core->op.running && core->op.operation.kind == OP_EXCHANGE))
        return TASK_NONE;
    /* A side that an earlier cluster has left can be the last copy of its data. A staging copy makes its own sides. */
    if (upgrade->number == 0 && !core->topology.exchanged_by_restore)
        return TASK_NONE;
    if (upgrade->phase == UPGRADE_CHECKING)
        return TASK_CHECK;
    if (upgrade->phase == UPGRADE_NONE || upgrade->phase == UPGRADE_FINISHING)
        return is_current(core) && (upgrade->phase == UPGRADE_FINISHING || core->facts.has_side) ? TASK_REMOVE
                                                                                                 : TASK_NONE;
    if (upgrade->request.takes_any && upgrade->phase != UPGRADE_SWITCHING)
        return core->facts.side_mark == upgrade->copy ? TASK_SWITCH : TASK_NONE;
    if (upgrade_is_linked(upgrade) && upgrade->keeper.member == core->self)
        return find_keepers_task(core);
    bool keeper_runs = upgrade_is_linked(upgrade) && upgrade->phase != UPGRADE_BUILDING && !upgrade->is_orphaned;
    if (keeper_runs && !upgrade->request.accepts_loss &&
        switching_needs_side_of(core, topology_member(&core->topology, core->self)))
        return TASK_FOLLOW;
    return is_current(core) ? TASK_KEEP : TASK_NONE;
}

/* ---- its order ---- */

static void fill_members(const struct core *core, struct task_order *order) {
    const Topology *topology = &core->topology;
    const Member *keeper = topology_member(topology, core->history.upgrade.keeper.member);
    EACH_MEMBER(member, topology) {
        if (member->id == core->self || !upgrade_includes(member) || order->members_count == DATA_MEMBERS_MAX)
            continue;
        struct task_member *other = &order->members[order->members_count++];
        other->id = member->id;
        memcpy(other->name, member->name, sizeof other->name);
        memcpy(other->host, member->postgres_host, sizeof other->host);
        other->can_hold = upgrade_may_keep(topology, member);
        if (other->can_hold && !order->accepts_loss && switching_needs_side_of(core, member))
            order->needed = rule_newest(topology)->needed > 1 ? rule_newest(topology)->needed : 1;
    }
    if (keeper == NULL)
        return;
    memcpy(order->keeper.name, keeper->name, sizeof order->keeper.name);
    memcpy(order->keeper.host, keeper->postgres_host, sizeof order->keeper.host);
    order->keeper.port = core->history.upgrade.port;
    order->keeper.tls = core_observation(core, keeper->id)->tls;
}

static void fill_order(const struct core *core, UpgradeTask task, struct task_order *order) {
    const Upgrade *upgrade = &core->history.upgrade;
    const Member *self = topology_member(&core->topology, core->self);
    order->task = task;
    order->turn = upgrade_turn_of(upgrade, task);
    order->is_keeper = upgrade->keeper.member == core->self;
    /* A switch outlasts its epoch. After the end, only the files of a member that was away are left. */
    order->is_primary =
        task == TASK_SWITCH ? !upgrade->request.accepts_loss : upgrade->phase != UPGRADE_NONE && is_open_primary(core);
    order->stage = switching_stage(core);
    order->is_switched = upgrade->is_switched;
    order->is_short_of_room = task == TASK_FEED && core->facts.wal_is_short;
    order->checks_only = upgrade->checks_only;
    order->in_place = upgrade->in_place;
    order->accepts_loss = upgrade->request.accepts_loss;
    /* A member that is added again has a new id, so after the keeper's removal any member may have the old data. */
    order->keeps_side = order->is_keeper || !upgrade->in_place || !upgrade->is_switched || order->accepts_loss ||
                        topology_member(&core->topology, upgrade->keeper.member) == NULL;
    order->was_exchanged = upgrade->exchanged_copy != 0;
    if (upgrade->clones_standbys && !order->is_keeper && !order->was_exchanged)
        order->keeps_side = false; /* the clone needs the room of the unused copy */
    order->way = upgrade->way;
    order->live_major = upgrade_live_major(upgrade);
    order->side_major = upgrade_side_major(upgrade);
    order->copy = upgrade->copy;
    order->resume_lsn = upgrade->resume_lsn;
    order->data_id = self->data_id;
    fill_members(core, order);
    if (task == TASK_CHECK && !order->is_keeper && !switching_needs_side_of(core, self))
        order->needed = 0; /* this member will not use the side's port */
    order->subscribers_count = core->history.slots_count;
    memcpy(order->subscribers, core->history.slots, sizeof(Slot) * core->history.slots_count);
}

/* A side that is part of a switch stays. A task that has begun to give up goes on, although that frees space. The next
 * task gives up only if the disk was looked at after that. The old data is only stopped, which frees nothing, and a
 * new copy would replace it: there, the earlier look still counts. */
static bool must_give_up(const struct core *core, const struct task_order *order, bool is_retry) {
    const struct task_order *last = &core->upgrading.order;
    bool grows = order->task == TASK_BUILD || order->task == TASK_FEED || order->task == TASK_FOLLOW ||
                 order->task == TASK_COMPARE;
    if (!grows || core->history.upgrade.phase == UPGRADE_SWITCHING)
        return false;
    return core->facts.side_lacked_room_at > (order->is_switched ? 0 : core->upgrading.gave_up_at) ||
           (last->gives_up && last->task == order->task && last->turn == order->turn && !is_retry);
}

static void give_order(struct core *core, struct actions *actions, const struct task_order *order, bool is_new) {
    struct action *action = core_action(actions, ACTION_TASK);
    action->task.is_new = is_new;
    memcpy(&action->task.order, order, sizeof *order);
    memcpy(&core->upgrading.order, order, sizeof *order);
}

/* The last report stays, because operators read the results of the checks after their end. */
static void end_task(struct core *core, struct actions *actions) {
    if (core->upgrading.order.task == TASK_NONE)
        return;
    core->upgrading.again_at = 0;
    if (core->upgrading.report.state < TASK_DONE)
        memset(&core->upgrading.report, 0, sizeof core->upgrading.report);
    give_order(core, actions, &(struct task_order){0}, true);
}

/* The checks use the home for a moment, and the facts can still show it after their end. A removal that began at once
 * would replace their report before the operator has read it. */
static bool must_keep_results(struct core *core, struct actions *actions) {
    struct upgrading *upgrading = &core->upgrading;
    if (core->history.upgrade.phase != UPGRADE_NONE)
        return false;
    if (upgrading->order.task == TASK_CHECK) {
        end_task(core, actions);
        upgrading->again_at = core->now + RESULTS_STAY;
    }
    return upgrading->order.task == TASK_NONE && upgrading->again_at != 0 && !core_due(core, upgrading->again_at);
}

void tasks_step(struct core *core, struct actions *actions) {
    struct upgrading *upgrading = &core->upgrading;
    UpgradeTask task = find_task(core);
    if (upgrading->order.gives_up)
        upgrading->gave_up_at = core->now;
    if (must_keep_results(core, actions) || task == TASK_NONE) {
        end_task(core, actions);
        return;
    }
    struct task_order order;
    memset(&order, 0, sizeof order);
    fill_order(core, task, &order);
    bool is_retry = upgrading->again_at != 0 && core_due(core, upgrading->again_at);
    order.gives_up = must_give_up(core, &order, is_retry);
    bool is_other = memcmp(&order, &upgrading->order, offsetof(struct task_order, stage)) != 0;
    if (is_other) {
        memset(&upgrading->report, 0, sizeof upgrading->report);
        upgrading->report.task = task;
        upgrading->report.turn = order.turn;
        upgrading->failures = 0;
    }
    if (is_other || is_retry)
        upgrading->again_at = 0;
    if (is_other || is_retry || memcmp(&order, &upgrading->order, sizeof order) != 0)
        give_order(core, actions, &order, is_other || is_retry);
}

/* ---- its reports ---- */

/* The coordinator decides what follows the other failures. */
static bool is_tried_again(const struct task_order *order) {
    if (order->task == TASK_BUILD)
        return order->way != WAY_COPY;
    return order->task != TASK_CHECK && order->task != TASK_COMPARE && order->task != TASK_SWITCH;
}

void tasks_absorb(struct core *core, struct actions *actions, const TaskReport *report) {
    struct upgrading *upgrading = &core->upgrading;
    if (report->task != upgrading->order.task || report->turn != upgrading->order.turn ||
        (report->task == TASK_SWITCH && task_has_failed(&upgrading->report)))
        return;
    upgrading->report = *report;
    if (report->state == TASK_READY)
        upgrading->failures = 0;
    if (!task_has_failed(report))
        return;
    core_log(actions, true, "upgrade: %s failed: %s", upgrade_task_name(report->task), report->findings[0].text);
    nsec pause = AGAIN_FIRST << (upgrading->failures < 8 ? upgrading->failures++ : 8);
    bool is_rebuilt = report->state == TASK_BROKEN && upgrading->order.is_keeper;
    if (is_tried_again(&upgrading->order) && !is_rebuilt)
        upgrading->again_at = core->now + (pause < AGAIN_MAX ? pause : AGAIN_MAX);
}
