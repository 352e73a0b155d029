/* A planned restart of the primary's ttorchd can take longer than the lease. So that daemon first gets a *restart
 * grant*:
 *
 *     old daemon:  proposes the grant -> applies it -> gives the guard a later deadline -> exits
 *     new daemon:  gets a lease -> lowers the guard's deadline to that lease -> proposes the end of the grant
 *
 * The grant is in the replicated state, and is void after a seal. So every voter, also a restarted one, knows of it
 * before it can release the epoch. A voter counts from when it learns of the grant (voter.c), and the primary
 * from when it proposed the grant, which is earlier.
 *
 * A daemon that keeps waking up late, for lack of processors or memory, could miss its lease too. It asks for the same
 * grant again and again, until it has been on time for a while. */
#pragma once
#include "orchestrator/state/core.h"

/* The daemon was told to exit, and to leave PostgreSQL to the next daemon. */
void restart_begin(struct core *core);
/* Gives the guard the later deadline, if this daemon has proposed the grant that was just applied. */
void restart_granted(struct core *core, struct actions *actions, const RestartGrant *grant);
/* Asks for the grant and ends the daemon, or gives back the grant of an earlier daemon. */
void restart_step(struct core *core, struct actions *actions);
