/* Operations that follow others: nothing that one leaves behind may change what the next one does. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "guard/process.h"
#include "model/restore.h"
#include "tests/unit/pgctl_script.h"

static void must_end(enum operation_outcome outcome) {
    until(results_count > 0);
    assert_int_equal(results_count, 1);
    if (results[0].outcome != outcome)
        fail_msg("outcome %d: %s", results[0].outcome, results[0].error.text);
    results_count = 0;
}

/* ---- RULE ---- */

static void rule_is_loaded_for(const char *standby) {
    struct operation rule = {.kind = OP_RULE, .rule = {.needed = 1, .names_count = 1}};
    char loaded[1200];
    snprintf(rule.rule.names[0], sizeof rule.rule.names[0], "%s", standby);
    operate(rule);
    answer("current_setting('synchronous_standby_names') IN", "f|f");
    snprintf(loaded, sizeof loaded, "t|%s|~", pgctl->pgconf.synchronous_standby_names);
    answer("pg_conf_load_time() >= to_timestamp", loaded);
}

/* A WAL sender that has not loaded the new rule would let commits return that the new standby does not have. */
static void test_each_rule_waits_for_the_senders_of_its_time(void **state) {
    static const char *const busy[] = {"100|f", "200|f"}, *const ready[] = {"100|t", "200|t"};
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        rule_is_loaded_for(i == 0 ? "b_1_1" : "c_1_1");
        answer("WalSenderMain", busy[i]);
        assert_int_equal(results_count, 0);
        answer("WalSenderMain", ready[i]);
        answer("pg_current_wal_insert_lsn", "5000");
        must_end(OUTCOME_DONE);
    }
}

/* ---- PROMOTE, which fails, and FOLLOW ---- */

static void follows(uint32_t epoch) {
    struct operation follow = {.kind = OP_FOLLOW, .epoch = epoch, .upstream = {.host = "127.0.0.1", .port = 5432}};
    snprintf(follow.upstream.name, sizeof follow.upstream.name, "b");
    snprintf(follow.application_name, sizeof follow.application_name, "a_1_%u", epoch);
    operate(follow);
    must_end(OUTCOME_DONE);
}

/* It would look for timelines that never came to be, and reach none of its primary's. */
static void test_a_promotion_that_failed_leaves_no_timelines(void **state) {
    const Position base = {.timeline = 1, .lsn = 1000};
    (void)state;
    pgctl->facts.server = SERVER_STANDBY;
    follows(1);
    operate((struct operation){.kind = OP_PROMOTE, .epoch = 2, .base = base, .timeline = 4});
    answer("pg_get_replication_slots", "t|t|1000|~");
    answer("IDENTIFY_SYSTEM", "7|1"); /* to have a session */
    answer("IDENTIFY_SYSTEM", "7|1");
    assert_true(has_file("pg_wal/00000003.history"));
    answer("pg_conf_load_time() >= to_timestamp", NULL);
    must_end(OUTCOME_FAILED);
    follows(3);
    assert_false(has_file("pg_wal/00000003.history"));
}

/* ---- CHECKPOINT, whose session the next operation takes over ---- */

/* The session may have been lost in between. An error in the new one is the operation's own. */
static void test_a_kept_session_is_replaced_once(void **state) {
    (void)state;
    for (unsigned lagging = 0; lagging < 3; lagging++) {
        operate((struct operation){.kind = OP_CHECKPOINT});
        answer("CHECKPOINT", "");
        for (unsigned look = 0; look <= lagging; look++)
            answer("flush_lsn < redo_lsn", look < lagging ? "f" : "t");
        for (unsigned repeat = 0; repeat < 2; repeat++) { /* the second one takes longer, so it is the last */
            until(is_asked("=CHECKPOINT"));
            ahead += msec(repeat == 0 ? 200 : 5000);
            answer("=CHECKPOINT", "");
        }
        must_end(OUTCOME_DONE);
        operate((struct operation){.kind = OP_CHECKPOINT});
        answer("CHECKPOINT", NULL);
        assert_int_equal(results_count, 0);
        answer("CHECKPOINT", NULL);
        assert_false(is_asked("CHECKPOINT"));
        must_end(OUTCOME_FAILED);
    }
}

/* ---- KILL ---- */

