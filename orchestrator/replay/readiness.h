/* Keeps one standby ready to take over. A standby must replay its WAL before it becomes primary, and PostgreSQL lets a
 * query hold that replay back for 30 s. None of this affects safety: the gate still judges every choice. */
#pragma once
#include "orchestrator/state/core.h"

/* Measures how fast this standby replays. Call it with each new fact. */
void readiness_measure(struct core *core);
/* For a standby that follows an open primary: EVICT if it must end the sessions that hold its replay back. */
struct next_op readiness_next_op(struct core *core);
/* Whether a standby that a switchover needs is still replaying, and can be expected to finish. */
bool readiness_is_awaited(const struct core *core);
/* After a seal: whether `member` could fetch and replay all WAL of `source` much sooner than `source` replays it. */
bool readiness_is_sooner(const struct core *core, uint32_t member, uint32_t source);
