/* Looks at PostgreSQL while it runs, and keeps pgctl's facts. */
#pragma once
#include <uv.h>

#include "base/process/progress.h"
#include "guard/client.h"
#include "model/facts.h"
#include "model/problem.h"
#include "net/session.h"
#include "pgctl/host/disk.h"
#include "pgctl/host/ping.h"
#include "postgres/files/waldump.h"

struct pgctl;

#define PROBE_HASTY_NS NSEC_PER_SEC /* the probe looks often for so long after something has changed */
#define PROBE_LATE_MS  100          /* then the facts say that there is no answer yet */

/* Between two checks, and from the end of a server to the first one: a failover must not wait for the disk. */
#define REHEARSE_START_MS 1000

struct receiver_loop {
    int pid;
    uint64_t lsn;
    unsigned restarts; /* in a row, without new WAL */
    nsec started_at;
};

struct rewound_watch {
    struct progress progress;
    nsec looked_at;
};

struct wal_waits {
    nsec taken_at;
    double disk_share; /* a moving average, from 0 to 1 */
};

struct probe {
    struct session *session;
    struct session *identify; /* for IDENTIFY_SYSTEM */
    struct session *durable;  /* for the durable write */
    struct ping *ping;
    void (*take_aside)(struct pgctl *pgctl, const PGresult *result); /* for the answer to a further question */
    uv_timer_t tick;
    uv_timer_t durable_tick;
    uv_timer_t ping_tick;
    uv_async_t look_now;    /* see pgctl_look_soon */
    bool again;             /* asked to look while looking */
    bool answered;          /* since the postmaster started */
    bool is_refused;        /* it runs, and lets nobody in who is not there yet */
    struct problems denial; /* a standby rejects the probe, and so cannot take over */
    nsec answered_at;
    nsec asking_since;
    nsec unanswered_since;   /* of the first question without an answer; 0 = none */
    nsec inside_asked_at;    /* when the question was asked that the facts about the inside answer */
    nsec hasty_until;        /* something is about to change: look often until then */
    uint64_t lsn;            /* as seen last */
    uint64_t delay_ms;       /* recovery_min_apply_delay in the last answer */
    nsec replay_waits_since; /* for a query, at the present record */
    nsec promoted_at;
    bool replays_the_rest;         /* without a receiver; somebody may wait for the end of it */
    uint64_t load_us;              /* when PostgreSQL last read its files, by the wall clock */
    uint64_t compared_us;          /* `load_us` when the settings in force were last compared with ttorch's */
    unsigned version;              /* of the server that answered last; an update may have replaced its programs */
    int backend_pid;               /* of the session that answered last */
    bool is_writing;               /* somebody, in a transaction that is under way; or ttorch may at any time */
    uint64_t durable_transactions; /* of a primary: the number of the next transaction, after the last durable write */
    uint64_t durable_writes;       /* that have succeeded; each has taken the number of one transaction */
    uint64_t commit_us;            /* when the oldest commit that waits began; 0 = none waits */
    uint32_t replay_timeline;      /* by IDENTIFY_SYSTEM */
    uint64_t replay_timeline_lsn;  /* for a position up to here */
    uint32_t received_timeline;
    struct receiver_loop receiver_loop;
    struct wal_waits wal_waits;
    nsec stranger_gone_since; /* 0 = it runs, or there was none */
    nsec replay_sleeps_since; /* before the first answer: see closed_look */
    bool was_primary;         /* since the postmaster started */
    struct disk disk;         /* under the WAL */
};

void probe_open(struct pgctl *pgctl);
void probe_close(struct pgctl *pgctl);
void probe_guard_changed(struct pgctl *pgctl, const struct guard_state *before);

/* Logs in already for the durable write of a standby that may become primary: it must not wait for a new session. */
void probe_prepare(struct pgctl *pgctl);
/* Voids what is known only while PostgreSQL answers SQL. */
void facts_forget_inside(struct facts *facts);

/* A commit waits for the disk and for standbys only if its transaction has an id and has written another record before.
 * A restore point is such a record that locks nothing, and of which logical decoding shows nothing, not even an empty
 * transaction. PostgreSQL would log each one. A role that is no superuser any more can only write a message. */
const char *probe_choose_write(const struct pgctl *pgctl);

/* A condition for a row of pg_stat_activity: replay waits for a reader. */
#define CONFLICT_WAITS                                                                                     \
    "backend_type = 'startup' AND (wait_event_type IN ('Lock', 'BufferPin', 'Buffer') OR wait_event LIKE " \
    "'RecoveryConflict%')"

/* Writes a mark that logical replication passes. Near the wraparound of transaction ids, it needs no such id. */
#define SQL_WRITE                                                                                                  \
    "pg_logical_emit_message((SELECT max(age(datfrozenxid)) FROM pg_catalog.pg_database) < 2144000000, 'ttorch', " \
    "'')"

/* Takes a look at a receiver that says that it streams. True: it keeps failing. */
bool receiver_loop_look(struct receiver_loop *receiver, int pid, uint64_t received_lsn, nsec now);

/* `session` has failed to log in, with `error`. */
void login_tell_refusal(const struct pgctl *pgctl, struct problems *problems, const char *kind,
                        enum problem_weight weight, const struct session *session, const struct error *error);
/* The role of ttorchd may log in, but is no superuser. */
void login_tell_rights(const struct pgctl *pgctl, struct problems *problems, enum problem_weight weight);
