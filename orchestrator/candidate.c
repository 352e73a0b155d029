/* Only answers to the standing seal count. Together they must cover every rule that still stands, so that no
 * acknowledged commit is missing from all of them. And the chosen member must have at least as much WAL as every other
 * answer: that answer may be the only other place of an acknowledged commit, even if its member may not become primary.
 */
#include "orchestrator/candidate.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "model/founding.h"
#include "model/move.h"
#include "model/planted.h"
#include "model/quick.h"
#include "model/successor.h"
#include "model/upgrade/upgrade.h"
#include "orchestrator/answer.h"
#include "orchestrator/claim.h"
#include "orchestrator/pause.h"
#include "orchestrator/proof.h"
#include "orchestrator/reach.h"
#include "orchestrator/state/rule.h"
#include "orchestrator/state/votes.h"
#include "orchestrator/unreplicated.h"

#define ASYNC_WAIT    msec(1000)             /* `async` covers no rule: every member gets this time to answer */
#define OTHERS_WAIT   msec(1000)             /* after the seal: for another member than the one that has just failed */
#define REPLAY_FAVOUR msec(500)              /* after the seal: so long a better candidate may still replay */
#define FITTER_WAIT   msec(5000)             /* after the seal: for a member with fewer problems to fetch WAL */
#define COMING_WAIT   msec(5000)             /* after the seal: for the last primary, when all were started together */
#define IN_PLACE_WAIT msec(10000)            /* after the seal: for a primary that only restarts */
#define NAMED_WAIT    msec(1000)             /* after the seal: only the target of a switchover is eligible */
#define MOVE_WAIT     msec(5000)             /* the same for a target at another site */
#define MOVE_LATE     msec(30000)            /* the same if that site only waits for the old primary */
#define ASK_FIRST     msec(5000)             /* after the daemon's start: for the members that have yet to answer */
#define CALL_FIRST    msec(FOUNDING_CALL_MS) /* the same, if nobody else votes: see model/founding.h */
#define YOUNG_AGE     msec(10000) /* a coordinator that has run for longer was not started together with all others */

#define FETCHES        "%s is fetching missing WAL from %s, which cannot become primary"
#define FITTER_FETCHES "%s could not serve all clients; waiting up to 5 s for another standby to fetch its WAL"

/* Returns false, and says in `choice` what is missing. */
__attribute__((format(printf, 2, 3))) static bool not_yet(struct choice *choice, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(choice->why, sizeof choice->why, format, arguments);
    va_end(arguments);
    return false;
}

bool candidate_reports(const struct core *core, uint32_t member) {
    return answer_is_given(core, member) && !core_observation(core, member)->doubted;
}

/* How far the member's answer counts; lsn 0 = not at all. */
static Position counted_end(const struct core *core, uint32_t member) {
    return answer_is_given(core, member) ? proof_known_end(core_observation(core, member)) : (Position){0};
}

/* A doubted member may have commits of this rule after its fork, if ttorch has promoted it since. */
static bool reports_data(const struct core *core, const Rule *rule, DataId data_id) {
    const Observation *seen = core_observation(core, data_id.member);
    if (seen->doubted && seen->fork.timeline < core->topology.timeline_offset + rule->epoch &&
        data_id_equal(data_id, rule->primary) && topology_epoch(&core->topology, rule->epoch) != NULL)
        return false;
    return counted_end(core, data_id.member).lsn != 0 && !claim_has_less(core, data_id.member) &&
           (seen->data_id == data_id.data_id || planted(COPY));
}

/* The WAL reaches the base of an epoch after `epoch`. This lets a standby take the place of a member whose promotion
 * failed, if both had the same WAL before. */
static bool has_later_base(const Topology *topology, Position position, uint32_t epoch) {
    for (unsigned i = 0; i < topology->epochs_count; i++) {
        const Epoch *later = &topology->epochs[i];
        if (later->epoch > epoch && !later->doubted_base && later->base.timeline == position.timeline &&
            later->base.lsn <= position.lsn)
            return true;
    }
    return false;
}

/* A member that answers has WAL of a later epoch than the rule's, or all WAL with which such an epoch began. That epoch
 * began with everything that the rule covers. */
static bool later_epoch_reports(const struct core *core, uint32_t epoch) {
    if (planted(DOMIN))
        return false;
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        Position position = counted_end(core, core->topology.members[i].id);
        if (position.lsn == 0)
            continue;
        if (position.timeline > core->topology.timeline_offset + epoch)
            return true;
        if (core->coordinator.passed_over != 0 && has_later_base(&core->topology, position, epoch))
            return true;
    }
    return false;
}

static unsigned rule_reports(const struct core *core, const Rule *rule) {
    unsigned reports = 0;
    for (unsigned i = 0; i < rule->standbys_count; i++)
        reports += reports_data(core, rule, rule->standbys[i]);
    return reports;
}

static bool is_other_holder(const Member *member, uint32_t except) {
    return member->id != except && member_is_full(member) && member->held_data_id != 0;
}

static bool others_hold_data(const struct core *core, uint32_t except) {
    for (unsigned i = 0; i < core->topology.members_count; i++)
        if (is_other_holder(&core->topology.members[i], except))
            return true;
    return false;
}

static bool other_holders_answer(const struct core *core, uint32_t except) {
    for (unsigned i = 0; i < core->topology.members_count; i++)
        if (is_other_holder(&core->topology.members[i], except) && !answer_is_given(core, core->topology.members[i].id))
            return false;
    return true;
}

/* No other member has the commits of this rule. Its primary ran outside of ttorch since, and keeps its place. Without a
 * fork, only the WAL of another member shows that this is no older copy which has grown since. */
