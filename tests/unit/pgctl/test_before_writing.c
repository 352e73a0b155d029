/* What pgctl checks last before it lets a server write WAL. */
#include "base/str.h"
#include "pgctl/host/custody.h"
#include "postgres/files/control.h"
#include "tests/unit/pgctl_script.h"
#include "tests/unit/segment.h"

#define IS_LOADED "pg_conf_load_time() >= to_timestamp"

/* ---- a promotion: the first commit must already wait for a standby ---- */

static int promotion_has_written_its_rule(void **state) {
    script_begin(state);
    pgctl->facts.server = SERVER_STANDBY;
    operate((struct operation){.kind = OP_PROMOTE,
                               .epoch = 2,
                               .base = {.timeline = 1, .lsn = 1000},
                               .timeline = 2,
                               .rule = {.needed = 1, .names_count = 1, .names = {"b_1_2"}}});
    answer("pg_get_replication_slots", "t|t|1000|~");
    answer("IDENTIFY_SYSTEM", "7|1"); /* to have a session */
    answer("IDENTIFY_SYSTEM", "7|1");
    until(is_asked(IS_LOADED));
    return 0;
}

static void test_a_promotion_waits_until_the_rule_is_loaded(void **state) {
    (void)state;
    answer(IS_LOADED, STR_FORMAT("f|%s|~", pgctl->pgconf.synchronous_standby_names));
    assert_false(has_file("promote"));
    answer(IS_LOADED, STR_FORMAT("t|%s|~", pgctl->pgconf.synchronous_standby_names));
    assert_true(has_file("promote"));
}

static void test_no_promotion_if_something_overrides_the_rule(void **state) {
    (void)state;
    answer(IS_LOADED, "t||~");
    assert_false(has_file("promote"));
    until(results_count > 0);
    assert_non_null(strstr(results[0].error.text, "overrides synchronous_standby_names"));
}

/* ---- a recovery without a primary, which continues the timeline of the WAL that is there ---- */

static void test_no_recovery_of_less_wal_than_the_server_had(void **state) {
    static const struct {
        const char *what;
        Position had;
        bool has_crashed, recovers;
    } rows[] = {
        {"it had more", {1, 0x1000030}},
        {"it was on a later timeline", {2, 0x1000028}},
        {"it has crashed, so its end is unknown", {1, 0x1000028}, .has_crashed = true},
        {"it has all", {1, 0x1000028}, .recovers = true},
    };
    (void)state;
    pgctl->guard_state.server = GUARD_DOWN;
    assert_int_equal(custody_sign(data, NULL), OK);
    segment_write(STR_FORMAT("%s/pg_wal/000000010000000000000001", data), 1, 1, 0, 0);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        results_count = 0;
        write_control(rows[i].has_crashed ? CONTROL_IN_PRODUCTION : CONTROL_SHUT_DOWN);
        operate((struct operation){.kind = OP_RECOVER, .base = rows[i].had});
        end_program("pg_controldata", 0, "Latest checkpoint location: 0/1000028\nLatest checkpoint's TimeLineID: 1\n");
        until(results_count > 0 || is_run("--single"));
        if (is_run("--single") != rows[i].recovers ||
            (!rows[i].recovers && strstr(results[0].error.text, "but had reached") == NULL))
            fail_msg("%s: %s", rows[i].what, results[0].error.text);
    }
}

#define promotion_test(function) cmocka_unit_test_setup_teardown(function, promotion_has_written_its_rule, script_end)

int main(void) {
    const struct CMUnitTest tests[] = {
        promotion_test(test_a_promotion_waits_until_the_rule_is_loaded),
        promotion_test(test_no_promotion_if_something_overrides_the_rule),
        scripted_test(test_no_recovery_of_less_wal_than_the_server_had),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
