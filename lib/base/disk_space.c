#include "base/disk_space.h"

#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "base/str.h"

#define QGROUP_PATH_MAX 128 /* a UUID and a number below /sys/fs/btrfs */

/* Neither ioctl needs a privilege. The kernel lists each subvolume's quota group in sysfs since Linux 5.9. */
static bool find_qgroup(const char *path, char ret_directory[static QGROUP_PATH_MAX]) {
    struct btrfs_ioctl_fs_info_args disk = {0};
    struct btrfs_ioctl_ino_lookup_args subvolume = {.objectid = BTRFS_FIRST_FREE_OBJECTID};
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_found = ioctl(fd, BTRFS_IOC_FS_INFO, &disk) == 0 && ioctl(fd, BTRFS_IOC_INO_LOOKUP, &subvolume) == 0;
    close(fd);
    str_print(ret_directory, QGROUP_PATH_MAX, "/sys/fs/btrfs/");
    for (unsigned i = 0; i < BTRFS_FSID_SIZE; i++)
        str_append(ret_directory, QGROUP_PATH_MAX, "%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "", disk.fsid[i]);
    str_append(ret_directory, QGROUP_PATH_MAX, "/qgroups/0_%llu", (unsigned long long)subvolume.treeid);
    return is_found;
}

/* Returns 0 if there is no such file. */
static uint64_t read_number(const char *qgroup, const char *name) {
    char text[32] = "";
    int fd = open(STR_FORMAT("%s/%s", qgroup, name), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    ssize_t length = read(fd, text, sizeof text - 1);
    close(fd);
    return length > 0 ? strtoull(text, NULL, 10) : 0;
}

/* btrfs counts new data as reserved until its next commit. It frees reserved metadata before it rejects a write. */
static void apply_limit(const char *qgroup, const char *counter, struct disk_space *space) {
    uint64_t limit = read_number(qgroup, STR_FORMAT("max_%s", counter));
    if (limit == 0)
        return;
    uint64_t used = read_number(qgroup, counter) + read_number(qgroup, "rsv_data");
    uint64_t left = limit > used ? limit - used : 0;
    if (left >= space->left_bytes)
        return;
    space->left_bytes = left;
    space->size_bytes = limit < space->size_bytes ? limit : space->size_bytes;
}

bool disk_space_read(const char *path, struct disk_space *ret_space) {
    struct statfs disk;
    char qgroup[QGROUP_PATH_MAX];
    if (statfs(path, &disk) != 0 || disk.f_blocks == 0)
        return false;
    *ret_space = (struct disk_space){.left_bytes = (uint64_t)disk.f_bavail * (uint64_t)disk.f_frsize,
                                     .size_bytes = (uint64_t)disk.f_blocks * (uint64_t)disk.f_frsize,
                                     .left_files = disk.f_files > 0 ? disk.f_ffree : UINT64_MAX,
                                     .all_files = disk.f_files > 0 ? disk.f_files : UINT64_MAX};
    if (disk.f_type == BTRFS_SUPER_MAGIC && find_qgroup(path, qgroup)) {
        apply_limit(qgroup, "referenced", ret_space);
        apply_limit(qgroup, "exclusive", ret_space);
    }
    return true;
}
