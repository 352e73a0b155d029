/* Tells a slow PostgreSQL from one that hangs, by what the kernel shows of its processes.
 *
 * A server is strained if one of its processes waits for a processor, for pages of memory, or for a disk that finishes
 * other work. But the others may be waiting for a process that is stuck: one that a signal has stopped, one whose disk
 * finishes nothing, or a postmaster without a free descriptor. So the strain counts only up to the moment when such a
 * process last moved. */
#pragma once
#include <stdbool.h>
#include <sys/types.h>

#include "base/time.h"

#define STRAIN_PROCESSES_MAX 4096 /* more processes are not examined */

struct strain_sample {
    pid_t pid;
    char state;             /* as in /proc/PID/stat */
    uint64_t cpu_ms;        /* that it has used */
    uint64_t faults;        /* pages that it has read from a disk */
    bool lacks_descriptors; /* it is the postmaster, and can accept no connection */
    nsec moved_at;          /* filled in by strain_judge; 0 = it was stuck at each look */
};

struct strain {
    nsec strained_at;  /* the result; 0 = no strain explains a delay */
    nsec all_moved_at; /* no process has been stuck for longer than since then */
    bool has_stopped;  /* a signal has stopped a process */
    nsec looked_at;
    unsigned count;
    struct strain_sample *samples; /* of the last look, sorted by pid */
};

/* Examines the postmaster and its children. `disk_works`: its disk has finished something since the last look. */
void strain_look(struct strain *strain, pid_t postmaster, bool disk_works);
/* The second half of that. It takes over `samples`, which come from malloc. */
void strain_judge(struct strain *strain, struct strain_sample *samples, unsigned count, bool disk_works, nsec now);
/* Frees the samples, and clears the result. */
void strain_forget(struct strain *strain);
