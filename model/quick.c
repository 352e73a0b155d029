#include "model/quick.h"

#include "base/str.h"
#include "model/jobs.h"
#include "model/planted.h"

/* Wherever a failover need not cover a rule, or no standby confirms commits, only the lease stops the old primary.
 * That includes an overridden rule, a restore and `ttorch recover`, each of which leaves a rule without standbys. */
const char *quick_find_ban(const Topology *topology) {
    if (topology->protocol < PROTOCOL_OF_GRANTS)
        return "a member still runs an older ttorchd";
    if (topology_is_paused(topology))
        return "the cluster is paused";
    if (topology->restart_grant != 0) /* the primary may run for longer than a lease */
        return "ttorchd restarts on the primary's host, which extends the lease";
    if (topology->intent.kind == INTENT_RELEASE)
        return "the cluster is released";
    if (topology->intent.kind == INTENT_FAILOVER && !planted(ACCEPTED))
        return "an operator has accepted a loss";
    if (topology->settings.durability == DURABILITY_ASYNC && !planted(UNPROTECTED))
        return "durability is async";
    for (unsigned i = 0; i < topology->rules_count; i++) {
        if (topology->rules[i].epoch != topology->epoch)
            return "the primary has not accepted clients yet";
        if (topology->rules[i].needed == 0 && !planted(UNPROTECTED))
            return "no standby has to confirm commits";
    }
    return NULL;
}

bool quick_is_allowed(const Topology *topology) {
    return quick_is_enabled(topology) && quick_find_ban(topology) == NULL;
}

bool quick_has_ended(const History *history, uint32_t epoch) {
    for (unsigned i = history->entries_count; i-- > 0;)
        if (history->entries[i].kind == HISTORY_SEALED && history->entries[i].epoch == epoch)
            return history->entries[i].quick;
    return false;
}

bool quick_is_answered(const Observation *seen, uint32_t member) {
    for (unsigned i = 0; i < seen->knocks_answered_count; i++)
        if (seen->knocks_answered[i] == member)
            return true;
    return false;
}

bool quick_name_unanswered(const Topology *topology, const Observation *seen,
                           char ret_text[static REASON_MAX_LENGTH + 1]) {
    const Member *from = topology_member(topology, seen->member);
    for (unsigned i = 0; from != NULL && i < seen->knocks_unanswered_count; i++) {
        const Member *to = topology_member(topology, seen->knocks_unanswered[i]);
        const Peer *peer = topology_peer(topology, seen->knocks_unanswered[i]);
        if (to == NULL || peer == NULL)
            continue;
        str_print(ret_text, REASON_MAX_LENGTH + 1,
                  "the host of %s does not answer %s within %d ms: it is too far away, or a firewall drops new "
                  "connections to port %u",
                  to->name, from->name, KNOCK_ROUND_MS, (uint16_t)peer->peer_port);
        return true;
    }
    return false;
}

enum applied quick_apply_false_alarm(Topology *topology, const struct applying *applying, struct error *why) {
    const FalseAlarm *alarm = &applying->command->body.false_alarm;
    FalseAlarms *alarms = &applying->history->false_alarms;
    if (alarm->counted != quick_count_false_alarms(applying->history))
        return void_because(why, "it has been counted already");
    alarms->caused += alarm->has_replaced;
    alarms->avoided += !alarm->has_replaced;
    alarms->last_ms = applying->command->wall_ms;
    if (alarm->silence_ms > alarms->longest_ms)
        alarms->longest_ms = alarm->silence_ms;
    remember(applying, HISTORY_NOTE, topology->epoch, alarm->member);
    return APPLIED;
}
