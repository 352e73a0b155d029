#include "daemon/api/conditions.h"

#include "base/period.h"
#include "base/platform/platform.h"
#include "base/str.h"
#include "daemon/api/admission.h"
#include "daemon/api/causes/causes.h"
#include "daemon/api/causes/report.h"
#include "daemon/api/causes/wal_flow.h"
#include "daemon/api/routers.h"
#include "daemon/api/source.h"
#include "daemon/api/upgrade/state.h"
#include "daemon/api/window.h"
#include "daemon/publish/json.h"
#include "model/backup_access.h"
#include "model/delay/delay.h"
#include "model/forecast.h"
#include "model/jobs.h"
#include "model/plain_names.h"
#include "model/sites.h"
#include "model/sites/rejoiners.h"
#include "model/sites/site_state.h"
#include "model/successor.h"
#include "model/upgrade/upgrade.h"
#include "net/router_service.h"

#define SKEW_MAX_MS         1000 /* clocks that differ by more make the history hard to read */
#define COMMITS_WAIT_MAX_MS 5000

#define SWITCH_MAX_MS     60000        /* without a primary for longer, a switch of versions starts an alert; */
#define IN_PLACE_MAX_MS   (15 * 60000) /* and so does pg_upgrade */
#define GIVEN_UP_SHOWN_MS (24 * 3600000)
#define UNFINISHED_DAYS   7

/* The conditions that this module finds. The problems that members report bring their own kind and severity. */
static const struct condition_kind NO_MAJORITY = {"no_majority", SEVERITY_CRITICAL, PERIOD_ALERT_START, ROLE_OUTAGE};
static const struct condition_kind NO_PRIMARY = {"no_primary", SEVERITY_CRITICAL, PERIOD_ALERT_START, ROLE_OUTAGE};
static const struct condition_kind DISKS_FULL = {"disks_full", SEVERITY_CRITICAL, PERIOD_ALERT_START, ROLE_OUTAGE};
static const struct condition_kind FOLLOWS = {"follows", SEVERITY_WARNING, PERIOD_NONE};
static const struct condition_kind DEGRADED = {"degraded", SEVERITY_CRITICAL, PERIOD_ALERT_HEALING, ROLE_EFFECT};
static const struct condition_kind WEAKENED = {"weakened", SEVERITY_CRITICAL, PERIOD_ALERT_HEALING, ROLE_EFFECT};
static const struct condition_kind NO_TAKEOVER = {"no_takeover", SEVERITY_WARNING, PERIOD_ALERT_HEALING, ROLE_EFFECT};
static const struct condition_kind PAUSED = {"paused", SEVERITY_WARNING, PERIOD_NONE};
static const struct condition_kind COMMITS_WAIT = {"commits_wait", SEVERITY_CRITICAL, PERIOD_ALERT_START, ROLE_OUTAGE};
static const struct condition_kind UNREACHABLE = {"unreachable", SEVERITY_CRITICAL, PERIOD_ALERT_START, ROLE_SILENCE};
static const struct condition_kind LINK_DOWN = {"link_down", SEVERITY_WARNING, PERIOD_ALERT_HEALING};
static const struct condition_kind OBSERVER_SILENT = {"observer_silent", SEVERITY_WARNING, PERIOD_NONE};
static const struct condition_kind NOT_JOINED = {"not_joined", SEVERITY_WARNING, PERIOD_NONE};
static const struct condition_kind DOWN = {"down", SEVERITY_CRITICAL, PERIOD_ALERT_HEALING, ROLE_EFFECT};
static const struct condition_kind NOT_STREAMING = {"not_streaming", SEVERITY_WARNING, PERIOD_ALERT_HEALING,
                                                    ROLE_EFFECT};
static const struct condition_kind TROUBLE = {"trouble", SEVERITY_WARNING, PERIOD_NONE};
static const struct condition_kind LAG = {"lag", SEVERITY_WARNING, PERIOD_ALERT_HEALING, ROLE_EFFECT};
static const struct condition_kind RESPONSE = {"response", SEVERITY_WARNING, PERIOD_ALERT_HEALING};
static const struct condition_kind CLOCK = {"clock", SEVERITY_WARNING, PERIOD_ALERT_HEALING};
static const struct condition_kind SITE_SILENT = {"site_silent", SEVERITY_CRITICAL, PERIOD_ALERT_START, ROLE_SILENCE};
static const struct condition_kind SITE_LAG = {"site_lag", SEVERITY_WARNING, PERIOD_ALERT_HEALING, ROLE_EFFECT};
static const struct condition_kind TASK_FAILS = {"upgrade_task", SEVERITY_WARNING, PERIOD_ALERT_HEALING};
static const struct condition_kind NO_WAY_BACK = {"upgrade_way_back", SEVERITY_WARNING, PERIOD_ALERT_HEALING};
static const struct condition_kind GIVEN_UP = {"upgrade_failed", SEVERITY_WARNING, PERIOD_ALERT_START};
static const struct condition_kind UNFINISHED = {"upgrade_unfinished", SEVERITY_WARNING, PERIOD_ALERT_START};
static const struct condition_kind INDEPENDENT = {"independent", SEVERITY_WARNING, PERIOD_NONE};

