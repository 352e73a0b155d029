/* Data directories that have seen many timelines, rewinds and roles. */
#include <stdio.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/str.h"
#include "pgctl/repair/unlogged.h"
#include "pgctl/subscribers/slot_files.h"
#include "tests/unit/pgctl_script.h"

#define SEGMENT_BYTES (1 << 20)

static bool exists(const char *path) { return file_exists(STR_FORMAT("%s/%s", data, path)); }

static void make_directories(const char *parent, const char *name) {
    (void)mkdir(STR_FORMAT("%s/%s", data, parent), 0700);
    assert_int_equal(mkdir(STR_FORMAT("%s/%s/%s", data, parent, name), 0700), 0);
}

static void write_segment(uint32_t timeline, unsigned number) {
    static struct {
        uint16_t magic, info;
        uint32_t timeline;
        uint64_t address;
        uint8_t rest[SEGMENT_BYTES - 16];
    } segment = {.magic = 0xD110};
    segment.timeline = timeline;
    segment.address = (uint64_t)number * SEGMENT_BYTES;
    FILE *file = fopen(STR_FORMAT("%s/pg_wal/%08X00000000%08X", data, timeline, number), "we");
    assert_non_null(file);
    assert_int_equal(fwrite(&segment, sizeof segment, 1, file), 1);
    fclose(file);
}

static void test_history_files_do_not_displace_diverged_wal(void **state) {
    struct error error;
    (void)state;
    for (unsigned timeline = 2; timeline <= 3000; timeline++)
        write_file(STR_FORMAT("pg_wal/%08X.history", timeline), "");
    for (unsigned number = 1; number <= 8; number++)
        write_segment(3000, number);
    pgctl->op.steps = &rewind_steps;
    assert_int_equal(diverged_copy(pgctl, (Position){.timeline = 3000, .lsn = SEGMENT_BYTES + 100}, &error), OK);
    assert_int_equal(pgctl->diverged.segments, 8);
    assert_int_equal(pgctl->diverged.left_out, 0);
}

static void test_the_diverged_segment_does_not_stand_for_that_of_the_new_timeline(void **state) {
    const Position fork = {.timeline = 1, .lsn = 2 * SEGMENT_BYTES + 100};
    (void)state;
    write_segment(1, 1);
    write_segment(1, 2);
    write_segment(2, 3);
    assert_int_equal(wal_ends(data, SEGMENT_BYTES + 40, SEGMENT_BYTES, fork), 2 * SEGMENT_BYTES);
    write_segment(2, 2);
    assert_int_equal(wal_ends(data, SEGMENT_BYTES + 40, SEGMENT_BYTES, fork), 4 * SEGMENT_BYTES);
}

static void test_all_files_of_an_unlogged_table_are_discarded(void **state) {
    static const char *const gone[] = {"base/5/20",    "base/5/20.1",           "base/5/20.2",    "base/5/20_fsm",
                                       "base/5/20_vm", "base/5/20_init.ttorch", "ttorch.unlogged"};
    struct error error;
    (void)state;
    make_directories("base", "5");
    write_file("base/5/200", "");
    for (unsigned i = 0; i < sizeof gone / sizeof *gone; i++)
        write_file(gone[i], "");
    assert_int_equal(unlogged_discard(data, &error), OK);
    for (unsigned i = 0; i < sizeof gone / sizeof *gone; i++)
        assert_false(exists(gone[i]));
    assert_true(exists("base/5/20_init") && exists("base/5/200"));
}

static void test_a_former_primary_loses_the_slot_for_conflict_detection(void **state) {
    (void)state;
    make_directories("pg_replslot", "pg_conflict_detection");
    for (unsigned attempt = 0; attempt < 2; attempt++)
        assert_int_equal(slot_remove_conflict_detection(data, NULL), OK);
    assert_false(exists("pg_replslot/pg_conflict_detection"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        scripted_test(test_history_files_do_not_displace_diverged_wal),
        scripted_test(test_the_diverged_segment_does_not_stand_for_that_of_the_new_timeline),
        scripted_test(test_all_files_of_an_unlogged_table_are_discarded),
        scripted_test(test_a_former_primary_loses_the_slot_for_conflict_detection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
