#include "orchestrator/jobs.h"

#include <stdio.h>

#include "base/str.h"
#include "model/delay/delay.h"
#include "model/jobs.h"
#include "model/move.h"
#include "model/operations/conflicts.h"
#include "model/planted.h"
#include "model/successor.h"
#include "model/window.h"
#include "orchestrator/candidate.h"
#include "orchestrator/pause.h"
#include "orchestrator/slots.h"
#include "orchestrator/state/rule.h"
#include "orchestrator/window.h"

/* A job for the night must not surprise anybody in the morning. */
#define LATE_MAX_MS    (30 * UINT64_C(60000))
#define IN_PLACE_TRIES 3 /* a failure can cost the primary its place once; more often it is the restart itself */
#define BROKEN_AFTER   msec(5000) /* without streaming from a primary that runs */

/* ---- which job ---- */

/* The wall clock decides when an operator's time has come, and nothing else. */
static bool job_is_due(struct core *core, const Job *job) {
    if (job->at_ms <= core->wall_ms || job->now != 0)
        return true;
    uint64_t left_ms = job->at_ms - core->wall_ms;
    (void)core_due(core, core->now + msec(left_ms < 60000 ? left_ms : 60000));
    return false;
}

/* The job in which it is this member's turn. A member that does not know its number yet has none. */
static const Job *job_of(const struct core *core, uint32_t member, JobKind kind) {
    for (unsigned i = 0; member != 0 && i < core->topology.jobs_count; i++)
        if (core->topology.jobs[i].now == member && core->topology.jobs[i].kind == kind)
            return &core->topology.jobs[i];
    return NULL;
}

/* ---- changing it ---- */

static Command *change_job(struct core *core, struct actions *actions, const Job *job) {
    Command *command = core_propose(core, actions, PROPOSER_COORDINATOR, Command_change_job_tag);
    if (command != NULL)
        command->body.change_job = (ChangeJob){.number = job->number, .step = job->step + 1, .job = *job};
    return command;
}

__attribute__((format(printf, 5, 6))) static bool end_job(struct core *core, struct actions *actions, const Job *job,
                                                          JobResult result, const char *format, ...) {
    char text[JOB_TEXT_MAX], how[REASON_MAX_LENGTH + 1];
    STR_FORMAT_ARGUMENTS(how, sizeof how, format);
    Command *command = change_job(core, actions, job);
    if (command == NULL)
        return true;
    command->body.change_job.job = (Job){0};
    command->body.change_job.result = result;
    command_set_reason(command, "%s %s", job_text(&core->topology, job, text), how);
    return true;
}

static void set_done(Job *job, uint32_t member) {
    unsigned place = member_place(member);
    job->done[place / 8] = (uint8_t)(job->done[place / 8] | 1u << place % 8);
}

/* ---- who could take over ---- */

/* Gives the primary its turn, and has another member take over in the same command. A lone primary takes over from
 * itself: it starts again, and is promoted in the next epoch. */
