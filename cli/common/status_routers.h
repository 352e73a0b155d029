/* The routers in `ttorch status`. */
#pragma once
#include <stdio.h>

#include "client/cluster_status.h"

/* Prints nothing if the cluster has no router, and at most a dozen lines however many it has. */
void status_routers_print(FILE *out, const struct cluster_status *cluster, bool colours);
