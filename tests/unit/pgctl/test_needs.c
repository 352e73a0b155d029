/* What the databases need from a host: a failover waits for the check of the sort order, and a primary forgets no need.
 */
#include <gnu/libc-version.h>
#include <stdlib.h>
#include <string.h>

#include "base/str.h"
#include "tests/unit/pgctl_script.h"

#define SHARED    "pg_db_role_setting"
#define SHOP      "database|shop|1 1|16384"
#define COLLATION "FROM pg_collation WHERE oid = 100"
/* The digest is that of the words "abc". */
#define ICU                                           \
    "icu\tde\t16384\t100\t153.120 900150983cd24fb0\t" \
    "the database shop\n"
#define LIBRARY                               \
    "library\t/nonexistent/gis\t16384\t0\t\t" \
    "the database shop\n"

#define PROCESSOR(architecture)                         \
    "processor\tarchitecture\t0\t0\t" architecture "\t" \
    "the data\n"

static void stop_here(struct rehearsal *ended) { pgctl_tell_facts(ended->pgctl); }

static const Problem *problem(const char *kind) {
    return problem_of_kind(pgctl->facts.problems.list, pgctl->facts.problems.count, kind);
}

static void start_with(const char *list, bool is_primary) {
    write_file(NEEDS_FILE, list);
    pgctl->facts.server = is_primary ? SERVER_PRIMARY : SERVER_STANDBY;
    pgctl->rehearsal.next = stop_here;
    rehearse_server_changed(&pgctl->rehearsal);
    pgctl_tell_facts(pgctl);
}

static void check(const char *rows) {
    serving_check(&pgctl->rehearsal);
    answer(SHARED, rows);
}

static void sort_as(const char *state) {
    check(SHOP);
    answer(COLLATION, "SELECT 1 AS version, 2 AS words");
    answer("=SELECT 1 AS version, 2 AS words", state);
}

/* No round begins while a standby replays its WAL for a failover, however long that takes. */
static void test_a_failover_waits_for_the_first_result(void **state) {
    (void)state;
    start_with(ICU, false);
    assert_true(pgctl->facts.sort_unchecked);
    sort_as(NULL);
    assert_true(pgctl->facts.sort_unchecked);
    assert_int_equal(pgctl->facts.problems.count, 0);
    sort_as("153.128|def");
    assert_false(pgctl->facts.sort_unchecked);
    assert_true(problem("sort_order")->barred);
}

static void test_a_check_that_keeps_failing_is_reported(void **state) {
    (void)state;
    start_with(ICU, false);
    sort_as(NULL);
    check(NULL);
    answer(SHARED, NULL);
    assert_false(pgctl->facts.sort_unchecked);
    assert_true(problem("sort_unknown")->barred);
    sort_as("153.120|abc");
    assert_int_equal(pgctl->facts.problems.count, 0);
}

static void test_a_dropped_database_is_not_awaited(void **state) {
    (void)state;
    start_with(ICU, false);
    check("");
    assert_false(pgctl->facts.sort_unchecked);
    assert_int_equal(pgctl->facts.problems.count, 0);
}

/* The database has not been replayed yet. */
static void test_the_version_of_glibc_counts_without_a_try(void **state) {
    (void)state;
    start_with(STR_FORMAT("libc\tde_DE\t16384\t100\t%s abc\t"
                          "the database shop\n",
                          gnu_get_libc_version()),
               false);
    check("");
    assert_null(problem("sort_order"));
    start_with("libc\tde_DE\t16384\t100\t2.1 abc\t"
               "the database shop\n",
               false);
    check("");
    assert_non_null(problem("sort_order"));
}

static void assert_stored(const char *list) {
    char *stored = needs_load(&pgctl->rehearsal);
    assert_string_equal(stored != NULL ? stored : "", list);
    free(stored);
}

static void test_a_primary_keeps_and_reports_what_it_lacks(void **state) {
    (void)state;
    start_with(ICU LIBRARY, true);
    check(SHOP);
    answer("pg_depend", "icu|de|100\nlibrary|/nonexistent/gis|0\nlibrary|/nonexistent/forgotten|0");
    answer(COLLATION, NULL);
    assert_true(problem("library")->unfit);
    assert_non_null(strstr(problem("library")->text, "gis"));
    assert_stored(STR_FORMAT(PROCESSOR("%s") ICU LIBRARY, need_own_architecture()));
}

static void test_a_standby_with_another_processor_is_barred(void **state) {
    (void)state;
    start_with(STR_FORMAT(PROCESSOR("%s"), need_own_architecture()), false);
    assert_false(pgctl->facts.sort_unchecked);
    check("");
    assert_int_equal(pgctl->facts.problems.count, 0);
    start_with(PROCESSOR("vax"), false);
    assert_true(pgctl->facts.sort_unchecked);
    check("");
    assert_false(pgctl->facts.sort_unchecked);
    assert_true(problem("sort_order")->barred);
    assert_non_null(strstr(problem("sort_order")->text, "the primary's is vax"));
}

static void test_another_processor_counts_without_an_answer(void **state) {
    (void)state;
    start_with(PROCESSOR("vax"), false);
    check(NULL);
    answer(SHARED, NULL);
    assert_false(pgctl->facts.sort_unchecked);
    assert_true(problem("sort_order")->barred);
}

/* A standby that is down learns of that change from the count. */
static void test_a_new_primary_records_its_processor(void **state) {
    (void)state;
    start_with(PROCESSOR("vax"), true);
    check("");
    assert_null(problem("sort_order"));
    assert_stored(STR_FORMAT(PROCESSOR("%s") "sort changes\t1\n", need_own_architecture()));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        scripted_test(test_a_failover_waits_for_the_first_result),
        scripted_test(test_a_check_that_keeps_failing_is_reported),
        scripted_test(test_a_dropped_database_is_not_awaited),
        scripted_test(test_the_version_of_glibc_counts_without_a_try),
        scripted_test(test_a_primary_keeps_and_reports_what_it_lacks),
        scripted_test(test_a_standby_with_another_processor_is_barred),
        scripted_test(test_another_processor_counts_without_an_answer),
        scripted_test(test_a_new_primary_records_its_processor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
