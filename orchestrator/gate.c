/* The rules are in judge_succession, judge_founding and judge_move_in. The functions before each define its terms. */
#include "orchestrator/gate.h"

#include "model/move.h"
#include "model/planted.h"
#include "model/quick.h"
#include "model/restore.h"
#include "model/successor.h"
#include "model/upgrade/upgrade.h"
#include "orchestrator/data/unreplicated.h"
#include "orchestrator/pause.h"
#include "orchestrator/state/rule.h"
#include "orchestrator/state/votes.h"

static const Rule *rules_end(const struct core *core) { return core->topology.rules + core->topology.rules_count; }

static enum gate_verdict refuse_for(struct ruling *ruling, uint32_t other, enum gate_verdict verdict) {
    ruling->other = other;
    return verdict;
}

/* ---- which answers count ---- */

const Intent *gate_accepted_failover(const struct core *core) {
    const Intent *intent = &core->topology.intent;
    return core->topology.sealed && intent->kind == INTENT_FAILOVER ? intent : NULL;
}

bool gate_primary_went_back(const struct core *core) {
    return core->topology.sealed && core->setback.seal == core->topology.seal_index;
}

/* The last epoch has no rule, as after a failed move, so it acknowledged no commit. And the primary of `rule` has all
 * WAL with which that epoch began. */
static bool has_last_base(const struct core *core, const Rule *rule) {
    const Topology *topology = &core->topology;
    const Epoch *last = topology_epoch(topology, topology->epoch);
    return last != NULL && rule_newest(topology)->epoch < last->epoch &&
           gate_counts_for(core, 0, rule, rule->primary) &&
           position_compare(gate_known_end(core_observation(core, rule->primary.member)), last->base) >= 0;
}

/* A failover ignores a remote member while the members of the primary's site have every acknowledged commit. */
static bool is_asked(const struct core *core, const Member *member) {
    const Topology *topology = &core->topology;
    const Member *target = move_target(topology);
    if (!member_is_remote(topology, member) || planted(STRAY) || rules_name_site_of(topology, member))
        return true;
    for (const Rule *rule = topology->rules; rule < rules_end(core); rule++)
        if (rule->needed == 0 && (core_observation(core, member->id)->doubted || !has_last_base(core, rule)))
            return true;
    return gate_accepted_failover(core) != NULL || gate_primary_went_back(core) ||
           (target != NULL && members_share_site(member, target));
}

bool gate_has_answer(const struct core *core, uint32_t skipped, uint32_t member) {
    const Topology *topology = &core->topology;
    const Member *recorded = topology_member(topology, member);
    if (recorded == NULL || !topology->sealed || member == skipped || !is_asked(core, recorded))
        return false;
    const Observation *seen = core_observation(core, member);
    uint64_t seal = seen->doubted ? seen->doubted_seal : seen->prepared_seal;
    if (!member_is_full(recorded))
        return false; /* no rule names an observer, so no acknowledged commit is on its disk only */
    if (restore_excludes(topology, (DataId){member, seen->data_id}) && gate_accepted_failover(core) == NULL &&
        !planted(UNRESTORED))
        return false;
    if (seen->data_id <= topology->data_floor)
        return false; /* its WAL is that of the other side of an upgrade */
    if ((seen->data_id != recorded->held_data_id || recorded->ticket == 0) && !planted(COPY))
        return false; /* another data directory has taken its place, or it was restored from a backup */
    if (!core_has_heard(core, member, HEARD_AGE))
        return false; /* the member may be gone, and its data directory with it */
    if (seal != topology->seal_index && !(planted(TAG) && seal != 0))
        return false;
    if (seen->data != DATA_COMPLETE || seen->server != SERVER_STANDBY || seen->data_id == 0)
        return false;
    if (seen->doubted)
        return topology->protocol >= PROTOCOL_OF_GRANTS;
    /* WAL of an epoch that this coordinator does not know shows that another one leads by now. */
    return seen->position.timeline <= topology->timeline_offset + topology->epoch || planted(UNIQTL);
}