const char *condition_reason(const struct alert *alert) { return alert->text + alert->reason_at; }

static struct alert *find_with_cure(struct conditions *found, const struct condition_kind *kind, const char *member,
                                    const struct cure *cure, const char *text) {
    struct alert *row = condition_add(found, kind, member, cure->remedy, "%s", text);
    row->names_host = cure->names_host;
    return row;
}

static enum severity beyond(int64_t value, unsigned warning, unsigned critical) {
    return value > critical ? SEVERITY_CRITICAL : value > warning ? SEVERITY_WARNING : SEVERITY_OK;
}

/* ---- of a major upgrade ---- */

static bool is_older(const struct view *view, uint64_t wall_ms, uint64_t age_ms) {
    return view->wall_ms > wall_ms && view->wall_ms - wall_ms > age_ms;
}

/* A switch stops the servers on purpose. One that takes far too long is an outage like any other. */
static bool is_stopped_for_switch(const struct view *view) {
    const Upgrade *upgrade = &view->history->upgrade;
    bool runs_pg_upgrade = upgrade->in_place && upgrade->phase == UPGRADE_SWITCHING;
    return view->fresh && progress_is_switching(view) &&
           !is_older(view, upgrade->turned_ms, runs_pg_upgrade ? IN_PLACE_MAX_MS : SWITCH_MAX_MS);
}

static void find_failing_tasks(struct conditions *found, const struct view *view) {
    EACH_MEMBER(member, view->topology) {
        const TaskReport *report = progress_report(view, member);
        if (task_has_failed(report) && report->task != TASK_CHECK &&
            topology_maintained(view->topology, member->id) == NULL)
            condition_add(found, &TASK_FAILS, member->name, "ttorch upgrade status",
                          "%s cannot do its part of the upgrade; %s", member->name,
                          str_print((char[121]){""}, 121, "%s", report->findings[0].text));
    }
}

static void find_missing_way_back(struct conditions *found, const Upgrade *upgrade) {
    if (!upgrade->is_switched || upgrade->in_place)
        return;
    if (upgrade->phase == UPGRADE_KEEPING)
        condition_add(found, &NO_WAY_BACK, "", "ttorch upgrade status", "the way back to PostgreSQL %u is broken; %s",
                      upgrade->from_major, str_print((char[141]){""}, 141, "%s", upgrade->reason));
    else if (upgrade->phase == UPGRADE_RESTARTING || (upgrade->phase == UPGRADE_BUILDING && upgrade->way == WAY_REFILL))
        condition_add(found, &NO_WAY_BACK, "", "ttorch upgrade status --wait",
                      "the way back to PostgreSQL %u is not ready, because all rows are copied again",
                      upgrade->from_major);
}

/* The upgrade restarts the members itself when it has changed wal_level. */
static void quiet_own_restarts(struct conditions *found, const Upgrade *upgrade) {
    for (unsigned i = 0; i < found->count && upgrade->phase == UPGRADE_RESTARTING && !upgrade->in_place; i++)
        found->list[i].is_quiet |= strcmp(found->list[i].kind, "restart") == 0;
}

static void find_of_upgrade(struct conditions *found, const struct view *view) {
    const Upgrade *upgrade = &view->history->upgrade;
    uint64_t last_ms = upgrade->switched_ms != 0 ? upgrade->switched_ms : upgrade->began_ms;
    if (upgrade->number == 0 || is_stopped_for_switch(view))
        return;
    find_failing_tasks(found, view);
    find_missing_way_back(found, upgrade);
    if (upgrade->end == UPGRADE_END_FAILED && !is_older(view, upgrade->turned_ms, GIVEN_UP_SHOWN_MS))
        condition_add(found, &GIVEN_UP, "",
                      upgrade->phase != UPGRADE_NONE ? "ttorch upgrade status --wait"
                      : upgrade->remedy[0] != '\0'   ? "ttorch upgrade status" /* which prints that remedy */
                                                     : STR_FORMAT("ttorch upgrade %u%s --rehearse", upgrade->to_major,
                                                                upgrade->in_place ? " --in-place" : ""),
                      "the upgrade to PostgreSQL %u was given up; %s", upgrade->to_major,
                      str_print((char[141]){""}, 141, "%s", upgrade->reason));
    if (upgrade_has_side(upgrade) && upgrade->request.number == 0 &&
        is_older(view, last_ms, UNFINISHED_DAYS * UINT64_C(86400000)))
        condition_add(
            found, &UNFINISHED, "", upgrade->is_switched ? "ttorch upgrade finish" : "ttorch upgrade status",
            "the upgrade to PostgreSQL %u has been unfinished for more than %d days, and keeps a second copy of the "
            "data",
            upgrade->to_major, UNFINISHED_DAYS);
}

/* ---- of the cluster ---- */

/* During a pause the epoch stays open, whatever becomes of its primary. */
static bool primary_is_stopped(const struct view *view) {
    const Member *primary = view_primary(view);
    const Observation *seen = primary != NULL ? view_observation(view, primary->id) : NULL;
    return topology_is_paused(view->topology) && seen != NULL && seen->server != SERVER_PRIMARY &&
           seen->server != SERVER_UNKNOWN;
}

