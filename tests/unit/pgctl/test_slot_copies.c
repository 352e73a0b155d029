/* When a standby's copy of a slot is ready, and when it may be dropped. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "pgctl/subscribers/slot_list.h"
#include "tests/unit/pgctl_script.h"

#define SEGMENT  "pg_wal/000000010000000000000000"
#define SNAPSHOT "pg_logical/snapshots/0-64.snap"

/* The copy restarts at 100, is confirmed up to 200, and needs the catalog from transaction 7 on. */
#define SERVER        "|t|900|300|16777216"
#define COPY(lost)    "feed|t|pgoutput|shop|~|100|200|7|" lost "|0|false|false" SERVER "|5|f|~|t"
#define TWO_PHASE     "feed|t|pgoutput|shop|~|100|200|7|f|0|true|true" SERVER "|5|t|~|t"
#define WITHOUT_SLOTS "~|~|~|~|~|~|~|~|~|~|~|~" SERVER "|~|~|~|t"

static void standby_wants_the_slot(uint32_t version) {
    static const char *const directories[] = {"pg_replslot/feed", "pg_logical", "pg_logical/snapshots"};
    char path[PATH_MAX];
    for (unsigned i = 0; i < sizeof directories / sizeof *directories; i++) {
        snprintf(path, sizeof path, "%s/%s", data, directories[i]);
        assert_int_equal(mkdir(path, 0700), 0);
    }
    pgctl->server_version = version;
    pgctl_lend(pgctl);
    pgctl->facts.server = SERVER_STANDBY;
    pgctl->slots.known = true;
    pgctl->slots.wanted.subscribers_count = 1;
    pgctl->slots.wanted.subscribers[0] =
        (Slot){.name = "feed", .logical = true, .plugin = "pgoutput", .database = "shop", .made = true};
}

static void primary_has(struct primary_slot slot) {
    slot.exists = true;
    slot.database_oid = 5;
    subscriber_of(&pgctl->subscribers, "feed")->there = slot;
    pgctl->subscribers.fed_back = 7;
    pgctl->subscribers.answered_at = time_now();
}

static bool is_ready(const char *rows) {
    PGresult *found = make_result(subscribers_sql, rows);
    statements_forget(&pgctl->slots.statements);
    subscribers_judge(&pgctl->subscribers, found);
    PQclear(found);
    return pgctl->facts.slots_ready != 0;
}

static bool drops(const char *rows) {
    (void)is_ready(rows);
    return pgctl->slots.statements.count > 0 &&
           strstr(pgctl->slots.statements.list[0], "pg_drop_replication_slot") != NULL;
}

static void test_a_copy_needs_its_snapshot(void **state) {
    (void)state;
    standby_wants_the_slot(150000);
    write_file(SEGMENT, "");
    primary_has((struct primary_slot){.restart_lsn = 100, .catalog_xmin = 7, .snapshot_bytes = 2, .snapshot = "00"});
    assert_false(is_ready(COPY("f")));
    primary_has((struct primary_slot){.restart_lsn = 100, .catalog_xmin = 7, .snapshot_bytes = 2, .snapshot = "00ff"});
    assert_true(is_ready(COPY("f")));
    assert_true(has_file(SNAPSHOT));
    subscribers_forget(&pgctl->subscribers);
    assert_int_equal(pgctl->facts.slots_ready, 1); /* it is known while PostgreSQL restarts */
}

static void test_a_copy_needs_the_rows_of_the_catalog(void **state) {
    (void)state;
    standby_wants_the_slot(150000);
    write_file(SEGMENT, "");
    write_file(SNAPSHOT, "");
    primary_has((struct primary_slot){.restart_lsn = 100, .confirmed_lsn = 200, .catalog_xmin = 8});
    assert_false(is_ready(COPY("f")));
    assert_false(drops(COPY("f"))); /* it becomes ready when it is advanced */
}

static void test_a_copy_without_wal_is_replaced(void **state) {
    (void)state;
    standby_wants_the_slot(150000);
    primary_has((struct primary_slot){.restart_lsn = 100, .catalog_xmin = 7, .state = "00ff"});
    assert_true(drops(COPY("f")));
    assert_false(is_ready(WITHOUT_SLOTS));
    assert_string_equal(pgctl->facts.slot_waits, ""); /* a restart would not help yet */
}

/* The shutdown before the copy was installed has removed its WAL. */
static void test_a_copy_that_has_lost_its_wal_is_soon_installed_again(void **state) {
    (void)state;
    standby_wants_the_slot(150000);
    primary_has((struct primary_slot){.restart_lsn = 100, .catalog_xmin = 7, .state = "00ff"});
    subscriber_of(&pgctl->subscribers, "feed")->installed_at = time_now();
    assert_true(drops(COPY("f")));
    write_file(SEGMENT, "");
    assert_false(is_ready(WITHOUT_SLOTS));
    assert_string_equal(pgctl->facts.slot_waits, "feed");
    subscribers_install(&pgctl->subscribers);
    assert_false(is_ready(WITHOUT_SLOTS));
    assert_string_equal(pgctl->facts.slot_waits, ""); /* PostgreSQL has not taken this one */
}

