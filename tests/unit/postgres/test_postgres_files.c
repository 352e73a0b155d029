/* The readers of PostgreSQL's files, with complete, partial and malformed input. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/controldata.h"
#include "postgres/files/features.h"
#include "postgres/files/pid_file.h"
#include "postgres/files/wal_names.h"
#include "postgres/files/waldump.h"

static struct pid_file read_pid_text(const char *text) {
    char directory[] = "/tmp/ttorch-pid-XXXXXX";
    assert_non_null(mkdtemp(directory));
    assert_int_equal(pid_file_read(directory).read_errno, ENOENT);
    const char *path = STR_FORMAT("%s/postmaster.pid", directory);
    assert_int_equal(file_write(path, 0600, text, NULL), OK);
    struct pid_file file = pid_file_read(directory);
    unlink(path);
    rmdir(directory);
    return file;
}

static void pid_file_can_lack_lines(void **state) {
    (void)state;
    struct pid_file file = read_pid_text("42\n/data\n1700\n5433\n/run/pg\n\n  5433001   0\nready   \n");
    assert_true(file.pid == 42 && !file.is_single_user && file.started_ms == 1700000 && file.port == 5433);
    assert_true(file.shared_memory_id == 0 && file.state == PID_FILE_READY);
    assert_string_equal(file.socket_directory, "/run/pg");
    file = read_pid_text("-42\n/data\n\n5433\n");
    assert_true(file.pid == 42 && file.is_single_user && file.started_ms == 0);
    assert_true(file.shared_memory_id == -1 && file.state == PID_FILE_UNKNOWN);
    assert_int_equal(read_pid_text("").pid, 0);
    assert_int_equal(read_pid_text("4294967338\n").pid, 0);
}

static void controldata_reports_missing_lines(void **state) {
    (void)state;
    const char *output = "Latest checkpoint's NextXID:  1:731\nMinimum recovery ending location:  1/A0\n"
                         "Min recovery ending loc's timeline:  3\nmax_locks_per_xact setting:  64\n";
    struct controldata data = controldata_parse(output);
    assert_true(data.has_minimum && data.minimum_lsn == 0x1000000A0 && data.minimum_timeline == 3);
    assert_true(data.next_xid == 731 && !data.is_damaged && !data.is_in_backup);
    assert_int_equal(controldata_parse_limit(output, "max_locks_per_transaction"), 64);
    assert_false(controldata_parse("Minimum recovery ending location:  1/A0\n").has_minimum);
    assert_true(controldata_parse("WARNING: Calculated CRC checksum does not match").is_damaged);
}

static void segment_names_depend_on_the_size(void **state) {
    (void)state;
    char text[SEGMENT_NAME_MAX];
    struct wal_name name = {0};
    uint32_t timeline;
    assert_string_equal(wal_name_segment(2, read_lsn("A/FF000001"), 16 << 20, text), "000000020000000A000000FF");
    assert_string_equal(wal_name_segment(2, read_lsn("A/FF000001"), 1 << 30, text), "000000020000000A00000003");
    assert_true(wal_is_segment_at(text, 1 << 30, 0xAC0000000));
    assert_false(wal_is_segment_at(text, 1 << 30, 0xABFFFFFFF));
    assert_true(wal_name_parse("000000020000000A000000FF.partial", &name));
    assert_int_equal(wal_name_start(name, 16 << 20), 0xAFF000000);
    assert_string_equal(name.suffix, ".partial");
    assert_false(wal_name_parse("000000020000000A000000F", &name));
    assert_true(wal_is_history("0000000B.history", &timeline) && timeline == 11);
    assert_false(wal_is_history("0000000B.history.tmp", &timeline));
}

static void waldump_reports_the_end_in_two_forms(void **state) {
    (void)state;
    uint64_t of_15 = 0, of_14 = 0;
    waldump_find_end("WAL statistics between 0/2000060 and 0/2154A28:", &of_15);
    waldump_find_end("error in WAL record at 0/172DE08: invalid record length at 0/172DFA0: wanted 24", &of_14);
    assert_int_equal(of_15, 0x2154A28);
    assert_int_equal(of_14, 0x172DFA0);
}

static void settings_end_with_their_line(void **state) {
    (void)state;
    static const char *const rows[][3] = {{" port 5432# old", "port", "5432"},
                                          {"\ra.b='it''s \\\\ #'", "a.b", "it's \\ #"},
                                          {"include \"a b\"", "include", "a b"},
                                          {"a = 'open\\", "a", "open\\"},
                                          {"a =\nb = 1", "a", ""}};
    char name[16], value[16];
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        conf_read_value(conf_read_name(rows[i][0], name, sizeof name), value, sizeof value);
        assert_string_equal(name, rows[i][1]);
        assert_string_equal(value, rows[i][2]);
    }
    assert_null(conf_read_name("#port = 1", name, sizeof name));
    assert_null(conf_read_name("\nport = 1", name, sizeof name));
}

static void features_begin_and_end(void **state) {
    (void)state;
    assert_true(pg_has(15, PG_TRIGGER_FILE) && !pg_has(16, PG_TRIGGER_FILE));
    assert_true(pg_has(17, PG_LOGIN_TRIGGERS) && !pg_has(16, PG_LOGIN_TRIGGERS) && !pg_has(0, PG_LOGIN_TRIGGERS));
}

static void a_long_path_names_no_file(void **state) {
    (void)state;
    char path[32];
    path_format(path, sizeof path, "/%030d", 1);
    assert_int_equal(strlen(path), 31);
    path_format(path, sizeof path, "/%031d", 1);
    assert_string_equal(path, PATH_TOO_LONG);
    assert_true(access(path, F_OK) != 0 && errno != ENOENT);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pid_file_can_lack_lines),          cmocka_unit_test(controldata_reports_missing_lines),
        cmocka_unit_test(segment_names_depend_on_the_size), cmocka_unit_test(waldump_reports_the_end_in_two_forms),
        cmocka_unit_test(settings_end_with_their_line),     cmocka_unit_test(features_begin_and_end),
        cmocka_unit_test(a_long_path_names_no_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
