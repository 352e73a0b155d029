#include "net/routes.h"

#include <pb_decode.h>
#include <stdlib.h>

#include "base/names.h"
#include "base/str.h"

#define SEPARATORS ", \t\r\n"

_Static_assert(sizeof((Routes *)0)->sources / sizeof(RouteSource) == ROUTE_SOURCES_MAX, "sources");
_Static_assert(sizeof((Routes *)0)->servers / sizeof(RouteServer) == DATA_MEMBERS_MAX, "servers");

static bool is_place(const char *host, unsigned long port) {
    return (host_is_numeric(host) || host_is_name(host)) && port >= 1 && port <= UINT16_MAX;
}

/* ---- Routes ---- */

static bool has_server(const Routes *routes, unsigned count, const char *name) {
    for (unsigned i = 0; i < count; i++)
        if (strcmp(routes->servers[i].name, name) == 0)
            return true;
    return false;
}

static bool has_source(const Routes *routes, unsigned count, const char *name) {
    for (unsigned i = 0; i < count; i++)
        if (strcmp(routes->sources[i].name, name) == 0)
            return true;
    return false;
}

status routes_decode(Routes *ret_routes, const uint8_t *bytes, size_t length, struct error *error) {
    Routes *routes = ret_routes;
    pb_istream_t stream = pb_istream_from_buffer(bytes, length);
    memset(routes, 0, sizeof *routes);
    if (!pb_decode(&stream, Routes_fields, routes))
        return error_set(error, "malformed routes of %zu bytes: %s", length, PB_GET_ERROR(&stream));
    if (!name_is_valid(routes->member))
        return error_set(error, "the routes have no valid name of their member");
    return routes_check(routes, error);
}

status routes_check(Routes *routes, struct error *error) {
    if (!name_is_valid(routes->cluster_name))
        return error_set(error, "the routes have no valid name of their cluster");
    for (unsigned i = 0; i < routes->servers_count; i++) {
        const RouteServer *server = &routes->servers[i];
        if (!name_is_valid(server->name) || has_server(routes, i, server->name) ||
            !is_place(server->host, server->port) || (server->site[0] != '\0' && !name_is_valid(server->site)) ||
            (server->address[0] != '\0' && !host_is_numeric(server->address)))
            return error_set(error, "server %u of the routes has no valid name or address", i + 1);
    }
    for (unsigned i = 0; i < routes->sources_count; i++) {
        const RouteSource *source = &routes->sources[i];
        if (!name_is_valid(source->name) || has_source(routes, i, source->name) ||
            !is_place(source->host, source->port))
            return error_set(error, "member %u of the routes has no valid name or address", i + 1);
    }
    if (routes->primary[0] != '\0' && !has_server(routes, routes->servers_count, routes->primary))
        return error_set(error, "the primary of the routes is none of their servers");
    text_clean(routes->database);
    text_clean(routes->user);
    text_clean(routes->options);
    text_clean(routes->roots);
    return OK;
}

bool route_is_near(const RouteServer *server, const char *site) {
    return site[0] != '\0' && strcmp(server->site, site) == 0;
}

/* ---- a list of members ---- */

/* Cuts `item` into host and port. An IPv6 address needs brackets only before a port. */
static bool read_source(char *item, RouteSource *ret_source) {
    char *host = item, *rest = host_is_numeric(item) ? strchr(item, '\0') : strchrnul(item, ':');
    if (item[0] == '[') {
        rest = strchr(++host, ']');
        if (rest == NULL)
            return false;
        *rest++ = '\0';
    }
    unsigned long port = ROUTE_DEFAULT_PORT;
    if (*rest != '\0') {
        if (*rest != ':' || rest[1 + strspn(rest + 1, "0123456789")] != '\0')
            return false;
        *rest = '\0';
        port = strtoul(rest + 1, NULL, 10);
    }
    if (!is_place(host, port))
        return false;
    *ret_source = (RouteSource){.port = (uint32_t)port};
    strcpy(ret_source->host, host);
    return true;
}

