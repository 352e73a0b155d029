/* Reads what a router gets from outside: Routes from a member or from its own file, and the list of members in its
 * settings. Pure. */
#pragma once
#include "base/error.h"
#include "router.pb.h"

#define ROUTE_SOURCES_MAX  VOTERS_MAX
#define ROUTE_DEFAULT_PORT 7432 /* of a member's ttorchd */

/* OK: every name, host and port is valid, no text has a control character, no server or source is there twice, and
 * `primary` is "" or one of the servers. FAILED leaves `ret_routes` undefined. */
status routes_decode(Routes *ret_routes, const uint8_t *bytes, size_t length, struct error *error) must_check;
/* Checks and cleans routes that were read in another way. These need not name a member. */
status routes_check(Routes *routes, struct error *error) must_check;

/* Reads a list such as "10.0.0.1, m2:7432, [::1]:7432", with commas or blanks between its items. The names stay "". */
status route_sources_parse(RouteSource ret_sources[static ROUTE_SOURCES_MAX], unsigned *ret_count, const char *text,
                           struct error *error) must_check;

#define MOVES_TEXT_MAX 1024 /* all reasons together have 700 bytes */
/* Says how many sessions would move in a planned stop, and why the others would not. `obstacles` has a count for each
 * Obstacle. Returns `ret_text`. */
const char *routes_describe_moves(const uint32_t *obstacles, char ret_text[static MOVES_TEXT_MAX]);

/* Returns NULL if the routes have no server of that name. */
const RouteServer *routes_server(const Routes *routes, const char *name);
/* Whether a router of this site prefers the server for readers. Without a site, "", it prefers none. */
bool route_is_near(const RouteServer *server, const char *site);
/* Whether the list has the host and the port of `wanted`. */
bool route_sources_have(const RouteSource *list, unsigned count, const RouteSource *wanted);
