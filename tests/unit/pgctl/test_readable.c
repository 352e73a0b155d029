/* The rehearsal's look at the files in the data directory. */
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "pgctl/rehearsal/rehearse_checks.h"
#include "pgctl/state/internal.h"
#include "tests/unit/pgctl_world.h"

static void stop_here(struct rehearsal *rehearsal) { (void)rehearsal; }

/* PostgreSQL only passes through the parent directory, which may belong to root and have mode 0711. */
static void only_files_inside_must_be_readable(void **state) {
    (void)state;
    static struct pgctl pgctl;
    struct error error;
    const char *parent = STR_FORMAT("%s/parent", top), *data = STR_FORMAT("%s/data", parent);
    pgctl.config = config_of(&a);
    pgctl_lend(&pgctl);
    pgctl.rehearsal.next = stop_here;
    strcpy(pgctl.config->postgresql.data_directory, data);
    assert_int_equal(mkdir(parent, 0311), 0);
    assert_int_equal(mkdir(data, 0700), 0);
    readable_check(&pgctl.rehearsal);
    assert_int_equal(chmod(parent, 0700), 0);
    assert_int_equal(pgctl.rehearsal.found.count, 0);

    const char *file = STR_FORMAT("%s/pg_hba.conf", data);
    assert_int_equal(file_write(file, 0200, "", &error), OK);
    readable_check(&pgctl.rehearsal);
    assert_int_equal(pgctl.rehearsal.found.count, 1);
    assert_string_equal(pgctl.rehearsal.found.list[0].remedy, STR_FORMAT("chmod u+rwX %s", file));
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_files_inside_must_be_readable)};
    return world_make() ? cmocka_run_group_tests(tests, world_begin, world_end) : 1;
}
