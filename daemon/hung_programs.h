/* Ends the programs that hang on the repository.
 *
 * pgBackRest gives up WAL at its limit only when a new archive-push begins. With a repository that hangs, as a share
 * whose server is gone, none ever does. So ttorchd kills the one that hangs, before the queue fills the disk. */
#pragma once
#include <stdint.h>

#include "base/process/progress.h"
#include "base/time.h"

struct child;
struct daemon;

struct hung_archiver {
    uint64_t archived_lsn;
    nsec since; /* the archive has stood there, and no program was killed */
};

/* Call this about once a second. */
void hung_archiver_look(struct daemon *daemon);

struct hung_worker {
    pid_t pid;
    struct progress progress;
    nsec worked_at;
    uint64_t archived_lsn;
    uint64_t read_bytes; /* by it and its programs */
};

/* Kills a worker that makes no progress, because it would keep all later ones from starting. `child` is NULL if none
 * runs. `is_awaited`: an operator has asked for another run since it began. */
void hung_worker_look(const struct daemon *daemon, struct hung_worker *hung, struct child *child, bool is_awaited);
