/* How long a command waits for work that grows with the data. Its default timeout is a time without progress. A
 * --timeout on the command line stays a total time, because scripts rely on that. */
#pragma once
#include "client/waiter.h"

/* Call this with each status. `member` does the work; NULL = any member. */
void patience_renew(struct waiter *waiter, const struct cluster_status *cluster, const char *member);
