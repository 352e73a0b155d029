#include "daemon/api/causes/wal_flow.h"

#include <sys/param.h>

#include "base/str.h"
#include "daemon/api/causes/report.h"
#include "model/forecast.h"
#include "model/sites.h"

#define SAMPLE_GAP    msec(900)
#define SAMPLES       20
#define SLOW_BEGINS   10 /* of those samples */
#define SLOW_LASTS    3
#define VERDICT_NEEDS 4
#define WRITE_AGE_S   3 /* an idle primary can keep the time of its last durable write for hours */

static const struct condition_kind slow_commits = {"slow_commits", SEVERITY_WARNING, PERIOD_ALERT_HEALING};
static const struct condition_kind kinds[WAL_DELAYS] = {
    [WAL_DELAY_DISK] = {"slow_disk", SEVERITY_WARNING, PERIOD_ALERT_HEALING},
    [WAL_DELAY_STOPPED] = {"receiver_stopped", SEVERITY_WARNING, PERIOD_ALERT_HEALING},
    [WAL_DELAY_NETWORK] = {"slow_network", SEVERITY_WARNING, PERIOD_ALERT_HEALING},
};

/* ---- measuring ---- */

/* Returns how many of the samples are true now. */
static int add_sample(uint32_t *samples, bool value) {
    *samples = (*samples << 1 | value) & ((1u << SAMPLES) - 1);
    return __builtin_popcount(*samples);
}

/* A receiver also sleeps between its slow writes, so the disk comes first among the verdicts. */
static void judge_stage(struct wal_stage *stage, bool is_late, enum wal_delay delay) {
    int counts[WAL_DELAYS], late = 0;
    for (enum wal_delay each = 0; each < WAL_DELAYS; each++) {
        counts[each] = add_sample(&stage->samples[each], is_late && each == delay);
        late += counts[each];
    }
    if (counts[stage->verdict] == 0)
        stage->verdict = WAL_DELAY_UNKNOWN;
    for (enum wal_delay each = WAL_DELAY_DISK; each < WAL_DELAYS; each++)
        if (counts[each] >= VERDICT_NEEDS && 3 * counts[each] >= late) {
            stage->verdict = each;
            return;
        }
}

/* The network is blamed only for WAL that was sent, while the receiver has nothing to do. */
static void sample_standby(struct wal_flow *flow, const struct view *view, const Member *member, unsigned slow_ms) {
    struct wal_stage *stage = &flow->stages[member_place(member->id)];
    const Observation *seen = view_observation(view, member->id);
    const Sender *sender = view_sender(view, member);
    if (seen == NULL || (seen->server != SERVER_STANDBY && seen->server != SERVER_HUNG)) {
        *stage = (struct wal_stage){0};
        return;
    }
    uint64_t flushed = MAX(seen->receive_lsn, sender != NULL ? sender->flush_lsn : 0);
    bool confirms_late = sender != NULL && sender->flush_lag_ms > slow_ms;
    bool is_on_its_way = confirms_late || (sender != NULL && sender->sent_lsn > flushed);
    enum wal_delay delay = WAL_DELAY_UNKNOWN;
    if (seen->wal_waits.receiver == RECEIVER_STOPPED)
        delay = WAL_DELAY_STOPPED;
    else if (seen->wal_waits.disk_percent >= SLOW_DISK_PERCENT)
        delay = WAL_DELAY_DISK;
    else if (seen->wal_waits.receiver == RECEIVER_IDLE && is_on_its_way)
        delay = WAL_DELAY_NETWORK;
    judge_stage(stage, confirms_late || flushed < flow->earlier_lsn[1], delay);
}

static bool confirms_commits(const Sender *sender) { return STR_IS_ONE_OF(sender->sync_state, "quorum", "sync"); }

/* A commit waits for the fastest `needed` standbys. Returns 0 with too few: that is no matter of speed. */
static uint32_t measure_confirmation_ms(const Observation *primary, unsigned needed) {
    const Sender *end = primary->senders + primary->senders_count;
    uint32_t least_ms = UINT32_MAX;
    for (const Sender *sender = primary->senders; sender < end && needed > 0; sender++) {
        unsigned as_fast = 0;
        for (const Sender *other = primary->senders; other < end; other++)
            as_fast += confirms_commits(other) && other->flush_lag_ms <= sender->flush_lag_ms;
        if (as_fast >= needed)
            least_ms = MIN(least_ms, sender->flush_lag_ms);
    }
    return least_ms == UINT32_MAX ? 0 : MAX(least_ms, primary->commits_wait_ms);
}

