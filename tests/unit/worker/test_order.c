/* An order reaches the worker complete, with its lock and the secrets of variables. This program is its own worker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/process/fork.h"
#include "base/str.h"
#include "worker/order.h"
#include "worker/worker.h"

enum { COMPLETE, WRONG, REJECTED };

static struct {
    const char *text, *empty, *none;
    int lock;
    pid_t process;
} parts;

static void pass_order(struct worker_order *order) {
    order_text(order, &parts.text);
    order_text(order, &parts.empty);
    order_text(order, &parts.none);
    order_descriptor(order, &parts.lock);
    ORDER_VALUE(order, parts.process);
}

static int run_task(const char *argument) {
    struct worker_order order = order_accept(argument);
    pass_order(&order);
    if (order_end(&order, NULL) != OK)
        return REJECTED;
    const char *secret = getenv("SECRET_FILE");
    bool has_secret = secret != NULL && access(secret, R_OK) == 0;
    int rival = open(STR_FORMAT("/proc/self/fd/%d", parts.lock), O_RDONLY | O_CLOEXEC);
    bool has_lock = rival >= 0 && flock(rival, LOCK_EX | LOCK_NB) != 0 && fcntl(parts.lock, F_GETFD) == FD_CLOEXEC;
    bool has_texts = strcmp(parts.text, "a\n\xff") == 0 && *parts.empty == '\0' && parts.none == NULL;
    return has_secret && has_lock && has_texts && parts.process == getpid() ? COMPLETE : WRONG;
}

static int run_worker(bool has_parts) {
    pid_t child = fork_process((struct fork_options){0});
    if (child != 0) {
        int how = fork_wait(child);
        return WIFEXITED(how) ? WEXITSTATUS(how) : WRONG;
    }
    parts.text = "a\n\xff";
    parts.empty = "";
    parts.process = getpid();
    parts.lock = memfd_create("lock", MFD_CLOEXEC);
    (void)flock(parts.lock, LOCK_EX);
    setenv("SECRET_FILE", STR_FORMAT("/proc/%d/fd/%d", (int)getppid(), memfd_create("secret", MFD_CLOEXEC)), 1);
    order_inherit_secrets(getppid());
    struct worker_order order = order_begin();
    if (has_parts)
        pass_order(&order);
    (void)!order_start(&order, "test", "", NULL);
    _exit(WRONG);
}

static void the_worker_gets_all_parts(void **state) {
    (void)state;
    assert_int_equal(run_worker(true), COMPLETE);
}

static void a_short_or_missing_order_is_rejected(void **state) {
    (void)state;
    assert_int_equal(run_worker(false), REJECTED);
    assert_int_equal(run_task(""), REJECTED);
}

int main(int argc, char **argv) {
    struct worker_call call;
    (void)argc;
    if (worker_read_call(argv, &call))
        return run_task(call.order);
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_worker_gets_all_parts),
                                       cmocka_unit_test(a_short_or_missing_order_is_rejected)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
