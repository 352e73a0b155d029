/* Notices a primary whose host has gone back in time, although the Raft logs agree: the cluster has decided nothing
 * since the snapshot, so only the WAL shows it. Only the primary of an epoch writes on that epoch's timeline. So it
 * once had all WAL that any member has there, and all that it was heard to have written.
 *
 * Its data directory is then disowned like any restored one (claim.h), and the gate asks for the WAL of every member.
 */
#pragma once
#include "orchestrator/state/core.h"

/* In a sealed epoch, compares the last primary's answer with the WAL of all members. */
void setback_watch_last_primary(struct core *core);
/* As the running primary, compares our WAL with what the others have heard of it. If we have less, the host was resumed
 * from a snapshot with its memory. This member then disowns its data directory itself, because its new WAL has the
 * positions of other WAL, and may be the longer one by the time of the seal. */
void setback_watch_own_wal(struct core *core, struct actions *actions);
/* That has happened, so our primary must stop. */
bool setback_was_resumed(const struct core *core);

/* The last primary has answered the seal, and its WAL ends at this base. */
bool setback_is_whole(const struct core *core, Position base);
/* Our WAL goes beyond `left_at`, where the history has left its timeline. True: the primary of that timeline had
 * reported less, so it has forgotten our WAL. Those commits may be acknowledged, and only an operator gives them up. */
bool setback_keeps_wal(struct core *core, Position left_at);
