/* The pages of a WAL segment. Each one begins with its own position, so old pages in a reused file can be told from new
 * ones. After a WAL switch, the primary fills the remaining pages with zeros. */
#pragma once
#include <sys/types.h>

#include "base/error.h"

/* How many bytes at the beginning of this segment are pages that were written for it; 0 = it is no segment. */
off_t wal_pages_measure(int fd);
/* Writes zeros behind those pages. A standby can replay a switch, and lose its connection before the zeros arrive. Its
 * file then differs from the primary's, and an archive that has one of them rejects the other. */
status wal_pages_clear_rest(const char *path, struct error *error) must_check;
