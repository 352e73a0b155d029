/* Estimates on a standby how long the disk would hold up its promotion. No standby can do that work in advance:
 * PostgreSQL lists each database's directory, and then copies and syncs a file for each unlogged table and index.
 *
 * A worker lists the same directories, and times a few such files. */
#pragma once
#include <uv.h>

#include "base/time.h"

struct promotion_time {
    const struct rehearsal *rehearsal; /* which has what pgctl lends */
    uv_timer_t tick;
    struct child *worker;
    nsec due_at;
};

/* Keeps facts.promotion_ms up to date. */
void promotion_time_open(struct promotion_time *own);
void promotion_time_close(struct promotion_time *own);

/* The worker. It prints the milliseconds of the estimate and of the listing, and returns its exit status. */
int promotion_time_run(const char *data_directory);
