/* Lets psql log in as the superuser while it runs as the caller, and so reads and writes the caller's files.
 *
 * psql connects to a socket that only the caller can use. A child process passes each connection on:
 * to this host's PostgreSQL as the settings file's owner, or to another member's through its ttorchd (net/tunnel.h).
 * psql opens further connections for \connect and for Ctrl-C. */
#pragma once
#include <sys/types.h>

#include "config/config.h"

struct relay_request {
    const char *cluster_id, *member;
    unsigned port;
    uid_t psql_user; /* if this process becomes another user, that user's other processes are refused */
};

/* Starts the relay to a member. It ends with this process, which can become psql. `ret_directory` and the port are what
 * psql needs to connect. FAILED: that member cannot be reached in this way, or refuses this one. */
status relay_start(const struct config *own, const struct relay_request *request,
                   char ret_directory[static PATH_MAX_LENGTH + 1], struct error *error) must_check;
