/* Who this daemon is in the cluster, kept in `<directory>/identity` and replaced atomically. Losing this file or the
 * log beside it loses votes: a raft id is never used again with another directory. Knows nothing of libraft. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

struct identity {
    uint64_t cluster_id;  /* 0 = fresh: belongs to no cluster yet */
    uint64_t raft_id;     /* random, 63 bits */
    uint32_t start_count; /* of those that the cluster has taken note of, and this one */
    uint64_t start_id;    /* random, counted with it: of two copies of this directory the cluster takes one */
    bool start_noted;     /* the cluster has recorded it: the next start counts anew */
    bool bootstrapping;   /* we bootstrap the cluster, and its first command is not committed yet */
    bool log_begun;       /* something that matters was written to the log directory: it must still be there */
    uint64_t origin;      /* id of the cluster that this one began as; its own unless it was begun anew (recover.c) */
                          /* of a fresh one: the cluster that it has given up for a rival, or 0 */
    uint32_t line;        /* how often that was */
    bool recovering;      /* begun anew, and the log does not know it yet */
    bool rejoining; /* an operator said that the Raft log was lost: the others may let us in again under this raft id */
    uint64_t run_id; /* random, of this process; not written */
    int lock;        /* the directory, locked against a second daemon; not written */
};

/* Creates the directory (0700) and a fresh identity if there is none, counts this start, and writes it. A start that
 * the cluster has not taken note of is not counted again: an old directory never catches up by being started. FAILED if
 * the directory is not ours or in use. With a text in `ret_damage` what is there can't be trusted; then nothing was
 * changed, and the identity is empty but for its lock. */
status identity_open(struct identity *ret_identity, const char *directory, struct error *ret_damage,
                     struct error *error) must_check;
/* Notes that what is in the directory must never be used again, for the reason `why`: identity_open tells it from now
 * on. FAILED: it could not be written. */
status identity_give_up(const char *directory, const char *why, struct error *error) must_check;
/* Notes why the directory is about to be given up: `ttorch recover` has left this member behind. */
status identity_note_replaced(const char *directory, struct error *error) must_check;
bool identity_is_replaced(const char *directory);
/* Notes that identity_reset gives the cluster up for a rival. */
status identity_note_conceded(const char *directory, struct error *error) must_check;
/* Sets what is in the directory aside, in `<directory>/damaged` in place of what an earlier call has put there, and
 * begins anew with another raft id that asks to rejoin. FAILED if the directory is in use. */
status identity_reset(const char *directory, struct error *error) must_check;
/* Only takes the lock. FAILED if the directory is in use. */
status identity_lock(struct identity *ret_identity, const char *directory, struct error *error) must_check;
/* Only reads, also what was given up. FAILED: what is there can't be trusted, for the reason in `damage`. */
status identity_load(struct identity *ret_identity, const char *directory, struct error *damage) must_check;
void identity_close(struct identity *identity);
/* On disk, file and directory entry, when it returns OK. */
status identity_write(const struct identity *identity, const char *directory, struct error *error) must_check;
/* Which cluster this one began as, before any `ttorch recover`. */
uint64_t identity_origin(const struct identity *identity);
/* A random number of 63 bits, never 0. */
status identity_random(uint64_t *ret_number, struct error *error) must_check;
