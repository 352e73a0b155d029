/* What operators learn of routers: the names that the cluster has, and the processes that follow this member. Routers
 * follow every voting member, so each of these knows all that can reach it. An observer knows only the names. */
#pragma once
#include "api/requests.h"
#include "publish/json.h"

#define ROUTERS_IN_STATUS 10 /* the status stays small however many there are */

/* What the processes of one name have reported, in sum. */
struct router_sum {
    const char *name;
    unsigned first, processes; /* their places in the census */
    uint64_t writers, readers, held, refused;
};

/* Whether routers follow this member. If they do not, the sums say nothing. */
bool routers_are_counted(const struct view *view);
/* Goes through the names in their order. `*sum` is all zeros at first, and `*at` is 0. False: there is no other. */
bool routers_next(const struct view *view, unsigned *at, struct router_sum *sum);

/* For the status: totals, and the routers that need attention first. */
json_t *routers_summary(const struct view *view);
/* Every router with each of its processes, and the members that a router can follow. */
char *routers_json(const struct view *view, const struct config *config);

request_reader read_add_router, read_remove_router;
