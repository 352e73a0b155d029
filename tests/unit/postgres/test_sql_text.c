/* Values reach SQL quoted and whole. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "postgres/sql_text.h"

static void test_values_are_quoted(void **state) {
    (void)state;
    static const struct {
        const char *text, *values[2], *expected;
    } rows[] = {
        {"\001La", {""}, "''"},
        {"\001La", {"it's \"%s\""}, "'it''s \"%s\"'"},
        {"\001La", {"a\\'"}, " E'a\\\\'''"},
        {"\001Ia", {"a\"b'\\"}, "\"a\"\"b'\\\""},
        {"(\001sb, \001La, \001sb) % 2", {"\001sb", "t.c"}, "(t.c, '\001sb', t.c) % 2"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        sql_owned char *sql = sql_fill(rows[i].text, rows[i].values);
        assert_string_equal(sql, rows[i].expected);
    }
}

static void test_nothing_is_cut(void **state) {
    (void)state;
    sql_owned char *value = sql_format("%100000s", "");
    sql_owned char *sql = sql_fill("\001La", (const char *const[]){value});
    assert_int_equal(strlen(sql), 100002);
    char buffer[4] = "old";
    sql_store(buffer, sizeof buffer, sql_format("a"));
    assert_string_equal(sql_append(buffer, sizeof buffer, sql_format("bc")), "abc");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_values_are_quoted), cmocka_unit_test(test_nothing_is_cut)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
