#include "cli/router_host/show.h"

#include <inttypes.h>

#include "base/names.h"
#include "cli/common/cli.h"
#include "cli/router_host/local.h"
#include "client/text.h"
#include "net/routes.h"

static void print_json(const struct router_state *state, bool runs) {
    auto_free char *text = router_state_format(state);
    json_auto_t *json = text != NULL ? json_loads(text, 0, NULL) : NULL;
    json_object_del(json, "token_check");
    if (!runs) /* the rest describes the past */
        json_object_clear(json);
    json_object_set_new(json, "router", json_string(runs ? "running" : "stopped"));
    cli_print_json(json);
}

static const char *describe_news(const struct router_state *state, const char *member) {
    for (unsigned i = 0; i < state->heard_count; i++)
        if (strcmp(state->heard[i], member) == 0)
            return "connected";
    for (unsigned i = 0; i < state->routes.sources_count; i++)
        if (strcmp(state->routes.sources[i].name, member) == 0)
            return "not connected";
    return "";
}

/* A server that drains gets no new connections, also once it has stopped. */
static bool gets_writes(const Routes *routes, const RouteServer *server) {
    return server != NULL && server == local_router_primary(routes) && !server->drains;
}

static bool gets_reads(const Routes *routes, const RouteServer *server, const char *site) {
    for (const RouteServer *other = routes->servers; other < routes->servers + routes->servers_count; other++)
        if (other->reads && !other->drains && route_is_near(other, site))
            return server != NULL && server->reads && !server->drains && route_is_near(server, site);
    for (const RouteServer *other = routes->servers; other < routes->servers + routes->servers_count; other++)
        if (other->reads && !other->drains)
            return server != NULL && server->reads && !server->drains;
    return routes->read_primary && gets_writes(routes, server);
}

static void add_row(struct table *table, const struct router_state *state, const char *member) {
    const RouteServer *server = routes_server(&state->routes, member);
    bool writes = gets_writes(&state->routes, server), reads = gets_reads(&state->routes, server, state->report.site);
    const char *news = describe_news(state, member);
    char place[HOST_PLACE_MAX] = "";
    if (server != NULL)
        host_place(place, sizeof place, server->host, server->port);
    table_cell(table, writes ? BOLD : PLAIN, member);
    table_cell(table, PLAIN, place);
    table_cell(table, PLAIN, writes && reads ? "writes, reads" : writes ? "writes" : reads ? "reads" : "-");
    table_cell(table, strcmp(news, "connected") == 0 ? GREEN : YELLOW, news);
}

static void print_members(FILE *out, const struct router_state *state, bool colours) {
    static const struct table_column columns[] = {{"Member"}, {"PostgreSQL"}, {"Gets"}, {"ttorchd"}, {0}};
    const Routes *routes = &state->routes;
    auto_table struct table *table = table_new(columns);
    for (unsigned i = 0; i < routes->servers_count; i++)
        add_row(table, state, routes->servers[i].name);
    for (unsigned i = 0; i < routes->sources_count; i++)
        if (routes_server(routes, routes->sources[i].name) == NULL)
            add_row(table, state, routes->sources[i].name);
    table_print(table, out, colours);
}

static void print_site(FILE *out, const Routes *routes, const char *site) {
    bool has_server = false;
    for (const RouteServer *server = routes->servers; server < routes->servers + routes->servers_count; server++)
        has_server |= route_is_near(server, site);
    if (has_server)
        fprintf(out, "readers prefer site %s\n", site);
    else if (site[0] != '\0')
        fprintf(out, "readers prefer no site: the cluster has only one, or none named %s (TTORCH_ROUTER_SITE)\n", site);
}

static void print_routes(FILE *out, const struct router_state *state, bool colours) {
    const Routes *routes = &state->routes;
    const RouteServer *primary = local_router_primary(routes);
    const RouterReport *report = &state->report;
    const char *dot = text_separator();
    fprintf(out, "router of %s%sepoch %" PRIu32 "%s%s%s%s\n", routes->cluster_name, dot, routes->epoch, dot,
            primary != NULL ? "primary " : "no primary", primary != NULL ? primary->name : "",
            gets_writes(routes, primary) ? "" : ": new writers wait");
    local_router_print_urls(out, state);
    print_site(out, routes, report->site);
    fprintf(out,
            "connections: %" PRIu32 " for writes, %" PRIu32 " for reads, %" PRIu32 " waiting, %" PRIu64
            " refused; the limit is %" PRIu32 "\n",
            report->writers, report->readers, report->held, report->refused, report->limit);
    fprintf(out, "%s%s\n", state->moves, state->moves[0] != '\0' ? "\n" : "");
    print_members(out, state, colours);
}

static status check_news(const struct router_state *state, struct error *error) {
    if (state->heard_count == 0)
        return error_set(error, "the router is connected to no member%s%s", state->trouble[0] != '\0' ? ": " : "",
                         state->trouble);
    if (!state->has_routes || !state->routes.fresh)
        return error_set(error, "no member that the router reaches has contact with the majority");
    return OK;
}

status router_show(FILE *out, bool as_json, bool colours, struct error *error) {
    static struct router_state state;
    struct error news;
    bool runs;
    if (local_router_read(&state, &runs, error) == FAILED)
        return FAILED;
    if (as_json)
        print_json(&state, runs);
    if (!runs)
        return local_router_refuse_stopped(error);
    if (as_json)
        return OK;
    if (state.has_routes)
        print_routes(out, &state, colours);
    if (check_news(&state, &news) == OK)
        return OK;
    fputs(state.has_routes ? "\n" : "", out);
    text_coloured(out, colours, YELLOW, news.text);
    fputs(state.has_routes ? "\nIt uses these routes until it gets news, so it would miss a failover.\n"
                           : "\nIt has no routes yet, so new connections wait.\n",
          out);
    return OK;
}

status router_check_ready(struct error *error) {
    static struct router_state state;
    bool runs;
    if (local_router_read(&state, &runs, error) == FAILED)
        return FAILED;
    if (!runs)
        return local_router_refuse_stopped(error);
    if (check_news(&state, error) == FAILED)
        return FAILED;
    const RouteServer *primary = local_router_primary(&state.routes);
    if (primary == NULL)
        return error_set(error, "there is no primary");
    return primary->drains ? error_set(error, "the primary %s gets no new connections", primary->name) : OK;
}