static bool heir_was_alone(const struct core *core, const Rule *rule) {
    uint32_t heir = core->coordinator.heir;
    if (rule->needed != 0 || heir != rule->primary.member)
        return false;
    const Observation *seen = core_observation(core, heir);
    uint32_t timeline = core->topology.timeline_offset + rule->epoch;
    bool has_opened = rule->epoch == core->topology.epoch && rule_last_epoch_opened(&core->topology);
    bool left_before = seen->fork.timeline == timeline
                           ? claim_has_less(core, heir)
                           : seen->fork.lsn != 0 && seen->fork.timeline < timeline && has_opened;
    bool was_restored = left_before || claim_ends_earlier(core, heir, rule->epoch);
    return seen->data_id == rule->primary.data_id && !was_restored &&
           (seen->fork.lsn != 0 || seen->verdict == WAL_SAME || !others_hold_data(core, heir));
}

static bool rule_covered(const struct core *core, const Rule *rule) {
    if (reports_data(core, rule, rule->primary) || heir_was_alone(core, rule) || later_epoch_reports(core, rule->epoch))
        return true;
    if (planted(WEAKENED) && topology_is_weakened(&core->topology) && rule->needed == 0)
        return true;
    return rule->needed > 0 && rule_reports(core, rule) >= rule->standbys_count - rule->needed + 1;
}

/* A member of the rule whose answer does not count, because its WAL is doubted; 0 = there is none. */
static uint32_t doubted_member_of(const struct core *core, const Rule *rule) {
    for (unsigned i = 0; i <= rule->standbys_count; i++) {
        DataId named = i == 0 ? rule->primary : rule->standbys[i - 1];
        const Observation *seen = core_observation(core, named.member);
        if (seen->doubted && seen->data_id == named.data_id && answer_is_given(core, named.member) &&
            !reports_data(core, rule, named))
            return named.member;
    }
    return 0;
}

/* The last primary answers with doubted WAL that goes at least as far as every other answer, and no comparison has
 * shown it to be another history. It may have every commit, and only the proof is missing. */
static bool primary_lacks_only_proof(const struct core *core) {
    uint32_t last = core->topology.primary.member;
    if (!answer_is_given(core, last))
        return false;
    const Observation *seen = core_observation(core, last);
    uint32_t other = proof_highest_answer(core, last);
    return seen->doubted && seen->verdict != WAL_DIFFERS &&
           (other == 0 || seen->position.lsn >= counted_end(core, other).lsn);
}

/* The members that answer have every commit that was acknowledged. Rules of epochs up to `accepted` need not be
 * covered: an operator accepted their loss. He did not know of later ones. */
static bool all_rules_covered(const struct core *core, uint32_t accepted, struct choice *choice) {
    for (unsigned i = 0; i < core->topology.rules_count; i++) {
        const Rule *rule = &core->topology.rules[i];
        if (rule_covered(core, rule) || rule->epoch <= accepted)
            continue;
        uint32_t doubted = doubted_member_of(core, rule);
        if (doubted == core->topology.primary.member && primary_lacks_only_proof(core) &&
            core_observation(core, doubted)->compared.lsn != 0 &&
            core_observation(core, doubted)->verdict == WAL_UNKNOWN)
            return not_yet(
                choice,
                "%s ran outside of ttorch, and its WAL could not be compared. If its data directory is no older copy: "
                "ttorch failover --to %s",
                core_member_name(core, doubted), core_member_name(core, doubted));
        if (doubted != 0)
            return not_yet(choice,
                           "%s ran outside of ttorch, and may lack acknowledged commits: start the other members; "
                           "\"ttorch failover\" shows the possible loss",
                           core_member_name(core, doubted));
        char text[96], standbys[32] = "";
        rule_text(&core->topology, rule, text, sizeof text);
        if (rule->needed > 0)
            snprintf(standbys, sizeof standbys, ", or %u of its standbys", rule->standbys_count - rule->needed + 1);
        return not_yet(choice,
                       "no member that answers has every acknowledged commit: start %s%.23s (rule %.50s); "
                       "\"ttorch failover\" shows the possible loss",
                       core_member_name(core, rule->primary.member), standbys, text);
    }
    return true;
}

static bool has_released(const struct core *core, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    return seen->released_seal == core->topology.seal_index || (planted(TAG) && seen->released_seal != 0) ||
           (planted(PRESEAL) && seen->expired_epoch == core->topology.epoch);
}

/* The voters that could release the epoch exist no more, as they lost their state. But the last primary's own data
 * directory answers the seal as a standby, so nobody writes to it. That also holds if its WAL is doubted. */
static bool primary_releases(const struct core *core) {
    DataId primary = core->topology.primary;
    return votes_are_lost(&core->topology) && answer_is_given(core, primary.member) &&
           core_observation(core, primary.member)->data_id == primary.data_id;
}

/* Any member that answers with doubted WAL; 0 = there is none. */
static uint32_t doubted_reporter(const struct core *core) {
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        uint32_t id = core->topology.members[i].id;
        if (answer_is_given(core, id) && core_observation(core, id)->doubted)
            return id;
    }
    return 0;
}

/* The voter knows of the seal, so the old primary's lease is not renewed any more. */
static bool has_released_or_finds_silence(const struct core *core, const Member *member) {
    return has_released(core, member) ||
           (core_observation(core, member->id)->silent_seal == core->topology.seal_index &&
            core_has_heard(core, member->id, SILENT_AGE));
}

/* So many standbys of every rule have detached that the old primary can acknowledge nothing, even if it runs. Covering
 * is not enough: other answers than those of standbys can cover a rule. */
