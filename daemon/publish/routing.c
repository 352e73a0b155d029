#include "daemon/publish/routing.h"

#include "base/names.h"
#include "base/str.h"
#include "config/client_tls.h"
#include "model/authority.h"
#include "model/jobs.h"
#include "model/sites.h"

/* In a pause, the epoch of a stopped primary stays open, and whatever listens on its port was started by hand. */
static bool is_out_of_service(const struct view *view, const Observation *seen) {
    return seen->server == SERVER_DOWN && (seen->hand == HAND_SERVER || topology_is_paused(view->topology));
}

/* Returns whether readers can go there. */
static bool add_server(Routes *routes, const struct view *view, const Member *member) {
    RouteServer *server = &routes->servers[routes->servers_count++];
    const Observation *seen = view_observation(view, member->id);
    const char *address = view->members[member_place(member->id)].address;
    STR_SET(server->name, "%s", member->name);
    STR_SET(server->host, "%s", member->postgres_host);
    STR_SET(server->site, "%s", topology_has_sites(view->topology) ? site_name(member->site) : "");
    server->port = member->postgres_port;
    if (address[0] != '\0' && host_is_numeric(address))
        STR_SET(server->address, "%s", address);
    server->reads = view_check_reader(view, member, NULL) == OK;
    /* A primary that was started hidden rejects clients until a moment after its epoch has opened. */
    server->drains = seen != NULL && (seen->draining || seen->hidden || is_out_of_service(view, seen));
    return server->reads;
}

static void add_servers(Routes *routes, const struct view *view) {
    const Topology *topology = view->topology;
    const Member *open_primary = view_open_primary(view);
    RouteServer *primary = NULL;
    bool has_replica = false;
    for (unsigned i = 0; i < topology->members_count && routes->servers_count < DATA_MEMBERS_MAX; i++) {
        const Member *member = &topology->members[i];
        if (member->witness || member->postgres_port == 0)
            continue;
        if (member == open_primary)
            primary = &routes->servers[routes->servers_count];
        has_replica |= add_server(routes, view, member);
    }
    if (primary == NULL)
        return;
    memcpy(routes->primary, primary->name, sizeof routes->primary);
    primary->reads = routes->read_primary && !has_replica;
}

static void add_sources(Routes *routes, const Topology *topology) {
    for (unsigned i = 0; i < topology->members_count && routes->sources_count < VOTERS_MAX; i++) {
        const Member *member = &topology->members[i];
        const Peer *peer = topology_peer(topology, member->id);
        if (!member_is_full(member) || peer == NULL || peer->peer_port == 0)
            continue;
        RouteSource *source = &routes->sources[routes->sources_count++];
        STR_SET(source->name, "%s", member->name);
        STR_SET(source->host, "%s", peer->peer_host);
        source->port = peer->peer_port;
    }
}

/* Returns the oldest epoch whose sessions can continue in the present one, because no WAL has been lost since. */
static uint32_t find_whole_since(const Topology *topology) {
    uint32_t since = topology->epoch;
    for (unsigned i = topology->epochs_count; i-- > 1;) {
        const Epoch *epoch = &topology->epochs[i];
        if (epoch->epoch != since || !epoch->has_all_wal || epoch[-1].epoch < topology->exchange_epoch)
            break;
        since = epoch[-1].epoch;
    }
    return since;
}

void routing_make(const struct view *view, const struct config *config, Routes *ret_routes) {
    const Topology *topology = view->topology;
    Routes *routes = memset(ret_routes, 0, sizeof *ret_routes);
    routes->cluster_id = topology->cluster_id;
    routes->replaced_cluster_id = view_replaced_cluster(view);
    routes->line = view->side.line;
    STR_SET(routes->cluster_name, "%s", topology->cluster_name);
    STR_SET(routes->member, "%s", view->name);
    routes->fresh = view->fresh;
    routes->isolated = view_is_isolated(view);
    routes->epoch = topology->epoch;
    routes->index = topology->index;
    routes->sealed = topology->sealed;
    routes->whole_since = find_whole_since(topology);
    routes->read_primary = !view->reading.waits;
    STR_SET(routes->database, "%s", config->publish.database);
    STR_SET(routes->user, "%s", config->publish.user);
    STR_SET(routes->options, "%s", config->publish.options);
    client_options_move_root(routes->options, config->tls.root_file, CLUSTER_ROOT);
    authority_list_roots(&view->history->authority, routes->roots);
    STR_SET(routes->router_host, "%s", config->publish.router_host);
    STR_SET(routes->env_primary, "%s", config->publish.env_primary);
    STR_SET(routes->env_replica, "%s", config->publish.env_replica);
    STR_SET(routes->env_pool, "%s", config->publish.env_pool);
    add_servers(routes, view);
    add_sources(routes, topology);
}
