/* What operators ask for and what outlives a command: jobs, maintenance, settings of the running cluster. Each
 * function applies one command; `topology_apply` has checked its version and its form. */
#pragma once
#include "model/apply.h"

/* NULL if there is none of that number. */
const Job *topology_job(const Topology *topology, uint64_t number);
bool topology_is_paused(const Topology *topology);
/* NULL unless the member is in maintenance. */
const Maintained *topology_maintained(const Topology *topology, uint32_t member);
bool job_is_done_by(const Job *job, uint32_t member);
const char *job_kind_name(JobKind kind); /* "restart" */
/* "restart of m2" */
#define JOB_TEXT_MAX 96
const char *job_text(const Topology *topology, const Job *job, char *buffer);

enum applied jobs_change(Topology *topology, uint64_t index, const ChangeJob *change, struct error *why);
/* The pause has begun, so the request for it has ended. */
void jobs_remove_pause(Topology *topology);
/* Why this member cannot go into maintenance now; NULL if it can. */
const char *maintenance_obstacle(const Topology *topology, const Member *member);
enum applied maintenance_change(Topology *topology, const Maintain *maintain, struct error *why);
enum applied settings_change(Topology *topology, const ChangeSettings *change, struct error *why);
/* A member in maintenance keeps priority 0, and gets the new one afterwards. */
void maintenance_set_priority(Topology *topology, Member *member, uint32_t priority);
/* The member has gone: so have its maintenance and the jobs that are about it. */
void jobs_forget_member(Topology *topology, uint32_t member);
