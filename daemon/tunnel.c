#include "daemon/tunnel.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/log.h"
#include "base/person.h"
#include "base/str.h"
#include "base/unix_socket.h"

/* Only a member that could become the primary itself is admitted. Without a key, every user of the machine could give
 * such a member's name. */
static status check_caller(const struct daemon *daemon, const struct connection *connection, const char *name,
                           struct error *error) {
    const Member *caller = topology_member_named(&daemon->core.topology, name);
    if (connection->channel == NULL)
        return error_set(error, "the members have no key, and no certificates");
    if (caller == NULL || !channel_may_be(connection->channel, name))
        return error_set(error, "this host is not the member %s", name);
    if (connection->of_observer || !member_is_full(caller) || caller->witness)
        return error_set(error, "witnesses and observers do not have that right");
    return OK;
}

status tunnel_connect(const struct daemon *daemon, const struct connection *connection, const char *names,
                      int *ret_socket, struct error *error) {
    const struct config *config = daemon->config;
    char caller[NAME_MAX_LENGTH + 1], target[NAME_MAX_LENGTH + 1];
    struct sockaddr_un address;
    uint64_t cluster_id;
    if (sscanf(names, "%31s %31s %16" SCNx64, caller, target, &cluster_id) != 3)
        return error_set(error, "malformed request for a session");
    if (cluster_id != daemon->core.topology.cluster_id) /* a copy has the same key and the same names */
        return error_set(error, "it belongs to another cluster than this host");
    if (check_caller(daemon, connection, caller, error) != OK)
        return FAILED;
    if (strcmp(target, config->member) != 0)
        return error_set(error, "%s answers at its address", config->member);
    if (daemon->pgctl == NULL ||
        !unix_socket_address(config->postgresql.socket_directory, config->postgresql.port, &address))
        return error_set(error, "it has no socket of PostgreSQL");
    int server = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (server >= 0 && connect(server, (struct sockaddr *)&address, sizeof address) == 0) {
        *ret_socket = server;
        return OK;
    }
    (void)error_set(error, "could not connect to %s: %s", address.sun_path, strerror(errno));
    if (server >= 0)
        close(server);
    return FAILED;
}

void tunnel_describe(const struct connection *connection, const char *names, char ret_text[static TUNNEL_CALLER_MAX]) {
    char caller[NAME_MAX_LENGTH + 1] = "", target[NAME_MAX_LENGTH + 1] = "", claimed[PERSON_MAX_LENGTH + 1] = "";
    bool has_person = sscanf(names, "%31s %31s %*s %32s", caller, target, claimed) == 3;
    snprintf(ret_text, TUNNEL_CALLER_MAX, "by member %s%s%s%s on %s from %s", caller, has_person ? " (sudo: " : "",
             person_read(claimed).name, has_person ? ")" : "", target, connection->name);
}

/* Without a password, PostgreSQL sends all of its welcome at once. BackendKeyData has the process ID. */
pid_t tunnel_log(const char *caller, const uint8_t *answer, size_t length) {
    size_t at = 0;
    while (at + 9 <= length && answer[at] != 'K')
        at += 1 + (size_t)__builtin_bswap32(get_u32(answer + at + 1));
    pid_t backend = at + 9 <= length ? (pid_t)__builtin_bswap32(get_u32(answer + at + 5)) : 0;
    log_notice("audit: psql session %s%s", caller, backend > 0 ? STR_FORMAT(", backend %d", (int)backend) : "");
    return backend;
}
