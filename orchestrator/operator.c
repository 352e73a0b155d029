#include "orchestrator/operator.h"

#include <stdio.h>

#include "base/str.h"
#include "model/delay/delay.h"
#include "model/formats/change_record.h"
#include "model/job_plans.h"
#include "model/jobs.h"
#include "model/move.h"
#include "model/pause.h"
#include "model/sites.h"
#include "model/upgrade/upgrade.h"
#include "orchestrator/pause.h"
#include "orchestrator/show.h"
#include "orchestrator/suspicion.h"

/* ---- refusals ---- */

__attribute__((format(printf, 3, 4))) static int refuse(struct error *ret_why, int http_status, const char *format,
                                                        ...) {
    STR_FORMAT_ARGUMENTS(ret_why->text, sizeof ret_why->text, format);
    return http_status;
}

static int refuses_job(const struct core *core, const struct event *event, struct error *ret_why) {
    const Topology *topology = &core->topology;
    const Job *job = &event->request.job;
    const Member *member = topology_member_named(topology, event->request.to);
    const Member *source = topology_member_named(topology, event->request.source);
    if (event->request.to[0] != '\0' && member == NULL)
        return refuse(ret_why, 404, "member \"%s\" does not exist", event->request.to);
    if (event->request.source[0] != '\0' && source == NULL)
        return refuse(ret_why, 404, "member \"%s\" does not exist", event->request.source);
    if (job->kind == JOB_RECLONE && member != NULL && replay_stop_of(&core->history, member->id) != NULL)
        return refuse(ret_why, 409, REPLAY_IS_STOPPED, member->name, member->name);
    if (job->kind == JOB_RESTORE && topology->protocol < PROTOCOL_OF_GRANTS)
        return refuse(ret_why, 409, "a member still runs an older ttorchd; upgrade all hosts first");
    if (job->kind == JOB_RESTORE && (member == NULL || member->id != core->self || job->at_ms != 0))
        return refuse(ret_why, 409, "a restore begins with \"ttorch backup restore\" on the host of its member");
    if (job->kind == JOB_SWITCHOVER && move_check(topology, job->site, member, ret_why) != OK)
        return 409;
    return job_check(topology, &core->history, job->kind, member, source, ret_why) == OK ? 0 : 409;
}

/* The job that is to be cancelled: the one that was named, or the newest one under way, or the one for later. */
static const Job *job_to_cancel(const struct core *core, const struct event *event) {
    const Topology *topology = &core->topology;
    if (event->request.number != 0)
        return topology_job(topology, event->request.number);
    for (unsigned i = topology->jobs_count; i-- > 0;)
        if (topology->jobs[i].at_ms == 0 || topology->jobs[i].now != 0)
            return &topology->jobs[i];
    return topology->jobs_count > 0 ? &topology->jobs[0] : NULL;
}

static int refuses_in_pause(const struct core *core, const struct event *event, struct error *ret_why) {
    const Topology *topology = &core->topology;
    const Member *member = topology_member_named(topology, event->request.to);
    bool resumes = event->request.kind == REQUEST_KIND_RESUME;
    if (!topology_is_paused(topology))
        return refuse(ret_why, 409, "the cluster is not paused%s", resumes ? "" : "; run \"ttorch pause\" first");
    if (resumes && event->request.to[0] == '\0')
        return 0;
    if (topology->protocol < PROTOCOL_OF_GRANTS)
        return refuse(ret_why, 409, "a member ran an older ttorchd when the pause began; run \"ttorch resume\"");
    if (member == NULL)
        return refuse(ret_why, 404, "member \"%s\" does not exist", event->request.to);
    if (resumes && member->id != topology->primary.member)
        return refuse(ret_why, 409, "%s is not the primary", member->name);
    if (resumes && pause_hears_primary(core) != NULL)
        return refuse(ret_why, 409, "%s has had contact with %s in the last seconds; switch that host off first",
                      pause_hears_primary(core), member->name);
    if (!resumes && member->witness)
        return refuse(ret_why, 409, "%s is a witness: it has no PostgreSQL", member->name);
    if (!resumes && !core_has_heard(core, member->id, HEARD_AGE_SELDOM))
        return refuse(ret_why, 409, "%s does not answer; start its ttorchd first", member->name);
    return 0;
}

