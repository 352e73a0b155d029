#include "worker/order.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/path.h"
#include "base/str.h"
#include "worker/worker.h"

struct worker_order order_begin(void) {
    int fd = memfd_create("order", 0);
    return (struct worker_order){.fd = fd, .failure = fd < 0 ? errno : 0};
}

void order_bytes(struct worker_order *order, void *bytes, size_t size) {
    if (order->failure != 0)
        return;
    ssize_t done = order->is_worker ? read(order->fd, bytes, size) : write(order->fd, bytes, size);
    if (done != (ssize_t)size)
        order->failure = done < 0 ? errno : EIO;
}

void order_text(struct worker_order *order, const char **text) {
    size_t size = !order->is_worker && *text != NULL ? strlen(*text) + 1 : 0;
    ORDER_VALUE(order, size);
    if (size == 0 || order->failure != 0)
        return;
    char *bytes = order->is_worker ? memory_zeroed(size) : (char *)*text;
    order_bytes(order, bytes, size - 1);
    *text = bytes;
}

void order_descriptor(struct worker_order *order, int *fd) {
    ORDER_VALUE(order, *fd);
    if (order->failure == 0 && fcntl(*fd, F_SETFD, order->is_worker ? FD_CLOEXEC : 0) != 0)
        order->failure = errno;
}

/* A variable with a secret names an open file of this process (variable_hide). The worker needs that file, too. */
static void set_flags_of_secrets(int flags) {
    const char *prefix = STR_FORMAT("_FILE=/proc/%d/fd/", (int)getpid());
    for (char **entry = environ; *entry != NULL; entry++) {
        const char *found = strstr(*entry, prefix);
        if (found != NULL)
            (void)fcntl((int)strtol(found + strlen(prefix), NULL, 10), F_SETFD, flags);
    }
}

void order_inherit_path(char *path, size_t size, pid_t parent) {
    const char *prefix = STR_FORMAT("/proc/%d/fd/", (int)parent);
    if (str_starts_with(path, prefix))
        path_format(path, size, "/proc/%d/fd/%ld", (int)getpid(), strtol(path + strlen(prefix), NULL, 10));
}

void order_inherit_secrets(pid_t parent) {
    const char *prefix = STR_FORMAT("_FILE=/proc/%d/fd/", (int)parent);
    for (size_t i = 0; environ[i] != NULL; i++) {
        const char *found = strstr(environ[i], prefix);
        if (found != NULL)
            setenv(STR_FORMAT("%.*s_FILE", (int)(found - environ[i]), environ[i]),
                   STR_FORMAT("/proc/%d/fd/%s", (int)getpid(), found + strlen(prefix)), 1);
    }
}

status order_start(struct worker_order *order, const char *task, const char *settings_file, struct error *error) {
    const char *const argv[] = WORKER_ARGV(task, settings_file, STR_FORMAT("%d", order->fd));
    if (order->failure == 0) {
        fflush(NULL);
        set_flags_of_secrets(0);
        execv(argv[0], (char *const *)argv);
        order->failure = errno;
    }
    return order_end(order, error);
}

struct worker_order order_accept(const char *argument) {
    int fd = (int)strtol(argument, NULL, 10);
    if (fd <= STDERR_FILENO || lseek(fd, 0, SEEK_SET) != 0)
        return (struct worker_order){.fd = -1, .is_worker = true, .failure = EBADF};
    return (struct worker_order){.fd = fd, .is_worker = true};
}

status order_end(struct worker_order *order, struct error *error) {
    set_flags_of_secrets(FD_CLOEXEC);
    if (order->fd >= 0)
        close(order->fd);
    return order->failure == 0 ? OK : error_set(error, "could not start a process: %s", strerror(order->failure));
}
