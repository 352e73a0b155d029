/* What raft/ has on disk, and whether it is trusted: segments of libraft's log, hard_state, identity. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "raft/consensus.h"
#include "raft/hard_state.h"
#include "raft/identity.h"
#include "raft/segments.h"
#include "tests/unit/descriptors.h"

/* ---- segments ---- */

/* Two batches: one entry of 8 bytes in term 1, then one of 1024 bytes. */
#define SMALL_BYTES  40
#define SEGMENT_SIZE 4096

static size_t batch_put(uint8_t *at, uint32_t size) {
    const uint64_t count = 1, term = 1;
    memcpy(at + 8, &count, 8);
    memcpy(at + 16, &term, 8);
    at[24] = 1;
    memcpy(at + 28, &size, 4);
    memset(at + 32, 0x55, size);
    uint32_t header = segment_checksum(at + 8, 24), data = segment_checksum(at + 32, size);
    memcpy(at, &header, 4);
    memcpy(at + 4, &data, 4);
    return 32 + size;
}

static void segment_make(uint8_t *segment) {
    memset(segment, 0, SEGMENT_SIZE);
    segment[0] = 1;
    size_t at = 8;
    at += batch_put(segment + at, 8);
    assert_int_equal(at, 8 + SMALL_BYTES);
    batch_put(segment + at, 1024);
}

enum verdict { SOUND, TORN, DAMAGED };

static enum verdict judge(const uint8_t *segment) {
    struct error error;
    size_t end;
    bool torn;
    if (segment_check(segment, SEGMENT_SIZE, &end, &torn, &error) != OK)
        return DAMAGED;
    return torn ? TORN : SOUND;
}

/* The beginning of a segment as libraft 0.22.1 wrote it. */
static const uint8_t as_written[] = {
    0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x58, 0xc2, 0x69, 0x47, 0xb9, 0xbe, 0x87, 0x97,
    0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x02, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
    0x02, 0x00, 0x00, 0x00, 0x08, 0x00, 0x00, 0x00, 0xf4, 0xff, 0xab, 0xf4, 0x0e, 0x56, 0x00, 0x00,
};

static void test_segments(void **state) {
    (void)state;
    static const struct {
        const char *name;
        size_t at, length; /* these bytes ... */
        int change;        /* ... become zeros (0), or the first one is XORed */
        enum verdict verdict;
    } rows[] = {
        {"whole", 0, 0, 0, SOUND},
        {"a bit of the format", 0, 1, 2, DAMAGED},
        {"a bit of a checksum", 8, 1, 4, DAMAGED},
        {"a bit of a count", 16, 1, 8, DAMAGED},
        {"a bit of a size", 36, 1, 16, DAMAGED},
        {"a bit of the data of the first batch", 42, 1, 1, DAMAGED},
        {"a bit of the last byte", 8 + SMALL_BYTES + 1055, 1, 1, DAMAGED},
        {"the first batch gone, the second there", 8, SMALL_BYTES, 0, DAMAGED},
        {"the last write never happened", 8 + SMALL_BYTES, 1056, 0, SOUND},
        {"its first sector did not make it", 8 + SMALL_BYTES, 512 - 8 - SMALL_BYTES, 0, TORN},
        {"its second sector", 512, 512, 0, TORN},
        {"its last one", 1024, SEGMENT_SIZE - 1024, 0, TORN},
        {"less than a sector of it", 600, 100, 0, DAMAGED},
    };
    uint8_t segment[SEGMENT_SIZE];
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        segment_make(segment);
        if (rows[i].change != 0)
            segment[rows[i].at] ^= (uint8_t)rows[i].change;
        else
            memset(segment + rows[i].at, 0, rows[i].length);
        if (judge(segment) != rows[i].verdict)
            fail_msg("%s: %d", rows[i].name, judge(segment));
    }
    memset(segment, 0, sizeof segment);
    assert_int_equal(judge(segment), SOUND);
    memcpy(segment, as_written, sizeof as_written);
    assert_int_equal(judge(segment), SOUND);
    segment[sizeof as_written - 1] ^= 1;
    assert_int_equal(judge(segment), DAMAGED);
}