static bool hand_over(struct core *core, struct actions *actions, Job *job, uint32_t to) {
    const Topology *topology = &core->topology;
    char why[REASON_MAX_LENGTH + 1];
    const Member *next = to != 0 ? topology_member(topology, to) : candidate_at_site(core, job->site, why, sizeof why);
    const char *primary = core_member_name(core, topology->primary.member);
    bool has_successor = job->site[0] != '\0' || another_may_succeed(topology, topology->primary.member);
    if (to == topology->primary.member)
        next = NULL;
    else if (to != 0 && (next == NULL || !member_is_streaming(core, next) || !member_is_caught_up(core, next)))
        return core_wait_for(core, "waiting for %s to stream before it takes over from %s", core_member_name(core, to),
                             primary);
    if (next == NULL && to == 0 && !has_successor && job->kind != JOB_RESTART)
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: no other member can become primary");
    if (next == NULL && to == 0 && has_successor)
        return core_wait_for(core, "waiting for a standby that can take over from %s: %.120s", primary, why);
    const Problem *drawback = next != NULL ? successor_drawback(core_observation(core, next->id),
                                                                core_observation(core, topology->primary.member))
                                           : NULL;
    if (drawback != NULL)
        return core_wait_for(core, "waiting for %s to be fit to take over: %.120s", next->name, drawback->text);
    if (next != NULL && successor_is_far_behind(core_observation(core, next->id), why))
        return core_wait_for(core, "waiting for %s, which still has to replay %.16s of WAL", next->name, why);
    if (next != NULL && core_observation(core, next->id)->sort_unchecked)
        return core_wait_for(core, "waiting for %s to check its sort order", next->name);
    if (next != NULL && slots_lacking(core, next->id) != NULL)
        return core_wait_for(core, "waiting for the slot %s to be ready on %s; see \"ttorch slot list\"",
                             slots_lacking(core, next->id), next->name);
    if (next != NULL && core_observation(core, next->id)->lacks_unarchived)
        return core_wait_for(core, "waiting for %s to archive the WAL that %s lacks", primary, next->name);
    job->now = topology->primary.member;
    Command *command = change_job(core, actions, job);
    if (command == NULL)
        return true;
    command->body.change_job.intent = (Intent){.kind = INTENT_SWITCHOVER,
                                               .from = topology->primary.member,
                                               .to = next != NULL ? next->id : to,
                                               .epoch = topology->epoch};
    if (job->site[0] != '\0' || planted(JOBSITE))
        move_name_site(topology, next, command->body.change_job.intent.site);
    char text[JOB_TEXT_MAX];
    command_set_reason(command, "%s: %s %s%s", job_text(topology, job, text), primary,
                       next != NULL ? "hands over to " : "restarts", next != NULL ? next->name : "");
    return true;
}

/* ---- restart ---- */

static bool has_postgres(const Member *member) { return !member->witness && member->postgres_port != 0; }

/* Whether it is known that the member does, or does not, need a restart for its settings. */
static bool has_checked(const struct core *core, const Member *member) {
    return core_has_heard(core, member->id, HEARD_AGE_SELDOM) &&
           restart_is_checked(&core->topology, core_observation(core, member->id));
}

/* Its host may be off, or the link to its site cut, for days. The job restarts the other members, and then fails. */
static bool is_left_out(const struct core *core, const Member *member) {
    return (!core_has_heard(core, member->id, HEARD_AGE_SELDOM) ||
            core_observation(core, member->id)->started_ms == 0) &&
           (member->observer || topology_maintained(&core->topology, member->id) != NULL ||
            member_is_remote(&core->topology, member));
}

/* A window changes the primary once at most. It leaves absent observers and remote members for the next week. */
static bool is_due_in_window(const struct core *core, const Job *job, const Member *member) {
    const Topology *topology = &core->topology;
    if (job_is_done_by(job, member->id) || is_left_out(core, member))
        return false;
    if (member->id == topology->primary.member && topology->epoch != job->epoch)
        return false;
    return (job->in_place && has_postgres(member)) ||
           window_find_work(topology, member, core_observation(core, member->id)) != WORK_NONE;
}

static bool must_restart(const struct core *core, const Job *job, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    if (job->window_ms != 0)
        return is_due_in_window(core, job, member);
    if (!has_postgres(member) || job_is_done_by(job, member->id) || (job->member != 0 && job->member != member->id))
        return false;
    return !job->pending || job->in_place || seen->pending_restart || !has_checked(core, member);
}

/* PostgreSQL starts no standby with fewer connections than its primary had. The job of an upgrade asks for this order.
 */
static bool primary_goes_first(const struct core *core, const Job *job) {
    return job->in_place || core_observation(core, core->topology.primary.member)->restart_lowers;
}

/* A start brings the copy of a slot only if the primary was asked for it before. The only standby does not restart by
 * itself, and the switchover would wait for that copy forever. Each turn is a step of the job, and restarts that do not
 * help must end. */
static bool needs_another_turn(const struct core *core, const Job *job, const Member *member) {
    return member->id != core->topology.primary.member && job_is_done_by(job, member->id) &&
           job->step < 2u * core->topology.members_count && core_has_heard(core, member->id, HEARD_AGE) &&
           core_observation(core, member->id)->must_restart && slots_lacking(core, member->id) != NULL;
}

