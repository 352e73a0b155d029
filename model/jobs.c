#include "model/jobs.h"

#include "base/str.h"
#include "model/applying.h"
#include "model/operations/conflicts.h"
#include "model/planted.h"
#include "model/sites.h"
#include "model/successor.h"

#define LEASE_MS_MIN 500 /* as config/settings.c has it */

/* ---- look-ups ---- */

const Job *topology_job(const Topology *topology, uint64_t number) {
    for (unsigned i = 0; i < topology->jobs_count; i++)
        if (topology->jobs[i].number == number)
            return &topology->jobs[i];
    return NULL;
}

const Job *topology_restore_job(const Topology *topology) {
    for (unsigned i = 0; i < topology->jobs_count; i++)
        if (topology->jobs[i].kind == JOB_RESTORE)
            return &topology->jobs[i];
    return NULL;
}

bool topology_is_paused(const Topology *topology) { return topology->pause.number != 0; }

bool topology_is_settled(const Topology *topology) {
    return topology->open && !topology->sealed && topology->intent.kind == INTENT_NONE && topology->rules_count == 1;
}

bool job_is_done_by(const Job *job, uint32_t member) {
    unsigned place = member_place(member);
    return (job->done[place / 8] >> place % 8 & 1) != 0;
}

bool restart_is_checked(const Topology *topology, const Observation *seen) {
    return seen->synced && seen->applied_index >= topology->document_index && !seen->restart_unchecked;
}

static const struct job_type job_types[] = {
    [JOB_NONE] = {"nothing"},
    [JOB_RESTART] = {"restart", "of", "all members"},
    [JOB_SWITCHOVER] = {"switchover", "to", "the best standby"},
    [JOB_MAINTENANCE] = {"maintenance", "of"},
    [JOB_RECLONE] = {"reclone", "of"},
    [JOB_PAUSE] = {"pause"},
    [JOB_RESTORE] = {"restore", "on"},
};
_Static_assert(sizeof job_types / sizeof *job_types == _JobKind_ARRAYSIZE, "each kind of job has a row");

const struct job_type *job_type(JobKind kind) { return (unsigned)kind < _JobKind_ARRAYSIZE ? &job_types[kind] : NULL; }

bool job_lacks_member(JobKind kind, bool has_member) {
    return !has_member && job_types[kind].before_member != NULL && job_types[kind].no_member == NULL;
}

const char *job_kind_name(JobKind kind) { return job_type(kind) != NULL ? job_types[kind].name : "unknown"; }

JobKind job_kind_named(const char *name) {
    JobKind kind = _JobKind_MAX;
    while (kind > JOB_NONE && strcmp(job_types[kind].name, name) != 0)
        kind--;
    return kind;
}

status job_refuse_kind(const char *field, struct error *error) {
    char names[ERROR_TEXT_MAX] = "";
    for (JobKind kind = JOB_NONE + 1; kind <= _JobKind_MAX; kind++) {
        const char *separator = kind == _JobKind_MAX ? " or " : ", ";
        STR_ADD(names, "%s%s", *names == '\0' ? "" : separator, job_types[kind].name);
    }
    return error_set(error, "%s: %s", field, names);
}

const char *job_text(const Topology *topology, const Job *job, char *buffer) {
    const struct job_type *type = job_type(job->kind);
    const Member *member = topology_member(topology, job->member);
    if (job->window_ms != 0)
        str_print(buffer, JOB_TEXT_MAX, "maintenance window");
    else if (job->site[0] != '\0' && member == NULL)
        str_print(buffer, JOB_TEXT_MAX, "%s to the site %s", job_kind_name(job->kind), job->site);
    else if (type == NULL || type->before_member == NULL)
        str_print(buffer, JOB_TEXT_MAX, "%s", job_kind_name(job->kind));
    else
        str_print(buffer, JOB_TEXT_MAX, "%s %s %s", type->name, type->before_member,
                  member != NULL                             ? member->name
                  : job->kind == JOB_RESTART && job->pending ? "the members with pending settings"
                  : type->no_member != NULL                  ? type->no_member
                                                             : "?");
    return buffer;
}

