/* client/waiter.h, with a clock that only the waiter's pauses advance, and a daemon that is away for a while. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

#include "client/waiter.h"

static nsec now = NSEC_PER_SEC, away_until;

nsec __wrap_time_now(void);
nsec __wrap_time_now(void) { return now; }

int __wrap_nanosleep(const struct timespec *span, struct timespec *left);
int __wrap_nanosleep(const struct timespec *span, struct timespec *left) {
    (void)left;
    now += (nsec)span->tv_sec * NSEC_PER_SEC + (nsec)span->tv_nsec;
    return 0;
}

status __wrap_client_get(const struct client *client, const char *path, json_t **ret_answer, struct error *error);
status __wrap_client_get(const struct client *client, const char *path, json_t **ret_answer, struct error *error) {
    (void)client;
    if (now < away_until)
        return error_set(error, "away");
    *ret_answer = json_string(path);
    return OK;
}

static void test_looks_end_at_the_deadline(void **state) {
    (void)state;
    unsigned looks = 0;
    for (struct waiter waiter = waiter_within(msec(1000)); waiter_next(&waiter);)
        looks++;
    assert_int_equal(looks, 10);
    struct waiter waiter = waiter_within(msec(1000));
    waiter.interval = msec(500);
    assert_true(waiter_again(&waiter));
    assert_true(waiter_again(&waiter));
    assert_false(waiter_again(&waiter));
}

static void test_the_daemon_can_be_away_for_a_while(void **state) {
    (void)state;
    json_auto_t *answer = NULL;
    struct waiter waiter = waiter_begin(NULL, WAITER_FOREVER);
    waiter.silence_max = msec(2000);
    away_until = now + msec(1900);
    assert_true(waiter_get(&waiter, "first", &answer));
    assert_string_equal(waiter.error.text, "");
    away_until = now + msec(2100);
    assert_false(waiter_get(&waiter, "second", &answer));
    assert_false(waiter_is_late(&waiter));
    assert_string_equal(waiter.error.text, "away");
    assert_string_equal(json_string_value(answer), "first");
}

static void test_a_lasting_phase_is_due_once(void **state) {
    (void)state;
    struct waiter_phase phase = {0};
    assert_false(waiter_phase_is_due(&phase, "cloning", msec(1000)));
    now += msec(1000);
    assert_true(waiter_phase_is_due(&phase, "cloning", msec(1000)));
    assert_false(waiter_phase_is_due(&phase, "cloning", msec(1000)));
    assert_false(waiter_phase_is_due(&phase, "starting", msec(1000)));
    assert_false(waiter_phase_is_due(&phase, "", 0));
}

static void test_only_another_mark_begins_the_time_again(void **state) {
    (void)state;
    int64_t looks = 0;
    for (struct waiter waiter = waiter_within(msec(1000)); waiter_next(&waiter); looks++)
        waiter_note_progress(&waiter, looks < 30 ? looks / 5 : 6);
    assert_int_equal(looks, 40);
}

static void test_the_former_handler_returns(void **state) {
    (void)state;
    signal(SIGINT, SIG_IGN);
    waiter_on_interrupt("first");
    waiter_on_interrupt("second");
    waiter_on_interrupt(NULL);
    assert_true(signal(SIGINT, SIG_DFL) == SIG_IGN);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_looks_end_at_the_deadline),
                                       cmocka_unit_test(test_the_daemon_can_be_away_for_a_while),
                                       cmocka_unit_test(test_a_lasting_phase_is_due_once),
                                       cmocka_unit_test(test_only_another_mark_begins_the_time_again),
                                       cmocka_unit_test(test_the_former_handler_returns)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
