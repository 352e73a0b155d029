/* How jobs end, which of two goes first, and what the history keeps. */
#include "tests/unit/core_world.h"
#include "tests/unit/twice.h"

#include <stdio.h>
#include <string.h>

#include "model/jobs.h"

static void coordinator_of_0_4(void) {
    witness_coordinates();
    primary_is_heard();
    member_streams(2);
    member_streams(3);
    replicated.topology.protocol = PROTOCOL_OF_GRANTS;
    replicated.topology.settings.durability = DURABILITY_ASYNC; /* so that no change of the rule comes first */
    replicated.topology.rules[0].needed = replicated.topology.rules[0].standbys_count = 0;
    snapshot_comes();
}

static enum applied apply(Command command) {
    command.version = PROTOCOL_OF_GRANTS;
    command.wall_ms = core.wall_ms;
    return command_is_applied(&command);
}

static enum applied ask(Job job) {
    return apply((Command){.which_body = Command_change_job_tag, .body.change_job.job = job});
}

static void stops_streaming(uint32_t member) {
    says[member].streaming = false;
    says[member].server = SERVER_DOWN;
    member_is_heard(member);
}

static const JobEnd *last_end(void) {
    assert_true(core.history.job_ends_count > 0);
    return &core.history.job_ends[core.history.job_ends_count - 1];
}

static void test_each_way_to_end_has_its_result(void **state) {
    static const struct {
        JobKind kind;
        Command command;
        JobResult result;
    } rows[] = {
        {JOB_RECLONE,
         {.which_body = Command_change_job_tag, .reason = "is done", .body.change_job.result = JOB_RESULT_CANCELLED},
         JOB_RESULT_CANCELLED},
        {JOB_RECLONE, {.which_body = Command_change_job_tag, .reason = "reclone of m3 is done"}, JOB_RESULT_DONE},
        {JOB_RECLONE,
         {.which_body = Command_change_job_tag, .reason = "root cancelled: reclone of m3"},
         JOB_RESULT_CANCELLED},
        {JOB_RESTART,
         {.which_body = Command_change_job_tag, .reason = "restart of m3 was given up"},
         JOB_RESULT_FAILED},
        {JOB_RESTART, {.which_body = Command_change_job_tag, .reason = "other words"}, JOB_RESULT_UNKNOWN},
        {JOB_MAINTENANCE, {.which_body = Command_maintain_tag, .body.maintain = {3, true}}, JOB_RESULT_DONE},
        {JOB_RECLONE,
         {.which_body = Command_restore_tag, .body.restore = {.member = 2, .timeline = 9}},
         JOB_RESULT_DROPPED},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        coordinator_of_0_4();
        assert_int_equal(ask((Job){.kind = rows[i].kind, .member = 3}), APPLIED);
        Command command = rows[i].command;
        uint64_t number = core.topology.jobs[0].number;
        if (command.which_body == Command_change_job_tag)
            command.body.change_job.number = number;
        assert_int_equal(apply(command), APPLIED);
        assert_int_equal(last_end()->number, number);
        assert_int_equal(last_end()->result, rows[i].result);
    }
}

static void test_a_job_that_missed_its_time_expires(void **state) {
    (void)state;
    for (unsigned has_begun = 0; has_begun <= 1; has_begun++) {
        coordinator_of_0_4();
        stops_streaming(2);
        ask((Job){.kind = has_begun ? JOB_RESTART : JOB_SWITCHOVER, .member = 2, .at_ms = core.wall_ms + 1000});
        Job turn = core.topology.jobs[0];
        turn.now = 2;
        if (has_begun)
            apply(
                (Command){.which_body = Command_change_job_tag, .body.change_job = {turn.number, turn.step + 1, turn}});
        for (unsigned minute = 30; minute <= 31; minute++) {
            assert_int_equal(core.topology.jobs_count, 1);
            wall_ahead_ms = minute * UINT64_C(60000);
            time_passes(100);
            proposals_are_applied();
        }
        wall_ahead_ms = 0;
        assert_int_equal(core.topology.jobs_count, 0);
        assert_int_equal(last_end()->result, JOB_RESULT_EXPIRED);
    }
}

static bool reclone_has_begun(void) {
    for (unsigned i = 0; i < 70; i++) {
        time_passes(100);
        if (proposed(Command_change_job_tag) != NULL)
            proposals_are_applied();
        else
            proposals_are_lost(); /* the rule stays as it is */
    }
    const Job *last = &core.topology.jobs[core.topology.jobs_count - 1];
    return last->kind == JOB_RECLONE && last->now != 0;
}

static void test_no_job_blocks_the_repair_for_which_it_waits(void **state) {
    static const Job waiting[] = {{.kind = JOB_SWITCHOVER, .member = 2, .at_ms = 1}, {.kind = JOB_RESTART}};
    (void)state;
    for (unsigned i = 0; i < sizeof waiting / sizeof *waiting; i++) {
        coordinator_of_0_4();
        stops_streaming(2);
        assert_int_equal(ask(waiting[i]), APPLIED);
        assert_int_equal(ask((Job){.kind = JOB_RECLONE, .member = 2}), APPLIED);
        assert_true(reclone_has_begun());
    }
}

