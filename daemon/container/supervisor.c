#include "daemon/container/supervisor.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/log.h"
#include "base/panic.h"
#include "base/path.h"
#include "base/proc.h"
#include "base/process/fork.h"
#include "base/redact.h"
#include "base/str.h"
#include "base/time.h"
#include "pgctl/host/unfinished.h"
#include "postgres/log/log_tail.h"

#define HUNG_SECONDS 12 /* more than the other members give a daemon that runs late */
#define STARTING_MS  20 /* between two looks whether a new daemon handles signals */

static const int passed_on[] = {SIGTERM, SIGINT, SIGHUP, SIGUSR1};

static atomic_uint *signs; /* of life, from the present daemon; in memory that both processes share */

struct supervisor {
    sigset_t taken, waiting; /* `waiting`: not yet passed on */
    pid_t daemon;
    bool is_first, is_stopping;
    unsigned signs_seen, silent_seconds;
};

/* Copies PostgreSQL's log to the container's standard output. Process 1 does that, and the daemon logs to standard
 * error, so a slow reader delays neither PostgreSQL nor the daemon. */

#define COPY_MS 200

static char log_path[PATH_MAX];
static struct log_tail tail;

/* A pipe that is ready takes PIPE_BUF bytes without blocking, so a longer line is shortened. */
static size_t print_lines(not_used void *user, not_used const char *path, const char *text) {
    const char *at = text;
    nsec deadline = time_now() + msec(COPY_MS);
    for (const char *end; (end = strchr(at, '\n')) != NULL; at = end + 1) {
        char line[PIPE_BUF];
        int left_ms = (int)msec_between(time_now(), deadline);
        if (left_ms == 0 || poll(&(struct pollfd){.fd = STDOUT_FILENO, .events = POLLOUT}, 1, left_ms) <= 0)
            break;
        str_print(line, sizeof line - 1, "%s", STR_FORMAT("%.*s", (int)(end - at), at));
        redact_text(line);
        STR_ADD(line, "\n");
        (void)!write(STDOUT_FILENO, line, strlen(line));
    }
    return (size_t)(at - text);
}

void log_copy_begin(const char *data_directory) {
    path_format(log_path, sizeof log_path, "%s/postgresql/postgresql.log", data_directory);
    (void)log_tail_read(&tail, log_path, print_lines, NULL);
}

/* Prints the new lines, for at most 0.2 s; the others wait for the next call. Does nothing before log_copy_begin. */
static void log_copy_continue(void) {
    struct stat info;
    if (log_path[0] == '\0' || stat(log_path, &info) != 0)
        return;
    ino_t inode = info.st_ino;  /* below, gcc 12 takes `info` for a dangling pointer */
    if (tail.path[0] == '\0') { /* the file did not exist at the beginning, so all of it is new */
        tail.inode = inode;
        memcpy(tail.path, log_path, sizeof tail.path);
    }
    (void)log_tail_read(&tail, log_path, print_lines, NULL);
}

void supervisor_note_life(void) {
    if (signs != NULL)
        ++*signs;
}

static pid_t start_daemon(const struct supervisor *supervisor, int (*daemon)(void)) {
    *signs = 0;
    pid_t child = fork_process((struct fork_options){.death_signal = SIGKILL});
    if (child != 0)
        return child;
    sigprocmask(SIG_UNBLOCK, &supervisor->taken, NULL);
    exit(daemon());
}

/* A signal would kill a daemon that is still starting. That does no harm only if no PostgreSQL runs yet. */
static void pass_signals_on(struct supervisor *supervisor) {
    if (*signs == 0 && !(supervisor->is_first && supervisor->is_stopping))
        return;
    for (size_t i = 0; i < sizeof passed_on / sizeof *passed_on; i++)
        if (sigismember(&supervisor->waiting, passed_on[i]))
            kill(supervisor->daemon, passed_on[i]);
    sigemptyset(&supervisor->waiting);
}

/* It counts its own wake-ups and reads no clock, so the time in which the whole container was paused does not count. */
static void watch_signs(struct supervisor *supervisor) {
    unsigned seen = *signs;
    supervisor->silent_seconds = seen == 0 || seen != supervisor->signs_seen ? 0 : supervisor->silent_seconds + 1;
    supervisor->signs_seen = seen;
    if (supervisor->silent_seconds != HUNG_SECONDS)
        return;
    log_error("ttorchd has not answered for %d s, and is killed", HUNG_SECONDS);
    kill(supervisor->daemon, SIGKILL);
}

