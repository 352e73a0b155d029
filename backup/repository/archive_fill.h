/* Adds this host's WAL segments to the archive where that lacks them. Only a primary's PostgreSQL archives, and a new
 * primary need not have all WAL that the last one left unarchived. */
#pragma once
#include "backup/repository/lineage.h"

/* Takes whole segments of the cluster's history, from the oldest backup up to `limit`. The caller must know that this
 * host's WAL before `limit` is the cluster's. Prints one line with the result. */
status archive_fill(const struct lineage *lineage, const struct backup_set *sets, unsigned count, uint64_t limit);
