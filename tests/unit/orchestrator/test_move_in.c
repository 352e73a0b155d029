/* A cluster follows a source, and takes over from it (orchestrator/follow/). */
#include <string.h>

#include "orchestrator/follow/follower.h"
#include "tests/unit/core_world.h"

#define REQUEST 40
#define END     9000

static void cluster_follows(SourceStep step) {
    Topology *topology = &replicated.topology;
    topology->epoch = topology->generation = topology->timeline_offset = 0;
    topology->primary = (DataId){0};
    topology->open = false;
    topology->rules_count = topology->epochs_count = 0;
    topology->protocol = PROTOCOL_OF_GRANTS;
    topology->follows = true;
    replicated.history.source = (Source){.conninfo = "host='db1'",
                                         .password = "secret",
                                         .hosts = "db1:5432",
                                         .slot_prefix = "move_1_",
                                         .system_identifier = 77,
                                         .step = step,
                                         .number = REQUEST};
}

/* ---- the coordinator ---- */

/* m1, m2 and m3 have detached at the source's last record, and have found its host stopped. */
static void members_report(void) {
    witness_coordinates();
    proposals_are_lost();
    cluster_follows(SOURCE_LEFT);
    for (uint32_t id = 1; id <= 3; id++)
        says[id] = (Observation){.member = id,
                                 .synced = true,
                                 .applied_index = 1000,
                                 .data = DATA_COMPLETE,
                                 .data_id = 1,
                                 .system_identifier = 77,
                                 .server = SERVER_STANDBY,
                                 .position = {5, END},
                                 .bootstrap_ready = true,
                                 .source = {.number = REQUEST, .state = SOURCE_STOPPED, .ends_cleanly = true}};
}

static void reports_arrive(void) {
    snapshot_comes();
    for (uint32_t id = 1; id <= 3; id++)
        member_is_heard(id);
    time_passes(1000);
}

