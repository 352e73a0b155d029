/* Chooses the member that the gate (gate.h) is asked about, waits for better ones, and puts the verdict into words.
 * `skipped` is a member that counts as if it were down. */
#include "orchestrator/candidate.h"

#include <limits.h>
#include <stdio.h>

#include "base/str.h"
#include "model/founding.h"
#include "model/move.h"
#include "model/planted.h"
#include "model/successor.h"
#include "model/upgrade/upgrade.h"
#include "orchestrator/access/outlook.h"
#include "orchestrator/pause.h"
#include "orchestrator/proof.h"
#include "orchestrator/reach.h"
#include "orchestrator/replay/readiness.h"
#include "orchestrator/state/rule.h"
#include "orchestrator/state/votes.h"

#define ASYNC_WAIT    msec(1000)  /* `async` covers no rule: every member gets this time to answer */
#define OTHERS_WAIT   msec(1000)  /* after the seal: for another member than the one that has just failed */
#define REPLAY_FAVOUR msec(500)   /* after the seal: so long a better candidate may still replay */
#define FITTER_WAIT   msec(5000)  /* after the seal: for a member with fewer problems to fetch WAL */
#define COMING_WAIT   msec(5000)  /* after the seal: for members that start, when all were started together */
#define IN_PLACE_WAIT msec(10000) /* without progress, after the seal: for a primary that only restarts */
#define NAMED_WAIT    msec(1000)  /* after the seal: only the target of a switchover is eligible */
#define MOVE_WAIT     msec(5000)  /* the same for a target at another site */
#define MOVE_LATE     msec(30000) /* the same if that site only waits for the old primary */
#define ASK_FIRST     msec(5000)  /* after the daemon's start: for the members that have yet to answer */
#define CALL_FIRST    msec(FOUNDING_CALL_MS) /* the same, if nobody else votes: see model/founding.h */
#define YOUNG_AGE     msec(10000) /* a coordinator that has run for longer was not started together with all others */

#define FETCHES        "%s is fetching missing WAL from %s, which cannot become primary"
#define FITTER_FETCHES "%s could not serve all clients; waiting up to 5 s for another standby to fetch its WAL"

/* Returns false, and says in `choice` what is missing. */
__attribute__((format(printf, 2, 3))) static bool not_yet(struct choice *choice, const char *format, ...) {
    STR_FORMAT_ARGUMENTS(choice->why, sizeof choice->why, format);
    return false;
}

static bool reports(const struct core *core, uint32_t skipped, uint32_t member) {
    return gate_has_answer(core, skipped, member) && !core_observation(core, member)->doubted;
}

bool candidate_reports(const struct core *core, uint32_t member) { return reports(core, 0, member); }

/* Its standby cannot answer the seal, but an operator can let it end its recovery (alone_may_fork). */
static bool awaits_primary(const struct core *core, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    return seen->awaits_primary && seen->data_id > core->topology.data_floor && member_is_full(member) &&
           core_has_heard(core, member->id, HEARD_AGE) && core->topology.protocol >= PROTOCOL_OF_GRANTS;
}

/* A member of the rule whose answer does not count, because its WAL is doubted; 0 = there is none. */
static uint32_t doubted_member_of(const struct core *core, uint32_t skipped, const Rule *rule) {
    for (unsigned i = 0; i <= rule->standbys_count; i++) {
        DataId named = i == 0 ? rule->primary : rule->standbys[i - 1];
        const Observation *seen = core_observation(core, named.member);
        if (seen->doubted && seen->data_id == named.data_id && gate_has_answer(core, skipped, named.member) &&
            !gate_counts_for(core, skipped, rule, named))
            return named.member;
    }
    return 0;
}

static bool explain_uncovered(const struct core *core, struct choice *choice) {
    const Rule *rule = choice->ruling.uncovered;
    uint32_t doubted = doubted_member_of(core, choice->bid.skipped, rule);
    if (doubted == core->topology.primary.member && gate_primary_lacks_only_proof(core, choice->bid.skipped) &&
        core_observation(core, doubted)->compared.lsn != 0 && core_observation(core, doubted)->verdict == WAL_UNKNOWN)
        return not_yet(
            choice,
            "%s ran outside of ttorch, and its WAL could not be compared. If its data directory is no older copy: "
            "ttorch failover --to %s",
            core_member_name(core, doubted), core_member_name(core, doubted));
    if (doubted != 0)
        return not_yet(choice,
                       "%s ran outside of ttorch, and may lack acknowledged commits; start the other members; "
                       "\"ttorch failover\" shows the possible loss",
                       core_member_name(core, doubted));
    const Observation *last = core_observation(core, rule->primary.member);
    if (core_has_heard(core, rule->primary.member, HEARD_AGE) && last->server == SERVER_STANDBY &&
        last->data_id > rule->primary.data_id)
        return not_yet(
            choice,
            "%s has other data now, as after a revert, and the others may lack acknowledged commits; start any missing "
            "member; \"ttorch failover\" shows the possible loss",
            core_member_name(core, rule->primary.member));
    char standbys[84] = "";
    for (unsigned i = 0; i < rule->standbys_count && rule->needed > 0; i++)
        str_append(standbys, sizeof standbys, "%s%s",
                   i > 0 ? ", " : STR_FORMAT(", or %u of its standbys ", rule->standbys_count - rule->needed + 1),
                   core_member_name(core, rule->standbys[i].member));
    return not_yet(choice,
                   "no member that answers has every acknowledged commit; start %s%s; "
                   "\"ttorch failover\" shows the possible loss",
                   core_member_name(core, rule->primary.member), standbys);
}

