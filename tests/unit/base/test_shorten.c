#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/str.h"

static void test_a_cut_is_marked(void **state) {
    static const char *const rows[][2] = {
        {"", ""}, {"1234567", "1234567"}, {"12345678", "1234..."}, {"123\xc3\xa4xyz", "123...."}};
    char buffer[8];
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_string_equal(STR_SET(buffer, "%s", rows[i][0]), rows[i][1]);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_cut_is_marked)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
