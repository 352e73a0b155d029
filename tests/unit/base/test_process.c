/* Starting a program without waiting, the supervisor, and the background writer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/process/background.h"
#include "base/process/fork.h"
#include "base/process/subprocess.h"
#include "base/process/supervisor.h"

#define SCRIPT(text) ((const char *const[]){"sh", "-c", text, NULL})
#define NOTES_MAX    64

static void add_note(void *notes, const char *text) {
    size_t length = strlen(notes);
    snprintf((char *)notes + length, NOTES_MAX - length, "[%s]", text);
}

static void test_lines_and_the_signal_are_reported(void **state) {
    char notes[NOTES_MAX] = "";
    struct subprocess_failure failure;
    const struct subprocess program = {.argv = SCRIPT("pwd; printf 'a\\r\\nb'; kill -9 $$"),
                                       .output = STREAM_KEPT,
                                       .errors = STREAM_DROPPED,
                                       .directory = "/proc",
                                       .line = add_note,
                                       .user = notes,
                                       .ret_failure = &failure};
    (void)state;
    assert_int_equal(subprocess_run(&program, NULL), -1);
    assert_string_equal(notes, "[/proc][a][b]");
    assert_int_equal(failure.signal, SIGKILL);
}

static void test_a_missing_program_fails_the_start(void **state) {
    struct subprocess program = {
        .argv = (const char *const[]){"/missing", NULL}, .output = STREAM_DROPPED, .errors = STREAM_DROPPED};
    pid_t pid;
    (void)state;
    for (int i = 0; i < 2; i++) {
        program.is_detached = i == 1;
        assert_int_equal(subprocess_start(&program, &pid, NULL), FAILED);
        assert_int_equal(errno, ENOENT);
        assert_int_equal(fork_reap(FORK_ANY_CHILD, NULL), -1);
    }
}

static void test_an_interrupt_is_for_the_interactive_program(void **state) {
    const struct subprocess editor = {.argv = SCRIPT("kill -INT $PPID $$"),
                                      .output = STREAM_DROPPED,
                                      .errors = STREAM_DROPPED,
                                      .is_interactive = true};
    (void)state;
    signal(SIGINT, SIG_DFL);
    assert_int_equal(subprocess_run(&editor, NULL), -1);
}

/* Starts work and a detached server, and sends the server's number. Exits with the signal that has ended the work. */
static _Noreturn void supervise_sleepers(int link) {
    struct subprocess sleeper = {.argv = SCRIPT("ulimit -c 0; exec sleep 60"),
                                 .output = STREAM_DROPPED,
                                 .errors = STREAM_DROPPED,
                                 .resets_signals = true};
    struct supervision supervision = {.link = link, .orphan_signal = SIGUSR1};
    pid_t server;
    if (!supervisor_adopt_orphans() || subprocess_start(&sleeper, &supervision.work, NULL) != OK)
        _exit(0);
    sleeper.is_detached = true;
    if (subprocess_start(&sleeper, &server, NULL) != OK || write(link, &server, sizeof server) < 0)
        _exit(0);
    _exit(WTERMSIG(supervisor_watch(supervision)));
}

static void test_nothing_outlives_the_caller(void **state) {
    struct supervisor supervisor = {0};
    pid_t server = 0;
    (void)state;
    if (supervisor_fork(&supervisor, false) == 0)
        supervise_sleepers(supervisor.link);
    assert_int_equal(read(supervisor.link, &server, sizeof server), sizeof server);
    assert_int_equal(getsid(server), server);
    assert_true(supervisor_is_running(&supervisor));
    close(supervisor.link);
    assert_int_equal(WEXITSTATUS(fork_wait(supervisor.pid)), SIGUSR1);
    assert_int_equal(kill(server, 0), -1);
}

static struct supervisor start_without_work(void) {
    struct supervisor supervisor = {0};
    if (supervisor_fork(&supervisor, false) == 0)
        _exit(supervisor_watch((struct supervision){.link = supervisor.link}) != 0);
    return supervisor;
}

static void test_a_stop_differs_from_a_lost_caller(void **state) {
    struct supervisor supervisor = start_without_work();
    (void)state;
    assert_true(supervisor_stop(&supervisor, 0));
    supervisor = start_without_work();
    close(supervisor.link);
    assert_int_equal(WEXITSTATUS(fork_wait(supervisor.pid)), 1);
}

static sem_t is_hanging, may_continue;

static void write_note(void *notes, void *text) {
    if (strcmp(text, "hang") == 0) {
        sem_post(&is_hanging);
        sem_wait(&may_continue);
    }
    add_note(notes, text);
}

static void test_a_hung_write_holds_up_only_its_writer(void **state) {
    char slow_notes[NOTES_MAX] = "", quick_notes[NOTES_MAX] = "";
    struct background slow = BACKGROUND(write_note, slow_notes), quick = BACKGROUND(write_note, quick_notes);
    (void)state;
    sem_init(&is_hanging, 0, 0);
    sem_init(&may_continue, 0, 0);
    assert_true(background_submit(&slow, strdup("hang")));
    sem_wait(&is_hanging);
    assert_true(background_submit(&slow, strdup("old")));
    assert_true(background_submit(&slow, strdup("new")));
    assert_int_equal(background_keep_thread(&quick), 0);
    assert_true(background_submit(&quick, strdup("other")));
    background_finish(&quick);
    assert_string_equal(quick_notes, "[other]");
    sem_post(&may_continue);
    background_finish(&slow);
    assert_string_equal(slow_notes, "[hang][new]");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_lines_and_the_signal_are_reported),
                                       cmocka_unit_test(test_a_missing_program_fails_the_start),
                                       cmocka_unit_test(test_an_interrupt_is_for_the_interactive_program),
                                       cmocka_unit_test(test_nothing_outlives_the_caller),
                                       cmocka_unit_test(test_a_stop_differs_from_a_lost_caller),
                                       cmocka_unit_test(test_a_hung_write_holds_up_only_its_writer)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