/* Standbys first, in the order of the members list, and the primary last. */
static const Member *next_to_restart(const struct core *core, const Job *job) {
    const Member *primary = topology_member(&core->topology, core->topology.primary.member);
    if (primary != NULL && primary_goes_first(core, job) && must_restart(core, job, primary))
        return primary;
    primary = NULL;
    EACH_MEMBER(member, &core->topology) {
        if (!must_restart(core, job, member) || is_left_out(core, member))
            continue;
        if (member->id != core->topology.primary.member)
            return member;
        primary = member;
    }
    for (unsigned i = 0; i < core->topology.members_count && primary != NULL; i++)
        if (needs_another_turn(core, job, &core->topology.members[i]))
            return &core->topology.members[i];
    return primary;
}

static bool is_up_again(const struct core *core, const Job *job) {
    uint32_t member = job->now;
    const Observation *seen = core_observation(core, member);
    if (!core_has_heard(core, member, HEARD_AGE_SELDOM))
        return false;
    if (job->boot_id != 0 && (seen->host.boot_id == 0 || seen->host.boot_id == job->boot_id))
        return false;
    if (topology_member(&core->topology, member)->witness)
        return true;
    if (seen->started_ms == 0 || seen->started_ms == job->mark)
        return false;
    if (seen->replay.state != REPLAY_UNKNOWN && seen->replay.state != REPLAY_WAITING)
        return true; /* a delayed replica streams only when it has replayed its backlog */
    return member == core->topology.primary.member ? seen->running_epoch == core->topology.epoch : seen->streaming;
}

void jobs_watch_standbys(struct core *core) {
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        uint32_t id = core->topology.members[i].id;
        core_since(core, &core->coordinator.not_streaming_since[member_place(id)],
                   core->topology.open && id != core->topology.primary.member && core_has_heard(core, id, HEARD_AGE) &&
                       !core_observation(core, id)->streaming);
    }
}

/* The primary must have been heard long after the standby stopped streaming. When a primary dies, its standbys stop
 * streaming, too, and the failover needs them. */
static bool is_broken(const struct core *core, uint32_t member) {
    nsec since = core->coordinator.not_streaming_since[member_place(member)];
    return since != 0 && core->heard_at[member_place(core->topology.primary.member)] >= since + BROKEN_AFTER;
}

/* While one member restarts, the others must be able to bear the loss of another one. A broken standby
 * adds nothing to that, and its repair must not wait for another one's. Nor does another site. */
static bool others_stream(struct core *core, uint32_t except) {
    const Member *own = topology_member(&core->topology, except);
    if (is_broken(core, except))
        return true;
    EACH_MEMBER(member, &core->topology) {
        if (member->id == except || member->id == core->topology.primary.member || !member_is_full(member) ||
            !has_postgres(member) || member->leaves || topology_maintained(&core->topology, member->id) != NULL ||
            (member_is_streaming(core, member) && member_is_caught_up(core, member)))
            continue;
        if (!members_share_site(member, own) || is_left_out(core, member))
            continue;
        return core_wait_for(core, "waiting for %s to stream before %s restarts", member->name,
                             core_member_name(core, except));
    }
    return true;
}

/* After a standby has restarted, each member checks whether a change of primary still works. The switchover waits for
 * the result, which also keeps these checks out of the time in which clients wait. It takes a few seconds at most. */
static bool all_have_rehearsed(struct core *core) {
    EACH_MEMBER(member, &core->topology) {
        if (!member_is_full(member) || !core_has_heard(core, member->id, HEARD_AGE) ||
            !core_observation(core, member->id)->rehearsing || member_is_remote(&core->topology, member))
            continue;
        return core_wait_for(core, "waiting for %s to check that a switchover would work", member->name);
    }
    return true;
}

/* In a job that goes by the primary first, that member has had its turn as the primary, and has lost its place. */
static bool is_only_one_done(const struct core *core, const Job *job, uint32_t member) {
    for (unsigned i = 0; i < core->topology.members_count; i++)
        if (job_is_done_by(job, core->topology.members[i].id) != (core->topology.members[i].id == member))
            return false;
    return true;
}

