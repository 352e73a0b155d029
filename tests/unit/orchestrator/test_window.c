/* The coordinator's rules for the maintenance window. */
#include "tests/unit/core_world.h"

#include <string.h>

#include "model/window.h"
#include "orchestrator/jobs.h"

#define NOW_MS  1000000 /* the world's wall clock */
#define HOUR_MS 3600000

static void let_decide(void) {
    for (int round = 0; round < 3; round++) {
        time_passes(500);
        proposals_are_applied();
    }
}

/* The witness m4 coordinates, and m1 to m3 need a reboot. The window opens in a minute, for an hour. */
static void all_need_a_reboot(void) {
    wall_ahead_ms = 0;
    settings.protocol = PROTOCOL_OF_WINDOWS;
    situation.window = (struct span){NOW_MS + 60000, NOW_MS + 60000 + HOUR_MS};
    situation.host.is_checked = true;
    witness_coordinates();
    primary_is_heard();
    member_streams(2);
    member_streams(3);
    replicated.topology.protocol = PROTOCOL_OF_WINDOWS;
    snapshot_comes();
    for (uint32_t id = 1; id <= 3; id++) {
        says[id].started_ms = 1;
        says[id].host = (HostReport){.is_checked = true, .needs_reboot = true, .may_reboot = true, .boot_id = id};
    }
    let_decide();
}

static void window_opens(void) {
    wall_ahead_ms = 60000 + 90000;
    let_decide();
}

static void host_returns(uint32_t id) {
    says[id].started_ms++;
    says[id].host.boot_id += 10;
    let_decide();
}

/* Returns 0 if it is no member's turn. */
static uint32_t turn(void) {
    const Job *job = window_find_job(&core.topology);
    return job != NULL ? job->now : 0;
}

static void test_standbys_reboot_first_and_once(void **state) {
    (void)state;
    all_need_a_reboot();
    assert_int_equal(core.topology.jobs_count, 0);
    window_opens();
    assert_int_equal(turn(), 2);
    says[2].started_ms++; /* a restart of PostgreSQL is no reboot */
    let_decide();
    assert_int_equal(turn(), 2);
    host_returns(2); /* its sign has survived */
    assert_int_equal(turn(), 3);
    host_returns(3);
    assert_int_equal(turn(), 1);
    assert_int_equal(core.topology.intent.kind, INTENT_SWITCHOVER);
}

static void test_a_host_withdraws_its_reboot_if_another_voter_fails(void **state) {
    (void)state;
    all_need_a_reboot();
    window_opens();
    core.topology.jobs[0].now = core.self;
    core.situation.host.boot_id = core.topology.jobs[0].boot_id;
    assert_true(jobs_still_reboot_us(&core));
    core.now += msec(60000); /* and no member was heard */
    assert_false(jobs_still_reboot_us(&core));
}

static void only_a_primary_with_direct_clients_is_left(void) {
    all_need_a_reboot();
    struct situation changed = core.situation;
    changed.has_direct_clients = true;
    situation_becomes(&changed);
    window_opens();
    host_returns(2);
    assert_int_equal(turn(), 3);
    wall_ahead_ms += 10 * 60000; /* a slow reboot takes nothing from the wait for the clients */
    host_returns(3);
    assert_non_null(window_find_job(&core.topology));
    assert_int_not_equal(turn(), 1);
}

static void test_the_primary_of_direct_clients_stays(void **state) {
    (void)state;
    only_a_primary_with_direct_clients_is_left();
    wall_ahead_ms += 12 * 60000;
    let_decide();
    assert_int_equal(core.history.last_window.result, JOB_RESULT_FAILED);
    assert_non_null(strstr(core.history.last_window.reason, "direct clients"));
    assert_int_not_equal(core.topology.intent.kind, INTENT_SWITCHOVER);
}

static void test_the_window_waits_until_a_direct_client_is_forgotten(void **state) {
    (void)state;
    only_a_primary_with_direct_clients_is_left();
    wall_ahead_ms += 10 * 60000;
    let_decide();
    struct situation changed = core.situation;
    changed.has_direct_clients = false;
    situation_becomes(&changed);
    let_decide();
    assert_int_equal(core.topology.intent.kind, INTENT_SWITCHOVER);
}

static void test_a_dump_gets_half_of_the_window(void **state) {
    (void)state;
    all_need_a_reboot();
    strcpy(says[3].long_work, "COPY, by postgres");
    let_decide();
    window_opens();
    assert_int_equal(turn(), 0);
    wall_ahead_ms += HOUR_MS / 2;
    let_decide();
    assert_int_equal(turn(), 2);
}

static void test_a_dump_that_begins_with_the_window_is_awaited(void **state) {
    (void)state;
    all_need_a_reboot();
    wall_ahead_ms = 60000;
    let_decide();
    assert_int_equal(turn(), 0);
}