/* ---- hard_state and identity ---- */

static char directory[64];

static int set_up(void **state) {
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/ttorch-disk.XXXXXX");
    return mkdtemp(directory) != NULL ? 0 : -1;
}

static int tear_down(void **state) {
    char command[96];
    (void)state;
    assert_nothing_is_open_in(directory);
    snprintf(command, sizeof command, "rm -r '%s'", directory);
    return system(command);
}

static void bit_flip(const char *name, off_t at) {
    char path[128];
    uint8_t byte;
    snprintf(path, sizeof path, "%s/%s", directory, name);
    int fd = open(path, O_RDWR);
    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= 1;
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    close(fd);
}

static void segment_write(const char *name, const uint8_t *bytes, size_t length) {
    char path[128];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_int_equal(fwrite(bytes, 1, length, file), length);
    fclose(file);
}

/* libraft would cut off what a damaged open segment has, be it acknowledged or not. */
static void test_a_log(void **state) {
    uint8_t segment[SEGMENT_SIZE];
    struct error error;
    (void)state;
    segment_make(segment);
    assert_int_equal(segments_check(directory, SEGMENT_SIZE, &error), OK);
    segment_write("open-1", segment, sizeof segment);
    segment_write("snapshot-1-2-3", segment, 5);
    assert_int_equal(segments_check(directory, SEGMENT_SIZE, &error), OK);
    segment_write("open-2", segment, 2000);
    assert_int_equal(segments_check(directory, SEGMENT_SIZE, &error), FAILED);
    assert_non_null(strstr(error.text, "/open-2: cut off at byte 2000"));
    segment_write("open-2", segment, 8 + SMALL_BYTES + 1056); /* a crash while libraft closed it */
    assert_int_equal(segments_check(directory, SEGMENT_SIZE, &error), OK);
    segment_write("open-2", segment, 0);
    assert_int_equal(segments_check(directory, SEGMENT_SIZE, &error), OK);
    bit_flip("open-1", 42);
    assert_int_equal(segments_check(directory, SEGMENT_SIZE, &error), FAILED);
    assert_non_null(strstr(error.text, "/open-1: damaged at byte 8"));
    bit_flip("open-1", 42);
    segment_write("snapshot-1-2-3", segment, 0);
    assert_int_equal(segments_check(directory, SEGMENT_SIZE, &error), FAILED);
    assert_non_null(strstr(error.text, "/snapshot-1-2-3: cut off at byte 0"));
    assert_int_equal(segments_check("/nowhere", SEGMENT_SIZE, &error), FAILED);
}

