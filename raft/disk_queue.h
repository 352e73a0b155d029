/* Writes the term, the vote and `hard_state` on a thread, in order.
 *
 * libraft expects its caller to block until a term or a vote is on disk. But the same loop renews and grants the lease,
 * which must not wait for a slow disk. So libraft goes on at once, and all that could reveal the new term waits here:
 * its messages, and its writes to the log. Other members and the disk see the same order as if the loop had blocked. */
#pragma once
#include <raft.h>
#include <uv.h>

#include "base/time.h"
#include "raft/hard_state.h"

struct consensus;

/* Something that must follow the writes which were queued before it. */
struct disk_waiter {
    void (*resume)(struct consensus *consensus, struct disk_waiter *waiter, bool is_cancelled);
};

struct disk_queue {
    struct disk_job *first;
    uv_work_t work;
    bool is_writing, is_resuming;
    void (*stopped)(struct consensus *consensus);
    nsec last_took; /* the last write */
};

/* A write that fails ends the daemon. */
void disk_queue_term(struct consensus *consensus, raft_term term);
void disk_queue_vote(struct consensus *consensus, raft_id vote);
void disk_queue_last_index(struct consensus *consensus, raft_index last_index);
/* Resumes the waiter at once if the queue is empty. */
void disk_queue_wait(struct consensus *consensus, struct disk_waiter *waiter);

/* What `hard_state` will say of the log after the queued writes. */
raft_index disk_queue_promised_index(const struct consensus *consensus);
/* When the oldest job was queued; 0 = there is none. */
nsec disk_queue_busy_since(const struct disk_queue *queue);
/* The same for terms and votes only. */
nsec disk_queue_voting_since(const struct disk_queue *queue);

/* Calls `stopped` when the thread has finished, and then cancels the other jobs. */
void disk_queue_stop(struct consensus *consensus, void (*stopped)(struct consensus *consensus));
