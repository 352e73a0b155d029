#include "cli/connect/relay.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/path.h"
#include "base/person.h"
#include "base/privilege.h"
#include "base/process/fork.h"
#include "base/str.h"
#include "base/unix_socket.h"
#include "cli/common/cli.h"
#include "config/peer_keys.h"
#include "net/conversation.h"
#include "net/tunnel.h"

static struct {
    const struct config *own;
    const char *cluster_id, *member;
    bool is_local;
    uid_t user; /* as whom it connects */
    struct keys keys;
    char directory[64];
    struct sockaddr_un address; /* at which it listens */
} relay;

static bool send_all(int to, const uint8_t *bytes, size_t length) {
    while (length > 0) {
        ssize_t sent = send(to, bytes, length, MSG_NOSIGNAL);
        if (sent <= 0)
            return false;
        bytes += sent;
        length -= (size_t)sent;
    }
    return true;
}

/* ---- to this host's PostgreSQL ---- */

static void copy_bytes(int from, int to) {
    uint8_t bytes[TUNNEL_FRAME_BYTES];
    for (ssize_t length; (length = read(from, bytes, sizeof bytes)) > 0 && send_all(to, bytes, (size_t)length);)
        continue;
    shutdown(to, SHUT_RDWR);
}

/* Each direction has a process, because both sides can write at once, as in a COPY whose trigger sends notices. */
static status serve_locally(int client, struct error *error) {
    struct sockaddr_un address;
    if (!unix_socket_address(relay.own->postgresql.socket_directory, relay.own->postgresql.port, &address))
        return error_set(error, "the path of PostgreSQL's socket is too long");
    int server = socket(AF_UNIX, SOCK_STREAM, 0);
    if (server < 0 || connect(server, (struct sockaddr *)&address, sizeof address) != 0)
        return error_set(error, "could not connect to %s: %s", address.sun_path, strerror(errno));
    pid_t child = fork_process((struct fork_options){0});
    if (child < 0)
        return error_set(error, "could not start a process: %s", strerror(errno));
    copy_bytes(child == 0 ? client : server, child == 0 ? server : client);
    return OK;
}

/* ---- to another member's ---- */

static status request_tunnel(struct conversation *tunnel, struct error *error) {
    const char *self = relay.own->member;
    const char *request = STR_FORMAT("%s %s " TUNNEL_REQUEST "%s %s %s %s", relay.own->cluster, self, self,
                                     relay.member, relay.cluster_id, person_find().name);
    struct frame answer;
    bool found = false;
    (void)setsockopt(conversation_socket(tunnel), IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    /* Keepalives do not run while a query is unacknowledged. */
    (void)setsockopt(conversation_socket(tunnel), IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){30000}, sizeof(int));
    if (conversation_send(tunnel, FRAME_PROGRAM, request, strlen(request), error) != OK)
        return FAILED;
    while (!found)
        if (conversation_receive(tunnel, error) != OK || conversation_next(tunnel, &answer, &found, error) != OK)
            return error_set(error, "its ttorchd gave no answer, and may be of an older release");
    return answer.length == 0 ? OK : error_set(error, "%.*s", (int)answer.length, (const char *)answer.payload);
}

/* NULL with an error. */
static struct conversation *open_tunnel(struct error *error) {
    const struct config_member *target = config_find_member(relay.own, relay.member);
    struct conversation *tunnel = NULL;
    if (target == NULL || target->peer_port == 0 || target->observer)
        (void)error_set(error, "this host's settings list no full member of that name");
    else if (conversation_open(&tunnel, target->peer_host, target->peer_port, &relay.keys, error) == OK &&
             request_tunnel(tunnel, error) == OK)
        return tunnel;
    conversation_close(tunnel);
    return NULL;
}

/* False: the session has ended. */
static bool deliver_frames(struct conversation *tunnel, int client, unsigned *unconfirmed) {
    struct frame frame;
    for (bool found; conversation_next(tunnel, &frame, &found, NULL) == OK;) {
        if (!found)
            return true;
        *unconfirmed -= frame.length == 0;
        if (!send_all(client, frame.payload, frame.length))
            break;
    }
    return false;
}

/* psql itself reports a session that breaks. */
static status serve_through_tunnel(int client, struct error *error) {
    uint8_t bytes[TUNNEL_FRAME_BYTES];
    struct conversation *tunnel = open_tunnel(error);
    if (tunnel == NULL)
        return error_prefix(error, "%s", relay.member);
    conversation_be_patient(tunnel);
    for (unsigned unconfirmed = 0; deliver_frames(tunnel, client, &unconfirmed);) {
        struct pollfd polled[] = {{.fd = unconfirmed < TUNNEL_UNCONFIRMED_MAX ? client : -1, .events = POLLIN},
                                  {.fd = conversation_socket(tunnel), .events = POLLIN}};
        if (poll(polled, 2, -1) < 0 || (polled[1].revents != 0 && conversation_receive(tunnel, error) != OK))
            break;
        if (polled[0].revents == 0)
            continue;
        ssize_t length = read(client, bytes, sizeof bytes);
        if (length <= 0 || conversation_send(tunnel, FRAME_PROGRAM, bytes, (size_t)length, error) != OK)
            break;
        unconfirmed++;
    }
    conversation_close(tunnel);
    return OK;
}

