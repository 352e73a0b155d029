/* Which standby is the best next primary. A failover, a switchover, a full disk and the forecast of `ttorch status` all
 * choose by these rules, so they name the same member. */
#pragma once
#include "model/topology.h"

struct successor {
    uint32_t member;
    Position position;     /* zeros while all stream from one primary: each still gets the rest */
    bool hindered;         /* something keeps it from becoming primary: see successor_hindrance */
    unsigned cut_off_from; /* so many others cannot connect to its PostgreSQL, and could not follow it */
    unsigned lacks;        /* so many of its problems would keep it from serving all clients */
    bool leaving;          /* its daemon was told to stop */
    unsigned slots_ready;  /* so many subscribers could continue there without missing a row */
    uint64_t replay_left;  /* bytes of WAL that it has, and has yet to replay */
    bool asked_for;        /* an operator named it */
    bool failed_last;      /* its last assignment did not open */
    bool leaves_gap;       /* it lacks WAL that is not archived yet */
    uint32_t priority;
};

/* An operator has asked to replace its present data, which may be damaged. A job that was planned for a time counts
 * once it has begun. The member still supplies WAL, but only "ttorch failover --to" promotes it. */
bool member_awaits_reclone(const Topology *topology, const Member *member);
#define RECLONE_WORDS "it is being cloned again"
/* Why this member does not take over, whatever its data: "it is a witness". NULL if it may. Without `topology`, its
 * site and its jobs are not looked at, and maintenance counts as priority 0. */
const char *member_exclusion(const Topology *topology, const Member *member);
/* ttorch itself may make it the primary now. Every automatic step asks this. */
static inline bool member_may_take_over(const Topology *topology, const Member *member) {
    return member_exclusion(topology, member) == NULL;
}
/* The same if the primary were at its site. So an operator may name it for a switchover. */
static inline bool member_may_succeed(const Member *member) { return member_exclusion(NULL, member) == NULL; }
/* It may take over, or will after its reclone. Commands are applied by this, as in all releases. */
bool member_is_local_successor(const Topology *topology, const Member *member);
/* Whether the member's disk is full, or would fill as soon as it took clients. Space that it has freed from its reserve
 * does not count. */
bool successor_lacks_room(const Observation *seen);
bool another_may_succeed(const Topology *topology, uint32_t except);
/* The command that ends the exclusion. False, and "", if there is no exclusion, or no such command. */
#define INCLUSION_TEXT_MAX (NAME_MAX_LENGTH + 40)
bool member_inclusion(const Topology *topology, const Member *member, char ret_command[static INCLUSION_TEXT_MAX]);
/* What the member said itself: a problem that keeps it from becoming primary. NULL = there is none. */
const char *successor_hindrance(const Observation *seen);
/* The same: a problem with which only an operator can make it the primary. NULL = there is none. */
const char *successor_bar(const Observation *seen);
/* Why ttorch does not choose it by itself: a hindrance or a bar. NULL = it may. */
const char *successor_obstacle(const Observation *seen);
/* What a switchover from `primary` to this member would make worse for clients; NULL = nothing. */
const Problem *successor_drawback(const Observation *seen, const Observation *primary);
/* What another member said: it cannot connect to the PostgreSQL of this one. */
bool successor_is_unreached(const Observation *seen, uint32_t member);
/* By what the member said last; `position`, `cut_off_from`, `asked_for` and `failed_last` are left out. */
struct successor successor_of(const Member *member, const Observation *seen);
/* Bytes of WAL that a streaming standby has received, and not replayed. */
uint64_t successor_unreplayed(const Observation *seen);
/* How long it needs at least for the WAL that it has received: a lost primary that comes back, and whoever shares the
 * disk, can slow the replay down. False: it has much to replay, at an unknown speed. */
bool successor_time_to_replay(const Observation *seen, uint64_t *ret_ms, uint64_t *ret_left);
/* It has so much WAL to replay that a switchover to it would fail, after all sessions have ended. */
bool successor_has_backlog(const Observation *seen, char ret_size[static SIZE_TEXT_MAX]);
/* The standby has such a backlog, and would not catch up while the primary prepares the switchover. */
#define REPLAY_CATCH_UP_S 6
bool successor_is_far_behind(const Observation *seen, char ret_size[static SIZE_TEXT_MAX]);
/* Negative when `a` is the better primary. Two members are never equal. */
int successor_compare(const struct successor *a, const struct successor *b);
/* The rule by which the better one of the two comes first, said of it: "has more WAL". */
const char *successor_advantage(const struct successor *a, const struct successor *b);