/* A fork at or after the compared answer claims WAL that the member was then found to lack. */
Position gate_known_end(const Observation *seen) {
    bool is_refuted = seen->verdict == WAL_DIFFERS && position_compare(seen->fork, seen->compared) >= 0;
    return !seen->doubted ? seen->position : is_refuted ? (Position){0} : seen->fork;
}

/* Returns how far the member's answer counts; lsn 0 = not at all. */
static Position counted_end(const struct core *core, uint32_t skipped, uint32_t member) {
    return gate_has_answer(core, skipped, member) ? gate_known_end(core_observation(core, member)) : (Position){0};
}

uint32_t gate_highest_answer(const struct core *core, uint32_t skipped, uint32_t except) {
    uint32_t highest = 0;
    EACH_MEMBER(member, &core->topology)
        if (member->id != except &&
            position_compare(counted_end(core, skipped, member->id), counted_end(core, skipped, highest)) > 0)
            highest = member->id;
    return highest;
}

static Position highest_end(const struct core *core, uint32_t skipped, uint32_t except) {
    return counted_end(core, skipped, gate_highest_answer(core, skipped, except));
}

bool gate_has_less(const struct core *core, uint32_t member) {
    const Flushed *most = &core->claim.had[member_place(member)];
    const Observation *seen = core_observation(core, member);
    Position end = gate_known_end(seen);
    return !planted(RESTORED) && most->data_id != 0 && seen->data_id == most->data_id &&
           end.timeline <= core->topology.timeline_offset + most->epoch && end.lsn < most->lsn;
}

/* ---- WAL that operators have written ---- */

uint32_t gate_doubted_answer(const struct core *core, uint32_t skipped) {
    EACH_MEMBER(member, &core->topology)
        if (gate_has_answer(core, skipped, member->id) && core_observation(core, member->id)->doubted)
            return member->id;
    return 0;
}

/* Such a standby may still point to the last primary, and would continue with other WAL of the same timeline. */
static bool some_standby_had_more(const struct core *core, Position position) {
    EACH_MEMBER(member, &core->topology) {
        const Flushed *had = &core->claim.had[member_place(member->id)];
        if (member->id != core->topology.primary.member && had->epoch == core->topology.epoch &&
            had->lsn > position.lsn)
            return true;
    }
    return false;
}

struct inheritance gate_judge_heir(const struct core *core, uint32_t skipped, uint32_t member) {
    const Observation *seen = core_observation(core, member);
    Position other = highest_end(core, skipped, member);
    bool has_fork = seen->fork.lsn != 0, is_compared = position_compare(seen->compared, other) == 0;
    if (other.lsn == 0 || planted(UNVERIFIED))
        return (struct inheritance){.inherits = true};
    if (has_fork ? position_compare(seen->fork, other) < 0
                 : member == core->topology.primary.member && some_standby_had_more(core, other))
        return (struct inheritance){.inherits = false};
    if (is_compared && seen->verdict != WAL_UNKNOWN)
        return (struct inheritance){.inherits = seen->verdict == WAL_SAME};
    return (struct inheritance){.inherits = has_fork, .may_change = !is_compared}; /* by its history file alone */
}

static bool is_heir(const struct core *core, struct bid bid) {
    return bid.heir != 0 && bid.member == bid.heir && gate_judge_heir(core, bid.skipped, bid.heir).inherits;
}

bool gate_primary_lacks_only_proof(const struct core *core, uint32_t skipped) {
    uint32_t last = core->topology.primary.member;
    const Observation *seen = core_observation(core, last);
    return gate_has_answer(core, skipped, last) && seen->doubted && seen->verdict != WAL_DIFFERS &&
           seen->position.lsn >= highest_end(core, skipped, last).lsn;
}

/* ---- covering: one of the answers has every commit that a rule allowed to be acknowledged ---- */

