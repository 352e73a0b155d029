/* Steps that end the readers for which a standby's replay waits. DETACH and EVICT share these steps. */
#pragma once
#include "pgctl/op/conflict.h"
#include "pgctl/op/op.h"

/* op.own must begin with this struct. */
struct readers {
    uint64_t record; /* the LSN at which replay waits */
    int startup_pid; /* of the process that replays */
    unsigned looks;  /* how often replay was seen to wait at this record */
    bool is_pinned;  /* a reader holds a buffer that replay needs */
    struct conflict conflict;
    char database[64];
};

/* An operation numbers its own steps from READERS_STEP_COUNT. */
enum { READERS_LOCKERS, READERS_RECORD, READERS_DATABASE, READERS_RELATION, READERS_END, READERS_STEP_COUNT };

/* For the operation's table of steps. The operation continues with the step `after`. */
#define READERS_STEPS(after)                                                           \
    [READERS_LOCKERS] = {.name = "end readers",                                        \
                         .enter = readers_end_lockers,                                 \
                         .answered = readers_ended,                                    \
                         .next = (after)},                                             \
    [READERS_RECORD] = {.name = "find readers",                                        \
                        .enter = readers_read_record,                                  \
                        .ended = readers_take_record,                                  \
                        .may_fail = true},                                             \
    [READERS_DATABASE] = {.name = "find the database",                                 \
                          .enter = readers_ask_database,                               \
                          .answered = readers_take_database},                          \
    [READERS_RELATION] = {.name = "find the relation", .enter = readers_ask_relation}, \
    [READERS_END] = {.name = "end readers", .enter = readers_end, .answered = readers_ended, .next = (after)}

/* The `enter` of a step that asks for the state of the WAL receiver and of replay. */
void readers_ask_replay(struct pgctl *pgctl);
/* Enters the shared steps. `replay` is the answer to readers_ask_replay, and its column "conflict" is not null. */
void readers_resolve(struct pgctl *pgctl, const PGresult *replay);

/* ---- only for READERS_STEPS ---- */

void readers_end_lockers(struct pgctl *pgctl);
void readers_read_record(struct pgctl *pgctl);
void readers_take_record(struct pgctl *pgctl, const struct child_result *result);
void readers_ask_database(struct pgctl *pgctl);
void readers_take_database(struct pgctl *pgctl, const PGresult *result);
void readers_ask_relation(struct pgctl *pgctl);
void readers_end(struct pgctl *pgctl);
void readers_ended(struct pgctl *pgctl, const PGresult *result);
