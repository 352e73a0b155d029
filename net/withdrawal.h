/* Ends the connections that a right has opened, when that right is taken away.
 *
 * A program's connection ends at once. A link between members gets a moment, so that the two can replace it without a
 * gap: the side that has dialled closes first, and dials again. */
#pragma once
#include "net/connection.h"

/* Whether the present keys, or the present CAs, admit the other side. The handshake must be over. */
bool withdrawal_admits(const struct connection *connection);
/* To be called when `all->keys` has changed. */
void withdrawal_check_keys(struct connections *all);
/* Ends the connections of programs on the host of a member that has left the cluster. */
void withdrawal_end_programs(struct connections *all, const char *member);
/* Whether a link still has its moment. */
bool withdrawal_is_pending(const struct connections *all);
