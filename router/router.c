#include "router/router.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/str.h"
#include "base/version.h"
#include "config/router/files.h"
#include "net/routes.h"
#include "router/keep/mover.h"
#include "router/member_links.h"
#include "router/merge.h"
#include "router/passage.h"
#include "router/sessions/admit.h"
#include "router/sessions/relay.h"
#include "router/store.h"
#include "systemd/notify.h"

#define TICK_MS     1000 /* after a start, the members get one tick to replace the stored routes */
#define SAVE_TICKS  5
#define SUMMARY_MAX (128 + DATA_MEMBERS_MAX * (NAME_MAX_LENGTH + 2))

struct router {
    const struct router_settings *settings;
    struct merge merge;
    struct servers servers;
    struct silence silence;
    struct passage passage;
    struct sessions sessions;
    struct mover mover;
    void (*restart)(void);
    struct listeners listeners;
    struct store store;
    struct member_links *member_links;
    uv_timer_t timer;
    uint64_t ticks, run_id;
    uint32_t token_check;
    bool awaits_news; /* the routes are from the file, and can be very old */
    Routes applied;
    char trouble[ERROR_TEXT_MAX], summary[SUMMARY_MAX];
    uint64_t logged_at_limit, logged_without_server;
};

/* ---- what it says ---- */

static void fill_report(void *user, RouterReport *ret_report) {
    struct router *router = user;
    const struct sessions *sessions = &router->sessions;
    const struct session *session;
    (void)gethostname(ret_report->host, sizeof ret_report->host - 1);
    STR_SET(ret_report->version, "%s", ttorch_version);
    STR_SET(ret_report->site, "%s", router->settings->site);
    STR_SET(ret_report->url_address, "%.45s", router_files_address(&router->settings->listen));
    ret_report->had_clients = sessions->had_clients;
    ret_report->is_unused = uv_now(sessions->loop) > sessions->used_at_ms + ROUTER_PORTS_KEPT_MS;
    ret_report->is_optional = router->settings->is_optional;
    ret_report->roots_check = router->store.roots_check;
    ret_report->run_id = router->run_id;
    ret_report->limit = sessions->limit;
    ret_report->refused = sessions->refused_at_limit + sessions->refused_without_server;
    TAILQ_FOREACH(session, &sessions->relaying, link) {
        ++*(session->reads ? &ret_report->readers : &ret_report->writers);
    }
    TAILQ_FOREACH(session, &sessions->pending, link) { ret_report->held += session->state == SESSION_HELD; }
    sessions_report_ports(&router->sessions, ret_report);
    passage_report(&router->passage, ret_report);
    mover_report(&router->mover, ret_report);
}

static void describe_state(struct router *router, struct router_state *ret_state) {
    const struct merge *merge = &router->merge;
    *ret_state = (struct router_state){.listen = router->listeners.addresses,
                                       .port = router->settings->port,
                                       .read_port = router->settings->read_port,
                                       .token_check = router->token_check,
                                       .has_kept = router->mover.has_kept,
                                       .has_routes = merge->has_routes,
                                       .routes = merge->routes,
                                       .former = merge->former};
    for (const struct news *at = merge->news; at < merge->news + VOTERS_MAX; at++)
        if (at->number != 0)
            memcpy(ret_state->heard[ret_state->heard_count++], at->routes.member, sizeof ret_state->heard[0]);
    qsort(ret_state->heard, ret_state->heard_count, sizeof ret_state->heard[0],
          (int (*)(const void *, const void *))strcmp);
    if (ret_state->heard_count == 0)
        memcpy(ret_state->trouble, router->trouble, sizeof ret_state->trouble);
    fill_report(router, &ret_state->report);
    if (ret_state->report.has_left)
        routes_describe_moves(ret_state->report.obstacles, ret_state->moves);
}

static void follow_sources(struct router *router) {
    member_links_avoid(router->member_links, router->merge.former.list, router->merge.former.count);
    member_links_sources(router->member_links, &router->merge.routes);
}

static void save_state(struct router *router) {
    struct router_state state;
    describe_state(router, &state);
    store_save(&router->store, &state);
}

static void list_readers(const struct servers *servers, bool only_near, char *text, size_t size) {
    const struct server *server;
    TAILQ_FOREACH(server, &servers->list, link) {
        if (server->is_listed && server->route.reads && !server->route.drains && !server->is_lost &&
            (!only_near || route_is_near(&server->route, servers->site)))
            str_append(text, size, "%s%s", text[0] != '\0' ? ", " : "", server->route.name);
    }
}

static bool lacks_own_site(const struct servers *servers) {
    const struct server *server;
    TAILQ_FOREACH(server, &servers->list, link) {
        if (server->is_listed && route_is_near(&server->route, servers->site))
            return false;
    }
    return servers->has_routes && servers->site[0] != '\0';
}

