/* A voter finds out whether the primary's whole host is silent. It asks that host's kernel by knocks (net/knock.h), so
 * a ttorchd that is slow, stalled or restarting does not look like a lost host.
 *
 * After KNOCK_AFTER_MS without a sign of the primary, the voter knocks at every other voter, in rounds. A round counts
 * if a majority has answered and the primary's host has not. So neither a stall of this voter nor a failure of the
 * whole network counts. Any sign of the primary sets the count back.
 *
 * A distant host, or one behind a firewall, would look silent whenever its daemon is late. So the voter rehearses its
 * knocks while it hears the others, and watches only a host that has answered a rehearsal. */
#pragma once
#include "orchestrator/state/core.h"

/* A message has come from this member. */
void silence_hear(struct core *core, uint32_t member);
/* The round that ACTION_KNOCK began has ended. */
void silence_end_round(struct core *core, struct actions *actions, const struct knocks *round);
/* Begins the next round or rehearsal, if one is due. */
void silence_step(struct core *core, struct actions *actions);
/* Adds what the knocks have shown to this member's observation. */
void silence_tell(const struct core *core, Observation *own);
