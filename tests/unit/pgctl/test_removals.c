/* pgctl removes old data only if that loses no commit: in a clone, a rewind or an upgrade, and on a full disk. */
#include <stdlib.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/str.h"
#include "pgctl/host/custody.h"
#include "pgctl/host/room.h"
#include "pgctl/host/side_files.h"
#include "postgres/files/control.h"
#include "postgres/files/wal_end.h"
#include "tests/unit/pgctl_script.h"

#define LISTING      "150018\nlocations\n"
#define REMOVES_DATA STR_FORMAT("%s/base", data)
#define FORMER_END   9000 /* of the former version's WAL, on timeline 1 */

static struct wal_end wal_end;
static struct room room;

struct wal_end __wrap_wal_end_read(const char *data_directory); // NOLINT
struct room __wrap_room_of(const char *path);                   // NOLINT

struct wal_end __wrap_wal_end_read(not_used const char *data_directory) {
    return wal_end;
} // NOLINT
struct room __wrap_room_of(not_used const char *path) {
    return room;
} // NOLINT

/* A standby that only ttorch has run. */
static int server_is_down(void **state) {
    script_begin(state);
    wal_end = (struct wal_end){.timeline = 1, .lsn = FORMER_END};
    room = (struct room){.size = 100ull << 30, .left = 50ull << 30};
    STR_SET(pgctl->fresh_directory, "%s.fresh", data);
    STR_SET(pgctl->fresh_mark, "%s/postgresql/fresh", top);
    STR_SET(pgctl->old_directory, "%s.old", data);
    write_file("base/table", "rows");
    assert_int_equal(custody_sign(data, NULL), OK);
    pgctl->pgconf.primary = false;
    pgctl->guard_state.server = GUARD_DOWN;
    pgctl_look_at_data(pgctl);
    assert_false(pgctl->data.doubted);
    return 0;
}

/* PostgreSQL writes only without standby.signal. */
static void it_runs_by_hand(void) {
    assert_int_equal(remove(STR_FORMAT("%s/standby.signal", data)), 0);
    pgctl_look_at_data(pgctl);
    assert_true(pgctl->data.doubted);
}

static void expect_program(const char *word, const char *output) {
    until(results_count > 0 || is_run(word));
    if (results_count > 0)
        fail_msg("no %s: %s", word, results[0].error.text);
    end_program(word, 0, output);
}

/* ---- a clone that does not fit beside the old data ---- */

static void clone_begins(struct operation clone, const char *listing) {
    clone.kind = OP_CLONE;
    clone.data_id = 2;
    clone.discards_old = true;
    clone.upstream = (struct upstream){.name = "b", .host = "127.0.0.1", .port = 1};
    operate(clone);
    expect_program("remove", ""); /* the rest of an earlier clone */
    expect_program("psql", listing);
}

static void expect_data_to_stay(enum operation_outcome outcome, const char *words) {
    until(results_count > 0 || is_run(REMOVES_DATA));
    assert_false(is_run(REMOVES_DATA));
    assert_int_equal(results[0].outcome, outcome);
    assert_non_null(strstr(results[0].error.text, words));
    pgctl_look_at_data(pgctl);
    assert_int_equal(pgctl->data.state, DATA_COMPLETE);
}

/* pgctl marks the directory as broken first, so that nobody starts half a database after a crash. */
static void expect_removal(void) {
    until(results_count > 0 || is_run(REMOVES_DATA));
    assert_int_equal(results_count, 0);
    pgctl_look_at_data(pgctl);
    assert_int_equal(pgctl->data.state, DATA_BROKEN);
}

static void test_the_last_standby_goes_after_the_source_was_read(void **state) {
    (void)state;
    clone_begins((struct operation){.tries_first = true, .has_checksums = true}, LISTING);
    until(is_run("--target=blackhole"));
    assert_false(is_run(REMOVES_DATA));
    end_program("--target=blackhole", 0, "");
    expect_removal();
}

