#include "upgrade/check/side_port.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/str.h"
#include "pgctl/host/stranger.h"

#define ANSWER_MS 5000

/* Returns 0 or the errno of a connection. */
static int try_address(const struct addrinfo *address) {
    struct pollfd attempt = {.fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
                             .events = POLLOUT};
    if (attempt.fd < 0)
        return errno;
    int cause = connect(attempt.fd, address->ai_addr, address->ai_addrlen) == 0 ? 0 : errno;
    if (cause == EINPROGRESS && (poll(&attempt, 1, ANSWER_MS) <= 0 ||
                                 getsockopt(attempt.fd, SOL_SOCKET, SO_ERROR, &cause, &(socklen_t){sizeof cause}) != 0))
        cause = ETIMEDOUT;
    close(attempt.fd);
    return cause;
}

/* Nobody listens yet, so a refusal is the good answer. A firewall that refuses in the same way goes unnoticed. */
static status check_reach(const char *name, const char *host, unsigned port, struct error *error) {
    struct addrinfo *addresses;
    int code = getaddrinfo(host, STR_FORMAT("%u", port), &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &addresses);
    if (code != 0)
        return error_set_hint(error, "Check the name server of that host.", "could not look up %s: %s", host,
                              gai_strerror(code));
    int cause = ETIMEDOUT;
    for (const struct addrinfo *at = addresses; at != NULL && cause != 0 && cause != ECONNREFUSED; at = at->ai_next)
        cause = try_address(at);
    freeaddrinfo(addresses);
    if (cause == 0 || cause == ECONNREFUSED)
        return OK;
    error_set(error, "port %u of %s cannot be reached: %s", port, name, strerror(cause));
    return error_hint(
        error, "Open TCP port %u between all members in their firewalls, or choose an open one with --port.", port);
}

static status check_free(const struct task *task, struct error *error) {
    const struct config *config = task->config;
    if (port_is_free(config->postgresql.listen_addresses, (uint16_t)task->side.port, task->side.socket_directory,
                     task->live.programs, error) == OK)
        return OK;
    return error_set_hint(error, "Choose another one with --port.", "port %u, which the new version needs, is in use",
                          task->side.port);
}

/* A change of the primary makes another member the one that listens. */
void side_port_check(const struct task *task, json_t *findings) {
    const struct task_order *order = &task->order;
    struct error error;
    if (order->in_place && order->needed == 0)
        return;
    status result = order->is_keeper ? check_free(task, &error)
                                     : check_reach(order->keeper.name, order->keeper.host, order->keeper.port, &error);
    for (const struct task_member *member = order->members; member < order->members + order->members_count; member++)
        if (result == OK && member->can_hold)
            result = check_reach(member->name, member->host, task->side.port, &error);
    if (result != OK)
        findings_add(findings, FINDING_FAILURE, "port", &error);
}
