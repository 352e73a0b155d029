/* What follows when a majority finds the primary's host silent (quick/silence.h). With `failover: quick` the
 * coordinator seals the epoch. With both settings it records a false alarm if the primary is heard again before its
 * lease would have ended, so that operators can choose the setting by evidence. */
#pragma once
#include "base/error.h"
#include "orchestrator/state/core.h"

/* Whether `quick` would seal the epoch now, whatever the setting is. The numbers are for people. */
bool suspicion_holds(struct core *core, unsigned *ret_silent, unsigned *ret_voters);
/* Follows a suspicion to its end. Every voter does, because the Raft leader may be on the silent host. */
void suspicion_step(struct core *core, struct actions *actions);
/* FAILED if an operator asks for `quick`, and this cluster cannot use it. */
status suspicion_check_setting(const struct core *core, FailoverMode wanted, struct error *error) must_check;