/* A primary that must restart in its place only does that. */
static bool must_reboot(const struct core *core, const Job *job, const Member *member) {
    if (job->window_ms == 0 || job_is_done_by(job, member->id) ||
        (member->id == core->topology.primary.member && primary_goes_first(core, job)))
        return false;
    return window_find_work(&core->topology, member, core_observation(core, member->id)) == WORK_REBOOT;
}

static bool begin_turn(struct core *core, struct actions *actions, Job *job, const Member *member) {
    const Observation *seen = core_observation(core, member->id);
    if (!core_has_heard(core, member->id, HEARD_AGE_SELDOM) || (seen->started_ms == 0 && !member->witness))
        return core_wait_for(core, "waiting for PostgreSQL on %s before it is restarted", member->name);
    if (job->pending && !member->witness && !has_checked(core, member))
        return core_wait_for(core, "waiting for %s to check whether it needs a restart", member->name);
    if (!others_stream(core, member->id))
        return false;
    job->mark = seen->started_ms;
    job->boot_id = must_reboot(core, job, member) ? seen->host.boot_id : 0;
    if (member->id == core->topology.primary.member) {
        job->in_place = primary_goes_first(core, job);
        if (job->in_place && job->step >= IN_PLACE_TRIES && is_only_one_done(core, job, job->now))
            return end_job(core, actions, job, JOB_RESULT_FAILED,
                           "was given up: the primary must restart in its place, but another member took over");
        if (job->in_place) /* a standby that has restarted before has kept the higher limit */
            memset(job->done, 0, sizeof job->done);
        return all_have_rehearsed(core) && hand_over(core, actions, job, job->in_place ? member->id : 0);
    }
    job->now = member->id;
    Command *command = change_job(core, actions, job);
    if (command != NULL)
        command_set_reason(command, "%s %s", member->name, job->boot_id != 0 ? "reboots" : "restarts");
    return true;
}

/* The link to the site of the member whose turn it is has failed. */
static bool turn_is_cut_off(const struct core *core, const Job *job) {
    return job->now != 0 && job->window_ms == 0 &&
           member_is_remote(&core->topology, topology_member(&core->topology, job->now)) &&
           !core_has_heard(core, job->now, HEARD_AGE_SELDOM);
}

static bool end_restart(struct core *core, struct actions *actions, const Job *job) {
    const Topology *topology = &core->topology;
    char remote[96] = "";
    EACH_MEMBER(member, topology) {
        if (!must_restart(core, job, member))
            continue;
        if (!member_is_remote(topology, member))
            return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: %s is down, and has not restarted",
                           member->name);
        STR_ADD(remote, "%s%s", *remote != '\0' ? ", " : "", member->name);
    }
    if (*remote != '\0')
        return end_job(core, actions, job, JOB_RESULT_FAILED,
                       "has left out remote members that are down or cut off: %s", remote);
    return end_job(core, actions, job, JOB_RESULT_DONE, "is done");
}

/* Only the beginning of a turn must lie inside the window. A direct client that has left is forgotten after a while. */
static bool begin_turn_in_window(struct core *core, struct actions *actions, Job *job, const Member *member) {
    if (core->situation.window.ends_ms == 0)
        return end_job(core, actions, job, JOB_RESULT_CANCELLED, "was switched off");
    bool is_over = core->wall_ms < core->situation.window.begins_ms || core->wall_ms >= core->situation.window.ends_ms;
    if (member->id == core->topology.primary.member && core->situation.has_direct_clients &&
        !primary_goes_first(core, job))
        return is_over || !window_awaits_clients(core, job)
                   ? end_job(core, actions, job, JOB_RESULT_FAILED,
                             "has left out %s, whose direct clients may not follow a switchover", member->name)
                   : core_wait_for(core, "the maintenance window waits, because %s has direct clients", member->name);
    if (is_over)
        return end_job(core, actions, job, JOB_RESULT_EXPIRED, "has ended before the turn of %s", member->name);
    return window_admits_turn(core) && begin_turn(core, actions, job, member);
}