/* A crash while the log is cut off leaves more than there was to be, and libraft would not start with that. */
static void test_a_log_that_is_cut_off(void **state) {
#define SEGMENT(first, last) "00000000000000" first "-00000000000000" last " "
    static const struct {
        const char *what, *files;
        uint64_t last_index;
        const char *left;
    } rows[] = {
        {"nothing happened", SEGMENT("01", "20") SEGMENT("21", "30") SEGMENT("31", "40"), 39,
         SEGMENT("01", "20") SEGMENT("21", "30") SEGMENT("31", "40")},
        {"its part was written", SEGMENT("01", "20") SEGMENT("21", "24") SEGMENT("21", "30") SEGMENT("31", "40"), 24,
         SEGMENT("01", "20") SEGMENT("21", "30") SEGMENT("31", "40")},
        {"and the segment removed", SEGMENT("01", "20") SEGMENT("21", "24") SEGMENT("31", "40") SEGMENT("41", "50"), 24,
         SEGMENT("01", "20") SEGMENT("21", "24")},
        {"a snapshot took the place of the log, whose beginning was not removed",
         SEGMENT("01", "20") SEGMENT("51", "60") "snapshot-1-50-7 ", 0, SEGMENT("01", "20") SEGMENT("51", "60")},
        {"cut off right behind a snapshot", SEGMENT("01", "20") SEGMENT("31", "40") "snapshot-1-20-7 ", 20,
         SEGMENT("01", "20")},
        {"a segment is missing that was there", SEGMENT("01", "20") SEGMENT("31", "40"), 21,
         SEGMENT("01", "20") SEGMENT("31", "40")},
    };
    char command[600], left[256];
    struct error error;
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        snprintf(command, sizeof command, "cd %s && rm -f * && touch open-1 metadata1 %s", directory, rows[i].files);
        assert_int_equal(system(command), 0);
        assert_int_equal(segments_settle(directory, rows[i].last_index, &error), OK);
        snprintf(command, sizeof command, "ls %s | tr '\\n' ' '", directory);
        FILE *listed = popen(command, "r");
        assert_non_null(fgets(left, sizeof left, listed));
        pclose(listed);
        if (strncmp(left, rows[i].left, strlen(rows[i].left)) != 0 ||
            strncmp(left + strlen(rows[i].left), "metadata1 open-1 ", 17) != 0)
            fail_msg("%s: %s", rows[i].what, left);
    }
}

static void test_hard_state(void **state) {
    (void)state;
    struct hard_state hard_state = {0}, read;
    struct error error;
    assert_int_equal(hard_state_read(&read, directory, &error), OK);
    assert_int_equal(read.serial, 0);
    assert_int_equal(hard_state_write(&hard_state, directory, 4, 0, 10, &error), OK);
    assert_int_equal(hard_state_write(&hard_state, directory, 4, 77, 11, &error), OK);
    assert_int_equal(hard_state_read(&read, directory, &error), OK);
    assert_memory_equal(&read, &hard_state, sizeof read);
    assert_true(hard_state_agrees(&read, 4, 77) && hard_state_agrees(&read, 4, 0));
    assert_false(hard_state_agrees(&read, 5, 77) || hard_state_agrees(&read, 4, 78));
    bit_flip("hard_state", 9); /* of the newest slot: the older one is sound, and does not agree with what followed */
    assert_int_equal(hard_state_read(&read, directory, &error), OK);
    assert_int_equal(read.vote, 0);
    assert_false(hard_state_agrees(&read, 4, 77));
    bit_flip("hard_state", 512 + 9);
    assert_int_equal(hard_state_read(&read, directory, &error), FAILED);
    assert_non_null(strstr(error.text, "damaged"));
}

static void test_identity(void **state) {
    (void)state;
    struct identity first, second;
    struct error damage, error;
    assert_int_equal(identity_open(&first, directory, &damage, &error), OK);
    assert_string_equal(damage.text, "");
    assert_int_equal(first.start_count, 1);
    assert_int_equal(identity_reset(directory, &error), FAILED); /* in use */
    identity_close(&first);
    /* What the cluster has not taken note of is not counted again. */
    assert_int_equal(identity_open(&second, directory, &damage, &error), OK);
    assert_true(second.start_count == 1 && second.start_id == first.start_id && second.run_id != first.run_id);
    second.start_noted = true;
    assert_int_equal(identity_write(&second, directory, &error), OK);
    identity_close(&second);
    assert_int_equal(identity_open(&second, directory, &damage, &error), OK);
    assert_true(second.start_count == 2 && second.start_id != first.start_id && !second.start_noted);
    identity_close(&second);
    for (off_t at = 0; at < 160; at++) {
        bit_flip("identity", at);
        assert_int_equal(identity_open(&second, directory, &damage, &error), OK);
        assert_true(damage.text[0] != '\0' && second.raft_id == 0);
        identity_close(&second);
        bit_flip("identity", at);
    }
    assert_int_equal(identity_reset(directory, &error), OK);
    assert_int_equal(identity_reset(directory, &error), OK); /* what was set aside first is gone */
    assert_int_equal(identity_open(&second, directory, &damage, &error), OK);
    assert_string_equal(damage.text, "");
    assert_true(second.rejoining && second.raft_id != first.raft_id && second.cluster_id == 0);
    assert_int_equal(second.start_count, 1);
    identity_close(&second);
}