int operator_refuses(const struct core *core, const struct event *event, struct error *ret_why) {
    const Topology *topology = &core->topology;
    const Member *member = topology_member_named(topology, event->request.to);
    if (core->self == 0 || !core->synced)
        return refuse(ret_why, 409, "this member has no contact with the majority; see \"ttorch status\"");
    if (topology->protocol < PROTOCOL_OF_JOBS)
        return refuse(ret_why, 409, "a member still runs an older ttorchd; upgrade all hosts first");
    switch (event->request.kind) {
    case REQUEST_KIND_JOB:
        return refuses_job(core, event, ret_why);
    case REQUEST_KIND_CANCEL:
        if (job_to_cancel(core, event) == NULL && topology->jobs_count > 0)
            return refuse(ret_why, 409, "there is no request %llu; see \"ttorch status\"",
                          (unsigned long long)event->request.number);
        return job_to_cancel(core, event) != NULL ? 0 : refuse(ret_why, 409, "no request is in progress or scheduled");
    case REQUEST_KIND_RESUME:
    case REQUEST_KIND_STOP:
    case REQUEST_KIND_START:
        return refuses_in_pause(core, event, ret_why);
    case REQUEST_KIND_SETTINGS:
        return suspicion_check_setting(core, event->request.settings.failover, ret_why) == OK ? 0 : 409;
    case REQUEST_KIND_END_MAINTENANCE:
        if (member == NULL)
            return refuse(ret_why, 404, "member \"%s\" does not exist", event->request.to);
        return topology_maintained(topology, member->id) != NULL
                   ? 0
                   : refuse(ret_why, 409, "%s is not in maintenance", member->name);
    default:
        return 0;
    }
}

/* ---- commands ---- */

pb_size_t operator_body(enum request_kind kind) {
    if (kind == REQUEST_KIND_RESUME || kind == REQUEST_KIND_STOP || kind == REQUEST_KIND_START)
        return Command_change_pause_tag;
    return kind == REQUEST_KIND_END_MAINTENANCE ? Command_maintain_tag
           : kind == REQUEST_KIND_SETTINGS      ? Command_change_settings_tag
                                                : Command_change_job_tag;
}

static uint32_t id_named(const Topology *topology, const char *name) {
    const Member *member = topology_member_named(topology, name);
    return member != NULL ? member->id : 0;
}

static void fill_settings(const struct core *core, const struct event *event, const char *who, Command *command) {
    char before[SIZE_TEXT_MAX], after[SIZE_TEXT_MAX];
    command->body.change_settings =
        settings_ask(&core->topology, &event->request.settings, event->request.has_durability,
                     event->request.has_max_loss, event->request.has_failover);
    const Settings *settings = &command->body.change_settings.settings, *now = &core->topology.settings;
    char text[140] = "", undoes[40] = "";
    if (event->request.number != 0)
        STR_SET(undoes, CHANGE_RECORD_UNDO "%llu: ", (unsigned long long)event->request.number);
    if (settings->durability != now->durability)
        STR_ADD(text, ", durability %s -> %s", durability_name(now->durability), durability_name(settings->durability));
    if (settings->lease_ms != now->lease_ms)
        STR_ADD(text, ", lease %u ms -> %u ms", now->lease_ms, settings->lease_ms);
    if (settings->max_loss_bytes != now->max_loss_bytes)
        STR_ADD(text, ", max_loss %s -> %s", size_text(now->max_loss_bytes, before),
                size_text(settings->max_loss_bytes, after));
    if (settings->failover != now->failover)
        STR_ADD(text, ", failover %s -> %s", failover_mode_name(now->failover), failover_mode_name(settings->failover));
    command_set_reason(command, CHANGE_RECORD_HEAD "%s%s", who, undoes, text[0] != '\0' ? text + 2 : "nothing new");
}