static void find_missing_primary(struct conditions *found, const struct view *view, const struct config *config) {
    struct cure cure = {.remedy = "ttorch why"};
    const struct view_failover *failover = view->failover;
    bool is_known = cure_any(view, config, &cure);
    bool is_stopped = primary_is_stopped(view) && cure_member(view, view_primary(view), config, &cure);
    if (topology_is_paused(view->topology))
        condition_add(found, &NO_PRIMARY, "", is_stopped ? cure.remedy : "ttorch resume",
                      "there is no primary, and the cluster is paused: clients cannot write");
    else if (progress_has_only_old_data(view))
        condition_add(
            found, &NO_PRIMARY, "", "ttorch upgrade back --accept-loss",
            "there is no primary, and no member that answers has data of PostgreSQL %u: start one that has, or go "
            "back to %u and lose commits",
            view->history->upgrade.to_major, view->history->upgrade.from_major);
    else if (!is_known && failover != NULL && failover->to != 0)
        condition_add(found, &NO_PRIMARY, "", "ttorch failover", "there is no primary, so clients cannot write; %.120s",
                      failover->why);
    else
        condition_add_why(
            condition_add(found, &NO_PRIMARY, "", cure.remedy, "there is no primary, so clients cannot write"),
            cure.why);
}

static bool is_released(const struct view *view) { return view->topology->intent.kind == INTENT_RELEASE; }

/* In a released cluster, ttorchd repairs nothing. This replaces the remedies of the conditions from `first` on. */
static void advise_release(struct conditions *found, const struct view *view, unsigned first) {
    for (unsigned i = first; i < found->count && is_released(view); i++)
        STR_SET(found->list[i].remedy, "ttorch release");
}

/* Only such a member matters for commits and for a failover. */
static bool is_local_voter(const struct view *view, const Member *member) {
    return !member->observer && !member_is_remote(view->topology, member);
}

/* While a voter is silent or in maintenance, a cluster of three has no successor: that alert says enough. */
static bool is_expected(const struct view *view) {
    EACH_MEMBER(member, view->topology)
        if (is_local_voter(view, member) &&
            (view_observation(view, member->id) == NULL || topology_maintained(view->topology, member->id) != NULL))
            return true;
    return topology_is_paused(view->topology) || is_released(view);
}

/* A standby that gets its data just now. */
static bool is_cloning(const struct view *view) {
    EACH_MEMBER(member, view->topology) {
        const Observation *seen = view_observation(view, member->id);
        if (seen != NULL && (seen->cloning || seen->data == DATA_EMPTY) && !member->witness &&
            !member_is_remote(view->topology, member))
            return true;
    }
    return false;
}

/* A standby can take over despite some critical problems, such as one of its certificate. */
static bool is_able(const struct view *view, const Member *member) {
    const Observation *seen = view_observation(view, member->id);
    return seen != NULL && member_may_take_over(view->topology, member) && view_is_streaming(view, member) &&
           successor_obstacle(seen) == NULL && problem_against_failover(seen->problems, seen->problems_count) == NULL;
}

static void find_no_takeover(struct conditions *found, const struct view *view, const struct config *config,
                             const struct forecast *forecast) {
    struct cure cure = {.remedy = "ttorch member add NAME"};
    const Member *primary = view_open_primary(view);
    bool is_known = false, has_sites = topology_has_sites(view->topology);
    bool is_too_small =
        site_count_full_members(view->topology, site_name(primary->site)) < 3; /* by the user's choice */
    if (has_sites)
        STR_ADD(cure.remedy, " --site %s", site_name(primary->site));
    for (unsigned i = 0; i < view->topology->members_count && !is_known; i++) {
        const Member *member = &view->topology->members[i];
        is_known = is_local_voter(view, member) && member != primary && !is_able(view, member) &&
                   cure_member(view, member, config, &cure);
    }
    if (is_too_small && !is_known && backup_is_staging(&view->history->backup))
        return;
    struct alert *row =
        condition_add(found, &NO_TAKEOVER, "", cure.remedy, "if %s fails, no member takes over", primary->name);
    condition_add_why(row, is_known ? cure.why : forecast->why);
    STR_SET(row->cause, "%s", is_known ? cure.member->name : "");
    row->names_host = cure.names_host;
    row->is_quiet = is_too_small || is_expected(view);
}

static void find_missing_successor(struct conditions *found, const struct view *view, const struct config *config) {
    struct cure cure = {.remedy = "ttorch member add NAME"};
    struct forecast forecast;
    bool is_known = cure_any(view, config, &cure);
    const char *primary = view_open_primary(view)->name;
    if (topology_is_weakened(view->topology))
        condition_add(
            found, &WEAKENED, "", is_known ? cure.remedy : "ttorch why",
            "the latest commits may be only on %s, so there is no automatic failover until the standbys have them",
            primary);
    else if (view_is_degraded(view))
        condition_add_why(condition_add(found, &DEGRADED, "", is_known ? cure.remedy : "ttorch why",
                                        "no standby confirms commits, so there is no automatic failover"),
                          cure.why)
            ->is_quiet = !is_known && is_cloning(view);
    else if (forecast_failover(view, &forecast) && forecast.by == NULL)
        find_no_takeover(found, view, config, &forecast);
}