static bool standbys_fence_primary(const struct core *core) {
    if (planted(ACCEPTED) && answer_accepted_failover(core) != NULL)
        return true;
    for (const Rule *rule = core->topology.rules; rule < core->topology.rules + core->topology.rules_count; rule++)
        if (rule_reports(core, rule) + rule->needed <= rule->standbys_count &&
            !(planted(UNPROTECTED) && rule->needed == 0))
            return false;
    return doubted_reporter(core) == 0;
}

static bool may_be_quick(const struct core *core) {
    unsigned saying, voters;
    return quick_is_allowed(&core->topology) && standbys_fence_primary(core) &&
           votes_majority(core, has_released_or_finds_silence, &saying, &voters);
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

/* The old primary has stopped. Or it need not have, and `ret_is_quick` says so. */
static bool majority_released(const struct core *core, struct choice *choice, bool *ret_is_quick) {
    unsigned released, voters;
    bool has_stopped = votes_majority(core, has_released, &released, &voters) || primary_releases(core);
    *ret_is_quick = !has_stopped && may_be_quick(core);
    if (has_stopped || *ret_is_quick)
        return true;
    if (release_is_impossible(core))
        return not_yet(
            choice, "%s has lost its vote and its data; stop ttorchd on %s, then run \"ttorch recover\" at the site %s",
            core_member_name(core, core->topology.primary.member), core->config.name, site_name(core->topology.site));
    return not_yet(
        choice,
        "waiting for a majority to confirm that the old primary has stopped writing (epoch %u: %u of %u voters)",
        core->topology.epoch, released, voters);
}

/* ---- who is wanted as the primary ---- */

static bool is_asked_for(const struct core *core, uint32_t member) {
    return core->topology.intent.kind == INTENT_SWITCHOVER && core->topology.intent.to == member;
}

bool candidate_missed_a_sort_order(const struct core *core, const Observation *seen) {
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        const Observation *other = core_observation(core, core->topology.members[i].id);
        if (core->topology.members[i].id != seen->member && other->sort_changes > seen->sort_changes &&
            other->position.timeline >= seen->position.timeline)
            return true;
    }
    return false;
}

/* The problem that keeps ttorch from choosing this member; NULL = there is none. An operator can accept it for a
 * switchover. The last primary only continues what it did, as a PostgreSQL without ttorch would. */
static const char *find_bar(const struct core *core, uint32_t member) {
    if ((is_asked_for(core, member) && core->topology.intent.accept_problems) ||
        member == core->topology.primary.member)
        return NULL;
    if (candidate_missed_a_sort_order(core, core_observation(core, member)))
        return "it has missed a change of the primary's sort order";
    return successor_bar(core_observation(core, member));
}

/* The site of the target has done its part of a move. Without a standby in its rule, only the old primary can confirm
 * that. It answers when its archiver has ended and its PostgreSQL has started again, which can outlast MOVE_WAIT. */
static bool move_is_prepared(const struct core *core, const Member *target) {
    const Topology *topology = &core->topology;
    if (!candidate_reports(core, target->id) || !core_has_heard(core, topology->primary.member, HEARD_AGE) ||
        rule_newest(topology) == NULL || rule_newest(topology)->needed != 0)
        return false;
    Position end = core_observation(core, target->id)->position;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        bool is_awaited = members_share_site(member, target) && member_is_full(member) && !member->witness &&
                          core_has_heard(core, member->id, HEARD_AGE);
        if (candidate_reports(core, member->id)
                ? position_compare(core_observation(core, member->id)->position, end) > 0
                : is_awaited)
            return false;
    }
    return true;
}

static nsec target_deadline(const struct core *core) {
    const Member *target = move_target(&core->topology);
    return core->coordinator.sealed_at + (target == NULL                   ? NAMED_WAIT
                                          : move_is_prepared(core, target) ? MOVE_LATE
                                                                           : MOVE_WAIT);
}

/* The target of a switchover is the only eligible member for one attempt, while it is heard and able. Afterwards the
 * members at the primary's site are eligible again. Returns 0 then. */
static uint32_t find_target(const struct core *core) {
    const Topology *topology = &core->topology;
    const Intent *intent = &topology->intent;
    const Member *target = topology_member(topology, intent->to);
    if (planted(STUCK) && move_target(topology) != NULL)
        return intent->to;
    if (intent->kind != INTENT_SWITCHOVER || intent->epoch != topology->epoch || intent->to == intent->from ||
        target == NULL || !member_may_succeed(target) || core->now >= target_deadline(core))
        return 0;
    const Observation *seen = core_observation(core, target->id);
    bool is_able = core_has_heard(core, target->id, HEARD_AGE) && !seen->leaving && seen->server == SERVER_STANDBY &&
                   !seen->doubted && successor_hindrance(seen) == NULL && find_bar(core, target->id) == NULL;
    return is_able && target->id != core->coordinator.passed_over ? target->id : 0;
}

/* After an Exchange without holders no other member has data, so the keeper's priority cannot matter. */
static bool has_only_side(const struct core *core, const Member *member) {
    const Topology *topology = &core->topology;
    return upgrade_is_opening(topology) && topology->rules[0].standbys_count == 0 &&
           topology->rules[0].primary.member == member->id && !member_is_remote(topology, member);
}

static bool is_eligible(const struct core *core, const Member *member) {
    if (find_target(core) != 0)
        return member->id == find_target(core);
    return (pause_may_promote(core, member) || has_only_side(core, member)) && find_bar(core, member->id) == NULL;
}

/* No other eligible standby has fewer problems that clients would meet. It need not have answered the seal, because a
 * standby takes its answer back while it fetches WAL. */
