#include "cli/router_host/ports.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <sys/socket.h>

#include "base/platform/servers.h"
#include "base/str.h"
#include "cli/adopt/neighbours.h"
#include "cli/adopt/unused.h"

#define SUGGESTIONS_FROM 5434
#define SUGGESTIONS_TO   5600

static bool is_wildcard(const char *address) { return strcmp(address, "0.0.0.0") == 0 || strcmp(address, "::") == 0; }

static bool is_ipv6(const char *address) { return strchr(address, ':') != NULL; }

static bool has_address(const struct router_listen *listen, const char *address) {
    for (unsigned i = 0; i < listen->count; i++) {
        const char *own = listen->addresses[i];
        if (strcmp(own, address) == 0 || (is_wildcard(own) && is_ipv6(own) == is_ipv6(address)))
            return true;
    }
    return false;
}

/* The router's own sockets are in the way of a wildcard, so this tries each address that the wildcard would add. */
static int try_added_addresses(const struct router_listen *own, const char *wildcard, unsigned port) {
    struct ifaddrs *all;
    char address[INET6_ADDRSTRLEN];
    bool is_used = false;
    if (getifaddrs(&all) != 0)
        return 0;
    for (const struct ifaddrs *at = all; at != NULL && !is_used; at = at->ifa_next)
        is_used =
            at->ifa_addr != NULL && at->ifa_addr->sa_family == (is_ipv6(wildcard) ? AF_INET6 : AF_INET) &&
            getnameinfo(at->ifa_addr, is_ipv6(wildcard) ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in),
                        address, sizeof address, NULL, 0, NI_NUMERICHOST) == 0 &&
            !has_address(own, address) && neighbours_try_bind(address, (uint16_t)port, SOCK_STREAM) == EADDRINUSE;
    freeifaddrs(all);
    return is_used ? EADDRINUSE : 0;
}

/* Returns 0 if the address is free, or if only the present router has it. */
static int try_address(const struct router_state *present, const char *address, unsigned port) {
    int problem = neighbours_try_bind(address, (uint16_t)port, SOCK_STREAM);
    if (problem != EADDRINUSE || present == NULL || (port != present->port && port != present->read_port))
        return problem;
    if (has_address(&present->listen, address))
        return 0;
    return is_wildcard(address) ? try_added_addresses(&present->listen, address, port) : problem;
}

/* Returns 0, or the errno and the first address that cannot be bound. The router skips IPv6 on a host without it,
 * unless its settings name such an address. */
static int try_port(const struct router_settings *settings, const struct router_state *present, unsigned port,
                    const char **ret_address) {
    static const struct router_listen loopback = {{"127.0.0.1", "::1"}, 2};
    const struct router_listen *listen = settings->listen.count > 0 ? &settings->listen : &loopback;
    for (unsigned i = 0; i < listen->count; i++) {
        const char *address = listen->addresses[i];
        int problem = try_address(present, address, port);
        bool is_optional = strcmp(address, "::") == 0 || (listen == &loopback && i > 0);
        if (problem == EADDRINUSE || (problem != 0 && !is_optional)) {
            *ret_address = address;
            return problem;
        }
    }
    return 0;
}

static bool is_free(const struct router_settings *settings, unsigned port) {
    const char *address;
    return try_port(settings, NULL, port, &address) == 0 && neighbours_check_port(port, NULL) == OK;
}

static status suggest_ports(const struct router_settings *settings, const char *or_else, struct error *error) {
    unsigned port = SUGGESTIONS_FROM;
    while (port < SUGGESTIONS_TO && !(is_free(settings, port) && is_free(settings, port + 1)))
        port += 2;
    return error_hint(error, "Add other ports to this command, such as --port %u --read-port %u.%s", port, port + 1,
                      or_else);
}

static status refuse_used(const struct router_settings *settings, unsigned port, const struct server *server,
                          struct error *error) {
    if (server->name[0] == '\0') {
        (void)error_set(error, "port %u is in use by another program", port);
        return suggest_ports(settings, " To find that program, run \"ss -ltnp\".", error);
    }
    (void)error_set(error, "port %u belongs to PostgreSQL %s, which can have data or clients", port, server->name);
    return suggest_ports(
        settings,
        STR_FORMAT(" If you do not need that PostgreSQL, stop it, and run: %s", servers_advise_no_boot(server).text),
        error);
}

static status check_port(const struct router_settings *settings, const struct router_state *present, unsigned port,
                         struct error *error) {
    const char *address = "";
    struct server server;
    int problem = try_port(settings, present, port, &address);
    if (neighbours_check_port(port, error) == FAILED)
        return suggest_ports(settings, "", error);
    if (problem == EADDRINUSE)
        return unused_find(port, &server) == OK ? OK : refuse_used(settings, port, &server, error);
    if (problem == EADDRNOTAVAIL)
        return error_set_hint(error, "\"ip address\" shows those that --listen can name.",
                              "%s is not an address of this host", address);
    if (problem != 0)
        return error_set(error, "could not listen on %s, port %u: %s", address, port, strerror(problem));
    return OK;
}

status ports_check(const struct router_settings *settings, const struct router_state *present, struct error *error) {
    if (check_port(settings, present, settings->port, error) == FAILED)
        return FAILED;
    return check_port(settings, present, settings->read_port, error);
}

static status clear_port(const struct router_settings *settings, const struct router_state *present, unsigned port,
                         struct error *error) {
    const char *address;
    struct server server;
    if (try_port(settings, present, port, &address) == EADDRINUSE) {
        if (unused_set_aside(port, &server) == FAILED)
            return refuse_used(settings, port, &server, error);
        printf("Stopped the unused PostgreSQL %s on port %u. Its data stays.\n", server.name, port);
    } else if (servers_find_waiting(&server, port)) {
        fprintf(stderr,
                "warning: PostgreSQL %s is stopped, but can take port %u from the router at the next boot\n"
                "hint: To prevent it, run: %s\n",
                server.name, port, servers_advise_no_boot(&server).text);
    }
    return OK;
}

status ports_clear(const struct router_settings *settings, const struct router_state *present, struct error *error) {
    if (clear_port(settings, present, settings->port, error) == FAILED)
        return FAILED;
    return clear_port(settings, present, settings->read_port, error);
}
