#include "router/listeners.h"

#include <errno.h>
#include <unistd.h>

#include "base/log.h"
#include "base/names.h"
#include "base/str.h"
#include "router/sessions/admit.h"

#define BACKLOG     65535 /* Linux lowers it to net.core.somaxconn */
#define ACCEPTS_MAX 32    /* at a time, so that a burst does not delay the open sessions */
#define PAUSE_MS    100

static void watch_all(struct listeners *listeners, int events) {
    for (unsigned i = 0; i < listeners->count; i++)
        watch_want(listeners->each[i].watch, events);
}

static void on_pause_over(uv_timer_t *timer) { watch_all(timer->data, UV_READABLE); }

/* Without a descriptor or memory, the connection stays in the queue, and the listener stays readable. */
static void pause_accepting(struct listeners *listeners) {
    if (!listeners->is_failing)
        log_warning("could not accept a connection: %s", strerror(errno));
    listeners->is_failing = true;
    watch_all(listeners, 0);
    uv_timer_start(&listeners->pause, on_pause_over, PAUSE_MS, 0);
}

static void on_connection(void *owner, int events) {
    (void)events;
    struct listener *listener = owner;
    for (unsigned i = 0; i < ACCEPTS_MAX; i++) {
        int fd = accept4(listener->watch->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            admit_client(listener->all->sessions, fd, listener->reads);
        } else if (errno == EAGAIN) {
            listener->all->is_failing = false;
            break;
        } else if (errno != ECONNABORTED && errno != EINTR) {
            pause_accepting(listener->all);
            return;
        }
    }
    watch_want(listener->watch, UV_READABLE);
}

struct wanted {
    const char *host;
    unsigned port;
    bool reads, is_optional;
    struct sockaddr_storage address;
    int fd;
};

static socklen_t address_length(const struct sockaddr_storage *address) {
    return address->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
}

static void hand_out(int fd, struct wanted *wanted, unsigned count) {
    struct sockaddr_storage bound = {0};
    socklen_t length = sizeof bound;
    getsockname(fd, (struct sockaddr *)&bound, &length);
    for (struct wanted *at = wanted; at < wanted + count; at++)
        if (at->fd < 0 && memcmp(&bound, &at->address, address_length(&at->address)) == 0) {
            at->fd = fd;
            return;
        }
    shutdown(fd, SHUT_RD); /* frees the port, although the parcel still has the socket */
    close(fd);
}

static int bind_socket(const struct sockaddr_storage *address, bool is_missing) {
    const int on = 1;
    int fd = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (is_missing) /* this option serves IPv6 too */
        setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof on);
    if (address->ss_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    if (bind(fd, (const struct sockaddr *)address, address_length(address)) == 0)
        return fd;
    int failure = errno;
    close(fd);
    errno = failure;
    return -1;
}

static status explain_failure(const struct wanted *wanted, struct error *error) {
    const char *variable = wanted->reads ? "TTORCH_ROUTER_READ_PORT" : "TTORCH_ROUTER_PORT";
    int failure = errno;
    char place[HOST_PLACE_MAX];
    host_place(place, sizeof place, wanted->host, wanted->port);
    (void)error_set(error, "could not listen on %s: %s", place, strerror(failure));
    if (failure == EADDRINUSE)
        return error_hint(error, "Stop the program that has this port, or set %s to another port.", variable);
    if (failure == EACCES)
        return error_hint(error, "Set %s to a port above 1023.", variable);
    return error_hint(error, "Set TTORCH_ROUTER_LISTEN to addresses of this host.");
}

static status open_one(struct listeners *listeners, const struct wanted *wanted, struct error *error) {
    struct listener *listener = &listeners->each[listeners->count];
    int fd = wanted->fd >= 0 ? wanted->fd : bind_socket(&wanted->address, false);
    if (fd < 0 && wanted->is_optional && (errno == EAFNOSUPPORT || errno == EADDRNOTAVAIL))
        return OK;
    if (fd < 0 && errno == EADDRNOTAVAIL) { /* a bridge for containers appears late in the boot */
        if (!wanted->reads)
            log_warning("%s is not an address of this host; clients can use it once it is (TTORCH_ROUTER_LISTEN)",
                        wanted->host);
        fd = bind_socket(&wanted->address, true);
    }
    if (fd >= 0)
        socket_tune(fd);
    if (fd < 0 || listen(fd, BACKLOG) != 0)
        return explain_failure(wanted, error);
    *listener = (struct listener){.all = listeners, .reads = wanted->reads};
    listener->watch = watch_open(listeners->sessions->loop, fd, on_connection, listener);
    if (listener->watch == NULL)
        return error_set(error, "out of memory");
    listeners->count++;
    if (!wanted->reads)
        str_print(listeners->addresses.addresses[listeners->addresses.count++], INET6_ADDRSTRLEN, "%s", wanted->host);
    return OK;
}

status listeners_open(struct listeners *listeners, struct sessions *sessions, const struct router_settings *settings,
                      const int *inherited, unsigned inherited_count, struct error *error) {
    static const struct router_listen loopback = {{"127.0.0.1", "::1"}, 2};
    const struct router_listen *hosts = settings->listen.count > 0 ? &settings->listen : &loopback;
    struct wanted wanted[LISTENERS_MAX];
    unsigned count = 2 * hosts->count;
    *listeners = (struct listeners){.sessions = sessions};
    uv_timer_init(sessions->loop, &listeners->pause);
    listeners->pause.data = listeners;
    for (unsigned i = 0; i < count; i++) {
        const char *host = hosts->addresses[i / 2];
        bool reads = i % 2 == 1;
        /* A host without IPv6 does without the second address of the default, and of "*". */
        bool is_optional = i >= 2 && (hosts == &loopback || strcmp(host, "::") == 0);
        wanted[i] = (struct wanted){host, reads ? settings->read_port : settings->port, reads, is_optional, .fd = -1};
        resolve_numeric(host, (uint16_t)wanted[i].port, &wanted[i].address);
    }
    for (unsigned i = 0; i < inherited_count; i++)
        hand_out(inherited[i], wanted, count);
    for (unsigned i = 0; i < count; i++)
        if (open_one(listeners, &wanted[i], error) != OK)
            return FAILED;
    watch_all(listeners, UV_READABLE);
    return OK;
}
