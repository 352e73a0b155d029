#include "guard/instance_processes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/proc.h"
#include "guard/process.h"

#define DESCENDANTS_MAX 16384 /* in one look; the others become children of the guard, and the next look finds them */
#define HELD_MAX        512   /* pidfds open at a time */
#define VANISH_POLL_MS  20

/* ---- descendants ---- */

struct descendants {
    pid_t self;
    pid_t postmaster; /* or 0 */
    size_t count;
    pid_t *pids; /* ascending */
    size_t held_count;
    int held[HELD_MAX]; /* pidfds of those that are not signalled yet */
};

static int pid_compare(const void *a, const void *b) {
    pid_t x = *(const pid_t *)a, y = *(const pid_t *)b;
    return (x > y) - (x < y);
}

static bool descends(const struct descendants *found, pid_t pid) {
    pid_t parent = process_parent(pid);
    if (parent == 0)
        return false;
    return parent == found->self || parent == found->postmaster ||
           bsearch(&parent, found->pids, found->count, sizeof parent, pid_compare) != NULL;
}

static void held_kill(struct descendants *found) {
    if (found->postmaster != 0)
        kill(found->postmaster, SIGKILL);
    for (size_t i = 0; i < found->held_count; i++)
        proc_signal_pidfd(found->held[i], SIGKILL);
    while (found->held_count > 0)
        close(found->held[--found->held_count]);
}

/* The pidfd is opened before the look. So the signal cannot reach another process that gets the same number later. */
static int process_hold(struct descendants *found, pid_t pid) {
    if (found->held_count == HELD_MAX)
        held_kill(found);
    int fd = proc_open_pidfd(pid);
    if (fd < 0 && errno == EMFILE) {
        held_kill(found);
        fd = proc_open_pidfd(pid);
    }
    return fd;
}

/* Holds the process if it is a child of `parent`; with 0, if it descends from the guard. */
static void child_visit(struct descendants *found, pid_t parent, pid_t pid) {
    int fd = process_hold(found, pid);
    if (fd < 0)
        return;
    if (parent != 0 ? process_parent(pid) != parent : !descends(found, pid)) {
        close(fd);
        return;
    }
    found->held[found->held_count++] = fd;
    if (found->count < DESCENDANTS_MAX)
        found->pids[found->count++] = pid;
}

/* Numbers mostly grow from parent to child, so one pass finds grandchildren too. Where they wrapped around it finds at
 * least the children of the postmaster; theirs are ours when those are dead. */
static void descendant_visit(void *user, pid_t pid) { child_visit(user, 0, pid); }

static char children[8 * DESCENDANTS_MAX]; /* as text, of one process at a time */

/* The kernel's list of the children of its one thread; false if there is no list. */
static bool children_read(pid_t parent) {
    char path[PROCESS_PATH_MAX];
    snprintf(path, sizeof path, "/proc/%d/task/%d/children", (int)parent, (int)parent);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    size_t length = 0;
    ssize_t more;
    while (length < sizeof children - 1 && (more = read(fd, children + length, sizeof children - 1 - length)) > 0)
        length += (size_t)more;
    close(fd);
    children[length] = '\0';
    return true;
}

static bool children_visit(struct descendants *found, pid_t parent) {
    if (!children_read(parent))
        return false;
    long pid;
    for (char *at = children; (pid = strtol(at, &at, 10)) > 0;)
        child_visit(found, parent, (pid_t)pid);
    return true;
}

/* Nobody but us reaps our own children, so their numbers stay theirs until then: no look at each is needed. Once the
 * postmaster is gone, all that it had are our children; theirs are, too, when those are dead, and the next look finds
 * them. */
static bool own_children_kill(void) {
    if (!children_read(getpid()))
        return false;
    long pid;
    for (char *at = children; (pid = strtol(at, &at, 10)) > 0;)
        kill((pid_t)pid, SIGKILL);
    return true;
}

/* First found, then killed all at once: the death of the postmaster wakes every session, and they would compete with
 * our search. A kernel without lists of children has all processes looked at, those of others too. */
