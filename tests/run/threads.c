/* Is linked into every program of build-tsan/. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#define ARGUMENTS 6 /* no system call has more */

/* A report goes to a file, because tests start daemons and workers with an empty environment, and kill them.
 * tests/cluster/fixtures.py fails the test. */
const char *__tsan_default_options(void); // NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
const char *__tsan_default_options(void) { return "log_path=/tmp/ttorch-race exitcode=0 report_thread_leaks=0"; }

static long (*real_syscall)(long number, ...);
static int (*watched_epoll_ctl)(int set, int operation, int fd, struct epoll_event *event);

__attribute__((constructor)) static void find_functions(void) {
    real_syscall = dlsym(RTLD_NEXT, "syscall");
    watched_epoll_ctl = dlsym(RTLD_NEXT, "epoll_ctl");
}

/* libraft's UvWriterClose closes a descriptor before it removes it from the loop's set. Another thread can have that
 * number by then, but never in that set, so the call has no effect. */
int epoll_ctl(int set, int operation, int fd, struct epoll_event *event) {
    return operation == EPOLL_CTL_DEL ? (int)real_syscall(SYS_epoll_ctl, set, operation, fd, event)
                                      : watched_epoll_ctl(set, operation, fd, event);
}

/* libuv closes descriptors through syscall(), which ThreadSanitizer does not see. It would take the next descriptor
 * with that number for the same one, and report that two threads share it. */
long syscall(long number, ...) {
    long words[ARGUMENTS];
    va_list arguments;
    va_start(arguments, number);
    for (int i = 0; i < ARGUMENTS; i++)
        words[i] = va_arg(arguments, long);
    va_end(arguments);
    if (number == SYS_close)
        return close((int)words[0]);
    return real_syscall(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}
