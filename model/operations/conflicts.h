/* The one table of which long operation refuses or delays which other one. Conditions that are not about a second
 * operation, such as an open epoch, stay with each operation. All returned texts are static. */
#pragma once
#include "model/operations/progress.h"

#define NO_PRIMARY_WORDS \
    "there is no primary that accepts writes, or a switchover is in progress; see \"ttorch status\""

/* The steps at which ttorch checks for conflicts. Add a new conflict only AT_REQUEST: topology_apply must give the
 * same result for an old log, and on members of every release. */
enum conflict_moment {
    AT_PLAN,       /* a job is planned while there is no primary */
    AT_REQUEST,    /* before a member proposes the command */
    AT_EVERY_STEP, /* topology_apply: each command of a job or restore */
    AT_APPLY,      /* topology_apply: the command that records the operation */
    AT_APPLY_LAST, /* the same command, after the operation's own conditions, whose refusals say more */
    AT_START,      /* a recorded operation waits; for a switch of versions, topology_apply asks this */
};

struct conflict_query {
    const Topology *topology;
    const History *history;
    enum long_kind wanted;
    enum conflict_moment moment;
    const Job *job;      /* the new job; required for jobs AT_APPLY_LAST */
    uint64_t wall_ms;    /* for a backup AT_START */
    bool jobs_are_stuck; /* for a backup AT_START: jobs wait for a lost member, perhaps for days */
};

/* Both return why the wanted operation cannot proceed, or NULL if no other operation is in its way. */
const char *conflict_ask(const struct conflict_query *query);
const char *conflict_find(const Topology *topology, const History *history, enum long_kind wanted,
                          enum conflict_moment moment);

/* Returns the refusal for a pair that always conflicts, or NULL. The command line uses this. */
const char *conflict_between(enum long_kind wanted, enum long_kind running);
/* Whether jobs of this kind take turns. A restore runs beside them. */
bool conflict_job_is_queued(JobKind kind);
