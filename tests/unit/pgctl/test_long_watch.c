/* What pgctl watches for weeks: news that comes a second time counts, and what is over is forgotten. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "pgctl/rehearsal/rehearse_checks.h"
#include "pgctl/watch/clients.h"
#include "pgctl/watch/files.h"
#include "tests/unit/pgctl_script.h"

/* ---- orders that the guard could not take ---- */

static void test_a_reload_for_who_comes_is_repeated(void **state) {
    struct error error;
    (void)state;
    pgctl->probe.answered = true;
    guard_fails = true;
    assert_int_equal(files_write_hba(pgctl, &error), FAILED);
    guard_fails = false;
    assert_int_equal(files_write_hba(pgctl, &error), OK); /* its text is what it was */
    assert_int_equal(reloads, 1);
    assert_int_equal(files_write_hba(pgctl, &error), OK);
    assert_int_equal(reloads, 1);
}

/* An operator has changed a setting of the cluster, and this host had no guard, or no room, for a moment. */
static void test_settings_that_were_not_loaded_are_tried_again(void **state) {
    struct config *config = malloc(sizeof *config);
    struct error error;
    (void)state;
    memcpy(config, pgctl->config, sizeof *config);
    guard_fails = true;
    assert_int_equal(pgctl_reload(pgctl, config, &error), FAILED);
    slots_look_soon(pgctl);
    guard_fails = false;
    until(reloads > 0);
}

/* Until then commits wait for no standby. */
static void test_a_setting_is_taken_back_once_the_guard_answers(void **state) {
    (void)state;
    PGresult *found = make_result(overrides_sql(pgctl), "synchronous_standby_names||postgresql.auto.conf|3");
    guard_fails = true;
    overrides_found(pgctl, found);
    PQclear(found);
    assert_string_equal(pgctl->facts.taken_back, "");
    guard_fails = false;
    until(pgctl->facts.taken_back[0] != '\0');
    assert_non_null(strstr(pgctl->facts.taken_back, "synchronous_standby_names"));
}

/* ---- slots of subscribers ---- */

static void want_subscriber(const char *name) {
    Slot *slot = &pgctl->slots.wanted.subscribers[pgctl->slots.wanted.subscribers_count++];
    *slot = (Slot){.logical = true};
    snprintf(slot->name, sizeof slot->name, "%s", name);
    snprintf(slot->plugin, sizeof slot->plugin, "pgoutput");
    snprintf(slot->database, sizeof slot->database, "shop");
    pgctl->slots.known = true;
}

static void judge_subscribers(const char *rows) {
    PGresult *found = make_result(subscribers_sql, rows);
    subscribers_judge(&pgctl->subscribers, found);
    PQclear(found);
}

#define NO_SLOT    "~|~|~|~|~|~|~|~|~|~|~|~|t"
#define SLOT(name) name "|t|pgoutput|shop|~|100|100|7|f|0|false|false|t"

static void test_each_logical_slot_is_made(void **state) {
    (void)state;
    pgctl->facts.server = SERVER_PRIMARY;
    want_subscriber("first");
    want_subscriber("second");
    judge_subscribers(NO_SLOT);
    answer("pg_create_logical_replication_slot('first'", "first");
    judge_subscribers(SLOT("first"));
    assert_true(is_asked("pg_create_logical_replication_slot('second'"));
}

/* The subscriber has read on since: an old copy would send it rows again. */
static void test_a_copied_slot_is_installed_once(void **state) {
    struct subscriber *known = &pgctl->subscribers.list[0];
    char path[PATH_MAX];
    (void)state;
    want_subscriber("copied");
    *known = (struct subscriber){.name = "copied", .there.state = "00ff", .installs = true};
    pgctl->subscribers.answered_at = time_now();
    snprintf(pgctl->facts.slot_waits, sizeof pgctl->facts.slot_waits, "copied");
    subscribers_install(&pgctl->subscribers);
    assert_true(has_file("pg_replslot/copied/state"));
    snprintf(path, sizeof path, "%s/pg_replslot/copied/state", data);
    assert_int_equal(unlink(path), 0);
    *strrchr(path, '/') = '\0';
    assert_int_equal(rmdir(path), 0); /* PostgreSQL did not take it */
    snprintf(pgctl->facts.slot_waits, sizeof pgctl->facts.slot_waits, "copied");
    subscribers_install(&pgctl->subscribers);
    assert_false(has_file("pg_replslot/copied"));
}

