/* How far the primary has written while a standby lacks its WAL. The loss of a failover is measured from that position.
 * If only memory had it, a restart of the members that heard the primary last would leave the older position of a
 * member that was cut off. So every voter keeps it on disk, and tells it after a restart.
 *
 * A stored position only raises a loss. It never makes a loss known: nothing is stored while all standbys keep up. */
#pragma once
#include "orchestrator/state/core.h"

#define UNREPLICATED_EVERY msec(1000) /* WAL that a standby lacks for this long is stored, at most this often */

void unreplicated_step(struct core *core, struct actions *actions);
/* The furthest that any member has stored of this epoch; 0 = nothing. */
uint64_t unreplicated_end(const struct core *core, uint32_t epoch);
/* How far this member has heard a primary write, or has stored before its restart; timeline 0 = it has not. */
Position unreplicated_heard(const struct core *core);
