#include "raft/conflicts.h"

/* Each record of the trail has the last index of a term. Returns 0 for an index that the log does not have. */
static raft_term find_term(const struct raft_trail *trail, raft_index index) {
    if (index == trail->snapshot.index)
        return trail->snapshot.term;
    for (unsigned at = trail->front; index > trail->offset && at != trail->back; at = (at + 1) % trail->size)
        if (index <= trail->records[at].index)
            return trail->records[at].term;
    return 0;
}

/* After a start, libraft knows only the snapshot to be committed. */
static bool has_other_term(const struct consensus *consensus, raft_index index, raft_term term) {
    const struct raft *raft = &consensus->engine.raft;
    if (index > raft->commit_index && index > consensus->committed.last)
        return false;
    raft_term own = find_term(&raft->trail, index);
    return own != 0 && own != term;
}

static bool entries_conflict(const struct consensus *consensus, const struct raft_append_entries *append) {
    for (unsigned i = 0; i < append->n_entries; i++) {
        const struct consensus_mark mark = {append->prev_log_index + 1 + i, committed_digest(&append->entries[i])};
        if (has_other_term(consensus, mark.index, append->entries[i].term) ||
            committed_compare(&consensus->committed, mark) == COMMITTED_DIFFERS)
            return true;
    }
    return has_other_term(consensus, append->prev_log_index, append->prev_log_term);
}

/* The leader of an earlier term can have other entries. libraft rejects those, and so tells it of the new term. */
bool conflicts_with_committed(const struct consensus *consensus, const struct raft_message *message) {
    const struct raft_install_snapshot *install = &message->install_snapshot;
    raft_term term = consensus->engine.raft.current_term;
    if (message->type == RAFT_APPEND_ENTRIES)
        return message->append_entries.term >= term && entries_conflict(consensus, &message->append_entries);
    return message->type == RAFT_INSTALL_SNAPSHOT && install->term >= term &&
           has_other_term(consensus, install->last_index, install->last_term);
}

bool conflicts_with_confirmed(const struct consensus *consensus, uint64_t raft_id, uint64_t last_index) {
    raft_index confirmed;
    return consensus->engine.started && raft_match_index(&consensus->engine.raft, raft_id, &confirmed) == 0 &&
           last_index < confirmed;
}