static void test_a_copy_stays_if_its_database_is_renamed(void **state) {
    (void)state;
    standby_wants_the_slot(150000);
    write_file(SEGMENT, "");
    primary_has((struct primary_slot){.restart_lsn = 100, .confirmed_lsn = 200, .catalog_xmin = 7});
    strcpy(pgctl->slots.wanted.subscribers[0].database, "former");
    assert_false(drops(COPY("f")));
    assert_true(is_ready(COPY("f")));
    strcpy(pgctl->slots.wanted.subscribers[0].database, "shop");
    subscriber_of(&pgctl->subscribers, "feed")->there.database_oid = 6; /* another database has taken the name */
    assert_true(drops(COPY("f")));
}

static void test_a_copy_without_two_phase_stays_until_it_is_installed_again(void **state) {
    (void)state;
    standby_wants_the_slot(150000);
    write_file(SEGMENT, "");
    write_file(SNAPSHOT, "");
    primary_has((struct primary_slot){.restart_lsn = 100, .catalog_xmin = 7, .two_phase = true, .state = "00ff"});
    assert_false(is_ready(COPY("f")));
    assert_false(drops(COPY("f")));
    assert_string_equal(pgctl->facts.slot_waits, "feed");
    subscribers_install(&pgctl->subscribers);
    assert_true(has_file("pg_replslot/feed/state"));
}

/* PostgreSQL 17 leaves two_phase_at of a copy at 0. */
static void test_a_copy_must_begin_after_two_phase_was_turned_on(void **state) {
    (void)state;
    standby_wants_the_slot(170000);
    primary_has((struct primary_slot){.two_phase = true, .two_phase_at = 101});
    assert_false(is_ready(TWO_PHASE));
    subscriber_of(&pgctl->subscribers, "feed")->there = (struct primary_slot){0}; /* the primary is lost */
    assert_false(is_ready(TWO_PHASE));
    primary_has((struct primary_slot){.two_phase = true, .two_phase_at = 100});
    assert_true(is_ready(TWO_PHASE));
}

/* It may be promoted again, as after a crash. */
static void test_a_former_primary_keeps_its_slot_until_the_subscriber_reads_on(void **state) {
    (void)state;
    standby_wants_the_slot(170000);
    assert_true(is_ready(COPY("f")));
    primary_has((struct primary_slot){.confirmed_lsn = 200});
    assert_true(is_ready(COPY("f")));
    primary_has((struct primary_slot){.confirmed_lsn = 201});
    assert_false(drops(COPY("f")));
    assert_int_equal(pgctl->facts.slots_ready, 0); /* the others learn that first */
    subscriber_of(&pgctl->subscribers, "feed")->replaced_from = time_now();
    assert_true(drops(COPY("f")));
}

/* The switchover was accepted while the slot was ready. */
static void test_a_usable_copy_stays_while_the_primary_changes(void **state) {
    (void)state;
    standby_wants_the_slot(170000);
    primary_has((struct primary_slot){.confirmed_lsn = 201});
    assert_false(drops(COPY("f")));
    subscriber_of(&pgctl->subscribers, "feed")->replaced_from = time_now();
    pgctl->slots.wanted.primary_changes = true;
    assert_false(drops(COPY("f")));
    assert_int_equal(pgctl->facts.slots_ready, 1);
    pgctl->slots.wanted.primary_changes = false;
    assert_false(drops(COPY("f"))); /* it was ready until now */
}

static void test_a_primary_drops_only_what_an_operator_named(void **state) {
    (void)state;
    standby_wants_the_slot(150000);
    pgctl->facts.server = SERVER_PRIMARY;
    assert_false(drops(COPY("t")));
    assert_true(pgctl->subscribers.problems.list[0].critical);
    pgctl->slots.wanted.subscribers[0].dropped = true;
    assert_true(drops(COPY("t")));
    assert_false(drops(WITHOUT_SLOTS));
    assert_false(drops(COPY("f"))); /* the subscriber has created a new one */
}

/* PostgreSQL 17 marks only a slot that is not in use, and needs quotes for a name that begins with a digit. */
static void test_an_adopted_slot_loses_its_subscriber_once(void **state) {
    (void)state;
    standby_wants_the_slot(170000);
    pgctl->facts.server = SERVER_PRIMARY;
    strcpy(pgctl->slots.wanted.subscribers[0].name, "2026_feed");
    (void)is_ready("2026_feed|t|pgoutput|shop|101|100|200|7|f|0|false|false" SERVER "|5|f|~|t");
    assert_true(was_ended(101));
    answer("ALTER_REPLICATION_SLOT \"2026_feed\"", NULL);
    (void)is_ready("2026_feed|t|pgoutput|shop|102|100|200|7|f|0|false|false" SERVER "|5|f|~|t");
    assert_false(was_ended(102)); /* not even if that has failed */
}

