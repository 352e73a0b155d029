#include "guard/takeover.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/proc.h"
#include "guard/permit.h"
#include "guard/process.h"

struct search {
    struct stat directory;
    int signal;
    unsigned count;
};

static bool works_in(pid_t pid, const struct stat *directory) {
    char path[PROCESS_PATH_MAX];
    struct stat at;
    snprintf(path, sizeof path, "/proc/%d/cwd", (int)pid);
    return stat(path, &at) == 0 && at.st_dev == directory->st_dev && at.st_ino == directory->st_ino &&
           process_is_postgres(pid);
}

/* The pidfd is opened before the look. So the signal cannot reach another process that gets the same number later. */
static void server_visit(void *user, pid_t pid) {
    struct search *search = user;
    if (!works_in(pid, &search->directory))
        return;
    int fd = proc_open_pidfd(pid);
    if (fd < 0)
        return;
    if (works_in(pid, &search->directory)) {
        search->count++;
        if (search->signal != 0)
            proc_signal_pidfd(fd, search->signal);
    }
    close(fd);
}

unsigned takeover_signal(const struct takeover *takeover, int signal) {
    struct search search = {.signal = signal};
    if (stat(takeover->data_directory, &search.directory) != 0)
        return 0;
    processes_visit(server_visit, &search);
    return search.count;
}

/* Whoever gives a permit may have written another one since it was read: that one is for the next look. */
static void permit_remove(const struct takeover *takeover, pid_t pid, uint64_t started) {
    uint64_t started_now = 0;
    pid_t pid_now = 0;
    (void)!permit_read(takeover->permit, &pid_now, &started_now);
    if (pid_now == pid && started_now == started)
        takeover_end(takeover);
}

status takeover_find(const struct takeover *takeover, pid_t *ret_pid, int *ret_pidfd) {
    struct stat directory;
    uint64_t started = 0;
    pid_t pid = 0;
    if (access(takeover->permit, F_OK) != 0)
        return FAILED;
    int fd = permit_read(takeover->permit, &pid, &started) == OK ? proc_open_pidfd(pid) : -1;
    if (fd >= 0 && process_started(pid) == started && stat(takeover->data_directory, &directory) == 0 &&
        works_in(pid, &directory)) {
        *ret_pid = pid;
        *ret_pidfd = fd;
        return OK;
    }
    if (fd >= 0)
        close(fd);
    permit_remove(takeover, pid, started);
    return FAILED;
}

void takeover_end(const struct takeover *takeover) { unlink(takeover->permit); }
