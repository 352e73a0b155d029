/* How ttorchd ends: closes every part, and stops the loop when the last one has closed. */
#pragma once
#include "daemon/internal.h"

/* Begins to end the daemon; does nothing if it ends already. `keep`: PostgreSQL runs on under its guard. */
void daemon_end(struct daemon *daemon, bool keep, int exit_status, const char *why);

/* After a request to stop, about once a second: ends the daemon if the stop makes no progress for too long. */
void daemon_limit_stop(struct daemon *daemon);

/* Ends all parts, to open them again in the same process. PostgreSQL runs on. */
void daemon_again(struct daemon *daemon, enum afterwards afterwards, const char *why);
/* Keeps MARK_RELEASED up to date: once the other hosts are released, no majority is left to ask. */
void daemon_note_release(const struct daemon *daemon);
