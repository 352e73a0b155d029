/* This program is its own worker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "worker/channel.h"
#include "worker/worker.h"

#define ORDER "abcdefghij" /* two reports and a half */

static struct heard {
    struct worker_channel *channel;
    char reports[sizeof ORDER];
    struct error end;
} heard;

static int echo_order(const char *task) {
    char order[sizeof ORDER - 1];
    int fd = worker_channel_accept();
    if (!worker_channel_receive(fd, order, sizeof order))
        return EXIT_FAILURE;
    for (size_t i = 0; i < sizeof order; i++)
        (void)!write(fd, &order[i], 1);
    return strcmp(task, "fail") == 0 ? worker_fail("the disk is full") : EXIT_SUCCESS;
}

static void on_reported(void *user, void *report) {
    (void)user;
    memcpy(heard.reports + strlen(heard.reports), report, 4);
}

static void on_ended(void *user, const struct error *how) {
    (void)user;
    heard.end = *how;
    worker_channel_close(heard.channel);
}

static void run_worker(const char *task, bool closes_early) {
    uv_loop_t loop;
    struct error error;
    const struct worker_channel_config config = {
        .task = task, .report_size = 4, .reported = on_reported, .ended = on_ended};
    heard = (struct heard){0};
    uv_loop_init(&loop);
    assert_int_equal(worker_channel_open(&heard.channel, &loop, &config, &error), OK);
    if (closes_early)
        worker_channel_close(heard.channel);
    else
        worker_channel_send(heard.channel, ORDER, strlen(ORDER));
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

static void test_whole_reports_arrive_before_the_end(void **state) {
    (void)state;
    run_worker("echo", false);
    assert_string_equal(heard.reports, "abcdefgh");
    assert_string_equal(heard.end.text, "it gave no result");
}

static void test_the_end_has_the_error(void **state) {
    (void)state;
    run_worker("fail", false);
    assert_non_null(strstr(heard.end.text, "the disk is full"));
}

static void test_a_closed_channel_makes_no_call(void **state) {
    (void)state;
    run_worker("echo", true);
    assert_string_equal(heard.end.text, "");
}

int main(int argc, char **argv) {
    struct worker_call call;
    if (argc > 1)
        return worker_read_call(argv, &call) ? echo_order(call.task) : EXIT_FAILURE;
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_whole_reports_arrive_before_the_end),
                                       cmocka_unit_test(test_the_end_has_the_error),
                                       cmocka_unit_test(test_a_closed_channel_makes_no_call)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
