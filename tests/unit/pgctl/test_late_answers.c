/* Something changes while pgctl waits for an answer of PostgreSQL. That answer is about the time before, so pgctl asks
 * again. */
#include "tests/unit/pgctl_script.h"

static void round_begins(ServerState server) {
    pgctl->facts.server = server;
    pgctl->probe.answered = pgctl->slots.known = true;
    pgctl->probe.was_primary = server == SERVER_PRIMARY;
    pgctl->slots.login_made = true;
    slots_look_soon(pgctl);
}

/* The questions with which every round begins. Nothing has to be repaired. */
static void all_is_well(void) {
    answer("AS holds_rows", "");
    answer("hashtextextended", "1|f");
    if (pgctl->facts.server != SERVER_PRIMARY)
        return;
    answer("rolreplication", "t");
    answer("pg_replication_slots", "");
    answer("pg_db_role_setting", "~");
}

/* Otherwise `ttorch restart --pending` would leave this member out. */
static void test_a_reload_during_the_question_for_a_restart(void **state) {
    (void)state;
    round_begins(SERVER_STANDBY);
    slots_check_restart(pgctl);
    all_is_well();
    until(is_asked("WHERE pending_restart"));
    slots_check_restart(pgctl);
    answer("WHERE pending_restart", "");
    slots_look_soon(pgctl);
    all_is_well();
    answer("WHERE pending_restart", "max_connections|f");
    assert_true(pgctl->facts.pending_restart);
}

/* PostgreSQL signals its sessions one after the other: the one that asks may not have the new settings yet. */
static void test_a_reload_reaches_the_asking_session_late(void **state) {
    (void)state;
    round_begins(SERVER_STANDBY);
    slots_check_restart(pgctl);
    all_is_well();
    answer("WHERE pending_restart", "");
    slots_look_soon(pgctl);
    all_is_well();
    answer("WHERE pending_restart", "max_connections|f");
    assert_true(pgctl->facts.pending_restart);
    assert_false(pgctl->slots.check_restart); /* two questions are enough */
}

/* A promotion reloads the settings several times. Rewinds and backups wait for the checkpoint after it. */
static void test_a_reload_does_not_delay_the_first_checkpoint(void **state) {
    (void)state;
    round_begins(SERVER_PRIMARY);
    slots_check_restart(pgctl);
    all_is_well();
    answer("WHERE pending_restart", "");
    assert_true(is_asked("=CHECKPOINT"));
}

static void test_the_first_commits_come_before_the_first_checkpoint(void **state) {
    (void)state;
    pgctl->probe.promoted_at = time_now() + msec(60000); /* however slowly the test runs, that is just now */
    round_begins(SERVER_PRIMARY);
    all_is_well();
    assert_false(is_asked("=CHECKPOINT"));
    ahead += msec(61000);
    all_is_well();
    assert_true(is_asked("=CHECKPOINT"));
}

/* Only a checkpoint that begins after full_page_writes is on again makes the data safe. */
static void test_a_setting_is_taken_back_during_a_checkpoint(void **state) {
    (void)state;
    round_begins(SERVER_PRIMARY);
    all_is_well();
    until(is_asked("=CHECKPOINT"));
    PGresult *found = make_result(overrides_sql(pgctl), "full_page_writes|off|postgresql.auto.conf|3");
    overrides_found(pgctl, found);
    PQclear(found);
    end_program("sync", 0, "");
    answer("=CHECKPOINT", "");
    slots_look_soon(pgctl);
    all_is_well();
    until(is_asked("=CHECKPOINT"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        scripted_test(test_a_reload_during_the_question_for_a_restart),
        scripted_test(test_a_reload_reaches_the_asking_session_late),
        scripted_test(test_a_reload_does_not_delay_the_first_checkpoint),
        scripted_test(test_the_first_commits_come_before_the_first_checkpoint),
        scripted_test(test_a_setting_is_taken_back_during_a_checkpoint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