void instance_processes_kill(pid_t postmaster) {
    if (postmaster == 0 && own_children_kill())
        return;
    static pid_t pids[DESCENDANTS_MAX];
    struct descendants found = {.self = getpid(), .postmaster = postmaster, .pids = pids};
    if (!children_visit(&found, found.self))
        processes_visit(descendant_visit, &found);
    else
        for (size_t i = 0; i < found.count; i++)
            children_visit(&found, found.pids[i]);
    held_kill(&found);
}

/* ---- how sessions know that their postmaster lives ---- */

static bool pipe_look(pid_t pid, int fd, ino_t *ret_pipe) {
    char path[PROCESS_PATH_MAX];
    struct stat found;
    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)pid, fd);
    *ret_pipe = 0;
    if (stat(path, &found) != 0 || !S_ISFIFO(found.st_mode))
        return false;
    *ret_pipe = found.st_ino;
    return lstat(path, &found) == 0 && (found.st_mode & 0700) == 0300; /* open for writing only */
}

struct pipe_search {
    pid_t postmaster;
    ino_t output, errors;
    unsigned count;
    int found;
};

static void note_pipe(void *user, int fd) {
    struct pipe_search *search = user;
    ino_t pipe;
    if (!pipe_look(search->postmaster, fd, &pipe) || pipe == search->output || pipe == search->errors)
        return;
    search->count++;
    search->found = fd;
}

/* Of the pipes that a postmaster writes to, the other one leads to its log collector: its output and errors go there.
 * The pipe can have any number, because with io_method = io_uring a ring for each process is opened before it. */
int postmaster_alive_open(pid_t postmaster) {
    struct pipe_search search = {.postmaster = postmaster};
    char path[PROCESS_PATH_MAX];
    (void)pipe_look(postmaster, STDOUT_FILENO, &search.output);
    (void)pipe_look(postmaster, STDERR_FILENO, &search.errors);
    process_visit_descriptors(postmaster, note_pipe, &search);
    if (search.count != 1)
        return -1; /* there is none yet, or a library has one, too */
    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)postmaster, search.found);
    return open(path, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
}

/* ---- the mark ---- */

status mark_open(int *ret_mark, const char *path, struct error *error) {
    int fd = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    *ret_mark = fd;
    return OK;
}

void mark_give(int mark) {
    if (mark != MARK_DESCRIPTOR)
        dup2(mark, MARK_DESCRIPTOR);
    else
        fcntl(mark, F_SETFD, 0);
}

struct marked {
    struct stat mark;
    unsigned count;
    int last; /* pidfd, or -1 */
};

static bool is_marked(const struct marked *marked, pid_t pid) {
    char path[PROCESS_PATH_MAX];
    struct stat held;
    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)pid, MARK_DESCRIPTOR);
    return pid != getpid() && stat(path, &held) == 0 && held.st_dev == marked->mark.st_dev &&
           held.st_ino == marked->mark.st_ino;
}

static void marked_visit(void *user, pid_t pid) {
    struct marked *marked = user;
    if (!is_marked(marked, pid))
        return;
    int fd = proc_open_pidfd(pid);
    if (fd < 0)
        return;
    if (!is_marked(marked, pid) || proc_signal_pidfd(fd, SIGKILL) != 0) {
        close(fd);
        return;
    }
    marked->count++;
    if (marked->last >= 0)
        close(marked->last);
    marked->last = fd;
}

status leftovers_kill(int mark, nsec deadline, struct error *error) {
    struct marked marked = {.last = -1};
    if (fstat(mark, &marked.mark) != 0)
        return error_set(error, "the mark of our processes: %s", strerror(errno));
    do {
        marked.count = 0;
        processes_visit(marked_visit, &marked);
        if (marked.last >= 0) {
            poll(&(struct pollfd){.fd = marked.last, .events = POLLIN}, 1, VANISH_POLL_MS);
            close(marked.last);
            marked.last = -1;
        }
    } while (marked.count > 0 && time_now() < deadline);
    if (marked.count > 0)
        return error_set(error, "could not kill %u processes of an earlier PostgreSQL", marked.count);
    return OK;
}
