/* This host's router, as `ttorch status`, `ttorch dsn` and `ttorch psql` see it. They read its state file, so they need
 * no privileges and no network. */
#pragma once
#include "config/router/files.h"

/* Whether this host has a router, and neither an option nor a settings file names a ttorchd. */
bool local_router_is_alone(void);
/* Whether this host has a router for the cluster that `ttorch` manages here, and no option names a ttorchd. */
bool local_router_serves_cluster(void);
/* Reads what the router has published last. */
status local_router_read(struct router_state *ret_state, bool *ret_runs, struct error *error) must_check;
/* The same, but it fails unless the router knows its cluster. */
status local_router_read_routes(struct router_state *ret_state, bool *ret_runs, struct error *error) must_check;
/* Reports that the router does not run, and how to start it. */
status local_router_refuse_stopped(struct error *error);
/* Returns NULL while there is no primary. */
const RouteServer *local_router_primary(const Routes *routes);
/* Prints the URLs for writes and for reads. */
void local_router_print_urls(FILE *out, const struct router_state *state);
