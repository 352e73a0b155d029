/* Before the router moves a kept session, it asks the server for the session's state. These tests check when. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <unistd.h>

#include "base/memory.h"
#include "router/keep/mover.h"

static uv_loop_t loop;
static struct sessions all;
static struct mover mover;
static struct session *session;
static int client[2], server[2];

static int open_idle_session(not_used void **state) {
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, client), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, server), 0);
    sessions_init(&all, &loop, NULL, NULL);
    mover_start(&mover, &all, KEEPING_ON, NULL, NULL);
    session = session_open(&all, client[0], false, false, NULL);
    session->upstream = watch_open(&loop, server[0], NULL, session);
    session->kept = memory_zeroed(sizeof *session->kept);
    session->kept->phase = KEPT_RELAY;
    return 0;
}

static void close_handle(uv_handle_t *handle, not_used void *user) {
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

static int close_session(not_used void **state) {
    session_close(session);
    close(client[1]);
    close(server[1]);
    uv_walk(&loop, close_handle, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop);
}

static void urge_becomes(enum urge urge) {
    session->kept->urge = urge;
    kept_continue(session);
}

/* The server answers without any state, so the router cannot move the session. */
static void server_answers(void) {
    for (unsigned i = 0; i < session->kept->answer.awaited; i++)
        message_add(&session->kept->upstream.in, 'Z', "c", 'I');
    kept_continue(session);
}

static void test_one_reason_to_move_asks_once(not_used void **state) {
    urge_becomes(URGE_MOVE);
    assert_int_equal(session->kept->phase, KEPT_ASK);
    server_answers();
    urge_becomes(URGE_MOVE);
    assert_int_equal(session->kept->phase, KEPT_RELAY);
}

static void test_a_reason_that_ends_before_the_answer_and_returns_asks_again(not_used void **state) {
    for (enum urge urge = URGE_MOVE; urge <= URGE_STOP; urge++) {
        urge_becomes(urge);
        urge_becomes(URGE_NONE);
        server_answers();
        assert_int_equal(session->kept->phase, KEPT_RELAY);
        urge_becomes(urge);
        assert_int_equal(session->kept->phase, KEPT_ASK);
        server_answers();
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_one_reason_to_move_asks_once, open_idle_session, close_session),
        cmocka_unit_test_setup_teardown(test_a_reason_that_ends_before_the_answer_and_returns_asks_again,
                                        open_idle_session, close_session)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
