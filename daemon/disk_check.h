/* Tests whether the disk of a standby's WAL hangs. While the primary's disk hangs, the standby gets no WAL, so nothing
 * else would show that both use the same storage. */
#pragma once
#include <stdbool.h>

/* Writes one page on a thread, unless such a write is under way or has just ended. */
void disk_check_begin(const char *data_directory);
/* That write is overdue. */
bool disk_check_stalls(void);
