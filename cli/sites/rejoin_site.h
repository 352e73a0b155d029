/* `ttorch rejoin` for all members of a site that `ttorch recover` has left behind. */
#pragma once
#include "cli/common/ask.h"

/* This member is of a cluster with sites, and it or another member of its site waits for `ttorch rejoin`. */
bool rejoin_site_is_due(const struct cluster_status *own);
/* Says that the command has nothing to do, and returns the exit code. */
int rejoin_site_refuse(const struct cluster_status *own);
void rejoin_site_print_plan(const struct cluster_status *own);
/* Lets the other members follow, once this one has rejoined. Adds what came of it to `result`, and prints that unless
 * `is_quiet`. Returns the exit status. */
int rejoin_site(struct waiter *waiter, json_t *result, bool is_quiet);
/* After this member alone has rejoined: names the members of its site that still wait. */
void rejoin_site_print_waiting(const struct cluster_status *own);
