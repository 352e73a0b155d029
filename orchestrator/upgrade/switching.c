#include "orchestrator/upgrade/switching.h"

#include "base/str.h"
#include "model/planted.h"
#include "model/upgrade/upgrade.h"
#include "orchestrator/state/drain.h"

#define PROOF_DEADLINE msec(15000) /* from the last progress of the stop; pg_upgrade has no limit */
#define SLOW_STOP_MS   230000      /* which makes 4 min with the usual limit */
#define EXCHANGE_WAIT  msec(1000)  /* from the seal; then a standby prepares for a failover */

static bool is_switching(const struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    return upgrade->phase == UPGRADE_SWITCHING && upgrade->epoch == core->topology.epoch;
}

static bool is_lossy(const struct core *core) { return core->history.upgrade.request.accepts_loss; }

static bool is_keeper(const struct core *core) { return core->history.upgrade.keeper.member == core->self; }

/* The side gets its last changes by logical replication. */
static bool is_logical(const struct core *core) { return !core->history.upgrade.in_place && !is_lossy(core); }

bool switching_needs_side_of(const struct core *core, const Member *member) {
    const Topology *topology = &core->topology;
    if (!core->history.upgrade.in_place)
        return true;
    for (const Member *each = topology->members; each < topology->members + topology->members_count; each++)
        if (each->id != core->self && member_is_full(each) && core_has_heard(core, each->id, HEARD_AGE_SELDOM) &&
            !core_observation(core, each->id)->tells_progress)
            return false;
    return !core->history.upgrade.clones_standbys && upgrade_may_keep(topology, member);
}

static TaskState keepers_state(const struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    const TaskReport *report =
        is_keeper(core) ? &core->upgrading.report : &core_observation(core, upgrade->keeper.member)->task;
    return report->task == TASK_SWITCH && report->turn == upgrade->turn ? report->state : TASK_RUNS;
}

bool switching_is_given_up(const struct core *core) { return is_switching(core) && keepers_state(core) >= TASK_FAILED; }

bool switching_may_drain(const struct core *core) {
    return !is_switching(core) || keepers_state(core) >= (is_lossy(core) ? TASK_DONE : TASK_READY);
}

struct next_op switching_op_to_stop(const struct core *core) {
    if (!is_switching(core) || is_lossy(core) || keepers_state(core) >= TASK_CLOSED)
        return next_op(OP_STOP, "switchover");
    return core->facts.hidden ? no_op() : next_op(OP_HIDE, "the other version gets the last commits");
}

bool switching_is_in_place(const struct core *core) {
    return is_switching(core) && core->history.upgrade.in_place && !is_lossy(core);
}

/* PostgreSQL writes unlogged tables only at its shutdown checkpoint, and empties them after a kill. So ttorchd waits
 * longer for the stop if there are such tables. pg_upgrade always needs a clean stop. */
uint32_t switching_more_stop_ms(const struct core *core) {
    if (!is_switching(core) || is_lossy(core))
        return 0;
    bool has_unlogged = core_observation(core, core->history.upgrade.keeper.member)->unlogged[0] != '\0';
    return core->history.upgrade.in_place || has_unlogged ? SLOW_STOP_MS : 0;
}

void switching_begins(struct core *core) {
    enum operation_kind kind = core->op.operation.kind;
    struct upgrading *upgrading = &core->upgrading;
    if (!is_switching(core) || !core_is_primary(core))
        return;
    if ((kind == OP_PAUSE || kind == OP_HIDE) && upgrading->held_since == 0)
        upgrading->held_since = core->now;
    if (kind == OP_STOP && keepers_state(core) == TASK_CLOSED)
        upgrading->stopped_at = core->now;
}

static bool has_ended(const struct core *core) { return core->facts.finished || core->facts.server == SERVER_DOWN; }

bool switching_keeps_down(const struct core *core) {
    return is_switching(core) && is_keeper(core) && !is_lossy(core) && core->facts.server == SERVER_DOWN &&
           !switching_is_given_up(core);
}

bool switching_expects_exchange(struct core *core) {
    return core->upgrading.sealed_since != 0 && is_logical(core) && !is_keeper(core) &&
           (keepers_state(core) == TASK_CLOSED || keepers_state(core) == TASK_DONE) &&
           !core_has_lasted(core, core->upgrading.sealed_since, EXCHANGE_WAIT);
}

