/* m1, m2, m3 and the witness m4 are at east, which has the primary. m5 and m6 are at west. */
#include <stdio.h>
#include <string.h>

#include "model/move.h"
#include "model/sites/placement.h"
#include "orchestrator/state/rule.h"
#include "tests/unit/core_world.h"

static const Position END = {4, 6000}, LATER = {4, 7000};

static Member *recorded(uint32_t id) { return &replicated.topology.members[id - 1]; }

static void state_changes(void) {
    replicated.topology.index++;
    snapshot_comes();
}

static void west_joins(void) {
    Topology *topology = &replicated.topology;
    topology->protocol = PROTOCOL_OF_GRANTS;
    strcpy(topology->site, "east");
    for (uint32_t id = topology->members_count + 1; id <= 6; id++) {
        *recorded(id) = *recorded(3);
        recorded(id)->id = id;
        recorded(id)->raft_id = 100 + id;
        recorded(id)->start_id = 30 + id;
        recorded(id)->ticket = 40 + id;
        snprintf(recorded(id)->name, sizeof recorded(id)->name, "m%u", id);
    }
    topology->newest_member = topology->members_count = 6;
    for (uint32_t id = 1; id <= 6; id++)
        strcpy(recorded(id)->site, id <= 4 ? "east" : "west");
    state_changes();
}

static void all_stream(void) {
    witness_coordinates();
    west_joins();
    primary_is_heard();
    for (uint32_t id = 2; id <= 6; id += id == 3 ? 2 : 1)
        member_streams(id);
    for (uint32_t id = 1; id <= 6; id += id == 3 ? 2 : 1) {
        says[id].synced = true;
        member_is_heard(id);
    }
    proposals_are_lost();
}

/* What the coordinator proposes now; NULL if it proposes no such command. */
static const Command *next(pb_size_t body) {
    proposals_are_lost();
    time_passes(100);
    return proposed(body);
}

static uint32_t chosen(void) {
    const Command *command = next(Command_assign_tag);
    return command != NULL ? command->body.assign.primary.member : 0;
}

static const char *text_of(const Rule *rule) {
    static char text[RULE_TEXT_MAX];
    rule_text(&core.topology, rule, text, sizeof text);
    return text;
}

static enum applied switchover_is_applied(uint32_t to, const char *site) {
    Command command = {.version = PROTOCOL_OF_GRANTS, .epoch = 3, .which_body = Command_set_intent_tag};
    Intent *intent = &command.body.set_intent.intent;
    *intent = (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = to, .epoch = 3};
    strcpy(intent->site, site);
    return command_is_applied(&command);
}

static void east_answers(Position position) {
    member_falls_silent(1);
    member_answers(2, position);
    member_answers(3, position);
    time_passes(2100); /* for the coordinator's own grant */
}

/* The old primary has stopped, and the voters have got their grants back. */
static void switchover_is_sealed(uint32_t to, const char *site) {
    all_stream();
    assert_int_equal(switchover_is_applied(to, site), APPLIED);
    epoch_is_sealed();
    says[1] = (Observation){.relinquished_epoch = 3, .released_seal = core.topology.seal_index};
    member_is_heard(1);
    member_answers(2, END);
    member_answers(3, END);
}

static void move_is_assigned(void) {
    switchover_is_sealed(5, "west");
    member_answers(5, END);
    member_answers(6, END);
    assert_int_equal(chosen(), 5);
    proposals_are_applied();
}

/* ---- without an operator ---- */

static void test_remote_members_get_no_vote_and_confirm_nothing(void **state) {
    (void)state;
    all_stream();
    time_passes(10000);
    assert_null(next(Command_rule_begin_tag));
    for (uint32_t id = 2; id <= 3; id++) {
        says[id].streaming = false;
        member_is_heard(id);
    }
    time_passes(1000);
    const Rule *rule = &next(Command_rule_begin_tag)->body.rule_begin.rule;
    assert_string_equal(text_of(rule), "none");
    assert_int_equal(rule->voters_count, 4);
}

