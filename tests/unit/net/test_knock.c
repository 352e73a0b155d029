/* Knocks at ports of this host. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <unistd.h>

#include "net/knock.h"

#define PATIENCE_MS 30000

static int bind_port(struct sockaddr_storage *ret_address) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof *ret_address;
    int port = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(port, (const struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(getsockname(port, (struct sockaddr *)ret_address, &length), 0);
    return port;
}

static int knock_and_wait(const struct sockaddr_storage *address) {
    struct pollfd knock = {.fd = knock_begin(address), .events = POLLOUT};
    assert_true(knock.fd >= 0);
    assert_int_equal(poll(&knock, 1, PATIENCE_MS), 1);
    return knock.fd;
}

/* Only a knock that this process has ended late can complete its handshake. */
static void test_a_listener_sees_no_knock(void **state) {
    (void)state;
    struct sockaddr_storage address;
    int listener = bind_port(&address);
    assert_int_equal(listen(listener, 1), 0);
    for (unsigned in_time = 0; in_time < 100;) {
        nsec began_at = time_now();
        int knock = knock_and_wait(&address);
        assert_true(knock_round_trip(knock) > 0);
        assert_true(knock_end(knock));
        bool was_late = time_now() > began_at + msec(KNOCK_MS_MAX);
        int accepted = accept(listener, NULL, NULL);
        assert_true(was_late || (accepted < 0 && errno == EAGAIN));
        if (accepted >= 0)
            close(accepted);
        in_time += !was_late;
    }
    close(listener);
}

static void test_a_refusal_is_an_answer(void **state) {
    (void)state;
    struct sockaddr_storage address;
    int port = bind_port(&address);
    assert_true(knock_end(knock_and_wait(&address)));
    close(port);
}

/* Linux drops the first packet of a connection while the listener's queue is full. */
static void test_a_dropped_knock_has_no_answer(void **state) {
    (void)state;
    struct sockaddr_storage address;
    struct pollfd listener = {.fd = bind_port(&address), .events = POLLIN};
    int client = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(listen(listener.fd, 0), 0);
    assert_int_equal(connect(client, (const struct sockaddr *)&address, sizeof(struct sockaddr_in)), 0);
    assert_int_equal(poll(&listener, 1, PATIENCE_MS), 1);
    int knock = knock_begin(&address);
    assert_true(knock >= 0);
    assert_int_equal(knock_round_trip(knock), 0);
    assert_false(knock_end(knock));
    close(client);
    close(listener.fd);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_listener_sees_no_knock),
        cmocka_unit_test(test_a_refusal_is_an_answer),
        cmocka_unit_test(test_a_dropped_knock_has_no_answer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
