/* Copies PostgreSQL's log to the container's standard output. Process 1 does that, and the daemon logs to standard
 * error, so a slow reader delays neither PostgreSQL nor the daemon. */
#pragma once

/* Begins at the present end of the log in ttorchd's `data_directory`. */
void log_copy_begin(const char *data_directory);
/* Prints the new lines, for at most 0.2 s; the others wait for the next call. Does nothing before log_copy_begin. */
void log_copy_continue(void);
