#include "daemon/api/api.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/unix_socket.h"
#include "daemon/api/alerts/sharing.h"
#include "daemon/api/http.h"
#include "daemon/api/routes.h"
#include "daemon/api/tcp.h"
#include "daemon/api/watch.h"
#include "daemon/publish/closer.h"

#define SOCKETS_MAX 2 /* ttorchd.sock, and the admins' own one: see base/unix_socket.h */
#define SERVERS_MAX (SOCKETS_MAX + 1)

struct api {
    struct routes routes;
    struct local_socket {
        struct http_server *server; /* NULL = none is open */
        char path[PATH_MAX_LENGTH + 32];
        unsigned mode;
    } sockets[SOCKETS_MAX];
    uv_timer_t second;
    struct closer closer;
};

static unsigned open_servers(const struct api *api, struct http_server *ret_servers[SERVERS_MAX]) {
    unsigned count = 0;
    for (unsigned i = 0; i < SOCKETS_MAX; i++)
        if (api->sockets[i].server != NULL)
            ret_servers[count++] = api->sockets[i].server;
    if (api->routes.tcp != NULL && tcp_server(api->routes.tcp) != NULL)
        ret_servers[count++] = tcp_server(api->routes.tcp);
    return count;
}

/* The text is made only if a browser is there to read it. */
static void tell_dashboards(struct api *api) {
    struct http_server *servers[SERVERS_MAX];
    auto_free char *event = NULL;
    routes_measure(&api->routes);
    for (unsigned i = open_servers(api, servers); i-- > 0;) {
        if (!http_has_streams(servers[i], CHANNEL_DASHBOARD))
            continue;
        if (event == NULL && (event = routes_dashboard_event(&api->routes)) == NULL)
            return;
        http_stream_send(servers[i], CHANNEL_DASHBOARD, event);
    }
}

static status open_socket(struct api *api, struct local_socket *local, struct error *error) {
    struct http_door door = {.local = true, .is_private = local->mode != 0666};
    if (http_listen_unix(&door.fd, local->path, local->mode, error) != OK)
        return error_prefix(error, "socket");
    if (http_open(&local->server, api->second.loop, &door, routes_serve, &api->routes, error) == OK)
        return OK;
    unlink(local->path);
    return error_prefix(error, "socket");
}

/* With groups anybody may connect: each request is judged by the user who sent it. */
static status open_sockets(struct api *api, struct error *error) {
    const struct config *config = api->routes.config;
    bool groups = config->socket.read_group[0] != '\0' || config->socket.operate_group[0] != '\0';
    struct local_socket *common = &api->sockets[0], *admins = &api->sockets[1];
    config_socket_path(config, common->path, sizeof common->path);
    unix_socket_of_admins(common->path, admins->path, sizeof admins->path);
    common->mode = groups ? 0666 : 0660;
    admins->mode = 0600;
    if (open_socket(api, common, error) != OK)
        return FAILED;
    unlink(admins->path); /* of a daemon that has crashed */
    return groups ? open_socket(api, admins, error) : OK;
}

static void open_tcp(struct api *api) {
    const struct tcp_callbacks callbacks = {.serve = routes_serve,
                                            .serve_user = &api->routes,
                                            .notice = api->routes.callbacks.notice,
                                            .user = api->routes.user};
    if (api->routes.config->http_listen[0] != '\0')
        api->routes.tcp = tcp_open(api->second.loop, api->routes.config, &callbacks);
}

/* Somebody has removed the socket, as programs that clean up do: the command line would find no ttorchd. */
static void keep_socket(struct api *api, struct local_socket *local) {
    struct http_server *former = local->server;
    if (former == NULL || access(local->path, F_OK) == 0 || errno != ENOENT || open_socket(api, local, NULL) != OK)
        return;
    http_close(former, NULL, NULL);
    api->routes.callbacks.notice(api->routes.user, "somebody had removed ttorchd's socket: it is there again");
}

static void on_second(uv_timer_t *timer) {
    struct api *api = timer->data;
    if (api->routes.tcp != NULL && tcp_server(api->routes.tcp) != NULL)
        http_end_reads(tcp_server(api->routes.tcp), routes_has_lost_right);
    tell_dashboards(api);
    for (unsigned i = 0; i < SOCKETS_MAX; i++)
        keep_socket(api, &api->sockets[i]);
}