/* Neither the voters nor the primary's data directory can release the epoch any more. `ttorch recover` refuses while
 * Raft has a majority, which after a move can be this member of the old site alone. */
static bool release_is_impossible(const struct core *core) {
    uint32_t primary = core->topology.primary.member;
    unsigned raft_voters = 0;
    for (unsigned i = 0; i < core->raft.count; i++)
        raft_voters += core->raft.list[i].votes;
    return raft_voters == 1 && member_is_remote(&core->topology, topology_member(&core->topology, core->self)) &&
           votes_are_lost(&core->topology) && core_has_heard(core, primary, HEARD_AGE) &&
           core_observation(core, primary)->data == DATA_EMPTY;
}

static bool explain_unreleased(const struct core *core, struct choice *choice) {
    if (release_is_impossible(core))
        return not_yet(
            choice, "%s has lost its vote and its data; stop ttorchd on %s, then run \"ttorch recover\" at the site %s",
            core_member_name(core, core->topology.primary.member), core->config.name, site_name(core->topology.site));
    return not_yet(
        choice, "waiting for a majority to confirm that the old primary has stopped writing (%u of %u voting members)",
        choice->ruling.released, choice->ruling.voters);
}

/* ---- who is wanted as the primary ---- */

static bool is_asked_for(const struct core *core, uint32_t member) {
    return core->topology.intent.kind == INTENT_SWITCHOVER && core->topology.intent.to == member;
}

bool candidate_missed_a_sort_order(const struct core *core, const Observation *seen) {
    EACH_MEMBER(member, &core->topology) {
        const Observation *other = core_observation(core, member->id);
        if (member->id != seen->member && other->sort_changes > seen->sort_changes &&
            other->position.timeline >= seen->position.timeline)
            return true;
    }
    return false;
}

/* The problem that keeps ttorch from choosing this member; NULL = there is none. An operator can accept it for a
 * switchover. The last primary only continues what it did, as a PostgreSQL without ttorch would. */
static const char *find_bar(const struct core *core, uint32_t member) {
    if (member_awaits_reclone(&core->topology, topology_member(&core->topology, member)))
        return RECLONE_WORDS;
    if ((is_asked_for(core, member) && core->topology.intent.accept_problems) ||
        member == core->topology.primary.member)
        return NULL;
    if (candidate_missed_a_sort_order(core, core_observation(core, member)))
        return "it has missed a change of the primary's sort order";
    return successor_bar(core_observation(core, member));
}

/* The site of the target has done its part of a move. Without a standby in its rule, only the old primary can confirm
 * that. It answers when its archiver has ended and its PostgreSQL has started again, which can outlast MOVE_WAIT. */
static bool move_is_prepared(const struct core *core, uint32_t skipped, const Member *target) {
    const Topology *topology = &core->topology;
    if (!reports(core, skipped, target->id) || !core_has_heard(core, topology->primary.member, HEARD_AGE) ||
        rule_newest(topology) == NULL || rule_newest(topology)->needed != 0)
        return false;
    Position end = core_observation(core, target->id)->position;
    EACH_MEMBER(member, topology) {
        bool is_awaited = members_share_site(member, target) && member_is_full(member) && !member->witness &&
                          core_has_heard(core, member->id, HEARD_AGE);
        if (reports(core, skipped, member->id) ? position_compare(core_observation(core, member->id)->position, end) > 0
                                               : is_awaited)
            return false;
    }
    return true;
}

static nsec target_deadline(const struct core *core, uint32_t skipped) {
    const Member *target = move_target(&core->topology);
    return core->coordinator.sealed_at + (target == NULL                            ? NAMED_WAIT
                                          : move_is_prepared(core, skipped, target) ? MOVE_LATE
                                                                                    : MOVE_WAIT);
}

/* The target of a switchover is the only eligible member for one attempt, while it is heard and able. Afterwards the
 * members at the primary's site are eligible again. Returns 0 then. */
static uint32_t find_target(const struct core *core, uint32_t skipped) {
    const Topology *topology = &core->topology;
    const Intent *intent = &topology->intent;
    const Member *target = topology_member(topology, intent->to);
    if (planted(STUCK) && move_target(topology) != NULL)
        return intent->to;
    if (intent->kind != INTENT_SWITCHOVER || intent->epoch != topology->epoch || intent->to == intent->from ||
        target == NULL || !member_may_succeed(target) || core->now >= target_deadline(core, skipped))
        return 0;
    const Observation *seen = core_observation(core, target->id);
    bool is_able = core_has_heard(core, target->id, HEARD_AGE) && !seen->leaving && seen->server == SERVER_STANDBY &&
                   !seen->doubted && successor_hindrance(seen) == NULL && find_bar(core, target->id) == NULL;
    return is_able && target->id != skipped ? target->id : 0;
}

/* After an Exchange without holders no other member has data, so the keeper's priority cannot matter. */
static bool has_only_side(const struct core *core, const Member *member) {
    const Topology *topology = &core->topology;
    return upgrade_is_opening(topology) && topology->rules[0].standbys_count == 0 &&
           topology->rules[0].primary.member == member->id && !member_is_remote(topology, member);
}

/* A primary that was stopped only to restart continues, even if its priority has become 0. */
static bool restarts_in_place(const struct core *core, const Member *member) {
    const Intent *intent = &core->topology.intent;
    return intent->kind == INTENT_SWITCHOVER && intent->epoch == core->topology.epoch && intent->from == member->id &&
           intent->to == member->id;
}

