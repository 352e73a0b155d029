/* Whether a clone begins, and when it is not repeated (orchestrator/cloning.h). */
#include "tests/unit/core_world.h"

#include <string.h>

#define GB (UINT64_C(1) << 30)

static void disk_has(uint64_t old_gb, uint64_t free_gb) {
    facts.sizes = (DataSizes){.is_measured = true,
                              .all = old_gb * GB,
                              .without_tablespaces = old_gb * GB,
                              .fits_beside = free_gb * GB,
                              .fits_instead = (old_gb + free_gb) * GB};
    pgctl_looks();
    proposals_are_applied();
}

/* m2 is the last standby of strict, has diverged, and cannot be rewound. The primary has 80 GB. */
static void m2_needs_a_clone(uint64_t old_gb, uint64_t free_gb) {
    member_starts(2);
    replicated.topology.settings.durability = DURABILITY_STRICT;
    const Rule with_m2 = replicated.topology.rules[0];
    replicated.topology.rules[0].standbys[0] = (DataId){3, 1};
    replicated.topology.rules[0].standbys_count = 1;
    snapshot_comes();
    server_is_down();
    says[1].sizes = (DataSizes){.is_measured = true, .all = 80 * GB, .without_tablespaces = 80 * GB};
    primary_is_heard();
    disk_has(old_gb, free_gb);
    operation_ends((struct operation_result){.within = WITHIN_NO, .position = {3, 5000}});
    disk_has(old_gb, free_gb);
    assert_int_equal(operation(), OP_REWIND);
    replicated.topology.rules[0] = with_m2;
    snapshot_comes();
    operation_ends((struct operation_result){.outcome = OUTCOME_REFUSED});
    disk_has(old_gb, free_gb);
}

static void assert_it_waits(const char *why) {
    time_passes(60000);
    assert_int_equal(operation(), OP_NONE);
    const Problem *problem = problem_of_kind(tells()->problems, tells()->problems_count, "clone");
    assert_non_null(problem);
    assert_non_null(strstr(problem->text, why));
    assert_null(strstr(problem->remedy, "reclone"));
}

static void test_the_old_data_stays_if_the_copy_fits_beside_it(void **state) {
    (void)state;
    m2_needs_a_clone(80, 100);
    assert_int_equal(operation(), OP_CLONE);
    assert_false(operation_begun()->discards_old);
}

static void test_data_that_a_rule_names_never_goes_first(void **state) {
    (void)state;
    m2_needs_a_clone(80, 20);
    assert_it_waits("space for only 20 GB");
    member_streams(3);
    time_passes(60000);
    assert_int_equal(operation(), OP_NONE);
    replicated.topology.rules[0].standbys[0] = (DataId){3, 1};
    replicated.topology.rules[0].standbys_count = 1;
    snapshot_comes();
    proposals_are_applied();
    assert_int_equal(operation(), OP_CLONE);
    assert_true(operation_begun()->discards_old);
    assert_false(operation_begun()->tries_first);
}

static void test_it_begins_when_the_disk_has_grown(void **state) {
    (void)state;
    m2_needs_a_clone(10, 20);
    assert_it_waits("a clone needs 80 GB");
    disk_has(10, 200);
    assert_int_equal(operation(), OP_CLONE);
}

static void test_a_lasting_failure_is_tried_twice(void **state) {
    (void)state;
    m2_needs_a_clone(80, 100);
    for (unsigned i = 0; i < 2; i++) {
        time_passes(60000);
        proposals_are_applied();
        assert_int_equal(operation(), OP_CLONE);
        operation_ends((struct operation_result){
            .outcome = OUTCOME_FAILED, .fails_again = true, .error.text = "Permission denied"});
    }
    assert_it_waits("Permission denied");
}

static void test_interrupted_copies_end_too(void **state) {
    (void)state;
    m2_needs_a_clone(80, 100);
    for (unsigned i = 0; i < 6; i++) {
        time_passes(60000);
        proposals_are_applied();
        operation_ends((struct operation_result){
            .outcome = OUTCOME_FAILED, .has_copied = true, .error.text = "terminating connection"});
    }
    assert_it_waits("terminating connection");
}

static void test_the_last_standby_keeps_its_data_before_the_epoch_opens(void **state) {
    (void)state;
    m2_needs_a_clone(80, 20);
    replicated.topology.open = false;
    snapshot_comes();
    time_passes(60000);
    proposals_are_applied();
    assert_false(operation_begun()->discards_old);
}

/* A rule that this member has not applied yet may name its data again. */
static void test_old_data_stays_until_every_rule_is_known(void **state) {
    (void)state;
    m2_needs_a_clone(80, 20);
    says[1].applied_index = replicated.topology.index + 100;
    member_is_heard(1);
    member_streams(3);
    replicated.topology.rules[0].standbys[0] = (DataId){3, 1};
    replicated.topology.rules[0].standbys_count = 1;
    snapshot_comes();
    time_passes(60000);
    proposals_are_applied();
    assert_int_equal(operation(), OP_NONE);
    says[1].applied_index = replicated.topology.index;
    time_passes(1000);
    proposals_are_applied();
    assert_int_equal(operation(), OP_CLONE);
}