static bool is_fittest(const struct core *core, const Member *member) {
    unsigned lacks = successor_of(member, core_observation(core, member->id)).lacks;
    for (unsigned i = 0; i < core->topology.members_count && lacks > 0 && !is_asked_for(core, member->id); i++) {
        const Member *other = &core->topology.members[i];
        const Observation *seen = core_observation(core, other->id);
        if (!member_may_succeed(other) || !is_eligible(core, other) || !core_has_heard(core, other->id, HEARD_AGE) ||
            seen->server != SERVER_STANDBY || seen->doubted || other->id == core->coordinator.passed_over)
            continue;
        struct successor rival = successor_of(other, seen);
        if (!rival.hindered && rival.lacks < lacks)
            return false;
    }
    return is_eligible(core, member);
}

/* It is at the site of the next primary. */
static bool is_near(const struct core *core, const Member *member) {
    const Member *target = topology_member(&core->topology, find_target(core));
    return target != NULL ? members_share_site(member, target) : !member_is_remote(&core->topology, member);
}

/* The member with the most WAL, unless a wanted member has as much; else 0. */
static uint32_t find_source(const struct core *core, bool (*is_wanted)(const struct core *, const Member *)) {
    uint32_t source = 0;
    Position highest = {0};
    if (answer_accepted_failover(core) != NULL && answer_accepted_failover(core)->to != 0)
        return 0; /* an operator has chosen a member, whatever WAL others have */
    if (planted(FARHIGHEST) && move_target(&core->topology) != NULL)
        return 0;
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        const Member *member = &core->topology.members[i];
        if (!candidate_reports(core, member->id))
            continue;
        int order = position_compare(core_observation(core, member->id)->position, highest);
        if (order > 0 || (order == 0 && is_wanted(core, member))) {
            highest = core_observation(core, member->id)->position;
            source = is_wanted(core, member) ? 0 : member->id;
        } else if (order == 0 && source != 0 && is_near(core, member) &&
                   !is_near(core, topology_member(&core->topology, source))) {
            source = member->id;
        }
    }
    return source;
}

uint32_t candidate_source(const struct core *core) {
    const Member *self = topology_member(&core->topology, core->self);
    if (self == NULL || find_bar(core, core->self) != NULL)
        return 0;
    if (find_target(core) != 0 ? find_target(core) != core->self : member_is_remote(&core->topology, self))
        return 0;
    uint32_t source = find_source(core, is_eligible);
    bool is_early = core->now < core->coordinator.sealed_at + FITTER_WAIT; /* each member notes that time */
    return source == 0 && is_early && is_fittest(core, self) ? find_source(core, is_fittest) : source;
}

/* ---- the choice ---- */

/* Every data member at the primary's site that is heard has answered: there is nobody to wait for. */
static bool all_reachable_report(const struct core *core) {
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        const Member *member = &core->topology.members[i];
        bool is_awaited = !member_is_remote(&core->topology, member) || rules_name_member(&core->topology, member);
        if (!member->witness && !member->observer && is_awaited && core_has_heard(core, member->id, ASYNC_WAIT) &&
            !answer_is_given(core, member->id))
            return false;
    }
    return true;
}

/* The last primary answers, and does not cover its rule. It may be an older copy, and then a standby has more. Or it
 * has every commit, and only the proof is missing. max_loss is not meant for either. */
static bool async_waits_for_operator(const struct core *core, const struct choice *choice) {
    uint32_t last = core->topology.primary.member;
    const Observation *seen = core_observation(core, last);
    if (choice->member == last)
        return seen->doubted || !other_holders_answer(core, last);
    return primary_lacks_only_proof(core);
}

/* ---- the loss of a failover ---- */

/* Bytes of the history that ends at `told` which are not in the history that ends at `base`; UINT64_MAX = nobody knows.
 */
static uint64_t missing_bytes(const Topology *topology, Position base, Position told) {
    uint64_t common = base.lsn;
    if (base.timeline != told.timeline) {
        const Epoch *epoch = topology_epoch_of_timeline(topology, told.timeline);
        uint64_t end = epoch != NULL ? lineage_end(topology, epoch->epoch, base.timeline) : 0;
        if (end == 0)
            return position_compare(base, told) > 0 ? 0 : UINT64_MAX;
        common = end < common ? end : common;
    }
    return told.lsn > common ? told.lsn - common : 0;
}

static void add_loss(struct choice *choice, uint64_t bytes) {
    if (bytes == UINT64_MAX)
        choice->loss_unknown = true;
    else if (bytes > choice->lost_bytes)
        choice->lost_bytes = bytes;
}

/* How far the last primary that a running member has heard of had written; timeline 0 = there is none. */
static Position heard_end(const struct core *core) {
    const Epoch *heard = topology_epoch(&core->topology, core->primary_wal.epoch);
    if (heard == NULL)
        return (Position){0};
    uint64_t stored = unreplicated_end(core, heard->epoch);
    return (Position){heard->timeline, stored > core->primary_wal.lsn ? stored : core->primary_wal.lsn};
}

/* What would be lost: WAL that the last primary was heard to have written, or that another member has. It is unknown if
 * a rule is not covered, and nobody has heard its primary write, or not since a pause. */
