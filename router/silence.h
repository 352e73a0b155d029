/* Finds out that the host of a server with readers is lost, sooner than the cluster can tell.
 *
 * It knocks at the server's port (net/knock.h) when a request has waited for 200 ms without any byte from that server,
 * and otherwise every second or two. It counts rounds, not time, so a stall of the router counts for nothing. A round
 * counts only if the host of another member has answered, so neither does a failure of the router's own network. */
#pragma once
#include "router/servers.h"

struct silence {
    uv_timer_t timer;
    struct servers *servers;
    bool is_alert;                                      /* the timer runs at its short interval */
    void (*changed)(void *user, struct server *server); /* `is_lost` has changed */
    void *user;
};

void silence_start(struct silence *silence, uv_loop_t *loop, struct servers *servers,
                   void (*changed)(void *user, struct server *server), void *user);
/* Call it when a request begins to wait. */
void silence_alert(struct silence *silence);
