/* A standby cannot take over if ttorchd cannot log in there and has no open session. The rehearsal must report that. */
#include <string.h>

#include "pgctl/rehearsal/rehearse_checks.h"
#include "tests/unit/pgctl_script.h"

#define LOGIN "pg_file_settings"

static void refuse(const char *check, const char *question) {
    int place = 0;
    while (strstr(rehearse_checks[place].name, check) == NULL)
        place++;
    pgctl->facts.server = SERVER_STANDBY;
    pgctl->rehearsal.check = place - 1;
    pgctl->rehearsal.next(&pgctl->rehearsal);
    answer(question, NULL);
    answer(question, NULL);
    assert_int_not_equal(pgctl->rehearsal.check, -1); /* the round goes on */
}

static void test_it_is_told_before_the_round_ends(void **state) {
    (void)state;
    refuse("a new session", LOGIN);
    assert_non_null(problem_against_failover(pgctl->facts.problems.list, pgctl->facts.problems.count));
}

/* The last round still had a session, which has ended since. */
static void test_it_replaces_the_report_of_the_last_round(void **state) {
    (void)state;
    problem_add(&pgctl->rehearsal.problems, "login", PROBLEM_CRITICAL, "unlock it", "the role is locked");
    refuse("a new session", LOGIN);
    assert_int_equal(pgctl->facts.problems.count, 1);
    assert_true(pgctl->facts.problems.list[0].no_takeover);
}

/* The standby has kept a session for SQL, but none for replication, which a failover needs too. */
static void test_a_missing_wal_sender_makes_the_report_worse(void **state) {
    (void)state;
    problem_add(&pgctl->rehearsal.found, "login", PROBLEM_CRITICAL, "unlock it", "the role is locked");
    refuse("a WAL sender", "IDENTIFY_SYSTEM");
    assert_int_equal(pgctl->facts.problems.count, 1);
    assert_true(pgctl->facts.problems.list[0].no_takeover);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        scripted_test(test_it_is_told_before_the_round_ends),
        scripted_test(test_it_replaces_the_report_of_the_last_round),
        scripted_test(test_a_missing_wal_sender_makes_the_report_worse),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
