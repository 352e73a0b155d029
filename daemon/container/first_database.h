/* Makes the cluster's first data directory in a container, as PostgreSQL's official image does: initdb, the password,
 * the database, and the scripts in /docker-entrypoint-initdb.d.
 *
 * This runs in a child of ttorchd, with a server that only the scripts can reach. While they run, the directory is at
 * its final path (pgctl/host/unfinished.h). Then it returns to `directory`, and ttorchd puts it in place after a
 * success. So a cluster has the effects of all scripts once, or no data. */
#pragma once
#include "config/config.h"

/* `initdb` is ttorch's usual command for `directory`. It prints what happens on stdout and stderr. */
status first_database_make(const struct config *config, const char *directory, char *const *initdb,
                           struct error *error) must_check;