static void fill_pause(const Topology *topology, const struct event *event, const char *who, Command *command) {
    ChangePause *change = &command->body.change_pause;
    const char *name = event->request.to;
    if (event->request.kind != REQUEST_KIND_RESUME) {
        PauseOrder order = {.member = id_named(topology, name), .starts = event->request.kind == REQUEST_KIND_START};
        *change = (ChangePause){.step = PAUSE_ORDER, .number = topology->pause.number, .order = order};
        command_set_reason(command, "%s asked to %s PostgreSQL on %s", who, order.starts ? "start" : "stop", name);
    } else if (name[0] != '\0') {
        *change = (ChangePause){.step = PAUSE_ABANDONED, .number = pause_term(&topology->pause)};
        command_set_reason(command, "the pause ends: %s has switched off the host of %s", who, name);
    } else {
        *change = (ChangePause){.step = PAUSE_ENDS, .number = topology->pause.number};
        command_set_reason(command, "%s ends the pause", who);
    }
}

/* A reclone may remove the old data first only if the operator has agreed, and the copy does not fit beside it. */
static bool is_discard_confirmed(struct core *core, const Job *job) {
    struct view view;
    if (!job->may_discard || job->kind != JOB_RECLONE || job->member == 0 ||
        core->topology.protocol < PROTOCOL_OF_CONSENT)
        return false;
    core_show(core, core->now, &view);
    return plan_discards_first(&view, topology_member(&core->topology, job->member));
}

void operator_fill(struct core *core, const struct event *event, const char *who, Command *command) {
    const Topology *topology = &core->topology;
    char text[JOB_TEXT_MAX];
    ChangeJob *change = &command->body.change_job;
    const Job *cancelled;
    switch (event->request.kind) {
    case REQUEST_KIND_JOB:
        change->job = event->request.job;
        change->job.member = id_named(topology, event->request.to);
        change->job.source = id_named(topology, event->request.source);
        change->job.may_discard = is_discard_confirmed(core, &change->job);
        if (change->job.kind == JOB_SWITCHOVER && change->job.member != 0)
            move_name_site(topology, topology_member(topology, change->job.member), change->job.site);
        command_set_reason(command, "%s asked for: %s%s", who, job_text(topology, &change->job, text),
                           change->job.at_ms != 0 ? ", at a later time" : "");
        break;
    case REQUEST_KIND_CANCEL:
        cancelled = job_to_cancel(core, event);
        change->number = cancelled->number;
        change->result = *event->request.run.failure != '\0' ? JOB_RESULT_FAILED : JOB_RESULT_CANCELLED;
        if (change->result == JOB_RESULT_FAILED)
            command_set_reason(command, "%s has failed: %s", job_text(topology, cancelled, text),
                               event->request.run.failure);
        else
            command_set_reason(command, "%s cancelled: %s", who, job_text(topology, cancelled, text));
        break;
    case REQUEST_KIND_RESUME:
    case REQUEST_KIND_STOP:
    case REQUEST_KIND_START:
        fill_pause(topology, event, who, command);
        break;
    case REQUEST_KIND_END_MAINTENANCE:
        command->body.maintain = (Maintain){.member = id_named(topology, event->request.to)};
        command_set_reason(command, "%s ended the maintenance of %s", who, event->request.to);
        break;
    default:
        fill_settings(core, event, who, command);
        break;
    }
}

bool operator_asked_for(const struct core *core, const Command *command) {
    const ChangeJob *change = &command->body.change_job;
    if (command->which_body == Command_change_job_tag)
        return change->number == core->request.number && (change->number != 0 || change->job.kind == core->request.to);
    if (command->which_body != Command_change_pause_tag)
        return true;
    const ChangePause *pause = &command->body.change_pause;
    return pause->step == core->request.number && pause->order.member == core->request.to;
}

/* ---- upgrades ---- */

#define LOST_AFTER msec(10000)