static void sample_primary(struct wal_flow *flow, const Observation *seen, const Rule *rule, unsigned slow_ms) {
    flow->write_age_s = seen->write_us == flow->write_us ? flow->write_age_s + 1 : 0;
    flow->write_us = seen->write_us;
    uint32_t write_ms = MAX(seen->wal_waits.write_ms, flow->write_age_s < WRITE_AGE_S ? seen->write_us / 1000 : 0);
    uint32_t commit_ms = write_ms + measure_confirmation_ms(seen, rule != NULL ? rule->needed : 0);
    judge_stage(&flow->stages[member_place(seen->member)], write_ms > slow_ms / 2,
                seen->wal_waits.disk_percent >= SLOW_DISK_PERCENT ? WAL_DELAY_DISK : WAL_DELAY_UNKNOWN);
    int count = add_sample(&flow->slow_samples, commit_ms > slow_ms);
    flow->are_commits_slow = count >= (flow->are_commits_slow ? SLOW_LASTS : SLOW_BEGINS);
    if (commit_ms > slow_ms)
        flow->commit_ms = commit_ms;
    flow->earlier_lsn[1] = flow->earlier_lsn[0];
    flow->earlier_lsn[0] = seen->position.lsn;
}

void wal_flow_sample(struct wal_flow *flow, const struct view *view, const struct config *config) {
    const Topology *topology = view->topology;
    const Member *primary = view_open_primary(view);
    const Observation *seen = primary != NULL ? view_observation(view, primary->id) : NULL;
    unsigned slow_ms = config->publish.health.response_critical_ms;
    if (flow->epoch != topology->epoch || view->now > flow->sampled_at + SAMPLES * SAMPLE_GAP)
        *flow = (struct wal_flow){.epoch = topology->epoch};
    if (seen == NULL || seen->server != SERVER_PRIMARY || view->now < flow->sampled_at + SAMPLE_GAP)
        return;
    flow->sampled_at = view->now;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        if (member != primary)
            sample_standby(flow, view, member, slow_ms);
    sample_primary(flow, seen, rule_newest(topology), slow_ms);
}

/* ---- reporting ---- */

static bool has_faster_successor(const struct view *view) {
    struct forecast forecast;
    return forecast_failover(view, &forecast) && forecast.by != NULL &&
           view->wal_flow->stages[member_place(forecast.by->id)].verdict == WAL_DELAY_UNKNOWN;
}

static const struct alert *report_delay(struct conditions *found, const struct view *view, const Member *member,
                                        enum wal_delay delay) {
    const Member *upstream = view_relay(view, member) != NULL ? view_relay(view, member) : view_primary(view);
    const char *name = member->name;
    if (delay == WAL_DELAY_DISK)
        return condition_add(found, &kinds[delay], name,
                             member == view_primary(view) && has_faster_successor(view)
                                 ? "ttorch switchover"
                                 : "iostat -x 1 5 # then relieve or replace that disk",
                             "the disk of %s is slow to write WAL", name);
    if (delay == WAL_DELAY_STOPPED)
        return condition_add(found, &kinds[delay], name, STR_FORMAT("ttorch restart %s", name),
                             "a signal has stopped the WAL receiver of %s", name);
    return condition_add(found, &kinds[delay], name,
                         STR_FORMAT("ping -c 5 -M do -s 1452 %s # if only smaller packets pass, correct the MTU",
                                    upstream->postgres_host),
                         "the network from %s to %s delays or loses packets: WAL was sent, and %s waits for it",
                         upstream->name, name, name);
}

void wal_flow_report(struct conditions *found, const struct view *view) {
    const struct wal_flow *flow = view->wal_flow;
    const Topology *topology = view->topology;
    const Member *primary = view_open_primary(view);
    const struct alert *cause = NULL;
    if (flow == NULL || primary == NULL || flow->epoch != topology->epoch)
        return;
    bool lacks_confirmation = view_is_degraded(view) || condition_get(found, "commits_wait", primary->name) != NULL;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        enum wal_delay delay = flow->stages[member_place(member->id)].verdict;
        bool holds_commits = !member->observer && !member_is_remote(topology, member) &&
                             (flow->are_commits_slow || (lacks_confirmation && member != primary));
        bool is_behind = condition_get(found, "lag", member->name) != NULL ||
                         condition_get(found, "not_streaming", member->name) != NULL;
        if (delay == WAL_DELAY_UNKNOWN || !(holds_commits || is_behind))
            continue;
        const struct alert *row = report_delay(found, view, member, delay);
        if (holds_commits && (cause == NULL || member == primary))
            cause = row;
    }
    if (!flow->are_commits_slow)
        return;
    struct alert *row = condition_add(
        found, &slow_commits, primary->name, cause != NULL ? cause->remedy : "vmstat 1 5 # also on the standbys",
        "commits on %s are slow, and take %.1f s", primary->name, flow->commit_ms / 1000.0);
    condition_add_why(row, cause != NULL ? cause->text : "the cause is not known");
    if (cause != NULL)
        memmove(row->cause, cause->member, sizeof row->cause);
}