/* ---- jobs ---- */

static void job_remove(Topology *topology, const Job *job) {
    list_remove(topology->jobs, &topology->jobs_count, job, sizeof *job);
}

/* Why a new job cannot be recorded; NULL if it can. */
static const char *job_fault(const Topology *topology, const History *history, const Job *job) {
    enum long_kind kind = progress_of_job(job).kind;
    const char *conflict = conflict_find(topology, history, kind, AT_APPLY);
    if (conflict != NULL)
        return conflict;
    if (conflict_job_is_queued(job->kind) &&
        topology->jobs_count - (topology_restore_job(topology) != NULL) == JOBS_MAX - 1)
        return "too many requests are waiting; see \"ttorch status\", and cancel one with \"ttorch cancel\"";
    conflict = conflict_ask(&(struct conflict_query){topology, history, kind, AT_APPLY_LAST, .job = job});
    if (conflict != NULL)
        return conflict;
    if (job->window_ms != 0 && job->window_ms == history->last_window.window_ms)
        return "this maintenance window has had its job";
    const Member *member = topology_member(topology, job->member);
    if (job->member != 0 && (member == NULL || member->witness))
        return "there is no such member with a PostgreSQL";
    return NULL;
}

static enum applied add_job(Topology *topology, const History *history, uint64_t index, const Command *command,
                            struct error *why) {
    const Job *job = &command->body.change_job.job;
    const char *fault = job_fault(topology, history, job);
    if (fault != NULL)
        return void_because(why, fault);
    if (job->kind == JOB_RESTORE)
        jobs_remove_kind(topology, JOB_RESTORE);
    Job *added = &topology->jobs[topology->jobs_count++];
    *added = *job;
    added->number = index;
    added->step = 1;
    added->now = 0;
    added->mark = 0;
    added->asked_ms = command->wall_ms;
    added->began_ms = added->stepped_ms = 0;
    memset(added->done, 0, sizeof added->done);
    return APPLIED;
}

enum applied jobs_change(Topology *topology, const History *history, uint64_t index, const Command *command,
                         struct error *why) {
    const ChangeJob *change = &command->body.change_job;
    if (change->number == 0)
        return change->job.kind != JOB_NONE ? add_job(topology, history, index, command, why)
                                            : void_because(why, "it asks for nothing");
    Job *job = (Job *)topology_job(topology, change->number);
    if (job == NULL)
        return void_because(why, "the request has already ended; see \"ttorch history\"");
    if (change->job.kind != JOB_NONE && change->step != job->step + 1)
        return void_because(why, "the request has got on since");
    if (job->kind == JOB_RESTORE && job->mark != 0)
        return void_because(why, "the restored data already replaces the cluster's data");
    if (change->job.kind == JOB_NONE) {
        job_remove(topology, job);
        return APPLIED;
    }
    uint64_t asked_ms = job->asked_ms, began_ms = job->began_ms != 0 ? job->began_ms : command->wall_ms;
    *job = change->job;
    job->asked_ms = asked_ms;
    job->began_ms = began_ms;
    job->stepped_ms = command->wall_ms;
    job->number = change->number;
    job->step = change->step;
    return APPLIED;
}

void jobs_remove_kind(Topology *topology, JobKind kind) {
    for (unsigned i = topology->jobs_count; i-- > 0;)
        if (topology->jobs[i].kind == kind)
            job_remove(topology, &topology->jobs[i]);
}

/* ---- maintenance ---- */

static void maintained_remove(Topology *topology, const Maintained *maintained) {
    list_remove(topology->maintained, &topology->maintained_count, maintained, sizeof *maintained);
}

const char *maintenance_obstacle(const Topology *topology, const Member *member) {
    if (topology_maintained(topology, member->id) != NULL)
        return "it is already in maintenance";
    if (topology->epoch != 0 && topology->primary.member == member->id)
        return "it is the primary";
    if (topology->maintained_count == MAINTAINED_MAX)
        return "too many members are in maintenance";
    for (const Member *other = topology->members; other < topology->members + topology->members_count; other++)
        if (other->id != member->id && member_is_local_successor(topology, other))
            return NULL;
    if (member->priority > 0 && !member_is_remote(topology, member))
        return "no other member can become primary";
    return NULL;
}

