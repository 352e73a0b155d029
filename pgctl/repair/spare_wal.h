/* The segments that a standby keeps for future WAL. A promotion would remove them one by one while clients wait, which
 * takes seconds for each thousand. So they move into a directory first, and leftovers.h removes that afterwards. */
#pragma once
#include <limits.h>
#include <stdint.h>

const char *spare_wal_path(char ret_path[static PATH_MAX], const char *data_directory);
/* The server must have no upstream, and its WAL must end at `end`. What cannot be moved stays for PostgreSQL. */
void spare_wal_set_aside(const char *data_directory, uint64_t end);
