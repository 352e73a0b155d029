#include "config/router/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/checksum.h"
#include "base/file.h"
#include "base/names.h"
#include "base/str.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

/* ---- writing ---- */

uint32_t router_state_token_check(const struct router_token *token) {
    return crc32_update(0, token->secret, sizeof token->secret);
}

/* JSON has no form for text that is not UTF-8. */
static json_t *make_text(const char *text) {
    json_t *made = json_string(text);
    return made != NULL ? made : json_string("");
}

static json_t *make_sources(const RouteSource *list, unsigned count) {
    json_t *sources = json_array();
    for (const RouteSource *at = list; at < list + count; at++)
        json_array_append_new(sources,
                              json_pack("{ss ss si}", "name", at->name, "host", at->host, "port", (int)at->port));
    return sources;
}

static json_t *make_routes(const Routes *routes) {
    json_t *servers = json_array(), *sources = make_sources(routes->sources, routes->sources_count);
    for (const RouteServer *at = routes->servers; at < routes->servers + routes->servers_count; at++)
        json_array_append_new(servers, json_pack("{ss ss si ss sb sb ss}", "name", at->name, "host", at->host, "port",
                                                 (int)at->port, "address", at->address, "reads", at->reads, "drains",
                                                 at->drains, "site", at->site));
    return json_pack("{so ss sb sI sI sb ss so so sb so so so so so so so so}", "cluster",
                     make_text(routes->cluster_name), "cluster_id", STR_FORMAT("%" PRIx64, routes->cluster_id), "fresh",
                     routes->fresh, "epoch", (json_int_t)routes->epoch, "index", (json_int_t)routes->index, "sealed",
                     routes->sealed, "primary", routes->primary, "servers", servers, "sources", sources, "read_primary",
                     routes->read_primary, "database", make_text(routes->database), "user", make_text(routes->user),
                     "options", make_text(routes->options), "router_host", make_text(routes->router_host),
                     "env_primary", make_text(routes->env_primary), "env_replica", make_text(routes->env_replica),
                     "env_pool", make_text(routes->env_pool), "roots", make_text(routes->roots));
}

char *router_state_format(const struct router_state *state) {
    const RouterReport *report = &state->report;
    json_t *listen = json_array(), *heard = json_array();
    for (unsigned i = 0; i < state->listen.count; i++)
        json_array_append_new(listen, json_string(state->listen.addresses[i]));
    for (unsigned i = 0; i < state->heard_count; i++)
        json_array_append_new(heard, json_string(state->heard[i]));
    json_auto_t *all = json_pack(
        "{ss so si si sI so so sI sI sI sI sI so*}", "version", report->version, "listen", listen, "port",
        (int)state->port, "read_port", (int)state->read_port, "token_check", (json_int_t)state->token_check, "heard",
        heard, "trouble", make_text(state->trouble), "writers", (json_int_t)report->writers, "readers",
        (json_int_t)report->readers, "held", (json_int_t)report->held, "limit", (json_int_t)report->limit, "refused",
        (json_int_t)report->refused, "routes", state->has_routes ? make_routes(&state->routes) : NULL);
    json_object_set_new(all, "site", json_string(report->site));
    if (state->has_routes && state->routes.whole_since != 0)
        json_object_set_new(json_object_get(all, "routes"), "whole_since", json_integer(state->routes.whole_since));
    if (state->has_kept)
        json_object_set_new(all, "has_kept", json_true());
    if (state->moves[0] != '\0')
        json_object_set_new(all, "moves", json_string(state->moves));
    if (state->former.count > 0)
        json_object_set_new(all, "former_sources", make_sources(state->former.list, state->former.count));
    return json_dumps(all, JSON_INDENT(2));
}

/* ---- reading: a missing field is empty or 0 ---- */

static bool copy_text(char *text, size_t size, const json_t *value) {
    const char *given = json_is_string(value) ? json_string_value(value) : "";
    bool fits = (size_t)snprintf(text, size, "%s", given) < size;
    text_clean(text);
    return fits;
}
#define GET_TEXT(field, object, key) copy_text(field, sizeof(field), json_object_get(object, key))

static uint64_t get_number(const json_t *object, const char *key) {
    return (uint64_t)json_integer_value(json_object_get(object, key));
}

static bool get_flag(const json_t *object, const char *key) { return json_is_true(json_object_get(object, key)); }

static bool get_port(uint32_t *ret_port, const json_t *object, const char *key) {
    uint64_t port = get_number(object, key);
    *ret_port = (uint32_t)port;
    return port >= 1 && port <= UINT16_MAX;
}

static bool get_server(RouteServer *server, const json_t *object) {
    server->reads = get_flag(object, "reads");
    server->drains = get_flag(object, "drains");
    return GET_TEXT(server->name, object, "name") && GET_TEXT(server->host, object, "host") &&
           get_port(&server->port, object, "port") && GET_TEXT(server->address, object, "address") &&
           GET_TEXT(server->site, object, "site");
}

static bool get_source(RouteSource *source, const json_t *object) {
    return GET_TEXT(source->name, object, "name") && GET_TEXT(source->host, object, "host") &&
           get_port(&source->port, object, "port");
}

