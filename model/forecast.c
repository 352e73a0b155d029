#include "model/forecast.h"

#include <stdio.h>

#include "base/str.h"
#include "model/jobs.h"
#include "model/quick.h"
#include "model/sites.h"
#include "model/successor.h"

#define FAILOVER_MS  300  /* from the end of the lease until writes go on, with nothing to replay and a fast disk */
#define QUICK_MS     500  /* from a power cut until writes go on, with `failover: quick` */
#define QUICK_AGE_MS 1000 /* an older observation is no reason to end a lease early, however long that is */

__attribute__((format(printf, 2, 3))) static bool nobody(struct forecast *forecast, const char *format, ...) {
    STR_FORMAT_ARGUMENTS(forecast->why, sizeof forecast->why, format);
    forecast->by = NULL;
    forecast->may_be_quick = false;
    return true;
}

static bool votes_suffice(const struct view *view, const Member *primary) {
    unsigned heard = 0;
    EACH_MEMBER(member, view->topology)
        heard +=
            member != primary && topology_votes(view->topology, member) && view_observation(view, member->id) != NULL;
    return heard > topology_voters(view->topology) / 2;
}

/* How many standbys of the rule would report their position, by the observations that `look_up` returns. */
static unsigned count_reports(const struct view *view, const Rule *rule,
                              const Observation *(*look_up)(const struct view *, uint32_t)) {
    unsigned reports = 0;
    for (unsigned i = 0; i < rule->standbys_count; i++) {
        const Observation *seen = look_up(view, rule->standbys[i].member);
        reports += seen != NULL && seen->server == SERVER_STANDBY && seen->data == DATA_COMPLETE &&
                   seen->data_id == rule->standbys[i].data_id &&
                   problem_against_failover(seen->problems, seen->problems_count) == NULL;
    }
    return reports;
}

/* The standbys that would be left know all that was acknowledged under this rule. */
static bool covers(const struct view *view, const Rule *rule) {
    return rule->needed > 0 && count_reports(view, rule, view_observation) >= rule->standbys_count - rule->needed + 1;
}

/* One of them would not answer the seal, and says why; false if none does. */
static bool hindered_standby(const struct view *view, const Rule *rule, struct forecast *forecast) {
    for (unsigned i = 0; i < rule->standbys_count; i++) {
        const Member *member = topology_member(view->topology, rule->standbys[i].member);
        const Observation *seen = member != NULL ? view_observation(view, member->id) : NULL;
        const Problem *problem = seen != NULL ? problem_against_failover(seen->problems, seen->problems_count) : NULL;
        if (problem != NULL)
            return nobody(forecast, "%s could not report its WAL position. There, %s", member->name, problem->text);
    }
    return false;
}

/* Whom the others could not follow. `ret_alone`: nobody but the primary can connect to it, so no commit would be
 * acknowledged. */
static unsigned cut_off_from(const struct view *view, const Member *member, const Member *primary, bool *ret_alone) {
    unsigned count = 0, others = 0;
    EACH_MEMBER(other, view->topology) {
        const Observation *seen = view_observation(view, other->id);
        if (other == member || seen == NULL || other->witness || other->observer || !members_share_site(other, member))
            continue;
        bool is_cut_off = successor_is_unreached(seen, member->id);
        count += is_cut_off;
        others += other != primary && !is_cut_off;
    }
    *ret_alone = count > 0 && others == 0;
    return count;
}

/* The best by the rules of a failover, which asks all that follow the primary. Returns false if a failover would
 * choose a member that no other one can follow. */
static bool choose_among(const struct view *view, const Member *primary, bool streaming, struct forecast *forecast) {
    struct successor best = {0};
    bool any_alone = false;
    EACH_MEMBER(member, view->topology) {
        const Observation *seen = view_observation(view, member->id);
        if (member == primary || !member_may_take_over(view->topology, member) || seen == NULL ||
            seen->server != SERVER_STANDBY || seen->attached_epoch != view->topology->epoch ||
            (streaming && !seen->streaming))
            continue;
        if (view->access.successor != 0 && member->id != view->access.successor)
            continue; /* ttorch is about to hand over */
        struct successor successor = successor_of(member, seen);
        bool alone;
        successor.cut_off_from = cut_off_from(view, member, primary, &alone);
        const char *obstacle = successor_obstacle(seen);
        any_alone = any_alone || (alone && obstacle == NULL);
        if (obstacle != NULL)
            nobody(forecast, "%s cannot become primary. There, %s", member->name, obstacle);
        else if (alone)
            nobody(forecast, "no other member can connect to PostgreSQL of %s, and follow it", member->name);
        else if (best.member == 0 || successor_compare(&successor, &best) < 0)
            best = successor;
    }
    if (best.member == 0)
        return !any_alone;
    forecast->by = topology_member(view->topology, best.member);
    forecast->time_known =
        successor_time_to_replay(view_observation(view, best.member), &forecast->time_ms, &forecast->replay_bytes);
    forecast->why[0] = '\0';
    return true;
}

