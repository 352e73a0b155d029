/* Runs a program without a shell, and waits for its end. base/process/child.h does that without waiting.
 *
 * The program gets this process's effective user for good, and an environment in which its messages are English. */
#pragma once
#include <stdatomic.h>
#include <stddef.h>
#include <sys/types.h>

#include "base/error.h"

enum { SUBPROCESS_QUESTION_MS = 60000 }; /* a deadline for programs that only look something up */

/* Where a stream of the program goes, if not to a descriptor. */
enum { STREAM_KEPT = -1, STREAM_DROPPED = -2 };

/* Lets a signal handler or another process reach a program and all its children. They are a process group of their own,
 * so Ctrl-C and Ctrl-Z reach only the caller. None of them outlives subprocess_run. The struct must be in shared
 * memory, because the program's process enters itself. */
struct subprocess_group {
    _Atomic pid_t leader; /* 0 = no program runs */
    atomic_bool has_ended;
};

void subprocess_group_signal(const struct subprocess_group *group, int number);
/* Kills the program. Later ones fail before they start. */
void subprocess_group_end(struct subprocess_group *group);

struct subprocess {
    const char *const *argv; /* ends with NULL; argv[0] is searched in PATH unless it has a slash */
    int output, errors;      /* a descriptor, STREAM_KEPT or STREAM_DROPPED */
    char *kept;              /* gets the text of the streams that are STREAM_KEPT */
    size_t kept_size;
    bool keeps_end;       /* of a longer text. Otherwise such a text ends the program, which then has failed */
    unsigned deadline_ms; /* 0 = none, for work that grows with the data. Without one, a signal can end the wait */
    bool is_bound;        /* it has no input, and gets SIGTERM when the calling thread ends */
    const char *variable; /* "NAME=value", added to the environment; may be NULL */
    struct subprocess_group *group; /* may be NULL */
};

/* Returns the exit status. -1: it could not be started, a signal has ended it, or it was killed at the deadline.
 * `error` is set unless the result is 0, and may be NULL. */
int subprocess_run(const struct subprocess *subprocess, struct error *error);
/* Asks a question: keeps the output, and also the errors if they are STREAM_KEPT. Returns as subprocess_run does. */
int subprocess_ask(const char *const argv[], int errors, char *ret_text, size_t size, struct error *error);