/* Ends the restart if one member does not start with its new settings: so the other members keep running. */
static bool step_restart(struct core *core, struct actions *actions, Job *job) {
    if (job->now != 0 && topology_member(&core->topology, job->now) == NULL)
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: a member was removed during its turn");
    if (turn_is_cut_off(core, job))
        job->now = 0;
    bool is_primary = job->now != 0 && job->now == core->topology.primary.member;
    if (job->now != 0 && !is_up_again(core, job)) {
        if (is_primary && core_observation(core, job->now)->started_ms == job->mark)
            return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: no member took over from the primary");
        return core_wait_for(core, "waiting for %s to %s", core_member_name(core, job->now),
                             job->boot_id != 0 ? "reboot" : "restart");
    }
    if (job->now != 0 && core_observation(core, job->now)->refused_settings)
        return end_job(core, actions, job, JOB_RESULT_FAILED,
                       "was given up: PostgreSQL on %s does not start with its new settings",
                       core_member_name(core, job->now));
    if (job->now != 0)
        set_done(job, job->now);
    const Member *next = next_to_restart(core, job);
    if (next != NULL && job->window_ms != 0)
        return begin_turn_in_window(core, actions, job, next);
    return next != NULL ? begin_turn(core, actions, job, next) : end_restart(core, actions, job);
}

/* ---- the other jobs ---- */

static bool step_switchover(struct core *core, struct actions *actions, Job *job) {
    const Topology *topology = &core->topology;
    const Member *named = topology_member(topology, job->member);
    bool is_primary = job->member == topology->primary.member;
    bool is_at_site = strcmp(job->site, site_name(topology->site)) == 0;
    struct error why;
    if (job->now != 0 && (job->mark == topology->epoch || job->now == topology->primary.member))
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up");
    if (job->now != 0 && (is_primary || (job->member == 0 && (is_at_site || job->site[0] == '\0'))))
        return end_job(core, actions, job, JOB_RESULT_DONE, "is done");
    if (job->now != 0)
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: another member has become primary");
    if (is_primary)
        return end_job(core, actions, job, JOB_RESULT_DONE, "is not needed: it is the primary");
    if (named == NULL && is_at_site)
        return end_job(core, actions, job, JOB_RESULT_DONE, "is not needed: the primary is there");
    if (named != NULL && member_awaits_reclone(topology, named))
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: %s", RECLONE_WORDS);
    if (named != NULL && (job->site[0] != '\0' ? !member_may_succeed(named) : !member_may_take_over(topology, named)))
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: %s", member_exclusion(topology, named));
    if (move_check(topology, job->site, named, &why) != OK)
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: %.140s", why.text);
    job->mark = topology->epoch;
    return hand_over(core, actions, job, job->member);
}

static bool step_maintenance(struct core *core, struct actions *actions, Job *job) {
    const Topology *topology = &core->topology;
    if (job->member == topology->primary.member) {
        if (job->now != 0 && job->mark == topology->epoch)
            return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: no member took over");
        job->mark = topology->epoch;
        return hand_over(core, actions, job, 0);
    }
    const Member *member = topology_member(topology, job->member);
    const char *obstacle = member != NULL ? maintenance_obstacle(topology, member) : "there is no such member";
    if (obstacle != NULL)
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: %s", obstacle);
    Command *command = core_propose(core, actions, PROPOSER_COORDINATOR, Command_maintain_tag);
    if (command != NULL) {
        command->body.maintain = (Maintain){.member = job->member, .begins = true};
        command_set_reason(command, "%s is in maintenance", core_member_name(core, job->member));
    }
    return true;
}

static bool is_another_under_way(const Topology *topology, const Job *job) {
    for (unsigned i = 0; i < topology->jobs_count; i++)
        if (topology->jobs[i].number != job->number && topology->jobs[i].now != 0)
            return true;
    return false;
}