static void measure_loss(const struct core *core, struct choice *choice) {
    const Topology *topology = &core->topology;
    Position heard = heard_end(core);
    if (choice->known.lsn == 0) {
        choice->loss_unknown = true;
        return;
    }
    choice->loss_unknown =
        core->coordinator.leaves_heir || (choice->member != topology->primary.member && primary_lacks_only_proof(core));
    for (unsigned i = 0; i < topology->rules_count; i++)
        if (!rule_covered(core, &topology->rules[i]) &&
            (topology->rules[i].epoch > core->primary_wal.epoch || pause_hides_primary_wal(core)))
            choice->loss_unknown = true;
    if (heard.timeline != 0)
        add_loss(choice, missing_bytes(topology, choice->known, heard));
    for (unsigned i = 0; i < topology->members_count; i++)
        if (counted_end(core, topology->members[i].id).lsn != 0)
            add_loss(choice, missing_bytes(topology, choice->known, counted_end(core, topology->members[i].id)));
}

/* The rule that `ttorch recover` leaves names only the survivor, so it proves nothing about the lost members, which may
 * even have continued. */
static void measure_loss_of_recovery(const struct core *core, struct choice *choice) {
    const Topology *topology = &core->topology;
    if (topology->restoring != 0 || upgrade_has_just_exchanged(topology) ||
        topology_epoch(topology, topology->epoch) != NULL) /* see apply_recover */
        return;
    choice->loss_unknown = true;
    if (topology->epochs_count > 0 && topology->epochs[topology->epochs_count - 1].epoch < topology->exchange_epoch)
        return; /* all known positions are those of another version */
    measure_loss(core, choice);
    if (topology->epochs_count > 0) { /* the survivor has restarted, so it has heard no primary */
        const Epoch *last = &topology->epochs[topology->epochs_count - 1];
        Position stored = {last->timeline, unreplicated_end(core, last->epoch)};
        if (stored.lsn != 0)
            add_loss(choice, missing_bytes(topology, choice->base, stored));
    }
    if (topology->intent.known_lsn > choice->base.lsn)
        add_loss(choice, topology->intent.known_lsn - choice->base.lsn);
    choice->loss_unknown = true;
}

/* The member has WAL that an earlier failover or a restore has given up. Its promotion would bring that back. */
static bool has_abandoned_wal(const struct core *core, Position known) {
    Position heard = heard_end(core);
    return known.timeline < heard.timeline && !position_is_prefix(&core->topology, known, heard);
}

static bool async_loss_allowed(struct core *core, struct choice *choice) {
    const Topology *topology = &core->topology;
    struct choice uncovered;
    if (all_rules_covered(core, 0, &uncovered))
        return true; /* nothing is lost: the old primary itself answers, for one */
    if (async_waits_for_operator(core, choice)) {
        memcpy(choice->why, uncovered.why, sizeof choice->why);
        return false;
    }
    if (!all_reachable_report(core) && !core_due(core, core->coordinator.sealed_at + ASYNC_WAIT))
        return not_yet(choice, "waiting up to 1 s for every member to report its WAL position");
    measure_loss(core, choice);
    choice->is_beyond_us = true;
    if (choice->loss_unknown)
        return not_yet(choice,
                       "waiting for %s, because the amount of lost WAL would be unknown; to fail over without it, use "
                       "\"ttorch failover\"",
                       core_member_name(core, topology->primary.member));
    if (has_abandoned_wal(core, choice->known))
        return not_yet(
            choice,
            "waiting for %s, because %s has WAL that a failover or a restore gave up; to fail over anyway, use "
            "\"ttorch failover\"",
            core_member_name(core, topology->primary.member), core_member_name(core, choice->member));
    if (choice->lost_bytes <= topology->settings.max_loss_bytes)
        return true;
    char loss[SIZE_TEXT_MAX], bound[SIZE_TEXT_MAX];
    return not_yet(
        choice,
        "failover to %s would lose %s of WAL, and max_loss is %s: waiting for %s; to fail over without it, use "
        "\"ttorch failover\"",
        core_member_name(core, choice->member), size_text(choice->lost_bytes, loss),
        size_text(topology->settings.max_loss_bytes, bound), core_member_name(core, topology->primary.member));
}

/* ---- a loss that an operator accepts ---- */

/* "48 kB of WAL", "an unknown amount of WAL, at least 48 kB" */
static const char *loss_text(const struct choice *choice, char *buffer, size_t size) {
    char bytes[SIZE_TEXT_MAX];
    size_text(choice->lost_bytes, bytes);
    if (!choice->loss_unknown)
        snprintf(buffer, size, "%s of WAL", bytes);
    else if (choice->lost_bytes == 0)
        snprintf(buffer, size, "an unknown amount of WAL");
    else
        snprintf(buffer, size, "an unknown amount of WAL, at least %s", bytes);
    return buffer;
}

/* The chosen member has all that any other answer has. */
static bool is_highest(const struct core *core, const struct choice *choice) {
    uint32_t other = proof_highest_answer(core, choice->member);
    if (core->coordinator.leaves_heir)
        return false;
    if (core_observation(core, choice->member)->doubted)
        return choice->member == core->coordinator.heir;
    return other == 0 || position_compare(counted_end(core, other), choice->base) <= 0;
}

static bool accepted_loss_suffices(const struct core *core, const Intent *accepted, struct choice *choice) {
    char loss[80], bound[SIZE_TEXT_MAX];
    struct choice unused;
    if (all_rules_covered(core, 0, &unused) && is_highest(core, choice))
        return true; /* a member that has everything has come back meanwhile */
    measure_loss(core, choice);
    if (choice->loss_unknown ? accepted->accept_unknown_loss : choice->lost_bytes <= accepted->accept_loss_bytes)
        return true;
    return not_yet(choice, "failover to %s would lose %s, and an operator accepted at most %s; see \"ttorch failover\"",
                   core_member_name(core, choice->member), loss_text(choice, loss, sizeof loss),
                   size_text(accepted->accept_loss_bytes, bound));
}

