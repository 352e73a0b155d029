/* Connects to a cluster as many routers do, with their own code and without their ports.
 *
 * usage: router_load MEMBERS COUNT, with the token in TTORCH_ROUTER_TOKEN
 *
 * It prints "links N" when the number of members that its routers hear has changed. The first router also prints all
 * that it is told. */
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/panic.h"
#include "base/str.h"
#include "base/time.h"
#include "router/member_links.h"

#define LOOK_MS 20

struct router {
    struct member_links *member_links;
    uint64_t index;
    char heard[VOTERS_MAX][NAME_MAX_LENGTH + 1];
};

static struct router *routers;
static unsigned count, links, links_printed;

static char *find_heard(struct router *router, const char *member) {
    for (unsigned i = 0; i < VOTERS_MAX; i++)
        if (strcmp(router->heard[i], member) == 0)
            return router->heard[i];
    return NULL;
}

static void print_routes(const Routes *routes) {
    char reads[1024] = "", sources[4096] = "";
    for (unsigned i = 0; i < routes->servers_count; i++)
        if (routes->servers[i].reads)
            str_append(reads, sizeof reads, "%s,", routes->servers[i].name);
    for (unsigned i = 0; i < routes->sources_count; i++)
        str_append(sources, sizeof sources, "%s:%u,", routes->sources[i].name, routes->sources[i].port);
    printf("routes %s fresh=%d epoch=%u primary=%s reads=%s sources=%s\n", routes->member, routes->fresh, routes->epoch,
           routes->primary, reads, sources);
}

static void on_routes(void *user, const Routes *routes) {
    struct router *router = user;
    if (router == routers)
        print_routes(routes);
    if (find_heard(router, routes->member) == NULL) {
        strcpy(find_heard(router, ""), routes->member);
        links++;
    }
    if (routes->fresh && routes->index > router->index) {
        router->index = routes->index;
        member_links_sources(router->member_links, routes);
    }
}

static void on_lost(void *user, const char *member, const char *why) {
    char *heard = find_heard(user, member);
    if (user == routers)
        printf("lost %s %s\n", member, why);
    if (heard != NULL) {
        heard[0] = '\0';
        links--;
    }
}

/* The host has characters that must stay text wherever it is shown. */
static void on_report(void *user, RouterReport *ret_report) {
    uint64_t number = (uint64_t)((struct router *)user - routers);
    *ret_report =
        (RouterReport){.host = "<b>\"load\"\033\xff",
                       .version = "0",
                       .run_id = (uint64_t)getpid() << 32 | number,
                       .writers = 3,
                       .readers = 2,
                       .limit = 10,
                       .refused = count > 1 ? time_now() / NSEC_PER_SEC : 0}; /* as a busy router, it changes */
}

static void on_look(uv_timer_t *timer) {
    (void)timer;
    if (links != links_printed)
        printf("links %u\n", links_printed = links);
}

int main(int argc, char **argv) {
    static const struct member_links_callbacks callbacks = {.routes = on_routes, .lost = on_lost, .report = on_report};
    const char *text = getenv("TTORCH_ROUTER_TOKEN");
    struct router_token token;
    struct rlimit limit;
    uv_timer_t timer;
    require(argc == 3 && text != NULL && router_token_parse(&token, text, NULL) == OK);
    require(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    limit.rlim_cur = limit.rlim_max;
    require(setrlimit(RLIMIT_NOFILE, &limit) == 0);
    setvbuf(stdout, NULL, _IOLBF, 0);
    count = (unsigned)strtoul(argv[2], NULL, 10);
    routers = calloc(count, sizeof *routers);
    require(routers != NULL);
    for (unsigned i = 0; i < count; i++)
        require(member_links_open(&routers[i].member_links, uv_default_loop(), &token, argv[1], &callbacks, &routers[i],
                                  NULL) == OK);
    uv_timer_init(uv_default_loop(), &timer);
    uv_timer_start(&timer, on_look, LOOK_MS, LOOK_MS);
    return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
