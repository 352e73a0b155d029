/* `ttorch recover` in a cluster with sites. The daemon makes the plan: see model/sites/recovery.h. */
#pragma once
#include "cli/common/ask.h"

#define RECOVER_ARCHIVE_WORDS \
    "But with backups, it first replays those that it can get from the archive; \"ttorch history\" shows how much.\n"

struct recover_options {
    bool yes, dry_run, json, independent, keep_this_side;
    double timeout;
};

/* Returns the exit status. */
int recover_site(const struct client *client, const struct recover_options *options);
/* What a cluster without a primary waits for. `own` may be NULL. */
const char *recover_find_delay(const struct cluster_status *own);