/* Once the primary is dead, no standby streams. Then each that followed it may take over. */
static void choose(const struct view *view, const Member *primary, struct forecast *forecast) {
    if (choose_among(view, primary, true, forecast) && forecast->by == NULL)
        choose_among(view, primary, false, forecast);
}

static bool forecast_async(const struct view *view, struct forecast *forecast) {
    int64_t lag = view_lag_bytes(view, forecast->by);
    uint64_t most = view->topology->settings.max_loss_bytes;
    forecast->lost_bytes = lag != LAG_UNKNOWN ? (uint64_t)lag : 0;
    if (forecast->lost_bytes <= most)
        return true;
    char loss[SIZE_TEXT_MAX], bound[SIZE_TEXT_MAX];
    return nobody(forecast, "failover to %s would lose %s, and max_loss is %s", forecast->by->name,
                  size_text(forecast->lost_bytes, loss), size_text(most, bound));
}

static const Member *other_full_member_at_site(const Topology *topology, const Member *primary) {
    EACH_MEMBER(other, topology)
        if (other != primary && member_is_full(other) && !member_is_invited(other) &&
            members_share_site(other, primary))
            return other;
    return NULL;
}

/* Of two members only the primary votes, so that the other's loss stops nothing. */
static bool only_the_primary_votes(const struct view *view, struct forecast *forecast) {
    struct forecast other = {0};
    choose(view, view_open_primary(view), &other);
    if (other.by == NULL && other.why[0] != '\0')
        return nobody(forecast, "only the primary votes, and %s", other.why);
    const Member *standby = other_full_member_at_site(view->topology, view_open_primary(view));
    if (other.by == NULL && topology_has_sites(view->topology) && standby != NULL)
        return nobody(forecast, "only the primary votes, and %s %s", standby->name,
                      topology_maintained(view->topology, standby->id) != NULL ? "is in maintenance"
                                                                               : "cannot take over at present");
    if (other.by == NULL && topology_has_sites(view->topology))
        return nobody(forecast,
                      "no other member of its site has its data; add one with \"ttorch member add NAME --site %s\"",
                      site_name(view->topology->site));
    if (other.by == NULL)
        return nobody(forecast, "no other member has its data; add one with \"ttorch member add NAME\"");
    return nobody(forecast,
                  "only the primary votes in a cluster of two; then run \"ttorch recover\" on %s, or add a third "
                  "member now, such as a witness",
                  other.by->name);
}

/* ---- before the lease ends ---- */

__attribute__((format(printf, 2, 3))) static bool not_quick(struct forecast *forecast, const char *format, ...) {
    STR_FORMAT_ARGUMENTS(forecast->why_not_quick, sizeof forecast->why_not_quick, format);
    return false;
}

/* An observer hears the others only once a second, and decides nothing. */
static const Observation *find_recent(const struct view *view, uint32_t member) {
    bool is_recent = view->members[member_place(member)].age_ms <= QUICK_AGE_MS ||
                     topology_full_member(view->topology, view->self) == NULL;
    return is_recent ? view_observation(view, member) : NULL;
}

/* A standby that drains before its stop still streams, but it may stop without an answer to the seal. */
static const Observation *find_staying(const struct view *view, uint32_t member) {
    const Observation *seen = find_recent(view, member);
    return seen != NULL && !seen->leaving && !seen->draining ? seen : NULL;
}

/* The voter watches the primary's host, and a majority would answer its rounds: orchestrator/quick/silence.h. */
static bool would_find_silence(const struct view *view, const Observation *seen) {
    const Topology *topology = view->topology;
    unsigned answers = 1;
    EACH_MEMBER(member, topology)
        answers += member->id != topology->primary.member && quick_is_answered(seen, member->id) &&
                   find_recent(view, member->id) != NULL;
    return quick_is_answered(seen, topology->primary.member) && seen->expired_epoch != topology->epoch &&
           answers > topology_voters(topology) / 2;
}

