/* Asks the cluster to replace its data with the restored copy, if the confirmed plan still holds. */
#pragma once
#include "backup/restore/saved.h"
#include "backup/whole/restore_kept.h"
#include "client/cluster_status.h"

/* The caller frees `ret_saved`, also after a failure. The requests are sent with the operator's own rights, so that the
 * history has that name. Nothing is printed between the last check and the request, because a terminal can block. */
status whole_replace(const struct client *client, const struct backups *backups, const struct cluster_status *planned,
                     const struct kept *kept, struct saved *ret_saved, struct error *error) must_check;
