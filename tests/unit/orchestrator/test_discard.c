/* When a member may rewind its data directory, or replace it by a clone (orchestrator/data/discard.h). */
#include "tests/unit/core_world.h"

static void rule_names_m3_only(void) {
    Rule *rule = &replicated.topology.rules[0];
    rule->standbys[0] = (DataId){3, 1};
    rule->standbys_count = 1;
    snapshot_comes();
}

/* m2 is down, and its WAL has left the history. */
static void m2_has_diverged(Durability durability) {
    member_starts(2);
    replicated.topology.settings.durability = durability;
    snapshot_comes();
    server_is_down();
    primary_is_heard();
    operation_ends((struct operation_result){.within = WITHIN_NO, .position = {3, 5000}});
    pgctl_looks();
}

static void m2_is_being_cloned(void) {
    m2_has_diverged(DURABILITY_STRICT);
    proposals_are_applied(); /* a number for the new data directory */
    assert_int_equal(operation(), OP_CLONE);
}

static void test_a_rewind_waits_until_no_rule_names_the_member(void **state) {
    (void)state;
    m2_has_diverged(DURABILITY_QUORUM);
    time_passes(20000);
    assert_int_equal(operation(), OP_NONE);
    rule_names_m3_only();
    assert_int_equal(operation(), OP_REWIND);
}

static void test_it_waits_for_rules_that_the_primary_knows(void **state) {
    (void)state;
    m2_has_diverged(DURABILITY_QUORUM);
    says[1].applied_index = replicated.topology.index + 1;
    member_is_heard(1);
    rule_names_m3_only();
    assert_int_equal(operation(), OP_NONE);
}

static void test_the_last_standby_of_strict_is_cloned_from_the_primary(void **state) {
    (void)state;
    m2_is_being_cloned();
    assert_string_equal(operation_begun()->upstream.name, "m1");
    operation_is_done();
    assert_int_equal(operation(), OP_REPLACE);
}

static void test_it_is_rewound_if_another_standby_returns_before_the_clone(void **state) {
    (void)state;
    m2_has_diverged(DURABILITY_STRICT);
    member_streams(3);
    rule_names_m3_only();
    proposals_are_applied();
    assert_int_equal(operation(), OP_REWIND);
}

static void test_a_finished_clone_waits_while_another_standby_can_take_over_the_rule(void **state) {
    (void)state;
    m2_is_being_cloned();
    member_streams(3);
    operation_is_done();
    assert_int_equal(operation(), OP_NONE);
    rule_names_m3_only();
    assert_int_equal(operation(), OP_REPLACE);
}

static void test_a_seal_ends_a_clone_whose_old_data_a_rule_names(void **state) {
    (void)state;
    m2_is_being_cloned();
    epoch_is_sealed();
    assert_int_equal(operation(), OP_KILL);
    operation_is_done();
    assert_int_equal(operation(), OP_START);
}

static void test_nothing_is_replaced_in_a_sealed_epoch(void **state) {
    (void)state;
    m2_is_being_cloned();
    rule_names_m3_only();
    epoch_is_sealed();
    assert_int_equal(operation(), OP_CLONE); /* the failover does not need its old data */
    operation_is_done();
    assert_int_equal(operation(), OP_NONE);
    time_passes(10000); /* there is still no primary, so an operator may want that data */
    assert_int_equal(operation(), OP_START);
}

/* The next primary can have commits that this member has confirmed since, and that the copy lacks. */
static void test_the_copy_of_an_earlier_primary_does_not_replace_the_last_standby(void **state) {
    (void)state;
    m2_is_being_cloned();
    Topology *topology = &replicated.topology;
    topology->epochs[topology->epochs_count++] =
        (Epoch){.epoch = ++topology->epoch, .primary = {1, 1}, .timeline = 5, .base = {4, 6000}};
    topology->rules[0].epoch = topology->epoch;
    snapshot_comes();
    primary_is_heard();
    assert_int_equal(operation(), OP_CLONE);
    operation_is_done();
    assert_int_equal(operation(), OP_CLONE);
    assert_int_equal(operation_begun()->epoch, 4);
    operation_is_done();
    assert_int_equal(operation(), OP_REPLACE);
}

/* m1 has reported that its WAL ends where the next epoch began, but m2 has more. So m1 went back in time. */
static void test_wal_that_its_writer_has_forgotten_is_not_rewound(void **state) {
    (void)state;
    for (int is_forgotten = 0; is_forgotten <= 1; is_forgotten++) {
        member_starts(2);
        epoch_is_sealed();
        epoch_is_assigned(3);
        replicated.topology.epochs[replicated.topology.epochs_count - 1].whole_base = is_forgotten;
        replicated.topology.open = true;
        snapshot_comes();
        says[3] = (Observation){.server = SERVER_PRIMARY, .running_epoch = 4};
        member_is_heard(3);
        standby_detaches((Position){4, 7000});
        assert_int_equal(operation(), is_forgotten ? OP_NONE : OP_STOP);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_rewind_waits_until_no_rule_names_the_member),
        cmocka_unit_test(test_it_waits_for_rules_that_the_primary_knows),
        cmocka_unit_test(test_the_last_standby_of_strict_is_cloned_from_the_primary),
        cmocka_unit_test(test_it_is_rewound_if_another_standby_returns_before_the_clone),
        cmocka_unit_test(test_a_finished_clone_waits_while_another_standby_can_take_over_the_rule),
        cmocka_unit_test(test_a_seal_ends_a_clone_whose_old_data_a_rule_names),
        cmocka_unit_test(test_nothing_is_replaced_in_a_sealed_epoch),
        cmocka_unit_test(test_the_copy_of_an_earlier_primary_does_not_replace_the_last_standby),
        cmocka_unit_test(test_wal_that_its_writer_has_forgotten_is_not_rewound),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
