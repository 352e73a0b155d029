/* Lets a command see the effect of every command that has returned before it, on any member.
 *
 * Each member applies the log, and hears the others, at its own time. So before it answers such a command, a member
 * asks the members that it hears how far they have applied the log, and waits until it is as far. The Raft leader has
 * applied every committed command, so its answer is required. Messages of one member arrive in order: after an answer,
 * this member also has the observations that were sent before it.
 *
 * A round writes nothing, and no decision of the core depends on it. It ends at once without a majority, and after a
 * second at the latest. */
#pragma once
#include <uv.h>

#include "base/time.h"
#include "model/topology.h"

struct daemon;

struct catch_up {
    uv_timer_t timer;
    uint64_t round;            /* number of the last one; an answer to an earlier one does not count */
    nsec began_at;             /* 0 = no round is under way */
    bool awaited[MEMBERS_MAX]; /* by member_place */
    bool has_older_voter;      /* which cannot answer, and may be the leader */
    uint64_t index, term;      /* the highest in the voters' answers */
    uint64_t led_term;         /* the highest in a leader's answer */
};

void catch_up_open(struct daemon *daemon);
void catch_up_close(struct daemon *daemon);
/* Begins a round. `user` is the daemon. api_caught_up follows from the loop. */
void catch_up_begin(void *user);
/* Takes a question or an answer. Returns false for all other messages. */
bool catch_up_hear(struct daemon *daemon, const char *from, const Message *message);
/* Ends the round if it is complete. The core must have seen all events. */
void catch_up_settle(struct daemon *daemon);
