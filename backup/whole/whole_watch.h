/* Waits until the cluster runs with the restored data, and prints its progress. */
#pragma once
#include "client/client.h"

/* Returns the exit status. `restored` is the timeline of the restored data; 0 = another command has begun this restore.
 */
int whole_watch(const struct client *client, uint32_t restored, bool replaces_restore);