/* False while it still replays. `which` describes the member for people. */
static bool take_member(const struct core *core, uint32_t member, const char *which, struct choice *choice) {
    const Observation *seen = core_observation(core, member);
    char left[SIZE_TEXT_MAX];
    if (seen->replay_left != 0)
        return not_yet(choice, "waiting for %s, which %s, to replay %s of WAL", core_member_name(core, member), which,
                       size_text(seen->replay_left, left));
    *choice = (struct choice){.member = member, .base = seen->position, .data_id = seen->data_id};
    choice->known = proof_known_end(seen);
    if (choice->known.lsn == 0 && seen->verdict == WAL_SAME)
        choice->known = seen->compared;
    return true;
}

static const char *why_barred(const struct core *core, uint32_t member) {
    if (find_bar(core, member) != NULL)
        return "it has a problem that forbids an automatic takeover";
    if (member_is_remote(&core->topology, topology_member(&core->topology, member)))
        return "it is at another site";
    return topology_maintained(&core->topology, member) != NULL ? "it is in maintenance" : "its priority is 0";
}

/* The member that the operator named, whatever its priority, and however much WAL others have. */
static bool asked_reporter(const struct core *core, uint32_t to, struct choice *choice) {
    if (answer_is_given(core, to))
        return take_member(core, to, "an operator chose as the new primary", choice);
    return not_yet(choice, "%s does not answer, and an operator chose it as the new primary",
                   core_member_name(core, to));
}

static bool ask_for_a_choice(const struct core *core, uint32_t doubted, struct choice *choice) {
    choice->is_beyond_us = true;
    return not_yet(choice,
                   "%s ran outside of ttorch, and no other member is known to have all of its commits; choose the next "
                   "primary with \"ttorch failover --to\"",
                   core_member_name(core, doubted));
}

/* As it counts in the comparison. */
static uint64_t replay_left(struct core *core, uint32_t member) {
    uint64_t left = core_observation(core, member)->replay_left;
    return left != 0 && core_due(core, core->coordinator.sealed_at + REPLAY_FAVOUR) ? left : 0;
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
    if (answer_accepted_failover(core) != NULL || planted(HIGHEST))
        return false;
    if (find_source(core, is_fittest) == 0 || core_due(core, core->coordinator.sealed_at + FITTER_WAIT))
        return false;
    return !not_yet(choice, FITTER_FETCHES, core_member_name(core, best));
}

static bool best_reporter(struct core *core, struct choice *choice) {
    const Topology *topology = &core->topology;
    const Intent *accepted = answer_accepted_failover(core);
    if (accepted != NULL && accepted->to != 0)
        return asked_reporter(core, accepted->to, choice);
    if (core->coordinator.heir != 0)
        return take_member(core, core->coordinator.heir, "has the most WAL", choice);
    bool opened = rule_last_epoch_opened(topology);
    uint32_t source = find_source(core, is_eligible);
    struct successor best = {0};
    for (unsigned i = 0; i < topology->members_count; i++) {
        const Member *member = &topology->members[i];
        if (!candidate_reports(core, member->id))
            continue;
        struct successor candidate = successor_of(member, core_observation(core, member->id));
        candidate.position = core_observation(core, member->id)->position;
        candidate.cut_off_from = reach_cut_off_from(core, member->id);
        candidate.asked_for = is_asked_for(core, member->id);
        candidate.failed_last = !opened && topology->primary.member == member->id && !names_replaced_data(topology);
        candidate.replay_left = replay_left(core, member->id);
        if (planted(RETRY) && candidate.failed_last)
            continue;
        if (is_eligible(core, member) && (best.member == 0 || successor_compare(&candidate, &best) < 0))
            best = candidate;
    }
    if (best.member == 0 && source == 0 && doubted_reporter(core) != 0)
        return ask_for_a_choice(core, doubted_reporter(core), choice);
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
        return not_yet(choice, "waiting for an eligible standby to report its WAL position");
    }
    bool streams = source != 0 && best.position.timeline >= proof_first_clear_timeline(topology) &&
                   position_is_prefix(topology, best.position, core_observation(core, source)->position);
    bool lacks_wal = source != 0 && (streams || accepted == NULL) && !planted(HIGHEST);
    choice->is_beyond_us = lacks_wal && !streams;
    if (lacks_wal)
        return not_yet(
            choice,
            streams ? FETCHES
                    : "%s has diverged from %s, which has more WAL but cannot become primary; choose one of them with "
                      "\"ttorch failover --to\"",
            core_member_name(core, best.member), core_member_name(core, source));
    uint32_t highest = proof_highest_answer(core, best.member);
    if (accepted == NULL && highest != 0 && core_observation(core, highest)->doubted &&
        position_compare(counted_end(core, highest), best.position) > 0)
        return ask_for_a_choice(core, highest, choice);
    if (fitter_may_come(core, best.member, choice) || !take_member(core, best.member, "has the most WAL", choice))
        return false;
    choice->fetch_was_slow = accepted == NULL && find_source(core, is_fittest) != 0;
    return true;
}

/* What an operator wrote by hand is kept if that loses nothing else. */
static bool heir_may_come(struct core *core, struct choice *choice) {
    uint32_t awaited = proof_awaited_member(core);
    if (awaited != 0)
        snprintf(choice->why, sizeof choice->why, "comparing the WAL of %s, which ran outside of ttorch",
                 core_member_name(core, awaited));
    return awaited != 0;
}

/* In a pause, a standby confirms commits of a primary that an operator has promoted. So the heir may be the only member
 * left with these commits, and only an operator can pass it over. False: ttorch waits for that choice. */
