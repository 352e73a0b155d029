/* pgBackRest on a standby's host reads the data there. For the little that it needs of the primary (the functions that
 * begin and end a backup, and files that are not replicated) it talks to a pgBackRest here, which this starts for as
 * long as the connection lasts. Other programs cannot be started.
 *
 * The sessions of `ttorch psql` take the same way: see net/tunnel.h. */
#pragma once
#include "net/peers.h"

/* A peers_callbacks.program. */
status backup_server_take(void *user, struct connection *connection, const uint8_t *text, size_t length,
                          struct error *error);
