/* Operators' jobs, from recording one to its end. */
#pragma once
#include "cli/common/cli.h"

/* Records the job `body` (freed here) and waits until it has ended; what is done is printed as it happens. A job for
 * later is only recorded. Returns the exit status. */
int job_run(const struct client *client, json_t *body, double timeout);

/* The same for a job that is recorded already. */
int job_await(const struct client *client, int64_t number, double timeout);

/* As moment_read_future (client/moment.h) says. */
status job_read_time(const char *text, uint64_t *ret_ms, struct error *error) must_check;
