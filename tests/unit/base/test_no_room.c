/* Files and the log, when nothing more can be allocated or read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/spare_files.h"
#include "base/str.h"

static char top[64];
static bool is_full;

int __real_open64(const char *path, int flags, mode_t mode);
int __wrap_open64(const char *path, int flags, mode_t mode);
int __wrap_open64(const char *path, int flags, mode_t mode) {
    if (!is_full || (flags & O_CREAT) == 0 || file_exists(path))
        return __real_open64(path, flags, mode);
    errno = ENOSPC;
    return -1;
}

static int fill_disk(void **state) {
    (void)state;
    snprintf(top, sizeof top, "/tmp/ttorch-no-room-XXXXXX");
    assert_non_null(mkdtemp(top));
    spare_files_offer(top);
    spare_files_refill();
    is_full = true;
    return 0;
}

static int remove_disk(void **state) {
    (void)state;
    is_full = false;
    return system(STR_FORMAT("rm -r %s", top));
}

static status put(const char *name, mode_t mode, const char *text) {
    return file_write(STR_FORMAT("%s/%s", top, name), mode, text, &(struct error){0});
}

static void assert_has(const char *name, const char *text) {
    char *found = file_read(STR_FORMAT("%s/%s", top, name));
    assert_string_equal(found, text);
    free(found);
}

static void test_published_files_do_not_use_the_spares_up(void **state) {
    unsigned written = 0;
    (void)state;
    while (written < 100 && put("topology", 0644, "for all") == OK)
        written++;
    assert_int_equal(written, 16);
    for (unsigned i = 200; i > 0; i--) {
        assert_int_equal(put("pledge", 0600, STR_FORMAT("%u", i)), OK);
        assert_has("pledge", STR_FORMAT("%u", i));
    }
    assert_int_equal(file_touch(STR_FORMAT("%s/mark", top), &(struct error){0}), OK);
    assert_has("mark", "");
    is_full = false;
    spare_files_refill();
    is_full = true;
    assert_int_equal(put("topology", 0644, "again"), OK);
}

/* A crash has come between the link and the rename. */
static void test_a_file_in_use_is_not_overwritten(void **state) {
    (void)state;
    assert_int_equal(put("pledge", 0600, "7"), OK);
    spare_files_recycle(STR_FORMAT("%s/pledge", top));
    assert_int_equal(put("other", 0600, "8"), OK);
    assert_has("pledge", "7");
}

static void test_the_log_does_not_wait_for_its_reader(void **state) {
    static char text[1 << 21];
    int ends[2], saved = dup(STDERR_FILENO);
    (void)state;
    assert_int_equal(pipe(ends), 0);
    dup2(ends[1], STDERR_FILENO);
    for (unsigned i = 0; i < 2000; i++)
        log_error("%900u", i);
    ssize_t length = read(ends[0], text, sizeof text - 1);
    log_error("the reader is back");
    dup2(saved, STDERR_FILENO);
    assert_true(length > 0 && read(ends[0], text, sizeof text - 1) > 0);
    assert_true(str_starts_with(text, "the reader of this log was too slow"));
    assert_non_null(strstr(text, "the reader is back"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_published_files_do_not_use_the_spares_up, fill_disk, remove_disk),
        cmocka_unit_test_setup_teardown(test_a_file_in_use_is_not_overwritten, fill_disk, remove_disk),
        cmocka_unit_test(test_the_log_does_not_wait_for_its_reader)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
