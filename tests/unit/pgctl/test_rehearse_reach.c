/* The rehearsal connects and logs in to the other members' servers. In a rolling restart, one server after the other
 * refuses for a moment, which is no problem. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "pgctl/rehearsal/rehearse_checks.h"
#include "pgctl/watch/rehearse_reach.h"
#include "tests/unit/pgctl_script.h"
#include "tests/unit/port.h"

static bool has_ended;

static void on_ended(struct rehearsal *unused) {
    (void)unused;
    has_ended = true;
}

/* The server of member `id`, which refuses connections until it listens. */
static int add_server(uint32_t id) {
    struct slot *peer = &pgctl->slots.wanted.list[pgctl->slots.wanted.count++];
    *peer = (struct slot){.id = id, .host = "127.0.0.1", .port = free_port(), .answers = true};
    snprintf(peer->member, sizeof peer->member, "m%u", (unsigned)id);
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)peer->port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof address), 0);
    return fd;
}

/* Returns after the first try. */
static void begin_check(void) {
    has_ended = false;
    pgctl->rehearsal.next = on_ended;
    check_reach(&pgctl->rehearsal);
    until(pgctl->rehearsal.tries == 1);
}

static void test_two_members_restart_in_turn(void **state) {
    (void)state;
    int second = add_server(2), third = add_server(3);
    assert_int_equal(listen(third, 8), 0);
    begin_check();
    assert_int_equal(listen(second, 8), 0);
    assert_int_equal(shutdown(third, SHUT_RD), 0); /* it listens no more */
    until(has_ended || pgctl->rehearsal.tries == 2);
    assert_int_equal(listen(third, 8), 0);
    until(has_ended);
    assert_int_equal(pgctl->rehearsal.found.count, 0);
    assert_int_equal(pgctl->facts.reach.reached_count, 2);
    close(second);
    close(third);
}

static void test_a_member_that_refuses_twice_is_named(void **state) {
    (void)state;
    int second = add_server(2), third = add_server(3);
    assert_int_equal(listen(third, 8), 0);
    begin_check();
    until(has_ended);
    assert_int_equal(pgctl->rehearsal.found.count, 1);
    assert_int_equal(pgctl->facts.reach.unreached_count, 1);
    assert_int_equal(pgctl->facts.reach.unreached[0], 2);
    close(second);
    close(third);
}

static void tell_of_the_stop(uv_timer_t *timer) {
    pgctl->slots.wanted.list[0].answers = false;
    uv_close((uv_handle_t *)timer, NULL);
}

/* The core misses a member after one second, and tells pgctl every two seconds. */
static void test_a_member_that_has_just_stopped_is_not_named(void **state) {
    (void)state;
    static uv_timer_t timer;
    close(add_server(2));
    uv_timer_init(pgctl->loop, &timer);
    uv_timer_start(&timer, tell_of_the_stop, 3000, 0);
    begin_check();
    until(has_ended && !pgctl->slots.wanted.list[0].answers);
    assert_int_equal(pgctl->rehearsal.found.count, 0);
}

static void test_the_next_round_tries_twice_again(void **state) {
    (void)state;
    void (*begin_next_check)(struct rehearsal *) = pgctl->rehearsal.next;
    int second = add_server(2), place = 0;
    begin_check();
    until(has_ended);
    while (rehearse_checks[place].begin != check_reach)
        place++;
    has_ended = false;
    pgctl->rehearsal.check = place - 1;
    begin_next_check(&pgctl->rehearsal);
    until(has_ended || pgctl->rehearsal.tries == 1);
    assert_false(has_ended);
    close(second);
}

static void begin_login_check(void) {
    const struct check *check = rehearse_checks;
    while (strstr(check->name, "login at another member") == NULL)
        check++;
    name_leads_to("127.0.0.1");
    has_ended = false;
    pgctl->rehearsal.next = on_ended;
    pgctl->rehearsal.check = (int)(check - rehearse_checks);
    check->begin(&pgctl->rehearsal);
}

static void test_logins_fail_at_two_members_in_turn(void **state) {
    (void)state;
    close(add_server(2));
    close(add_server(3));
    begin_login_check();
    answer("IDENTIFY_SYSTEM", NULL);
    pgctl->slots.wanted.list[0].answers = false; /* by the second try it is known that m2 has stopped */
    answer("IDENTIFY_SYSTEM", NULL);
    assert_false(has_ended);
    answer("IDENTIFY_SYSTEM", "1|1|0/0|~");
    assert_true(has_ended);
    assert_int_equal(pgctl->rehearsal.found.count, 0);
}

static void test_a_login_that_fails_twice_is_named(void **state) {
    (void)state;
    close(add_server(2));
    begin_login_check();
    answer("IDENTIFY_SYSTEM", NULL);
    answer("IDENTIFY_SYSTEM", NULL);
    assert_true(has_ended);
    assert_int_equal(pgctl->rehearsal.found.count, 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        scripted_test(test_two_members_restart_in_turn),
        scripted_test(test_a_member_that_refuses_twice_is_named),
        scripted_test(test_the_next_round_tries_twice_again),
        scripted_test(test_logins_fail_at_two_members_in_turn),
        scripted_test(test_a_login_that_fails_twice_is_named),
        scripted_test(test_a_member_that_has_just_stopped_is_not_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
