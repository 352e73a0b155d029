/* The installed nanopb reads and writes a state above 64 kB: see model/wide_offsets.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <pb_decode.h>
#include <pb_encode.h>
#include <string.h>

#include "model/codec.h"
#include "wide.pb.h"

_Static_assert(offsetof(WideTopology, settings) > 4 * UINT16_MAX, "fields lie beyond what 16 bits reach");

static WideTopology wide = {
    .settings.lease_ms = 3000, .epoch = 7, .epochs_count = 1, .epochs = {{.timeline = 8}}, .site = "east"};
static uint8_t bytes[SNAPSHOT_BYTES_MAX];

static pb_istream_t encode_with_members(pb_size_t count) {
    pb_ostream_t stream = pb_ostream_from_buffer(bytes, sizeof bytes);
    wide.members_count = count;
    for (unsigned i = 0; i < count; i++) {
        wide.members[i].id = i + 1;
        memset(wide.members[i].postgres_host, 'h', HOST_MAX_LENGTH);
    }
    assert_true(pb_encode(&stream, WideTopology_fields, &wide));
    return pb_istream_from_buffer(bytes, stream.bytes_written);
}

static void test_a_large_state_is_read_back(void **state) {
    static WideTopology read;
    (void)state;
    pb_istream_t stream = encode_with_members(1024);
    assert_true(stream.bytes_left > 4 * UINT16_MAX);
    assert_true(pb_decode(&stream, WideTopology_fields, &read));
    assert_memory_equal(&read, &wide, sizeof wide);
    read.site[0] = '\033';
    texts_clean(WideTopology_fields, &read);
    assert_int_not_equal(read.site[0], '\033');
}

static void test_a_smaller_struct_has_the_same_bytes(void **state) {
    static Topology narrow;
    static uint8_t again[sizeof bytes];
    (void)state;
    pb_istream_t from = encode_with_members(MEMBERS_MAX);
    pb_ostream_t to = pb_ostream_from_buffer(again, sizeof again);
    size_t length = from.bytes_left;
    assert_true(pb_decode(&from, Topology_fields, &narrow) && pb_encode(&to, Topology_fields, &narrow));
    assert_string_equal(narrow.site, "east");
    assert_int_equal(to.bytes_written, length);
    assert_memory_equal(again, bytes, length);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_large_state_is_read_back),
                                       cmocka_unit_test(test_a_smaller_struct_has_the_same_bytes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
