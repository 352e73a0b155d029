/* The segments that a new copy receives during its replay (pgctl/op/incoming.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/str.h"
#include "pgctl/state/internal.h"

#define SEGMENT "000000010000000000000001"

/* The server may have replayed the copy's file already. Only that file can then show that it was another server's. */
static void test_only_an_incomplete_segment_is_replaced(void **state) {
    static const struct {
        const char *own, *left;
    } rows[] = {{"first", "first and second"}, {"first, a rival's", "first, a rival's"}};
    static struct config config;
    static struct pgctl pgctl = {.config = &config};
    char *top = config.postgresql.data_directory;
    (void)state;
    assert_non_null(mkdtemp(strcpy(top, "/tmp/ttorch-incoming.XXXXXX")));
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(
            system(STR_FORMAT("cd %s && mkdir -p pg_wal/" WAL_INCOMING " && cd pg_wal && printf \"%s\" >" SEGMENT
                              " && printf 'first and second' >" WAL_INCOMING "/" SEGMENT " && truncate -s 1M " SEGMENT
                              " " WAL_INCOMING "/" SEGMENT " && cp " WAL_INCOMING "/" SEGMENT
                              " expected && printf \"%s\" | dd of=expected conv=notrunc status=none",
                              top, rows[i].own, rows[i].left)),
            0);
        pgctl.op.incoming = (struct incoming){.files = {.timeline = 1, .segment_size = 1 << 20}, .next = 1 << 20};
        incoming_take(&pgctl);
        assert_int_equal(system(STR_FORMAT("cd %s/pg_wal && cmp expected " SEGMENT, top)), 0);
        assert_int_equal(pgctl.op.incoming.next, 2 << 20);
    }
    assert_int_equal(system(STR_FORMAT("rm -r %s", top)), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_an_incomplete_segment_is_replaced)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
