/* Before a planned stop, the transactions of clients get time to finish. That is the drain:
 *
 *     NONE ---> WAITS ---------------> ENDS --------------------------> OVER ---> NONE
 *               clients are served     routers hold new clients, and    the stop; routers hold
 *               as usual               idle sessions are closed         until the server runs again
 *
 * The drain is no operation, so no operation ever waits for it. A rule that plans a stop returns the phase together
 * with its operation. As soon as another rule decides, the drain is called off. Each phase ends by this member's own
 * clock, even if pgctl reports nothing. */
#pragma once
#include "orchestrator/state/core.h"

/* The phase in which a planned stop is now; DRAIN_NONE if it needs no drain. After `limit` only transactions that
 * finish at once are waited for. */
enum drain_phase drain_find_phase(struct core *core, nsec limit);
/* Returns no operation until the drain is over, and then the STOP. */
struct next_op drain_then_stop(struct core *core, nsec limit, const char *why);
/* Enters the phase that comes with the next operation. */
void drain_enter_phase(struct core *core, struct actions *actions, struct next_op next);

bool drain_is_under_way(const struct core *core); /* and the stop has not begun */
bool drain_is_announced(const struct core *core); /* routers send no new clients here */
