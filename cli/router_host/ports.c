#include "cli/router_host/ports.h"

#include <errno.h>
#include <sys/socket.h>

#include "base/str.h"
#include "cli/adopt/neighbours.h"
#include "cli/adopt/unused.h"

#define SUGGESTIONS_FROM 5434
#define SUGGESTIONS_TO   5600

static bool is_ours(const struct router_state *present, unsigned port) {
    return present != NULL && (port == present->port || port == present->read_port);
}

/* Returns 0, or the errno and the first address that cannot be bound. The router skips IPv6 on a host without it,
 * unless its settings name such an address. */
static int try_port(const struct router_settings *settings, unsigned port, const char **ret_address) {
    static const struct router_listen loopback = {{"127.0.0.1", "::1"}, 2};
    const struct router_listen *listen = settings->listen.count > 0 ? &settings->listen : &loopback;
    for (unsigned i = 0; i < listen->count; i++) {
        const char *address = listen->addresses[i];
        int problem = neighbours_try_bind(address, (uint16_t)port, SOCK_STREAM);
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
    return try_port(settings, port, &address) == 0 && neighbours_check_port(port, NULL) == OK;
}

static status suggest_ports(const struct router_settings *settings, const char *or_else, struct error *error) {
    unsigned port = SUGGESTIONS_FROM;
    while (port < SUGGESTIONS_TO && !(is_free(settings, port) && is_free(settings, port + 1)))
        port += 2;
    return error_hint(error, "Add other ports to this command, such as --port %u --read-port %u.%s", port, port + 1,
                      or_else);
}

static status refuse_used(const struct router_settings *settings, unsigned port, const char *server,
                          struct error *error) {
    if (server[0] == '\0') {
        (void)error_set(error, "port %u is in use by another program", port);
        return suggest_ports(settings, " To find that program, run \"ss -ltnp\".", error);
    }
    (void)error_set(error, "port %u belongs to PostgreSQL %s, which can have data or clients", port, server);
    return suggest_ports(settings,
                         STR_FORMAT(" If you do not need that PostgreSQL, stop it, and write \"manual\" into "
                                    "/etc/postgresql/%s/start.conf.",
                                    server),
                         error);
}

static status check_port(const struct router_settings *settings, const struct router_state *present, unsigned port,
                         struct error *error) {
    const char *address = "";
    char server[64];
    int problem = try_port(settings, port, &address);
    if (neighbours_check_port(port, error) == FAILED)
        return suggest_ports(settings, "", error);
    if (problem == EADDRINUSE && is_ours(present, port))
        return OK;
    if (problem == EADDRINUSE)
        return unused_find(port, server) == OK ? OK : refuse_used(settings, port, server, error);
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
    char server[64];
    if (try_port(settings, port, &address) == EADDRINUSE && !is_ours(present, port)) {
        if (unused_set_aside(port, server) == FAILED)
            return refuse_used(settings, port, server, error);
        printf("Stopped the unused PostgreSQL %s on port %u. Its data stays.\n", server, port);
    } else if (unused_starts_at_boot(port, server)) {
        fprintf(stderr,
                "warning: PostgreSQL %s is stopped, but can take port %u from the router at the next boot\n"
                "hint: Write \"manual\" into /etc/postgresql/%s/start.conf.\n",
                server, port, server);
    }
    return OK;
}

status ports_clear(const struct router_settings *settings, const struct router_state *present, struct error *error) {
    if (clear_port(settings, present, settings->port, error) == FAILED)
        return FAILED;
    return clear_port(settings, present, settings->read_port, error);
}
