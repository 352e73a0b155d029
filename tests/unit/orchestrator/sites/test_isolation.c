/* A remote standby without contact: the age of its data, its readers, and the start of its PostgreSQL. m1 is the
 * primary at east; this member is w1, and w2 is beside it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "model/view.h"
#include "orchestrator/lag.h"
#include "orchestrator/show.h"
#include "orchestrator/sites/isolation.h"
#include "orchestrator/standby.h"

enum { M1 = 1, W1, W2 };

static struct core core;
static struct view view;

static void pass(uint64_t ms) {
    for (; ms > 0; ms -= 100) {
        core.now += msec(100);
        isolation_step(&core);
        lag_step(&core);
        core.heard_at[member_place(W1)] = core.now;
    }
}

static void hear_primary(uint64_t lsn) {
    core.seen[member_place(M1)] = (Observation){.member = M1, .running_epoch = 3, .position = {3, lsn}};
    core.heard_at[member_place(M1)] = core.now;
    isolation_step(&core);
    lag_step(&core);
}

static int begin(void **state) {
    (void)state;
    memset(&core, 0, sizeof core);
    core.now = core.started_at = msec(1000);
    core.self = W1;
    core.synced = true;
    core.topology = (Topology){.epoch = 3, .primary = {M1, 1}, .open = true, .members_count = 3, .site = "east"};
    core.topology.members[0] = (Member){.id = M1, .raft_id = M1, .name = "m1", .site = "east"};
    core.topology.members[1] = (Member){.id = W1, .raft_id = W1, .name = "w1", .site = "west", .held_data_id = 2};
    core.topology.members[2] = (Member){.id = W2, .raft_id = W2, .name = "w2", .site = "west"};
    core.topology.rules[core.topology.rules_count++] = (Rule){.epoch = 3, .voters_count = 1, .voters = {M1}};
    core.facts = (struct facts){.data = DATA_COMPLETE, .data_id = 2, .server = SERVER_STANDBY, .position = {3, 100}};
    core.standby.attached_epoch = 3;
    return 0;
}

/* ---- the age ---- */

static void test_age_counts_from_the_last_report_that_was_replayed(void **state) {
    (void)state;
    assert_int_equal(isolation_age_ms(&core), LAG_UNKNOWN);
    hear_primary(100);
    pass(500);
    hear_primary(200);
    pass(500);
    hear_primary(300);
    assert_int_equal(isolation_age_ms(&core), 1000);
    core.facts.position.lsn = 200;
    pass(60000);
    assert_int_equal(isolation_age_ms(&core), 60500);
}

static void test_age_needs_the_same_data(void **state) {
    (void)state;
    hear_primary(100);
    core.facts.position.lsn = 90; /* PostgreSQL has restarted */
    assert_int_equal(isolation_age_ms(&core), LAG_UNKNOWN);
    core.facts.position.lsn = 100;
    assert_int_equal(isolation_age_ms(&core), 0);
    core.facts.doubted = true;
    assert_int_equal(isolation_age_ms(&core), LAG_UNKNOWN);
    core.facts.doubted = false;
    core.facts.data_id++;
    assert_int_equal(isolation_age_ms(&core), LAG_UNKNOWN);
}

static void test_wal_of_another_epoch_is_not_current(void **state) {
    (void)state;
    core.standby.attached_epoch = 2;
    hear_primary(50);
    assert_int_equal(isolation_age_ms(&core), LAG_UNKNOWN);
}

static void test_reports_that_waited_for_a_stalled_daemon_do_not_count(void **state) {
    (void)state;
    hear_primary(100);
    pass(100);
    core.now += msec(60000);
    hear_primary(100);
    assert_int_equal(isolation_age_ms(&core), 60100);
    core.heard_at[member_place(W1)] = core.now;
    pass(1000);
    hear_primary(100);
    assert_int_equal(isolation_age_ms(&core), 0);
}

/* Without that, the time of the cut would be taken for a time without a primary. */
static void test_data_gets_old_if_the_link_fails_during_a_failover(void **state) {
    (void)state;
    core.seen[member_place(W1)].position.lsn = 100;
    pass(100);
    hear_primary(100);
    core.topology.sealed = true;
    pass(60000);
    assert_int_equal(lag_ms(&core, &core.topology.members[1], core.now), 60000);
}

