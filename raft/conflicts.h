/* Raft assumes that no member forgets what it has stored. A host that is restored from a snapshot does, and libraft
 * 0.22 does not survive the messages that follow:
 *
 * - Entries that contradict committed ones make raft_step fail. It frees them, and its caller frees them again.
 * - A snapshot that contradicts committed entries replaces the log, and lowers the commit index.
 * - A follower that lacks entries which it had confirmed fails an assertion of the leader, or never gets them again.
 *
 * raft_step's other errors on a message come from a malformed configuration (wire.c), from the disk or the network
 * (storage.c and engine.c hide those), or from a lack of memory. */
#pragma once
#include "raft/internal.h"

/* Whether a leader's message contradicts an entry that is committed here. */
bool conflicts_with_committed(const struct consensus *consensus, const struct raft_message *message);
/* Whether the member with this raft id has confirmed entries behind `last_index` to this leader. */
bool conflicts_with_confirmed(const struct consensus *consensus, uint64_t raft_id, uint64_t last_index);
