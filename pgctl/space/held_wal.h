/* Gives up the slot of a member before its WAL fills this disk. That member then needs a clone, so a slot goes only if
 * that frees much: the WAL must be older than all that PostgreSQL, the archive and the other slots still need. */
#pragma once
#include <libpq-fe.h>

#include "base/limits.h"
#include "model/operation.h"

struct space;

struct held_rows {
    struct session *session;        /* NULL = no slot is being released */
    nsec unused_since[MEMBERS_MAX]; /* by member_place; 0 = the slot is in use, or holds no rows */
};

struct held_wal {
    enum { SLOT_KEPT, SLOT_DROPPING, SLOT_GIVEN_UP } slots[MEMBERS_MAX]; /* by member_place */
    uint64_t dropped_at_redo; /* WAL goes only at a checkpoint later than this one; 0 = none waits for that */
    uint32_t checkpoints_wanted;
    uint64_t asked_at_redo; /* a standby asks the primary again only when it has used the last checkpoint */
    nsec round_at, checkpoint_at;
};

/* Whether the slots must be examined now. The disk has lost `taken_bytes` since the last call. */
bool held_wal_wants_round(const struct space *space, uint64_t taken_bytes);
/* Queues a statement for each slot that must go. Returns true if a checkpoint must follow them. */
bool held_wal_judge(struct space *space, const PGresult *found);
/* The round must neither make nor advance this member's slot. */
bool held_wal_is_given_up(const struct space *space, const struct slot *member);

/* Removes the segments that end before `needed_lsn`, unless they wait for the archive. Returns their number. */
unsigned unneeded_wal_remove(const char *wal_directory, uint64_t needed_lsn, uint64_t segment_size);

/* Releases the rows of one slot that no standby has used for a while. */
void held_rows_judge(struct space *space, const PGresult *found);
void held_rows_forget(struct space *space);
