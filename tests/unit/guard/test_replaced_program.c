/* The guard and pgctl must still know a PostgreSQL whose package was upgraded, or they would neither fence nor spare
 * it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/str.h"
#include "guard/process.h"

static void test_postgres_is_known_after_its_file_has_gone(void **state) {
    static const struct {
        const char *name;
        bool is_postgres;
    } rows[] = {{"postgres", true}, {"postgres2", false}};
    char directory[] = "/tmp/ttorch-replaced.XXXXXX";
    (void)state;
    assert_non_null(mkdtemp(directory));
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char *program = STR_FORMAT("%s/%s", directory, rows[i].name);
        pid_t pid;
        assert_int_equal(system(STR_FORMAT("cp /bin/sleep %s", program)), 0);
        assert_int_equal(posix_spawn(&pid, program, NULL, NULL, (char *[]){"sleep", "60", NULL}, environ), 0);
        bool before = process_is_postgres(pid);
        assert_int_equal(unlink(program), 0);
        bool after = process_is_postgres(pid);
        kill(pid, SIGKILL);
        assert_int_equal(waitpid(pid, NULL, 0), pid);
        assert_true(before == rows[i].is_postgres && after == rows[i].is_postgres);
    }
    assert_int_equal(rmdir(directory), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_postgres_is_known_after_its_file_has_gone)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
