/* Two clusters with one system identifier: a restored copy, and the cluster from whose backup it came. pgBackRest
 * cannot tell them apart, and the copy's timeline is the higher one. */
#pragma once
#include "cli/lineage.h"

/* The newest WAL in an archive is not part of the history of this host's data, which is on `timeline`, or that data
 * was restored from another cluster's backup. `info` is the
 * stanza's entry of `pgbackrest info`. */
bool rival_has_archived(const struct config *config, uint32_t timeline, const json_t *info);
/* Fails if the archive has WAL outside of this history, unless the cluster itself has given that up by a restore.
 * `oldest` is the lowest timeline of any backup. No backup leads to the WAL below it, and PostgreSQL archives the last
 * segment of an earlier timeline late if archive_mode was off at the promotion. */
status rival_check(const struct lineage *lineage, uint32_t oldest, struct error *error) must_check;