static void test_the_last_standby_stays_if_the_source_is_damaged(void **state) {
    (void)state;
    clone_begins((struct operation){.tries_first = true, .has_checksums = true}, LISTING);
    end_program("--target=blackhole", 1, "pg_basebackup: error: checksum error occurred\n");
    expect_data_to_stay(OUTCOME_FAILED, "checksum");
}

static void test_without_checksums_the_last_standby_waits_for_an_operator(void **state) {
    (void)state;
    clone_begins((struct operation){.tries_first = true}, LISTING);
    expect_data_to_stay(OUTCOME_REFUSED, "ttorch reclone a");
}

/* Its pg_basebackup has no --target. */
static void test_with_14_the_last_standby_goes_on_request(void **state) {
    (void)state;
    pgctl->version = version_find(14);
    pgctl->server_version = 140000;
    write_file("PG_VERSION", "14\n");
    write_control(0);
    clone_begins((struct operation){.tries_first = true, .has_checksums = true}, "140023\nlocations\n");
    expect_data_to_stay(OUTCOME_REFUSED, "ttorch reclone a");
    results_count = 0;
    clone_begins((struct operation){.tries_first = true, .is_asked = true}, "140023\nlocations\n");
    expect_removal();
}

static void test_data_that_ran_by_hand_stays(void **state) {
    (void)state;
    it_runs_by_hand();
    clone_begins((struct operation){0}, LISTING);
    expect_data_to_stay(OUTCOME_REFUSED, "commits of its own");
}

static void test_data_that_ran_during_the_check_of_the_source_stays(void **state) {
    (void)state;
    clone_begins((struct operation){.tries_first = true, .has_checksums = true}, LISTING);
    until(is_run("--target=blackhole"));
    it_runs_by_hand();
    end_program("--target=blackhole", 0, "");
    expect_data_to_stay(OUTCOME_REFUSED, "commits of its own");
}

static void test_data_stays_if_no_copy_could_follow(void **state) {
    (void)state;
    clone_begins((struct operation){0}, "170010\nlocations\n");
    expect_data_to_stay(OUTCOME_REFUSED, "b has PostgreSQL 17");
    results_count = 0;
    clone_begins((struct operation){0}, "150018\n");
    expect_data_to_stay(OUTCOME_FAILED, "could not list the tablespaces");
}

/* ---- a rewind, which removes every file in a tablespace that the primary lacks ---- */

static void link_tablespace(const char *location) {
    assert_int_equal(system(STR_FORMAT("mkdir -p %s/PG_15_1 && ln -s %s %s/pg_tblspc/1", location, location, data)), 0);
    write_control(CONTROL_SHUT_DOWN_IN_RECOVERY);
    pgctl_look_at_data(pgctl);
}

static void rewind_begins(void) {
    operate((struct operation){.kind = OP_REWIND, .upstream = {.name = "b", .host = "127.0.0.1", .port = 1}});
}

static void expect_no_rewind(const char *words) {
    until(results_count > 0 || is_run("pg_"));
    assert_false(is_run("pg_"));
    expect_data_to_stay(OUTCOME_REFUSED, words);
}

static void test_no_rewind_beside_the_files_of_others(void **state) {
    (void)state;
    link_tablespace(STR_FORMAT("%s/space", top));
    write_file("../space/notes", "");
    rewind_begins();
    expect_no_rewind("space/notes");
}

static void test_no_rewind_of_a_tablespace_inside_the_data_directory(void **state) {
    (void)state;
    link_tablespace(STR_FORMAT("%s/space", data));
    rewind_begins();
    expect_no_rewind("inside the data directory");
}

static void test_no_rewind_after_a_restore_has_moved_the_tablespace(void **state) {
    (void)state;
    link_tablespace(STR_FORMAT("%s/space", top));
    rewind_begins();
    expect_program("pg_controldata", "");
    expect_program("psql", "ready, checksums off 1\n");
    expect_no_rewind("a restore has moved the tablespaces of b");
}

/* ---- a member that has missed the switch of an upgrade. A task removes its side later ---- */

