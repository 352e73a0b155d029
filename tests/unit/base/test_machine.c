/* The limits and disks of containers and virtual machines, in made-up trees of /proc and /sys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <limits.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

#include "base/machine.h"
#include "base/str.h"

#define NO_PROCESS INT_MAX
#define GB         (UINT64_C(1) << 30)

static char root[64];

/* In the commands, "put FILE TEXT" writes a file, and "disk DIRECTORY" makes that the device 8:1. */
static void make_tree(const char *commands) {
    snprintf(root, sizeof root, "/tmp/test-machine.XXXXXX");
    assert_non_null(mkdtemp(root));
    assert_int_equal(system(STR_FORMAT("set -e; cd %s; put() { mkdir -p \"${1%%/*}\"; printf \"$2\\n\" >\"$1\"; }; "
                                       "disk() { mkdir -p sys/dev/block; ln -s \"$PWD/$1\" sys/dev/block/8:1; }; "
                                       "groups=proc/%d/cgroup top=sys/fs/cgroup; %s",
                                       root, NO_PROCESS, commands)),
                     0);
}

static void remove_tree(void) { assert_int_equal(system(STR_FORMAT("rm -r %s", root)), 0); }

static void test_the_lowest_limit_counts(void **state) {
    static const struct {
        const char *tree;
        uint64_t memory;
        unsigned processors;
    } rows[] = {
        {"true", 64 * GB, 32},
        {"put $groups 0::/; put $top/memory.max max; put $top/cpu.max 'max 100000'", 64 * GB, 32},
        {"put $groups 0::/; put $top/memory.max 2147483648; put $top/cpu.max '150000 100000'", 2 * GB, 2},
        {"put $groups 0::/a/b; put $top/a/b/memory.max 4294967296; put $top/a/memory.high 1073741824", GB, 32},
        {"put $groups '4:memory:/docker/1\\n2:cpu,cpuacct:/docker/1'; put $top/memory/memory.limit_in_bytes "
         "1073741824; "
         "put $top/cpu/cpu.cfs_quota_us 50000; put $top/cpu/cpu.cfs_period_us 100000",
         GB, 1},
        {"put $groups '4:memory:/\\n2:cpu:/'; put $top/memory/memory.limit_in_bytes 9223372036854771712; "
         "put $top/cpu/cpu.cfs_quota_us '\\0551'; put $top/cpu/cpu.cfs_period_us 100000",
         64 * GB, 32},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct machine machine = {.memory_bytes = 64 * GB, .processors = 32};
        make_tree(rows[i].tree);
        machine_limit(&machine, root, NO_PROCESS);
        remove_tree();
        assert_int_equal(machine.memory_bytes, rows[i].memory);
        assert_int_equal(machine.processors, rows[i].processors);
        assert_int_equal(machine.is_limited, rows[i].memory < 64 * GB);
    }
}

#define LVM_ON(below)                                                                           \
    "put sys/virtual/dm/queue/rotational 1; disk sys/virtual/dm; mkdir sys/virtual/dm/slaves; " \
    "put " below "/queue/rotational 1; ln -s \"$PWD/" below "\" sys/virtual/dm/slaves"

static void test_only_real_disks_rotate(void **state) {
    static const struct {
        const char *tree;
        enum disk_kind kind;
    } rows[] = {
        {"true", DISK_KIND_UNKNOWN},
        {"put sys/ata1/sda/queue/rotational 1; put sys/ata1/sda/1/partition 1; disk sys/ata1/sda/1",
         DISK_KIND_ROTATING},
        {"put sys/nvme/n1/queue/rotational 0; put sys/nvme/n1/1/partition 1; disk sys/nvme/n1/1", DISK_KIND_SOLID},
        {"put sys/virtio2/vda/queue/rotational 1; disk sys/virtio2/vda", DISK_KIND_UNKNOWN},
        {"put sys/ata1/sda/queue/rotational 1; disk sys/ata1/sda; put proc/cpuinfo 'flags: fpu hypervisor'",
         DISK_KIND_UNKNOWN},
        {LVM_ON("sys/virtio2/vda"), DISK_KIND_UNKNOWN},
        {LVM_ON("sys/ata1/sda"), DISK_KIND_ROTATING},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        make_tree(rows[i].tree);
        enum disk_kind kind = machine_find_disk(root, makedev(8, 1));
        remove_tree();
        if (kind != rows[i].kind)
            fail_msg("%s: kind %d", rows[i].tree, kind);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_lowest_limit_counts),
                                       cmocka_unit_test(test_only_real_disks_rotate)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