static void test_a_failover_ignores_the_other_site(void **state) {
    (void)state;
    all_stream();
    epoch_is_sealed();
    member_answers(5, LATER);
    east_answers(END);
    assert_int_equal(chosen(), 2);
    assert_string_equal(text_of(&proposed(Command_assign_tag)->body.assign.rule), "ANY 1 (m3)");
}

static void test_with_async_a_remote_member_supplies_wal(void **state) {
    (void)state;
    all_stream();
    replicated.topology.settings.durability = DURABILITY_ASYNC;
    replicated.topology.rules[0].needed = replicated.topology.rules[0].standbys_count = 0;
    state_changes();
    epoch_is_sealed();
    member_answers(5, LATER);
    east_answers(END);
    assert_int_equal(chosen(), 0);
    assert_non_null(strstr(core.coordinator.why, "m2 is fetching missing WAL from m5"));
    east_answers(LATER);
    assert_int_equal(chosen(), 2);
}

static void test_a_full_disk_does_not_leave_the_site(void **state) {
    (void)state;
    all_stream();
    for (uint32_t id = 1; id <= 6; id += id == 3 ? 2 : 1) {
        says[id].room = id == 1 ? ROOM_NONE : id <= 3 ? ROOM_LITTLE : ROOM_ENOUGH;
        member_is_heard(id);
    }
    time_passes(5000);
    assert_null(next(Command_set_intent_tag));
    assert_non_null(strstr(core.coordinator.why, "no standby with free space"));
}

static void test_only_an_intent_that_names_the_site_leaves_it(void **state) {
    (void)state;
    all_stream();
    assert_int_equal(switchover_is_applied(5, ""), VOID_COMMAND);
    assert_int_equal(switchover_is_applied(2, "west"), VOID_COMMAND);
    assert_int_equal(switchover_is_applied(5, "west"), APPLIED);
}

static const ChangeJob *job_is_due(Job job) {
    job.number = 40;
    replicated.topology.jobs[0] = job;
    replicated.topology.jobs_count = 1;
    state_changes();
    return &next(Command_change_job_tag)->body.change_job;
}

static void test_a_scheduled_switchover_moves_only_if_it_was_meant_to(void **state) {
    (void)state;
    all_stream();
    assert_int_equal(job_is_due((Job){.kind = JOB_SWITCHOVER, .member = 5})->result, JOB_RESULT_FAILED);
    assert_int_equal(job_is_due((Job){.kind = JOB_SWITCHOVER, .site = "east"})->result, JOB_RESULT_DONE);
    const Intent *intent = &job_is_due((Job){.kind = JOB_SWITCHOVER, .site = "west"})->intent;
    assert_int_equal(intent->to, 5);
    assert_string_equal(intent->site, "west");
}

static void test_a_restart_passes_a_member_that_is_cut_off_in_its_turn(void **state) {
    (void)state;
    all_stream();
    member_falls_silent(5);
    time_passes(4000);
    const ChangeJob *change = job_is_due((Job){.kind = JOB_RESTART, .member = 5, .now = 5, .mark = 1});
    assert_int_equal(change->result, JOB_RESULT_FAILED);
    assert_non_null(strstr(proposed(Command_change_job_tag)->reason, "down or cut off: m5"));
}

/* The only standby at the primary's site never restarts by itself. */
static void test_a_remote_standby_restarts_without_waiting_for_the_other_site(void **state) {
    (void)state;
    member_starts(3);
    replicated.topology.protocol = PROTOCOL_OF_GRANTS;
    strcpy(recorded(3)->site, "west");
    replicated.topology.rules[0].standbys_count = replicated.topology.rules[0].voters_count = 1;
    state_changes();
    primary_is_heard();
    member_streams(2);
    says[2].must_restart = true;
    member_is_heard(2);
    strcpy(facts.lacks, "max_connections");
    standby_streams();
    time_passes(1500);
    assert_int_equal(operation(), OP_STOP);
}