bool gate_counts_for(const struct core *core, uint32_t skipped, const Rule *rule, DataId data_id) {
    const Observation *seen = core_observation(core, data_id.member);
    if (seen->doubted && seen->fork.timeline < core->topology.timeline_offset + rule->epoch &&
        data_id_equal(data_id, rule->primary) && topology_epoch(&core->topology, rule->epoch) != NULL)
        return false; /* ttorch has promoted it after its fork, so this rule's commits lie behind that */
    return counted_end(core, skipped, data_id.member).lsn != 0 && !gate_has_less(core, data_id.member) &&
           (seen->data_id == data_id.data_id || planted(COPY));
}

/* |S| - k + 1 standbys of the rule answer. */
static bool standbys_cover(const struct core *core, uint32_t skipped, const Rule *rule) {
    unsigned answers = planted(ONELESS) ? 1 : 0;
    for (unsigned i = 0; i < rule->standbys_count; i++)
        answers += gate_counts_for(core, skipped, rule, rule->standbys[i]);
    return rule->needed > 0 && answers + rule->needed > rule->standbys_count;
}

/* A later epoch began with all commits of this one. Its base lets a standby take the place of a skipped member. */
static bool reaches_later_epoch(const Topology *topology, uint32_t skipped, Position end, uint32_t epoch) {
    for (const Epoch *later = topology->epochs; later < topology->epochs + topology->epochs_count; later++)
        if (skipped != 0 && later->epoch > epoch && !later->doubted_base && later->base.timeline == end.timeline &&
            later->base.lsn <= end.lsn)
            return true;
    return end.timeline > topology->timeline_offset + epoch;
}

static bool is_other_holder(const Member *member, uint32_t except) {
    return member->id != except && member_is_full(member) && member->held_data_id != 0;
}

/* No other member has the commits of this rule. Its primary ran outside of ttorch since, and keeps its place. Without a
 * fork, only the WAL of another member shows that this is no older copy which has grown since. */
static bool heir_was_alone(const struct core *core, struct bid bid, const Rule *rule) {
    if (rule->needed != 0 || bid.heir != rule->primary.member || !is_heir(core, bid))
        return false;
    const Observation *seen = core_observation(core, bid.heir);
    const Flushed *had = &core->claim.had[member_place(bid.heir)];
    uint32_t timeline = core->topology.timeline_offset + rule->epoch;
    bool has_opened = rule->epoch == core->topology.epoch && rule_last_epoch_opened(&core->topology);
    bool forks_earlier = seen->fork.timeline == timeline
                             ? gate_has_less(core, bid.heir)
                             : seen->fork.lsn != 0 && seen->fork.timeline < timeline && has_opened;
    bool ends_earlier = had->epoch == rule->epoch && seen->data_id == had->data_id && seen->position.lsn < had->lsn;
    EACH_MEMBER(member, &core->topology)
        if (is_other_holder(member, bid.heir) && seen->fork.lsn == 0 && seen->verdict != WAL_SAME)
            return false;
    return seen->data_id == rule->primary.data_id && !forks_earlier && !ends_earlier;
}

static bool is_covered(const struct core *core, struct bid bid, const Rule *rule) {
    if (gate_counts_for(core, bid.skipped, rule, rule->primary) || standbys_cover(core, bid.skipped, rule) ||
        heir_was_alone(core, bid, rule))
        return true;
    EACH_MEMBER(member, &core->topology) {
        Position end = counted_end(core, bid.skipped, member->id);
        if (end.lsn != 0 && reaches_later_epoch(&core->topology, bid.skipped, end, rule->epoch) && !planted(DOMIN))
            return true;
    }
    return (planted(WEAKENED) && topology_is_weakened(&core->topology) && rule->needed == 0) ||
           (planted(UNRESTORED) && core->topology.restoring != 0);
}

static const Rule *find_uncovered(const struct core *core, struct bid bid, uint32_t after_epoch) {
    for (const Rule *rule = core->topology.rules; rule < rules_end(core); rule++)
        if (rule->epoch > after_epoch && !is_covered(core, bid, rule))
            return rule;
    return NULL;
}

/* ---- the old primary acknowledges nothing any more ---- */

static bool has_released(const struct core *core, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    return seen->released_seal == core->topology.seal_index || (planted(TAG) && seen->released_seal != 0) ||
           (planted(PRESEAL) && seen->expired_epoch == core->topology.epoch);
}

