/* A WAL receiver that cannot store WAL, for example on a full disk, ends and starts again many times a second. Both
 * servers then show it as streaming most of the time, while commits wait for it. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#include "base/time.h"

struct receiver_loop {
    int pid;
    uint64_t lsn;
    unsigned restarts; /* in a row, without new WAL */
    nsec started_at;
};

/* Takes a look at a receiver that says that it streams. True: it keeps failing. */
bool receiver_loop_look(struct receiver_loop *receiver, int pid, uint64_t received_lsn, nsec now);