static void find_waiting_commits(struct conditions *found, const struct view *view, const struct config *config) {
    const Member *primary = view_open_primary(view);
    const Observation *seen = view_observation(view, primary->id);
    struct cure cure = {.remedy = "ttorch config set durability=quorum"};
    if (seen == NULL)
        return;
    bool have_waited = seen->commits_wait_ms > COMMITS_WAIT_MAX_MS;
    if (!have_waited && !view_lacks_standby(view))
        return;
    if (view->topology->settings.durability == DURABILITY_QUORUM && !view_lacks_standby(view))
        STR_SET(cure.remedy, "check the disks and the network of the standbys that lag");
    bool is_known = cure_any(view, config, &cure);
    if (is_known && view_lacks_standby(view) && member_is_left_behind(cure.member)) /* its host may be lost for good */
        STR_ADD(cure.remedy, "; to write before that: ttorch config set durability=quorum");
    const char *text = have_waited
                           ? STR_FORMAT("commits on %s have been waiting for standbys for %u s", primary->name,
                                        (unsigned)seen->commits_wait_ms / 1000)
                           : STR_FORMAT("every commit on %s waits, because durability is strict and no standby streams",
                                        primary->name);
    condition_add_why(find_with_cure(found, &COMMITS_WAIT, primary->name, &cure, text), cure.why);
}

/* Equal hosts fill together, and then no change of primary helps. Each member's own row has its command. */
static void find_full_disks(struct conditions *found, const struct view *view) {
    const struct alert *first = NULL;
    unsigned count = 0;
    EACH_MEMBER(member, view->topology) {
        const Observation *seen = view_observation(view, member->id);
        const struct alert *disk = condition_get(found, "disk", member->name);
        if (member->witness || !is_local_voter(view, member) || seen == NULL)
            continue;
        if (!successor_lacks_room(seen) || (member == view_open_primary(view) && seen->room != ROOM_NONE))
            return;
        count++;
        if (disk != NULL && (first == NULL || member->id == view->topology->primary.member))
            first = disk;
    }
    if (count < 2 || first == NULL)
        return;
    struct alert *row =
        condition_add(found, &DISKS_FULL, "", first->remedy, "all disks are full, so clients cannot add rows");
    memmove(row->cause, first->member, sizeof row->cause);
}

/* A remote member that hears nothing of the primary's site cannot tell whether clients can write. */
static bool is_cut_off_site(const struct view *view) {
    const Member *primary = topology_member(view->topology, view->topology->primary.member);
    const Member *self = topology_member(view->topology, view->self);
    return self != NULL && primary != NULL && member_is_remote(view->topology, self) &&
           condition_covers_site(view, primary);
}

static void find_of_cluster(struct conditions *found, const struct view *view, const struct config *config) {
    struct cure cure = {.remedy = "ttorch why"};
    char text[REASON_MAX_LENGTH + 1];
    if (view->topology->follows && view->fresh) {
        condition_add(found, &FOLLOWS, "", "ttorch follow", "%s", following_text(view, text, sizeof text));
    } else if (view->side.has_diverged) {
        condition_add(found, &NO_PRIMARY, "", "ttorch why",
                      "the cluster has two histories, and an operator has to choose one");
    } else if (view->topology->epoch == 0 && view->replaced) {
        bool must_choose = view->side.stop != NULL && strcmp(view->side.stop, "replaced") != 0;
        condition_add(found, &NO_PRIMARY, "", must_choose ? "ttorch why" : "ttorch rejoin",
                      must_choose ? "%s has stopped, so it knows no primary"
                                  : "the cluster continues without %s, so it knows no primary",
                      view->name)
            ->is_quiet = true;
    } else if (view->topology->epoch == 0 && !view->topology->follows) {
        condition_add(found, &NO_PRIMARY, "", cure.remedy, "there is no primary yet")->is_quiet = true;
    } else if (is_released(view) && !view->fresh) {
        condition_add(found, &NO_MAJORITY, "", "ttorch release",
                      "the cluster is released, but ttorchd still runs on %s", view->name)
            ->is_quiet = true;
    } else if (is_cut_off_site(view)) {
        condition_add(
            found, &SITE_SILENT, "", "ttorch recover --dry-run",
            "%s has no contact with site %s, which has the primary: that site is down, or it is cut off and still "
            "accepts writes",
            view->name, site_name(topology_member(view->topology, view->topology->primary.member)->site));
    } else if (!view->fresh && !view->lease_ended) {
        (void)cure_any(view, config, &cure);
        condition_add_why(
            condition_add(found, &NO_MAJORITY, "", cure.remedy,
                          "%s has no contact with a majority of the members, so clients cannot write there",
                          view->name),
            cure.why);
    } else if (is_stopped_for_switch(view)) {
        if (view_open_primary(view) == NULL)
            condition_add(found, &NO_PRIMARY, "", "ttorch upgrade status --wait",
                          "there is no primary, so clients cannot write; %.140s",
                          progress_text(view, (char[PROGRESS_TEXT_MAX]){0}))
                ->is_quiet = true;
    } else if (view_open_primary(view) == NULL || primary_is_stopped(view)) {
        find_missing_primary(found, view, config);
    } else {
        find_missing_successor(found, view, config);
        find_waiting_commits(found, view, config);
    }
    if (topology_is_paused(view->topology))
        condition_add(found, &PAUSED, "", "ttorch resume", "the cluster is paused, so there is no automatic failover");
    if (view->side.is_independent && view->side.is_exposed)
        condition_add(
            found, &INDEPENDENT, "",
            view->side.can_rejoin ? "ttorch rejoin # on each member of this copy, to end the drill"
                                  : "restore the link to end the drill; if the original is lost for good: ttorch "
                                    "recover --keep-this-side",
            "this copy has the original's addresses, so its PostgreSQL uses other ports, which \"ttorch dsn\" prints");
}