static void log_routes(struct router *router) {
    const struct server *primary = router->servers.primary;
    char summary[SUMMARY_MAX] = "", readers[SUMMARY_MAX - 128] = "";
    bool has_primary = primary != NULL && !primary->route.drains;
    list_readers(&router->servers, true, readers, sizeof readers);
    if (readers[0] == '\0')
        list_readers(&router->servers, false, readers, sizeof readers);
    if (readers[0] == '\0' && has_primary && !primary->is_lost && router->servers.read_primary)
        STR_ADD(readers, "%s", primary->route.name);
    STR_ADD(summary, "writes %s%s; reads %s%s%s", has_primary ? "go to " : "wait",
            has_primary ? primary->route.name : "", readers[0] != '\0' ? "go to " : "wait", readers,
            router->merge.routes.fresh ? "" : "; no news from a member with a majority");
    if (lacks_own_site(&router->servers))
        STR_ADD(summary, "; no server is known at its site %s", router->servers.site);
    if (strcmp(summary, router->summary) == 0)
        return;
    memcpy(router->summary, summary, sizeof summary);
    log_notice("%s", summary);
    notify_status(summary);
}

static void log_refusals(struct router *router) {
    const struct sessions *sessions = &router->sessions;
    uint64_t at_limit = sessions->refused_at_limit - router->logged_at_limit;
    uint64_t without_server = sessions->refused_without_server - router->logged_without_server;
    if (at_limit > 0)
        log_warning("refused %" PRIu64 " connection%s at the limit of %u (TTORCH_ROUTER_MAX_CONNECTIONS)", at_limit,
                    plural(at_limit), sessions->limit);
    if (without_server > 0)
        log_warning("refused %" PRIu64 " connection%s that found no server within %g s (TTORCH_ROUTER_HOLD)",
                    without_server, plural(without_server), (double)sessions->hold_ms / 1000);
    router->logged_at_limit += at_limit;
    router->logged_without_server += without_server;
}

/* ---- news ---- */

static void tell_mover(struct router *router) {
    const Routes *routes = &router->applied;
    const struct router_forms forms = {.address = router_files_address(&router->listeners.addresses),
                                       .router_host = routes->router_host,
                                       .options = routes->options};
    mover_take_routes(&router->mover, routes, router_forms_host(&forms));
}

static void on_servers_left(void *user) { member_links_report(((struct router *)user)->member_links); }

/* Returns whether it has changed the routes of the sessions. */
static bool apply_news(struct router *router) {
    const Routes *routes = &router->merge.routes;
    const struct servers *servers = &router->servers;
    merge_update(&router->merge, uv_now(router->sessions.loop));
    router->awaits_news &= !routes->fresh;
    if (!router->merge.has_routes || router->awaits_news ||
        memcmp((const char *)routes, (const char *)&router->applied, sizeof *routes) == 0)
        return false;
    memcpy(&router->applied, routes, sizeof *routes);
    bool is_same_epoch = servers->has_routes && servers->cluster_id == routes->cluster_id &&
                         servers->epoch == routes->epoch && servers->is_sealed == routes->sealed;
    servers_apply(&router->servers, routes);
    if (!is_same_epoch)
        relay_end_former_epochs(&router->sessions);
    tell_mover(router);
    admit_review(&router->sessions);
    follow_sources(router);
    log_routes(router);
    return true;
}

static void on_routes(void *user, const Routes *routes) {
    struct router *router = user;
    bool is_new = merge_hear(&router->merge, routes);
    apply_news(router);
    if (is_new)
        log_info("connected to member %s of cluster %s", routes->member, routes->cluster_name);
    save_state(router);
}

static void on_member_lost(void *user, const char *member, const char *why) {
    struct router *router = user;
    STR_SET(router->trouble, "%s: %s", member, why);
    log_warning("no news from %s", router->trouble);
    merge_forget(&router->merge, member);
    apply_news(router);
    save_state(router);
}

static void on_silence(void *user, struct server *server, enum finding finding) {
    struct router *router = user;
    unsigned closed = finding != FOUND_BACK ? relay_end_sessions(&router->sessions, server, finding == FOUND_GONE) : 0;
    admit_review(&router->sessions);
    if (finding == FOUND_BACK)
        log_notice("the host of %s answers again", server->route.name);
    else if (finding == FOUND_GONE && closed > 0)
        log_warning("the host of %s has not answered for %g s; closed %u connection%s", server->route.name,
                    (double)router->silence.gone_ms / 1000, closed, plural(closed));
    else if (finding != FOUND_GONE)
        log_warning("%s %s does not answer; closed %u connection%s of readers",
                    finding == FOUND_LOST ? "the host of" : "PostgreSQL on", server->route.name, closed,
                    plural(closed));
    log_routes(router);
}

