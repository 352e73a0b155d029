/* The invariants of one member's core. The simulator and core_world.c check them after each call of core_step.
 *
 * tests/sim/check.c judges a whole cluster by what its hosts really have. These checks see only what the core knows,
 * and call none of its functions, so they also hold in a unit test that invents the other members. */
#pragma once
#include "orchestrator/state/core.h"

/* The part of the state that a step is compared with. */
struct core_before {
    uint64_t index;
    uint32_t epoch;
    bool is_sealed;
    bool is_proposing[2]; /* by enum proposer */
};

struct core_before invariants_note(const struct core *core);
/* Returns the first invariant that the step has broken, as a sentence; NULL if all hold. */
const char *invariants_find_broken(struct core_before before, const struct event *event, const struct core *core,
                                   const struct actions *actions);
