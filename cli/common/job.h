/* Operators' jobs, from recording one to its end. */
#pragma once
#include "cli/common/cli.h"

/* Records the job `body` (freed here) and waits until it has ended; what is done is printed as it happens. A job for
 * later is only recorded. Returns the exit status. */
int job_run(const struct client *client, json_t *body, double timeout);

/* The same for a job that is recorded already. */
int job_follow(const struct client *client, int64_t number, double timeout);
/* The entry of /v1/jobs/results for this job, which the caller frees; NULL if there is none, or after an error. */
json_t *job_find_end(const struct client *client, int64_t number, struct error *error);

/* As moment_read_future (client/moment.h) says. */
status job_read_time(const char *text, uint64_t *ret_ms, struct error *error) must_check;

/* Fails if the status `cluster` shows a pause, in which the daemon rejects every job. Commands call this before they
 * ask for confirmation. */
status job_check_not_paused(const struct cluster_status *cluster, struct error *error) must_check;
