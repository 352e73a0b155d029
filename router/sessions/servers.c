#include "router/sessions/servers.h"

#include <stdlib.h>

#include "base/str.h"
#include "net/routes.h"

#define RETRY_MS_MIN     20
#define RETRY_MS_MAX     500
#define SLOW_MS          5000 /* readers avoid a slow server for so long */
#define CANCELLABLE_MS   100  /* a request that has waited less is unlikely to be cancelled */
#define CANCEL_IMBALANCE 3    /* sessions */

/* ---- the list ---- */

void servers_init(struct servers *servers) {
    *servers = (struct servers){.site = ""};
    TAILQ_INIT(&servers->list);
}

struct server *servers_get(struct servers *servers, const RouteServer *route) {
    struct server *server;
    TAILQ_FOREACH(server, &servers->list, link) {
        if (strcmp(server->route.name, route->name) == 0 && strcmp(server->route.host, route->host) == 0 &&
            server->route.port == route->port)
            return server;
    }
    server = calloc(1, sizeof *server);
    if (server == NULL)
        return NULL;
    server->route = *route;
    TAILQ_INIT(&server->requests);
    TAILQ_INSERT_TAIL(&servers->list, server, link);
    return server;
}

void servers_sweep(struct servers *servers) {
    for (struct server *server = TAILQ_FIRST(&servers->list), *next; server != NULL; server = next) {
        next = TAILQ_NEXT(server, link);
        if (server->is_listed || server->writers + server->readers > 0)
            continue;
        for (unsigned i = 0; i < KNOCK_ROUNDS; i++)
            watch_close(&server->knocks[i].watch);
        watch_close(&server->probe);
        watch_close(&server->port.knock);
        resolver_close(&server->resolver);
        TAILQ_REMOVE(&servers->list, server, link);
        free(server);
    }
}

static struct server *list_server(struct servers *servers, const RouteServer *route, bool is_witness) {
    struct server *server = servers_get(servers, route);
    struct sockaddr_storage address;
    if (server == NULL)
        return NULL;
    if (server->route.reads != route->reads || server->route.drains != route->drains)
        server_note_answer(server); /* it may have been restarted */
    server->route = *route;
    server->is_listed = true;
    server->is_witness = is_witness;
    (void)server_find_address(server, &address); /* begins the lookup, so that no session waits for it */
    return server;
}

static void list_witness(struct servers *servers, const Routes *routes, const RouteSource *source) {
    RouteServer route = {.port = source->port};
    for (unsigned i = 0; i < routes->servers_count; i++)
        if (strcmp(routes->servers[i].name, source->name) == 0)
            return;
    memcpy(route.name, source->name, sizeof route.name);
    memcpy(route.host, source->host, sizeof route.host);
    list_server(servers, &route, true);
}

void servers_apply(struct servers *servers, const Routes *routes) {
    struct server *server, *before = servers->primary;
    bool is_open =
        !routes->sealed && routes->primary[0] != '\0'; /* then a server for reads streams from that primary */
    TAILQ_FOREACH(server, &servers->list, link) { server->is_listed = false; }
    servers->primary = NULL;
    for (const RouteServer *route = routes->servers; route < routes->servers + routes->servers_count; route++) {
        server = list_server(servers, route, false);
        if (is_open && strcmp(route->name, routes->primary) == 0)
            servers->primary = server;
        if (server != NULL && (server == servers->primary || (is_open && route->reads && !route->drains)))
            server->epoch = routes->epoch;
    }
    for (unsigned i = 0; i < routes->sources_count; i++)
        list_witness(servers, routes, &routes->sources[i]);
    if (servers->primary != NULL && (servers->primary != before || servers->epoch != routes->epoch)) {
        server_note_answer(servers->primary);
        servers->primary->is_new_primary = servers->has_routes;
    }
    servers->routers = routes->routers;
    servers->has_routes = true;
    servers->cluster_id = routes->cluster_id;
    servers->epoch = routes->epoch;
    servers->whole_since = routes->whole_since != 0 ? routes->whole_since : routes->epoch;
    servers->is_sealed = routes->sealed;
    servers->read_primary = routes->read_primary;
    servers->requires_tls =
        strstr(routes->options, "sslmode=require") != NULL || strstr(routes->options, "sslmode=verify") != NULL;
}

bool servers_epoch_has_ended(const struct servers *servers, uint64_t cluster_id, uint32_t epoch) {
    return servers->has_routes && (servers->cluster_id != cluster_id || servers->epoch != epoch || servers->is_sealed);
}

/* ---- the choice ---- */

/* A session goes to a server of the first rank that has one. For a router without a site, every replica is far. */
enum rank { RANK_GOOD, RANK_SILENT, RANK_FAR, RANK_FAR_SILENT, RANK_FALLBACK, RANK_SLOW, RANK_NONE };

static enum rank rank_server(const struct servers *servers, const struct server *server, bool reads, uint64_t now_ms) {
    bool is_primary = server == servers->primary;
    if (!server->is_listed || server->route.drains)
        return RANK_NONE;
    if (!reads) /* only the cluster decides that a primary is lost */
        return is_primary ? RANK_GOOD : RANK_NONE;
    if (server->is_lost || !(server->route.reads || (is_primary && servers->read_primary)))
        return RANK_NONE;
    if (now_ms < server->slow_until_ms)
        return RANK_SLOW;
    if (!server->route.reads)
        return RANK_FALLBACK;
    if (route_is_near(&server->route, servers->site))
        return server->rounds > 1 ? RANK_SILENT : RANK_GOOD;
    return server->rounds > 1 ? RANK_FAR_SILENT : RANK_FAR;
}