status route_sources_parse(RouteSource ret_sources[static ROUTE_SOURCES_MAX], unsigned *ret_count, const char *text,
                           struct error *error) {
    static const char hint[] = "List the members' hosts, as in \"10.0.0.1,db2.example.com:7432,[fd00::3]:7432\".";
    unsigned count = 0;
    for (const char *at = text + strspn(text, SEPARATORS); *at != '\0'; at += strspn(at, SEPARATORS)) {
        char item[HOST_PLACE_MAX];
        size_t length = strcspn(at, SEPARATORS);
        if (count == ROUTE_SOURCES_MAX)
            return error_set_hint(error, "List fewer; a router learns the others from them.",
                                  "the list has more than %d members", ROUTE_SOURCES_MAX);
        STR_SET(item, "%.*s", (int)(length < sizeof item ? length : 0), at);
        /* The message does not quote the item, which can be a token or a URL with a password. */
        if (!read_source(item, &ret_sources[count++]))
            return error_set_hint(error, hint, "item %u of the list is not HOST or HOST:PORT", count);
        at += length;
    }
    if (count == 0)
        return error_set_hint(error, hint, "the list of members is empty");
    *ret_count = count;
    return OK;
}

bool route_sources_have(const RouteSource *list, unsigned count, const RouteSource *wanted) {
    for (const RouteSource *at = list; at < list + count; at++)
        if (at->port == wanted->port && strcmp(at->host, wanted->host) == 0)
            return true;
    return false;
}

const char *routes_describe_moves(const uint32_t *obstacles, char ret_text[static MOVES_TEXT_MAX]) {
    static const char *const reasons[_Obstacle_ARRAYSIZE] = {
        [OBSTACLE_UNASKED] = "not examined yet",
        [OBSTACLE_PASSED] = "with TLS, or from another host",
        [OBSTACLE_OPTIONS] = "because publish.options has sslcert, sslcrl, require_auth or gssencmode=require",
        [OBSTACLE_REPLICATION] = "for replication",
        [OBSTACLE_LOCK] = "with an advisory lock",
        [OBSTACLE_TEMPORARY] = "with a temporary object",
        [OBSTACLE_LISTENS] = "with LISTEN",
        [OBSTACLE_CURSOR] = "with a held cursor",
        [OBSTACLE_UNLOGGED] = "in a database with unlogged tables",
        [OBSTACLE_STATEMENT] = "with a prepared statement that could change",
        [OBSTACLE_COMPUTED] = "with a computed name of a setting",
        [OBSTACLE_FUNCTION] = "in a database whose code has state that the router cannot see",
        [OBSTACLE_HIDDEN] = "with a seed, LOAD, dblink or a replication origin",
        [OBSTACLE_UNREAD] = "with requests that the router could not follow",
        [OBSTACLE_FAILED] = "in which the router's query has failed",
        [OBSTACLE_DEFAULTS] = "whose role or database has changed since their login"};
    const char *separator = "; these would not: ";
    ret_text[0] = '\0';
    str_append(ret_text, MOVES_TEXT_MAX, "%u session%s would move in a planned stop", obstacles[OBSTACLE_NONE],
               plural(obstacles[OBSTACLE_NONE]));
    for (unsigned i = OBSTACLE_NONE + 1; i < _Obstacle_ARRAYSIZE; i++) {
        if (obstacles[i] == 0)
            continue;
        str_append(ret_text, MOVES_TEXT_MAX, "%s%u %s", separator, obstacles[i], reasons[i]);
        separator = "; ";
    }
    return ret_text;
}

const RouteServer *routes_server(const Routes *routes, const char *name) {
    for (const RouteServer *server = routes->servers; server < routes->servers + routes->servers_count; server++)
        if (strcmp(server->name, name) == 0)
            return server;
    return NULL;
}
