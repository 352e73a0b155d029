/* Debian's package of PostgreSQL makes a server, `main`, and starts it. While nobody has used that server, it only
 * stands in the way of ours. */
#pragma once
#include "base/platform/server.h"

/* If such a server has this port, it is stopped, and no longer starts at boot; its files stay. FAILED: somebody else
 * has the port, to whom nothing was done. `ret_server` is the server on the port; its name is "" if there is none. */
status unused_set_aside(unsigned port, struct server *ret_server) must_check;
/* The same, but it only looks: OK = unused_set_aside would stop that server. */
status unused_find(unsigned port, struct server *ret_server) must_check;
