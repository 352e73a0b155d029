/* A client's connection, and its connection to a server. admit.c leads a session up to the server's first byte, and
 * relay.c from there on. keep/kept.c replaces relay.c for a kept session, and can take it back to HELD.
 *
 *   GREETING -> HELD <-> CONNECTING -> ASKING -> RELAYING
 *      |         |  ^--------------------'
 *      |         '-> REFUSING
 *      '-> CANCELLING, REFUSING
 */
#pragma once
#include "net/router_ports.h"
#include "net/share.h"
#include "router/sessions/flow.h"
#include "router/sessions/silence.h"

enum session_state {
    SESSION_GREETING,   /* its first packet is incomplete */
    SESSION_HELD,       /* there is no server for it, or it waits for its turn to log in (pace.h) */
    SESSION_CONNECTING, /* to a server */
    SESSION_ASKING,     /* the server has the first packet, and has not answered; another one can still get it */
    SESSION_RELAYING,
    SESSION_CANCELLING, /* it is a cancel request, which the servers have not yet closed */
    SESSION_REFUSING,   /* it was told to go on without encryption, and gets an error for its next packet */
};

enum refusal { REFUSAL_NONE, REFUSAL_LIMIT, REFUSAL_NO_SERVER };

TAILQ_HEAD(session_list, session);

struct kept;

/* How the modules of this folder reach the kept sessions, which keep/kept.h describes. */
struct keeping {
    /* Sets `kept` if the router should send the session's plain startup packet itself. */
    void (*consider)(struct session *session);
    /* Puts the packet into `to_server` with which admit.c tries a server. Returns false without memory. */
    bool (*prepare_greeting)(struct session *session);
    /* A server has answered that packet. This function and the next one can close the session. */
    void (*begin_login)(struct session *session, const uint8_t *answer, size_t length);
    void (*resume)(struct session *session);
    /* A client knows only the key of its first server. This puts the present one into a cancel request, and returns
     * false if the session has no request on a server. */
    bool (*translate_cancel)(struct session *cancel);
    void (*free)(struct kept *kept);
};

struct session {
    struct sessions *all;
    struct watch *client, *upstream;
    struct flow to_server, to_client; /* until it relays, `to_server` keeps the first packet */
    struct server *server;            /* NULL = it has none, or has been cut off from it */
    struct request request;
    struct login login;
    struct share place;      /* among the `silent` ones */
    uint64_t answered_at_ms; /* when the server last sent bytes */
    uint64_t resume_at_ms;   /* 0 = its client's bytes are not delayed */
    uint64_t debt_until_ms;  /* limits how often they are delayed */
    enum session_state state;
    uint16_t port;         /* from which it relays to its server */
    bool reads;            /* it came to the port for reads */
    bool client_has_ended; /* the server was told so */

    uint64_t cluster_id; /* it ends with this epoch; 0 = its server was no primary when it connected */
    uint32_t epoch;

    bool is_logged_in;  /* it is kept, and its client has got AuthenticationOk */
    bool is_surplus;    /* it came when the limit was reached */
    bool had_no_server; /* so others have probably waited too */
    bool is_slow;       /* its server was marked as slow for this attempt */
    bool was_dropped;   /* a server has closed it without a word */
    enum refusal refusal;
    unsigned address_turn; /* of its server, when it connected */
    uint64_t accepted_at_ms, state_at_ms;
    struct cancel *cancel;
    struct kept *kept; /* NULL = the router does not read its bytes */
    TAILQ_ENTRY(session) link, delayed_link;
};

struct sessions {
    uv_loop_t *loop;
    struct servers *servers;
    struct silence *silence;
    const struct keeping *keeping; /* can be NULL */
    struct kept_common *kept_common;
    bool holds_kept; /* the router restarts, so kept sessions get no server */
    unsigned limit;
    bool had_clients;
    uint64_t used_at_ms; /* when a session last ended */
    uint64_t hold_ms, ports_turn;
    uint64_t in_use_since_ms;            /* when the router started, or last got a client while it was unused */
    uint64_t ended_ports[2][65536 / 64]; /* a bit for each port, in the even and in the odd turns */

    struct session_list pending, relaying; /* each session is in one of them */
    struct session_list delayed;
    struct shares silent; /* admitted sessions in SESSION_GREETING */
    uv_timer_t pending_timer, delay_timer;
    void (*has_free_place)(struct sessions *all); /* a paced login has ended */
    unsigned admitted, surplus;
    uint64_t refused_at_limit, refused_without_server;
};

void sessions_init(struct sessions *all, uv_loop_t *loop, struct servers *servers, struct silence *silence);
/* Takes the client's socket. Returns NULL, and has closed the socket, if there is no memory. */
struct session *session_open(struct sessions *all, int fd, bool reads, bool is_surplus, watch_callback *ready);
void session_set_state(struct session *session, enum session_state state);
void session_attach(struct session *session, struct server *server);
/* The session no longer counts for its server. Its socket stays open. */
void session_detach(struct session *session);
/* Tells silence.c and pace.c that the client has spoken last, or that the server has. */
void session_note_request(struct session *session);
void session_note_answer(struct session *session, size_t bytes);
void session_close(struct session *session);
void sessions_report_ports(struct sessions *all, RouterReport *report);
