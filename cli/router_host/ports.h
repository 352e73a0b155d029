/* Makes sure that a router gets its two ports, now and after the next boot. */
#pragma once
#include "config/router/state.h"

/* Fails if a member of this host or another program has one of the ports. Changes nothing. `present` is the state of
 * the router that runs here now, or NULL. */
status ports_check(const struct router_settings *settings, const struct router_state *present,
                   struct error *error) must_check;
/* Stops an unused PostgreSQL of Debian's that has one of the ports, which ports_check has allowed. */
status ports_clear(const struct router_settings *settings, const struct router_state *present,
                   struct error *error) must_check;