bool candidate_keeps_full_primary(const struct core *core) {
    const Topology *topology = &core->topology;
    const Observation *last = core_observation(core, topology->primary.member);
    return topology->intent.kind == INTENT_NONE && outlook_judge(core, SYMPTOM_DISK_FULL) != OUTLOOK_HELPS &&
           last->data == DATA_COMPLETE && !last->leaving &&
           member_may_take_over(topology, topology_member(topology, topology->primary.member));
}

static bool is_eligible(const struct core *core, uint32_t skipped, const Member *member) {
    if (member->id != core->topology.primary.member && candidate_keeps_full_primary(core))
        return false;
    if (find_target(core, skipped) != 0)
        return member->id == find_target(core, skipped);
    return (pause_may_promote(core, member) || has_only_side(core, member) || restarts_in_place(core, member)) &&
           find_bar(core, member->id) == NULL;
}

/* No other eligible standby has fewer problems that clients would meet. It need not have answered the seal, because a
 * standby takes its answer back while it fetches WAL. */
static bool is_fittest(const struct core *core, uint32_t skipped, const Member *member) {
    unsigned lacks = successor_of(member, core_observation(core, member->id)).lacks;
    for (unsigned i = 0; i < core->topology.members_count && lacks > 0 && !is_asked_for(core, member->id); i++) {
        const Member *other = &core->topology.members[i];
        const Observation *seen = core_observation(core, other->id);
        if (!member_may_succeed(other) || !is_eligible(core, skipped, other) ||
            !core_has_heard(core, other->id, HEARD_AGE) || seen->server != SERVER_STANDBY || seen->doubted ||
            other->id == skipped)
            continue;
        struct successor rival = successor_of(other, seen);
        if (!rival.hindered && rival.lacks < lacks)
            return false;
    }
    return is_eligible(core, skipped, member);
}

/* No eligible standby could fetch this member's WAL, and open much sooner. */
static bool is_soonest(const struct core *core, uint32_t skipped, const Member *member) {
    EACH_MEMBER(other, &core->topology)
        if (readiness_is_sooner(core, other->id, member->id) && core_has_heard(core, other->id, HEARD_AGE) &&
            member_may_succeed(other) && is_fittest(core, skipped, other))
            return false;
    return true;
}

/* It is at the site of the next primary. */
static bool is_near(const struct core *core, uint32_t skipped, const Member *member) {
    const Member *target = topology_member(&core->topology, find_target(core, skipped));
    return target != NULL ? members_share_site(member, target) : !member_is_remote(&core->topology, member);
}

/* The member with the most WAL, unless a wanted member has as much; else 0. */
static uint32_t find_source(const struct core *core, uint32_t skipped,
                            bool (*is_wanted)(const struct core *, uint32_t, const Member *)) {
    uint32_t source = 0;
    Position highest = {0};
    if (gate_accepted_failover(core) != NULL && gate_accepted_failover(core)->to != 0)
        return 0; /* an operator has chosen a member, whatever WAL others have */
    if (planted(FARHIGHEST) && move_target(&core->topology) != NULL)
        return 0;
    EACH_MEMBER(member, &core->topology) {
        if (!reports(core, skipped, member->id))
            continue;
        int order = position_compare(core_observation(core, member->id)->position, highest);
        if (order > 0 || (order == 0 && is_wanted(core, skipped, member))) {
            highest = core_observation(core, member->id)->position;
            source = is_wanted(core, skipped, member) ? 0 : member->id;
        } else if (order == 0 && source != 0 && is_near(core, skipped, member) &&
                   !is_near(core, skipped, topology_member(&core->topology, source))) {
            source = member->id;
        }
    }
    return source;
}

uint32_t candidate_source(const struct core *core) {
    const Member *self = topology_member(&core->topology, core->self);
    if (self == NULL || find_bar(core, core->self) != NULL)
        return 0;
    if (find_target(core, 0) != 0 ? find_target(core, 0) != core->self : member_is_remote(&core->topology, self))
        return 0;
    uint32_t source = find_source(core, 0, is_eligible);
    bool is_early = core->now < core->coordinator.sealed_at + FITTER_WAIT; /* each member notes that time */
    if (source != 0 || !is_early || !is_fittest(core, 0, self))
        return source;
    source = find_source(core, 0, is_fittest);
    uint32_t slow = find_source(core, 0, is_soonest);
    return source == 0 && slow != 0 && readiness_is_sooner(core, core->self, slow) ? slow : source;
}

/* ---- the choice ---- */

/* Every data member at the primary's site that is heard has answered: there is nobody to wait for. */
static bool all_reachable_report(const struct core *core, uint32_t skipped) {
    EACH_MEMBER(member, &core->topology) {
        bool is_awaited = !member_is_remote(&core->topology, member) || rules_name_member(&core->topology, member);
        if (!member->witness && !member->observer && is_awaited && core_has_heard(core, member->id, ASYNC_WAIT) &&
            !gate_has_answer(core, skipped, member->id) && !awaits_primary(core, member))
            return false;
    }
    return true;
}

/* "48 kB of WAL", "an unknown amount of WAL, at least 48 kB" */
static const char *loss_text(const struct choice *choice, char *buffer, size_t size) {
    char bytes[SIZE_TEXT_MAX];
    size_text(choice->ruling.lost_bytes, bytes);
    if (!choice->ruling.loss_unknown)
        snprintf(buffer, size, "%s of WAL", bytes);
    else if (choice->ruling.lost_bytes == 0)
        snprintf(buffer, size, "an unknown amount of WAL");
    else
        snprintf(buffer, size, "an unknown amount of WAL, at least %s", bytes);
    return buffer;
}

