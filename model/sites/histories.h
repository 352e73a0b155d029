/* What two members do that descend from one cluster, and no longer have one history. That happens after `ttorch
 * recover`, and after a majority of the voters was restored from snapshots or cloned. Each of the two judges by
 * itself, from the same facts, so at most one of them continues. The simulator uses the same function. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

struct history_side {
    uint32_t line;        /* each `ttorch recover` raises it above every line that its member knew of */
    bool serves;          /* it has a running primary, and contact with a majority */
    uint64_t decisions;   /* the index of its newest committed command */
    uint64_t tie_breaker; /* differs between the two histories */
};

enum history_verdict {
    HISTORY_CONTINUES,
    HISTORY_HOLDS, /* it chooses no primary until an operator has given one of the histories up */
    HISTORY_STOPS  /* it stops its PostgreSQL, keeps its data, and waits for an operator */
};

enum history_verdict histories_judge(const struct history_side *ours, const struct history_side *theirs);
