/* What operators ask for and what outlives a command: jobs, maintenance, settings of the running cluster. Each
 * function applies one command; `topology_apply` has checked its version and its form. */
#pragma once
#include "model/apply/apply.h"

#define PAUSED_WORDS "the cluster is paused; to end the pause, run \"ttorch resume\""

/* NULL if there is none of that number. */
const Job *topology_job(const Topology *topology, uint64_t number);
const Job *topology_restore_job(const Topology *topology); /* NULL if there is none */
bool topology_is_paused(const Topology *topology);
/* The epoch is open, and neither an intent nor a change of the rule is in progress. */
bool topology_is_settled(const Topology *topology);
bool job_is_done_by(const Job *job, uint32_t member);

/* Whether this observation's pending_restart holds for the cluster's newest settings. */
bool restart_is_checked(const Topology *topology, const Observation *seen);

/* One row for each kind. model/job_plans.c has its refusal and its plan, and orchestrator/jobs.c its steps. */
struct job_type {
    const char *name;
    const char *before_member; /* "of" in "restart of m2"; NULL = it is about no member */
    const char *no_member;     /* stands for the member if none was named; NULL = one is required */
};
const struct job_type *job_type(JobKind kind); /* NULL if this release has no such kind */
bool job_lacks_member(JobKind kind, bool has_member);
const char *job_kind_name(JobKind kind);  /* "restart" */
JobKind job_kind_named(const char *name); /* JOB_NONE if there is none */
/* Always fails, with the names of all kinds. `field` is where the wrong name stood. */
status job_refuse_kind(const char *field, struct error *error) must_check;
/* "restart of m2" */
#define JOB_TEXT_MAX 96
const char *job_text(const Topology *topology, const Job *job, char *buffer);

enum applied jobs_change(Topology *topology, const History *history, uint64_t index, const Command *command,
                         struct error *why);
/* The jobs of this kind have ended, because another command did what they asked for. */
void jobs_remove_kind(Topology *topology, JobKind kind);
/* Why this member cannot go into maintenance now; NULL if it can. */
const char *maintenance_obstacle(const Topology *topology, const Member *member);
enum applied maintenance_change(Topology *topology, const Maintain *maintain, struct error *why);
/* The change to `wanted`, of which a lease of 0 and the other two without their flags stay as they are. */
ChangeSettings settings_ask(const Topology *topology, const Settings *wanted, bool has_durability, bool has_max_loss,
                            bool has_failover);
enum applied settings_change(Topology *topology, const ChangeSettings *change, struct error *why);
/* The priority that an operator has set, also during maintenance. Only this one is shown. */
uint32_t member_own_priority(const Topology *topology, const Member *member);
/* A member in maintenance keeps priority 0, and gets the new one afterwards. */
void maintenance_set_priority(Topology *topology, Member *member, uint32_t priority);
/* Removes the restart that an upgrade has recorded, unless it has begun. */
void jobs_forget_upgrade(Topology *topology);
/* The member has gone: so have its maintenance and the jobs that are about it. */
void jobs_forget_member(Topology *topology, uint32_t member);