/* Only the repair of a broken member passes another job. */
static bool step_reclone(struct core *core, struct actions *actions, Job *job) {
    const Topology *topology = &core->topology;
    const Member *member = topology_member(topology, job->member);
    if (member == NULL || member->id == topology->primary.member)
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: it is the primary");
    if (job->now == 0 && member_is_remote(topology, member) && !core_has_heard(core, member->id, HEARD_AGE_SELDOM))
        return end_job(core, actions, job, JOB_RESULT_FAILED,
                       "was given up: it is at another site, and does not answer");
    if (job->now == 0) {
        if (!others_stream(core, member->id) || (is_another_under_way(topology, job) && !is_broken(core, member->id)))
            return false;
        job->now = member->id;
        job->mark = member->held_data_id;
        Command *command = change_job(core, actions, job);
        if (command != NULL)
            command_set_reason(command, "%s is being cloned again", member->name);
        return true;
    }
    const Observation *seen = core_observation(core, member->id);
    if (member->held_data_id != job->mark && (seen->streaming || replay_is_on_backlog(seen)))
        return end_job(core, actions, job, JOB_RESULT_DONE, "is done");
    if (member->held_data_id != job->mark && seen->data_id == member->held_data_id &&
        seen->replay.state == REPLAY_STRANDED) /* no member clones a delayed replica without a new request */
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: the new copy cannot follow the primary");
    const Problem *obstacle = problem_of_kind(seen->problems, seen->problems_count, "clone");
    if (obstacle != NULL && seen->applied_index >= topology->index)
        return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up: %.170s", obstacle->text);
    return core_wait_for(core, "waiting for %s to be cloned", member->name);
}

/* ---- the kinds; model/jobs.c has their names ---- */

static const struct {
    bool (*step)(struct core *core, struct actions *actions, Job *job); /* true if it has proposed something */
    bool repairs; /* other jobs can wait for it, so it goes first */
} kinds[] = {
    [JOB_RESTART] = {step_restart},
    [JOB_SWITCHOVER] = {step_switchover},
    [JOB_MAINTENANCE] = {step_maintenance},
    [JOB_RECLONE] = {step_reclone, .repairs = true},
    [JOB_PAUSE] = {NULL},   /* the primary's member proposes a pause */
    [JOB_RESTORE] = {NULL}, /* its process asks for the replacement: model/restore.h */
};
_Static_assert(sizeof kinds / sizeof *kinds == _JobKind_ARRAYSIZE, "each kind of job has a row");

/* A repair that has begun takes as long as it needs. Any other job can also miss its time between two steps. */
static bool has_missed_its_time(const struct core *core, const Job *job) {
    uint64_t due_ms = job->at_ms > job->asked_ms ? job->at_ms : job->asked_ms;
    due_ms = job->stepped_ms > due_ms ? job->stepped_ms : due_ms;
    bool may_expire = job->at_ms != 0 && (job->now == 0 || (!kinds[job->kind].repairs && job->stepped_ms != 0));
    return may_expire && core->wall_ms > due_ms && core->wall_ms - due_ms > LATE_MAX_MS;
}

/* A repair comes first, then the job that is under way, then the others. */
static unsigned rank_of(const Job *job) { return kinds[job->kind].repairs ? 0 : job->now != 0 ? 1 : 2; }

/* A job that is under way holds back those behind it. One that waits for its first step does not. */
bool jobs_step(struct core *core, struct actions *actions) {
    const Topology *topology = &core->topology;
    bool is_calm = topology_is_settled(topology) &&
                   core_observation(core, topology->primary.member)->running_epoch == topology->epoch;
    for (unsigned rank = 0; rank <= 2; rank++)
        for (const Job *job = topology->jobs; job < topology->jobs + topology->jobs_count; job++) {
            if (rank_of(job) != rank || !conflict_job_is_queued(job->kind) || !job_is_due(core, job))
                continue;
            if (has_missed_its_time(core, job))
                return end_job(core, actions, job, JOB_RESULT_EXPIRED,
                               "was given up: it was planned for a time, and has waited for 30 min");
            Job changed = *job;
            if (is_calm && !window_has_failed_over(core, job) && kinds[job->kind].step != NULL &&
                kinds[job->kind].step(core, actions, &changed))
                return true;
            if (job->window_ms != 0 && window_find_failure(core, job) != NULL)
                return end_job(core, actions, job, JOB_RESULT_FAILED, "was given up%s%s, because %s",
                               job->now != 0 ? " at " : "", job->now != 0 ? core_member_name(core, job->now) : "",
                               window_find_failure(core, job));
            if (job->now != 0 || kinds[job->kind].step == NULL)
                return false;
        }
    return false;
}

/* ---- as the member whose turn it is ---- */