/* ---- a switchover ---- */

static void test_the_named_member_is_awaited(void **state) {
    (void)state;
    for (unsigned comes = 0; comes < 2; comes++) {
        switchover_is_sealed(3, "");
        member_answers(1, END);
        says[3].prepared_seal = 0;
        member_is_heard(3);
        assert_int_equal(chosen(), 0);
        if (comes)
            member_answers(3, END);
        else
            time_passes(1000);
        assert_int_equal(chosen(), comes ? 3 : 1);
    }
}

static void test_a_move_waits_for_all_wal_and_for_a_standby(void **state) {
    (void)state;
    switchover_is_sealed(5, "west");
    assert_int_equal(chosen(), 0);
    member_answers(5, (Position){4, 5900});
    assert_int_equal(chosen(), 0);
    member_answers(5, END);
    assert_int_equal(chosen(), 0);
    member_answers(6, END);
    assert_int_equal(chosen(), 5);
    const Rule *rule = &proposed(Command_assign_tag)->body.assign.rule;
    assert_string_equal(text_of(rule), "ANY 1 (m6)");
    assert_true(rule_names_voter(rule, 101) && !rule_names_voter(rule, 105));
}

static void test_a_move_waits_for_a_slow_primary_without_standbys(void **state) {
    (void)state;
    for (unsigned has_more = 0; has_more < 2; has_more++) {
        switchover_is_sealed(5, "west");
        replicated.topology.rules[0].needed = replicated.topology.rules[0].standbys_count = 0;
        state_changes();
        member_answers(5, END);
        member_answers(6, END);
        time_passes(6000);
        assert_int_equal(chosen(), 0);
        member_answers(1, has_more ? LATER : END);
        assert_int_equal(chosen(), has_more ? 1 : 5);
    }
}

static void test_a_move_without_its_target_ends_at_the_old_site(void **state) {
    (void)state;
    for (unsigned is_silent = 0; is_silent < 2; is_silent++) {
        switchover_is_sealed(5, "west");
        member_answers(6, END);
        if (is_silent)
            member_falls_silent(5);
        time_passes(is_silent ? 1100 : 5000);
        assert_int_equal(chosen(), 2);
    }
}

static void test_the_old_site_takes_over_without_the_link_until_the_epoch_is_open(void **state) {
    (void)state;
    struct rule_setting setting;
    move_is_assigned();
    rule_setting(&core.topology, rule_newest(&core.topology), &setting);
    assert_int_equal(setting.names_count, 1);
    assert_string_equal(setting.names[0], NOBODY_NAME);
    member_falls_silent(5);
    member_falls_silent(6);
    epoch_is_sealed();
    east_answers(END);
    assert_int_equal(chosen(), 2);
    assert_string_equal(core.topology.site, "east");
}

/* The failed target has more WAL, but no further acknowledged commit. So east takes over without that WAL, unless the
 * old primary was reverted. */
static void test_an_old_primary_without_standbys_needs_no_wal_of_a_failed_move(void **state) {
    (void)state;
    for (unsigned went_back = 0; went_back < 2; went_back++) {
        move_is_assigned();
        replicated.topology.rules[0].needed = replicated.topology.rules[0].standbys_count = 0;
        state_changes();
        epoch_is_sealed();
        for (uint32_t id = 5; id <= 6; id++) {
            member_answers(id, (Position){5, 9000});
            says[id].oldest_lsn = 8000;
            member_is_heard(id);
        }
        member_answers(1, went_back ? (Position){4, 5000} : END);
        member_answers(2, END);
        member_answers(3, END);
        time_passes(2100);
        assert_int_equal(chosen() != 0, !went_back);
    }
}

