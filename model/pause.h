/* The pause in the replicated state. orchestrator/pause.h explains when each step is proposed, and why that is safe. */
#pragma once
#include "model/apply/apply.h"

/* Names the late deadline that the primary has now. It changes when a restarted primary gets a new one. */
uint64_t pause_term(const Pause *pause);
/* The most time that was left of that deadline when this was last recorded, on the primary's clock. */
uint32_t pause_left_ms(const Pause *pause);
/* The primary may write without a lease, so no epoch may end. */
bool pause_keeps_epoch(const Pause *pause);
/* What an operator wants of this member's PostgreSQL; NULL if nothing. */
const PauseOrder *pause_order(const Pause *pause, uint32_t member);

/* Applies a ChangePause. `topology_apply` has checked its version, and seals the epoch after PAUSE_ABANDONED. */
enum applied pause_change(Topology *topology, const History *history, uint64_t index, const Command *command,
                          struct error *why);
