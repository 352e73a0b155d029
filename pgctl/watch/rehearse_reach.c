/* Whether the PostgreSQL of each other member can be reached from here. A firewall may let a host out, and nobody in:
 * such a standby streams, and would be a primary that nobody can follow. */
#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/str.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/rehearse_reach.h"

#define FIRST_LOOK_MS 20 /* by then all members nearby have accepted the connection */
#define LOOK_MS       250
#define LOOKS_MAX     9

/* Not blocking. A server to which nothing is sent writes nothing into its log. */
static void connect_to(struct reach_attempt *attempt, const struct sockaddr_storage *address) {
    socklen_t size = address->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
    attempt->fd = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    attempt->error = attempt->fd >= 0 && connect(attempt->fd, (const struct sockaddr *)address, size) == 0 ? 0 : errno;
}

static bool find_address(struct pgctl *pgctl, const struct slot *peer, struct sockaddr_storage *ret_address) {
    const struct named_host *host = hosts_find(&pgctl->slots.hosts, peer->host);
    return resolve_numeric(host != NULL ? host->addresses[0] : peer->host, (uint16_t)peer->port, ret_address);
}

void reach_cancel(struct rehearsal *rehearsal) {
    for (unsigned i = 0; i < rehearsal->attempts_count; i++)
        if (rehearsal->attempts[i].fd >= 0)
            close(rehearsal->attempts[i].fd);
    rehearsal->attempts_count = 0;
}

static unsigned count_open(struct rehearsal *rehearsal) {
    unsigned open = 0;
    EACH_ITEM(struct reach_attempt, attempt, rehearsal->attempts, rehearsal->attempts_count) {
        struct pollfd polled = {.fd = attempt->fd, .events = POLLOUT};
        socklen_t size = sizeof attempt->error;
        if (attempt->error == EINPROGRESS && poll(&polled, 1, 0) > 0)
            getsockopt(attempt->fd, SOL_SOCKET, SO_ERROR, &attempt->error, &size);
        open += attempt->error == EINPROGRESS;
    }
    return open;
}

static bool needs_another_try(struct pgctl *pgctl) {
    struct rehearsal *rehearsal = &pgctl->rehearsal;
    bool needs = false;
    for (unsigned i = 0; i < rehearsal->attempts_count; i++)
        if (rehearsal->attempts[i].error != 0 && rehearse_take_second_try(rehearsal, rehearsal->attempts[i].member))
            needs = true;
    return needs;
}

static void tell(struct pgctl *pgctl, const struct slot *peer, int error) {
    struct reach *reach = &pgctl->facts.reach;
    if (error == 0 && reach->reached_count < REACH_MAX)
        reach->reached[reach->reached_count++] = peer->id;
    if (error == 0 || reach->unreached_count == REACH_MAX)
        return;
    reach->unreached[reach->unreached_count++] = peer->id;
    problem_add_at(&pgctl->rehearsal.found, "unreachable", PROBLEM_CRITICAL, REMEDY_AT_NAMED_HOST,
                   STR_FORMAT("on %s: let this host reach TCP port %u", peer->member, peer->port),
                   "this host does not reach PostgreSQL of %s at %.80s: %s", peer->member, peer->host,
                   strerror(error == EINPROGRESS ? ETIMEDOUT : error));
}

static void begin_again(uv_timer_t *timer) { check_reach(timer->data); }

static void look(uv_timer_t *timer) {
    struct rehearsal *rehearsal = timer->data;
    struct pgctl *pgctl = rehearsal->pgctl;
    if (count_open(rehearsal) > 0 && ++rehearsal->looks < LOOKS_MAX) {
        uv_timer_start(timer, look, LOOK_MS, 0);
        return;
    }
    if (needs_another_try(pgctl)) {
        rehearsal->tries++;
        reach_cancel(rehearsal);
        uv_timer_start(timer, begin_again, SECOND_TRY_MS, 0);
        return;
    }
    memset(&pgctl->facts.reach, 0, sizeof pgctl->facts.reach);
    for (unsigned i = 0; i < rehearsal->attempts_count; i++)
        for (unsigned j = 0; j < pgctl->slots.wanted.count; j++)
            if (pgctl->slots.wanted.list[j].id == rehearsal->attempts[i].member)
                tell(pgctl, &pgctl->slots.wanted.list[j], rehearsal->attempts[i].error);
    reach_cancel(rehearsal);
    rehearsal->next(rehearsal);
}

void check_reach(struct rehearsal *rehearsal) {
    struct pgctl *pgctl = rehearsal->pgctl;
    struct sockaddr_storage address;
    reach_cancel(rehearsal);
    EACH_ITEM(const struct slot, peer, pgctl->slots.wanted.list, pgctl->slots.wanted.count) {
        if (!peer->answers || !find_address(pgctl, peer, &address))
            continue;
        struct reach_attempt *attempt = &rehearsal->attempts[rehearsal->attempts_count++];
        attempt->member = peer->id;
        connect_to(attempt, &address);
    }
    rehearsal->looks = 0;
    uv_timer_start(&rehearsal->pause, look, rehearsal->attempts_count > 0 ? FIRST_LOOK_MS : 0, 0);
}

void reach_forget(struct pgctl *pgctl, const struct slot *peer) {
    struct reach *reach = &pgctl->facts.reach;
    unsigned kept = 0;
    for (unsigned i = 0; i < reach->unreached_count; i++)
        if (reach->unreached[i] != peer->id)
            reach->unreached[kept++] = reach->unreached[i];
    reach->unreached_count = kept;
}

bool reach_has_failed(const struct pgctl *pgctl, const struct slot *peer) {
    const struct reach *reach = &pgctl->facts.reach;
    for (unsigned i = 0; i < reach->unreached_count; i++)
        if (reach->unreached[i] == peer->id)
            return true;
    return false;
}
