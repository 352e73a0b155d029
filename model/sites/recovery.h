/* The plan of `ttorch recover` in a cluster with sites: which member becomes the primary, and which ones follow it.
 *
 * The plan rests only on what each member that answers reports of itself. A daemon that was restarted without a
 * majority has no replicated state, and its PostgreSQL may be down, so the reports need neither. */
#pragma once
#include "model/topology.h"

#define RECOVERY_AFTER_MS 10000 /* without a majority; a shorter fault is no disaster */

#define RECOVERY_HAS_MAJORITY "%s has contact with a majority of the voters; repair the network of %s"

enum recovery_state {
    RECOVERY_NEEDLESS, /* this member hears a majority */
    RECOVERY_WAITS,    /* for `wait_ms`, or for a member to read its WAL */
    RECOVERY_REFUSED,
    RECOVERY_READY
};

enum recovery_part {
    RECOVERY_REJOINS,
    RECOVERY_PRIMARY,
    RECOVERY_AHEAD, /* it has more WAL than the new primary, so it waits for `ttorch rejoin` */
    RECOVERY_UNREAD /* the same, because its WAL is unknown */
};

struct recovery_member {
    char name[NAME_MAX_LENGTH + 1];
    bool is_observer;
    Survivor report;
    enum recovery_part part;
};

struct recovery {
    /* The caller fills these in. The first member is the one that plans. */
    uint64_t cluster_id; /* of its Raft log */
    bool has_rival;      /* another recovery has made a second cluster; the plan does not depend on it */
    unsigned count;
    struct recovery_member members[MEMBERS_MAX];

    enum recovery_state state;
    char refusal[ERROR_TEXT_MAX]; /* RECOVERY_REFUSED: the reason, and the remedy */
    uint64_t wait_ms;             /* RECOVERY_WAITS */
    /* RECOVERY_READY */
    unsigned primary;    /* its place in `members` */
    uint64_t lost_bytes; /* WAL that is known to exist, and that the new primary lacks */
    uint32_t id;         /* changes with the part of any member */
};

void recovery_plan(struct recovery *recovery);
/* RECOVERY_READY: where the WAL ends that is known to exist. */
uint64_t recovery_known_lsn(const struct recovery *recovery);