static bool get_routes(Routes *routes, const json_t *object) {
    const json_t *servers = json_object_get(object, "servers"), *sources = json_object_get(object, "sources");
    char id[17];
    if (json_array_size(servers) > COUNT_OF(routes->servers) || json_array_size(sources) > COUNT_OF(routes->sources) ||
        !GET_TEXT(id, object, "cluster_id"))
        return false;
    for (size_t i = 0; i < json_array_size(servers); i++)
        if (!get_server(&routes->servers[routes->servers_count++], json_array_get(servers, i)))
            return false;
    for (size_t i = 0; i < json_array_size(sources); i++)
        if (!get_source(&routes->sources[routes->sources_count++], json_array_get(sources, i)))
            return false;
    routes->cluster_id = strtoull(id, NULL, 16);
    routes->fresh = get_flag(object, "fresh");
    routes->epoch = (uint32_t)get_number(object, "epoch");
    routes->whole_since = (uint32_t)get_number(object, "whole_since");
    routes->index = get_number(object, "index");
    routes->sealed = get_flag(object, "sealed");
    routes->read_primary = get_flag(object, "read_primary");
    return GET_TEXT(routes->cluster_name, object, "cluster") && GET_TEXT(routes->primary, object, "primary") &&
           GET_TEXT(routes->database, object, "database") && GET_TEXT(routes->user, object, "user") &&
           GET_TEXT(routes->options, object, "options") && GET_TEXT(routes->router_host, object, "router_host") &&
           GET_TEXT(routes->env_primary, object, "env_primary") &&
           GET_TEXT(routes->env_replica, object, "env_replica") && GET_TEXT(routes->env_pool, object, "env_pool") &&
           GET_TEXT(routes->roots, object, "roots") && routes_check(routes, NULL) == OK;
}

static bool get_state(struct router_state *state, const json_t *object) {
    const json_t *listen = json_object_get(object, "listen"), *heard = json_object_get(object, "heard");
    if (json_array_size(listen) > ROUTER_LISTEN_MAX || json_array_size(heard) > VOTERS_MAX)
        return false;
    for (size_t i = 0; i < json_array_size(listen); i++) {
        char *address = state->listen.addresses[state->listen.count++];
        if (!copy_text(address, sizeof state->listen.addresses[0], json_array_get(listen, i)) ||
            !host_is_numeric(address))
            return false;
    }
    for (size_t i = 0; i < json_array_size(heard); i++) {
        char *name = state->heard[state->heard_count++];
        if (!copy_text(name, sizeof state->heard[0], json_array_get(heard, i)) || !name_is_valid(name))
            return false;
    }
    const json_t *former = json_object_get(object, "former_sources");
    for (size_t i = 0; i < json_array_size(former) && i < ROUTE_SOURCES_MAX; i++)
        if (!get_source(&state->former.list[state->former.count++], json_array_get(former, i)))
            return false;
    state->token_check = (uint32_t)get_number(object, "token_check");
    state->report.writers = (uint32_t)get_number(object, "writers");
    state->report.readers = (uint32_t)get_number(object, "readers");
    state->report.held = (uint32_t)get_number(object, "held");
    state->report.limit = (uint32_t)get_number(object, "limit");
    state->report.refused = get_number(object, "refused");
    state->has_kept = get_flag(object, "has_kept");
    state->has_routes = json_is_object(json_object_get(object, "routes"));
    return get_port(&state->port, object, "port") && get_port(&state->read_port, object, "read_port") &&
           GET_TEXT(state->report.version, object, "version") && GET_TEXT(state->trouble, object, "trouble") &&
           GET_TEXT(state->report.site, object, "site") && GET_TEXT(state->moves, object, "moves") &&
           (!state->has_routes || get_routes(&state->routes, json_object_get(object, "routes")));
}

status router_state_parse(struct router_state *ret_state, const char *text, struct error *error) {
    struct router_state state = {0};
    json_error_t why;
    json_auto_t *all = json_loads(text, 0, &why);
    if (all == NULL)
        return error_set(error, "invalid JSON in line %d", why.line);
    bool is_valid = get_state(&state, all);
    if (!is_valid)
        return error_set(error, "invalid name, address or port");
    *ret_state = state;
    return OK;
}

status router_state_read(struct router_state *ret_state, const char *directory, struct error *error) {
    const char *path = STR_FORMAT("%s/" ROUTER_STATE_FILE, directory);
    auto_free char *text = file_read(path);
    if (text == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    status parsed = router_state_parse(ret_state, text, error);
    return parsed == OK ? OK : error_prefix(error, "%s", path);
}

/* ---- whether the router runs ---- */

/* The mark is a shared lock, and readers only test for it. So no other user can keep a router from starting. */
int router_state_mark_running(const char *directory) {
    struct flock lock = {.l_type = F_RDLCK};
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0)
        (void)fcntl(fd, F_OFD_SETLK, &lock); /* a file system without locks can still store the routes */
    return fd;
}

bool router_state_is_running(const char *directory) {
    struct flock lock = {.l_type = F_WRLCK};
    auto_close int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return false;
    return fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}
