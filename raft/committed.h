/* A digest of each recent entry that this member knows to be committed. Index and term do not identify an entry after a
 * majority was restored from snapshots, because that majority uses both again. Each command has the time of its
 * proposal, so two histories differ at every command after they have parted, and one comparison is enough. */
#pragma once
#include <raft.h>

#include "raft/consensus.h"

#define COMMITTED_KEPT 2048 /* more than libraft keeps */

struct committed {
    struct consensus_mark newest;
    uint64_t first, last; /* the indexes in `digests`; none while first > last, or while last is 0 */
    bool has_skipped;     /* a snapshot has replaced the entries behind `last` */
    uint32_t digests[COMMITTED_KEPT];
};

enum committed_match { COMMITTED_UNKNOWN, COMMITTED_SAME, COMMITTED_DIFFERS };

/* Takes the entries on disk up to the snapshot, or up to `newest` if they contain it. */
void committed_load(struct committed *committed, uint64_t snapshot_index, uint64_t first,
                    const struct raft_entry *entries, size_t count);
void committed_add(struct committed *committed, uint64_t index, const uint8_t *command, size_t length);
enum committed_match committed_compare(const struct committed *committed, struct consensus_mark mark);
/* 0 for an entry that is no command. */
uint32_t committed_digest(const struct raft_entry *entry);