static const char *why_barred(const struct core *core, uint32_t member) {
    if (member_awaits_reclone(&core->topology, topology_member(&core->topology, member)))
        return RECLONE_WORDS;
    if (find_bar(core, member) != NULL)
        return "it has a problem that forbids an automatic takeover";
    if (member_is_remote(&core->topology, topology_member(&core->topology, member)))
        return "it is at another site";
    return topology_maintained(&core->topology, member) != NULL ? "it is in maintenance" : "its priority is 0";
}

static bool ask_for_a_choice(const struct core *core, uint32_t doubted, struct choice *choice) {
    choice->is_beyond_us = true;
    return not_yet(choice,
                   "%s ran outside of ttorch, and no other member is known to have all of its commits; choose the next "
                   "primary with \"ttorch failover --to\"",
                   core_member_name(core, doubted));
}

/* The chosen member's WAL is a prefix of the WAL of `source`. This does not check that `source` still has the rest. */
static bool can_fetch(const struct core *core, uint32_t source, const struct choice *choice) {
    return source != 0 && choice->ruling.base.timeline >= proof_first_clear_timeline(&core->topology) &&
           position_is_prefix(&core->topology, choice->ruling.base, core_observation(core, source)->position);
}

static bool explain_lack(const struct core *core, struct choice *choice) {
    uint32_t source = find_source(core, choice->bid.skipped, is_eligible);
    if (source == 0)
        return ask_for_a_choice(core, choice->ruling.other, choice);
    const char *name = core_member_name(core, choice->bid.member), *ahead = core_member_name(core, source);
    bool has_diverged = !can_fetch(core, source, choice);
    choice->is_beyond_us = has_diverged || choice->ruling.base.lsn < core_observation(core, source)->oldest_lsn;
    if (!choice->is_beyond_us)
        return not_yet(choice, FETCHES, name, ahead);
    return not_yet(
        choice,
        "%s %s %s, which has more WAL but cannot become primary; choose one of them with \"ttorch failover --to\"",
        name, has_diverged ? "has diverged from" : "is too far behind to stream from", ahead);
}

/* Returns true if the gate has passed the member. Otherwise it says why not. */
static bool explain_verdict(const struct core *core, struct choice *choice) {
    const char *name = core_member_name(core, choice->bid.member),
               *last = core_member_name(core, core->topology.primary.member);
    char loss[80], bound[SIZE_TEXT_MAX];
    enum gate_verdict verdict = choice->ruling.verdict;
    choice->is_beyond_us = verdict == GATE_UNCOVERED || verdict == GATE_WENT_BACK || verdict == GATE_LOSS_UNKNOWN ||
                           verdict == GATE_ABANDONED_WAL || verdict == GATE_OVER_MAX_LOSS;
    switch (verdict) {
    case GATE_PASSES:
        return true;
    case GATE_LATER_HISTORY:
        return not_yet(choice, LATER_HISTORY_WORDS, core->later_history);
    case GATE_UNRELEASED:
        return explain_unreleased(core, choice);
    case GATE_NOT_RESTORED:
        return not_yet(choice, "waiting for %s, which has the restored backup", last);
    case GATE_UNCOVERED:
    case GATE_PRIMARY_UNPROVEN:
        return explain_uncovered(core, choice);
    case GATE_LACKS_WAL:
        return explain_lack(core, choice);
    case GATE_WENT_BACK:
        return not_yet(
            choice, "%s went back in time, and %s has WAL that %s lacks; \"ttorch failover\" shows the possible loss",
            last, core_member_name(core, choice->ruling.other), name);
    case GATE_LOSS_NOT_ACCEPTED:
        return not_yet(
            choice, "failover to %s would lose %s, and an operator accepted at most %s; see \"ttorch failover\"", name,
            loss_text(choice, loss, sizeof loss), size_text(core->topology.intent.accept_loss_bytes, bound));
    case GATE_LOSS_UNKNOWN:
        return not_yet(choice,
                       "waiting for %s, because the amount of lost WAL would be unknown; to fail over without it, use "
                       "\"ttorch failover\"",
                       last);
    case GATE_ABANDONED_WAL:
        return not_yet(
            choice,
            "waiting for %s, because %s has WAL that a failover or a restore gave up; to fail over anyway, use "
            "\"ttorch failover\"",
            last, name);
    case GATE_OVER_MAX_LOSS:
        return not_yet(
            choice,
            "failover to %s would lose %s of WAL, and max_loss is %s; waiting for %s; to fail over without it, use "
            "\"ttorch failover\"",
            name, size_text(choice->ruling.lost_bytes, loss), size_text(core->topology.settings.max_loss_bytes, bound),
            last);
    default: /* GATE_NO_ANSWER: only an operator names a member that has not answered */
        return not_yet(choice, "%s does not answer, and an operator chose it as the new primary", name);
    }
}

static enum gate_verdict ask_gate(const struct core *core, uint32_t member, struct choice *choice) {
    choice->bid.member = member;
    choice->ruling = gate_judge(core, choice->bid);
    return choice->ruling.verdict;
}

/* False while the chosen member still replays. `which` describes it for people. */
static bool has_replayed(const struct core *core, const char *which, struct choice *choice) {
    uint64_t left = core_observation(core, choice->bid.member)->replay_left;
    char text[SIZE_TEXT_MAX];
    return left == 0 || not_yet(choice, "waiting for %s, which %s, to replay %s of WAL",
                                core_member_name(core, choice->bid.member), which, size_text(left, text));
}

/* As it counts in the comparison. */
static uint64_t replay_left(struct core *core, uint32_t member) {
    uint64_t left = core_observation(core, member)->replay_left;
    bool is_much = left > 2 * CATCH_UP_BYTES; /* too much to replay within REPLAY_FAVOUR */
    return is_much || (left != 0 && core_due(core, core->coordinator.sealed_at + REPLAY_FAVOUR)) ? left : 0;
}