enum applied maintenance_change(Topology *topology, const Maintain *maintain, struct error *why) {
    Member *member = member_mutable(topology, maintain->member);
    const Maintained *known = topology_maintained(topology, maintain->member);
    if (member == NULL)
        return void_because(why, "there is no such member");
    if (!maintain->begins) {
        if (known == NULL)
            return void_because(why, "it is not in maintenance");
        member->priority = known->priority;
        maintained_remove(topology, known);
        return APPLIED;
    }
    const char *obstacle = maintenance_obstacle(topology, member);
    if (obstacle != NULL)
        return void_because(why, obstacle);
    topology->maintained[topology->maintained_count++] =
        (Maintained){.member = member->id, .priority = member->priority};
    member->priority = 0;
    for (unsigned i = topology->jobs_count; i-- > 0;)
        if (topology->jobs[i].kind == JOB_MAINTENANCE && topology->jobs[i].member == member->id)
            job_remove(topology, &topology->jobs[i]);
    return APPLIED;
}

uint32_t member_own_priority(const Topology *topology, const Member *member) {
    const Maintained *maintained = topology_maintained(topology, member->id);
    return maintained != NULL ? maintained->priority : member->priority;
}

void maintenance_set_priority(Topology *topology, Member *member, uint32_t priority) {
    Maintained *maintained = (Maintained *)topology_maintained(topology, member->id);
    if (maintained != NULL)
        maintained->priority = priority;
    else
        member->priority = priority;
}

/* An operator's `restart --in-place` that has not begun looks the same, and goes too. */
void jobs_forget_upgrade(Topology *topology) {
    for (unsigned i = topology->jobs_count; i-- > 0;)
        if (topology->jobs[i].kind == JOB_RESTART && topology->jobs[i].in_place && topology->jobs[i].step == 1)
            job_remove(topology, &topology->jobs[i]);
}

void jobs_forget_member(Topology *topology, uint32_t member) {
    const Maintained *maintained = topology_maintained(topology, member);
    if (maintained != NULL)
        maintained_remove(topology, maintained);
    for (unsigned i = topology->jobs_count; i-- > 0;)
        if (topology->jobs[i].member == member || topology->jobs[i].now == member || topology->jobs[i].source == member)
            job_remove(topology, &topology->jobs[i]);
}

/* ---- settings ---- */

ChangeSettings settings_ask(const Topology *topology, const Settings *wanted, bool has_durability, bool has_max_loss,
                            bool has_failover) {
    ChangeSettings change = {.settings = topology->settings, .former = topology->settings};
    if (has_durability)
        change.settings.durability = wanted->durability;
    if (wanted->lease_ms != 0)
        change.settings.lease_ms = wanted->lease_ms;
    if (has_max_loss)
        change.settings.max_loss_bytes = wanted->max_loss_bytes;
    if (has_failover)
        change.settings.failover = wanted->failover;
    return change;
}

enum applied settings_change(Topology *topology, const ChangeSettings *change, struct error *why) {
    const Settings *settings = &change->settings, *former = &change->former, *now = &topology->settings;
    if (former->lease_ms != 0 && (former->lease_ms != now->lease_ms || former->durability != now->durability ||
                                  former->max_loss_bytes != now->max_loss_bytes || former->failover != now->failover))
        return void_because(why, "another user has changed the settings in the meantime");
    if (settings->durability > DURABILITY_ASYNC || settings->lease_ms < LEASE_MS_MIN ||
        settings->lease_ms > LEASE_MS_MAX || settings->failover > FAILOVER_QUICK)
        return void_because(why, "no durability and lease that can be");
    topology->settings = *settings;
    if (settings->lease_ms > topology->longest_lease_ms && !planted(LONGEST))
        topology->longest_lease_ms = settings->lease_ms;
    return APPLIED;
}