static bool settle_heir(struct core *core, struct choice *choice) {
    const Intent *accepted = answer_accepted_failover(core);
    uint32_t heir = proof_find_heir(core);
    bool is_barred = heir != 0 && !is_eligible(core, topology_member(&core->topology, heir));
    bool is_taken = accepted != NULL ? accepted->to == 0 || accepted->to == heir : !is_barred;
    core->coordinator.heir = is_taken ? heir : 0;
    core->coordinator.leaves_heir = heir != 0 && !is_taken;
    if (!is_barred || accepted != NULL)
        return true;
    choice->is_beyond_us = true;
    return not_yet(choice,
                   "%s has the most WAL, from outside of ttorch, but %s; choose the next primary with "
                   "\"ttorch failover --to\"",
                   core_member_name(core, heir), why_barred(core, heir));
}

/* All members were stopped, and are started again. The last primary has more WAL than the others, if only the record of
 * its last checkpoint. If another member were chosen without it, it would have to be rewound or cloned. */
static bool old_primary_comes(struct core *core, struct choice *choice) {
    uint32_t id = core->topology.primary.member;
    if (core->now > core->started_at + YOUNG_AGE || answer_is_given(core, id) || !core_has_heard(core, id, HEARD_AGE) ||
        !core_observation(core, id)->coming || core_due(core, core->coordinator.sealed_at + COMING_WAIT))
        return false;
    snprintf(choice->why, sizeof choice->why,
             "waiting for %s, the last primary, which is starting and may have more WAL", core_member_name(core, id));
    return true;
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
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        uint32_t id = core->topology.members[i].id;
        if (id != core->self && core->heard_at[member_place(id)] != 0)
            return false;
    }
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
        if (candidate_was_asked(core, member))
            continue;
        return not_yet(choice, "ttorchd has just started and waits up to 5 s for an answer from %s", member->name);
    }
    return true;
}

/* A restart in its place ends the epoch, but not the member's turn: PostgreSQL first has to recover alone, which is the
 * way to fewer connections. The standbys have all commits, should that fail. */
static bool primary_restarts(struct core *core, struct choice *choice) {
    const Intent *intent = &core->topology.intent;
    if (intent->kind != INTENT_SWITCHOVER || intent->to != intent->from || intent->epoch != core->topology.epoch ||
        answer_is_given(core, intent->to))
        return false;
    bool is_lost =
        !core_has_heard(core, intent->to, HEARD_AGE) || core_due(core, core->coordinator.sealed_at + IN_PLACE_WAIT);
    if (is_lost)
        return false;
    snprintf(choice->why, sizeof choice->why, "%s restarts in its place", core_member_name(core, intent->to));
    return true;
}

static void say_who(const struct core *core, struct choice *choice) {
    char lsn[LSN_TEXT_MAX], loss[SIZE_TEXT_MAX];
    struct choice unused;
    const char *name = core_member_name(core, choice->member);
    lsn_text(choice->base.lsn, lsn);
    if (core->topology.restoring != 0 && choice->member == core->topology.primary.member)
        snprintf(choice->why, sizeof choice->why, "%s has the restored backup, up to %s on timeline %u", name, lsn,
                 choice->base.timeline);
    else if (upgrade_has_just_exchanged(&core->topology))
        snprintf(choice->why, sizeof choice->why, "%s has the data of PostgreSQL %u, up to %s on timeline %u", name,
                 core->topology.major, lsn, choice->base.timeline);
    else if (topology_epoch(&core->topology, core->topology.epoch) == NULL) /* see apply_recover */
        snprintf(choice->why, sizeof choice->why, "%s continues with its own data, up to %s on timeline %u", name, lsn,
                 choice->base.timeline);
    else if (choice->loss_unknown)
        snprintf(choice->why, sizeof choice->why,
                 "%s has WAL up to %s on timeline %u; an operator accepted an unknown loss", name, lsn,
                 choice->base.timeline);
    else if (choice->member == core->coordinator.heir)
        snprintf(choice->why, sizeof choice->why,
                 "%s has all of the cluster's WAL that other members report, and more from outside of ttorch, up to %s "
                 "on timeline %u",
                 name, lsn, choice->base.timeline);
    else if (all_rules_covered(core, 0, &unused) && is_highest(core, choice))
        snprintf(choice->why, sizeof choice->why, "%s has every acknowledged commit, up to %s on timeline %u", name,
                 lsn, choice->base.timeline);
    else
        snprintf(choice->why, sizeof choice->why, "%s has the most WAL, up to %s on timeline %u; known loss: %s", name,
                 lsn, choice->base.timeline, choice->lost_bytes > 0 ? size_text(choice->lost_bytes, loss) : "none");
}

/* A standby takes its answer back while it fetches. Then that is what all wait for, and no member must be started. */
static void name_the_fetch(const struct core *core, struct choice *choice) {
    uint32_t barred = find_source(core, is_eligible), unfit = find_source(core, is_fittest), data_id, epoch;
    char name[NAME_MAX_LENGTH + 1];
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        const Member *member = &core->topology.members[i];
        if (!core_has_heard(core, member->id, HEARD_AGE) || answer_is_given(core, member->id) ||
            !application_name_parse(core_observation(core, member->id)->upstream, name, &data_id, &epoch) || epoch != 0)
            continue;
        if (barred != 0)
            (void)not_yet(choice, FETCHES, member->name, core_member_name(core, barred));
        else if (unfit != 0)
            (void)not_yet(choice, FITTER_FETCHES, core_member_name(core, unfit));
    }
}

