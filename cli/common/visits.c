#include "cli/common/visits.h"

#include <netdb.h>

#include "base/str.h"

#define ANSWER_WITHIN_MS 5000 /* a handshake takes a few round trips, and a person waits */

bool visit_find_address(const char *host, const char *wanted, char ret_address[static INET6_ADDRSTRLEN]) {
    struct addrinfo *list;
    bool found = false;
    if (getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list) != 0)
        return false;
    for (const struct addrinfo *at = list; at != NULL && !found; at = at->ai_next)
        found = getnameinfo(at->ai_addr, at->ai_addrlen, ret_address, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST) == 0 &&
                (wanted == NULL || strcmp(ret_address, wanted) == 0);
    freeaddrinfo(list);
    return found;
}

static void on_served(void *user, const char *pem, const struct error *error) {
    struct visit *visit = user;
    visit->chain = pem != NULL ? strdup(pem) : NULL;
    visit->error = *error;
}

static void on_deadline(uv_timer_t *timer) { uv_stop(timer->loop); }

static void begin_visit(struct visit *visit, const RouteServer *server, uv_loop_t *loop) {
    *visit = (struct visit){.server = server};
    if (!visit_find_address(server->host, NULL, visit->address))
        STR_SET(visit->address, "%s", server->address);
    if (visit->address[0] == '\0')
        (void)error_set(&visit->error, "this host cannot resolve that name");
    else if (served_ask(&visit->asking, loop, visit->address, (uint16_t)server->port, on_served, visit,
                        &visit->error) == OK)
        (void)error_set(&visit->error, "no answer within %d s", ANSWER_WITHIN_MS / 1000);
}

status visit_servers(const Routes *routes, struct visit *visits, struct error *error) {
    uv_loop_t loop;
    uv_timer_t deadline;
    if (uv_loop_init(&loop) != 0)
        return error_set(error, "out of file descriptors");
    for (unsigned i = 0; i < routes->servers_count; i++)
        begin_visit(&visits[i], &routes->servers[i], &loop);
    uv_update_time(&loop);
    uv_timer_init(&loop, &deadline);
    uv_timer_start(&deadline, on_deadline, ANSWER_WITHIN_MS, 0);
    uv_unref((uv_handle_t *)&deadline);
    uv_run(&loop, UV_RUN_DEFAULT);
    for (unsigned i = 0; i < routes->servers_count; i++)
        served_cancel(&visits[i].asking);
    uv_close((uv_handle_t *)&deadline, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
    return OK;
}

status visit_check_answer(const struct visit *visit, struct error *error) {
    const RouteServer *server = visit->server;
    if (visit->chain != NULL)
        return OK;
    (void)error_set(error, "this host cannot reach PostgreSQL on %s, at %s port %u: %s", server->name, server->host,
                    server->port, visit->error.text);
    return error_hint(error, "If \"ttorch status\" on a member shows it as running, open that port in the firewall.");
}
