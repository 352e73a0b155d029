#include "cli/router_host/local.h"

#include <stdlib.h>

#include "base/file.h"
#include "base/platform/service.h"
#include "cli/common/cli.h"
#include "cli/common/router_place.h"
#include "config/config.h"

bool local_router_is_alone(void) { return !cli_names_daemon() && !cli_has_daemon() && router_place_exists(); }

/* Two clusters can have the same name, so the name decides only if ttorchd cannot be asked. */
static bool is_of_members_cluster(const Routes *routes) {
    static struct config config;
    struct client client = {0};
    auto_status *cluster = NULL;
    if (config_load_for_client(&config, cli_settings_file(), NULL, NULL) != OK ||
        strcmp(config.cluster, routes->cluster_name) != 0)
        return false;
    config_socket_path(&config, client.socket_path, sizeof client.socket_path);
    uint64_t id = status_get(&client, &cluster, NULL) == OK ? strtoull(cluster->cluster_id, NULL, 16) : 0;
    return id == 0 || id == routes->cluster_id;
}

bool local_router_serves_cluster(void) {
    static struct router_state state;
    if (local_router_is_alone())
        return true;
    return !cli_names_daemon() && router_state_read(&state, router_place_directory(), NULL) == OK &&
           is_of_members_cluster(&state.routes);
}

static bool is_of_unit(void) {
    return strcmp(router_place_directory(), ROUTER_DEFAULT_DIRECTORY) == 0 && service_has_systemd();
}

status local_router_refuse_stopped(struct error *error) {
    return error_set_hint(error, is_of_unit() ? service_advise_start(ROUTER_UNIT).text : "Start ttorch-router.",
                          "the router of this host is not running, so applications cannot connect through it");
}

status local_router_read(struct router_state *ret_state, bool *ret_runs, struct error *error) {
    const char *directory = router_place_directory();
    if (!router_place_exists())
        return error_set_hint(error,
                              "Run \"ttorch router add NAME\" on a member, and here the command that it prints. For "
                              "a router with its own directory, set TTORCH_ROUTER_DIRECTORY.",
                              "this host has no router");
    if (!file_exists(directory) && strcmp(directory, ROUTER_DEFAULT_DIRECTORY) != 0)
        return error_set_hint(error, "Correct TTORCH_ROUTER_DIRECTORY.", "no access to a directory \"%s\"", directory);
    bool runs = router_state_is_running(directory);
    if (router_state_read(ret_state, directory, error) == FAILED)
        return runs ? error_prefix(error, "could not read the router's state") : local_router_refuse_stopped(error);
    *ret_runs = runs;
    return OK;
}

status local_router_read_routes(struct router_state *ret_state, bool *ret_runs, struct error *error) {
    if (local_router_read(ret_state, ret_runs, error) == FAILED)
        return FAILED;
    if (ret_state->has_routes)
        return OK;
    return *ret_runs ? error_set_hint(error, "\"ttorch status --router\" shows the reason.",
                                      "the router of this host has not heard from its cluster yet")
                     : local_router_refuse_stopped(error);
}

const RouteServer *local_router_primary(const Routes *routes) {
    return routes->sealed ? NULL : routes_server(routes, routes->primary);
}

void local_router_print_urls(FILE *out, const struct router_state *state) {
    const struct router_forms forms = router_files_client_forms(state, (char[CLIENT_TLS_MAX]){0});
    fputs("writes: ", out);
    router_print_url(out, &forms, ROUTER_WRITE);
    fputs("\nreads:  ", out);
    router_print_url(out, &forms, ROUTER_READ);
    fputc('\n', out);
}
