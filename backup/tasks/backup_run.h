/* Makes backups and tries them out, on this host, for its ttorchd. */
#pragma once
#include "client/client.h"

/* `kind` is full, incremental or drill. Tells the cluster what came of it. Returns the exit status. */
int backup_run(const struct client *client, const char *settings_file, const char *kind);
