/* The machine's watchdog, which the guard feeds while a lease runs. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <linux/watchdog.h>

#include "guard/instance_processes.h"
#include "guard/server.h"
#include "tests/unit/guard_world.h"

static struct {
    int timeout; /* that the device takes, whatever it is told; 0 = it refuses all */
    int told;
} device;

static int control_device(int fd, unsigned long request, int *value) {
    (void)fd;
    errno = ENOTTY;
    if (device.timeout == 0)
        return -1;
    if (request == WDIOC_SETTIMEOUT)
        device.told = *value;
    *value = device.timeout;
    return 0;
}

/* What the device was written since. */
static const char *written(int fifo) {
    static char bytes[64];
    ssize_t length = read(fifo, bytes, sizeof bytes - 1);
    bytes[length > 0 ? length : 0] = '\0';
    return bytes;
}

/* A FIFO takes writes as the device does; its ioctls are control_device's. */
static int watchdog_fifo(char path[PATH_SIZE]) {
    snprintf(path, PATH_SIZE, "%.200s/watchdog", directory);
    unlink(path);
    assert_int_equal(mkfifo(path, 0600), 0);
    int fifo = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    assert_true(fifo >= 0);
    return fifo;
}

static void watchdog_is_fed_until_the_deadline(void **state) {
    (void)state;
    char path[PATH_SIZE];
    struct watchdog watchdog;
    struct error error;
    int fifo = watchdog_fifo(path);
    assert_true(watchdog_init(&watchdog, "required", path, 3));
    watchdog.control = control_device;
    device.timeout = 4;
    assert_int_equal(watchdog_next(&watchdog), NSEC_NEVER);
    assert_int_equal(watchdog_begin(&watchdog, &error), OK);
    assert_int_equal(device.told, 3);
    assert_int_equal(watchdog.interval, msec(1000)); /* of what it has, not of what it was told */
    assert_string_equal(written(fifo), "\1");
    assert_int_equal(watchdog_begin(&watchdog, &error), OK); /* renewed */
    nsec first = watchdog_next(&watchdog), deadline = first + msec(1500);
    watchdog_tend(&watchdog, deadline, first - 1);
    assert_string_equal(written(fifo), "");
    watchdog_tend(&watchdog, deadline, first);
    assert_int_equal(watchdog_next(&watchdog), first + msec(1000));
    assert_string_equal(written(fifo), "\1");
    watchdog_tend(&watchdog, deadline, deadline + msec(5000)); /* killing takes long: it may bite */
    assert_string_equal(written(fifo), "");
    watchdog_tend(&watchdog, NSEC_NEVER, deadline + msec(5001));
    assert_string_equal(written(fifo), "V");
    assert_int_equal(watchdog_next(&watchdog), NSEC_NEVER);
    close(fifo);
}

static void watchdog_that_cannot_be_used(void **state) {
    (void)state;
    char path[PATH_SIZE];
    struct watchdog watchdog;
    struct error error;
    int fifo = watchdog_fifo(path);
    assert_false(watchdog_init(&watchdog, "maybe", path, 3));
    assert_true(watchdog_init(&watchdog, "required", path, 3)); /* with real ioctls: not a watchdog */
    assert_int_equal(watchdog_begin(&watchdog, &error), FAILED);
    assert_int_equal(strncmp(error.text, GUARD_NO_WATCHDOG, strlen(GUARD_NO_WATCHDOG)), 0);
    assert_string_equal(written(fifo), "V");
    watchdog.control = control_device;
    device.timeout = 1; /* too short to be on time */
    assert_int_equal(watchdog_begin(&watchdog, &error), FAILED);
    assert_non_null(strstr(error.text, "timeout of 1 s"));
    assert_true(watchdog_init(&watchdog, "automatic", "/nowhere", 3));
    assert_int_equal(watchdog_begin(&watchdog, &error), OK);
    assert_int_equal(watchdog_next(&watchdog), NSEC_NEVER);
    assert_true(watchdog_init(&watchdog, "off", "", 0));
    assert_int_equal(watchdog_begin(&watchdog, &error), OK);
    close(fifo);
}

