/* Tries, about once a minute and soon after a settings file has changed, everything that a failover needs of this
 * host's PostgreSQL: else nobody would notice what is missing before the primary is lost. What fails becomes a problem
 * in the facts. docs/TROUBLESHOOTING.md lists what is tried. */
#pragma once
#include <stdbool.h>
#include <uv.h>

#include "base/limits.h"
#include "base/process/child.h"
#include "base/time.h"
#include "model/problem.h"
#include "model/topology.h"
#include "net/resolve.h"
#include "net/session.h"
#include "pgctl/rehearsal/serving.h"

struct reach_attempt {
    uint32_t member;
    int fd;
    int error; /* an errno; EINPROGRESS until it is known */
};

struct rehearsal {
    /* ---- from pgctl_lend ---- */
    struct pgctl *pgctl;
    uv_loop_t *loop;
    struct facts *facts;
    const struct config *config;
    const struct slots_keeper *slots;
    const struct pgconf *pgconf;
    const struct probe *probe;
    const struct datadir *data;
    const struct version *version;
    const struct guard_state *guard_state;
    const struct op *op;
    const struct editions *editions;
    const struct fallback *fallback;
    const bool *hidden;
    unsigned server_version;
    /* ---- its own ---- */
    uv_async_t changed; /* see pgctl_rehearse_soon */
    uv_timer_t tick;
    uv_fs_event_t watch;
    bool watches;
    int check;                        /* the one under way; -1 = none is */
    void (*next)(struct rehearsal *); /* a check has ended */
    bool again;                       /* something has changed since this round began */
    struct problems found;            /* by this round */
    struct problems problems;         /* by the last one: these last */
    nsec awaited_until;               /* not 0: a change has asked for a round, which has not ended */
    nsec start_due;                   /* of rehearse_start, in watch/probe.c */
    nsec not_before;                  /* no round begins earlier, nor a standby's round of slots */
    unsigned full_rounds_left;        /* how many more rounds with all checks a checkup may start */
    unsigned full_round;              /* full_rounds_left when this round began; 0 = an ordinary round */
    /* ---- of the check under way, see rehearse_checks.c ---- */
    uv_timer_t pause;
    unsigned tries;
    struct session *session;
    struct child *child;
    struct reach_attempt attempts[DATA_MEMBERS_MAX]; /* to connect: see rehearse_reach.c */
    unsigned attempts_count, looks;
    bool missed[MEMBERS_MAX]; /* by member_place: this check has failed to reach that member */
    /* ---- what checks remember ---- */
    struct serving serving;
    char more_database[64];            /* that lets us in, should both usual ones be closed; "" = none is known */
    struct problems differences;       /* to the primary's settings */
    char *theirs;                      /* the primary's settings, while they are compared */
    bool lacks_list;                   /* the last try to fetch the primary's list of needs has failed */
    bool keeps_former_tls;             /* PostgreSQL has rejected its settings of TLS at the last reload */
    bool settings_kept;                /* those with which this server has started: see fallback.h */
    uint64_t programs;                 /* fingerprint of the programs whose version is known */
    struct problems outdated;          /* of these programs */
    unsigned peer;                     /* whose server is tried next: a place in the list of slots */
    unsigned peers_tried;              /* with success, in this round */
    unsigned rounds;                   /* since something has changed */
    bool sender_refused, peer_refused; /* at the last try */
    char peer_host[HOST_MAX_LENGTH + 1];
    struct resolver resolver; /* of that host */
};

void rehearse_open(struct rehearsal *rehearsal);
void rehearse_close(struct rehearsal *rehearsal);
/* The server has gone, or is another one. */
void rehearse_server_changed(struct rehearsal *rehearsal);
/* Starts a full round as soon as possible: one that includes the costly checks that most rounds skip. */
void rehearse_all_checks(struct rehearsal *rehearsal);
/* Returns true while a full round is running or waiting to start. */
bool rehearse_owes_round(const struct rehearsal *rehearsal);

/* A check calls this when it has failed to reach a member. Returns true if the check may try that member once more.
 * Each member gets its own second try, because a rolling restart stops one member after the other. */
static inline bool rehearse_take_second_try(struct rehearsal *rehearsal, uint32_t member) {
    bool *missed = &rehearsal->missed[member_place(member)], is_first = !*missed;
    *missed = true;
    return is_first;
}