/* Its positions belong to WAL that a restore gives up. PostgreSQL could never decode from there. */
static void test_a_copied_slot_is_not_installed_in_other_data(void **state) {
    static const enum operation_kind kinds[] = {OP_RESTORE, OP_REWIND, OP_REPLACE};
    (void)state;
    want_subscriber("copied");
    for (unsigned i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        pgctl->subscribers.list[0] = (struct subscriber){.name = "copied", .there.state = "00ff", .installs = true};
        pgctl->subscribers.answered_at = time_now();
        operate((struct operation){.kind = kinds[i]});
        until(results_count > i);
        subscribers_install(&pgctl->subscribers);
        assert_false(has_file("pg_replslot/copied"));
    }
}

/* A failover would lose it, so the warning stays until the operator has added the slot. */
static void test_a_slot_that_is_not_kept_is_reported_until_it_is(void **state) {
    const struct problems *problems = &pgctl->subscribers.problems;
    (void)state;
    pgctl->facts.server = SERVER_PRIMARY;
    for (unsigned round = 0; round < 3; round++) {
        judge_subscribers(SLOT("orders"));
        assert_int_equal(problems->count, 1);
        assert_non_null(strstr(problems->list[0].text, "orders"));
    }
    want_subscriber("orders");
    judge_subscribers(SLOT("orders"));
    assert_int_equal(problems->count, 0);
}

/* ---- programs that are replaced while the server runs ---- */

static bool checked;
static void next_check(struct rehearsal *of) {
    (void)of;
    checked = true;
}

static void install_programs(void) {
    char path[PATH_MAX];
    for (const char *const *name = postgresql_programs; *name != NULL; name++) {
        snprintf(path, sizeof path, "../bin/%s", *name);
        write_file(path, ""); /* another inode each time */
        snprintf(path, sizeof path, "%s/bin/%s", top, *name);
        assert_int_equal(chmod(path, 0700), 0);
    }
}

static unsigned problems_of_programs(const char *version) {
    const struct check *check = rehearse_checks;
    while (strcmp(check->name, "PostgreSQL's programs") != 0)
        check++;
    memset(&pgctl->rehearsal.found, 0, sizeof pgctl->rehearsal.found);
    checked = false;
    check->begin(&pgctl->rehearsal);
    if (version != NULL)
        end_program("--version", 0, version);
    assert_true(checked);
    return pgctl->rehearsal.found.count;
}

static void test_wrong_programs_are_reported_until_they_are_replaced(void **state) {
    (void)state;
    pgctl->rehearsal.next = next_check;
    install_programs();
    assert_int_equal(problems_of_programs("postgres (PostgreSQL) 14.9\n"), 1);
    assert_int_equal(problems_of_programs(NULL), 1); /* they are the same still */
    install_programs();
    assert_int_equal(problems_of_programs("postgres (PostgreSQL) 15.9\n"), 0);
    assert_int_equal(problems_of_programs(NULL), 0);
}

/* ---- what clients meet ---- */

static void look_with_log(const char *settings) {
    PGresult *found = make_result("SELECT destination, log_level, language, major, catalogs, most, used, transactions, "
                                  "delaying_pid, delaying, slots, slow_pid, slow, long_work, oldest, oldest_in, "
                                  "prepared, prepared_in, blocker, queued, long_writer, holder, idle",
                                  STR_FORMAT("%s|15|/nowhere|100|1|0", settings));
    clients_found(pgctl, found);
    PQclear(found);
    ahead += msec(5000);
}

static void look_at_clients(void) { look_with_log("stderr|warning|C"); }

static void test_a_log_that_cannot_be_counted_is_reported(void **state) {
    static const char *const rows[][2] = {{"syslog|warning|C", "ttorch config set log_destination='stderr,syslog'"},
                                          {"stderr|fatal|C", ""}, /* this member wants no alert for errors */
                                          {"stderr|panic|C", "ttorch config set log_min_messages='error'"},
                                          {"stderr|error|xx_XX", "ttorch config set lc_messages='C'"},
                                          {"syslog, CSVLOG|error|en_US.UTF-8", ""}};
    const struct problems *problems = &pgctl->clients.problems;
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        look_with_log(rows[i][0]);
        assert_string_equal(problems->count > 0 ? problems->list[0].remedy : "", rows[i][1]);
    }
}