static void test_a_slot_is_not_ready_without_its_plugin(void **state) {
    char path[PATH_MAX];
    (void)state;
    standby_wants_the_slot(170000);
    strcpy(pgctl->slots.wanted.subscribers[0].plugin, "wal2json");
    const char *copy = "feed|t|wal2json|shop|~|100|200|7|f|0|true|true" SERVER "|5|f|~|t";
    snprintf(path, sizeof path, "%s/../lib", data);
    assert_int_equal(mkdir(path, 0700), 0);
    assert_true(mkdir(pgctl->config->postgresql.bin_directory, 0700) == 0 || errno == EEXIST);
    write_file("../lib/pgoutput.so", "");
    assert_false(is_ready(copy));
    write_file("../lib/wal2json.so", "");
    assert_true(is_ready(copy));
}

static void test_wal_level_stays_while_any_logical_slot_exists(void **state) {
    (void)state;
    standby_wants_the_slot(150000);
    pgctl->subscribers.copies_before = COPY_BY_TTORCH;
    pgctl->slots.wanted.subscribers_count = 0;
    assert_int_equal(subscribers_copies(&pgctl->subscribers), COPY_BY_TTORCH); /* nobody has looked yet */
    (void)is_ready(COPY("f"));
    assert_int_equal(subscribers_copies(&pgctl->subscribers), COPY_BY_TTORCH);
    (void)is_ready(WITHOUT_SLOTS);
    assert_int_equal(subscribers_copies(&pgctl->subscribers), COPY_NONE);
}

static void test_a_slot_that_was_left_on_a_standby_is_reported_when_it_is_added(void **state) {
    (void)state;
    standby_wants_the_slot(150000);
    pgctl->slots.wanted.subscribers_count = 0;
    (void)is_ready(COPY("f"));
    assert_false(has_file("pg_replslot/feed/ttorch.left")); /* every primary starts as a standby of nobody */
    strcpy(pgctl->pgconf.primary_conninfo, "host=m2");
    (void)is_ready(COPY("f"));
    pgctl->facts.server = SERVER_PRIMARY;
    pgctl->slots.wanted.subscribers_count = 1;
    pgctl->slots.wanted.subscribers[0].made = false;
    assert_false(is_ready(COPY("f")));
    assert_int_equal(pgctl->subscribers.problems.count, 1);
    assert_string_equal(pgctl->subscribers.problems.list[0].kind, "slot_gap");
    assert_string_equal(pgctl->facts.slot_found.name, "feed"); /* so no other primary creates it anew */
    assert_int_equal(pgctl->facts.slots_unlisted_count, 1);
}

static void test_a_promotion_drops_the_copy_of_a_dropped_slot(void **state) {
    (void)state;
    standby_wants_the_slot(170000);
    pgctl->slots.wanted.subscribers[0].dropped = true;
    primary_has((struct primary_slot){.is_new = false});
    assert_false(drops(TWO_PHASE));
    pgctl->facts.server = SERVER_PRIMARY;
    assert_true(drops(TWO_PHASE));
}

static void test_a_promotion_does_not_drop_the_copy_of_a_new_slot(void **state) {
    (void)state;
    standby_wants_the_slot(170000);
    pgctl->slots.wanted.subscribers[0].dropped = true;
    primary_has((struct primary_slot){.is_new = true});
    assert_false(drops(TWO_PHASE));
    pgctl->facts.server = SERVER_PRIMARY;
    assert_false(drops(TWO_PHASE));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        scripted_test(test_a_copy_needs_its_snapshot),
        scripted_test(test_a_copy_needs_the_rows_of_the_catalog),
        scripted_test(test_a_copy_without_wal_is_replaced),
        scripted_test(test_a_copy_that_has_lost_its_wal_is_soon_installed_again),
        scripted_test(test_a_copy_stays_if_its_database_is_renamed),
        scripted_test(test_a_copy_without_two_phase_stays_until_it_is_installed_again),
        scripted_test(test_a_copy_must_begin_after_two_phase_was_turned_on),
        scripted_test(test_a_former_primary_keeps_its_slot_until_the_subscriber_reads_on),
        scripted_test(test_a_usable_copy_stays_while_the_primary_changes),
        scripted_test(test_a_primary_drops_only_what_an_operator_named),
        scripted_test(test_an_adopted_slot_loses_its_subscriber_once),
        scripted_test(test_a_slot_is_not_ready_without_its_plugin),
        scripted_test(test_wal_level_stays_while_any_logical_slot_exists),
        scripted_test(test_a_slot_that_was_left_on_a_standby_is_reported_when_it_is_added),
        scripted_test(test_a_promotion_drops_the_copy_of_a_dropped_slot),
        scripted_test(test_a_promotion_does_not_drop_the_copy_of_a_new_slot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
