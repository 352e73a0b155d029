#include "model/apply/failover_list.h"

#include "base/str.h"
#include "model/upgrade/upgrade.h"

static const char *name_primary(const Topology *topology) {
    const Member *primary = topology_member(topology, topology->primary.member);
    return primary != NULL ? primary->name : "?";
}

void failover_list_begin(const Topology *topology, const struct applying *applying, const Seal *seal) {
    Failover *pending = &applying->history->pending_failover;
    bool is_planned =
        seal->cause == CAUSE_SWITCHOVER || topology->restoring != 0 || upgrade_has_just_exchanged(topology);
    if (pending->cause != CAUSE_UNKNOWN || seal->cause == CAUSE_UNKNOWN || is_planned)
        return;
    pending->wall_ms = applying->command->wall_ms;
    pending->duration_ms = seal->cause == CAUSE_HOST && !seal->quick ? topology->settings.lease_ms : 0;
    /* After a restart of the primary's host, in a pause and in a recovery, the outage has begun at an unknown time. */
    if (seal->unwritten || applying->command->which_body != Command_seal_tag)
        pending->duration_ms = DURATION_UNKNOWN;
    pending->cause = seal->cause;
    pending->has_every_commit = true;
    pending->stopped_cleanly = seal->stopped_cleanly;
    STR_SET(pending->from, "%s", name_primary(topology));
    STR_SET(pending->why, "%.*s", (int)sizeof pending->why - 1, applying->command->reason);
}

void failover_list_assign(const struct applying *applying) {
    const Assign *assign = &applying->command->body.assign;
    Failover *pending = &applying->history->pending_failover;
    if (pending->cause == CAUSE_UNKNOWN)
        return;
    if (assign->lost_bytes > pending->lost_bytes)
        pending->lost_bytes = assign->lost_bytes;
    pending->loss_unknown |= assign->loss_unknown;
    pending->has_every_commit &= assign->has_every_commit;
}

/* The steps come from one monotonic clock. They are missing if the coordinator has changed meanwhile. */
static uint64_t measure_since_seal_ms(const Open *open) {
    return open->steps_count > 0 ? open->steps[open->steps_count - 1].after_ms : DURATION_UNKNOWN;
}

void failover_list_open(const Topology *topology, const struct applying *applying) {
    History *history = applying->history;
    Failover *pending = &history->pending_failover;
    uint64_t duration_ms = pending->duration_ms + measure_since_seal_ms(&applying->command->body.open);
    pending->duration_ms = duration_ms < DURATION_UNKNOWN ? (uint32_t)duration_ms : DURATION_UNKNOWN;
    pending->index = applying->index;
    pending->wall_ms = applying->command->wall_ms;
    pending->epoch = topology->epoch;
    STR_SET(pending->to, "%s", name_primary(topology));
    bool is_restart = pending->stopped_cleanly && pending->has_every_commit && strcmp(pending->from, pending->to) == 0;
    if (pending->cause != CAUSE_UNKNOWN && !is_restart) {
        if (history->failovers_count == sizeof history->failovers / sizeof *pending)
            list_remove(history->failovers, &history->failovers_count, history->failovers, sizeof *pending);
        memcpy(&history->failovers[history->failovers_count++], pending, sizeof *pending);
    }
    memset(pending, 0, sizeof *pending);
}