/* A restarted daemon reads back what was written. `ttorch recover` gives the cluster a new id, and keeps the old one as
 * its origin. */
static void test_identity_is_remembered(void **state) {
    (void)state;
    struct identity read;
    struct error damage, error;
    assert_int_equal(consensus_recover(directory, RECOVERY_PLAIN, &error), FAILED);
    assert_non_null(strstr(error.text, "belongs to no cluster yet"));
    for (unsigned flag = 0; flag < 4; flag++) {
        struct identity written = {
            .cluster_id = 11, .raft_id = 12, .start_count = 13, .start_id = 14, .origin = 15, .line = 16};
        written.bootstrapping = flag == 0;
        written.log_begun = flag == 1;
        written.rejoining = flag == 2;
        written.recovering = flag == 3;
        assert_int_equal(identity_write(&written, directory, &error), OK);
        assert_int_equal(identity_open(&read, directory, &damage, &error), OK);
        identity_close(&read);
        assert_true(read.cluster_id == 11 && read.raft_id == 12 && read.start_count == 13 && read.start_id == 14);
        assert_true(read.origin == 15 && read.line == 16);
        assert_true(read.bootstrapping == (flag == 0) && read.log_begun == (flag == 1));
        assert_true(read.rejoining == (flag == 2) && read.recovering == (flag == 3));
    }
    assert_int_equal(consensus_recover(directory, RECOVERY_PLAIN, &error), FAILED); /* it has no log */
    assert_int_equal(
        identity_write(&(struct identity){.cluster_id = 21, .raft_id = 22, .log_begun = true, .rejoining = true},
                       directory, &error),
        OK);
    assert_int_equal(consensus_recover(directory, RECOVERY_PLAIN, &error), OK);
    assert_int_equal(identity_open(&read, directory, &damage, &error), OK);
    identity_close(&read);
    assert_true(read.cluster_id != 21 && read.raft_id == 22 && read.origin == 21 && read.line == 1);
    assert_true(read.recovering && !read.rejoining && read.log_begun);
}

/* Nothing is written into a directory that is not ours. */
static void test_strange_directories(void **state) {
    (void)state;
    struct identity identity;
    struct error damage, error;
    char path[160];
    snprintf(path, sizeof path, "%s/file", directory);
    assert_int_equal(close(open(path, O_WRONLY | O_CREAT, 0600)), 0);
    assert_int_equal(identity_open(&identity, path, &damage, &error), FAILED);
    assert_non_null(strstr(error.text, "is not a directory"));
    snprintf(path, sizeof path, "%s/no/such", directory);
    assert_int_equal(identity_open(&identity, path, &damage, &error), FAILED);
    assert_non_null(strstr(error.text, "could not create directory"));
    snprintf(path, sizeof path, "%s/theirs", directory);
    assert_int_equal(mkdir(path, 0700), 0);
    if (chown(path, 65534, 65534) != 0)
        return; /* only root can give it away */
    assert_int_equal(identity_open(&identity, path, &damage, &error), FAILED);
    assert_non_null(strstr(error.text, "belongs to user 65534, not to us"));
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_segments),
                                       cmocka_unit_test_setup_teardown(test_a_log, set_up, tear_down),
                                       cmocka_unit_test_setup_teardown(test_a_log_that_is_cut_off, set_up, tear_down),
                                       cmocka_unit_test_setup_teardown(test_hard_state, set_up, tear_down),
                                       cmocka_unit_test_setup_teardown(test_identity, set_up, tear_down),
                                       cmocka_unit_test_setup_teardown(test_identity_is_remembered, set_up, tear_down),
                                       cmocka_unit_test_setup_teardown(test_strange_directories, set_up, tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
