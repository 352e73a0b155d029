/* What a client needs to know about the cluster's jobs. */
#pragma once
#include "client/client.h"
#include "client/cluster_status.h"

/* Fails if `cluster` shows a pause, in which the daemon rejects every job. Commands call this before they ask for
 * confirmation. */
status job_check_not_paused(const struct cluster_status *cluster, struct error *error) must_check;
/* The entry of /v1/jobs/results for this job, which the caller frees; NULL if there is none, or after an error. */
json_t *job_find_end(const struct client *client, int64_t number, struct error *error);