/* ---- the process that listens ---- */

static void remove_socket(void) {
    unlink(relay.address.sun_path);
    rmdir(relay.directory);
}

static void end_relay(not_used int number) {
    remove_socket();
    kill(0, SIGKILL); /* this process leads the group of its sessions */
}

static _Noreturn void serve_session(int client) {
    struct error error;
    AS_USER(relay.user);
    status result = relay.is_local ? serve_locally(client, &error) : serve_through_tunnel(client, &error);
    _exit(result == OK ? EXIT_DONE : cli_failed(&error));
}

/* Under sudo, only psql itself has the right. Once it has ended, another process can have its number. */
static bool is_admitted(int client, pid_t psql) {
    struct ucred peer;
    return getsockopt(client, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 && getppid() == psql &&
           (peer.pid == psql || peer.uid == geteuid());
}

/* Returns -1 when psql has ended, and so closed its end of the pipe `lifeline`. PR_SET_PDEATHSIG would not do: the
 * kernel sends no signal from an ordinary user's psql to a relay of root. */
static int await_client(int listener, int lifeline) {
    struct pollfd polled[] = {{.fd = listener, .events = POLLIN}, {.fd = lifeline}};
    return poll(polled, 2, -1) > 0 && polled[1].revents == 0 ? accept(listener, NULL, NULL) : -1;
}

/* This process has left the terminal's session, because Ctrl-C is meant for psql alone. */
static _Noreturn void accept_sessions(int listener, int lifeline, pid_t psql) {
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGCHLD, SIG_IGN);
    signal(SIGTERM, end_relay);
    for (int client; (client = await_client(listener, lifeline)) >= 0; close(client))
        if (is_admitted(client, psql) && fork_process((struct fork_options){0}) == 0) {
            close(listener);
            serve_session(client);
        }
    end_relay(0);
    _exit(EXIT_DONE);
}

/* A container with a read-only root still has /dev/shm. */
static status make_directory(struct error *error) {
    static const char *const parents[] = {"/tmp", "/dev/shm"};
    for (size_t i = 0; i < sizeof parents / sizeof *parents; i++) {
        path_format(relay.directory, sizeof relay.directory, "%s/ttorch-%.31s-XXXXXX", parents[i], relay.member);
        if (mkdtemp(relay.directory) != NULL)
            return OK;
    }
    return error_set(error, "could not create a directory in /tmp or /dev/shm: %s", strerror(errno));
}

/* The directory stays root's, so that the user cannot replace what is in it. */
static bool give_socket_to(uid_t user) {
    const char *path = relay.address.sun_path;
    return user == geteuid() ||
           (chmod(path, 0600) == 0 && chown(path, user, (gid_t)-1) == 0 && chmod(relay.directory, 0711) == 0);
}

static status fork_listener(unsigned port, uid_t psql_user, struct error *error) {
    int listener = socket(AF_UNIX, SOCK_STREAM, 0), lifeline[2] = {-1, -1};
    bool listens = listener >= 0 && unix_socket_address(relay.directory, port, &relay.address) &&
                   bind(listener, (struct sockaddr *)&relay.address, sizeof relay.address) == 0 &&
                   listen(listener, SOMAXCONN) == 0 && give_socket_to(psql_user) && pipe(lifeline) == 0;
    pid_t parent = getpid(), child = listens ? fork_process((struct fork_options){.has_own_session = true}) : -1;
    if (listens)
        close(lifeline[child == 0 ? 1 : 0]);
    if (child == 0)
        accept_sessions(listener, lifeline[0], parent);
    if (child < 0) {
        (void)error_set(error, "could not listen in %s: %s", relay.directory, strerror(errno));
        remove_socket();
    }
    if (listener >= 0)
        close(listener);
    return child > 0 ? OK : FAILED;
}

status relay_start(const struct config *own, const struct relay_request *request,
                   char ret_directory[static PATH_MAX_LENGTH + 1], struct error *error) {
    relay.own = own;
    relay.cluster_id = request->cluster_id;
    relay.member = request->member;
    relay.is_local = strcmp(own->member, relay.member) == 0;
    if (!relay.is_local) {
        struct conversation *test_tunnel = config_load_keys(own, &relay.keys, error) == OK ? open_tunnel(error) : NULL;
        if (test_tunnel == NULL)
            return FAILED;
        conversation_close(test_tunnel);
    }
    relay.user = geteuid();
    AS_USER(request->psql_user == relay.user ? relay.user : 0);
    if (make_directory(error) != OK || fork_listener(request->port, request->psql_user, error) != OK)
        return FAILED;
    str_print(ret_directory, PATH_MAX_LENGTH + 1, "%s", relay.directory);
    return OK;
}
