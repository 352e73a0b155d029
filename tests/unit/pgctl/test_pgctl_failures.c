/* Whatever call of the operating system fails, and whatever PostgreSQL and its programs refuse: each operation says
 * what it was, and succeeds when it is tried again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/platform/swap.h"
#include "base/str.h"
#include "pgctl/host/datadir.h"
#include "tests/unit/descriptors.h"
#include "tests/unit/failures.h"
#include "tests/unit/pgctl_world.h"

#define TRIES_MAX 100

static char open_at_first[DESCRIPTORS_TEXT_MAX];
static Position base;
static uint32_t epoch, timeline = 1;

static void must_name_the_failure(const char *text) {
    bool is_named = strstr(text, FAILURE_TEXT) != NULL || strstr(text, "not a directory") != NULL || /* of a program */
                    strstr(text, "cannot execute SQL commands in WAL sender") != NULL ||
                    strstr(text, "has changed since ttorch decided") != NULL; /* one of two looks at it has failed */
    if (!is_named)
        fail_msg("this does not say what has failed: %s", text);
}

/* Each try fails where none has failed before. One that gets through has met every place on its way. `restore` brings
 * back what a try that failed has changed. */
static struct operation_result survive(struct host *host, struct operation (*next)(void), void (*restore)(void)) {
    for (unsigned tries = 0; tries < TRIES_MAX; tries++) {
        failures_arm();
        struct operation_result result = run(host, next());
        failures_disarm();
        if (result.outcome == OUTCOME_DONE)
            return result;
        must_name_the_failure(result.error.text);
        if (restore != NULL)
            restore();
    }
    fail_msg("it never succeeds");
    return (struct operation_result){0};
}

/* A daemon that cannot begin ends, and the next one tries again. */
static void survive_opening(struct host *host) {
    const char *why;
    for (unsigned tries = 0; tries < TRIES_MAX; tries++) {
        failures_arm();
        why = host_try_open(host);
        failures_disarm();
        if (why == NULL)
            return;
        must_name_the_failure(why);
    }
    fail_msg("it never opens: %s", why);
}

static void shell(const char *format, const char *path, const char *other) {
    char command[512];
    snprintf(command, sizeof command, format, path, other);
    assert_int_equal(system(command), 0);
}

/* ---- a primary ---- */

static struct operation make(void) { return (struct operation){.kind = OP_INITDB, .data_id = 1}; }
static void unmake(void) { shell("rm -rf %s", a.data, ""); }
static struct operation start(void) { return simple(OP_START); }
static struct operation cut(void) { return detach(epoch); }

static struct operation lead(void) {
    epoch++;
    timeline++;
    return promote(base, timeline, epoch, 0, NULL);
}

static void lead_no_more(void) {
    must(&a, simple(OP_KILL));
    must(&a, simple(OP_START));
    base = must(&a, detach(epoch)).position;
}

static void a_becomes_a_primary(void) {
    descriptors_list(open_at_first);
    survive_opening(&a);
    keep_slot_of(&a, &b, 0);
    survive(&a, make, unmake);
    grow_old(&a);
    survive(&a, start, NULL);
    base = survive(&a, cut, NULL).position;
    survive(&a, lead, lead_no_more);
    until(is_durable, &a, "no durable write");
    until(has_login, &a, "no login");
}

/* ---- its standby ---- */

static struct operation copy(void) { return from(OP_CLONE, &a, 2); }
static struct operation stream(void) { return follow(&a, "b_2_9", epoch + 1); }
static struct operation wait_for_b(void) { return rule(OP_RULE, 1, "b_2_9"); }
static struct operation checkpoint(void) { return simple(OP_CHECKPOINT); }
static struct operation stop(void) { return simple(OP_STOP); }
static struct operation start_hidden(void) { return (struct operation){.kind = OP_START, .hidden = true}; }
static struct operation admit(void) { return simple(OP_ADMIT); }
static struct operation label(void) { return (struct operation){.kind = OP_LABEL, .data_id = 2}; }

static bool rejects_clients(void) { return strstr(refusal(&b, CLIENT), "pg_hba.conf rejects connection") != NULL; }

static void b_becomes_its_standby(void) {
    host_open(&b);
    keep_slot_of(&b, &a, 0);
    survive(&b, copy, NULL);
    must(&b, simple(OP_START));
    survive(&b, stream, NULL);
    until(is_streaming, &b, "does not stream");
    survive(&a, wait_for_b, NULL);
    survive(&a, checkpoint, NULL);
    survive(&b, label, NULL);
    survive(&b, stop, NULL);
    survive(&b, start_hidden, NULL);
    assert_true(rejects_clients());
    survive(&b, admit, NULL);
    while (rejects_clients()) /* until the postmaster has read it */
        run_loop(10);
    survive(&b, stream, NULL);
    until(is_streaming, &b, "does not stream");
}

static bool has_usable_data(const struct host *host) { return host->facts.data == DATA_COMPLETE; }
static bool has_refused_data(const struct host *host) { return host->facts.data == DATA_REFUSED; }

static void unreadable_for_a_moment(struct host *host, const char *file, enum operation_kind kind) {
    until(has_usable_data, host, "has no usable data directory");
    shell("chmod 0 %s/%s", host->data, file);
    must(host, simple(kind));
    until(has_refused_data, host, "can read it");
    shell("chmod 600 %s/%s", host->data, file);
    until(has_usable_data, host, "does not look at its data directory again");
}