static unsigned cancelled(void) {
    unsigned count = 0;
    for (unsigned i = 0; i < results_count; i++)
        count += results[i].outcome == OUTCOME_CANCELLED;
    return count;
}

static void test_a_cancelled_operation_is_told_once(void **state) {
    (void)state;
    operate((struct operation){.kind = OP_CHECKPOINT});
    until(is_asked("CHECKPOINT"));
    operate((struct operation){.kind = OP_KILL});
    until(kills > 0);
    server_changes(GUARD_DOWN);
    until(results_count == 2);
    operate((struct operation){.kind = OP_KILL});
    until(results_count > 2);
    assert_int_equal(cancelled(), 1);
}

/* ---- the error of an operation ---- */

__attribute__((noinline)) static void soil_stack(void) {
    volatile char bytes[16384];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = 1;
}

static void test_a_refusal_has_no_hint_of_earlier_work(void **state) {
    (void)state;
    operate((struct operation){.kind = OP_CHECKPOINT});
    until(is_asked("CHECKPOINT"));
    soil_stack();
    op_refuse(pgctl, "not now");
    must_end(OUTCOME_REFUSED);
    assert_int_equal(results[0].error.hint[0], '\0');
    assert_false(results[0].error.is_timeout);
}

/* ---- STOP ---- */

/* PostgreSQL names its processes so. */
static pid_t make_sender(void) {
    char title[128] = "";
    pid_t pid = fork();
    if (pid == 0) {
        execl("/bin/sleep", "postgres: b: walsender streaming 0/5000", "300", NULL);
        _exit(127);
    }
    until(process_title(pid, title, sizeof title) && strstr(title, "walsender") != NULL);
    return pid;
}

static void end_sender(pid_t pid) {
    assert_int_equal(sigqueue(pid, SIGKILL, (union sigval){0}), 0);
    assert_int_equal(waitpid(pid, NULL, 0), pid);
}

static void begin_stop(void) {
    struct operation stop = {.kind = OP_STOP, .rule = {.names_count = 1, .names = {"b_1_1"}}};
    pgctl->guard_state.server = GUARD_RUNNING;
    pgctl->facts.closed = pgctl->facts.finished = false;
    pgctl->probe.was_primary = true;
    operate(stop);
    answer("pg_stat_replication", "");
}

/* After a switchover back, too, the standby gets the last WAL, and the archive gets its time. */
static void test_the_second_stop_is_as_patient_as_the_first(void **state) {
    (void)state;
    write_control(CONTROL_SHUT_DOWN);
    for (unsigned i = 0; i < 2; i++) {
        kills = 0; /* it is asked again at each look */
        pid_t sender = make_sender();
        begin_stop();
        until(pgctl->facts.closed); /* it has looked at the senders once */
        assert_false(was_ended(sender));
        ahead += msec(1000); /* it takes no WAL */
        until(was_ended(sender));
        end_sender(sender);
        until(pgctl->facts.finished);
        assert_int_equal(kills, 0);
        ahead += msec(10000);
        until(kills > 0);
        server_changes(GUARD_DOWN);
        must_end(OUTCOME_DONE);
        ahead += msec(60000);
    }
}

/* ---- START ---- */

static void write_segment(unsigned number) {
    static struct {
        uint16_t magic, info;
        uint32_t timeline;
        uint64_t address;
        uint8_t rest[(1 << 20) - 16];
    } segment = {.magic = 0xD110, .timeline = 1};
    char path[PATH_MAX];
    segment.address = (uint64_t)number << 20;
    snprintf(path, sizeof path, "%s/pg_wal/0000000100000000%08X", data, number);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_int_equal(fwrite(&segment, sizeof segment, 1, file), 1);
    fclose(file);
}

static void server_ends_at_once(void) {
    pgctl->guard_state.server = GUARD_RUNNING;
    until(is_asked("AS is_standby"));
    server_changes(GUARD_DOWN);
}

/* Somebody has changed a setting with which PostgreSQL does not start, and corrects it wrongly. */
static void test_each_start_that_fails_gets_the_former_settings(void **state) {
    (void)state;
    write_segment(1);
    write_file("../postgresql/started.conf", "shared_buffers 16384");
    for (unsigned i = 0; i < 2; i++) {
        pgctl->guard_state.server = GUARD_DOWN;
        operate((struct operation){.kind = OP_START});
        end_program("pg_controldata", 0, "");
        server_ends_at_once();
        end_program("pg_controldata", 0, ""); /* it may need more connections than before */
        end_program("-C shared_buffers", 0, "999999999\n");
        pgctl->guard_state.server = GUARD_RUNNING;
        answer("AS is_standby", "t|0/0");
        must_end(OUTCOME_DONE);
        assert_string_equal(pgctl->fallback.names, "shared_buffers");
    }
}

