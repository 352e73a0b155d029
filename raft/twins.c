#include "raft/twins.h"

#include "base/checksum.h"
#include "base/str.h"
#include "raft/meeting.h"

#define MOVED_AFTER msec(60000) /* with a primary; an old host that is switched on later must not stop this one */

static uint32_t digest_address(const char *host, uint16_t port) {
    return crc32_update(port, (const uint8_t *)host, strlen(host));
}

uint32_t twins_digest_address(const struct member *member) {
    return digest_address(member->peer->address.host, member->peer->address.port);
}

static bool has_other_primary(const struct consensus *consensus, const PeerIdentity *theirs) {
    uint64_t ours = meeting_find_primary(consensus);
    return ours != 0 && theirs->primary_id != 0 && theirs->primary_id != ours;
}

static bool is_connected_elsewhere(const struct member *member, const PeerIdentity *theirs) {
    return peer_is_heard(member->peer) && (theirs->raft_id != member->raft_id || theirs->start_id != member->start_id ||
                                           theirs->start_count != member->start_count);
}

static bool serves_elsewhere(const struct consensus *consensus, const struct member *member,
                             const PeerIdentity *theirs) {
    const struct consensus_record record = member_record(consensus, member);
    return !member->peer->was_dialled && theirs->cluster_id == consensus->identity.cluster_id && record.host != NULL &&
           theirs->address != digest_address(record.host, record.port) && has_other_primary(consensus, theirs);
}

/* The connection of a crashed host stays for a moment, and members learn of a new primary one after the other. So the
 * caller is a copy only if the evidence lasts. */
status twins_check_caller(struct consensus *consensus, struct member *member, const PeerIdentity *theirs,
                          struct refusal *refusal) {
    struct meeting *met = &member->met;
    bool is_second = is_connected_elsewhere(member, theirs), is_related = meeting_is_related(consensus, theirs);
    if (theirs->stop == STOP_COPY && !member->peer->was_dialled) {
        refusal->code = is_second ? REFUSED_COPY : REFUSED_OTHERWISE;
        return error_set(&refusal->reason, "a copy of %s calls, which has stopped", member->name);
    }
    if (!is_second && !serves_elsewhere(consensus, member, theirs)) {
        met->caller_since = 0;
        return OK;
    }
    if (met->caller_start_id != theirs->start_id || met->caller_since == 0) {
        met->caller_start_id = theirs->start_id;
        met->caller_since = time_now();
    }
    if (is_related && theirs->cluster_id != consensus->identity.cluster_id && theirs->line < consensus->identity.line)
        refusal->code = REFUSED_REPLACED;
    else if (is_related && meeting_has_majority(consensus))
        refusal->code = time_now() < met->caller_since + OUTLIVES_LINK ? REFUSED_OTHERWISE : REFUSED_COPY;
    return error_set(&refusal->reason,
                     is_second ? "%s is already connected, from another directory or start"
                               : "%s calls from a new address, and has another primary",
                     member->name);
}

void twins_hear_verdict(struct consensus *consensus, const struct member *member, const PeerIdentity *theirs) {
    bool is_accepted = theirs->cluster_id == consensus->identity.cluster_id && engine_voters(consensus) > 1 &&
                       meeting_has_majority(consensus) && !has_other_primary(consensus, theirs);
    if (!is_accepted && !member->observer)
        meeting_stop(consensus, STOP_COPY, theirs,
                     STR_FORMAT("this host is a copy: another host runs as %s, according to %s",
                                consensus_self(consensus)->name, member->name));
}

/* After the only voter has moved, its old host can be switched on by mistake. The other members stop that one. */
static bool leads_other_members(const struct consensus *consensus) {
    for (unsigned i = 0; i < consensus->members_count; i++)
        if (i != consensus->self && consensus->members[i].peer->up)
            return engine_leads(consensus) && engine_voters(consensus) == 1 && meeting_find_primary(consensus) != 0;
    return false;
}

static bool is_original(const struct consensus *consensus, const PeerIdentity *theirs) {
    if (theirs->raft_id != consensus->identity.raft_id || !meeting_is_related(consensus, theirs))
        return false;
    if (theirs->address == twins_digest_address(consensus_self(consensus)))
        return true; /* our own name leads to it */
    return theirs->has_majority && (theirs->primary_id != 0 || !leads_other_members(consensus));
}

void twins_hear_twin(struct consensus *consensus, const PeerIdentity *theirs) {
    if (theirs->run_id == consensus->identity.run_id) /* the address leads to this host */
        peers_call_twin(consensus->peers, NULL);
    else if (is_original(consensus, theirs))
        meeting_stop(consensus, STOP_COPY, theirs,
                     STR_FORMAT("this host is a copy: another host runs as %s, at the address that the cluster knows",
                                consensus_self(consensus)->name));
}

void twins_tick(struct consensus *consensus, nsec now) {
    if (consensus->first_served_at == 0 && meeting_find_primary(consensus) != 0)
        consensus->first_served_at = now;
    bool has_moved = consensus->first_served_at != 0 && now > consensus->first_served_at + MOVED_AFTER;
    if (has_moved || consensus->side.copied_from != 0 || consensus->damage[0] != '\0')
        peers_call_twin(consensus->peers, NULL);
}
