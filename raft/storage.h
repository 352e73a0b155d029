/* libraft's writes to disk, watched. libraft 0.22 retries a failed write on the wrong timer, which crashes it, and it
 * ignores a failed write of its term or vote: this member could then vote twice in a term. So the functions with which
 * libraft writes are wrapped here, and the first write that fails ends the daemon.
 *
 * What libraft reads at its start is compared with the file `hard_state`, which has checksums (hard_state.h). */
#pragma once
#include <raft.h>
#include <stdatomic.h>

#include "base/time.h"
#include "raft/disk_queue.h"
#include "raft/hard_state.h"

#define NEVER_MS (24u * 3600 * 1000)

struct consensus;

struct storage {
    struct raft_io uv; /* the functions of libraft's own that the watched ones call */
    struct raft_tracer tracer;
    struct hard_state hard_state;
    struct disk_queue queue;
    nsec hard_state_behind_at; /* since when the log has been longer than `hard_state` says; 0 = it is not */
    struct error damage;       /* why the log can't be trusted; "" = no reason is known */
    struct write *writes;      /* under way */
    unsigned snapshots_writing;
    atomic_bool failed; /* libraft reported a failed write only in its trace, perhaps on a thread of libuv's pool */
    char failure[256];  /* the line of that trace */
};

/* Makes `<directory>/log` ready for libraft. FAILED with a text in storage.damage: what is there can't be trusted, and
 * nothing was changed. */
status storage_prepare(struct consensus *consensus, struct error *error) must_check;
/* Wraps the functions of `engine.io`, as raft_uv_init made them. */
void storage_watch(struct consensus *consensus);
/* libraft has just begun a log with one entry in term 1: from now on the log must not be missing. */
status storage_bootstrapped(struct consensus *consensus, struct error *error) must_check;
/* Whether libraft must get no message and no tick until the disk has caught up. To the others this member is absent. */
bool storage_is_behind(const struct consensus *consensus, nsec now);
/* Ends the daemon if a write hangs. */
void storage_tick(struct consensus *consensus, nsec now);