static void test_a_refused_login_counts_for_a_minute(void **state) {
    (void)state;
    write_file("../postgresql/postgresql.log", "FATAL:  password authentication failed for user \"old\"\n");
    look_at_clients();
    assert_int_equal(pgctl->facts.clients.refused, 0);
    FILE *log = fopen(pgctl->log_path, "a");
    assert_non_null(log);
    fputs("FATAL:  password authentication failed for user \"new\"\n", log);
    fclose(log);
    for (unsigned i = 0; i < CLIENTS_SLICES; i++) {
        look_at_clients();
        assert_int_equal(pgctl->facts.clients.refused, 1);
    }
    look_at_clients();
    assert_int_equal(pgctl->facts.clients.refused, 0);
}

/* ---- replay ---- */

static void test_each_pause_is_explained(void **state) {
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        pause_seen(pgctl, true);
        end_program("pg_controldata", 0, "max_connections setting:              200\n");
        answer("max_connections", "max_connections");
        assert_true(pgctl->facts.replay_paused);
        pause_seen(pgctl, true);
        pause_seen(pgctl, false);
        assert_false(pgctl->facts.replay_paused);
    }
    assert_int_equal(programs, 2);
}

#define STANDBY "t|5000|~|5000|~|1|1|0|~|100|f|f|f|f|~|~|1|f|f|f|~|f"

static void standby_starts(const char *timeline) {
    struct guard_state before = pgctl->guard_state;
    pgctl->guard_state.exits++;
    pgctl->op.started = true;
    probe_guard_changed(pgctl, &before);
    for (unsigned i = 0; i < 2; i++) { /* it must be the same before and after the question for the LSN */
        answer("pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn()", STANDBY);
        assert_int_not_equal(pgctl->facts.position.lsn, 5000);
        answer("IDENTIFY_SYSTEM", timeline);
    }
    assert_int_equal(pgctl->facts.position.lsn, 5000);
}

/* It was stopped, and has replayed the beginning of another primary's timeline meanwhile, which has no WAL yet. */
static void test_a_standby_that_restarts_is_asked_for_its_timeline(void **state) {
    (void)state;
    standby_starts("7|1");
    assert_int_equal(pgctl->facts.position.timeline, 1);
    answer("pg_file_settings", "");
    standby_starts("7|2");
    assert_int_equal(pgctl->facts.position.timeline, 2);
}

/* ---- a primary ---- */

#define PRIMARY "f|5000|00000001|~|~|1|1|~|700|100|f|f|f|f|~|~|1|f|f|f|~|f"

static void primary_starts(void) {
    pgctl->op.started = true;
    server_changes(GUARD_RUNNING);
    answer("pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn()", PRIMARY);
    assert_int_equal(pgctl->facts.server, SERVER_PRIMARY);
}

/* A crash may have cost it WAL, so nobody must be told that it still has what it had. */
static void test_a_server_that_has_ended_has_no_position(void **state) {
    const struct facts *facts = &pgctl->facts;
    (void)state;
    server_changes(GUARD_DOWN);
    for (unsigned i = 0; i < 3; i++) {
        primary_starts();
        assert_int_equal(facts->position.lsn, 5000);
        server_changes(GUARD_DOWN);
        assert_true(facts->position.timeline == 0 && facts->position.lsn == 0);
        assert_true(facts->durable_pending == 0 && facts->transactions == 0 && facts->sessions_max == 0);
    }
}

/* A write that seems to be under way for ever is taken for a disk that hangs, and begins a failover. */
static void test_a_write_that_has_ended_is_not_pending(void **state) {
    static const char *const answers[] = {"5100|~|~|701", "5200|~|~|702", NULL, NULL};
    (void)state;
    server_changes(GUARD_DOWN);
    primary_starts();
    for (unsigned i = 0; i < sizeof answers / sizeof *answers; i++) {
        until(is_asked("COMMIT; SELECT pg_current_wal_flush_lsn()"));
        assert_true(pgctl->facts.durable_pending != 0);
        answer("COMMIT; SELECT pg_current_wal_flush_lsn()", answers[i]);
        assert_true(pgctl->facts.durable_pending == 0);
    }
    assert_int_equal(pgctl->facts.durable_lsn, 5200);
}

/* ---- disks, names and archives ---- */

static void test_a_disk_that_has_written_once_may_hang(void **state) {
    struct disk disk = {.writes = 0};
    (void)state;
    write_file("../disk", "1 0 0 0 10 0 0 0 0 0 0 0 0 0 0 3\n");
    snprintf(disk.counters, sizeof disk.counters, "%s/disk", top);
    assert_true(disk_wrote(&disk));
    assert_false(disk_wrote(&disk));
    write_file("../disk", "1 0 0 0 11 0 0 0 0 0 0 0 0 0 0 3\n");
    assert_true(disk_wrote(&disk));
    assert_false(disk_wrote(&disk));
}

