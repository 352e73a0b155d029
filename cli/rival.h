/* Two clusters with one system identifier: a restored copy, and the cluster from whose backup it came. pgBackRest
 * cannot tell them apart, and the copy's timeline is the higher one. */
#pragma once
#include "cli/lineage.h"

/* The newest WAL in an archive is not part of the history of this host's data, which is on `timeline`, or that data
 * was restored from another cluster's backup. `info` is the
 * stanza's entry of `pgbackrest info`. */
bool rival_has_archived(const struct config *config, uint32_t timeline, const json_t *info);
/* Fails if the archive has WAL outside of this history, unless the cluster itself has given that up by a restore. */
status rival_check(const struct lineage *lineage, struct error *error) must_check;