/* The voters have lost their state. But the last primary's data directory answers as a standby, doubted or not. */
static bool primary_releases(const struct core *core, uint32_t skipped) {
    DataId primary = core->topology.primary;
    return votes_are_lost(&core->topology) && gate_has_answer(core, skipped, primary.member) &&
           core_observation(core, primary.member)->data_id == primary.data_id;
}

/* The voter knows of the seal, so it renews no lease. */
static bool has_released_or_finds_silence(const struct core *core, const Member *member) {
    bool finds_silence = core_observation(core, member->id)->silent_seal == core->topology.seal_index;
    return has_released(core, member) || (finds_silence && core_has_heard(core, member->id, SILENT_AGE));
}

/* So many standbys of every rule have detached that the old primary can acknowledge nothing, even if it runs. */
static bool may_be_quick(const struct core *core, uint32_t skipped) {
    unsigned saying, voters;
    if (!quick_is_allowed(&core->topology) || !votes_majority(core, has_released_or_finds_silence, &saying, &voters))
        return false;
    for (const Rule *rule = core->topology.rules; rule < rules_end(core); rule++)
        if (!standbys_cover(core, skipped, rule) && !(planted(UNPROTECTED) && rule->needed == 0))
            return planted(ACCEPTED) && gate_accepted_failover(core) != NULL;
    return gate_doubted_answer(core, skipped) == 0;
}

/* ---- the loss ---- */

/* Counts the bytes of the history that ends at `told` which are not in the history that ends at `base`. */
static void add_loss(const Topology *topology, Position base, Position told, struct ruling *ruling) {
    uint64_t common = base.lsn;
    if (told.lsn != 0 && base.timeline != told.timeline) {
        const Epoch *epoch = topology_epoch_of_timeline(topology, told.timeline);
        uint64_t end = epoch != NULL ? lineage_end(topology, epoch->epoch, base.timeline) : 0;
        if (end == 0) {
            ruling->loss_unknown |= position_compare(base, told) < 0;
            return;
        }
        common = end < common ? end : common;
    }
    if (told.lsn > common && told.lsn - common > ruling->lost_bytes)
        ruling->lost_bytes = told.lsn - common;
}

/* Returns how far the last primary that a running member has heard of had written; timeline 0 = there is none. */
static Position heard_end(const struct core *core) {
    const Epoch *heard = topology_epoch(&core->topology, core->primary_wal.epoch);
    if (heard == NULL)
        return (Position){0};
    uint64_t stored = unreplicated_end(core, heard->epoch);
    return (Position){heard->timeline, stored > core->primary_wal.lsn ? stored : core->primary_wal.lsn};
}

/* Measures the WAL that the last primary was heard to have written, or that another member has. The loss is unknown if
 * a rule is not covered, and no member has heard its primary write, or not since a pause. */
static void measure_loss(const struct core *core, struct bid bid, struct ruling *ruling) {
    const Topology *topology = &core->topology;
    ruling->loss_unknown |= ruling->known.lsn == 0 || (bid.heir != 0 && bid.heir != bid.member);
    ruling->loss_unknown |= bid.member != topology->primary.member && gate_primary_lacks_only_proof(core, bid.skipped);
    ruling->loss_unknown |=
        find_uncovered(core, bid, pause_hides_primary_wal(core) ? 0 : core->primary_wal.epoch) != NULL;
    if (ruling->known.lsn == 0)
        return;
    add_loss(topology, ruling->known, heard_end(core), ruling);
    if (gate_primary_went_back(core))
        add_loss(topology, ruling->known, core->setback.end, ruling);
    EACH_MEMBER(member, topology)
        add_loss(topology, ruling->known, counted_end(core, bid.skipped, member->id), ruling);
}

