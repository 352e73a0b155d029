/* The code relies on an initializer to zero all of a union. From gcc 15 on, that needs a flag in meson.build. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

union body {
    char small;
    unsigned char large[256];
};

/* The first round fills the variable's memory, so the second round fails unless the initializer clears it. */
static void test_an_initializer_zeroes_the_rest_of_a_union(void **state) {
    (void)state;
    static const unsigned char zeros[256];
    for (int round = 0; round < 2; round++) {
        union body body = {0};
        assert_memory_equal(body.large, zeros, sizeof zeros);
        memset(body.large, 0x55, sizeof body.large);
        assert_memory_not_equal(body.large, zeros, sizeof zeros);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_an_initializer_zeroes_the_rest_of_a_union)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
