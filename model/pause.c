#include "model/pause.h"

#include <string.h>

#include "model/applying.h"
#include "model/jobs.h"
#include "model/operations/conflicts.h"
#include "model/planted.h"

/* ---- look-ups ---- */

uint64_t pause_term(const Pause *pause) { return pause->held != 0 ? pause->held : pause->number; }

uint32_t pause_left_ms(const Pause *pause) { return pause->left_ms != 0 ? pause->left_ms : pause->duration_s * 1000; }

bool pause_keeps_epoch(const Pause *pause) { return pause->number != 0 && !pause->leased; }

const PauseOrder *pause_order(const Pause *pause, uint32_t member) {
    for (unsigned i = 0; i < pause->orders_count; i++)
        if (pause->orders[i].member == member)
            return &pause->orders[i];
    return NULL;
}

/* ---- the late deadline ---- */

static bool primary_is_settled(const Topology *topology, const Command *command) {
    return command->epoch == topology->epoch && topology_is_settled(topology);
}

static enum applied begin(Topology *topology, const History *history, uint64_t index, const Command *command,
                          struct error *why) {
    if (!primary_is_settled(topology, command))
        return void_because(why, "there is no primary that accepts writes, or a change is in progress");
    const char *conflict = conflict_find(topology, history, LONG_PAUSE, AT_APPLY_LAST);
    if (conflict != NULL)
        return void_because(why, conflict);
    uint32_t duration_s = command->body.change_pause.duration_s;
    topology->pause =
        (Pause){.number = index, .duration_s = duration_s, .until_ms = command->wall_ms + (uint64_t)duration_s * 1000};
    jobs_remove_kind(topology, JOB_PAUSE);
    return APPLIED;
}

static enum applied hold_again(Topology *topology, uint64_t index, const Command *command, struct error *why) {
    Pause *pause = &topology->pause;
    if (!pause->leased || pause->ends || !primary_is_settled(topology, command))
        return void_because(why, "no restarted primary waits for the deadline of the pause");
    pause->leased = false;
    pause->held = index;
    pause->duration_s = command->body.change_pause.duration_s;
    pause->left_ms = 0;
    pause->latest_ms = 0;
    return APPLIED;
}

static enum applied note_time_left(Pause *pause, const Command *command, struct error *why) {
    uint32_t left_ms = command->body.change_pause.left_ms;
    if (left_ms == 0 || left_ms >= pause_left_ms(pause))
        return void_because(why, "less time is known to be left");
    pause->left_ms = left_ms;
    pause->latest_ms = command->wall_ms + left_ms + left_ms / 50;
    return APPLIED;
}

static enum applied end(Topology *topology, const Command *command) {
    memset(&topology->pause, 0, sizeof topology->pause);
    if (command->version >= PROTOCOL_OF_GRANTS)
        topology->pause_ended_ms = command->wall_ms;
    return APPLIED;
}

/* ---- orders ---- */

static void remove_order(Pause *pause, const PauseOrder *order) {
    pause->orders[order - pause->orders] = pause->orders[pause->orders_count - 1];
    memset(&pause->orders[--pause->orders_count], 0, sizeof *order);
}

/* A new order replaces the one that its member has not carried out yet. */
static enum applied give_order(Topology *topology, uint64_t index, const PauseOrder *order, struct error *why) {
    Pause *pause = &topology->pause;
    const Member *member = topology_member(topology, order->member);
    if (member == NULL || member->witness)
        return void_because(why, "there is no such member with a PostgreSQL");
    if (pause->ends)
        return void_because(why, "the pause is already ending");
    if (pause_order(pause, order->member) != NULL)
        remove_order(pause, pause_order(pause, order->member));
    if (pause->orders_count == sizeof pause->orders / sizeof *pause->orders)
        return void_because(why, "too many servers are being stopped or started; see \"ttorch status\"");
    pause->orders[pause->orders_count++] =
        (PauseOrder){.member = order->member, .starts = order->starts, .number = index};
    return APPLIED;
}

static enum applied end_order(Pause *pause, const PauseOrder *ended, struct error *why) {
    const PauseOrder *order = pause_order(pause, ended->member);
    if (order == NULL || order->number != ended->number)
        return void_because(why, "another request has replaced it");
    remove_order(pause, order);
    return APPLIED;
}

/* ---- all steps ---- */

/* Operators name the pause. Members name the deadline on which they have decided. */
static bool is_current(const Pause *pause, const ChangePause *change) {
    bool names_pause = change->step == PAUSE_ENDS || change->step == PAUSE_ORDER || change->step == PAUSE_ORDER_DONE;
    return pause->number != 0 && change->number == (names_pause ? pause->number : pause_term(pause));
}

enum applied pause_change(Topology *topology, const History *history, uint64_t index, const Command *command,
                          struct error *why) {
    const ChangePause *change = &command->body.change_pause;
    Pause *pause = &topology->pause;
    if (change->step > PAUSE_OVER && command->version < PROTOCOL_OF_GRANTS)
        return void_because(why, "a command of a later protocol");
    if (change->step == PAUSE_BEGINS)
        return begin(topology, history, index, command, why);
    if (!is_current(pause, change))
        return void_because(why, "the cluster is not paused");
    switch (change->step) {
    case PAUSE_ENDS:
        if (planted(ENDLESS))
            return end(topology, command);
        if (pause->ends)
            return void_because(why, "the pause is already ending");
        pause->ends = true;
        return APPLIED;
    case PAUSE_OVER:
    case PAUSE_ABANDONED:
        return end(topology, command);
    case PAUSE_LASTS:
        return note_time_left(pause, command, why);
    case PAUSE_ORDER:
        return give_order(topology, index, &change->order, why);
    case PAUSE_ORDER_DONE:
        return end_order(pause, &change->order, why);
    case PAUSE_YIELDS:
        pause->leased = true;
        return APPLIED;
    case PAUSE_HOLDS:
        return hold_again(topology, index, command, why);
    default:
        return void_because(why, "a step that this version does not know");
    }
}