static void test_the_last_standby_that_streams_is_not_cloned(void **state) {
    (void)state;
    coordinator_of_0_4();
    stops_streaming(2);
    ask((Job){.kind = JOB_RECLONE, .member = 3});
    assert_false(reclone_has_begun());
}

static void test_the_loss_of_the_primary_begins_no_job(void **state) {
    (void)state;
    coordinator_of_0_4();
    stops_streaming(2);
    ask((Job){.kind = JOB_RECLONE, .member = 3});
    member_falls_silent(1);
    says[3].streaming = false;
    member_is_heard(3);
    assert_false(reclone_has_begun());
}

static void test_a_switchover_is_done_only_by_the_named_member(void **state) {
    (void)state;
    coordinator_of_0_4();
    apply((Command){.which_body = Command_maintain_tag, .body.maintain = {2, true}});
    ask((Job){.kind = JOB_SWITCHOVER, .member = 2, .at_ms = 1});
    time_passes(100);
    proposals_are_applied();
    assert_string_equal(last_end()->reason, "switchover to m2 was given up: it is in maintenance");

    ask((Job){.kind = JOB_SWITCHOVER, .member = 3, .at_ms = 1});
    proposals_are_lost();
    replicated.topology.jobs[0].now = 2; /* m2 has handed over in an earlier epoch, and m1 is the primary */
    replicated.topology.jobs[0].mark = 2;
    replicated.topology.index++;
    snapshot_comes();
    time_passes(1000);
    proposals_are_applied();
    assert_string_equal(last_end()->reason, "switchover to m3 was given up: another member has become primary");

    replicated.topology.jobs[replicated.topology.jobs_count++] =
        (Job){.kind = JOB_SWITCHOVER, .number = 90, .now = 1, .mark = 2};
    replicated.topology.index++;
    snapshot_comes();
    time_passes(1000);
    proposals_are_applied();
    assert_string_equal(last_end()->reason,
                        "switchover to the best standby was given up"); /* m1 is the primary again */
}

static void test_notes_do_not_push_out_a_failover(void **state) {
    (void)state;
    coordinator_of_0_4();
    epoch_is_sealed();
    for (unsigned i = 0; i < 3 * HISTORY_MAX; i++) {
        Command note = {.which_body = Command_note_tag, .body.note.member = 1};
        snprintf(note.reason, sizeof note.reason, "note %u", i);
        assert_int_equal(apply(note), APPLIED);
    }
    unsigned seals = 0;
    for (unsigned i = 0; i < core.history.entries_count; i++)
        seals += core.history.entries[i].kind == HISTORY_SEALED;
    assert_int_equal(seals, 1);
    assert_string_equal(core.history.entries[HISTORY_MAX - 1].reason, "note 191");
}

static void test_settings_are_recorded_whole_or_not_at_all(void **state) {
    (void)state;
    coordinator_of_0_4();
    Settings strict = {.durability = DURABILITY_STRICT};
    Command add = {.which_body = Command_change_document_tag, .body.change_document = {.draft = 7}}, record = add;
    record.body.change_document.step = DOCUMENT_RECORD;
    record.body.change_document.settings = settings_ask(&core.topology, &strict, true, false, false);
    apply(add);
    add.body.change_document.draft = 8; /* another user's */
    apply(add);
    assert_int_equal(apply(record), VOID_COMMAND);
    assert_int_equal(core.topology.settings.durability, DURABILITY_ASYNC);
    record.body.change_document.draft = 8;
    record.body.change_document.settings.former.lease_ms++; /* it has changed since */
    assert_int_equal(apply(record), VOID_COMMAND);
    assert_int_equal(core.topology.document_index, 0);
    record.body.change_document.settings.former.lease_ms--;
    assert_int_equal(apply(record), APPLIED);
    assert_int_equal(core.topology.settings.durability, DURABILITY_STRICT);
    assert_int_equal(core.topology.document_index, core.topology.index);
}

static void test_a_restart_is_not_done_without_a_silent_member(void **state) {
    (void)state;
    coordinator_of_0_4();
    member_falls_silent(3);
    time_passes(30000);
    proposals_are_applied();
    ask((Job){.kind = JOB_RESTART, .pending = true});
    time_passes(1000);
    proposals_are_applied();
    assert_int_equal(core.topology.jobs_count, 1);
    apply((Command){.which_body = Command_maintain_tag, .body.maintain = {3, true}});
    time_passes(1000);
    proposals_are_applied();
    assert_int_equal(last_end()->result, JOB_RESULT_FAILED);
}