void api_changed(struct api *api) {
    struct http_server *servers[SERVERS_MAX];
    auto_free char *event = routes_event(&api->routes);
    for (unsigned i = event != NULL ? open_servers(api, servers) : 0; i-- > 0;)
        http_stream_send(servers[i], CHANNEL_TOPOLOGY, event);
    watch_changed(api->routes.watch);
    tell_dashboards(api);
}

void api_caught_up(struct api *api) {
    struct http_server *servers[SERVERS_MAX];
    struct routes *routes = &api->routes;
    routes->rounds_ended++;
    routes->filled_at = 0;
    for (unsigned i = open_servers(api, servers); i-- > 0;)
        http_serve_postponed(servers[i], routes->rounds_ended);
    if (routes->rounds_wanted > routes->rounds_ended)
        routes->callbacks.catch_up(routes->user);
}

void api_note_routers(struct api *api) { routes_note_routers(&api->routes); }

void api_problems(const struct api *api, struct problems *problems) { problems_join(problems, &api->routes.problems); }

bool api_sees_direct_clients(const struct api *api) {
    return api->routes.view.direct_clients != NULL && api->routes.view.direct_clients->holds_window;
}

void api_tell_others(const struct api *api, Observation *observation) {
    const struct config *config = api->routes.config;
    const struct problems *problems = &api->routes.problems;
    if (!config_member_has_data(&config->members[config->self])) {
        observation->problems_count = (pb_size_t)problems->count;
        memcpy(observation->problems, problems->list, sizeof *problems->list * problems->count);
    }
    observation->router_news = api->routes.gone_routers.news;
    observation->direct_clients = api->routes.direct_clients.news;
    cure_list_heard(&api->routes.view, observation);
    observation->alerts_told_count = (pb_size_t)sharing_list_told(&api->routes.alerts, observation->alerts_told);
    observation->alerts_mailed = sharing_list_mailed(&api->routes.alerts);
}

void api_reload(struct api *api) {
    struct error error;
    if (notify_reload(api->routes.notify, &error) == FAILED)
        api->routes.callbacks.notice(api->routes.user, error.text);
    if (api->routes.tcp != NULL && tcp_is_outdated(api->routes.tcp)) {
        tcp_close(api->routes.tcp, NULL, NULL);
        api->routes.tcp = NULL;
    }
    if (api->routes.tcp != NULL)
        tcp_reload(api->routes.tcp);
    else
        open_tcp(api);
}

/* ---- opening and closing ---- */

status api_open(struct api **ret_api, uv_loop_t *loop, const struct config *config, const struct publish *publish,
                const struct api_callbacks *callbacks, void *user, struct error *error) {
    struct api *api = memory_zeroed(sizeof *api);
    api->routes.callbacks = *callbacks;
    api->routes.user = user;
    api->routes.config = config;
    api->routes.publish = publish;
    struct error missing;
    if (rights_open(&api->routes.rights, config, &missing) != OK)
        callbacks->notice(user, missing.text);
    api->routes.watch = watch_open(loop, routes_topology, &api->routes);
    if (notify_open(&api->routes.notify, loop, config, callbacks->notice, user, error) != OK) {
        watch_close(api->routes.watch, NULL, NULL);
        free(api);
        return FAILED;
    }
    uv_timer_init(loop, &api->second);
    api->second.data = api;
    if (open_sockets(api, error) != OK) {
        api_close(api, NULL, NULL);
        return FAILED;
    }
    open_tcp(api);
    uv_timer_start(&api->second, on_second, 1000, 1000);
    *ret_api = api;
    return OK;
}

static void on_part_closed(void *user) {
    struct api *api = user;
    if (!closer_count_down(&api->closer))
        return;
    routes_free(&api->routes);
    free(api);
}

static void on_second_closed(uv_handle_t *handle) { on_part_closed(handle->data); }

void api_close(struct api *api, void (*closed)(void *user), void *user) {
    measurements_save(&api->routes.measurements, api->routes.config->data_directory);
    closer_set(&api->closer, closed, user);
    api->closer.parts_open = 3u + (api->routes.tcp != NULL);
    uv_close((uv_handle_t *)&api->second, on_second_closed);
    watch_close(api->routes.watch, on_part_closed, api);
    notify_close(api->routes.notify, on_part_closed, api);
    for (struct local_socket *local = api->sockets; local < api->sockets + SOCKETS_MAX; local++) {
        if (local->server == NULL)
            continue;
        api->closer.parts_open++;
        unlink(local->path);
        http_close(local->server, on_part_closed, api);
    }
    if (api->routes.tcp != NULL)
        tcp_close(api->routes.tcp, on_part_closed, api);
}
