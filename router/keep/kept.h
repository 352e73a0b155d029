/* A kept session survives a planned stop of its server. The router speaks PostgreSQL's protocol for it, in place of
 * relay.c. Before the stop it asks the server for the idle session's state, and rebuilds that on the next server.
 *
 *                       .----------------------------------------------.
 *                       v                                              |
 *   AWAY ---------> LOGIN ---> REBUILD ---> RELAY <---> ASK ---> DESCRIBE
 *   admit.c finds     '--------------------^
 *   a server            the first login
 *
 * The client's requests reach a server only in RELAY, and a session leaves RELAY only when all of them are answered.
 * So no request is ever repeated. A session that cannot move stays in RELAY, and ends with its server. */
#pragma once
#include "router/keep/state.h"
#include "router/keep/upstream.h"
#include "router/sessions/session.h"

enum kept_phase { KEPT_AWAY, KEPT_LOGIN, KEPT_REBUILD, KEPT_RELAY, KEPT_ASK, KEPT_DESCRIBE };

/* Why a session should be asked. From URGE_MOVE on, it then moves. */
enum urge { URGE_NONE, URGE_EXAMINE, URGE_MOVE, URGE_STOP };

#define KEPT_PARTS 13 /* that kept_list_parts names */

/* What all kept sessions share. */
struct kept_common {
    struct trust trust;
    bool can_keep;         /* the router can do what publish.options demands */
    unsigned asked;        /* sessions whose server has a question of the router; mover.c counts them again and again */
    uint64_t moved, ended; /* for the log, with the error of the last one that has ended */
    char last_end[ERROR_TEXT_MAX];
};

struct kept {
    enum kept_phase phase;
    struct buffer startup;
    struct buffer from_client, to_client;
    size_t request_left, answer_left; /* bytes of a message that is passed on in pieces */
    bool server_has_ended;
    struct upstream upstream;

    struct scram scram;
    bool has_asked_password, has_negotiated;
    struct buffer client_key, server_key; /* for cancel requests: of the first server, and of the present one */
    struct buffer news;                   /* ParameterStatus messages of a move; they precede the next answer */

    struct track track;
    struct state state;
    struct answer answer;
    uint64_t cluster_id; /* when it left its server */
    uint32_t epoch;

    enum urge urge, asked_for; /* the latter: since the client's last request */
    Obstacle obstacle;         /* at the last look */
    bool is_awaited;           /* a stop waits for its move */
    uint64_t busy_since_ms, asked_at_ms;
};

/* The session's first packet, which is in `to_server`, is a startup packet that the router will send itself. */
void kept_open(struct session *session);
/* `struct keeping` describes these two. The second returns false if it has closed the session; else continue it. */
bool kept_prepare_greeting(struct session *session) must_check;
bool kept_begin_login(struct session *session, const uint8_t *answer, size_t length) must_check;
/* Does what is possible now, and can close the session. Call it when the urge has risen, or a delay has ended. */
void kept_continue(struct session *session);
/* Gives up a login, and has admit.c find a server again. */
void kept_go_away(struct session *session);
/* Tells the client why, if it can, and closes the session. */
void kept_end(struct session *session, const char *why);
/* Lists the buffers that describe a session without a server. */
void kept_list_parts(struct kept *kept, struct buffer *ret_parts[static KEPT_PARTS]);
void kept_free(struct kept *kept);
