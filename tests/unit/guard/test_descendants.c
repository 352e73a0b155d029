/* The guard kills every process of a server, and no other one, also where the kernel or its limits make that hard. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/panic.h"
#include "guard/instance_processes.h"

#define DEADLINE_S 60

struct host {
    unsigned sessions;
    bool lacks_lists;   /* a kernel without CONFIG_PROC_CHILDREN */
    rlim_t descriptors; /* that the guard may open; 0 = as usual */
};

static bool lacks_lists;

int __real_open64(const char *path, int flags, ...); // NOLINT
int __wrap_open64(const char *path, int flags, ...); // NOLINT

int __wrap_open64(const char *path, int flags, ...) { // NOLINT
    errno = ENOENT;
    return lacks_lists && strstr(path, "/children") != NULL ? -1 : __real_open64(path, flags, 0600);
}

/* Waits to be killed. It ends by itself when the test closes the other end. */
static _Noreturn void linger(int test_lives) {
    (void)poll(&(struct pollfd){test_lives, POLLIN, 0}, 1, -1);
    _exit(0);
}

/* Each session leaves the process group, as PostgreSQL's do. The first one runs a program. */
static _Noreturn void run_postmaster(unsigned sessions, int ready, int test_lives) {
    for (unsigned i = 0; i < sessions; i++) {
        pid_t session = fork();
        require(session >= 0);
        if (session == 0) {
            require(setsid() > 0 && (i > 0 || fork() >= 0));
            break;
        }
    }
    close(ready);
    linger(test_lives);
}

static _Noreturn void run_guard(const struct host *host, int test_lives) {
    int ready[2], how;
    alarm(DEADLINE_S);
    require(prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 && pipe(ready) == 0);
    pid_t postmaster = fork();
    require(postmaster >= 0);
    if (postmaster == 0)
        run_postmaster(host->sessions, ready[1], test_lives);
    close(ready[1]);
    require(read(ready[0], &how, 1) == 0);
    lacks_lists = host->lacks_lists;
    require(host->descriptors == 0 ||
            setrlimit(RLIMIT_NOFILE, &(struct rlimit){host->descriptors, host->descriptors}) == 0);
    instance_processes_kill(postmaster);
    require(waitpid(postmaster, &how, 0) == postmaster && WIFSIGNALED(how));
    unsigned killed = 0;
    for (instance_processes_kill(0); wait(&how) > 0; instance_processes_kill(0))
        killed += WIFSIGNALED(how) && WTERMSIG(how) == SIGKILL;
    _exit(killed == host->sessions + 1 ? 0 : 1);
}

static void test_all_processes_of_the_server_are_killed(void **state) {
    const struct host *host = *state;
    int test_lives[2], how;
    assert_int_equal(pipe(test_lives), 0);
    pid_t stranger = fork(), guard = stranger > 0 ? fork() : -1;
    if (stranger == 0 || guard == 0)
        close(test_lives[1]);
    if (stranger == 0)
        linger(test_lives[0]);
    if (guard == 0)
        run_guard(host, test_lives[0]);
    pid_t ended = waitpid(guard, &how, 0);
    close(test_lives[0]);
    close(test_lives[1]);
    assert_true(guard > 0 && ended == guard);
    assert_int_equal(how, 0);
    assert_int_equal(waitpid(stranger, &how, 0), stranger);
    assert_int_equal(how, 0);
}

#define on_host(what, ...)                                                                                        \
    {                                                                                                             \
        .name = what, .test_func = test_all_processes_of_the_server_are_killed, .initial_state = &(struct host) { \
            __VA_ARGS__                                                                                           \
        }                                                                                                         \
    }

int main(void) {
    const struct CMUnitTest tests[] = {
        on_host("more sessions than the guard holds at once", .sessions = 520),
        on_host("a kernel without lists of children", .sessions = 5, .lacks_lists = true),
        on_host("few descriptors", .sessions = 40, .descriptors = 24),
        on_host("few descriptors, and no lists", .sessions = 40, .lacks_lists = true, .descriptors = 24),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