static void test_only_requested_data_is_put_in_place(void **state) {
    char command[400];
    (void)state;
    snprintf(command, sizeof command,
             "cp -r %s %s" RESTORED_SUFFIX " && touch %s" RESTORED_SUFFIX "/" RESTORE_UNREQUESTED, data, data, data);
    assert_int_equal(system(command), 0);
    pgctl->guard_state.server = GUARD_DOWN;
    operate((struct operation){.kind = OP_RESTORE, .data_id = 2});
    until(results_count > 0);
    assert_non_null(strstr(results[0].error.text, "is of another restore"));
    must_end(OUTCOME_FAILED);
}

/* ---- a PostgreSQL that ttorch did not start ---- */

static bool stranger_runs(void) {
    struct stranger stranger;
    stranger_in_directory(&stranger, data, pgctl->config->postgresql.bin_directory, true);
    return stranger.pid != 0;
}

/* An operator has started it since pgctl last looked. A shell stands in for it, and ends with its input. */
static void test_each_operation_looks_for_a_stranger(void **state) {
    static const enum operation_kind kinds[] = {OP_ADOPT, OP_CLONE, OP_REWIND, OP_START, OP_RECOVER, OP_RESTORE};
    char command[200];
    (void)state;
    snprintf(command, sizeof command, "cp /bin/sh %s/bin/postgres && cp -r %s %s" RESTORED_SUFFIX, top, data, data);
    assert_int_equal(system(command), 0);
    snprintf(command, sizeof command, "cd %s && ../bin/postgres; exit", data);
    pgctl->guard_state.server = GUARD_DOWN;
    for (unsigned i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        pgctl_look_at_data(pgctl);
        assert_int_equal(pgctl->data.state, DATA_COMPLETE);
        FILE *stranger = popen(command, "we");
        assert_non_null(stranger);
        until(stranger_runs());
        operate((struct operation){.kind = kinds[i], .data_id = 2});
        until(results_count > 0 || programs > 0);
        pclose(stranger);
        if (programs > 0 || results[0].outcome != OUTCOME_REFUSED || pgctl->data.state != DATA_REFUSED)
            fail_msg("%s did not refuse", operation_kind_name(kinds[i]));
        must_end(OUTCOME_REFUSED);
    }
}

/* ---- diverged WAL ---- */

/* A rewind that failed is followed by another one, from another primary. */
static void test_only_the_newest_diverged_wal_is_listed(void **state) {
    struct error error;
    (void)state;
    for (unsigned number = 1; number <= 3; number++)
        write_segment(number);
    pgctl->op.steps = &rewind_steps;
    assert_int_equal(diverged_copy(pgctl, (Position){.timeline = 1, .lsn = (1 << 20) + 100}, &error), OK);
    assert_int_equal(pgctl->diverged.segments, 3);
    child_cancel(&pgctl->op.child);
    assert_int_equal(diverged_copy(pgctl, (Position){.timeline = 1, .lsn = (3 << 20) + 100}, &error), OK);
    assert_int_equal(pgctl->diverged.segments, 1);
    assert_int_equal(pgctl->diverged.timelines_count, 1);
    assert_int_equal(pgctl->diverged.timelines[0].lsn, (3 << 20) + 100);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        scripted_test(test_each_rule_waits_for_the_senders_of_its_time),
        scripted_test(test_a_promotion_that_failed_leaves_no_timelines),
        scripted_test(test_a_kept_session_is_replaced_once),
        scripted_test(test_a_cancelled_operation_is_told_once),
        scripted_test(test_a_refusal_has_no_hint_of_earlier_work),
        scripted_test(test_the_second_stop_is_as_patient_as_the_first),
        scripted_test(test_each_start_that_fails_gets_the_former_settings),
        scripted_test(test_only_requested_data_is_put_in_place),
        scripted_test(test_each_operation_looks_for_a_stranger),
        scripted_test(test_only_the_newest_diverged_wal_is_listed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