/* The last epoch waited for a data directory that was lost, so it could not open with any primary. */
static bool names_replaced_data(const Topology *topology) {
    const Rule *rule = rule_newest(topology);
    for (unsigned i = 0; rule != NULL && i < rule->standbys_count; i++) {
        const Member *member = topology_member(topology, rule->standbys[i].member);
        if (member != NULL && member->held_data_id > rule->standbys[i].data_id)
            return true;
    }
    return false;
}

/* A member that lacks something for clients is better than no primary, so the wait for another one is short. */
static bool fitter_may_come(struct core *core, uint32_t best, struct choice *choice) {
    if (best != core->topology.primary.member && core_observation(core, best)->sort_unchecked)
        return !not_yet(choice, "waiting for %s to check its sort order", core_member_name(core, best));
    if (gate_accepted_failover(core) != NULL || planted(HIGHEST))
        return false;
    if (find_source(core, choice->bid.skipped, is_fittest) == 0 ||
        core_due(core, core->coordinator.sealed_at + FITTER_WAIT))
        return false;
    return !not_yet(choice, FITTER_FETCHES, core_member_name(core, best));
}

static bool explain_no_report(const struct core *core, struct choice *choice) {
    const Topology *topology = &core->topology;
    EACH_MEMBER(member, topology) {
        choice->is_beyond_us = awaits_primary(core, member);
        if (choice->is_beyond_us)
            return not_yet(choice,
                           "%s admits no session without a primary; to promote it, use \"ttorch failover --to %s "
                           "--accept-loss=unknown\"",
                           member->name, member->name);
    }
    return not_yet(choice, "waiting for an eligible standby to report its WAL position");
}

static bool best_reporter(struct core *core, struct choice *choice) {
    const Topology *topology = &core->topology;
    const Intent *accepted = gate_accepted_failover(core);
    if (accepted != NULL && accepted->to != 0)
        return ask_gate(core, accepted->to, choice) == GATE_NO_ANSWER
                   ? explain_verdict(core, choice)
                   : has_replayed(core, "an operator chose as the new primary", choice);
    if (choice->bid.heir != 0)
        return has_replayed(core, "has the most WAL", choice);
    bool opened = rule_last_epoch_opened(topology);
    uint32_t source = find_source(core, choice->bid.skipped, is_eligible);
    struct successor best = {0};
    EACH_MEMBER(member, topology) {
        if (!reports(core, choice->bid.skipped, member->id))
            continue;
        struct successor candidate = successor_of(member, core_observation(core, member->id));
        candidate.position = core_observation(core, member->id)->position;
        candidate.cut_off_from = reach_cut_off_from(core, member->id);
        candidate.asked_for = is_asked_for(core, member->id);
        candidate.failed_last = !opened && topology->primary.member == member->id && !names_replaced_data(topology);
        candidate.replay_left = replay_left(core, member->id);
        if (planted(RETRY) && candidate.failed_last)
            continue;
        if (is_eligible(core, choice->bid.skipped, member) &&
            (best.member == 0 || successor_compare(&candidate, &best) < 0))
            best = candidate;
    }
    if (best.member == 0 && source == 0 && gate_doubted_answer(core, choice->bid.skipped) != 0)
        return ask_for_a_choice(core, gate_doubted_answer(core, choice->bid.skipped), choice);
    if (best.member == 0) {
        if (core_is_paused(core))
            return not_yet(choice, "the cluster is paused, and waits for PostgreSQL on %s",
                           core_member_name(core, topology->primary.member));
        choice->is_beyond_us = source != 0;
        if (source != 0)
            return not_yet(
                choice,
                "no eligible member answers; you can use \"ttorch failover --to %s --accept-loss=0kB\", although %s",
                core_member_name(core, source), why_barred(core, source));
        return explain_no_report(core, choice);
    }
    if (ask_gate(core, best.member, choice) == GATE_LACKS_WAL || (accepted != NULL && can_fetch(core, source, choice)))
        return explain_lack(core, choice);
    if (fitter_may_come(core, best.member, choice) || !has_replayed(core, "has the most WAL", choice))
        return false;
    choice->fetch_was_slow = accepted == NULL && find_source(core, choice->bid.skipped, is_fittest) != 0;
    return true;
}

/* What an operator wrote by hand is kept if that loses nothing else. */
static bool heir_may_come(struct core *core, struct choice *choice) {
    uint32_t awaited = proof_awaited_member(core, choice->bid.skipped);
    return awaited != 0 &&
           !not_yet(choice, "comparing the WAL of %s, which ran outside of ttorch", core_member_name(core, awaited));
}

/* In a pause, a standby confirms commits of a primary that an operator has promoted. So the heir may be the only member
 * left with these commits, and only an operator can pass it over. False: ttorch waits for that choice. */
static bool settle_heir(struct core *core, struct choice *choice) {
    const Intent *accepted = gate_accepted_failover(core);
    uint32_t heir = proof_find_heir(core, choice->bid.skipped);
    bool is_barred = heir != 0 && !is_eligible(core, choice->bid.skipped, topology_member(&core->topology, heir));
    choice->bid.heir = heir;
    choice->bid.member = accepted != NULL && accepted->to != 0 ? accepted->to
                         : heir != 0                           ? heir
                                                               : find_target(core, choice->bid.skipped);
    if (!is_barred || accepted != NULL)
        return true;
    choice->is_beyond_us = true;
    return not_yet(choice,
                   "%s has the most WAL, from outside of ttorch, but %s; choose the next primary with "
                   "\"ttorch failover --to\"",
                   core_member_name(core, heir), why_barred(core, heir));
}

