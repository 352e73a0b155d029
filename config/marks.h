/* Empty files in ttorchd's directory. They keep a fact of the replicated state for the time when no daemon knows it:
 * before ttorchd has caught up with the cluster, and after it has stopped. */
#pragma once
#include "config/config.h"

/* The cluster was restored from another one's backup, and has not claimed its place (model/backup_access.h). */
#define MARK_COPY "ttorchd.copy"
/* `ttorch release` has released the cluster. */
#define MARK_RELEASED "ttorchd.released"

bool mark_is_set(const struct config *config, const char *name);
status mark_set(const struct config *config, const char *name, bool is_set, struct error *error) must_check;