/* The rule that `ttorch recover` leaves names only the survivor, so it proves nothing about the lost members. */
static void measure_loss_of_recovery(const struct core *core, struct bid bid, struct ruling *ruling) {
    const Topology *topology = &core->topology;
    const Epoch *last = topology->epochs_count > 0 ? &topology->epochs[topology->epochs_count - 1] : NULL;
    ruling->loss_unknown = true;
    if (last != NULL && last->epoch < topology->exchange_epoch)
        return; /* all known positions are those of another version */
    measure_loss(core, bid, ruling);
    if (last != NULL) /* the survivor has restarted, so it has heard no primary */
        add_loss(topology, ruling->base, (Position){last->timeline, unreplicated_end(core, last->epoch)}, ruling);
    add_loss(topology, ruling->base, (Position){ruling->base.timeline, topology->intent.known_lsn}, ruling);
}

/* The last primary answers, and does not cover its rule. It may be an older copy, and then a standby has more. Or it
 * has every commit, and only the proof is missing. max_loss is not meant for either. */
static bool primary_is_unproven(const struct core *core, struct bid bid) {
    if (bid.member != core->topology.primary.member)
        return gate_primary_lacks_only_proof(core, bid.skipped);
    EACH_MEMBER(member, &core->topology)
        if (is_other_holder(member, bid.member) && !gate_has_answer(core, bid.skipped, member->id))
            return true;
    return core_observation(core, bid.member)->doubted;
}

static enum gate_verdict judge_loss(const struct core *core, struct bid bid, struct ruling *ruling) {
    const Intent *accepted = gate_accepted_failover(core);
    Position heard = heard_end(core);
    measure_loss(core, bid, ruling);
    if (accepted != NULL) {
        bool fits =
            ruling->loss_unknown ? accepted->accept_unknown_loss : ruling->lost_bytes <= accepted->accept_loss_bytes;
        return fits || planted(OVERLOSS) ? GATE_PASSES : GATE_LOSS_NOT_ACCEPTED;
    }
    if (primary_is_unproven(core, bid) && !planted(UNPROVEN))
        return GATE_PRIMARY_UNPROVEN;
    if (ruling->loss_unknown)
        return GATE_LOSS_UNKNOWN;
    if (ruling->known.timeline < heard.timeline && !position_is_prefix(&core->topology, ruling->known, heard) &&
        !planted(ABANDONED))
        return GATE_ABANDONED_WAL; /* an earlier failover or a restore has given it up */
    bool fits = ruling->lost_bytes <= core->topology.settings.max_loss_bytes;
    return fits || planted(MAXLOSS) ? GATE_PASSES : GATE_OVER_MAX_LOSS;
}

/* ---- after a seal: a failover, a switchover, a recovery, a restore or an upgrade ---- */

/* max_loss is not meant for a move to another site, nor for the first primary of another version. */
static bool must_cover(const Topology *topology, uint32_t member) {
    const Member *target = move_target(topology);
    return topology->settings.durability != DURABILITY_ASYNC || (target != NULL && target->id == member) ||
           (upgrade_is_opening(topology) && !planted(UNCOVERED));
}

static bool has_most_wal(const struct core *core, struct bid bid) {
    const Observation *seen = core_observation(core, bid.member);
    if (seen->doubted || bid.heir != 0)
        return is_heir(core, bid);
    return position_compare(highest_end(core, bid.skipped, bid.member), seen->position) <= 0 || planted(HIGHEST) ||
           (planted(FARHIGHEST) && move_target(&core->topology) != NULL);
}

static enum gate_verdict judge_succession(const struct core *core, struct bid bid, struct ruling *ruling) {
    const Topology *topology = &core->topology;
    const Intent *accepted = gate_accepted_failover(core);

    /* 1. The old primary has stopped, or can acknowledge nothing. No operator can waive this. */
    ruling->is_quick =
        !votes_majority(core, has_released, &ruling->released, &ruling->voters) && !primary_releases(core, bid.skipped);
    if (ruling->is_quick && !may_be_quick(core, bid.skipped))
        return GATE_UNRELEASED;

    /* 2. A restore continues with the restored data. */
    if (topology->restoring != 0 && accepted == NULL && !gate_has_answer(core, bid.skipped, topology->primary.member) &&
        !planted(UNRESTORED))
        return GATE_NOT_RESTORED;

