#include "router/merge.h"

#include <string.h>

/* Runs the block for each place as `at`, also for a free one. */
#define EACH_NEWS_AT(merge) for (const struct news *at = (merge)->news; at < (merge)->news + VOTERS_MAX; at++)

void merge_restore(struct merge *merge, const Routes *stored) {
    merge->routes = *stored;
    for (unsigned i = 0; i < stored->servers_count; i++)
        merge->routes.servers[i].drains = false; /* the announced stop may be long over */
    merge->has_routes = merge->is_stored = true;
}

void merge_forget(struct merge *merge, const char *member) {
    for (struct news *at = merge->news; at < merge->news + VOTERS_MAX; at++)
        if (strcmp(at->routes.member, member) == 0)
            at->number = 0;
}

#define EACH_SETTING(X) X(database) X(user) X(options) X(router_host) X(env_primary) X(env_replica) X(env_pool)

static bool settings_differ(const Routes *a, const Routes *b) {
    bool differ = false;
#define COMPARE_SETTING(name) differ |= strcmp(a->name, b->name) != 0;
    EACH_SETTING(COMPARE_SETTING)
    return differ;
}

static void copy_settings(Routes *to, const Routes *from) {
#define COPY_SETTING(name) memcpy(to->name, from->name, sizeof to->name);
    EACH_SETTING(COPY_SETTING)
}

bool merge_hear(struct merge *merge, const Routes *news) {
    struct news *oldest = merge->news;
    bool is_new = true;
    EACH_NEWS_AT(merge) {
        if (at->number == 0 || strcmp(at->routes.member, news->member) != 0)
            continue;
        is_new = false;
        merge->settings_changed |= settings_differ(&at->routes, news);
    }
    merge_forget(merge, news->member);
    for (struct news *at = merge->news; at < merge->news + VOTERS_MAX; at++)
        if (at->number < oldest->number)
            oldest = at;
    oldest->number = ++merge->received;
    oldest->routes = *news;
    return is_new;
}

static bool is_fresh(const struct news *news) { return news->number != 0 && news->routes.fresh; }

/* An operator has taken a `ttorch recover` back: `kept` continues, although `recovered` has the greater epoch. */
static bool overrules(const Routes *kept, const Routes *recovered) {
    bool are_related = kept->replaced_cluster_id == recovered->cluster_id ||
                       (recovered->replaced_cluster_id == kept->cluster_id && recovered->line != 0);
    return are_related && kept->line > recovered->line;
}

/* `ttorch recover` raises the epoch, so this also orders a cluster and the one that it was recovered from. */
static bool is_older(const Routes *a, const Routes *b) {
    if (overrules(a, b) || overrules(b, a))
        return overrules(b, a);
    return a->epoch != b->epoch ? a->epoch < b->epoch : a->index < b->index;
}

static const struct news *find_newest(const struct merge *merge) {
    const struct news *newest = NULL;
    EACH_NEWS_AT(merge) {
        if (is_fresh(at) && (newest == NULL || is_older(&newest->routes, &at->routes) ||
                             (!is_older(&at->routes, &newest->routes) && at->number > newest->number)))
            newest = at;
    }
    return newest;
}

/* One member can lag for long, for example on a slow disk. A majority cannot. */
static bool is_majority_fresh(const struct merge *merge, const Routes *newest) {
    unsigned fresh = 0;
    EACH_NEWS_AT(merge) { fresh += is_fresh(at) && at->routes.cluster_id == newest->cluster_id; }
    return 2 * fresh > newest->sources_count;
}

static bool should_take(struct merge *merge, const Routes *newest, uint64_t now_ms) {
    bool is_other_cluster = newest->cluster_id != merge->routes.cluster_id;
    if (merge->has_routes && is_other_cluster && newest->cluster_id == merge->routes.replaced_cluster_id &&
        !overrules(newest, &merge->routes))
        return false; /* its commits are lost, even while no member of the recovered cluster answers */
    if (!merge->has_routes || !is_older(newest, &merge->routes) || (is_other_cluster && merge->is_stored))
        return true;
    if (!is_other_cluster && !is_majority_fresh(merge, newest)) {
        merge->older_since_ms = 0;
        return false;
    }
    if (merge->older_since_ms == 0)
        merge->older_since_ms = now_ms;
    return now_ms - merge->older_since_ms >= MERGE_GO_BACK_MS;
}

