/* The plan that `ttorch upgrade VERSION` shows after the checks: each failure, and what the upgrade needs and does. */
#pragma once
#include "client/cluster_status.h"

/* `upgrade` is the daemon's description of the upgrade whose checks have ended, with the report of each member. The
 * databases are surveyed through this host's PostgreSQL; where that is impossible, the plan says so. It never fails.
 * The result is what --json prints. The caller frees it. */
json_t *upgrade_plan_make(const struct cluster_status *cluster, const json_t *upgrade, unsigned to_major,
                          bool in_place);
/* The plan has a failure, so the upgrade must not begin. */
bool upgrade_plan_refuses(const json_t *plan);
/* Prints the failures with their remedies to stderr if there are any, and otherwise the plan to stdout. */
void upgrade_plan_print(const json_t *plan);
