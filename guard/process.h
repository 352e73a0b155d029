/* What /proc says of processes. ttorch-guard uses this, too: so nothing here allocates memory. */
#pragma once
#include <stdint.h>
#include <sys/types.h>

#include "base/error.h"

#define PROCESS_PATH_MAX 48 /* "/proc/4194304/task/4194304/children" */

struct process {
    char name[16];
    char state; /* 'Z' = dead, not reaped by its parent */
    pid_t parent;
};

/* FAILED: there is no such process. The number of a thread counts as well. */
status process_look(struct process *ret_process, pid_t pid) must_check;
/* The parent of a living process; 0 if there is none, or it is dead. */
pid_t process_parent(pid_t pid);
/* When it started, in clock ticks since the machine did: no two processes have the same number and the same start. 0 =
 * there is no such process. */
uint64_t process_started(pid_t pid);
/* What `ps` shows for it, as far as there is room: PostgreSQL's processes say there what they do. False: there is no
 * such process. */
bool process_title(pid_t pid, char *ret_title, size_t size);
/* True for the server program of any PostgreSQL. */
bool process_is_postgres(pid_t pid);
/* Calls `visit` for each process, in the order of their numbers. */
void processes_visit(void (*visit)(void *user, pid_t pid), void *user);
/* Calls `visit` for each open file descriptor of the process, except its standard input. */
void process_visit_descriptors(pid_t pid, void (*visit)(void *user, int fd), void *user);
