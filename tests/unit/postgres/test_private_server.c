/* The launcher of a private server, with a shell script in the place of PostgreSQL. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "base/file.h"
#include "base/platform/subtree.h"
#include "base/str.h"
#include "postgres/server/private_server.h"

static const char script[] = "#!/bin/sh\necho \"$@\"\n"
                             "printf '%s\\n' $$ \"$2\" 1 5432 \"$2\" '' '1 1' 'ready   ' >\"$2/postmaster.pid\"\n"
                             "exec sleep 600\n";

static status check_alive(void *user, struct error *error) {
    return private_server_is_alive(*(const pid_t *)user) ? OK : error_set(error, "ended");
}

static void test_start_wait_and_stop(void **state) {
    char directory[] = "/tmp/ttorch-private-XXXXXX", wish[] = "archive_mode=on";
    struct error error;
    pid_t pid;
    int how;
    (void)state;
    assert_non_null(mkdtemp(directory));
    assert_int_equal(file_write(STR_FORMAT("%s/postgres", directory), 0700, script, &error), OK);
    const struct private_server server = {.programs = directory,
                                          .data_directory = directory,
                                          .socket_directory = "a,b",
                                          .hba_file = "hba",
                                          .log = STR_FORMAT("%s/log", directory),
                                          .settings = (char *const[]){wish},
                                          .settings_count = 1};
    struct private_server_wait ready = {
        .data_directory = directory, .attend = check_alive, .user = &pid, .deadline = time_now() + msec(60000)};
    assert_int_equal(private_server_start(&server, &pid, &error), OK);
    assert_int_equal(private_server_wait(&ready, &error), OK);

    char *log = file_read(server.log);
    assert_non_null(strstr(log, "archive_mode=on -c listen_addresses= "));
    assert_non_null(strstr(strstr(log, wish), "archive_mode=off"));
    assert_non_null(strstr(log, "unix_socket_directories=\"a,b\""));
    assert_null(strstr(log, "autovacuum"));
    free(log);

    assert_int_equal(subtree_remove(directory, &error), OK);
    ready.deadline = time_now();
    assert_int_equal(private_server_wait(&ready, &error), FAILED);
    assert_non_null(strstr(error.text, "did not start in time"));

    assert_true(private_server_stop(pid, true, time_now() + msec(60000)));
    assert_int_equal(private_server_wait(&ready, &error), FAILED);
    assert_string_equal(error.text, "ended");
    assert_int_equal(waitpid(pid, &how, 0), pid);
    assert_int_equal(WTERMSIG(how), SIGINT);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_start_wait_and_stop)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
