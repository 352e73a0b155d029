/* Checks that this host can serve restored data, before that replaces the cluster's. */
#pragma once
#include "backup/restore/restored.h"
#include "backup/whole/restore_kept.h"

/* Notes in `kept` what only the running copy can tell. A backup of release 0.3 has no list of needs, and each list is
 * older than the target. */
status restore_needs_ask(const struct restored *restored, struct kept *kept, struct error *error) must_check;
/* Checks that this host has what the restored data needs. Prints each problem, and fails for it unless `accepts`. */
status restore_needs_check(const struct backups *backups, const struct kept *kept, bool accepts,
                           struct error *error) must_check;