static void test_the_votes_follow_the_open_primary(void **state) {
    (void)state;
    move_is_assigned();
    says[5] = (Observation){.synced = true,
                            .data = DATA_COMPLETE,
                            .data_id = 1,
                            .server = SERVER_PRIMARY,
                            .running_epoch = 4,
                            .durable = true,
                            .rule_in_force = core.topology.generation};
    member_is_heard(5);
    says[6].synced = true;
    member_is_heard(6);
    assert_non_null(next(Command_open_tag));
    proposals_are_applied();
    assert_string_equal(core.topology.site, "west");
    const Rule *rule = &next(Command_rule_begin_tag)->body.rule_begin.rule;
    assert_false(rule->waits);
    assert_int_equal(rule->voters_count, 1);
    assert_true(rule_names_voter(rule, 105));

    member_falls_silent(5);
    member_falls_silent(6);
    epoch_is_sealed();
    east_answers(END);
    assert_int_equal(chosen(), 0);
}

static void test_a_voter_keeps_the_renewal_of_the_target(void **state) {
    (void)state;
    Message renewal = {.which_body = Message_renew_tag, .body.renew = {.epoch = 4, .sent_at = 7, .duration_ms = 2000}};
    for (uint32_t assigned = 2; assigned <= 5; assigned += 3) {
        switchover_is_sealed(5, "west");
        message_comes(5, &renewal);
        assert_null(sent(Message_grant_tag));
        epoch_is_assigned(assigned);
        assert_int_equal(sent(Message_grant_tag) != NULL, assigned == 5);
    }
}

static void primary_is_to_move(void) {
    member_starts(1);
    west_joins();
    primary_serves();
    member_streams(2);
    member_streams(5);
    proposals_are_applied();
    assert_int_equal(switchover_is_applied(5, "west"), APPLIED);
    assert_int_equal(operation(), OP_CHECKPOINT);
}

static void test_the_primary_continues_if_the_link_fails_before_its_stop(void **state) {
    (void)state;
    primary_is_to_move();
    member_falls_silent(5);
    time_passes(1100);
    operation_is_done();
    time_passes(1500);
    assert_int_equal(operation(), OP_NONE);
    assert_non_null(proposed(Command_end_intent_tag));
}

static void test_the_primary_stops_when_the_target_lacks_little(void **state) {
    (void)state;
    primary_is_to_move();
    says[5].attached_epoch = 0; /* so that no relay is awaited */
    member_is_heard(5);
    facts.position.lsn = 4 << 20;
    facts.senders[0] = (Sender){.name = "m5_1_3", .state = "streaming", .flush_lsn = 6000};
    facts.senders_count = 1;
    pgctl_looks();
    operation_is_done();
    time_passes(500);
    assert_int_equal(operation(), OP_NONE);
    facts.senders[0].flush_lsn = facts.position.lsn;
    time_passes(300);
    assert_int_equal(operation(), OP_STOP);
    assert_true(operation_begun()->moves);
}

static void test_a_fetch_from_another_site_gets_more_time(void **state) {
    (void)state;
    member_starts(2);
    west_joins();
    replicated.topology.rules[0].needed = replicated.topology.rules[0].standbys_count = 0;
    state_changes();
    epoch_is_sealed();
    member_answers(5, LATER);
    standby_detaches(END);
    assert_int_equal(operation(), OP_FETCH);
    operation_is_done();
    time_passes(3000);
    assert_int_equal(operation(), OP_NONE);
    time_passes(2100);
    assert_int_equal(operation(), OP_DETACH);
}

/* ---- the site of a member ---- */

/* Returns the refusal, or "". */
static const char *site_is_set(uint32_t id, const char *site, bool whole_site) {
    static struct error error;
    SetMember set = {.member = id, .whole_site = whole_site};
    strcpy(set.site, site);
    return placement_change(&replicated.topology, recorded(id), &set, &error) == OK ? "" : error.text;
}