static void test_the_evidence_for_a_takeover(void **state) {
    static const struct {
        const char *refusal; /* NULL: m1 takes over */
        SourceState state;
        bool crashed, was_shut_out, is_off;
        uint32_t m3_saw_timeline, to;
        uint64_t m2_lsn;
    } rows[] = {
        {NULL, SOURCE_STOPPED},
        {"may still take writes", SOURCE_UNREACHABLE},
        {"still runs", SOURCE_RUNS},
        {"still runs", SOURCE_RUNS, .is_off = true},
        {"does not end with a clean shutdown", SOURCE_STOPPED, .crashed = true},
        {"did not admit m1", SOURCE_STOPPED, .was_shut_out = true},
        {"had WAL that m1 lacks", SOURCE_STOPPED, .m3_saw_timeline = 6},
        {"m2 lacks WAL that m1 has", SOURCE_STOPPED, .m2_lsn = END - 8, .to = 2, .is_off = true},
        {NULL, SOURCE_UNREACHABLE, .crashed = true, .is_off = true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        members_report();
        replicated.history.source.is_off = rows[i].is_off;
        replicated.history.source.to = rows[i].to;
        says[1].source.state = rows[i].state;
        says[1].source.ends_cleanly = !rows[i].crashed;
        says[1].source.was_shut_out = rows[i].was_shut_out;
        says[2].position.lsn = rows[i].m2_lsn != 0 ? rows[i].m2_lsn : END;
        says[3].source.newest = (Position){rows[i].m3_saw_timeline, 100};
        reports_arrive();
        proposals_are_applied();
        assert_int_equal(core.topology.primary.member, rows[i].refusal == NULL);
        assert_int_equal(core.history.source.step, SOURCE_FOLLOWED);
        assert_non_null(strstr(core.history.source.reason, rows[i].refusal != NULL ? rows[i].refusal : ""));
    }
}

static void test_the_highest_position_gets_the_first_epoch(void **state) {
    (void)state;
    members_report();
    says[1].position.lsn = END - 8;
    reports_arrive();
    proposals_are_applied();
    assert_int_equal(core.topology.primary.member, 2);
    assert_int_equal(core.topology.epochs[0].timeline, 6);
    assert_int_equal(core.topology.rules[0].needed, 1);
    assert_int_equal(core.topology.rules[0].standbys_count, 1);
    assert_int_equal(core.topology.rules[0].standbys[0].member, 3);
    assert_false(core.topology.follows);
    assert_string_equal(core.history.source.password, "");
}

static void test_a_report_for_an_earlier_request_does_not_count(void **state) {
    (void)state;
    members_report();
    says[3].source.number = REQUEST - 1;
    reports_arrive();
    assert_null(proposed(Command_assign_tag));
    time_passes(90000);
    proposals_are_applied();
    assert_non_null(strstr(core.history.source.reason, "m3 has not reported"));
}

static void test_a_late_assignment_is_void_after_the_request_has_changed(void **state) {
    static Command late, change;
    (void)state;
    members_report();
    reports_arrive();
    late = *proposed(Command_assign_tag);
    change = (Command){.version = PROTOCOL_OF_GRANTS, .which_body = Command_change_source_tag};
    change.body.change_source = core.history.source;
    assert_int_equal(command_is_applied(&change), APPLIED);
    assert_int_equal(command_is_applied(&change), VOID_COMMAND);
    assert_int_equal(command_is_applied(&late), VOID_COMMAND);
}

static void expect_refusal(const char *words) {
    proposals_are_applied();
    assert_int_equal(core.topology.epoch, 0);
    assert_int_equal(core.history.source.step, SOURCE_FOLLOWED);
    assert_non_null(strstr(core.history.source.reason, words));
}

/* The silent member can have the only copy of the source's last commits. */
static void test_no_takeover_without_a_silent_member(void **state) {
    (void)state;
    members_report();
    snapshot_comes();
    member_is_heard(1);
    member_is_heard(2);
    time_passes(90000);
    expect_refusal("m3 does not answer");
}

static void test_no_takeover_by_a_member_without_a_copy(void **state) {
    (void)state;
    members_report();
    replicated.history.source.to = 3;
    says[3] = (Observation){.applied_index = 1000, .data = DATA_EMPTY};
    reports_arrive();
    expect_refusal("no member of that name has a copy");
}

static void test_no_takeover_after_a_member_has_shown_later_commands(void **state) {
    (void)state;
    members_report();
    snapshot_comes();
    m1_shows(LATER_AHEAD);
    reports_arrive();
    expect_refusal("m1");
}

/* ---- a member ---- */

static void test_a_member_checks_the_source_only_after_it_has_detached(void **state) {
    (void)state;
    member_starts(2);
    cluster_follows(SOURCE_FOLLOWED);
    snapshot_comes();
    facts.server = SERVER_STANDBY;
    pgctl_looks();
    assert_int_equal(operation(), OP_FOLLOW);
    assert_string_equal(operation_begun()->upstream.slot, "move_1_m2");
    operation_is_done();
    cluster_follows(SOURCE_LEFT);
    snapshot_comes();
    assert_int_equal(operation(), OP_DETACH);
    assert_false(follower_may_look(&core));
    standby_detaches((Position){5, END});
    assert_true(follower_may_look(&core));
}

static void test_a_copy_never_recovers_alone(void **state) {
    (void)state;
    member_starts(2);
    cluster_follows(SOURCE_FOLLOWED);
    snapshot_comes();
    server_is_down();
    assert_int_equal(operation(), OP_START);
    assert_false(operation_begun()->may_recover);
}

static void test_a_copy_that_ran_by_hand_takes_no_part(void **state) {
    (void)state;
    member_starts(2);
    cluster_follows(SOURCE_LEFT);
    snapshot_comes();
    facts.doubted = true;
    server_is_down();
    assert_int_equal(operation(), OP_NONE);
    assert_string_equal(tells()->problems[0].kind, "source_data");
}

static void test_an_observer_gets_no_delay_before_the_takeover(void **state) {
    (void)state;
    struct event set = {.request = {.kind = REQUEST_KIND_SET_MEMBER, .member = {.name = "m3", .delay_s = 60}}};
    member_starts(2);
    cluster_follows(SOURCE_FOLLOWED);
    snapshot_comes();
    core.topology.members[2].observer = true;
    assert_null(follower_refusal(&core, &set));
    set.request.has_delay = true;
    assert_non_null(follower_refusal(&core, &set));
}

static void test_a_restarted_member_is_awaited_until_it_knows_its_data(void **state) {
    (void)state;
    members_report();
    says[3] = (Observation){.member = 3, .synced = true, .applied_index = 1000};
    reports_arrive();
    assert_null(proposed(Command_assign_tag));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_evidence_for_a_takeover),
        cmocka_unit_test(test_the_highest_position_gets_the_first_epoch),
        cmocka_unit_test(test_a_report_for_an_earlier_request_does_not_count),
        cmocka_unit_test(test_a_late_assignment_is_void_after_the_request_has_changed),
        cmocka_unit_test(test_no_takeover_without_a_silent_member),
        cmocka_unit_test(test_no_takeover_by_a_member_without_a_copy),
        cmocka_unit_test(test_no_takeover_after_a_member_has_shown_later_commands),
        cmocka_unit_test(test_a_member_checks_the_source_only_after_it_has_detached),
        cmocka_unit_test(test_a_copy_never_recovers_alone),
        cmocka_unit_test(test_a_copy_that_ran_by_hand_takes_no_part),
        cmocka_unit_test(test_an_observer_gets_no_delay_before_the_takeover),
        cmocka_unit_test(test_a_restarted_member_is_awaited_until_it_knows_its_data),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
