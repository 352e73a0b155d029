/* The rules of the gate about hosts that have gone back in time. test_failover.c, test_founding.c and test_move_in.c
 * have the other rules. */
#include <string.h>

#include "orchestrator/gate.h"
#include "tests/unit/core_world.h"

#define OBSERVER 5

static void test_wal_that_the_last_primary_lacks(void **state) {
    static const struct {
        const char *what;
        uint64_t m1_lsn, m2_lsn;     /* 0 = it does not answer; m3 answers with 6000 */
        uint64_t replayed, received; /* by the observer */
        bool is_doubted, is_chosen;
        const char *words;
    } rows[] = {
        {"an ordinary failover", 0, 6000, 7000, .is_chosen = true, .words = "has every acknowledged commit"},
        {"all voters went back", 6000, 6000, 7000, .words = "m1 went back in time, and m5 has WAL that m2 lacks"},
        {"the observer has only received it", 6000, 6000, 5500, 7000, .words = "m1 went back in time"},
        {"it has half a record more", 6000, 6000, 6000, 8192, .is_chosen = true, .words = "has every"},
        {"its WAL is doubted", 6000, 6000, 7000, .is_doubted = true, .is_chosen = true, .words = "has every"},
        {"a standby has as much", 6000, 7000, 7000, .is_chosen = true, .words = "m2 has the most WAL that a member"},
        {"the other standby is needed", 5500, 0, 5500, .words = "no member that answers has every"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        observers_join();
        epoch_is_sealed();
        proposals_are_lost();
        says[OBSERVER] = (Observation){.data = DATA_COMPLETE,
                                       .server = SERVER_STANDBY,
                                       .data_id = 1,
                                       .position = {4, rows[i].replayed},
                                       .receive_lsn = rows[i].received,
                                       .doubted = rows[i].is_doubted};
        member_is_heard(OBSERVER);
        if (rows[i].m1_lsn != 0)
            member_answers(1, (Position){4, rows[i].m1_lsn});
        if (rows[i].m2_lsn != 0)
            member_answers(2, (Position){4, rows[i].m2_lsn});
        member_answers(3, (Position){4, 6000});
        time_passes(100);
        if (proposed(Command_disown_tag) != NULL)
            proposals_are_applied();
        member_falls_silent(OBSERVER);
        time_passes(5000);
        const Command *assign = proposed(Command_assign_tag);
        const char *words = assign != NULL ? assign->reason : core.coordinator.why;
        if ((assign != NULL) != rows[i].is_chosen || strstr(words, rows[i].words) == NULL)
            fail_msg("%s: %s", rows[i].what, words);
    }
}

static void test_a_member_that_has_shown_later_commands(void **state) {
    static const struct {
        enum later_history before_seal, after_seal;
        bool is_loss_unknown;
    } rows[] = {
        {.after_seal = LATER_AHEAD},
        {.after_seal = LATER_DIVERGED, .is_loss_unknown = true},
        {.before_seal = LATER_DIVERGED, .after_seal = LATER_AHEAD},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        m1_shows(rows[i].before_seal);
        m1_shows(rows[i].after_seal);
        epoch_is_sealed();
        proposals_are_lost();
        member_answers(2, (Position){4, 6000});
        member_answers(3, (Position){4, 6000});
        time_passes(5000);
        assert_null(proposed(Command_assign_tag));
        m1_shows(LATER_NONE);
        time_passes(100);
        const Command *assign = proposed(Command_assign_tag);
        assert_non_null(assign);
        assert_int_equal(assign->body.assign.loss_unknown, rows[i].is_loss_unknown);
        assert_int_equal(assign->body.assign.has_every_commit, !rows[i].is_loss_unknown);
    }
}

static void test_a_resumed_primary_stops_and_disowns_its_data(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    says[2] = (Observation){.heard_epoch = 3, .heard_lsn = facts.position.lsn};
    member_is_heard(2);
    assert_int_not_equal(operation(), OP_KILL);
    says[2].heard_lsn += 8;
    member_is_heard(2);
    assert_int_equal(operation(), OP_KILL);
    assert_non_null(proposed(Command_disown_tag));
}

/* m1 may be cut off, and write until its lease ends. */
static void test_a_restoring_standby_cannot_return_the_lease_of_the_primary(void **state) {
    Command restore = {.version = 2, .which_body = Command_restore_tag, .body.restore = {.member = 3, .timeline = 50}};
    (void)state;
    member_starts(2);
    replicated.topology.protocol = 2;
    snapshot_comes();
    assert_int_equal(command_is_applied(&restore), APPLIED);
    says[3] = (Observation){.relinquished_epoch = core.topology.epoch};
    member_is_heard(3);
    assert_int_equal(tells()->released_seal, 0);
    time_passes(core.topology.settings.lease_ms + 1);
    assert_int_equal(tells()->released_seal, core.topology.seal_index);
}

static void test_a_standby_that_writes_by_hand_does_not_stop_the_primary(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    says[2] = (Observation){.running_epoch = 3, .position = {4, facts.position.lsn + 8}};
    member_is_heard(2);
    assert_true(core.primary_wal.lsn <= facts.position.lsn);
    says[3] = (Observation){.heard_epoch = 3, .heard_lsn = says[2].position.lsn}; /* as release 0.4.0 does */
    member_is_heard(3);
    assert_int_not_equal(operation(), OP_KILL);
}

/* m1 returns with another data directory that ran without ttorch. That directory can lack commits. */
static void test_max_loss_does_not_choose_a_doubted_last_primary(void **state) {
    (void)state;
    witness_coordinates();
    replicated.topology.protocol = PROTOCOL_OF_GRANTS;
    replicated.topology.settings =
        (Settings){.lease_ms = 2000, .durability = DURABILITY_ASYNC, .max_loss_bytes = 1 << 20};
    replicated.topology.rules[0].needed = replicated.topology.rules[0].standbys_count = 0;
    snapshot_comes();
    primary_is_heard();
    epoch_is_sealed();
    for (uint32_t id = 1; id <= 3; id++)
        member_answers(id, (Position){4, 6000});
    assert_int_equal(gate_judge(&core, (struct bid){.member = 1}).verdict, GATE_PASSES);
    says[1].doubted = true;
    says[1].doubted_seal = says[1].prepared_seal;
    says[1].fork = (Position){4, 6000};
    says[1].data_id = replicated.topology.members[0].data_id = replicated.topology.members[0].held_data_id = 2;
    snapshot_comes();
    member_is_heard(1);
    assert_int_equal(gate_judge(&core, (struct bid){.member = 1, .heir = 1}).verdict, GATE_PRIMARY_UNPROVEN);
}

/* A data directory that ttorch has put on a later timeline than the Raft log knows shows that the log was reverted. */
static void test_data_of_an_unknown_epoch_is_doubted(void **state) {
    (void)state;
    for (uint32_t timeline = 4; timeline <= 5; timeline++) {
        member_starts(2);
        replicated.topology.members[1].ticket = facts.ticket = 9;
        snapshot_comes();
        facts.given_timeline = timeline;
        server_is_down();
        assert_int_equal(operation(), OP_LABEL);
        assert_int_equal(operation_begun()->doubts, timeline == 5);
    }
}

static void test_a_primary_stops_when_a_copy_of_its_data_has_started(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    assert_int_not_equal(operation(), OP_KILL);
    replicated.topology.members[0].ticket = 99;
    snapshot_comes();
    pgctl_looks();
    assert_int_equal(operation(), OP_KILL);
}

static void test_a_foreign_primary_is_left_running(void **state) {
    (void)state;
    member_starts(2);
    facts.taken_over = true;
    facts.data_id = 0;
    facts.server = SERVER_PRIMARY;
    pgctl_looks();
    time_passes(20000);
    assert_int_equal(operation(), OP_NONE);
    facts.server = SERVER_HUNG;
    time_passes(60000);
    assert_int_equal(operation(), OP_NONE);
}

static void test_no_first_primary_after_a_member_has_shown_later_commands(void **state) {
    (void)state;
    witness_coordinates();
    Topology *topology = &replicated.topology;
    topology->epoch = topology->generation = topology->timeline_offset = 0;
    topology->primary = (DataId){0};
    topology->open = false;
    topology->rules_count = topology->epochs_count = 0;
    for (unsigned i = 0; i < topology->members_count; i++)
        topology->members[i].data_id = topology->members[i].held_data_id = 0;
    snapshot_comes();
    m1_shows(LATER_AHEAD);
    for (uint32_t id = 1; id <= 3; id++) {
        says[id] = (Observation){.data = DATA_EMPTY};
        member_is_heard(id);
    }
    proposals_are_lost();
    time_passes(1000);
    assert_null(proposed(Command_new_data_id_tag));
    m1_shows(LATER_NONE);
    time_passes(1000);
    assert_non_null(proposed(Command_new_data_id_tag));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_wal_that_the_last_primary_lacks),
        cmocka_unit_test(test_a_member_that_has_shown_later_commands),
        cmocka_unit_test(test_a_resumed_primary_stops_and_disowns_its_data),
        cmocka_unit_test(test_a_restoring_standby_cannot_return_the_lease_of_the_primary),
        cmocka_unit_test(test_a_standby_that_writes_by_hand_does_not_stop_the_primary),
        cmocka_unit_test(test_max_loss_does_not_choose_a_doubted_last_primary),
        cmocka_unit_test(test_data_of_an_unknown_epoch_is_doubted),
        cmocka_unit_test(test_a_primary_stops_when_a_copy_of_its_data_has_started),
        cmocka_unit_test(test_a_foreign_primary_is_left_running),
        cmocka_unit_test(test_no_first_primary_after_a_member_has_shown_later_commands),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
