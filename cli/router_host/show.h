/* `ttorch status` for this host's router. */
#pragma once
#include <stdio.h>

#include "base/error.h"

/* Prints the state of this host's router. If the router is stopped, it fails, and prints only with `as_json`. */
status router_show(FILE *out, bool as_json, bool colours, struct error *error) must_check;
/* Fails unless the router runs, and a member with a majority names a primary. */
status router_check_ready(struct error *error) must_check;
