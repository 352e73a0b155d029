/* `ttorch backup settings`, which is also a step of `ttorch backup claim`. */
#pragma once
#include "client/client.h"

/* With `claims`, a host without a member is no failure. Returns the exit status. */
int backup_resume_settings(const struct client *client, bool claims);