/* ---- of remote sites ---- */

/* A member of that site has another history, or belongs to the original of this copy. */
static bool is_site_apart(const struct view *view, const Member *site) {
    EACH_MEMBER(member, view->topology) {
        const struct view_member *shown = &view->members[member_place(member->id)];
        if (members_share_site(member, site) && (shown->has_diverged || cure_is_of_original(view, member)))
            return true;
    }
    return false;
}

bool condition_covers_site(const struct view *view, const Member *member) {
    return topology_has_sites(view->topology) && view->fresh == member_is_remote(view->topology, member) &&
           !is_released(view) && site_is_silent(view, member) && !is_site_apart(view, member);
}

/* One row names all of them. Both ends of a cut link use this kind, so a pager opens one incident. */
static void find_silent_sites(struct conditions *found, const struct view *view, const struct config *config) {
    const Topology *topology = view->topology;
    char names[64] = "", remedy[REMEDY_MAX];
    const Member *first = NULL;
    EACH_MEMBER(site, topology) {
        if (!site_begins_with(topology, site) || !condition_covers_site(view, site))
            continue;
        STR_ADD(names, "%s%s", first != NULL ? ", " : "", site_name(site->site));
        first = first != NULL ? first : site;
    }
    if (first == NULL)
        return;
    bool was_left_behind = first->raft_id == 0 && !member_is_invited(first);
    cure_silence(config, remedy);
    if (was_left_behind)
        STR_SET(remedy, "ttorch rejoin # on one host of site %s, once its ttorchd runs", site_name(first->site));
    bool is_drilling = view->members[member_place(first->id)].is_independent;
    if (is_drilling)
        STR_SET(remedy, "ttorch rejoin # on each member of site %s, to end the drill", site_name(first->site));
    struct alert *row =
        condition_add(found, &SITE_SILENT, "", remedy, "no member of site %s %s, so new commits have no copy there: %s",
                      names, was_left_behind || is_drilling ? "has rejoined" : "answers",
                      is_drilling       ? "it belongs to an independent copy of the cluster"
                      : was_left_behind ? "the cluster was recovered without it"
                                        : "its hosts or the link are down");
    STR_SET(row->cause, "%s", first->name);
}

/* How far a whole site is behind because WAL reaches it late. A slow replay is the matter of each member. */
static enum severity judge_site_lag(const struct view *view, const Member *site, const struct config *config) {
    const Member *best = site_best_standby(view, site);
    if (best == NULL || view_lag_bytes(view, best) <= view_replay_lag_bytes(view, best) / 2)
        return SEVERITY_OK;
    return beyond(view_lag_ms(view, best), config->publish.health.lag_warning_ms,
                  config->publish.health.lag_critical_ms);
}

static void find_lagging_sites(struct conditions *found, const struct view *view, const struct config *config) {
    const Topology *topology = view->topology;
    EACH_MEMBER(site, topology) {
        struct condition_kind kind = SITE_LAG;
        char size[SIZE_TEXT_MAX];
        kind.severity = judge_site_lag(view, site, config);
        if (kind.severity == SEVERITY_OK || !site_begins_with(topology, site))
            continue;
        const Member *best = site_best_standby(view, site);
        struct alert *row =
            condition_add(found, &kind, "", STR_FORMAT("ping -c 10 %.140s", best->postgres_host),
                          "site %s is %lld s behind the primary: the loss of site %s would cost %s of WAL",
                          site_name(site->site), (long long)view_lag_ms(view, best) / 1000, site_name(topology->site),
                          size_text((uint64_t)view_lag_bytes(view, best), size));
        STR_SET(row->cause, "%s", view_primary(view)->name);
    }
}

/* ---- of a primary that fails repeatedly ---- */

/* Finds a primary that fails again and again, as when a query that is retried exhausts the memory of each host. Each
 * failover works, so no other condition shows that clients keep losing their sessions. */

#define CRASHES_MIN 3

static const struct condition_kind crashes = {CRASHES_KIND, SEVERITY_CRITICAL, PERIOD_ALERT_START};

