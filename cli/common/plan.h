/* The daemon's plan for a job; model/job_plans.h describes its fields. */
#pragma once
#include "client/cluster_status.h"

/* `job` is the body for /v1/jobs. The caller frees `ret_plan`. A ttorchd before release 0.4 makes no plans: the result
 * then says so, has "is_unknown", and asks. */
status plan_get(const struct client *client, const json_t *job, json_t **ret_plan, struct error *error) must_check;
/* FAILED: the job cannot begin now. */
status plan_check(const json_t *plan, struct error *error) must_check;
/* Prints the plan, and asks unless `yes` is given or the plan needs no answer. */
bool plan_is_confirmed(const json_t *plan, bool yes) must_check;
/* Prints the steps of "ttorch restart --pending", as if the members were as the status `cluster` has them. */
void plan_print_restarts(const struct client *client, const struct cluster_status *cluster);
