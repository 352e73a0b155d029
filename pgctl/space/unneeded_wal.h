/* PostgreSQL removes a standby's old WAL only after a new checkpoint, which needs a primary, and a promotion needs
 * space. It also keeps many of the old files for later use. So on a disk that runs short, ttorch removes them. */
#pragma once
#include <stdint.h>

/* Removes the segments that end before `needed_lsn`, unless they wait for the archive. Returns their number. */
unsigned unneeded_wal_remove(const char *wal_directory, uint64_t needed_lsn, uint64_t segment_size);
