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

static void backup_has_ended(uint64_t every_s) {
    replicated.history.backup.settings.size = 1;
    replicated.history.backup.every_s = (uint32_t)every_s;
    replicated.history.backup.last.ended_ms = replicated.history.backup.complete_ms = 1000000 + wall_ahead_ms;
    snapshot_comes();
}

static void test_the_only_standby_keeps_its_data_without_a_recent_backup(void **state) {
    (void)state;
    m2_needs_a_clone(80, 20);
    backup_has_ended(1);
    wall_ahead_ms = 3000;
    rule_names_only_m3();
    time_passes(60000);
    assert_int_equal(operation(), OP_NONE);
    const Problem *problem = problem_of_kind(tells()->problems, tells()->problems_count, "clone");
    assert_non_null(strstr(problem->text, "until you confirm"));
    wall_ahead_ms = 0;
}

static void test_the_second_last_copy_goes_only_after_a_check_of_the_source(void **state) {
    (void)state;
    m2_needs_a_clone(80, 20);
    backup_has_ended(86400);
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

static void operator_asks_for_a_clone(uint64_t number, bool may_discard) {
    replicated.topology.jobs_count = 1;
    replicated.topology.jobs[0] =
        (Job){.kind = JOB_RECLONE, .number = number, .member = 2, .now = 2, .mark = 1, .may_discard = may_discard};
    snapshot_comes();
    time_passes(60000);
    proposals_are_applied();
}

static void reclone_runs_out_of_space(uint32_t protocol) {
    m2_needs_a_clone(10, 20);
    replicated.topology.protocol = protocol;
    rule_names_only_m3();
    operator_asks_for_a_clone(5, false);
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
    operator_asks_for_a_clone(6, protocol >= PROTOCOL_OF_CONSENT);
    assert_true(operation_begun()->discards_old);
}

static void test_a_reclone_removes_no_more_than_its_plan_has_said(void **state) {
    (void)state;
    reclone_runs_out_of_space(PROTOCOL_OF_CONSENT);
}

static void test_a_reclone_of_an_older_protocol_removes_no_more_either(void **state) {
    (void)state;
    reclone_runs_out_of_space(PROTOCOL_OF_GRANTS);
}

static void test_a_reclone_without_consent_waits_if_the_disk_has_filled_since_its_plan(void **state) {
    (void)state;
    m2_needs_a_clone(10, 20);
    replicated.topology.protocol = PROTOCOL_OF_CONSENT;
    rule_names_only_m3();
    operator_asks_for_a_clone(5, false);
    member_streams(3);
    disk_has(80, 20);
    time_passes(60000);
    assert_int_equal(operation(), OP_NONE);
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

static void test_a_standby_that_is_older_than_all_recorded_epochs_is_compared(void **state) {
    (void)state;
    member_starts(2);
    Topology *topology = &replicated.topology;
    const Epoch current = *topology_epoch(topology, topology->epoch);
    topology->epochs_count = EPOCHS_MAX;
    for (unsigned i = 0; i < EPOCHS_MAX; i++) {
        topology->epochs[i] = current;
        topology->epochs[i].epoch = topology->epoch = current.epoch + i;
        topology->epochs[i].timeline = 40 + i;
        topology->epochs[i].base.timeline = 39 + i;
    }
    topology->rules[0].epoch = topology->epoch;
    snapshot_comes();
    primary_is_heard();
    standby_detaches((Position){4, 5500});
    assert_int_equal(operation(), OP_VERIFY);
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
        cmocka_unit_test(test_a_reclone_of_an_older_protocol_removes_no_more_either),
        cmocka_unit_test(test_a_reclone_without_consent_waits_if_the_disk_has_filled_since_its_plan),
        cmocka_unit_test(test_the_only_standby_keeps_its_data_without_a_recent_backup),
        cmocka_unit_test(test_a_standby_that_is_older_than_all_recorded_epochs_is_compared),
        cmocka_unit_test(test_a_waiting_reclone_is_not_for_a_member_that_still_replays_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