static bool target_comes(struct core *core, struct choice *choice) {
    uint32_t target = find_target(core);
    if (target == 0 || core_due(core, target_deadline(core)) || answer_is_given(core, target))
        return false;
    (void)not_yet(choice, "waiting for %s, the target of the switchover, to report its WAL position",
                  core_member_name(core, target));
    name_the_fetch(core, choice);
    return true;
}

static void choose(struct core *core, struct choice *ret_choice) {
    *ret_choice = (struct choice){0};
    const Intent *accepted = answer_accepted_failover(core);
    bool moves = move_target(&core->topology) != NULL && find_target(core) != 0; /* max_loss is not meant for that */
    bool async = core->topology.settings.durability == DURABILITY_ASYNC && !moves &&
                 (!upgrade_is_opening(&core->topology) || planted(UNCOVERED));
    bool is_quick;
    if (core->later_history[0] != '\0') {
        (void)not_yet(ret_choice, "%s knows decisions of the cluster that the voters lack; see \"ttorch status\" there",
                      core->later_history);
        return;
    }
    if (!majority_released(core, ret_choice, &is_quick) || heir_may_come(core, ret_choice))
        return;
    if (target_comes(core, ret_choice) || !settle_heir(core, ret_choice))
        return;
    if (core->topology.restoring != 0 && accepted == NULL && !answer_is_given(core, core->topology.primary.member)) {
        snprintf(ret_choice->why, sizeof ret_choice->why, "waiting for %s, which has the restored backup",
                 core_member_name(core, core->topology.primary.member));
        return;
    }
    ret_choice->is_beyond_us = !async && !all_rules_covered(core, accepted != NULL ? accepted->epoch : 0, ret_choice);
    if (ret_choice->is_beyond_us || !best_reporter(core, ret_choice)) {
        name_the_fetch(core, ret_choice);
        return;
    }
    if (accepted != NULL ? !accepted_loss_suffices(core, accepted, ret_choice)
                         : async && !async_loss_allowed(core, ret_choice))
        return;
    ret_choice->is_beyond_us = false;
    if (primary_restarts(core, ret_choice) || old_primary_comes(core, ret_choice) ||
        !others_were_asked(core, ret_choice))
        return;
    measure_loss_of_recovery(core, ret_choice);
    say_who(core, ret_choice);
    ret_choice->is_quick = is_quick;
    ret_choice->found = true;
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
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        const Member *member = &core->topology.members[i];
        if (!member_may_take_over(&core->topology, member) || !core_has_heard(core, member->id, HEARD_AGE))
            continue;
        unsigned count = reach_cut_off_from(core, member->id);
        least = count < least ? count : least;
        if (count > most && candidate_reports(core, member->id)) {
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
    return member != 0 && topology->settings.durability != DURABILITY_ASYNC && answer_accepted_failover(core) == NULL;
}

/* Chooses as if `member` were dead: if the others have every acknowledged commit without it. False: they do not, or
 * have not said so in time. */
static bool pass_over(struct core *core, uint32_t member, const char *why, struct choice *ret_choice) {
    if (!may_pass_over(core, member))
        return false;
    core->coordinator.passed_over = member;
    choose(core, ret_choice);
    core->coordinator.passed_over = 0;
    if (ret_choice->found)
        return true;
    if (all_reachable_report(core) || core_due(core, core->coordinator.sealed_at + OTHERS_WAIT))
        return false;
    snprintf(ret_choice->why, sizeof ret_choice->why, "%s %s; waiting up to 1 s for another standby to answer",
             core_member_name(core, member), why);
    return true;
}

/* The old primary starts at once if its successor has no other standby. It must not overtake that successor, so its
 * answer does not count for the choice at first. False: it counts. */
static bool choose_successor(struct core *core, struct choice *ret_choice) {
    const Topology *topology = &core->topology;
    if (!rule_hands_over_to_last_standby(topology) || !may_pass_over(core, topology->primary.member) ||
        !core_has_heard(core, rule_newest(topology)->standbys[0].member, HEARD_AGE) ||
        core_due(core, core->coordinator.sealed_at + OTHERS_WAIT))
        return false;
    core->coordinator.passed_over = topology->primary.member;
    choose(core, ret_choice);
    core->coordinator.passed_over = 0;
    return true;
}

/* No member could follow one that it cannot connect to. And whatever kept a member from opening its epoch may keep it
 * from the next one, too. So others are tried first, even if they have less WAL. */
void candidate_choose(struct core *core, struct choice *ret_choice) {
    if (!pass_over(core, failed_member(core), "has just failed as primary", ret_choice) &&
        !pass_over(core, cut_off_member(core), "accepts no connections of other members", ret_choice) &&
        !choose_successor(core, ret_choice))
        choose(core, ret_choice);
}

bool candidate_is_stuck(struct core *core) {
    struct choice choice;
    nsec wake_at = core->wake_at;
    choose(core, &choice);
    core->wake_at = wake_at;
    return choice.is_beyond_us && all_reachable_report(core);
}

static const Member *find_standby(const struct core *core, const char *site, bool with_room, char *ret_why,
                                  size_t size) {
    struct successor best = {0};
    ret_why[0] = '\0';
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        const Member *member = &core->topology.members[i];
        const Observation *seen = core_observation(core, member->id);
        bool is_wanted = *site != '\0' ? member_is_at(member, site) && member_may_succeed(member)
                                       : member_may_take_over(planted(JOBSITE) ? NULL : &core->topology, member);
        if (member->id == core->topology.primary.member || !is_wanted || !member_is_streaming(core, member) ||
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
    core->topology.intent = recorded;
    core->wake_at = wake_at;
}