static status complete_beginning(const struct core *core, ChangeUpgrade *change, struct error *error) {
    const Topology *topology = &core->topology;
    const Member *primary = topology_member(topology, topology->primary.member);
    if (!topology->open || core_observation(core, primary->id)->server_version == 0)
        return error_set(error, "there is no primary that accepts writes at the moment; see \"ttorch status\"");
    change->from_major = core_observation(core, primary->id)->server_version / 10000;
    change->switches = change->switches || change->in_place;
    if (change->port == 0)
        change->port = primary->postgres_port + UPGRADE_PORT_OFFSET;
    if (change->to_major <= change->from_major)
        return error_set(error, "the cluster already runs PostgreSQL %u; name a newer version", change->from_major);
    return OK;
}

/* The old data is the only other copy until a standby has the new version. */
static bool is_redundant(const struct core *core) {
    const Topology *topology = &core->topology;
    bool has_standby = false;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        if (member->id == topology->primary.member || !upgrade_includes(member) || !member_is_full(member))
            continue;
        if (member->held_data_id > topology->data_floor)
            return true;
        has_standby = true;
    }
    return !has_standby;
}

/* Then a restore can be all that is left, and that needs the end of the upgrade. */
static bool is_primary_lost(const struct core *core) {
    const Topology *topology = &core->topology;
    return topology->sealed && (topology_member(topology, topology->primary.member) == NULL ||
                                !core_has_heard(core, topology->primary.member, LOST_AFTER));
}

/* The stop cannot be taken back. Without the switch, it would count as a failure, and a standby would take over. */
static bool is_primary_stopping(const struct core *core) {
    const Upgrade *upgrade = &core->history.upgrade;
    if (upgrade->phase != UPGRADE_SWITCHING || core->topology.sealed)
        return false;
    const Observation *seen = core_observation(core, upgrade->keeper.member);
    const TaskReport *report = upgrade_report(upgrade, seen, TASK_SWITCH);
    return report != NULL && report->state == TASK_CLOSED && (!upgrade->in_place || seen->server != SERVER_PRIMARY);
}

status upgrade_request_complete(const struct core *core, ChangeUpgrade *change, struct error *error) {
    if (!core->synced)
        return error_set(error, "this member has no contact with the majority; see \"ttorch status\"");
    if (topology_check_upgraded(&core->topology, "major upgrades", error) != OK)
        return FAILED;
    if (change->request.within_ms == 0)
        change->request.within_ms = UPGRADE_WITHIN_MS;
    if ((change->step == UPGRADE_WITHDRAWS || change->step == UPGRADE_FINISHES) && is_primary_stopping(core))
        return error_set(error, "the primary is writing its last checkpoint; try again when it has stopped");
    if (change->step == UPGRADE_FINISHES && upgrade_has_side(&core->history.upgrade) && !is_redundant(core) &&
        !is_primary_lost(core))
        return error_set(error, "no standby has the primary's data yet; wait with \"ttorch status --wait\"");
    return change->step == UPGRADE_BEGINS ? complete_beginning(core, change, error) : OK;
}

void upgrade_request_word(const struct core *core, const char *asker, Command *command) {
    const ChangeUpgrade *change = &command->body.change_upgrade;
    const Upgrade *upgrade = &core->history.upgrade;
    if (change->step == UPGRADE_BEGINS)
        command_set_reason(command, "%s asked %s PostgreSQL %u%s", asker,
                           change->checks_only ? "for the checks of an upgrade to" : "for an upgrade to",
                           change->to_major, change->in_place ? " in place" : "");
    else if (change->step == UPGRADE_ASKS)
        command_set_reason(command, "%s asked to switch to PostgreSQL %u%s", asker, upgrade_side_major(upgrade),
                           change->request.accepts_loss ? ", and accepted the loss of commits" : "");
    else if (change->step == UPGRADE_WITHDRAWS)
        command_set_reason(command, "%s cancelled the switch to PostgreSQL %u", asker, upgrade_side_major(upgrade));
    else
        command_set_reason(command, "%s %s the upgrade on PostgreSQL %u", asker,
                           upgrade->is_switched ? "finished" : "cancelled", upgrade_live_major(upgrade));
}
