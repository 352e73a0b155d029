#include "base/disk_reserve.h"

#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "base/disk_space.h"
#include "base/str.h"

#define FILE_OVERHEAD (256u << 10)        /* XFS wants some dozen free blocks before it creates a file */
#define PIECE_BYTES   (UINT64_C(1) << 20) /* btrfs frees only whole extents, so the file has one for each piece */

static char offered[3][PATH_MAX];

/* A copy of the file can be sparse, so only its blocks count. */
uint64_t disk_reserve_size(const char *path) {
    struct stat file;
    if (lstat(path, &file) != 0 || !S_ISREG(file.st_mode))
        return 0;
    return (uint64_t)(file.st_blocks * 512 < file.st_size ? file.st_blocks * 512 : file.st_size);
}

void disk_reserve_grow(const char *path, uint64_t bytes) {
    int fd = disk_reserve_size(path) < bytes ? open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600) : -1;
    if (fd < 0)
        return;
    for (uint64_t at = 0; at < bytes; at += PIECE_BYTES)
        if (fallocate(fd, 0, (off_t)at, (off_t)(bytes - at < PIECE_BYTES ? bytes - at : PIECE_BYTES)) != 0)
            break;
    close(fd);
}

static bool is_on_btrfs(const char *path) {
    struct statfs disk;
    return statfs(path, &disk) == 0 && disk.f_type == BTRFS_SUPER_MAGIC;
}

uint64_t disk_reserve_spend(const char *path, uint64_t free_bytes, uint64_t kept_bytes) {
    struct disk_space disk;
    uint64_t size = disk_reserve_size(path);
    if (size <= kept_bytes || !disk_space_read(path, &disk) || disk.left_bytes >= free_bytes)
        return 0;
    uint64_t lacking = free_bytes - disk.left_bytes;
    uint64_t unit = is_on_btrfs(path) ? PIECE_BYTES : 1;
    uint64_t left = lacking < size ? (size - lacking) / unit * unit : 0;
    left = left > kept_bytes ? left : kept_bytes;
    return truncate(path, (off_t)left) == 0 ? size - left : 0;
}

void disk_reserve_offer(const char *daemon_directory, const char *data_directory) {
    str_print(offered[0], PATH_MAX, "%s" RESERVE_OF_DAEMON, daemon_directory);
    if (*data_directory == '\0')
        return;
    str_print(offered[1], PATH_MAX, "%s" RESERVE_OF_DATA, data_directory);
    str_print(offered[2], PATH_MAX, "%s" RESERVE_OF_WAL, data_directory);
}

bool disk_reserve_rescue(const char *path, uint64_t bytes) {
    struct stat directory, reserve;
    if (stat(dirname(STR_FORMAT("%s", path)), &directory) != 0)
        return false;
    for (unsigned i = 0; i < sizeof offered / sizeof *offered; i++)
        if (stat(offered[i], &reserve) == 0 && reserve.st_dev == directory.st_dev &&
            disk_reserve_spend(offered[i], bytes + FILE_OVERHEAD, 0) > 0)
            return true;
    return false;
}
