#include "api/alerts/delays.h"

#include <limits.h>

#include "base/period.h"
#include "base/str.h"
#include "model/jobs.h"

static bool has_job(const Topology *topology, JobKind kind, uint32_t at_member) {
    for (const Job *job = topology->jobs; job < topology->jobs + topology->jobs_count; job++)
        if (job->kind == kind && (at_member == 0 || job->now == at_member))
            return true;
    return false;
}

static unsigned delay_problem(const struct view *view, const struct alert *row) {
    bool needs_restart = STR_IS_ONE_OF(row->kind, "restart", "replaced", "archive_off", "settings_differ");
    /* A member finds these while another one restarts, and needs a further check to see that they are gone. */
    bool is_about_others = STR_IS_ONE_OF(row->kind, "unreachable", "standby_login", "subscription_at_risk");
    if (needs_restart && has_job(view->topology, JOB_RESTART, 0))
        return UINT_MAX; /* also if the restart is planned for tonight */
    return needs_restart || is_about_others ? period_ms(PERIOD_ALERT_HEALING) : row->delay_ms;
}

static bool awaits_primary(const struct view *view) {
    return view->fresh && !view->topology->open && (view->failover == NULL || !view->failover->is_stuck);
}

static bool is_stopped_on_purpose(const struct view *view, const Member *member) {
    bool is_in_job =
        has_job(view->topology, JOB_RESTART, member->id) || has_job(view->topology, JOB_RECLONE, member->id);
    return view_last_observation(view, member)->leaving || (is_in_job && view_observation(view, member->id) != NULL);
}

unsigned delays_choose_ms(const struct view *view, const struct alert *row) {
    const Topology *topology = view->topology;
    const Member *member = topology_member_named(topology, row->cause[0] != '\0' ? row->cause : row->member);
    if (row->role == ROLE_PROBLEM)
        return delay_problem(view, row);
    if (view->fresh && topology->restoring != 0 && row->role != ROLE_SILENCE)
        return period_ms(PERIOD_ALERT_REBOOT);
    if (row->role == ROLE_OUTAGE)
        return awaits_primary(view) ? period_ms(PERIOD_ALERT_FAILOVER) : row->delay_ms;
    if (member == NULL)
        return row->delay_ms;
    if (topology_maintained(topology, member->id) != NULL)
        return period_ms(PERIOD_ALERT_MAINTENANCE);
    if (is_stopped_on_purpose(view, member))
        return period_ms(PERIOD_ALERT_REBOOT);
    if (view_observation(view, member->id) != NULL)
        return row->delay_ms;
    /* The message about a silent member also has its effects, and the failover. */
    bool fails_over = awaits_primary(view) || member->id == topology->primary.member;
    return period_ms(fails_over ? PERIOD_ALERT_FAILOVER : PERIOD_ALERT_START);
}