    /* 3. The answers cover every rule. An operator can waive those that existed at the time of the request. */
    ruling->uncovered = find_uncovered(core, bid, accepted != NULL ? accepted->epoch : 0);
    if (ruling->uncovered != NULL && must_cover(topology, bid.member))
        return GATE_UNCOVERED;

    /* 4. The member has answered this seal, with the data directory that the cluster knows. */
    if (!gate_has_answer(core, bid.skipped, bid.member))
        return GATE_NO_ANSWER;
    const Observation *seen = core_observation(core, bid.member);
    ruling->known = gate_known_end(seen).lsn == 0 && seen->verdict == WAL_SAME ? seen->compared : gate_known_end(seen);

    /* 5. It has the WAL of every other answer, which may be the only other place of an acknowledged commit. */
    bool has_most = has_most_wal(core, bid);
    if (!has_most && accepted == NULL)
        return refuse_for(ruling, gate_highest_answer(core, bid.skipped, bid.member), GATE_LACKS_WAL);

    /* 6. If the last primary has gone back in time, its standbys may have too. So the WAL of every member counts. */
    bool is_behind =
        gate_primary_went_back(core) && position_compare(core->setback.end, ruling->known) > 0 && !planted(WENTBACK);
    if (is_behind && accepted == NULL)
        return refuse_for(ruling, core->setback.member, GATE_WENT_BACK);

    /* 7. It loses nothing, or no more than an operator or max_loss allows. */
    bool is_complete = has_most && !is_behind && find_uncovered(core, bid, 0) == NULL;
    enum gate_verdict verdict = is_complete ? GATE_PASSES : judge_loss(core, bid, ruling);
    if (verdict != GATE_PASSES)
        return verdict;

    /* The history must not promise more than the rules above have shown. */
    if ((gate_primary_went_back(core) && core->setback.outruns_standbys) ||
        (core->rival_epoch == topology->epoch && !planted(RIVAL)))
        ruling->loss_unknown = true;
    if (topology_epoch(topology, topology->epoch) == NULL && topology->restoring == 0 &&
        !upgrade_has_just_exchanged(topology))
        measure_loss_of_recovery(core, bid, ruling);
    ruling->has_every_commit = is_complete && !ruling->loss_unknown && !gate_primary_went_back(core);
    return GATE_PASSES;
}

/* ---- the first primary of a new cluster ---- */

static bool takes_part(const Member *member) { return member_is_full(member) && !member->leaves; }

static enum gate_verdict judge_founding(const struct core *core, uint32_t id, struct ruling *ruling) {
    const Observation *own = id != 0 ? core_observation(core, id) : NULL;
    EACH_MEMBER(member, &core->topology) {
        const Observation *seen = core_observation(core, member->id);
        if (!takes_part(member) || (planted(FIRSTCOME) && !seen->synced))
            continue;
        /* 1. Every member has said whether it has a database. */
        if (!core_has_caught_up(core, member))
            return refuse_for(ruling, member->id, GATE_UNHEARD);
        if (!member->witness && (seen->data == DATA_UNKNOWN || seen->data == DATA_REFUSED))
            return refuse_for(ruling, member->id, GATE_UNUSABLE_DATA);
        /* 2. No other member has one, except one that this cluster has numbered and then replaced. */
        bool is_replaced = own != NULL && seen->data_id != 0 && seen->data_id < own->data_id;
        if (member->id != id && !member->witness && seen->data == DATA_COMPLETE && !is_replaced && !planted(TWODATA))
            return refuse_for(ruling, member->id, GATE_OTHER_DATA);
    }
    /* 3. The member runs the data directory that has its number, and has reported where its WAL ends. */
    if (own == NULL || own->data_id == 0 || own->data_id != topology_member(&core->topology, id)->data_id)
        return GATE_NO_ANSWER;
    bool is_ready = own->server == SERVER_PRIMARY || (own->server == SERVER_STANDBY && own->bootstrap_ready);
    return is_ready && own->position.lsn != 0 && own->position.timeline != 0 ? GATE_PASSES : GATE_NO_ANSWER;
}

