/* How a switchover has ended, from /v1/status alone. */
#pragma once
#include "client/cluster_status.h"

struct switchover_plan {
    char from[NAME_MAX_LENGTH + 1];
    char to[NAME_MAX_LENGTH + 1];      /* "" = the best standby */
    int64_t epoch;                     /* in which it begins */
    char reached[NAME_MAX_LENGTH + 1]; /* the site at which the target was seen as the primary; "" until then */
};

enum switchover_outcome { SWITCHOVER_UNDER_WAY, SWITCHOVER_DONE, SWITCHOVER_FAILED };

/* `number` is that of the accepted request. */
enum switchover_outcome switchover_outcome(const struct switchover_plan *plan, int64_t number,
                                           const struct cluster_status *status);
