/* Fetches the WAL with which the archive continues this member's own, for `ttorch recover`.
 *
 * Any copy of the cluster can have written into the archive. So a later timeline counts only if the cluster has
 * recorded it, or if a ttorchd has written at its beginning and its number is too low for a restore or a drill. The
 * archived segment in which this member's WAL ends must begin with the same bytes as the member's file. */
#pragma once
#include "backup/repository/pgbackrest.h"

/* `request` is what follows UNARCHIVE (model/backup_access.h). Only whole files appear in FETCHED_WAL, in the order of
 * their replay, so the caller can kill this process at any time. Returns the exit status. */
int continuation_fetch(const struct client *client, const struct backups *backups, const char *request);
