/* When the coordinator lets a primary hand over that takes no new clients (orchestrator/verdict.h). */
#include "tests/unit/core_world.h"

static void member_tells_of_login(uint32_t id, LoginResult result) {
    says[id].logins = (Logins){.epoch = 3, .result = result, .admitting_count = 2, .admitting = {2, 3}};
    member_is_heard(id);
}

/* The host of m1 is busy, and a firewall drops the connections of m2 and m3. */
static int busy_primary_is_blocked(void **state) {
    (void)state;
    witness_coordinates();
    primary_is_heard();
    member_streams(2);
    member_streams(3);
    says[1].is_strained = true;
    member_tells_of_login(1, LOGIN_DONE);
    member_tells_of_login(2, LOGIN_UNANSWERED);
    member_tells_of_login(3, LOGIN_UNANSWERED);
    return 0;
}

static void test_it_hands_over_while_its_own_login_works(void **state) {
    (void)state;
    time_passes(5000);
    assert_null(proposed(Command_set_intent_tag));
    time_passes(1500);
    assert_non_null(proposed(Command_set_intent_tag));
}

/* Each `ttorch doctor` lets the primary make a new login. */
static void test_a_new_login_does_not_begin_the_wait_again(void **state) {
    (void)state;
    time_passes(4000);
    member_tells_of_login(1, LOGIN_TRYING);
    time_passes(500);
    member_tells_of_login(1, LOGIN_DONE);
    time_passes(2000);
    assert_non_null(proposed(Command_set_intent_tag));
}

static void test_it_stays_if_its_own_login_hangs_too(void **state) {
    (void)state;
    time_passes(4000);
    member_tells_of_login(1, LOGIN_TRYING);
    time_passes(3000);
    member_tells_of_login(1, LOGIN_HANGS);
    time_passes(30000);
    assert_null(proposed(Command_set_intent_tag));
}

/* The others' rounds can take long, so their failures may still be those of the time of the load. */
static void test_the_wait_begins_after_the_load(void **state) {
    (void)state;
    member_tells_of_login(1, LOGIN_HANGS);
    time_passes(4000);
    member_tells_of_login(1, LOGIN_DONE);
    time_passes(8000);
    assert_null(proposed(Command_set_intent_tag));
    time_passes(1500);
    assert_non_null(proposed(Command_set_intent_tag));
}

/* With `async`, a client has committed on m1 after the coordinator had asked it to hand over to m2. */
static void test_the_primary_calls_off_a_handover_that_would_lose_a_commit(void **state) {
    (void)state;
    for (int lacks_commit = 0; lacks_commit <= 1; lacks_commit++) {
        member_starts(1);
        replicated.topology.settings.durability = DURABILITY_ASYNC;
        snapshot_comes();
        facts.committed_lsn = 8000;
        primary_serves();
        says[2] = (Observation){.data = DATA_COMPLETE, .data_id = 1, .server = SERVER_STANDBY};
        says[2].receive_lsn = lacks_commit ? 7000 : 8000;
        member_is_heard(2);
        proposals_are_lost();
        replicated.topology.intent = (Intent){
            .kind = INTENT_SWITCHOVER, .number = 50, .epoch = 3, .from = 1, .to = 2, .failure = LOGIN_UNANSWERED};
        snapshot_comes();
        time_passes(100);
        assert_int_equal(operation() == OP_STOP, !lacks_commit);
        assert_int_equal(proposed(Command_end_intent_tag) != NULL, lacks_commit);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_it_hands_over_while_its_own_login_works, busy_primary_is_blocked),
        cmocka_unit_test_setup(test_a_new_login_does_not_begin_the_wait_again, busy_primary_is_blocked),
        cmocka_unit_test_setup(test_it_stays_if_its_own_login_hangs_too, busy_primary_is_blocked),
        cmocka_unit_test_setup(test_the_wait_begins_after_the_load, busy_primary_is_blocked),
        cmocka_unit_test(test_the_primary_calls_off_a_handover_that_would_lose_a_commit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