/* A series ends after a time without a crash. The times come from wall clocks, so no decision depends on them. */
static void crashes_report(struct conditions *found, const struct view *view, const struct config *config) {
    const History *history = view->history;
    const Failover *last = NULL;
    uint64_t later_ms = view->wall_ms;
    unsigned count = 0;
    for (unsigned i = history->failovers_count; i-- > 0;) {
        const Failover *failover = &history->failovers[i];
        if (failover->wall_ms + period_ms(PERIOD_CRASHES) < later_ms)
            break;
        if (failover->cause != CAUSE_SERVER || failover->stopped_cleanly)
            continue;
        last = last != NULL ? last : failover;
        later_ms = failover->wall_ms;
        count++;
    }
    if (count < CRASHES_MIN)
        return;
    const char *logs = view->facts->clients.log_directory; /* the members' settings are usually equal */
    const char *remedy = STR_FORMAT("grep -rahi -A1 'signal [0-9]' %.110s | tail",
                                    *logs != '\0' ? logs : STR_FORMAT("%s/postgresql", config->data_directory));
    struct alert *row = condition_add(found, &crashes, "", remedy, "the primary has failed %s%u times in a row",
                                      count == pb_arraysize(History, failovers) ? "at least " : "", count);
    STR_SET(row->cause, "%s", last->from);
}

/* ---- of a member ---- */

static bool is_slow(const struct view *view, const Member *member, const struct config *config) {
    return view_lag_ms(view, member) > config->publish.health.lag_warning_ms ||
           view_last_observation(view, member)->response_ms > config->publish.health.response_warning_ms;
}

/* A slow host leaves the cluster until somebody has found the cause, if another standby then confirms commits. If not,
 * a slow primary changes places with its standby, which helps clients. */
static void relieve(const struct view *view, const Member *member, const struct config *config,
                    char ret_remedy[REMEDY_MAX]) {
    unsigned others = 0;
    EACH_MEMBER(other, view->topology)
        others += other != member && is_local_voter(view, other) && view_is_streaming(view, other) &&
                  topology_maintained(view->topology, other->id) == NULL && !is_slow(view, other, config) &&
                  !successor_has_backlog(view_last_observation(view, other), (char[SIZE_TEXT_MAX]){0});
    bool is_primary = member == view_primary(view);
    if (member->observer || (others > (is_primary ? 1 : 0) && !member_is_remote(view->topology, member)))
        str_print(ret_remedy, REMEDY_MAX, "ttorch maintenance %s", member->name);
    else
        str_print(ret_remedy, REMEDY_MAX, is_primary ? "ttorch switchover" : "vmstat 1 5");
}

/* While the primary writes nothing, the data of every standby grows old, however fast its host is. */
static bool primary_writes(const struct view *view) {
    const Member *primary = view_open_primary(view);
    const Observation *seen = primary != NULL ? view_observation(view, primary->id) : NULL;
    return view->fresh && seen != NULL && seen->server == SERVER_PRIMARY;
}

/* Replay is blamed only for WAL that the standby has on its disk. */
static const char *explain_lag(const struct view *view, const Member *member, const Observation *seen) {
    int64_t missing = view_lag_bytes(view, member), unreplayed = view_replay_lag_bytes(view, member);
    if (!seen->streaming)
        return "it does not stream";
    if (seen->replay_hold != REPLAY_HOLD_NONE)
        return "replay waits for a query";
    if (unreplayed <= 0)
        return "the cause is not known";
    return missing <= unreplayed / 2 ? "its host replays the WAL too slowly"
                                     : "the WAL has not reached its disk, and the cause is not known";
}

/* A replay that stands still has a cause that can be ended. Else the host or the network is slow. */
static void find_lag(struct conditions *found, const struct view *view, const Member *member, const Observation *seen,
                     const struct config *config) {
    int64_t lag_ms = view_lag_ms(view, member);
    const Problem *cause = problem_of_kind(seen->problems, seen->problems_count, "replay_paused");
    char remedy[REMEDY_MAX];
    enum severity behind = lag_ms == LAG_UNKNOWN ? SEVERITY_OK
                                                 : beyond(lag_ms, config->publish.health.lag_warning_ms,
                                                          config->publish.health.lag_critical_ms);
    if (behind == SEVERITY_OK || (view->fresh && judge_site_lag(view, member, config) >= behind))
        return;
    cause = cause != NULL ? cause : problem_of_kind(seen->problems, seen->problems_count, "delayed_replay");
    if (cause == NULL && seen->streaming && !view->topology->follows && !primary_writes(view))
        return;
    relieve(view, member, config, remedy);
    if (!seen->streaming || view->topology->follows)
        STR_SET(remedy, "ttorch why");
    else if (seen->replay_hold != REPLAY_HOLD_NONE)
        STR_SET(remedy, "ttorch doctor"); /* the checkup names the session */
    struct alert *row = condition_add(found, &LAG, member->name, cause != NULL ? cause->remedy : remedy,
                                      "%s is %lld s behind the primary", member->name, (long long)lag_ms / 1000);
    condition_add_why(row, cause != NULL ? cause->text : explain_lag(view, member, seen));
    row->severity = behind;
}

static void find_slow_response(struct conditions *found, const struct view *view, const Member *member,
                               const Observation *seen, const struct config *config) {
    const Problem *cause = problem_of_kind(seen->problems, seen->problems_count, "slow_query");
    char remedy[REMEDY_MAX];
    enum severity late = beyond(seen->response_ms, config->publish.health.response_warning_ms,
                                config->publish.health.response_critical_ms);
    if (late == SEVERITY_OK)
        return;
    relieve(view, member, config, remedy);
    condition_add(found, &RESPONSE, member->name, cause != NULL ? cause->remedy : remedy,
                  "PostgreSQL on %s takes %u ms to answer a simple query%s%.110s", member->name,
                  (unsigned)seen->response_ms, cause != NULL ? "; " : "", cause != NULL ? cause->text : "")
        ->severity = late;
}

