#include "orchestrator/data/claim.h"

#include "model/planted.h"
#include "model/sites/ticket.h"
#include "orchestrator/state/rule.h"

/* ---- this member's data directory ---- */

void claim_judge(struct core *core) {
    struct facts *facts = &core->facts;
    const Member *self = topology_member(&core->topology, core->self);
    core->claim.holds_data = false;
    core->claim.lost_data = core->claim.lost_data && facts->data_id == 0;
    if (!core->synced || !core->facts_known || self == NULL || facts->data_id == 0 || core_must_exchange(core))
        return;
    bool labelled = facts->ticket == core->config.run_id, recorded = self->ticket == core->config.run_id;
    if (planted(TICKET) || (labelled && recorded && self->held_data_id == facts->data_id))
        core->claim.holds_data = true;
    else if (!topology_may_claim(self, facts->data_id, facts->former_ticket, facts->ticket)) {
        facts->data_id = 0; /* it gets a new number */
        core->claim.lost_data = true;
    }
}

static bool may_claim(const struct core *core) {
    return core->synced && !core->claim.holds_data && core->facts.data == DATA_COMPLETE && core->facts.data_id != 0 &&
           !core_must_exchange(core);
}

bool claim_needs_label(const struct core *core) { return may_claim(core) && core->facts.ticket != core->config.run_id; }

bool claim_doubts(const struct core *core) {
    const Member *self = topology_member(&core->topology, core->self);
    const Topology *topology = &core->topology;
    if (!claim_needs_label(core))
        return false;
    if (topology->epoch != 0 && core->facts.given_timeline > topology->timeline_offset + topology->epoch)
        return true; /* only the Raft logs were reverted, so they lack the epoch of this timeline */
    return !core_is_primary(core) && (self->ticket == TICKET_ANY || self->ticket == 0) &&
           core->facts.given_timeline > topology->timeline_offset + RECOVER_JUMP;
}

void claim_propose(struct core *core, struct actions *actions) {
    if (!may_claim(core) || claim_needs_label(core))
        return;
    Command *command = core_propose(core, actions, PROPOSER_MEMBER, Command_claim_tag);
    if (command != NULL)
        command->body.claim = (Claim){.member = core->self,
                                      .data_id = core->facts.data_id,
                                      .former_ticket = core->facts.former_ticket,
                                      .ticket = core->config.run_id,
                                      .start_id = core->config.start_id};
}

/* ---- how much WAL each member had ---- */

void claim_note(struct core *core, Flushed heard) {
    Flushed *most = &core->claim.had[member_place(heard.member)];
    if (heard.data_id < most->data_id)
        return;
    if (heard.data_id == most->data_id &&
        (heard.epoch < most->epoch || (heard.epoch == most->epoch && heard.lsn <= most->lsn)))
        return;
    *most = heard;
}

/* Keeps the furthest position. One at the end of a page may be in the middle of a record: replay ends before that, so
 * the member would seem to have less WAL than it had. */
static void note_flushed(struct core *core, Flushed heard) {
    if (heard.lsn % WAL_PAGE != 0)
        claim_note(core, heard);
}

void claim_heard(struct core *core, uint32_t from, uint32_t epoch, uint64_t lsn, const Sender *senders,
                 unsigned count) {
    const Topology *topology = &core->topology;
    DataId data_id;
    if (epoch == 0 || epoch != topology->epoch || topology->primary.member != from)
        return;
    note_flushed(core, (Flushed){from, topology->primary.data_id, epoch, lsn});
    for (unsigned i = 0; i < count; i++)
        if (rule_sender_data(topology, &senders[i], epoch, &data_id))
            note_flushed(core, (Flushed){data_id.member, data_id.data_id, epoch, senders[i].flush_lsn});
}

void claim_learn(struct core *core, const Observation *seen) {
    for (unsigned i = 0; i < seen->heard_count; i++)
        if (topology_full_member(&core->topology, seen->heard[i].member) != NULL &&
            seen->heard[i].epoch <= core->topology.epoch)
            note_flushed(core, seen->heard[i]);
}

void claim_tell(const struct core *core, Observation *own) {
    const Topology *topology = &core->topology;
    /* A primary tells this when it gives up, because its successor can be chosen before it learns of the seal. */
    bool has_ended = topology->sealed || (topology->epoch != 0 && own->relinquished_epoch == topology->epoch);
    for (unsigned i = 0; i < topology->members_count && has_ended; i++) {
        const Flushed *heard = &core->claim.had[member_place(topology->members[i].id)];
        if (heard->data_id != 0 && member_is_full(&topology->members[i]) && own->heard_count < VOTERS_MAX)
            own->heard[own->heard_count++] = *heard;
    }
}