/* Returns true if the daemon is among the reaped children. */
static bool reap_children(const struct supervisor *supervisor, int *ret_how) {
    bool has_ended = false;
    int how;
    for (pid_t child; (child = fork_reap(FORK_ANY_CHILD, &how)) > 0;)
        if (child == supervisor->daemon) {
            *ret_how = how;
            has_ended = true;
        }
    return has_ended;
}

/* Returns how the daemon has ended, as waitpid does. */
static int wait_for_daemon(struct supervisor *supervisor) {
    int how = 0;
    while (!reap_children(supervisor, &how)) {
        pass_signals_on(supervisor);
        log_copy_continue();
        struct timespec patience = {.tv_sec = *signs != 0, .tv_nsec = *signs != 0 ? 0 : STARTING_MS * 1000000L};
        int number = sigtimedwait(&supervisor->taken, NULL, &patience);
        if (number < 0 && errno == EAGAIN)
            watch_signs(supervisor);
        else if (number == SIGQUIT) /* the kernel gives process 1 no default actions */
            _exit(128 + number);
        else if (number > 0 && number != SIGCHLD)
            sigaddset(&supervisor->waiting, number);
        supervisor->is_stopping |= number == SIGTERM || number == SIGINT;
    }
    return how;
}

static void take_signals(struct supervisor *supervisor) {
    sigemptyset(&supervisor->waiting);
    sigemptyset(&supervisor->taken);
    sigaddset(&supervisor->taken, SIGCHLD);
    sigaddset(&supervisor->taken, SIGQUIT);
    for (size_t i = 0; i < sizeof passed_on / sizeof *passed_on; i++)
        sigaddset(&supervisor->taken, passed_on[i]);
    sigprocmask(SIG_BLOCK, &supervisor->taken, NULL);
    signal(SIGCHLD, SIG_DFL);
}

static int run_daemons(int (*daemon)(void), const char *data_directory) {
    struct supervisor supervisor = {.is_first = true};
    signs = mmap(NULL, sizeof *signs, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(signs != MAP_FAILED);
    take_signals(&supervisor);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    while ((supervisor.daemon = start_daemon(&supervisor, daemon)) > 0) {
        int how = wait_for_daemon(&supervisor);
        bool has_started = *signs != 0;
        if (WIFEXITED(how) && (supervisor.is_stopping || !has_started))
            return WEXITSTATUS(how);
        if (supervisor.is_stopping)
            return WTERMSIG(how) == SIGTERM || WTERMSIG(how) == SIGINT ? EXIT_SUCCESS : 128 + WTERMSIG(how);
        if (data_directory != NULL && unfinished_is_marked(data_directory)) {
            log_error("ttorchd has ended before the init scripts, so the container ends; start it again");
            return EXIT_FAILURE;
        }
        if (WIFSIGNALED(how))
            log_error("ttorchd was ended by signal %d, and starts again", WTERMSIG(how));
        supervisor.is_first = false;
        supervisor.signs_seen = supervisor.silent_seconds = 0;
        nanosleep(&(struct timespec){.tv_sec = !has_started, .tv_nsec = 100 * 1000000L}, NULL);
    }
    log_error("could not start a process for ttorchd: %s", strerror(errno));
    return EXIT_FAILURE;
}

/* The guard is an orphan, so this process has become its parent. Returns 0 if there is none. */
static pid_t find_guard(void) {
    DIRECTORY_FOREACH(entry, "/proc") {
        char line[128], state;
        int pid = atoi(entry.name), parent;
        if (pid > 0 && proc_read(pid, "stat", line, sizeof line) > 0 &&
            sscanf(line, "%*d (ttorch-guard) %c %d", &state, &parent) == 2 && parent == getpid() && state != 'Z')
            return pid;
    }
    return 0;
}

/* The last daemon can leave PostgreSQL running, as it does during a pause. The container's end would kill it. */
static void stop_guard(void) {
    pid_t guard = find_guard();
    if (guard == 0 || kill(guard, SIGTERM) != 0)
        return;
    log_notice("the container ends, so the guard stops PostgreSQL if it still runs");
    (void)fork_wait(guard);
}

int supervisor_run(int (*daemon)(void), const char *data_directory) {
    int exit_status = run_daemons(daemon, data_directory);
    stop_guard();
    log_copy_continue();
    return exit_status;
}
