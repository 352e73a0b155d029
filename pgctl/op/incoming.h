/* Receives the primary's WAL while a new copy replays the WAL that came with it.
 *
 * PostgreSQL streams only after it has replayed all WAL that it has. With a large database that takes so long that the
 * primary would give up the member's slot. So pg_receivewal reads from that slot meanwhile, and each complete segment
 * moves into pg_wal. It connects once, and only segments of the copy's own timeline are taken. So they come from the
 * primary that wrote the copy's WAL. The receiver ends with the START, and counts for no commit. */
#pragma once
#include "base/process/child.h"
#include "pgctl/host/datadir.h"

struct pgctl;

/* It begins as zeros. */
struct incoming {
    struct child *receiver;
    struct wal_files files;
    uint64_t next; /* where the next segment begins; 0 = nothing is received */
};

/* Before the first start of a data directory. Does nothing unless it is a copy with a long replay. */
void incoming_begin(struct pgctl *pgctl);
void incoming_take(struct pgctl *pgctl);
/* Whether the receiver must go on: so much WAL is left after `replayed` that the slot could be lost meanwhile. */
bool incoming_is_needed(const struct pgctl *pgctl, uint64_t replayed);
void incoming_end(struct pgctl *pgctl);