/* It has yet to look at its data directory, to claim it, or to start PostgreSQL. */
static bool is_starting(const Observation *seen) {
    if (seen->data != DATA_COMPLETE)
        return seen->data == DATA_UNKNOWN;
    return seen->data_id == 0 || (seen->coming && seen->server != SERVER_STANDBY);
}

/* The last primary's ttorchd has restarted since its promotion. */
static bool has_restarted(const struct core *core) {
    const Observation *last = core_observation(core, core->topology.primary.member);
    return last->relinquished_epoch != core->topology.epoch || last->unwritten;
}

/* All members were stopped, and are started again. The last primary has more WAL than the others, if only the record of
 * its last checkpoint. If another member were chosen without it, it would have to be rewound or cloned. */
static bool old_primary_comes(struct core *core, struct choice *choice) {
    uint32_t id = core->topology.primary.member;
    const Observation *seen = core_observation(core, id);
    /* If it notices its own revert before the coordinator does, it takes its answer back, and fetches WAL. */
    bool may_fetch =
        has_restarted(core) && seen->server == SERVER_STANDBY && !seen->doubted && seen->prepared_seal == 0;
    if (core->now > core->started_at + YOUNG_AGE || gate_has_answer(core, choice->bid.skipped, id) ||
        !core_has_heard(core, id, HEARD_AGE) || !(seen->coming || is_starting(seen) || may_fetch) ||
        core_due(core, core->coordinator.sealed_at + COMING_WAIT))
        return false;
    return !not_yet(choice, "waiting for %s, the last primary, which is starting and may have more WAL",
                    core_member_name(core, id));
}

/* Hosts that were started together may have been reverted together. Any other member can show that: a witness or an
 * observer by its log, and a member with data by its WAL (setback.h). A delayed replica may never tell a position. */
static bool starting_member_comes(struct core *core, struct choice *choice) {
    const Topology *topology = &core->topology;
    bool can_compare =
        gate_primary_went_back(core) || (has_restarted(core) && gate_has_answer(core, 0, topology->primary.member));
    if (core->now > core->started_at + YOUNG_AGE || !can_compare || topology_epoch(topology, topology->epoch) == NULL ||
        planted(STARTING))
        return false;
    EACH_MEMBER(member, topology) {
        if (member->raft_id != 0 && core->heard_at[member_place(member->id)] == 0 &&
            !core_due(core, core->started_at + CALL_FIRST))
            return !not_yet(choice, "ttorchd has just started and waits %u ms for an answer from %s", FOUNDING_CALL_MS,
                            member->name);
        if (is_starting(core_observation(core, member->id)) && member->id != topology->primary.member &&
            !member->witness && member->delay_s == 0 && core_has_heard(core, member->id, HEARD_AGE_SELDOM) &&
            !core_due(core, core->coordinator.sealed_at + COMING_WAIT))
            return !not_yet(choice, "waiting up to 5 s for %s, which is starting and may have more WAL", member->name);
    }
    return false;
}

/* `async` covers no rule, so a member with more WAL may be about to answer. */
static bool async_answer_comes(struct core *core, struct choice *choice) {
    if (choice->ruling.uncovered == NULL || gate_accepted_failover(core) != NULL ||
        choice->ruling.verdict == GATE_PRIMARY_UNPROVEN || all_reachable_report(core, choice->bid.skipped) ||
        core_due(core, core->coordinator.sealed_at + ASYNC_WAIT))
        return false;
    return !not_yet(choice, "waiting up to 1 s for every member to report its WAL position");
}

/* While this host was down, an operator may have begun the cluster anew without it (`ttorch recover`). Then there is
 * another primary by now. The members with data know, and say so as soon as they are reached. */
bool candidate_was_asked(struct core *core, const Member *member) {
    return member->id == core->self || member->witness || !member_is_full(member) ||
           core->heard_at[member_place(member->id)] != 0 || core_due(core, core->started_at + ASK_FIRST) ||
           planted(ASKFIRST);
}

/* A member that votes alone may have been restored from an old disk image, from before others joined. They call it at
 * once, and raft/ then gives its log up. Whoever has heard another member of its own list would have learned of them.
 */
static bool may_be_called(struct core *core) {
    if (topology_voters(&core->topology) != 1 || core_due(core, core->started_at + CALL_FIRST))
        return false;
    EACH_MEMBER(member, &core->topology)
        if (member->id != core->self && core->heard_at[member_place(member->id)] != 0)
            return false;
    return true;
}

static bool others_were_asked(struct core *core, struct choice *choice) {
    bool was_begun_anew_here = topology_epoch(&core->topology, core->topology.epoch) == NULL && /* see apply_recover */
                               !upgrade_has_just_exchanged(&core->topology);
    if (!was_begun_anew_here && may_be_called(core))
        return not_yet(choice, "ttorchd has just started and waits %u ms for members that it may not know yet",
                       FOUNDING_CALL_MS);
    for (unsigned i = 0; i < core->topology.members_count && !was_begun_anew_here; i++) {
        const Member *member = &core->topology.members[i];
        if (!candidate_was_asked(core, member))
            return not_yet(choice, "ttorchd has just started and waits up to 5 s for an answer from %s", member->name);
    }
    return true;
}

/* A restart in its place ends the epoch, but not the member's turn: PostgreSQL first has to recover alone, which is the
 * way to fewer connections. The standbys have all commits, should that fail. */