/* ---- the first primary after a source. No lease fences the source, so these rules need evidence instead ---- */

static bool has_copy(const struct core *core, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    return takes_part(member) && !member->witness && seen->data == DATA_COMPLETE && successor_hindrance(seen) == NULL;
}

bool gate_has_left_source(const struct core *core, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    return has_copy(core, member) && core_has_caught_up(core, member) && seen->bootstrap_ready && seen->data_id != 0 &&
           seen->position.timeline != 0 && seen->source.number == core->history.source.number;
}

static enum gate_verdict judge_end_of_source(const struct core *core, const Observation *own) {
    if (own->source.state != SOURCE_STOPPED && !planted(SOURCESILENT))
        return GATE_SOURCE_SILENT; /* a host that does not answer may still take writes */
    EACH_MEMBER(member, &core->topology)
        if (position_compare(core_observation(core, member->id)->source.newest, own->position) > 0 &&
            !planted(SOURCEAHEAD))
            return GATE_SOURCE_AHEAD;
    if (!own->source.ends_cleanly && !planted(SOURCECRASH))
        return GATE_SOURCE_CRASHED;
    return own->source.was_shut_out && !planted(SHUTOUT) ? GATE_SOURCE_SHUT_OUT : GATE_PASSES;
}

static enum gate_verdict judge_move_in(const struct core *core, uint32_t id, struct ruling *ruling) {
    /* 1. No member finds the source running. No operator can waive this. */
    EACH_MEMBER(member, &core->topology)
        if (gate_has_left_source(core, member) && core_observation(core, member->id)->source.state >= SOURCE_RUNS &&
            !planted(SOURCERUNS))
            return refuse_for(ruling, member->id, GATE_SOURCE_RUNS);

    /* 2. Every member is heard, and each copy has a final position. */
    EACH_MEMBER(member, &core->topology) {
        if (!takes_part(member) || (planted(ANYCOPY) && id != 0))
            continue;
        if (!core_has_caught_up(core, member))
            return refuse_for(ruling, member->id, GATE_UNHEARD);
        bool may_have_copy = !member->witness && core_observation(core, member->id)->data == DATA_UNKNOWN;
        if (may_have_copy || (has_copy(core, member) && !gate_has_left_source(core, member)))
            return refuse_for(ruling, member->id, GATE_UNREPORTED);
    }
    if (id == 0 || !gate_has_left_source(core, topology_member(&core->topology, id)))
        return GATE_NO_ANSWER;

    /* 3. No copy has more WAL. */
    uint32_t highest = id;
    EACH_MEMBER(member, &core->topology)
        if (gate_has_left_source(core, member) && position_compare(core_observation(core, member->id)->position,
                                                                   core_observation(core, highest)->position) > 0)
            highest = member->id;
    if (highest != id && !planted(SHORTCOPY))
        return refuse_for(ruling, highest, GATE_LACKS_WAL);

    /* 4. The source has shut down at that position, and has not run since. Or an operator says that it is off. */
    enum gate_verdict evidence = judge_end_of_source(core, core_observation(core, id));
    ruling->loss_unknown = evidence != GATE_PASSES;
    return core->history.source.is_off ? GATE_PASSES : evidence;
}

/* ---- every primary ---- */

struct ruling gate_judge(const struct core *core, struct bid bid) {
    struct ruling ruling = {.base = bid.member != 0 ? core_observation(core, bid.member)->position : (Position){0}};
    /* All other rules rest on the replicated state, so no member may know a later one. No operator can waive this. */
    if (core->later_history[0] != '\0' && !planted(LATER))
        ruling.verdict = GATE_LATER_HISTORY;
    else if (core->topology.follows)
        ruling.verdict = judge_move_in(core, bid.member, &ruling);
    else if (core->topology.epoch == 0)
        ruling.verdict = judge_founding(core, bid.member, &ruling);
    else
        ruling.verdict = judge_succession(core, bid, &ruling);
    return ruling;
}
