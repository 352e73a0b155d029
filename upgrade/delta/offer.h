/* The keeper's side serves the delta (format.h) to the standbys, and streams all later changes to their sides. */
#pragma once
#include "upgrade/task.h"

/* Starts the side, and keeps its WAL for each member that can be a holder. */
status offer_begin(struct task *task, struct error *error) must_check;
/* Waits until enough sides have all that the keeper's side has written, puts these holders into the report, and removes
 * the delta. Fails if too few standbys make progress. */
status offer_await_holders(struct task *task, struct error *error) must_check;
