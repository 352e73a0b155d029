/* file_read with files that have no size, and at its limit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"

static char *read_descriptor(int fd) { return file_read(STR_FORMAT("/proc/self/fd/%d", fd)); }

static void test_file_of_proc(void **state) {
    (void)state;
    prctl(PR_SET_NAME, "reader");
    char *text = file_read("/proc/self/comm");
    assert_string_equal(text, "reader\n");
    free(text);
}

static void test_pipe(void **state) {
    (void)state;
    char sent[4001] = "";
    int ends[2];
    for (size_t i = 0; i < sizeof sent - 1; i++)
        sent[i] = (char)('a' + i % 26);
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], sent, strlen(sent)), strlen(sent));
    close(ends[1]);
    char *text = read_descriptor(ends[0]);
    assert_string_equal(text, sent);
    free(text);
    close(ends[0]);
}

static void test_limit(void **state) {
    (void)state;
    int fd = memfd_create("large", MFD_CLOEXEC);
    assert_int_equal(ftruncate(fd, FILE_TEXT_MAX), 0);
    char *text = read_descriptor(fd);
    assert_non_null(text);
    free(text);
    assert_int_equal(ftruncate(fd, FILE_TEXT_MAX + 1), 0);
    assert_null(read_descriptor(fd));
    assert_int_equal(errno, EFBIG);
    close(fd);
}

static void test_file_without_end(void **state) {
    (void)state;
    assert_null(file_read("/dev/zero"));
    assert_int_equal(errno, EFBIG);
}

/* The first PATH_MAX - 1 bytes of this path name a file that exists. */
static void test_long_path_names_no_other_file(void **state) {
    (void)state;
    char slashes[PATH_MAX] = "";
    memset(slashes, '/', PATH_MAX - sizeof "proc/self/comm");
    const char *path = STR_FORMAT("%sproc/self/comm.of_another_process", slashes);
    assert_null(file_read(path));
    assert_int_equal(errno, ENAMETOOLONG);
    assert_string_equal(path + strlen(path) - 3, "...");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_file_of_proc), cmocka_unit_test(test_pipe),
                                       cmocka_unit_test(test_limit), cmocka_unit_test(test_file_without_end),
                                       cmocka_unit_test(test_long_path_names_no_other_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
