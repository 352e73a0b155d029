/* The coordinator's rules for the maintenance window. It records one restart job in each window that has work, and
 * orchestrator/jobs.c gives the members their turns. */
#pragma once
#include "orchestrator/state/core.h"

/* Records that job when it is due. True if something was proposed. */
bool window_propose(struct core *core, struct actions *actions);
/* Whether the next turn of that job can begin. If not, the status says what it waits for. */
bool window_admits_turn(struct core *core);
/* For the primary's turn while it has direct clients: whether they can still be forgotten. */
bool window_awaits_clients(struct core *core, const Job *job);
bool window_has_failed_over(const struct core *core, const Job *job);
/* Why that job must end as failed, if it has no next step; NULL if it can continue. The text is static. */
const char *window_find_failure(struct core *core, const Job *job);