static void expect_exchange(bool keeps_data) {
    struct operation exchange = {.kind = OP_EXCHANGE, .data_id = 2, .lineage_count = 1};
    exchange.exchange = (struct exchange_order){.copy = 7, .may_have_own_commits = true, .former_major = 15};
    exchange.lineage[0] = (struct lineage_part){.timeline = 1, .end = FORMER_END};
    operate(exchange);
    expect_program("remove", "");
    until(results_count > 0);
    assert_int_equal(results[0].outcome, OUTCOME_DONE);
    const char *side = side_path(pgctl->config, SIDE_DATA, (char[PATH_MAX]){0});
    assert_int_equal(file_exists(STR_FORMAT("%s/base/table", side)), !keeps_data);
    assert_int_equal(file_exists(STR_FORMAT("%s/base/table", results[0].diverged.path)), keeps_data);
}

static void test_data_within_the_former_history_becomes_the_side(void **state) {
    (void)state;
    expect_exchange(false);
}

static void test_data_with_more_wal_is_kept(void **state) {
    (void)state;
    wal_end.lsn += 8;
    expect_exchange(true);
}

static void test_data_of_an_unknown_timeline_is_kept(void **state) {
    (void)state;
    wal_end.timeline = 2;
    expect_exchange(true);
}

static void test_data_that_ran_by_hand_is_kept(void **state) {
    (void)state;
    it_runs_by_hand();
    expect_exchange(true);
}

/* ---- diverged WAL ---- */

static void note_closed(uv_handle_t *timer) { timer->data = NULL; }

/* Waits for one look at the disks. */
static void look_at_space(void) {
    struct space *space = &pgctl->space;
    space->tick.data = space;
    uv_close((uv_handle_t *)&space->tick, note_closed);
    until(space->tick.data == NULL);
    space->facts->room.size = 0;
    space_open(space);
    until(space->facts->room.size != 0);
}

static void test_a_full_disk_costs_the_oldest_diverged_wal_but_never_the_newest(void **state) {
    const char *kept = pgctl->diverged_directory, *oldest = STR_FORMAT("%s/1700000001-a", kept);
    (void)state;
    assert_int_equal(system(STR_FORMAT("mkdir -p %s %s/1700000002-a %s/0-notes", oldest, kept, kept)), 0);
    look_at_space();
    assert_false(is_run(STR_FORMAT("remove %s", kept)));
    room.left = ROOM_START_BYTES / 2;
    look_at_space();
    assert_true(is_run(STR_FORMAT("remove %s", oldest)));
    assert_int_equal(remove(oldest), 0);
    end_program(STR_FORMAT("remove %s", oldest), 0, "");
    look_at_space();
    assert_false(is_run(STR_FORMAT("remove %s", kept)));
}

#define removal_test(function) cmocka_unit_test_setup_teardown(function, server_is_down, script_end)

int main(void) {
    const struct CMUnitTest tests[] = {
        removal_test(test_the_last_standby_goes_after_the_source_was_read),
        removal_test(test_the_last_standby_stays_if_the_source_is_damaged),
        removal_test(test_without_checksums_the_last_standby_waits_for_an_operator),
        removal_test(test_with_14_the_last_standby_goes_on_request),
        removal_test(test_data_that_ran_by_hand_stays),
        removal_test(test_data_that_ran_during_the_check_of_the_source_stays),
        removal_test(test_data_stays_if_no_copy_could_follow),
        removal_test(test_no_rewind_beside_the_files_of_others),
        removal_test(test_no_rewind_of_a_tablespace_inside_the_data_directory),
        removal_test(test_no_rewind_after_a_restore_has_moved_the_tablespace),
        removal_test(test_data_within_the_former_history_becomes_the_side),
        removal_test(test_data_with_more_wal_is_kept),
        removal_test(test_data_of_an_unknown_timeline_is_kept),
        removal_test(test_data_that_ran_by_hand_is_kept),
        removal_test(test_a_full_disk_costs_the_oldest_diverged_wal_but_never_the_newest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
