/* Running a program and waiting for it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/process/subprocess.h"

#define SCRIPT(text) ((const char *const[]){"sh", "-c", text, NULL})

static void test_arguments_stay_text(void **state) {
    char text[64];
    (void)state;
    assert_int_equal(
        subprocess_ask((const char *const[]){"echo", "it's $HOME; `id`", NULL}, STREAM_KEPT, text, sizeof text, NULL),
        0);
    assert_string_equal(text, "it's $HOME; `id`\n");
}

static void test_streams_and_status(void **state) {
    char text[64];
    struct error error;
    (void)state;
    assert_int_equal(subprocess_ask(SCRIPT("echo a; echo b >&2; exit 3"), STREAM_KEPT, text, sizeof text, &error), 3);
    assert_string_equal(text, "a\nb\n");
    assert_int_equal(subprocess_ask(SCRIPT("echo a; echo b >&2; kill $$"), STREAM_DROPPED, text, sizeof text, &error),
                     -1);
    assert_string_equal(text, "a\n");
    assert_int_not_equal(
        subprocess_ask((const char *const[]){"ttorch-none", NULL}, STREAM_KEPT, text, sizeof text, &error), 0);
    assert_string_equal(error.text, "ttorch-none is not installed");
}

static void test_a_long_text(void **state) {
    char text[64];
    struct subprocess counting = {.argv = SCRIPT("seq 100000"),
                                  .output = STREAM_KEPT,
                                  .errors = STREAM_DROPPED,
                                  .kept = text,
                                  .kept_size = sizeof text};
    (void)state;
    assert_int_not_equal(subprocess_run(&counting, NULL), 0);
    counting.keeps_end = true;
    assert_int_equal(subprocess_run(&counting, NULL), 0);
    assert_non_null(strstr(text, "99999\n100000\n"));
}

static void test_the_deadline_holds_with_and_without_output(void **state) {
    const char *const *scripts[] = {SCRIPT("exec sleep 600"), SCRIPT("exec sleep 600 >&-")};
    char text[64];
    struct error error;
    (void)state;
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        const struct subprocess hanging = {.argv = scripts[i],
                                           .output = STREAM_KEPT,
                                           .errors = STREAM_DROPPED,
                                           .kept = text,
                                           .kept_size = sizeof text,
                                           .deadline_ms = 100};
        assert_int_equal(subprocess_run(&hanging, &error), -1);
        assert_non_null(strstr(error.text, "did not end within"));
    }
}

static struct subprocess_group *group;

static void end_group(int number) {
    (void)number;
    subprocess_group_end(group);
}

/* The child keeps the pipe open as long as it lives. */
static void test_a_group_ends_with_its_children_and_for_good(void **state) {
    char byte;
    int ends[2];
    (void)state;
    assert_int_equal(pipe(ends), 0);
    group = mmap(NULL, sizeof *group, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(group, MAP_FAILED);
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = end_group}, NULL);
    struct subprocess subprocess = {.argv = SCRIPT("sleep 60 & kill -USR1 $PPID; wait"),
                                    .output = ends[1],
                                    .errors = STREAM_DROPPED,
                                    .group = group};
    assert_int_equal(subprocess_run(&subprocess, NULL), -1);
    subprocess.argv = SCRIPT("echo too late");
    assert_int_equal(subprocess_run(&subprocess, NULL), -1);
    close(ends[1]);
    assert_int_equal(poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, 20000), 1);
    assert_int_equal(read(ends[0], &byte, 1), 0);
    close(ends[0]);
}

static void test_the_environment(void **state) {
    char text[64];
    const struct subprocess printing = {.argv = SCRIPT("echo $LC_ALL $LANGUAGE $PGBACKREST_STANZA $PGOPTIONS $OTHER"),
                                        .output = STREAM_KEPT,
                                        .errors = STREAM_KEPT,
                                        .kept = text,
                                        .kept_size = sizeof text,
                                        .variable = "PGOPTIONS=ours"};
    static const char *const names[] = {"LC_ALL", "LANGUAGE", "PGBACKREST_STANZA", "PGOPTIONS", "OTHER"};
    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        setenv(names[i], "theirs", 1);
    assert_int_equal(subprocess_run(&printing, NULL), 0);
    assert_string_equal(text, "C.UTF-8 ours theirs\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_arguments_stay_text),
                                       cmocka_unit_test(test_streams_and_status),
                                       cmocka_unit_test(test_a_long_text),
                                       cmocka_unit_test(test_the_deadline_holds_with_and_without_output),
                                       cmocka_unit_test(test_a_group_ends_with_its_children_and_for_good),
                                       cmocka_unit_test(test_the_environment)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