static void rule_names_only_m3(void) {
    replicated.topology.rules[0].standbys[0] = (DataId){3, 1};
    replicated.topology.rules[0].standbys_count = 1;
    snapshot_comes();
    proposals_are_applied();
}

static void test_the_second_last_copy_goes_only_after_a_check_of_the_source(void **state) {
    (void)state;
    m2_needs_a_clone(80, 20);
    rule_names_only_m3();
    time_passes(60000);
    assert_int_equal(operation(), OP_CLONE);
    assert_true(operation_begun()->tries_first);
    epoch_is_sealed();
    assert_int_equal(operation(), OP_KILL);
}

static void test_a_full_disk_of_the_wal_does_not_cost_the_old_data(void **state) {
    (void)state;
    m2_needs_a_clone(80, 100);
    facts.wal_disk_left = GB;
    rule_names_only_m3();
    for (unsigned i = 0; i < 3 && operation() == OP_CLONE; i++) {
        assert_false(operation_begun()->discards_old);
        operation_ends((struct operation_result){.outcome = OUTCOME_FAILED,
                                                 .fails_again = true,
                                                 .lacked_space = true,
                                                 .lacked_wal_space = true,
                                                 .error.text = "No space left"});
        time_passes(60000);
        proposals_are_applied();
    }
    assert_it_waits("No space left");
    facts.wal_disk_left = 2 * GB;
    disk_has(80, 100);
    assert_int_equal(operation(), OP_CLONE);
}

static bool is_slot_of_m2_needed(void) {
    nothing_happens_for(60000);
    timer_fires();
    const struct slot *slot = &did(ACTION_KEEP_SLOTS)->slots.list[0];
    assert_true(slot->id == 2 && slot->is_absent);
    return slot->is_needed;
}

static void test_wal_stays_for_an_absent_standby_that_commits_wait_for(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    assert_true(is_slot_of_m2_needed());
    rule_names_only_m3();
    assert_false(is_slot_of_m2_needed());
}

static void operator_asks_for_a_clone(uint64_t number) {
    replicated.topology.jobs_count = 1;
    replicated.topology.jobs[0] = (Job){.kind = JOB_RECLONE, .number = number, .member = 2, .now = 2, .mark = 1};
    snapshot_comes();
    time_passes(60000);
    proposals_are_applied();
}

static void test_a_reclone_removes_no_more_than_its_plan_has_said(void **state) {
    (void)state;
    m2_needs_a_clone(10, 20);
    rule_names_only_m3();
    operator_asks_for_a_clone(5);
    disk_has(80, 100);
    assert_false(operation_begun()->discards_old);
    operation_ends((struct operation_result){.outcome = OUTCOME_FAILED, .fails_again = true, .lacked_space = true});
    time_passes(60000);
    assert_non_null(problem_of_kind(tells()->problems, tells()->problems_count, "clone"));
    replicated.topology.jobs_count = 0;
    snapshot_comes();
    time_passes(60000);
    assert_false(operation_begun()->discards_old);
    assert_int_equal(tells()->sizes.fits_beside, 0);
    operator_asks_for_a_clone(6);
    assert_true(operation_begun()->discards_old);
}

static void test_a_waiting_reclone_is_not_for_a_member_that_still_replays_the_log(void **state) {
    (void)state;
    member_starts_without_quorum(2);
    replicated.topology.members[1].raft_id++; /* as before its rejoin */
    replicated.topology.jobs_count = 1;
    replicated.topology.jobs[0] = (Job){.kind = JOB_RECLONE, .number = 5, .member = 3};
    replicated.history.backup.settings.size = 1;
    replicated.history.backup.last.ended_ms = 1;
    snapshot_comes();
    pgctl_looks();
    assert_int_equal(operation(), OP_NONE);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_old_data_stays_if_the_copy_fits_beside_it),
        cmocka_unit_test(test_data_that_a_rule_names_never_goes_first),
        cmocka_unit_test(test_it_begins_when_the_disk_has_grown),
        cmocka_unit_test(test_a_lasting_failure_is_tried_twice),
        cmocka_unit_test(test_interrupted_copies_end_too),
        cmocka_unit_test(test_the_last_standby_keeps_its_data_before_the_epoch_opens),
        cmocka_unit_test(test_old_data_stays_until_every_rule_is_known),
        cmocka_unit_test(test_the_second_last_copy_goes_only_after_a_check_of_the_source),
        cmocka_unit_test(test_a_full_disk_of_the_wal_does_not_cost_the_old_data),
        cmocka_unit_test(test_wal_stays_for_an_absent_standby_that_commits_wait_for),
        cmocka_unit_test(test_a_reclone_removes_no_more_than_its_plan_has_said),
        cmocka_unit_test(test_a_waiting_reclone_is_not_for_a_member_that_still_replays_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
