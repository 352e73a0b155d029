/* A knock is a new connection to a member's peer port, which shows whether its host still answers. The core asks for a
 * round of them when the primary is silent (orchestrator/quick/silence.h). */
#pragma once
#include <uv.h>

#include "orchestrator/state/event.h"

struct daemon;

struct knocking {
    uv_timer_t timer;
    struct knocks round;
    nsec ends_at; /* 0 = no round is under way */
    struct knocked_host {
        int socket;             /* -1 = no knock was sent */
        uint32_t answered_as;   /* the member that has answered at `address` last time; 0 = none has */
        uint64_t members_index; /* of the core, at that time */
        struct sockaddr_storage address;
    } hosts[VOTERS_MAX]; /* in the order of the round */
};

void knocks_open(struct daemon *daemon);
void knocks_close(struct daemon *daemon);
/* EVENT_KNOCKED follows when the round has ended. */
void knocks_begin(struct daemon *daemon, const struct knocks *round);
/* Ends a round whose time is over. The loop calls this whenever it is awake, so a rehearsal wakes no idle member. */
void knocks_end_if_due(struct daemon *daemon);
