/* What a daemon does that was told to stop: as the primary it hands over first, if somebody is there to take over. */
#pragma once
#include "orchestrator/state/core.h"

#define HANDOVER_DEADLINE msec(15000) /* after this a primary stops without a successor */
#define HANDOVER_DRAIN    msec(10000) /* after this no member waits for transactions any more */

void handover_begin(struct core *core); /* the daemon was told to stop */
/* Asks for a switchover away from this member. */
void handover_propose(struct core *core, struct actions *actions);
/* Ends the daemon once there is nothing left for it to do. */
void handover_end(struct core *core, struct actions *actions);

/* ---- who stays: a member that was told to stop says so, and is gone in a moment ---- */

/* The member is heard, and was not told to stop. */
bool handover_stays(const struct core *core, uint32_t member);
/* A majority of the voters stays: else no lease is renewed, and soon nothing is recorded. */
bool handover_majority_stays(const struct core *core);
/* No majority stays, and that is because voters were told to stop. Voters that merely fell silent may be back before
 * the lease has run out. */
bool handover_majority_was_stopped(const struct core *core);
/* Another member could take over from us within moments. */
bool handover_successor_stays(const struct core *core);