static bool voters_would_tell(const struct view *view, const Rule *rule, struct forecast *forecast) {
    const Member *primary = view_primary(view);
    char unanswered[REASON_MAX_LENGTH + 1] = "";
    unsigned telling = 0;
    EACH_MEMBER(member, view->topology) {
        const Observation *seen = find_recent(view, member->id);
        if (member == primary || seen == NULL || !rule_names_voter(rule, member->raft_id))
            continue;
        if (would_find_silence(view, seen))
            telling++;
        else
            (void)quick_name_unanswered(view->topology, seen, unanswered);
    }
    if (telling > rule->voters_count / 2)
        return true;
    return unanswered[0] != '\0'
               ? not_quick(forecast, "%s", unanswered)
               : not_quick(forecast, "too few voting members watch the host of %s yet", primary->name);
}

/* The primary may be alive. So it keeps its lease if clients would be worse off with its successor. */
static bool successor_is_ready(const struct view *view, struct forecast *forecast) {
    const Member *by = forecast->by;
    const Observation *seen = find_recent(view, by->id);
    if (seen == NULL)
        return not_quick(forecast, "%s does not answer", by->name);
    if (find_staying(view, by->id) == NULL)
        return not_quick(forecast, "%s is being stopped", by->name);
    if (!forecast->time_known || forecast->time_ms > view->topology->settings.lease_ms)
        return not_quick(forecast, "%s has much WAL to replay", by->name);
    if (successor_drawback(seen, view_last_observation(view, view_primary(view))) != NULL)
        return not_quick(forecast, "%s could not serve all clients", by->name);
    if (view_slots_at_risk(view, by) != 0)
        return not_quick(forecast, "a subscriber's slot is not ready on %s", by->name);
    if (seen->lacks_unarchived)
        return not_quick(forecast, "%s lacks WAL that is not archived yet", by->name);
    return true;
}

/* `forecast` names a successor, and its time is that of the replay. */
static bool judge_quick(const struct view *view, struct forecast *forecast) {
    const Topology *topology = view->topology;
    if (quick_find_ban(topology) != NULL)
        return not_quick(forecast, "%s", quick_find_ban(topology));
    EACH_MEMBER(member, topology) {
        const Observation *seen = view_observation(view, member->id);
        if (member != view_primary(view) && member_is_full(member) && seen != NULL && seen->doubted)
            return not_quick(forecast, "%s may have WAL from outside of ttorch", member->name);
    }
    for (const Rule *rule = topology->rules; rule < topology->rules + topology->rules_count; rule++) {
        unsigned reports = count_reports(view, rule, find_staying);
        if (reports + rule->needed <= rule->standbys_count && rule->needed > 0)
            return not_quick(forecast, "too few standbys answer");
        if (reports < 2 && topology->settings.durability == DURABILITY_STRICT)
            return not_quick(forecast, "durability is strict, and no standby would be left to confirm commits");
        if (!voters_would_tell(view, rule, forecast))
            return false;
    }
    return successor_is_ready(view, forecast);
}

/* ---- all together ---- */

/* When a standby would have replayed its WAL. Unless something holds it back, it does that while the voters still wait
 * for the primary. */
static uint64_t find_ready_ms(const Observation *seen, uint64_t silence_ms) {
    uint64_t replay_ms = 0, bytes;
    (void)successor_time_to_replay(seen, &replay_ms, &bytes);
    if (seen->replay_hold != REPLAY_HOLD_NONE)
        return silence_ms + replay_ms;
    return replay_ms > silence_ms ? replay_ms : silence_ms;
}

/* With `strict`, commits also wait until one of the other standbys is ready. Returns 0 otherwise. */
static uint64_t find_standby_ready_ms(const struct view *view, const Member *successor, uint64_t silence_ms) {
    const Topology *topology = view->topology;
    uint64_t soonest_ms = 0;
    for (unsigned i = 0; i < topology->members_count && topology->settings.durability == DURABILITY_STRICT; i++) {
        const Member *member = &topology->members[i];
        const Observation *seen = view_observation(view, member->id);
        if (member == successor || seen == NULL || seen->server != SERVER_STANDBY || !member_is_full(member) ||
            !members_share_site(member, successor))
            continue;
        uint64_t ready_ms = find_ready_ms(seen, silence_ms);
        soonest_ms = soonest_ms == 0 || ready_ms < soonest_ms ? ready_ms : soonest_ms;
    }
    return soonest_ms;
}