static bool lets_in(const char *address) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/pg_hba.conf", data);
    char *hba = file_read(path);
    bool found = hba != NULL && strstr(hba, address) != NULL;
    free(hba);
    return found;
}

static void test_a_member_with_a_new_address_is_let_in(void **state) {
    struct slots slots = {.count = 1, .list = {{.id = 2, .member = "b", .host = "db2.example", .port = 5432}}};
    (void)state;
    pgctl->probe.answered = true;
    name_leads_to("10.0.0.1");
    pgctl_keep_slots(pgctl, &slots);
    until(lets_in("10.0.0.1"));
    name_leads_to("10.0.0.2");
    hosts_want(&pgctl->slots.hosts, &slots, NULL); /* asks now, instead of in ten seconds */
    until(lets_in("10.0.0.2"));
}

static unsigned archive_troubles(void) {
    struct problems found = {0};
    archive_look(pgctl, true);
    archive_problems(pgctl, &found);
    return found.count;
}

/* Each segment waits for a while, as behind a slow repository, and the next one then. */
static void test_an_archive_that_works_is_no_problem(void **state) {
    char path[PATH_MAX];
    (void)state;
    pgctl->facts.server = SERVER_PRIMARY;
    pgctl->facts.archives = true;
    pgctl->archive = (struct archive_watch){.segment_size = 1 << 20, .flushed = {.timeline = 1, .lsn = 9 << 20}};
    for (unsigned segment = 1; segment <= 4; segment++) {
        snprintf(path, sizeof path, "pg_wal/archive_status/0000000100000000%08X.ready", segment);
        write_file(path, "");
        assert_int_equal(archive_troubles(), 0);
        ahead += msec(40000);
        assert_int_equal(archive_troubles(), 0);
        snprintf(path, sizeof path, "%s/pg_wal/archive_status/0000000100000000%08X.ready", data, segment);
        assert_int_equal(unlink(path), 0);
    }
    write_file("pg_wal/archive_status/000000010000000000000005.ready", "");
    assert_int_equal(archive_troubles(), 0);
    ahead += msec(70000);
    assert_int_equal(archive_troubles(), 1);
}

/* PostgreSQL 14 rejects the whole query for one such literal. */
static void test_no_interval_literal_exceeds_32_bits(void **state) {
    (void)state;
    pgctl->slots.known = true;
    pgctl->config->read.max_lag_ms = 10000;
    pgctl->config->read.move_back_ms = 60000;
    pgctl->slots.wanted.replica_behind_ms = 0;
    pgctl->slots.wanted.behind_ms = INT64_C(30) * 86400000;
    for (unsigned is_primary = 0; is_primary < 2; is_primary++) {
        pgctl->facts.server = is_primary ? SERVER_PRIMARY : SERVER_STANDBY;
        pgctl->clients.asked_at = 0;
        const char *sql = clients_sql(pgctl);
        assert_non_null(strstr(sql, " AS moved"));
        for (const char *at = sql; (at = strstr(at, "interval '")) != NULL; at++)
            assert_true(strtoull(at + strlen("interval '"), NULL, 10) <= INT32_MAX);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        scripted_test(test_a_reload_for_who_comes_is_repeated),
        scripted_test(test_settings_that_were_not_loaded_are_tried_again),
        scripted_test(test_a_setting_is_taken_back_once_the_guard_answers),
        scripted_test(test_each_logical_slot_is_made),
        scripted_test(test_a_copied_slot_is_installed_once),
        scripted_test(test_a_copied_slot_is_not_installed_in_other_data),
        scripted_test(test_a_slot_that_is_not_kept_is_reported_until_it_is),
        scripted_test(test_wrong_programs_are_reported_until_they_are_replaced),
        scripted_test(test_a_refused_login_counts_for_a_minute),
        scripted_test(test_a_log_that_cannot_be_counted_is_reported),
        scripted_test(test_no_interval_literal_exceeds_32_bits),
        scripted_test(test_each_pause_is_explained),
        scripted_test(test_a_standby_that_restarts_is_asked_for_its_timeline),
        scripted_test(test_a_server_that_has_ended_has_no_position),
        scripted_test(test_a_write_that_has_ended_is_not_pending),
        scripted_test(test_a_disk_that_has_written_once_may_hang),
        scripted_test(test_a_member_with_a_new_address_is_let_in),
        scripted_test(test_an_archive_that_works_is_no_problem),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
