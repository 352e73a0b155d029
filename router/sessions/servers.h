/* The servers that the routes name, what the router has seen of each, and which one gets a new session. Times are
 * milliseconds of the loop's clock. */
#pragma once
#include <sys/queue.h>

#include "base/time.h"
#include "net/resolve.h"
#include "net/router.pb.h"
#include "router/sessions/pace.h"
#include "router/sessions/watch.h"

#define KNOCK_ROUNDS 5 /* a host that answers none of so many knocks can be lost */

/* A reader that has spoken last, or connects. */
struct request {
    TAILQ_ENTRY(request) link;
    uint64_t since_ms; /* 0 = it is in no list */
};

struct server {
    TAILQ_ENTRY(server) link;
    RouteServer route;
    bool is_listed;                 /* otherwise it is kept only for its sessions */
    bool is_witness;                /* a member without PostgreSQL, which only gets knocks */
    uint32_t epoch;                 /* the last one whose primary is known to have had all of its data */
    unsigned writers, readers;      /* sessions, also those that connect */
    TAILQ_HEAD(, request) requests; /* the oldest is first */
    uint64_t chosen_turn;
    uint64_t cancelled_at_ms; /* when a connection last ended as soon as a cancel request does */
    struct pace pace;
    bool is_new_primary; /* no session has come since this server became the primary */

    struct {
        uint8_t hash[32];
        nsec until;
    } trusted; /* keep/upstream.c: the last certificate that was right */

    struct resolver resolver;
    unsigned address_turn;
    uint64_t refusing_since_ms, retry_at_ms; /* 0 = the last new connection got an answer */
    uint64_t slow_until_ms;

    struct {
        struct watch *knock;
        unsigned misses; /* in a row */
        bool is_open, was_open, is_refused;
        uint64_t closed_at_ms, lossy_until_ms;
    } port; /* passage.c */

    /* silence.c keeps the rest. */
    uint64_t sign_at_ms; /* when its host last sent a byte, or answered a knock */
    unsigned round_trip_ms;
    struct knock {
        struct server *server;
        struct watch *watch;
    } knocks[KNOCK_ROUNDS];
    unsigned rounds, witnessed_rounds; /* begun since the last sign; of them, ended with an answer of another host */
    uint64_t round_at_ms;
    uint64_t silent_ms; /* for which it has answered no knock */
    bool is_lost;
    uint64_t answered_at_ms; /* when a session last got bytes */
    struct watch *probe;
    uint64_t probed_at_ms;
    unsigned probe_ticks;
};

struct servers {
    TAILQ_HEAD(, server) list;
    const char *site; /* TTORCH_ROUTER_SITE */
    bool has_routes;
    uint64_t cluster_id;
    uint32_t epoch, whole_since; /* see Routes */
    bool is_sealed, read_primary;
    bool requires_tls;      /* the published options make clients insist on TLS */
    struct server *primary; /* NULL = none is open */
    unsigned routers;       /* of the cluster that have writers; 0 = unknown */
    uint64_t turn;
    uint64_t read_at_ms; /* when the last reader came */
};

void servers_init(struct servers *servers);
void servers_apply(struct servers *servers, const Routes *routes);
/* Finds the server with this name, host and port, or adds it as one that is not listed. NULL = no memory. */
struct server *servers_get(struct servers *servers, const RouteServer *route);
/* Frees the servers that have neither a route nor a session. */
void servers_sweep(struct servers *servers);
/* Whether the routes say that this epoch is over. */
bool servers_epoch_has_ended(const struct servers *servers, uint64_t cluster_id, uint32_t epoch);

/* Returns the server for a new session, or NULL if the session must wait. `may_cancel`: the connection is encrypted,
 * so it can be a cancel request. */
struct server *servers_choose(const struct servers *servers, bool reads, bool may_cancel, uint64_t now_ms);
/* Whether a session that has no answer from `server` yet should leave it. `may_improve`: also if the server is only
 * slow or silent, and there is a better one. */
bool servers_should_leave(const struct servers *servers, const struct server *server, bool reads, bool may_improve,
                          uint64_t now_ms);

/* Looks up the names of servers that may have moved, so that the next session does not go to the old address. */
void servers_look_up(struct servers *servers);
/* Returns false while its name has no address. */
bool server_find_address(struct server *server, struct sockaddr_storage *ret_address);
/* What has become of a new connection. While a server refuses, only one connection at a time tries it. */
void server_note_attempt(struct servers *servers, struct server *server, uint64_t now_ms);
void server_note_refusal(struct server *server, uint64_t now_ms);
void server_note_slowness(struct server *server, uint64_t now_ms);
void server_note_answer(struct server *server);
