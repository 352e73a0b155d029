/* Decides who gets a session with this member's PostgreSQL through ttorchd; see net/tunnel.h. PostgreSQL takes such a
 * session for one of ttorchd's user, and so admits the superuser without a password. */
#pragma once
#include "daemon/internal.h"

/* `names` is "CALLER TARGET ID". The caller of this function closes `ret_socket`, which does not block. */
status tunnel_connect(const struct daemon *daemon, const struct connection *connection, const char *names,
                      int *ret_socket, struct error *error) must_check;