static bool primary_restarts(struct core *core, struct choice *choice) {
    const Intent *intent = &core->topology.intent;
    if (intent->kind != INTENT_SWITCHOVER || intent->to != intent->from || intent->epoch != core->topology.epoch ||
        gate_has_answer(core, choice->bid.skipped, intent->to))
        return false;
    if (!core_has_heard(core, intent->to, HEARD_AGE) ||
        core_primary_lacks_progress(core, core->coordinator.sealed_at, IN_PLACE_WAIT))
        return false;
    return !not_yet(choice, "%s restarts in its place", core_member_name(core, intent->to));
}

static void say_who(const struct core *core, struct choice *choice) {
    char lsn[LSN_TEXT_MAX], loss[SIZE_TEXT_MAX];
    const char *name = core_member_name(core, choice->bid.member);
    lsn_text(choice->ruling.base.lsn, lsn);
    if (core->topology.restoring != 0 && choice->bid.member == core->topology.primary.member)
        snprintf(choice->why, sizeof choice->why, "%s has the restored backup, up to %s on timeline %u", name, lsn,
                 choice->ruling.base.timeline);
    else if (upgrade_has_just_exchanged(&core->topology))
        snprintf(choice->why, sizeof choice->why, "%s has the data of PostgreSQL %u, up to %s on timeline %u", name,
                 core->topology.major, lsn, choice->ruling.base.timeline);
    else if (topology_epoch(&core->topology, core->topology.epoch) == NULL) /* see apply_recover */
        snprintf(choice->why, sizeof choice->why, "%s continues with WAL up to %s on timeline %u", name, lsn,
                 choice->ruling.base.timeline);
    else if (gate_primary_went_back(core) && gate_accepted_failover(core) == NULL)
        snprintf(choice->why, sizeof choice->why,
                 "%s has the most WAL that a member reports, up to %s on timeline %u; %s went back in time", name, lsn,
                 choice->ruling.base.timeline, core_member_name(core, core->topology.primary.member));
    else if (choice->ruling.loss_unknown)
        snprintf(choice->why, sizeof choice->why,
                 "%s has WAL up to %s on timeline %u; an operator accepted an unknown loss", name, lsn,
                 choice->ruling.base.timeline);
    else if (choice->bid.member == choice->bid.heir)
        snprintf(choice->why, sizeof choice->why,
                 "%s has all of the cluster's WAL that other members report, and more from outside of ttorch, up to %s "
                 "on timeline %u",
                 name, lsn, choice->ruling.base.timeline);
    else if (choice->ruling.has_every_commit)
        snprintf(choice->why, sizeof choice->why, "%s has every acknowledged commit, up to %s on timeline %u", name,
                 lsn, choice->ruling.base.timeline);
    else
        snprintf(choice->why, sizeof choice->why, "%s has the most WAL, up to %s on timeline %u; known loss: %s", name,
                 lsn, choice->ruling.base.timeline,
                 choice->ruling.lost_bytes > 0 ? size_text(choice->ruling.lost_bytes, loss) : "none");
}

/* A standby takes its answer back while it fetches. Then that is what all wait for, and no member must be started. */
static void name_the_fetch(const struct core *core, struct choice *choice) {
    uint32_t barred = find_source(core, choice->bid.skipped, is_eligible),
             unfit = find_source(core, choice->bid.skipped, is_fittest), data_id, epoch;
    char name[NAME_MAX_LENGTH + 1];
    EACH_MEMBER(member, &core->topology) {
        if (!core_has_heard(core, member->id, HEARD_AGE) || gate_has_answer(core, choice->bid.skipped, member->id) ||
            !application_name_parse(core_observation(core, member->id)->upstream, name, &data_id, &epoch) || epoch != 0)
            continue;
        if (barred != 0)
            (void)not_yet(choice, FETCHES, member->name, core_member_name(core, barred));
        else if (unfit != 0)
            (void)not_yet(choice, FITTER_FETCHES, core_member_name(core, unfit));
        else if (find_source(core, choice->bid.skipped, is_soonest) != 0)
            (void)not_yet(choice, "%s is fetching missing WAL, because it has less to replay than the others",
                          member->name);
    }
}

static bool target_comes(struct core *core, struct choice *choice) {
    uint32_t target = find_target(core, choice->bid.skipped);
    if (target == 0 || core_due(core, target_deadline(core, choice->bid.skipped)) ||
        gate_has_answer(core, choice->bid.skipped, target))
        return false;
    (void)not_yet(choice, "waiting for %s, the target of the switchover, to report its WAL position",
                  core_member_name(core, target));
    name_the_fetch(core, choice);
    return true;
}

static void choose(struct core *core, uint32_t skipped, struct choice *choice) {
    *choice = (struct choice){.bid.skipped = skipped};
    enum gate_verdict verdict = ask_gate(core, 0, choice);
    if (verdict == GATE_LATER_HISTORY || verdict == GATE_UNRELEASED) {
        (void)explain_verdict(core, choice);
        return;
    }
    if (heir_may_come(core, choice) || target_comes(core, choice) || !settle_heir(core, choice))
        return;
    verdict = ask_gate(core, choice->bid.member, choice);
    bool lacks_answers = verdict == GATE_NOT_RESTORED || verdict == GATE_UNCOVERED;
    if (lacks_answers)
        (void)explain_verdict(core, choice);
    if (lacks_answers || !best_reporter(core, choice)) {
        name_the_fetch(core, choice);
        return;
    }
    if (async_answer_comes(core, choice) || !explain_verdict(core, choice))
        return;
    if (primary_restarts(core, choice) || old_primary_comes(core, choice) || !others_were_asked(core, choice) ||
        starting_member_comes(core, choice))
        return;
    say_who(core, choice);
    choice->found = true;
}

