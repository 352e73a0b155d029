#include "orchestrator/window.h"

#include "model/jobs.h"
#include "model/sites.h"
#include "model/window.h"
#include "orchestrator/show.h"

/* So shortly before its end, a window records its job despite an obstacle. That job expires, and starts the alert. */
#define LAST_MS    10000
#define CLIENTS_MS (11 * 60000) /* longer than ttorchd remembers a direct client */
#define FIRST_MS   90000        /* work counts as long after a minute, and ttorchd must then report it */

/* The coordinator has a majority, or it could record nothing. */
static void show_now(struct core *core, struct view *ret_view) {
    core_show(core, core->now, ret_view);
    ret_view->fresh = true;
    ret_view->wall_ms = core->wall_ms;
}

/* All members must have looked before the first turn. Otherwise the primary could hand over to a standby that has yet
 * to report its own need. */
static status check_turn(const struct view *view, struct error *why) {
    EACH_MEMBER(member, view->topology) {
        const Observation *seen = view_observation(view, member->id);
        if (seen == NULL || member->observer || member_is_remote(view->topology, member))
            continue;
        if (!seen->host.is_checked || (!member->witness && !restart_is_checked(view->topology, seen)))
            return error_set(why, "%s has not looked for updates in this window", member->name);
    }
    return window_check_cluster(view, why);
}

/* The window waits for a nightly dump or report, but only until half of its time has passed. It always waits for the
 * first 90 s, because work that begins together with the window is not reported as long before that. */
static bool awaits_long_work(const struct core *core) {
    bool is_there = core->wall_ms < core->situation.window.begins_ms + FIRST_MS;
    EACH_MEMBER(member, &core->topology)
        is_there |= core_has_heard(core, member->id, HEARD_AGE_SELDOM) &&
                    core_observation(core, member->id)->long_work[0] != '\0';
    return is_there && core->wall_ms < (core->situation.window.begins_ms + core->situation.window.ends_ms) / 2;
}

bool window_propose(struct core *core, struct actions *actions) {
    const struct span *window = &core->situation.window;
    struct view view;
    if (core->wall_ms < window->begins_ms || core->wall_ms >= window->ends_ms ||
        core->history.last_window.window_ms == window->begins_ms || window_find_job(&core->topology) != NULL)
        return false;
    show_now(core, &view);
    if (!window_has_work(&view) || awaits_long_work(core) ||
        (check_turn(&view, NULL) != OK && core->wall_ms + LAST_MS < window->ends_ms))
        return false;
    Command *command = core_propose(core, actions, PROPOSER_COORDINATOR, Command_change_job_tag);
    if (command != NULL) {
        command->body.change_job.job =
            (Job){.kind = JOB_RESTART, .pending = true, .window_ms = window->begins_ms, .epoch = core->topology.epoch};
        command_set_reason(command, "the maintenance window begins");
    }
    return true;
}

bool window_admits_turn(struct core *core) {
    struct view view;
    struct error why;
    show_now(core, &view);
    if (check_turn(&view, &why) != OK)
        return core_wait_for(core, "the maintenance window waits, because %.150s", why.text);
    EACH_MEMBER(member, &core->topology)
        if (view_observation(&view, member->id) != NULL && core_observation(core, member->id)->backs_up)
            return core_wait_for(core, "the maintenance window waits for the backup on %s", member->name);
    return !awaits_long_work(core) || core_wait_for(core, "the maintenance window waits for a long transaction");
}

bool window_awaits_clients(struct core *core, const Job *job) {
    struct coordinator *coordinator = &core->coordinator;
    if (coordinator->clients_since_ms < job->asked_ms || coordinator->clients_since_ms < job->stepped_ms)
        coordinator->clients_since_ms = core->wall_ms;
    coordinator->window_waited_ms = core->wall_ms;
    return core->wall_ms <= coordinator->clients_since_ms + CLIENTS_MS;
}

bool window_has_failed_over(const struct core *core, const Job *job) {
    const History *history = &core->history;
    return job->window_ms != 0 && history->failovers_count > 0 &&
           history->failovers[history->failovers_count - 1].index > job->number;
}

const char *window_find_failure(struct core *core, const Job *job) {
    struct view view;
    if (window_has_failed_over(core, job))
        return "the primary has failed";
    show_now(core, &view);
    if (awaits_long_work(core) && check_turn(&view, NULL) == OK)
        core->coordinator.window_waited_ms = core->wall_ms;
    if (job->stepped_ms == 0 || core->wall_ms <= job->stepped_ms + WINDOW_TURN_MAX_MS ||
        core->wall_ms <= core->coordinator.window_waited_ms + WINDOW_TURN_MAX_MS)
        return NULL;
    if (job->now != 0 && job->boot_id != 0 && core_has_heard(core, job->now, HEARD_AGE_SELDOM) &&
        core_observation(core, job->now)->host.boot_id == job->boot_id)
        return "the host did not reboot within 15 min; see the log of its unit ttorch-reboot";
    return "the cluster was not healthy again within 15 min";
}
