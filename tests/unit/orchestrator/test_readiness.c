/* What keeps a change of primary short in a busy cluster. */
#include "tests/unit/core_world.h"

#define MB (UINT64_C(1) << 20)

/* Both standbys have received 400 MB. `own` and `others` are what they have replayed. */
static void standbys_replay(uint32_t self, unsigned own, ReplayHold hold, unsigned others, ReplayHold others_hold) {
    uint32_t other = 5 - self;
    member_starts(self);
    primary_is_heard();
    member_streams(other);
    says[other].position.lsn = others * MB;
    says[other].receive_lsn = 400 * MB;
    says[other].replay_hold = others_hold;
    member_is_heard(other);
    standby_streams();
    facts.position.lsn = own * MB;
    facts.receive_lsn = 400 * MB;
    facts.replay_hold = hold;
    facts.replay_waits = hold != REPLAY_HOLD_NONE;
    pgctl_looks();
}

static void test_which_standby_ends_its_queries(void **state) {
    static const struct {
        const char *what;
        uint32_t self;
        unsigned own;
        ReplayHold hold;
        unsigned others;
        ReplayHold others_hold;
        enum operation_kind expected;
    } rows[] = {
        {"the first of two that are held", 2, 100, REPLAY_HOLD_QUERY, 101, REPLAY_HOLD_QUERY, OP_EVICT},
        {"the second of them", 3, 101, REPLAY_HOLD_QUERY, 100, REPLAY_HOLD_QUERY, OP_NONE},
        {"it has replayed much more", 3, 300, REPLAY_HOLD_QUERY, 100, REPLAY_HOLD_QUERY, OP_EVICT},
        {"it has replayed much less", 2, 100, REPLAY_HOLD_QUERY, 300, REPLAY_HOLD_QUERY, OP_NONE},
        {"the other one is ready", 2, 100, REPLAY_HOLD_QUERY, 399, REPLAY_HOLD_ALLOWED, OP_NONE},
        {"little is held back", 2, 380, REPLAY_HOLD_QUERY, 100, REPLAY_HOLD_QUERY, OP_NONE},
        {"the user allows its query", 2, 100, REPLAY_HOLD_ALLOWED, 100, REPLAY_HOLD_QUERY, OP_NONE},
        {"the user allows the other one's query", 3, 100, REPLAY_HOLD_QUERY, 300, REPLAY_HOLD_ALLOWED, OP_EVICT},
        {"it is only slow", 2, 100, REPLAY_HOLD_NONE, 100, REPLAY_HOLD_QUERY, OP_NONE},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        standbys_replay(rows[i].self, rows[i].own, rows[i].hold, rows[i].others, rows[i].others_hold);
        time_passes(1000);
        assert_int_equal(operation(), OP_NONE);
        time_passes(1000);
        if (operation() != rows[i].expected)
            fail_msg("%s: %s", rows[i].what, operation_kind_name(operation()));
    }
}

static void test_the_wait_for_a_query_is_no_part_of_the_speed(void **state) {
    (void)state;
    standbys_replay(2, 100, REPLAY_HOLD_ALLOWED, 400, REPLAY_HOLD_NONE);
    facts.replay_waits = false;
    for (unsigned look = 0; look < 2; look++) {
        nothing_happens_for(1000);
        facts.position.lsn += look == 0 ? MB : 50 * MB;
        pgctl_looks();
    }
    assert_in_range(tells()->replay_bytes_per_s, 49 * MB, 51 * MB);
}

static enum operation_kind find_operation_beside(uint64_t more_wal, uint64_t replay_left) {
    member_starts(2);
    standby_streams();
    epoch_is_sealed();
    member_answers(3, (Position){4, 400 * MB + more_wal});
    says[3].replay_left = replay_left;
    member_is_heard(3);
    standby_detaches((Position){4, 400 * MB});
    pgctl_looks();
    return operation();
}

static void test_a_ready_standby_fetches_from_one_that_has_much_to_replay(void **state) {
    (void)state;
    assert_int_equal(find_operation_beside(8192, 300 * MB), OP_FETCH);
    assert_int_equal(find_operation_beside(8192, 20 * MB), OP_NONE);
    assert_int_equal(find_operation_beside(200 * MB, 300 * MB), OP_NONE);
    assert_int_equal(find_operation_beside(0, 300 * MB), OP_NONE);
}

static void test_a_crashed_primary_gives_up_before_its_memory_is_freed(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    facts.server = SERVER_STOPPING;
    pgctl_looks();
    assert_int_equal(tells()->relinquished_epoch, 0);
    facts.is_killed = facts.lease_ran_out = true;
    pgctl_looks();
    assert_int_equal(tells()->relinquished_epoch, 0);
    facts.lease_ran_out = false;
    pgctl_looks();
    assert_int_equal(tells()->relinquished_epoch, 3);
    assert_false(tells()->stopped_cleanly);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_which_standby_ends_its_queries),
        cmocka_unit_test(test_the_wait_for_a_query_is_no_part_of_the_speed),
        cmocka_unit_test(test_a_ready_standby_fetches_from_one_that_has_much_to_replay),
        cmocka_unit_test(test_a_crashed_primary_gives_up_before_its_memory_is_freed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