/* The guard itself: no lease where a watchdog is required and there is none. */
static void required_watchdog_is_the_condition(void **state) {
    (void)state;
    struct client client = {.data = data_directory};
    struct error error;
    watchdog_mode = "required";
    client_open(&client, "watchdog");
    watchdog_mode = NULL;
    start(&client, (const char *const[]){"/bin/sleep", "300", NULL});
    await(&client, client.state.server == GUARD_RUNNING);
    assert_int_equal(arm_and_hear(&client, 1, time_now() + msec(5000), &error), FAILED);
    assert_non_null(strstr(error.text, GUARD_NO_WATCHDOG "/nowhere/watchdog: "));
    assert_true(client.state.lacks_watchdog);
    assert_int_equal(client.state.deadline, NSEC_NEVER);
    assert_int_equal(arm_and_hear(&client, 1, NSEC_NEVER, &error), OK); /* as a standby it may run */
    assert_false(client.state.lacks_watchdog);
    client_end(&client);
}

/* ---- the guard with a watchdog ---- */

/* Another process of this test, as ttorch-guard. */
static int guard_with_watchdog(const char *socket_path, const char *device_path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct takeover nobody = {.permit = "/nowhere/permit", .data_directory = data_directory};
    struct watchdog watchdog;
    struct error error;
    char mark_path[PATH_SIZE];
    sigset_t taken;
    int mark, listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    sigemptyset(&taken);
    sigaddset(&taken, SIGCHLD);
    sigprocmask(SIG_BLOCK, &taken, NULL);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    device.timeout = 60;
    snprintf(mark_path, sizeof mark_path, "%.200s/mark", directory);
    snprintf(address.sun_path, sizeof address.sun_path, "%.100s.new", socket_path);
    bool ready = mark_open(&mark, mark_path, &error) == OK && watchdog_init(&watchdog, "required", device_path, 60) &&
                 bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 4) == 0 &&
                 rename(address.sun_path, socket_path) == 0; /* now it can be found, and answers */
    watchdog.control = control_device;
    return ready && guard_serve(listener, signalfd(-1, &taken, SFD_CLOEXEC | SFD_NONBLOCK), mark, &nobody, &watchdog,
                                &error) == OK
               ? 0
               : 1;
}

static bool was_disarmed(int fifo) { return strchr(written(fifo), 'V') != NULL; }

/* It would reset the machine some seconds after each PostgreSQL that was killed. */
static void watchdog_is_disarmed_after_the_kill(void **state) {
    struct client client = {.data = data_directory};
    char path[PATH_SIZE], socket_path[PATH_SIZE];
    int fifo = watchdog_fifo(path);
    (void)state;
    snprintf(socket_path, sizeof socket_path, "%.90s/armed.guard", directory);
    pid_t guard = fork();
    if (guard == 0) {
        execl("/proc/self/exe", "test_watchdog", "--guard", socket_path, path, directory, NULL);
        _exit(127);
    }
    for (unsigned i = 0; i < AWAIT_MS && access(socket_path, F_OK) != 0; i++)
        usleep(1000);
    client_open(&client, "armed");
    assert_int_equal(client.state.guard_pid, guard);
    for (uint32_t epoch = 1; epoch <= 2; epoch++) {
        start(&client, (const char *const[]){"/bin/sleep", "300", NULL});
        arm(&client, epoch, time_now() + msec(100));
        await(&client, client.state.exits == epoch && client.state.server == GUARD_DOWN);
        await(&client, was_disarmed(fifo));
    }
    client_end(&client);
    assert_int_equal(waitpid(guard, NULL, 0), guard);
    close(fifo);
}

int main(int argc, char *argv[]) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(watchdog_is_fed_until_the_deadline),
        cmocka_unit_test(watchdog_that_cannot_be_used),
        cmocka_unit_test(required_watchdog_is_the_condition),
        cmocka_unit_test(watchdog_is_disarmed_after_the_kill),
        cmocka_unit_test(guards_were_sound),
    };
    if (argc == 5 && strcmp(argv[1], "--guard") == 0) {
        use_directory(argv[4]);
        return guard_with_watchdog(argv[2], argv[3]);
    }
    return world_make() ? world_end(cmocka_run_group_tests(tests, NULL, NULL)) : EXIT_FAILURE;
}
