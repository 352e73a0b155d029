/* `ttorch recover` on a side that has stopped for another one, and for an independent copy. */
#pragma once
#include "cli/sites/recover_site.h"

/* These return the exit status. */
int recover_stopped_side(const struct client *client, const struct cluster_status *own,
                         const struct recover_options *options);
int recover_independently(const struct client *client, const struct recover_options *options);