static void test_a_restart_waits_for_a_member_to_check_its_settings(void **state) {
    (void)state;
    coordinator_of_0_4();
    says[3].restart_unchecked = true;
    says[3].started_ms = 1;
    member_is_heard(3);
    ask((Job){.kind = JOB_RESTART, .pending = true});
    time_passes(1000);
    proposals_are_applied();
    assert_true(core.topology.jobs_count == 1 && core.topology.jobs[0].now == 0);
    says[3].restart_unchecked = false;
    time_passes(1000);
    proposals_are_applied();
    assert_int_equal(last_end()->result, JOB_RESULT_DONE);
}

static void test_standbys_restart_again_after_the_primary_has_lowered_a_limit(void **state) {
    (void)state;
    coordinator_of_0_4();
    says[1].pending_restart = says[1].restart_lowers = true;
    says[1].started_ms = 1;
    member_is_heard(1);
    Job *job = &replicated.topology.jobs[replicated.topology.jobs_count++];
    *job = (Job){.kind = JOB_RESTART, .pending = true, .number = 90, .done = {(pb_byte_t)(1 << member_place(2))}};
    replicated.topology.index++;
    snapshot_comes();
    time_passes(100);
    proposals_are_applied();
    assert_true(core.topology.jobs[0].in_place);
    assert_false(job_is_done_by(&core.topology.jobs[0], 2));
}

static void test_a_restart_in_place_is_not_repeated_without_end(void **state) {
    (void)state;
    coordinator_of_0_4();
    says[1].pending_restart = says[1].restart_lowers = true;
    says[1].started_ms = says[3].started_ms = 1;
    member_is_heard(1);
    member_is_heard(3);
    Job *job = &replicated.topology.jobs[replicated.topology.jobs_count++];
    *job = (Job){.kind = JOB_RESTART, .pending = true, .number = 90, .in_place = true, .step = 5, .now = 3, .mark = 7};
    replicated.topology.index++;
    snapshot_comes();
    time_passes(100);
    proposals_are_applied();
    assert_int_equal(last_end()->result, JOB_RESULT_FAILED);
}

static enum applied replace_the_data(uint64_t job) {
    Restore restore = {.member = 2, .timeline = core.topology.timeline_offset + 60, .job = job};
    return apply((Command){.which_body = Command_restore_tag, .body.restore = restore});
}

static enum applied cancel(uint64_t job) {
    ChangeJob change = {.number = job, .result = JOB_RESULT_CANCELLED};
    return apply((Command){.which_body = Command_change_job_tag, .body.change_job = change});
}

static void test_a_restore_runs_beside_other_jobs(void **state) {
    (void)state;
    coordinator_of_0_4();
    assert_int_equal(ask((Job){.kind = JOB_RESTORE, .member = 2}), APPLIED);
    assert_int_equal(ask((Job){.kind = JOB_RESTORE, .member = 3}), VOID_COMMAND);
    assert_int_equal(ask((Job){.kind = JOB_RESTART, .member = 3}), APPLIED);
    assert_int_equal(ask((Job){.kind = JOB_SWITCHOVER, .at_ms = UINT64_MAX / 2}), APPLIED);
    assert_int_equal(ask((Job){.kind = JOB_RECLONE, .member = 3}), VOID_COMMAND);
    assert_int_equal(ask((Job){.kind = JOB_RESTORE, .member = 2}), APPLIED); /* its first process has ended */
    assert_int_equal(core.topology.jobs_count, 3);
}

static void test_a_restore_is_either_cancelled_or_replaces_the_data(void **state) {
    (void)state;
    coordinator_of_0_4();
    ask((Job){.kind = JOB_RESTORE, .member = 2});
    uint64_t job = core.topology.index;
    assert_int_equal(cancel(job), APPLIED);
    assert_int_equal(replace_the_data(job), VOID_COMMAND);

    ask((Job){.kind = JOB_RESTORE, .member = 2});
    job = core.topology.index;
    assert_int_equal(replace_the_data(job), APPLIED);
    assert_int_equal(cancel(job), VOID_COMMAND);
    assert_non_null(topology_job(&core.topology, job));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_way_to_end_has_its_result),
        cmocka_unit_test(test_a_job_that_missed_its_time_expires),
        cmocka_unit_test(test_no_job_blocks_the_repair_for_which_it_waits),
        cmocka_unit_test(test_the_last_standby_that_streams_is_not_cloned),
        cmocka_unit_test(test_the_loss_of_the_primary_begins_no_job),
        cmocka_unit_test(test_a_switchover_is_done_only_by_the_named_member),
        cmocka_unit_test(test_a_restart_is_not_done_without_a_silent_member),
        cmocka_unit_test(test_a_restart_waits_for_a_member_to_check_its_settings),
        cmocka_unit_test(test_standbys_restart_again_after_the_primary_has_lowered_a_limit),
        cmocka_unit_test(test_a_restart_in_place_is_not_repeated_without_end),
        cmocka_unit_test(test_a_restore_runs_beside_other_jobs),
        cmocka_unit_test(test_a_restore_is_either_cancelled_or_replaces_the_data),
        cmocka_unit_test(test_notes_do_not_push_out_a_failover),
        cmocka_unit_test(test_settings_are_recorded_whole_or_not_at_all),
    };
    return run_twice(tests);
}