bool forecast_failover(const struct view *view, struct forecast *ret_forecast) {
    const Topology *topology = view->topology;
    const Member *primary = view_open_primary(view);
    bool async = topology->settings.durability == DURABILITY_ASYNC;
    *ret_forecast = (struct forecast){0};
    if (primary == NULL)
        return false;
    if (topology->intent.kind == INTENT_RELEASE)
        return nobody(ret_forecast, "the cluster is released");
    if (topology_voters(topology) == 1)
        return only_the_primary_votes(view, ret_forecast);
    if (!votes_suffice(view, primary))
        return nobody(ret_forecast, "no majority would remain");
    for (unsigned i = 0; i < topology->rules_count && !async; i++) {
        const Rule *rule = &topology->rules[i];
        if (rule->needed == 0)
            return nobody(ret_forecast, "no standby has every acknowledged commit of %s", primary->name);
        if (!covers(view, rule))
            return hindered_standby(view, rule, ret_forecast) ||
                   nobody(ret_forecast, "another standby could have more WAL");
    }
    choose(view, primary, ret_forecast);
    if (ret_forecast->by == NULL && ret_forecast->why[0] != '\0')
        return true;
    if (ret_forecast->by == NULL)
        return nobody(ret_forecast, "no eligible standby follows it");
    ret_forecast->may_be_quick = judge_quick(view, ret_forecast);
    uint32_t lease_ms = topology->settings.lease_ms;
    if (topology->restart_grant != 0 && lease_ms < RESTART_GRANT_MS)
        lease_ms = RESTART_GRANT_MS;
    bool is_quick = ret_forecast->may_be_quick && quick_is_enabled(topology);
    uint64_t silence_ms = is_quick ? QUICK_MS - FAILOVER_MS : lease_ms;
    const Observation *successor = view_observation(view, ret_forecast->by->id);
    uint64_t own_ms = find_ready_ms(successor, silence_ms);
    own_ms += successor->promotion_ms > FAILOVER_MS ? successor->promotion_ms - FAILOVER_MS : 0;
    uint64_t standby_ms = find_standby_ready_ms(view, ret_forecast->by, silence_ms);
    ret_forecast->time_ms = (own_ms > standby_ms ? own_ms : standby_ms) + FAILOVER_MS;
    return async ? forecast_async(view, ret_forecast) : true;
}

bool forecast_promise(const struct view *view, struct forecast *ret_forecast) {
    if (!forecast_failover(view, ret_forecast))
        return false;
    return topology_is_paused(view->topology) ? nobody(ret_forecast, "the cluster is paused") : true;
}

bool forecast_keeps_commits(const struct view *view) {
    for (unsigned i = 0; i < view->topology->rules_count; i++)
        if (!covers(view, &view->topology->rules[i]))
            return false;
    return view->topology->settings.durability != DURABILITY_ASYNC;
}

const Member *forecast_by_handover(const struct view *view) {
    struct forecast forecast = {0};
    if (view_open_primary(view) != NULL)
        (void)choose_among(view, view_open_primary(view), true, &forecast);
    return forecast.by;
}

void forecast_why_not(const struct view *view, const struct forecast *forecast, const Member *member,
                      char ret_text[static REASON_MAX_LENGTH + 1]) {
    const Member *primary = view_primary(view), *by = forecast->by;
    const Observation *seen = view_observation(view, member->id);
    const char *why = member == primary || member == by ? "" : member_exclusion(view->topology, member);
    if (why == NULL)
        why = seen == NULL ? "it does not answer" : successor_obstacle(seen);
    if (why != NULL)
        str_print(ret_text, REASON_MAX_LENGTH + 1, "%s", why);
    else if (!view_is_streaming(view, member))
        str_print(ret_text, REASON_MAX_LENGTH + 1, "its state is \"%s\"%s%.130s", view_state(view, member),
                  seen->trouble[0] != '\0' ? ": " : "", seen->trouble);
    else if (by == NULL)
        str_print(ret_text, REASON_MAX_LENGTH + 1, "%s",
                  forecast->why[0] != '\0' ? forecast->why : "there is no primary");
    else {
        bool is_alone;
        struct successor better = successor_of(by, view_observation(view, by->id)), own = successor_of(member, seen);
        better.cut_off_from = cut_off_from(view, by, primary, &is_alone);
        own.cut_off_from = cut_off_from(view, member, primary, &is_alone);
        str_print(ret_text, REASON_MAX_LENGTH + 1, "%s %s", by->name, successor_advantage(&better, &own));
    }
}

/* If only the primary votes, its vote moves with a switchover. */
bool forecast_keeps_majority(const struct view *view, const Member *absent) {
    const Topology *topology = view->topology;
    unsigned left = 0, voters = topology_voters(topology);
    EACH_MEMBER(member, topology) {
        const Observation *seen = view_observation(view, member->id);
        left += member != absent && topology_votes(topology, member) && seen != NULL &&
                seen->expired_epoch != topology->epoch && topology_maintained(topology, member->id) == NULL;
    }
    return left > voters / 2 || voters == 1 || !topology_votes(topology, absent);
}
