/* How a verb asks the daemon: once, or until its request has ended. */
#pragma once
#include "base/time.h"
#include "cli/common/cli.h"
#include "client/waiter.h"

/* As cli_status, and keeps the client for further requests. */
struct cluster_status *ask_status(struct client *ret_client) must_check;
/* The answer to GET `path`, to be freed; NULL with a complaint on stderr. */
json_t *ask_json(const struct client *client, const char *path) must_check;

/* Reports on stderr that the time is over. Returns EXIT_FAILED. */
int ask_timed_out(const struct waiter *waiter);
