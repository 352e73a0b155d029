#include "daemon/stored/own_reserve.h"

#include "base/disk_reserve.h"
#include "base/spare_files.h"
#include "base/str.h"
#include "pgctl/host/room.h"

#define RESERVE_BYTES (UINT64_C(8) << 20)
#define START_BYTES   (UINT64_C(2) << 20) /* libraft prepares three segments, and may write a snapshot */

void own_reserve_open(const struct config *config) {
    disk_reserve_offer(config->data_directory, config->postgresql.data_directory);
    spare_files_offer(config->data_directory);
    (void)disk_reserve_spend(STR_FORMAT("%s" RESERVE_OF_DAEMON, config->data_directory), START_BYTES, 0);
    own_reserve_tick(config);
}

void own_reserve_tick(const struct config *config) {
    const char *path = STR_FORMAT("%s" RESERVE_OF_DAEMON, config->data_directory);
    struct room room = room_of(config->data_directory);
    if (room.left >= 2 * START_BYTES)
        spare_files_refill();
    if (room.left >= 2 * RESERVE_BYTES &&
        (room.left >= ROOM_START_BYTES + 2 * RESERVE_BYTES || room.left >= room.size / 2))
        disk_reserve_grow(path, RESERVE_BYTES);
}
