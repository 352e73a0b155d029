/* WAL crosses the link to a remote site once: one standby there streams from the primary, and the others from it.
 *
 * Each member chooses for itself, from what the others report. It follows the first member of its site
 * (model/relays.h) that streams from the primary, gets WAL, and has the WAL that this member needs. If there is
 * none, it follows the primary, and so becomes the relay of the members after it. */
#pragma once
#include "orchestrator/state/core.h"

/* ---- as a standby ---- */

void relay_step(struct core *core); /* before the next operation is chosen */
/* The member from which our PostgreSQL should stream. 0 = a relay is about to be ready, so nothing changes yet. */
uint32_t relay_wanted_upstream(const struct core *core);
/* The standby that primary_conninfo names; 0 = it names the primary, or no member. */
uint32_t relay_followed(const struct core *core);
/* That standby may have written WAL of its own. On the primary's timeline, only a comparison can tell them apart. */
bool relay_is_suspect(const struct core *core);
/* Adds to this member's observation. */
void relay_fill_observation(const struct core *core, Observation *own);
/* Adds what pgctl has to know as a relay, or behind one. */
void relay_fill_slots(const struct core *core, struct slots *slots);

/* ---- as the primary ---- */

/* The switchover leads to another site, whose standbys do not all stream from this primary yet. */
bool relay_delays_switchover(struct core *core);