/* A member knows of its own server first, and also while another member does not hear it. */
static void add_own_word(Routes *routes, const Routes *own) {
    if (own->cluster_id != routes->cluster_id || is_older(own, routes))
        return;
    if (routes->primary[0] == '\0' && !is_older(routes, own) && strcmp(own->primary, own->member) == 0)
        memcpy(routes->primary, own->primary, sizeof routes->primary);
    for (const RouteServer *told = own->servers; told < own->servers + own->servers_count; told++)
        for (RouteServer *server = routes->servers; server < routes->servers + routes->servers_count; server++)
            if (told->drains && strcmp(told->name, own->member) == 0 && strcmp(server->name, own->member) == 0)
                server->drains = true;
}

static bool is_isolated(const struct news *news) { return news->number != 0 && news->routes.isolated; }

/* The last news from beyond a link that is cut still seem fresh for a while, and never say that data has become too
 * old. So an isolated member decides on its own server. It also decides on the other servers of its site, such as
 * observers, unless a member there has contact with the majority. */
static void add_isolated_word(const struct merge *merge, RouteServer *server) {
    bool is_told = false, reads = false, has_contact = false;
    EACH_NEWS_AT(merge) {
        const RouteServer *own = at->number != 0 ? routes_server(&at->routes, at->routes.member) : NULL;
        const RouteServer *told = own != NULL ? routes_server(&at->routes, server->name) : NULL;
        if (told == NULL || at->routes.cluster_id != merge->routes.cluster_id || strcmp(told->site, own->site) != 0)
            continue;
        if (is_isolated(at) && told == own) {
            server->reads = told->reads;
            return;
        }
        is_told |= is_isolated(at);
        reads |= is_isolated(at) && told->reads;
        has_contact |= is_fresh(at);
    }
    if (is_told && !has_contact)
        server->reads = reads;
}

/* They name no primary, so writers wait. */
static void begin_in_isolation(struct merge *merge) {
    EACH_NEWS_AT(merge) {
        if (!merge->has_routes && is_isolated(at)) {
            merge->routes = at->routes;
            merge->has_routes = merge->is_stored = true;
        }
    }
}

static const Routes *choose_settings(const struct merge *merge, const Routes *newest) {
    bool has_settings = merge->has_routes && merge->routes.cluster_id == newest->cluster_id;
    for (unsigned i = 0; i < newest->sources_count; i++) {
        EACH_NEWS_AT(merge) {
            if (is_fresh(at) && at->routes.cluster_id == newest->cluster_id &&
                strcmp(at->routes.member, newest->sources[i].name) == 0)
                return &at->routes;
        }
        if (has_settings && !merge->settings_changed)
            return &merge->routes;
    }
    return newest;
}

static void take_routes(struct merge *merge, const Routes *newest) {
    Routes next = *newest;
    copy_settings(&next, choose_settings(merge, newest));
    merge->routes = next;
    merge->settings_changed = false;
}

static void add_unlisted(struct former_sources *former, const RouteSource *list, unsigned count, const Routes *next) {
    for (const RouteSource *at = list; at < list + count && former->count < ROUTE_SOURCES_MAX; at++)
        if (!route_sources_have(next->sources, next->sources_count, at))
            former->list[former->count++] = *at;
}

/* The hosts that a recovery leaves behind do not count, because an operator can take the recovery back. */
static void note_former_sources(struct merge *merge, const Routes *next) {
    struct former_sources former = {0};
    if (merge->has_routes && next->cluster_id == merge->routes.cluster_id)
        add_unlisted(&former, merge->routes.sources, merge->routes.sources_count, next);
    add_unlisted(&former, merge->former.list, merge->former.count, next);
    merge->former = former;
}

void merge_update(struct merge *merge, uint64_t now_ms) {
    const struct news *newest = find_newest(merge);
    Routes *routes = &merge->routes;
    if (newest != NULL && should_take(merge, &newest->routes, now_ms)) {
        note_former_sources(merge, &newest->routes);
        take_routes(merge, &newest->routes);
        merge->has_routes = true;
        merge->is_stored = false;
        merge->older_since_ms = 0;
    } else {
        /* Nobody would withdraw an announcement that no member confirms. */
        for (RouteServer *server = routes->servers; server < routes->servers + routes->servers_count; server++)
            server->drains &= newest != NULL && merge->older_since_ms == 0;
    }
    begin_in_isolation(merge);
    for (RouteServer *server = routes->servers; server < routes->servers + routes->servers_count; server++)
        add_isolated_word(merge, server);
    routes->fresh = newest != NULL;
    if (newest == NULL)
        merge->older_since_ms = 0;
    EACH_NEWS_AT(merge) {
        if (is_fresh(at))
            add_own_word(routes, &at->routes);
    }
}
