/* Decides who gets a session with this member's PostgreSQL through ttorchd; see net/tunnel.h. PostgreSQL takes such a
 * session for one of ttorchd's user, and so admits the superuser without a password. */
#pragma once
#include "daemon/internal.h"

/* `names` is "CALLER TARGET ID". The caller of this function closes `ret_socket`, which does not block. */
status tunnel_connect(const struct daemon *daemon, const struct connection *connection, const char *names,
                      int *ret_socket, struct error *error) must_check;

#define TUNNEL_CALLER_MAX 256 /* two members, a person and an address */
/* Who has asked for an admitted session, for tunnel_log. */
void tunnel_describe(const struct connection *connection, const char *names, char ret_text[static TUNNEL_CALLER_MAX]);
/* Logs a session when PostgreSQL has sent its first bytes. Returns the ID of its process, or 0. */
pid_t tunnel_log(const char *caller, const uint8_t *answer, size_t length);
