/* Where the router of this host has its files. */
#pragma once
#include <stdbool.h>

#define ROUTER_UNIT              "ttorch-router"
#define ROUTER_USER              "ttorch-router" /* as in the unit file, like the next two */
#define ROUTER_SETTINGS_FILE     "/etc/ttorch/router.env"
#define ROUTER_DEFAULT_DIRECTORY "/var/lib/ttorch-router"

/* Returns TTORCH_ROUTER_DIRECTORY, as the container of a sidecar has it, or else the unit's directory. */
const char *router_place_directory(void);
/* Whether a router has been set up there. It does not need to run. */
bool router_place_exists(void);