enum task_stage switching_stage(const struct core *core) {
    if (!is_switching(core))
        return core->history.upgrade.phase == UPGRADE_COMPARING ? STAGE_SOON : STAGE_NONE;
    if (!is_keeper(core))
        return keepers_state(core) == TASK_CLOSED || keepers_state(core) == TASK_DONE ? STAGE_STOPPED : STAGE_SOON;
    if (core->upgrading.stopped_at != 0 && has_ended(core))
        return STAGE_STOPPED;
    bool is_hiding = core->op.running && core->op.operation.kind == OP_HIDE;
    bool is_hidden = core->upgrading.held_since != 0 && core->facts.hidden && !is_hiding;
    return is_hidden || core->upgrading.stopped_at != 0 ? STAGE_HIDDEN : STAGE_SOON;
}

/* Returns NULL while the switch can succeed. `buffer` has REASON_MAX_LENGTH + 1 bytes. */
static const char *find_obstacle(struct core *core, char *buffer) {
    const Upgrade *upgrade = &core->history.upgrade;
    const struct upgrading *upgrading = &core->upgrading;
    if (upgrading->seen_turn != upgrade->turn && !planted(RESUMED))
        return "ttorchd has restarted during the switch";
    if (core->handover.stopping)
        return "ttorchd is stopping";
    if (core->topology.sealed && upgrade_voters_are_changing(&core->topology))
        return "the voters were being changed when the primary stopped";
    if (!core->topology.sealed && upgrading->stopped_at == 0 && core_observation(core, core->self)->room == ROOM_NONE)
        return "the disk of the member with the copy is full"; /* it would not be chosen afterwards */
    if (is_lossy(core) || keepers_state(core) == TASK_DONE)
        return NULL;
    if (core->facts.server == SERVER_STANDBY)
        return "PostgreSQL was started again during the switch";
    nsec worked_at = core->facts.progress_at > upgrading->stopped_at ? core->facts.progress_at : upgrading->stopped_at;
    nsec stop_deadline = worked_at + PROOF_DEADLINE + msec(switching_more_stop_ms(core));
    if (upgrading->stopped_at != 0)
        return !upgrade->in_place && core_due(core, stop_deadline) ? "PostgreSQL did not stop in time" : NULL;
    if (!core->topology.open || core->primary.relinquished_epoch == core->topology.epoch ||
        core->facts.server == SERVER_DOWN)
        return "the primary has failed during the switch";
    if (core->topology.intent.number != upgrade->turn)
        return "the primary was not ready to stop in time";
    if (core->op.failed_kind == OP_HIDE && core->op.failing_since >= upgrading->held_since &&
        upgrading->held_since != 0)
        return core->op.trouble;
    if (upgrade->in_place || !core_has_lasted(core, upgrading->held_since, msec(upgrade->request.within_ms)))
        return NULL;
    return str_print(buffer, REASON_MAX_LENGTH + 1, "it took longer than --within (%u ms), at this step: %s",
                     upgrade->request.within_ms,
                     core->facts.hidden && upgrading->report.step[0] != '\0' ? upgrading->report.step
                                                                             : "waiting for open transactions");
}

void switching_judge(struct core *core, struct actions *actions) {
    TaskReport *report = &core->upgrading.report;
    char buffer[REASON_MAX_LENGTH + 1];
    core_since(core, &core->upgrading.sealed_since, is_switching(core) && core->topology.sealed);
    if (!is_switching(core) || !is_keeper(core) || switching_is_given_up(core))
        return;
    if (drain_is_announced(core) && core->upgrading.held_since == 0)
        core->upgrading.held_since = core->now;
    const char *obstacle = find_obstacle(core, buffer);
    if (obstacle == NULL)
        return;
    core_log(actions, true, "upgrade: the switch is called off: %s", obstacle);
    memset(report, 0, sizeof *report);
    report->task = TASK_SWITCH;
    report->turn = core->history.upgrade.turn;
    report->state = TASK_FAILED;
    report->findings_count = 1;
    STR_SET(report->findings[0].text, "%s", obstacle);
}

enum drain_phase switching_drain_phase(struct core *core, enum drain_phase phase) {
    if (!is_switching(core) || !is_logical(core) || is_keeper(core) || core->facts.server != SERVER_STANDBY ||
        keepers_state(core) < TASK_READY || switching_is_given_up(core))
        return phase;
    uint32_t keeper = core->history.upgrade.keeper.member;
    if (!core_has_heard(core, keeper, HEARD_AGE_SELDOM) || !core_observation(core, keeper)->draining)
        return phase;
    return drain_find_phase(core, core->now); /* the primary does not wait for us */
}
