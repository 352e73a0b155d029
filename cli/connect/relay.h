/* Lets psql log in as the superuser while it runs as the caller, and so reads and writes the caller's files.
 *
 * psql connects to a socket in a directory that only the caller can enter. A child process passes each connection on:
 * to this host's PostgreSQL as the user who runs it, or to another member's through its ttorchd (net/tunnel.h). psql
 * opens further connections for \connect and for Ctrl-C. */
#pragma once
#include "config/config.h"

/* Starts the relay to `member`. It ends with this process, which can become psql. `ret_directory` and `port` are what
 * psql needs to connect. FAILED: that member cannot be reached in this way, or refuses this one. */
status relay_start(const struct config *own, const char *member, unsigned port,
                   char ret_directory[static PATH_MAX_LENGTH + 1], struct error *error) must_check;