/* If a problem is the reason, its own row says that. */
static void find_down(struct conditions *found, const Member *member, const Observation *seen,
                      const struct cure *cure) {
    const char *state = STR_FORMAT("PostgreSQL on %s %s", member->name,
                                   seen->server == SERVER_HUNG ? "does not answer" : "is not running");
    struct alert *row = find_with_cure(found, &DOWN, member->name, cure, cure->problem != NULL ? state : cure->why);
    condition_add_why(row, cure->problem != NULL ? cure->problem->text : "");
}

static void find_of_server(struct conditions *found, const struct view *view, const Member *member,
                           const Observation *seen, const struct config *config) {
    struct cure cure = {.remedy = "ttorch why"};
    const char *state = view_state(view, member);
    bool fails = seen->server == SERVER_DOWN || seen->server == SERVER_HUNG ||
                 (seen->server == SERVER_STARTING && seen->trouble[0] != '\0' && !replay_explains_state(seen));
    bool is_being_made = seen->cloning || seen->data != DATA_COMPLETE; /* what keeps it from that is a problem */
    bool lacks_primary = primary_is_stopped(view) && seen->server == SERVER_STANDBY;
    bool has_stopped_following = /* an operator has asked for that, and the cluster's row says it */
        view->topology->follows && view->history->source.step == SOURCE_GIVEN_UP && seen->server == SERVER_STANDBY;
    bool is_known = !is_being_made && cure_member(view, member, config, &cure);
    bool lacks_link = is_cut_off_site(view) && strcmp(state, "not streaming") == 0; /* the site's row says that */
    if (view->topology->follows && member->delay_s != 0 && seen->data == DATA_EMPTY)
        return; /* it is cloned after the switchover */
    if (fails && is_known)
        find_down(found, member, seen, &cure);
    else if (member != view_primary(view) && strcmp(state, "streaming") != 0 && !lacks_link && !has_stopped_following &&
             !replay_explains_state(seen))
        find_with_cure(
            found, &NOT_STREAMING, member->name, &cure,
            STR_FORMAT("%s does not follow the primary; its state is \"%s\"", member->name, plain_name(state)))
            ->is_quiet = is_being_made || lacks_primary;
    else if (seen->trouble[0] != '\0' && seen->problems_count == 0)
        condition_add(found, &TROUBLE, member->name, "ttorch why", "on %s, %.140s", member->name, seen->trouble);
    if (is_being_made || lacks_primary || has_stopped_following)
        return;
    const Member *primary = view_primary(view);
    bool is_primary_heard = primary != NULL && view_observation(view, primary->id) != NULL;
    if ((is_primary_heard || view->topology->follows) && (!fails || !topology_is_paused(view->topology)))
        find_lag(found, view, member, seen, config);
    find_slow_response(found, view, member, seen, config);
}

/* The alert about a slow response names its query. */
static void find_problems(struct conditions *found, const Member *member, const Problem *list, unsigned count) {
    for (const Problem *problem = list; problem < list + count; problem++) {
        struct alert row = {.severity = problem->critical ? SEVERITY_CRITICAL : SEVERITY_WARNING,
                            .names_host = problem_names_host(problem),
                            .reason_at = (unsigned)(strlen("on , ") + strlen(member->name)),
                            .delay_ms = period_ms(PERIOD_ALERT_START)};
        STR_SET(row.kind, "%s", problem->kind);
        STR_SET(row.member, "%s", member->name);
        STR_SET(row.remedy, "%s", problem->remedy);
        STR_SET(row.text, "on %s, %.*s", member->name, (int)(sizeof row.text - 1 - row.reason_at), problem->text);
        if (STR_IS_ONE_OF(problem->kind, "errors", "logins", "sessions")) /* they come and go around their thresholds */
            row.hold_ms = period_ms(PERIOD_ALERT_REBOOT);
        if (strcmp(problem->kind, "slow_query") != 0)
            condition_add_row(found, &row);
    }
}

static struct words explain_silence(const struct view *view, const Member *member) {
    const struct view_member *shown = &view->members[member_place(member->id)];
    const char *if_lost =
        view->fresh ? STR_FORMAT("if the host is lost for good, run \"ttorch member replace %s\"", member->name)
                    : "if most hosts are lost for good, run \"ttorch recover\"";
    if (shown->is_damaged || shown->has_diverged || shown->is_independent || shown->has_retired_key ||
        cure_find_hearer(view, member) != NULL)
        return (struct words){""};
    if (member_is_left_behind(member))
        return words_format(" (%s)", if_lost);
    if (topology_is_paused(view->topology) && member == view_primary(view))
        return words_format(
            ": if its host is down, clients cannot write until you run \"ttorch resume --primary-is-off\"");
    return words_format(": its host, its ttorchd or the network is down (%s)", if_lost);
}