static void on_tick(uv_timer_t *timer) {
    struct router *router = timer->data;
    bool is_time = ++router->ticks % SAVE_TICKS == 0;
    router->awaits_news = false;
    servers_look_up(&router->servers);
    if (apply_news(router) || is_time)
        save_state(router);
    if (is_time)
        log_refusals(router);
    notify_watchdog();
}

/* ---- start and end ---- */

/* Routes that came with another token can be those of another cluster, where no client must be sent. */
static bool restore_routes(struct router *router, const struct router_state *state) {
    router->mover.has_kept |= state->has_kept;
    if (state->has_routes && state->token_check == router->token_check) {
        merge_restore(&router->merge, &state->routes);
        router->merge.former = state->former;
    }
    return router->merge.has_routes;
}

static void read_stored_routes(struct router *router) {
    const char *directory = router->settings->directory;
    struct router_state state;
    struct error error;
    if (directory[0] == '\0' || !file_exists(STR_FORMAT("%s/" ROUTER_STATE_FILE, directory)))
        return;
    if (router_state_read(&state, directory, &error) == OK)
        router->awaits_news = restore_routes(router, &state);
    else
        log_warning("ignoring the stored routes: %s", error.text);
}

static void log_start(const struct router *router, unsigned resumed) {
    const struct router_listen *listen = &router->listeners.addresses;
    char hosts[sizeof listen->addresses + 2 * ROUTER_LISTEN_MAX] = "";
    for (unsigned i = 0; i < listen->count; i++)
        STR_ADD(hosts, "%s%s", i > 0 ? ", " : "", listen->addresses[i]);
    log_notice("ttorch-router %s listens on %s: port %u for writes, port %u for reads", ttorch_version, hosts,
               router->settings->port, router->settings->read_port);
    if (resumed > 0)
        log_notice("took %u connection%s over from the previous process", resumed, plural(resumed));
}

static status start(struct router *router, uv_loop_t *loop, const struct router_token *token, struct handover *handover,
                    struct error *error) {
    static const struct member_links_callbacks callbacks = {on_routes, on_member_lost, fill_report};
    const struct router_settings *settings = router->settings;
    if (store_open(&router->store, settings->directory, error) != OK ||
        listeners_open(&router->listeners, &router->sessions, settings, handover->listeners, handover->listeners_count,
                       error) != OK ||
        member_links_open(&router->member_links, loop, token, settings->members, &callbacks, router, error) != OK)
        return FAILED;
    log_start(router, handover->sessions_count);
    if (!handover->has_state || !restore_routes(router, &handover->state))
        read_stored_routes(router);
    if (router->merge.has_routes)
        follow_sources(router);
    apply_news(router);
    handover_resume(handover, &router->sessions);
    relay_end_former_epochs(&router->sessions);
    save_state(router);
    uv_timer_init(loop, &router->timer);
    router->timer.data = router;
    uv_timer_start(&router->timer, on_tick, TICK_MS, TICK_MS);
    return OK;
}

status router_open(struct router **ret_router, uv_loop_t *loop, const struct router_settings *settings,
                   const struct router_token *token, struct handover *handover, struct error *error) {
    static struct router router; /* a process has one, until it ends */
    router.settings = settings;
    router.token_check = router_state_token_check(token);
    if (getrandom(&router.run_id, sizeof router.run_id, 0) != sizeof router.run_id)
        return error_set(error, "could not get random bytes");
    servers_init(&router.servers);
    router.servers.site = settings->site;
    silence_start(&router.silence, loop, &router.servers, on_silence, &router);
    silence_set_times(&router.silence, settings->read_silence_ms, settings->hold_ms);
    sessions_init(&router.sessions, loop, &router.servers, &router.silence);
    mover_start(&router.mover, &router.sessions, settings->keeping, on_servers_left, &router);
    passage_start(&router.passage, &router.sessions);
    router.sessions.limit = settings->max_connections;
    router.sessions.hold_ms = settings->hold_ms;
    if (start(&router, loop, token, handover, error) != OK)
        return FAILED;
    *ret_router = &router;
    return OK;
}

static void on_may_restart(void *user) { ((struct router *)user)->restart(); }

void router_prepare_restart(struct router *router, void (*restart)(void)) {
    router->restart = restart;
    mover_leave_servers(&router->mover, on_may_restart);
}

status router_pack(int *ret_parcel, struct router *router, struct error *error) {
    struct router_state state;
    describe_state(router, &state);
    return handover_pack(ret_parcel, &router->listeners, &router->sessions, &state, error);
}