/* Commits go on without this standby. In `strict` they wait if there is no other one: an operator has asked for that.
 */
static bool commits_go_on(const struct core *core) {
    const Topology *topology = &core->topology;
    const Rule *rule = rule_newest(topology);
    unsigned others = 0;
    bool named = false;
    for (unsigned i = 0; i < rule->standbys_count; i++) {
        uint32_t member = rule->standbys[i].member;
        named = named || member == core->self;
        others += member != core->self && core_has_heard(core, member, HEARD_AGE) &&
                  core_observation(core, member)->streaming;
    }
    return !named || others >= rule->needed ||
           (topology->settings.durability == DURABILITY_STRICT && rule->standbys_count == 1);
}

static bool has_turn(const struct core *core) {
    return !core_is_primary(core) && topology_is_settled(&core->topology) && commits_go_on(core);
}

bool jobs_restart_us(const struct core *core) {
    const Job *job = job_of(core, core->self, JOB_RESTART);
    return job != NULL && job->boot_id == 0 && core->facts.started_ms != 0 && core->facts.started_ms == job->mark &&
           has_turn(core);
}

/* Another voter can have failed since the turn began. */
static bool majority_stays(const struct core *core) {
    unsigned others = 0;
    EACH_MEMBER(member, &core->topology)
        others += member->id != core->self && topology_votes(&core->topology, member) &&
                  core_has_heard(core, member->id, core_is_observer(core) ? HEARD_AGE_SELDOM : HEARD_AGE);
    return others > topology_voters(&core->topology) / 2;
}

bool jobs_still_reboot_us(const struct core *core) {
    const Job *job = job_of(core, core->self, JOB_RESTART);
    return job != NULL && job->boot_id != 0 && job->boot_id == core->situation.host.boot_id && !core_is_paused(core) &&
           majority_stays(core) && has_turn(core);
}

/* A former primary first becomes a standby, so that the reboot interrupts no rewind. */
bool jobs_reboot_us(const struct core *core) {
    bool is_at_rest = core_is_witness(core) || (core->facts.server == SERVER_STANDBY && !core->op.running);
    return core->synced && jobs_still_reboot_us(core) && is_at_rest;
}

bool jobs_clone_us(const struct core *core) {
    const Job *job = job_of(core, core->self, JOB_RECLONE);
    const Member *self = topology_member(&core->topology, core->self);
    if (job == NULL || self->held_data_id != job->mark)
        return false;
    bool is_cloned = core->facts.data_id == self->data_id && self->data_id != job->mark; /* and not claimed yet */
    return !is_cloned && has_turn(core);
}

bool jobs_still_clone_us(const struct core *core) { return job_of(core, core->self, JOB_RECLONE) != NULL; }

uint64_t jobs_clone_number(const struct core *core) {
    const Job *job = job_of(core, core->self, JOB_RECLONE);
    return job != NULL ? job->number : 0;
}

bool jobs_clone_may_discard(const struct core *core) {
    const Job *job = job_of(core, core->self, JOB_RECLONE);
    return job != NULL && job->may_discard;
}

uint32_t jobs_clone_source(const struct core *core) {
    const Job *job = job_of(core, core->self, JOB_RECLONE);
    return job != NULL ? job->source : 0;
}

bool jobs_take_down(const struct core *core, const Member *member) {
    const Topology *topology = &core->topology;
    const Rule *rule = rule_newest(topology);
    const Job *restart = job_of(core, member->id, JOB_RESTART);
    if (topology_maintained(topology, member->id) != NULL)
        return true;
    const Job *reclone = job_of(core, member->id, JOB_RECLONE);
    const Observation *seen = core_observation(core, member->id);
    bool restarts = restart != NULL && (restart->boot_id != 0 ? seen->host.boot_id == restart->boot_id
                                                              : seen->started_ms == restart->mark);
    bool clones = reclone != NULL && member->held_data_id == reclone->mark; /* its new data may join the rule */
    /* With `strict`, a failed standby leaves the rule only when another one takes its place. */
    bool is_needed = topology->settings.durability == DURABILITY_STRICT && rule_responding(core, rule) < rule->needed;
    return (restarts || clones) && rule->needed >= rule->standbys_count && !is_needed;
}