static void test_elapsed_time(void **state) {
    (void)state;
    static const struct clock_reading then = {.boot_id = 1, .boot_ms = 5000, .wall_ms = 100000};
    static const struct {
        struct clock_reading now;
        int64_t elapsed_ms;
    } rows[] = {
        {{1, 7000, 102000}, 2000},  /* the same boot */
        {{1, 7000, 50000}, 2000},   /* its wall clock was set back */
        {{1, 7000, 160000}, 60000}, /* the virtual machine was paused */
        {{2, 9000, 130000}, 30000}, /* the host has restarted */
        {{2, 9000, 104000}, -1},    /* and its wall clock stood still while it was off */
        {{2, 9000, 0}, -1},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        uint64_t ms;
        assert_int_equal(isolation_find_elapsed(&ms, &then, &rows[i].now) ? (int64_t)ms : -1, rows[i].elapsed_ms);
    }
}

/* ---- readers ---- */

static const char *why_no_readers(uint32_t member, struct view_reading reading) {
    static struct error why;
    core_show(&core, core.now, &view);
    view.reading = reading;
    view_use_told_ages(&view);
    return view_check_reader(&view, topology_member(&core.topology, member), &why) == OK ? "" : why.text;
}

static void test_isolated_member_goes_by_what_its_neighbour_tells(void **state) {
    (void)state;
    const struct view_reading minute = {.max_lag_ms = 60000};
    Observation *told = &core.seen[member_place(W2)];
    *told = (Observation){.member = W2, .server = SERVER_STANDBY, .data_age_ms = 41500};
    core.heard_at[member_place(W2)] = core.now;
    assert_string_equal(why_no_readers(W2, minute), "");
    assert_non_null(strstr(why_no_readers(W2, (struct view_reading){.max_lag_bytes = 1}), "cannot be checked"));
    assert_non_null(strstr(why_no_readers(M1, minute), "no contact with the majority"));
    pass(600);
    assert_non_null(strstr(why_no_readers(W2, minute), "its data is 42 s old"));
    told->data_age_ms = 0;
    assert_string_equal(why_no_readers(W2, (struct view_reading){0}), "the age of its data is not known");
    told->data_age_ms = 1;
    strcpy(core.topology.site, "west"); /* a member that can vote vouches for nobody without a majority */
    assert_non_null(strstr(why_no_readers(W2, minute), "no contact with the majority"));
}

/* ---- a start without contact ---- */

static void nothing(void) {}
static void has_diverged(void) { core.standby.comparison.within = WITHIN_NO; }
static void is_newer_than_the_state(void) { core.facts.given_timeline = 4; }
static void has_pledged_later(void) { core.facts.pledged_epoch = 4; }
static void was_the_primary(void) { core.topology.rules[0].primary.member = W1, core.topology.rules[0].needed = 1; }
static void is_doubted(void) { core.facts.doubted = true; }
static void is_paused(void) { core.topology.pause.number = 1; }
static void is_not_remote(void) { strcpy(core.topology.site, "west"); }
static void was_never_current(void) { core.isolation.current.data_id = 0; }
static void is_delayed(void) { core.topology.members[1].delay_s = 60; }

static void test_start_without_contact(void **state) {
    static void (*const cases[])(void) = {
        nothing,    has_diverged, is_newer_than_the_state, has_pledged_later, was_the_primary,
        is_doubted, is_paused,    is_not_remote,           was_never_current, is_delayed};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        begin(state);
        core.synced = false;
        core.facts.server = SERVER_DOWN;
        core.config.stored_current = (struct current_mark){.data_id = 2, .lsn = 100, .age_ms = 7000};
        pass(2900);
        assert_int_equal(standby_op_without_contact(&core).kind, OP_NONE);
        pass(100);
        assert_int_equal(standby_op_without_contact(&core).kind, OP_COMPARE);
        core.standby.comparison = (struct comparison){.epoch = 3, .within = WITHIN_YES};
        cases[i]();
        assert_int_equal(standby_op_without_contact(&core).kind, cases[i] == nothing ? OP_START : OP_NONE);
        core.facts.server = SERVER_STANDBY;
        if (cases[i] == nothing)
            assert_int_equal(isolation_age_ms(&core), 10000);
    }
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup(name, begin)
    const struct CMUnitTest tests[] = {
        TEST(test_age_counts_from_the_last_report_that_was_replayed),
        TEST(test_age_needs_the_same_data),
        TEST(test_wal_of_another_epoch_is_not_current),
        TEST(test_reports_that_waited_for_a_stalled_daemon_do_not_count),
        TEST(test_data_gets_old_if_the_link_fails_during_a_failover),
        TEST(test_elapsed_time),
        TEST(test_isolated_member_goes_by_what_its_neighbour_tells),
        TEST(test_start_without_contact),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
