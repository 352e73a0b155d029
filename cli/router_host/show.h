/* `ttorch status` for this host's router. */
#pragma once
#include <stdio.h>

#include "base/error.h"

/* Prints the state of a router that runs. Of a stopped one it prints only JSON, and fails. */
status router_show(FILE *out, bool as_json, bool colours, struct error *error) must_check;
/* Fails unless the router runs, and a member with a majority names a primary. */
status router_check_ready(struct error *error) must_check;