static void test_a_site_keeps_its_failover(void **state) {
    (void)state;
    all_stream();
    assert_non_null(strstr(site_is_set(1, "west", false), "is the primary"));
    recorded(2)->priority = 0;
    assert_non_null(strstr(site_is_set(3, "west", false), "no standby that can take over"));
    assert_string_equal(site_is_set(2, "west", false), "");
    assert_non_null(strstr(site_is_set(4, "west", false), "too few voters"));
    assert_string_equal(site_is_set(5, "east", false), "");
    assert_non_null(strstr(site_is_set(1, "west", true), "already exists"));
    assert_string_equal(site_is_set(3, "north", true), "");
    assert_string_equal(replicated.topology.site, "north");
    assert_true(member_is_at(recorded(1), "north") && member_is_at(recorded(6), "west"));
    replicated.topology.open = false;
    assert_non_null(strstr(site_is_set(6, "north", false), "during a change of primary"));
}

static void test_the_last_member_with_data_stays_at_the_site_of_the_primary(void **state) {
    (void)state;
    all_stream();
    epoch_is_sealed();
    for (uint32_t id = 1; id <= 3; id++) {
        Command command = {.which_body = Command_leave_tag, .body.leave = {.member = id, .leaves = true}};
        assert_int_equal(command_is_applied(&command), id < 3 ? APPLIED : VOID_COMMAND);
    }
}

static void test_a_move_needs_a_successor_and_with_strict_a_standby(void **state) {
    (void)state;
    struct error error;
    all_stream();
    replicated.topology.settings.durability = DURABILITY_STRICT;
    assert_int_equal(move_check(&replicated.topology, "west", NULL, &error), OK);
    recorded(6)->witness = true;
    assert_int_equal(move_check(&replicated.topology, "", recorded(5), &error), FAILED);
    replicated.topology.settings.durability = DURABILITY_QUORUM;
    recorded(5)->observer = true;
    assert_int_equal(move_check(&replicated.topology, "west", NULL, &error), FAILED);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_remote_members_get_no_vote_and_confirm_nothing),
        cmocka_unit_test(test_a_failover_ignores_the_other_site),
        cmocka_unit_test(test_with_async_a_remote_member_supplies_wal),
        cmocka_unit_test(test_a_full_disk_does_not_leave_the_site),
        cmocka_unit_test(test_only_an_intent_that_names_the_site_leaves_it),
        cmocka_unit_test(test_a_scheduled_switchover_moves_only_if_it_was_meant_to),
        cmocka_unit_test(test_a_restart_passes_a_member_that_is_cut_off_in_its_turn),
        cmocka_unit_test(test_a_remote_standby_restarts_without_waiting_for_the_other_site),
        cmocka_unit_test(test_the_named_member_is_awaited),
        cmocka_unit_test(test_a_move_waits_for_all_wal_and_for_a_standby),
        cmocka_unit_test(test_a_move_waits_for_a_slow_primary_without_standbys),
        cmocka_unit_test(test_a_move_without_its_target_ends_at_the_old_site),
        cmocka_unit_test(test_the_old_site_takes_over_without_the_link_until_the_epoch_is_open),
        cmocka_unit_test(test_an_old_primary_without_standbys_needs_no_wal_of_a_failed_move),
        cmocka_unit_test(test_the_votes_follow_the_open_primary),
        cmocka_unit_test(test_a_voter_keeps_the_renewal_of_the_target),
        cmocka_unit_test(test_the_primary_continues_if_the_link_fails_before_its_stop),
        cmocka_unit_test(test_the_primary_stops_when_the_target_lacks_little),
        cmocka_unit_test(test_a_fetch_from_another_site_gets_more_time),
        cmocka_unit_test(test_a_site_keeps_its_failover),
        cmocka_unit_test(test_the_last_member_with_data_stays_at_the_site_of_the_primary),
        cmocka_unit_test(test_a_move_needs_a_successor_and_with_strict_a_standby),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
