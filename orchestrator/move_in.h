/* The coordinator of a cluster that follows a source chooses the first primary, once an operator has asked for that.
 * The gate (gate.h) judges the evidence, which each member collects after it has detached. */
#pragma once
#include "orchestrator/gate.h"

/* False: there is no request, or it has to wait, or the refusal was proposed. */
bool move_in_choose(struct core *core, struct actions *actions, struct bid *ret_bid);
/* Completes the Assign of that choice. */
void move_in_fill(const struct core *core, Command *command);