/* No commit waits for an observer, and other observers never hear it. */
static void find_silent(struct conditions *found, const struct view *view, const Member *member,
                        const struct config *config) {
    struct cure cure;
    if (member_is_invited(member)) {
        if (view->wall_ms > member->invited_until_ms)
            condition_add(found, &NOT_JOINED, member->name, STR_FORMAT("ttorch member add %s", member->name),
                          "%s has not joined, and its token has expired", member->name);
    } else if ((!member->observer || topology_full_member(view->topology, view->self) != NULL) &&
               cure_member(view, member, config, &cure))
        condition_add(found, member->observer ? &OBSERVER_SILENT : &UNREACHABLE, member->name, cure.remedy, "%s%s",
                      cure.why, explain_silence(view, member).text)
            ->names_host = cure.names_host;
}

/* A host in maintenance may be switched off, and its PostgreSQL may do what it likes. A host that was invited may take
 * its time. */
static void find_of_member(struct conditions *found, const struct view *view, const Member *member,
                           const struct config *config, int64_t middle_clock_ms) {
    const Observation *seen = view_observation(view, member->id);
    int64_t ahead_ms = view->members[member_place(member->id)].clock_ahead_ms - middle_clock_ms;
    if (topology_maintained(view->topology, member->id) != NULL)
        return;
    if (seen == NULL) {
        /* In a release, one ttorchd after the other leaves for good. */
        if (!is_released(view) && !condition_covers_site(view, member))
            find_silent(found, view, member, config);
        return;
    }
    if (member->witness && member->id == view->self && view->reported != NULL)
        find_problems(found, member, view->reported->list, view->reported->count);
    find_problems(found, member, seen->problems, seen->problems_count);
    struct cure link;
    if (!member->witness && !seen->streaming && cure_link_to_primary(view, member, &link))
        find_with_cure(found, &LINK_DOWN, member->name, &link, link.why);
    unsigned before_server = found->count;
    if (!member->witness && !is_stopped_for_switch(view))
        find_of_server(found, view, member, seen, config);
    advise_release(found, view, before_server);
    bool may_be_delayed = seen->server != SERVER_PRIMARY && !member->witness && !seen->streaming; /* its reports */
    if (ahead_ms > SKEW_MAX_MS || (ahead_ms < -SKEW_MAX_MS && !may_be_delayed))
        condition_add(found, &CLOCK, member->name, "timedatectl set-ntp true",
                      "the clock of %s is %.1f s %s those of the other members", member->name,
                      (double)(ahead_ms < 0 ? -ahead_ms : ahead_ms) / 1000, ahead_ms < 0 ? "behind" : "ahead of");
}

/* The cluster continues without this member, whose topology says nothing about the others then. */
static bool find_exclusion(struct conditions *found, const struct view *view, const struct config *config) {
    struct cure cure;
    if (view->is_removed)
        condition_add(found, &NO_PRIMARY, "",
                      STR_FORMAT("ttorch member add %s # on a member, to take it back", view->name),
                      "%s was removed from the cluster", view->name)
            ->is_quiet = true;
    else if (view->newer_key_at != NULL &&
             cure_key(view->name, config->members[config->self].observer, view->newer_key_at, &cure))
        condition_add(found, &NO_PRIMARY, "", cure.remedy, "%s", cure.why)->is_quiet = true;
    return found->count > 0;
}

const struct conditions *conditions_find(const struct view *view, const struct config *config) {
    static struct conditions found; /* too large for the stack */
    int64_t middle_clock_ms = view_middle_clock_ms(view);
    found.count = 0;
    if (find_exclusion(&found, view, config)) {
        causes_link(&found, view);
        return &found;
    }
    find_of_cluster(&found, view, config);
    advise_release(&found, view, 0);
    unsigned of_cluster = found.count;
    struct cure cure;
    bool is_known = of_cluster > 0 && cure_any(view, config, &cure);
    for (unsigned i = 0; i < of_cluster && is_known; i++)
        if (strcmp(found.list[i].remedy, cure.remedy) == 0) {
            STR_SET(found.list[i].cause, "%s", cure.member->name);
            found.list[i].names_host = cure.names_host;
        }
    if (view->fresh && topology_has_sites(view->topology)) {
        find_silent_sites(&found, view, config);
        find_lagging_sites(&found, view, config);
    }
    admission_find(&found, view, config);
    crashes_report(&found, view, config);
    find_of_upgrade(&found, view);
    for (unsigned i = 0; i < view->topology->members_count; i++)
        find_of_member(&found, view, &view->topology->members[i], config, middle_clock_ms);
    find_full_disks(&found, view);
    wal_flow_report(&found, view);
    gone_routers_report(&found, view);
    window_report(&found, view);
    quiet_own_restarts(&found, &view->history->upgrade);
    for (unsigned i = of_cluster; i < found.count && !view->fresh; i++)
        found.list[i].is_quiet = true; /* the majority may know better */
    causes_link(&found, view);
    return &found;
}

/* ---- as JSON ---- */

json_t *conditions_json(const struct conditions *found) {
    json_t *list = json_array();
    for (unsigned i = 0; i < found->count; i++) {
        const struct alert *condition = &found->list[found->order[i]];
        json_t *row = alert_json(condition);
        json_object_set_new(row, "reason", json_text(condition_reason(condition)));
        json_array_append_new(list, row);
    }
    return list;
}
