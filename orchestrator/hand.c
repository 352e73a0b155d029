#include "orchestrator/hand.h"

#include "base/str.h"
#include "model/pause.h"
#include "model/planted.h"
#include "orchestrator/delay/replica.h"
#include "orchestrator/pause.h"
#include "orchestrator/state/drain.h"

static const PauseOrder *own_order(const struct core *core) {
    return core->self != 0 ? pause_order(&core->topology.pause, core->self) : NULL;
}

/* The order that this member still works on; NULL if there is none. */
static const PauseOrder *open_order(const struct core *core) {
    const PauseOrder *order = own_order(core);
    return order != NULL && order->number == core->hand.order && !core->hand.ended ? order : NULL;
}

bool hand_stops(const struct core *core) { return open_order(core) != NULL && !open_order(core)->starts; }

/* ---- what may begin ---- */

bool hand_allows(const struct core *core, enum operation_kind kind) {
    bool is_leased_primary = core_is_primary(core) && core->topology.pause.leased;
    bool starts = open_order(core) != NULL && open_order(core)->starts && (!core_is_primary(core) || is_leased_primary);
    if (!core_is_paused(core) || planted(UNPAUSED))
        return true;
    if ((kind == OP_STOP || kind == OP_TRIM || kind == OP_START) && delay_restarts_for_operator(core))
        return true;
    switch (kind) {
    case OP_NONE:
    case OP_RULE:
    case OP_ADMIT:
    case OP_LABEL:
    case OP_DETACH:
    case OP_FOLLOW:
    case OP_COMPARE:
    case OP_VERIFY:
    case OP_DELAY:
        return true;
    case OP_START:
    case OP_TRIM:
    case OP_RECOVER:
        return starts;
    case OP_KILL:
        return starts || is_leased_primary;
    case OP_FETCH:
    case OP_PROMOTE:
        return is_leased_primary;
    default:
        return false;
    }
}

/* The primary's member stops such a server before the pause is over: somebody may have promoted it, and it has no
 * guard. The wall clock tells only whether a daemon that was not running has missed the pause. */
static bool must_take_back(struct core *core) {
    if (core->facts.hand != HAND_SERVER)
        return false;
    if (core_is_paused(core))
        return open_order(core) != NULL || (core_is_primary(core) && pause_is_ending(core));
    return !planted(LEFTOVER) && (core->hand.was_paused || core->facts.hand_started_ms < core->topology.pause_ended_ms);
}

/* ---- the end of an order ---- */

static bool facts_are_newer_than_order(const struct core *core) {
    return core->facts.guard && !core->op.running && !core_facts_are_old(core) &&
           core->facts.seen_at > core->hand.known_since;
}

static bool operation_has_failed(const struct core *core) {
    enum operation_kind kind = core->op.operation.kind;
    return core->op.began_at >= core->hand.known_since && core->op.failed_kind == kind &&
           (kind == OP_START || kind == OP_STOP || kind == OP_TAKE_BACK);
}

/* Why PostgreSQL cannot start during the pause; NULL if it can. */
static const char *start_obstacle(const struct core *core, enum operation_kind usual) {
    const struct facts *facts = &core->facts;
    if (facts->server == SERVER_HUNG)
        return "PostgreSQL runs, but does not answer";
    if (facts->server != SERVER_DOWN || facts->hand == HAND_SERVER)
        return NULL;
    if (facts->data == DATA_REFUSED)
        return facts->refused;
    bool is_usable = facts->data == DATA_COMPLETE && !core_data_is_foreign(core);
    return !is_usable || !(hand_allows(core, usual) || usual == OP_START || usual == OP_RECOVER)
               ? "its data directory needs a repair, which begins after \"ttorch resume\""
               : NULL;
}

static bool is_carried_out(const struct core *core, const PauseOrder *order) {
    if (!order->starts)
        return core->facts.server == SERVER_DOWN && core->facts.hand != HAND_SERVER;
    if (!core_is_primary(core))
        return core->facts.server == SERVER_STANDBY;
    return core_running_epoch(core) == core->topology.epoch && !core->topology.pause.leased;
}

static void judge_order(struct core *core, enum operation_kind usual) {
    const PauseOrder *order = own_order(core);
    if (!core_is_paused(core))
        core->hand.failure[0] = '\0';
    if (order != NULL && order->number != core->hand.order)
        core->hand = (struct hand){
            .order = order->number, .stops = !order->starts, .known_since = core->now, .was_paused = true};
    if (order == NULL || open_order(core) == NULL || !facts_are_newer_than_order(core))
        return;
    const char *failure = is_carried_out(core, order)  ? ""
                          : operation_has_failed(core) ? core->op.trouble
                          : order->starts              ? start_obstacle(core, usual)
                                                       : NULL;
    core->hand.ended = failure != NULL;
    STR_SET(core->hand.failure, "%s", failure != NULL ? failure : "");
}