/* The member whose epoch has just ended without being opened; 0 = there is none. */
static uint32_t failed_member(const struct core *core) {
    const Topology *topology = &core->topology;
    bool has_failed = topology->epoch != 0 && !rule_last_epoch_opened(topology) && !planted(RETRY);
    return has_failed && topology->settings.durability == DURABILITY_QUORUM ? topology->primary.member : 0;
}

/* Of the members that answer, the one that most others cannot connect to; 0 = all are alike in that. */
static uint32_t cut_off_member(const struct core *core) {
    uint32_t worst = 0;
    unsigned most = 0, least = UINT_MAX;
    EACH_MEMBER(member, &core->topology) {
        if (!member_may_take_over(&core->topology, member) || !core_has_heard(core, member->id, HEARD_AGE))
            continue;
        unsigned count = reach_cut_off_from(core, member->id);
        least = count < least ? count : least;
        if (count > most && reports(core, 0, member->id)) {
            most = count;
            worst = member->id;
        }
    }
    return most > least ? worst : 0;
}

/* By a rule that asks no standby, its primary alone may have commits. */
static bool may_pass_over(const struct core *core, uint32_t member) {
    const Topology *topology = &core->topology;
    for (unsigned i = 0; i < topology->rules_count; i++)
        if (topology->rules[i].needed == 0 && topology->rules[i].primary.member == member)
            return false;
    return member != 0 && topology->settings.durability != DURABILITY_ASYNC && gate_accepted_failover(core) == NULL;
}

/* Chooses as if `member` were dead: if the others have every acknowledged commit without it. False: they do not, or
 * have not said so in time. */
static bool pass_over(struct core *core, uint32_t member, const char *why, struct choice *ret_choice) {
    if (!may_pass_over(core, member))
        return false;
    choose(core, member, ret_choice);
    if (ret_choice->found)
        return true;
    if (all_reachable_report(core, 0) || core_due(core, core->coordinator.sealed_at + OTHERS_WAIT))
        return false;
    return !not_yet(ret_choice, "%s %s; waiting up to 1 s for another standby to answer",
                    core_member_name(core, member), why);
}

/* The old primary starts at once if its successor has no other standby. It must not overtake that successor, so its
 * answer does not count for the choice at first. False: it counts. */
static bool choose_successor(struct core *core, struct choice *ret_choice) {
    const Topology *topology = &core->topology;
    if (!rule_hands_over_to_last_standby(topology) || !may_pass_over(core, topology->primary.member) ||
        !core_has_heard(core, rule_newest(topology)->standbys[0].member, HEARD_AGE) ||
        core_due(core, core->coordinator.sealed_at + OTHERS_WAIT))
        return false;
    choose(core, topology->primary.member, ret_choice);
    return true;
}

/* No member could follow one that it cannot connect to. And whatever kept a member from opening its epoch may keep it
 * from the next one, too. So others are tried first, even if they have less WAL. */
void candidate_choose(struct core *core, struct choice *ret_choice) {
    if (!pass_over(core, failed_member(core), "has just failed as primary", ret_choice) &&
        !pass_over(core, cut_off_member(core), "accepts no connections of other members", ret_choice) &&
        !choose_successor(core, ret_choice))
        choose(core, 0, ret_choice);
}

bool candidate_is_stuck(struct core *core) {
    struct choice choice;
    nsec wake_at = core->wake_at;
    choose(core, 0, &choice);
    core->wake_at = wake_at;
    return choice.is_beyond_us && all_reachable_report(core, 0);
}

static const Member *find_standby(const struct core *core, const char *site, bool with_room, char *ret_why,
                                  size_t size) {
    struct successor best = {0};
    ret_why[0] = '\0';
    EACH_MEMBER(member, &core->topology) {
        const Observation *seen = core_observation(core, member->id);
        bool is_wanted = *site != '\0' ? member_is_at(member, site) && member_may_succeed(member)
                                       : member_may_take_over(planted(JOBSITE) ? NULL : &core->topology, member);
        if (member->id == core->topology.primary.member || !is_wanted ||
            member_awaits_reclone(&core->topology, member) || !member_is_streaming(core, member) ||
            !member_is_caught_up(core, member) || (with_room && seen->room != ROOM_ENOUGH))
            continue;
        struct successor successor = successor_of(member, seen);
        successor.cut_off_from = reach_cut_off_from(core, member->id);
        if (successor_obstacle(seen) != NULL)
            snprintf(ret_why, size, "%s: %.150s", member->name, successor_obstacle(seen));
        else if (best.member == 0 || successor_compare(&successor, &best) < 0)
            best = successor;
    }
    return best.member != 0 ? topology_member(&core->topology, best.member) : NULL;
}

const Member *candidate_standby(const struct core *core, bool with_room, char *ret_why, size_t size) {
    return find_standby(core, "", with_room, ret_why, size);
}

const Member *candidate_at_site(const struct core *core, const char *site, char *ret_why, size_t size) {
    return find_standby(core, site, false, ret_why, size);
}

void candidate_foresee(struct core *core, uint32_t to, struct choice *ret_choice) {
    Intent recorded = core->topology.intent;
    nsec wake_at = core->wake_at;
    core->topology.intent = (Intent){.kind = INTENT_FAILOVER,
                                     .to = to,
                                     .epoch = core->topology.epoch,
                                     .accept_loss_bytes = UINT64_MAX,
                                     .accept_unknown_loss = true};
    candidate_choose(core, ret_choice);
    if (to != 0 && ret_choice->ruling.verdict == GATE_NO_ANSWER && ret_choice->bid.member == to &&
        awaits_primary(core, topology_member(&core->topology, to)))
        ret_choice->found = ret_choice->ruling.loss_unknown = true;
    core->topology.intent = recorded;
    core->wake_at = wake_at;
}
