/* A standby's copies of the subscribers' slots: makes them, advances them, and judges whether they are ready.
 *
 *   physical slots                      are created here, and advanced as far as the primary's
 *   logical slots from PostgreSQL 17 on are copied by PostgreSQL (sync_replication_slots)
 *   logical slots before that           are installed from the primary's files at a start, and advanced
 *
 * An installed copy is ready when this server has all that decoding needs from the copy's restart_lsn on: the WAL, the
 * snapshot at that position, and the old rows of the catalog. */
#pragma once
#include "pgctl/subscribers/slot_list.h"

/* Begins a round: forgets what an earlier primary has said. */
void copies_begin(struct subscribers *all);
/* Does what this slot's copy needs next. Returns whether it is ready. */
bool copies_keep(struct subscribers *all, const Slot *slot, const PGresult *found);
/* Ends a round: asks the primary how far its subscribers are. */
void copies_end(struct subscribers *all);
