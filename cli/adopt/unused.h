/* Debian's package of PostgreSQL makes a server, `main`, and starts it. While nobody has used that server, it only
 * stands in the way of ours. */
#pragma once
#include "base/error.h"

/* If such a server has this port, it is stopped, and no longer starts at boot; its files stay. FAILED: somebody else
 * has the port, to whom nothing was done. `ret_name` is the server's name, as 17/main; "" = it is none of Debian's. */
status unused_set_aside(unsigned port, char ret_name[static 64]) must_check;
/* The same, but it only looks: OK = unused_set_aside would stop that server. */
status unused_find(unsigned port, char ret_name[static 64]) must_check;
/* Whether one of Debian's servers has this port, is stopped, and starts at the next boot. */
bool unused_starts_at_boot(unsigned port, char ret_name[static 64]);