static enum rank rank_for_new(const struct servers *servers, const struct server *server, bool reads, uint64_t now_ms) {
    return now_ms < server->retry_at_ms ? RANK_NONE : rank_server(servers, server, reads, now_ms);
}

static bool has_less_load(const struct server *a, const struct server *b) {
    return a->readers != b->readers ? a->readers < b->readers : a->chosen_turn < b->chosen_turn;
}

/* Since when the session's oldest request has waited without a cancel request for this server. */
static uint64_t find_untried_since(const struct server *server) {
    uint64_t since_ms = TAILQ_FIRST(&server->requests)->since_ms;
    return since_ms > server->cancelled_at_ms ? since_ms : server->cancelled_at_ms;
}

/* The router cannot tell an encrypted cancel request from a new session. Such a request is meant for a query that has
 * waited for a while. Replicas with such queries take turns, so a request that has missed can be repeated. */
static struct server *prefer_long_queries(const struct servers *servers, struct server *least, uint64_t now_ms) {
    struct server *server, *chosen = NULL;
    enum rank rank = rank_for_new(servers, least, true, now_ms);
    TAILQ_FOREACH(server, &servers->list, link) {
        const struct request *oldest = TAILQ_FIRST(&server->requests);
        if (oldest != NULL && now_ms - oldest->since_ms > CANCELLABLE_MS &&
            rank_for_new(servers, server, true, now_ms) == rank &&
            server->readers <= least->readers + least->readers / 8 + CANCEL_IMBALANCE &&
            (chosen == NULL || find_untried_since(server) < find_untried_since(chosen)))
            chosen = server;
    }
    return chosen != NULL ? chosen : least;
}

struct server *servers_choose(const struct servers *servers, bool reads, bool may_cancel, uint64_t now_ms) {
    struct server *server, *best = NULL;
    enum rank best_rank = RANK_NONE;
    TAILQ_FOREACH(server, &servers->list, link) {
        enum rank rank = rank_for_new(servers, server, reads, now_ms);
        if (rank < best_rank || (best != NULL && rank == best_rank && has_less_load(server, best))) {
            best = server;
            best_rank = rank;
        }
    }
    return best != NULL && reads && may_cancel ? prefer_long_queries(servers, best, now_ms) : best;
}

bool servers_should_leave(const struct servers *servers, const struct server *server, bool reads, bool may_improve,
                          uint64_t now_ms) {
    enum rank rank = rank_server(servers, server, reads, now_ms);
    if (!may_improve || (rank != RANK_SILENT && rank != RANK_FAR_SILENT && rank != RANK_SLOW))
        return rank == RANK_NONE;
    const struct server *best = servers_choose(servers, reads, false, now_ms);
    return best != NULL && rank_server(servers, best, reads, now_ms) < rank;
}

/* ---- one server ---- */

bool server_find_address(struct server *server, struct sockaddr_storage *ret_address) {
    const RouteServer *route = &server->route;
    const struct resolver *resolver = &server->resolver;
    if (resolve(&server->resolver, route->host, (uint16_t)route->port, ret_address) != RESOLVED) {
        /* Debian resolves a host's own name to 127.0.1.1, which means another host here. */
        bool is_local = str_starts_with(route->address, "127.") || strcmp(route->address, "::1") == 0;
        return !is_local && resolve_numeric(route->address, (uint16_t)route->port, ret_address);
    }
    if (resolver->count > 1) /* PostgreSQL may listen on only one of them */
        *ret_address = resolver_address(resolver, server->address_turn % resolver->count, (uint16_t)route->port);
    return true;
}

void servers_look_up(struct servers *servers) {
    struct sockaddr_storage address;
    struct server *server;
    TAILQ_FOREACH(server, &servers->list, link) {
        if (resolver_is_doubted(&server->resolver, server->route.host))
            (void)server_find_address(server, &address);
    }
}

static void delay_retry(struct server *server, uint64_t now_ms) {
    uint64_t delay_ms = RETRY_MS_MIN + (now_ms - server->refusing_since_ms) / 8;
    server->retry_at_ms = now_ms + (delay_ms < RETRY_MS_MAX ? delay_ms : RETRY_MS_MAX);
}

void server_note_attempt(struct servers *servers, struct server *server, uint64_t now_ms) {
    server->chosen_turn = ++servers->turn;
    if (server->refusing_since_ms != 0)
        delay_retry(server, now_ms);
}

void server_note_refusal(struct server *server, uint64_t now_ms) {
    if (server->refusing_since_ms == 0)
        server->refusing_since_ms = now_ms;
    delay_retry(server, now_ms);
}

void server_note_slowness(struct server *server, uint64_t now_ms) { server->slow_until_ms = now_ms + SLOW_MS; }

void server_note_answer(struct server *server) {
    server->refusing_since_ms = server->retry_at_ms = server->slow_until_ms = 0;
}