static void a_file_is_unreadable_for_a_moment(void) {
    unreadable_for_a_moment(&a, "PG_VERSION", OP_CHECKPOINT);
    unreadable_for_a_moment(&a, "ttorch.label", OP_CHECKPOINT);
    unreadable_for_a_moment(&b, "ttorch.label", OP_STOP);
    unreadable_for_a_moment(&b, "global/pg_control", OP_STOP);
    must(&b, simple(OP_START));
    must(&b, stream());
    until(is_streaming, &b, "does not stream");
}

static bool has_complained_or_lets_c_in(const struct host *host) {
    return host->notices[0] != '\0' ||
           strcmp(sql(host, "SELECT count(*) > 0 FROM pg_hba_file_rules WHERE address = '127.0.0.9'"), "t") == 0;
}

/* The core says every few seconds who belongs to the cluster. */
static void who_comes_is_let_in(void) {
    struct slots slots = {.count = 2,
                          .list = {{.member = "b", .host = "127.0.0.1"}, {.member = "c", .host = "127.0.0.9"}}};
    a.notices[0] = '\0';
    failures_arm();
    for (unsigned i = 0; i < TRIES_MAX && (i == 0 || a.notices[0] != '\0'); i++) {
        a.notices[0] = '\0';
        pgctl_thread_keep_slots(a.pgctl, &slots);
        until(has_complained_or_lets_c_in, &a, "does nothing about c");
        run_loop(50); /* the reload that follows may fail, too */
        if (a.notices[0] != '\0')
            must_name_the_failure(a.notices);
    }
    assert_true(failures_disarm() > 0);
    assert_string_equal(sql(&a, "SELECT count(*) > 0 FROM pg_hba_file_rules WHERE address = '127.0.0.9'"), "t");
}

/* What it has not flushed meanwhile may be lost: if that cannot be mended, it is told. */
static bool warns_of_fsync(const struct host *host) {
    return strstr(host->notices, "what was written without fsync may not be on disk: ") != NULL;
}

static bool syncs(const struct host *host) { return strcmp(sql(host, "SHOW fsync"), "on") == 0; }

static void a_setting_is_taken_back(void) {
    a.notices[0] = '\0';
    failures_arm();
    sql(&a, "ALTER SYSTEM SET fsync = off");
    sql(&a, "SELECT pg_reload_conf()");
    until(warns_of_fsync, &a, "says nothing of fsync");
    failures_disarm();
    until(syncs, &a, "fsync stays off");
}

/* ---- a failover, and the old primary comes back ---- */

static struct operation take_over(void) { return promote(base, ++timeline, ++epoch, 0, NULL); }
static struct operation rewind_a(void) {
    struct operation operation = from(OP_REWIND, &b, 0);
    operation.base = base;
    return operation;
}

static struct operation compare(void) {
    return (struct operation){.kind = OP_COMPARE, .lineage_count = 1, .lineage = {{base.timeline, base.lsn}}};
}

/* Exchanges the directories in one step. If the probe saw the data directory gone in between, the next try would
 * rightly fail because it has changed. On a slow machine that can happen before every try. */
static void as_it_was(void) {
    const char *next = STR_FORMAT("%s.next", a.data);
    must(&a, simple(OP_KILL));
    shell("cp -a %s.kept %s", a.data, next);
    assert_int_equal(swap_directories(a.data, next, NULL), OK);
    shell("rm -rf %s", next, "");
}

static void a_is_rewound(void) {
    base = survive(&b, cut, NULL).position;
    must(&a, rule(OP_RULE, 0, NULL));
    sql(&a, "CREATE TABLE nobody_else_has ()");
    must(&a, simple(OP_KILL));
    must(&b, take_over());
    until(is_durable, &b, "no durable write");
    assert_int_equal(survive(&a, compare, NULL).within, WITHIN_NO);
    shell("cp -a %s %s.kept", a.data, a.data);
    survive(&a, rewind_a, as_it_was);
    until(is_streaming, &a, "does not stream");
}

/* PostgreSQL goes on meanwhile. */
static void the_next_daemon_finds_it(void) {
    char started[64];
    snprintf(started, sizeof started, "%s", sql(&a, "SELECT pg_postmaster_start_time()::text"));
    host_close(&a, true);
    survive_opening(&a);
    until(is_streaming, &a, "does not stream");
    assert_string_equal(sql(&a, "SELECT pg_postmaster_start_time()::text"), started);
}

static void closed(void) {
    host_close(&a, false);
    host_close(&b, false);
    assert_string_equal(descriptors_list((char[DESCRIPTORS_TEXT_MAX]){0}), open_at_first);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        LIFE(a_becomes_a_primary),
        LIFE(b_becomes_its_standby),
        LIFE(a_file_is_unreadable_for_a_moment),
        LIFE(who_comes_is_let_in),
        LIFE(a_setting_is_taken_back),
        LIFE(a_is_rewound),
        LIFE(the_next_daemon_finds_it),
        LIFE(closed),
    };
    return world_make() ? cmocka_run_group_tests(tests, world_begin, world_end) : 1;
}
