/* The coordinator waits while the primary's operation makes progress, and no longer. */
#include "orchestrator/reconcile.h"
#include "tests/unit/core_world.h"

static int all_is_well(void **state) {
    (void)state;
    witness_coordinates();
    primary_is_heard();
    member_streams(2);
    member_streams(3);
    return 0;
}

static void member_works(uint32_t id, unsigned seconds) {
    for (unsigned i = 0; i < seconds; i++) {
        says[id].progress_mark++;
        member_is_heard(id);
        time_passes(1000);
    }
}

static void test_a_slow_promotion_keeps_its_epoch(void **state) {
    (void)state;
    epoch_is_sealed();
    epoch_is_assigned(2);
    member_works(2, 100);
    time_passes(8000);
    assert_null(proposed(Command_seal_tag));
    time_passes(2000);
    assert_non_null(proposed(Command_seal_tag));
}

static void test_the_work_of_a_standby_does_not_count(void **state) {
    (void)state;
    epoch_is_sealed();
    epoch_is_assigned(2);
    member_works(3, 11);
    assert_non_null(proposed(Command_seal_tag));
}

static void test_a_slow_checkpoint_keeps_its_switchover(void **state) {
    (void)state;
    replicated.topology.intent = (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = 2, .epoch = 3, .number = 40};
    snapshot_comes();
    member_works(1, 100);
    time_passes(28000);
    assert_null(proposed(Command_end_intent_tag));
    time_passes(2000);
    assert_non_null(proposed(Command_end_intent_tag));
}

/* Clients wait meanwhile. After that time the successor begins, and PostgreSQL ends its last checkpoint undisturbed. */
static void test_the_stop_for_a_switchover_has_a_total_limit(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    member_streams(2);
    member_streams(3);
    replicated.topology.intent = (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = 2, .epoch = 3, .number = 40};
    snapshot_comes();
    assert_int_equal(operation(), OP_CHECKPOINT);
    assert_false(operation_begun()->is_urgent);
    operation_is_done();
    assert_int_equal(operation(), OP_STOP);
    assert_true(operation_begun()->is_urgent);
}

static void standby_begins_its_restart(void) {
    member_starts(2);
    primary_is_heard();
    standby_streams();
    member_streams(3);
    facts.started_ms = 77;
    pgctl_looks();
    replicated.topology.jobs_count = 1;
    replicated.topology.jobs[0] = (Job){.kind = JOB_RESTART, .number = 40, .step = 1, .now = 2, .mark = 77};
    snapshot_comes();
    assert_int_equal(operation(), OP_STOP);
    assert_true(operation_begun()->restartpoint_first);
}

static void test_a_restartpoint_that_hangs_is_not_tried_again(void **state) {
    (void)state;
    standby_begins_its_restart();
    operation_ends((struct operation_result){.outcome = OUTCOME_FAILED});
    pgctl_looks();
    time_passes(1000);
    assert_int_equal(operation(), OP_STOP);
    assert_false(operation_begun()->restartpoint_first);
}

static void test_a_standby_that_prepares_its_stop_streams_only_if_commits_need_it(void **state) {
    (void)state;
    standby_begins_its_restart();
    facts.prepares_stop = true;
    pgctl_looks();
    assert_false(core_observation(&core, 2)->streaming);
    member_falls_silent(3);
    time_passes(1500);
    assert_true(core_observation(&core, 2)->streaming);
}

static void test_a_failover_waits_only_so_long_for_the_stop_of_a_standby(void **state) {
    (void)state;
    standby_begins_its_restart();
    time_passes(11000);
    assert_int_equal(operation(), OP_STOP);
    epoch_is_sealed();
    assert_int_equal(operation(), OP_KILL);
}

/* The last ttorchd has left it while it replayed. */
static void test_a_rewound_server_is_awaited_while_it_makes_progress(void **state) {
    (void)state;
    member_starts(2);
    primary_is_heard();
    facts.server = SERVER_STARTING;
    facts.data = DATA_BROKEN;
    for (unsigned seconds = 0; seconds < 120; seconds += 20) {
        facts.progress_at = core.now;
        pgctl_looks();
        time_passes(20000);
        assert_int_equal(operation(), OP_NONE);
    }
    time_passes(10100);
    assert_int_equal(operation(), OP_KILL);
}

/* If a start has failed, `ttorch recover` sends the operator to the other members, which can lack commits. */
static void test_a_long_crash_recovery_is_no_failed_start(void **state) {
    (void)state;
    member_starts(2);
    facts.server = SERVER_DOWN;
    primary_is_heard();
    pgctl_looks();
    assert_int_equal(operation(), OP_COMPARE);
    operation_ends((struct operation_result){.within = WITHIN_YES, .position = {4, 6000}});
    pgctl_looks();
    assert_int_equal(operation(), OP_START);
    facts.server = SERVER_STARTING;
    for (unsigned seconds = 0; seconds < 120; seconds += 8) {
        facts.progress_at = core.now;
        pgctl_looks();
        time_passes(8000);
        assert_false(reconcile_cannot_start(&core));
    }
    time_passes(2100);
    assert_true(reconcile_cannot_start(&core));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_a_slow_promotion_keeps_its_epoch, all_is_well),
        cmocka_unit_test_setup(test_the_work_of_a_standby_does_not_count, all_is_well),
        cmocka_unit_test_setup(test_a_slow_checkpoint_keeps_its_switchover, all_is_well),
        cmocka_unit_test(test_the_stop_for_a_switchover_has_a_total_limit),
        cmocka_unit_test(test_a_restartpoint_that_hangs_is_not_tried_again),
        cmocka_unit_test(test_a_standby_that_prepares_its_stop_streams_only_if_commits_need_it),
        cmocka_unit_test(test_a_failover_waits_only_so_long_for_the_stop_of_a_standby),
        cmocka_unit_test(test_a_rewound_server_is_awaited_while_it_makes_progress),
        cmocka_unit_test(test_a_long_crash_recovery_is_no_failed_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