struct next_op hand_next_op(struct core *core, struct next_op usual) {
    ServerState server = core->facts.server;
    if (core->synced && core->facts.guard) {
        judge_order(core, usual.kind);
        core->hand.was_paused = core_is_paused(core) || (core->hand.was_paused && core->facts.hand != HAND_NONE);
        if (must_take_back(core))
            return next_op(OP_TAKE_BACK, "stopping the PostgreSQL that was started by hand");
        if (hand_stops(core))
            return server == SERVER_DOWN || server == SERVER_STOPPING
                       ? no_op()
                       : drain_then_stop(core, NSEC_NEVER, "an operator asked for it");
    }
    if (core_is_paused(core) && core->facts.hand != HAND_NONE)
        return no_op();
    return hand_allows(core, usual.drain != DRAIN_NONE ? OP_STOP : usual.kind) ? usual : no_op();
}

/* ---- proposals ---- */

static void propose_end_of_order(struct core *core, struct actions *actions, const PauseOrder *order) {
    Command *command = core_propose(core, actions, PROPOSER_MEMBER, Command_change_pause_tag);
    if (command == NULL)
        return;
    command->body.change_pause =
        (ChangePause){.step = PAUSE_ORDER_DONE, .number = core->topology.pause.number, .order = *order};
    if (core->hand.failure[0] != '\0')
        command_set_reason(command, "%s could not %s PostgreSQL: %.125s", core->config.name,
                           order->starts ? "start" : "stop", core->hand.failure);
    else
        command_set_reason(command, "%s has %s PostgreSQL", core->config.name, order->starts ? "started" : "stopped");
}

/* PostgreSQL is promoted once in an epoch. So a server that is down never writes under the late deadline again. */
static bool may_yield(const struct core *core) {
    bool is_down = core->facts.server == SERVER_DOWN && core->facts.hand == HAND_NONE;
    return core_is_primary(core) && !core->topology.pause.leased &&
           (planted(YIELDS) || (facts_are_newer_than_order(core) && is_down && core->facts.data == DATA_COMPLETE));
}

void hand_propose(struct core *core, struct actions *actions) {
    const PauseOrder *order = own_order(core);
    if (order == NULL || order->number != core->hand.order)
        return;
    if (core->hand.ended) {
        propose_end_of_order(core, actions, order);
        return;
    }
    Command *command = order->starts && may_yield(core)
                           ? core_propose(core, actions, PROPOSER_MEMBER, Command_change_pause_tag)
                           : NULL;
    if (command == NULL)
        return;
    command->body.change_pause = (ChangePause){.step = PAUSE_YIELDS, .number = pause_term(&core->topology.pause)};
    command_set_reason(command, "%s starts again as the primary, in a new epoch", core->config.name);
}

/* ---- for operators ---- */

void hand_observe(const struct core *core, Observation *own) {
    const struct facts *facts = &core->facts;
    struct problems problems = {.count = own->problems_count};
    char remedy[sizeof facts->hand_command];
    own->hand = facts->hand;
    bool serves = facts->server == SERVER_PRIMARY || facts->server == SERVER_STANDBY;
    if (core_is_paused(core) && !serves && core->hand.failure[0] != '\0' && facts->hand == HAND_NONE)
        STR_SET(own->trouble, "%s", core->hand.failure);
    if (facts->hand != HAND_SERVER)
        return;
    memcpy(remedy, facts->hand_command, sizeof remedy);
    if (core_is_paused(core) && core->topology.protocol >= PROTOCOL_OF_GRANTS) {
        STR_SET(remedy, "ttorch start %s", core->config.name);
        STR_SET(own->trouble, "ttorch does not use this server; to restart it under ttorch: %s", remedy);
    }
    memcpy(problems.list, own->problems, sizeof(Problem) * problems.count);
    problem_add(&problems, "started_by_hand", core_is_paused(core) ? PROBLEM_WARNING : PROBLEM_NO_TAKEOVER, remedy,
                "PostgreSQL was started by hand, so ttorch does not use it");
    own->problems_count = (pb_size_t)problems.count;
    memcpy(own->problems, problems.list, sizeof(Problem) * problems.count);
}