static void test_a_dump_delays_the_next_turn_without_a_failure(void **state) {
    (void)state;
    all_need_a_reboot();
    window_opens();
    strcpy(says[1].long_work, "COPY, by postgres");
    host_returns(2);
    wall_ahead_ms += WINDOW_TURN_MAX_MS + 1;
    let_decide();
    assert_int_equal(turn(), 2);
    says[1].long_work[0] = '\0';
    says[3].host.is_checked = false; /* for a moment */
    let_decide();
    says[3].host.is_checked = true;
    let_decide();
    assert_int_equal(turn(), 3);
}

static void test_a_window_that_is_blocked_to_its_end_fails(void **state) {
    (void)state;
    all_need_a_reboot();
    says[3].host.is_checked = false;
    window_opens();
    wall_ahead_ms = 60000 + HOUR_MS - 5000;
    let_decide();
    assert_int_equal(turn(), 0);
    wall_ahead_ms += 5000;
    let_decide();
    assert_int_equal(core.history.last_window.result, JOB_RESULT_EXPIRED);
}

static void test_a_pending_setting_needs_no_reboot(void **state) {
    (void)state;
    all_need_a_reboot();
    says[2].host.may_reboot = says[3].host.may_reboot = false;
    says[3].pending_restart = true;
    window_opens();
    assert_int_equal(turn(), 3);
    assert_int_equal(core.topology.jobs[0].boot_id, 0);
}

static void has_not_looked(void) { says[3].host.is_checked = false; }
static void backs_up(void) { says[3].backs_up = true; }
static void is_silent(void) { member_falls_silent(3); }
static void has_critical_problem(void) {
    says[3].problems[says[3].problems_count++] = (Problem){.kind = "disk", .critical = true};
}
static void no_standby_may_take_over(void) {
    replicated.topology.members[1].priority = replicated.topology.members[2].priority = 0;
    snapshot_comes();
}
static void runs_older_release(void) {
    replicated.topology.protocol = PROTOCOL_OF_GRANTS;
    snapshot_comes();
}
static void is_restored(void) {
    replicated.topology.jobs[replicated.topology.jobs_count++] = (Job){.kind = JOB_RESTORE, .member = 3, .number = 9};
    snapshot_comes();
}

static void test_what_holds_the_first_turn_back(void **state) {
    static void (*const rows[])(void) = {has_not_looked,           backs_up,           is_silent,  has_critical_problem,
                                         no_standby_may_take_over, runs_older_release, is_restored};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        all_need_a_reboot();
        rows[i]();
        time_passes(5000);
        window_opens();
        if (turn() != 0)
            fail_msg("row %zu", i);
    }
}

static void test_no_turn_begins_after_the_end(void **state) {
    (void)state;
    all_need_a_reboot();
    wall_ahead_ms = HOUR_MS;
    let_decide();
    wall_ahead_ms += 120000;
    let_decide();
    assert_int_equal(turn(), 2);
    host_returns(2);
    assert_int_equal(core.topology.jobs_count, 0);
    assert_int_equal(core.history.last_window.result, JOB_RESULT_EXPIRED);
}

static void test_the_first_failure_ends_the_window(void **state) {
    (void)state;
    all_need_a_reboot();
    window_opens();
    wall_ahead_ms += WINDOW_TURN_MAX_MS + 1;
    let_decide();
    assert_int_equal(core.history.last_window.result, JOB_RESULT_FAILED);
    assert_int_equal(core.history.last_window.member, 2);
    assert_non_null(strstr(core.history.last_window.reason, "did not reboot"));
    host_returns(2);
    assert_int_equal(core.topology.jobs_count, 0);
}

static void test_a_cancelled_window_stays_closed(void **state) {
    (void)state;
    all_need_a_reboot();
    window_opens();
    assert_int_equal(turn(), 2);
    operator_asks(&(struct event){.kind = EVENT_REQUEST, .request = {.serial = 1, .kind = REQUEST_KIND_CANCEL}});
    let_decide();
    assert_int_equal(core.history.last_window.result, JOB_RESULT_CANCELLED);
    assert_int_equal(core.topology.jobs_count, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_standbys_reboot_first_and_once),
                                       cmocka_unit_test(test_a_window_that_is_blocked_to_its_end_fails),
                                       cmocka_unit_test(test_the_primary_of_direct_clients_stays),
                                       cmocka_unit_test(test_the_window_waits_until_a_direct_client_is_forgotten),
                                       cmocka_unit_test(test_a_host_withdraws_its_reboot_if_another_voter_fails),
                                       cmocka_unit_test(test_a_dump_gets_half_of_the_window),
                                       cmocka_unit_test(test_a_dump_that_begins_with_the_window_is_awaited),
                                       cmocka_unit_test(test_a_dump_delays_the_next_turn_without_a_failure),
                                       cmocka_unit_test(test_a_pending_setting_needs_no_reboot),
                                       cmocka_unit_test(test_what_holds_the_first_turn_back),
                                       cmocka_unit_test(test_no_turn_begins_after_the_end),
                                       cmocka_unit_test(test_the_first_failure_ends_the_window),
                                       cmocka_unit_test(test_a_cancelled_window_stays_closed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
