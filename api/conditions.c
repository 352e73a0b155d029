#include "api/conditions.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "model/jobs.h"
#include "model/takeover.h"
#include "publish/json.h"

#define SKEW_MAX_MS         1000 /* clocks that differ by more make the history hard to read */
#define COMMITS_WAIT_MAX_MS 5000
#define RECEIVED_LATE       (16 << 20) /* bytes of WAL that a standby lacks; with less, only its replay is behind */

/* Of several with the same kind and member the first one is told, as serious as the worst. */
static void find(struct conditions *found, const char *kind, const char *member, enum severity severity,
                 const char *remedy, const char *format, ...) __attribute__((format(printf, 6, 7)));
static void find(struct conditions *found, const char *kind, const char *member, enum severity severity,
                 const char *remedy, const char *format, ...) {
    for (unsigned i = 0; i < found->count; i++) {
        struct alert *known = &found->list[i];
        if (strcmp(known->kind, kind) != 0 || strcmp(known->member, member) != 0)
            continue;
        known->severity = severity > known->severity ? severity : known->severity;
        return;
    }
    if (found->count == ALERTS_MAX)
        return;
    struct alert *alert = &found->list[found->count++];
    *alert = (struct alert){.severity = severity};
    snprintf(alert->kind, sizeof alert->kind, "%s", kind);
    snprintf(alert->member, sizeof alert->member, "%s", member);
    snprintf(alert->remedy, sizeof alert->remedy, "%s", remedy);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(alert->text, sizeof alert->text, format, arguments);
    va_end(arguments);
}

static enum severity beyond(int64_t value, unsigned warning, unsigned critical) {
    return value > critical ? SEVERITY_CRITICAL : value > warning ? SEVERITY_WARNING : SEVERITY_OK;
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
        find(found, "no_primary", "", SEVERITY_CRITICAL, is_stopped ? cure.remedy : "ttorch resume",
             "there is no primary, and the cluster is paused: clients cannot write");
    else if (!is_known && failover != NULL && failover->to != 0)
        find(found, "no_primary", "", SEVERITY_CRITICAL, "ttorch failover",
             "there is no primary, so clients cannot write: %.120s", failover->why);
    else
        find(found, "no_primary", "", SEVERITY_CRITICAL, cure.remedy,
             "there is no primary, so clients cannot write%s%.120s", is_known ? ": " : "", cure.why);
}

/* While a voter is silent or in maintenance, a cluster of three has no successor: that alert says enough. */
static bool is_expected(const struct view *view) {
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        const Member *member = &view->topology->members[i];
        if (!member->observer &&
            (view_observation(view, member->id) == NULL || topology_maintained(view->topology, member->id) != NULL))
            return true;
    }
    return topology_is_paused(view->topology) || view->topology->intent.kind == INTENT_RELEASE;
}

/* A standby that gets its data just now. */
static bool is_cloning(const struct view *view) {
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        const Observation *seen = view_observation(view, view->topology->members[i].id);
        if (seen != NULL && (seen->cloning || seen->data == DATA_EMPTY) && !view->topology->members[i].witness)
            return true;
    }
    return false;
}

static void find_missing_successor(struct conditions *found, const struct view *view, const struct config *config) {
    struct cure cure = {.remedy = "ttorch member add NAME"};
    struct takeover takeover;
    bool is_known = cure_any(view, config, &cure);
    if (view_is_degraded(view) && !is_known && is_cloning(view))
        return; /* nobody has to act */
    if (view_is_degraded(view))
        find(found, "degraded", "", SEVERITY_CRITICAL, is_known ? cure.remedy : "ttorch why",
             "no standby confirms commits, so there is no automatic failover%s%.90s", is_known ? ": " : "", cure.why);
    else if (view->topology->members_count > 1 && !is_expected(view) && takeover_forecast(view, &takeover) &&
             takeover.by == NULL)
        find(found, "no_takeover", "", SEVERITY_WARNING, cure.remedy, "if %s fails, no member takes over: %.140s",
             view_open_primary(view)->name, is_known ? cure.why : takeover.why);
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
    bool is_known = cure_any(view, config, &cure);
    if (have_waited)
        find(found, "commits_wait", primary->name, SEVERITY_CRITICAL, cure.remedy,
             "commits on %s have been waiting for standbys for %u s%s%.120s", primary->name,
             (unsigned)seen->commits_wait_ms / 1000, is_known ? ": " : "", cure.why);
    else
        find(found, "commits_wait", primary->name, SEVERITY_CRITICAL, cure.remedy,
             "every commit on %s waits, because durability is strict and no standby streams%s%.100s", primary->name,
             is_known ? ": " : "", cure.why);
}

static void find_of_cluster(struct conditions *found, const struct view *view, const struct config *config) {
    struct cure cure = {.remedy = "ttorch why"};
    if (view->topology->epoch == 0)
        return; /* it has not begun yet */
    if (!view->fresh && !view->lease_ended) {
        bool is_known = cure_any(view, config, &cure);
        find(found, "no_majority", "", SEVERITY_CRITICAL, cure.remedy,
             "%s has no contact with a majority of the members, so clients cannot write there%s%.90s", view->name,
             is_known ? ": " : "", cure.why);
    } else if (view_open_primary(view) == NULL || primary_is_stopped(view)) {
        find_missing_primary(found, view, config);
    } else {
        find_missing_successor(found, view, config);
        find_waiting_commits(found, view, config);
    }
}

/* ---- of a member ---- */

static const Problem *problem_of(const Observation *seen, const char *kind) {
    for (unsigned i = 0; i < seen->problems_count; i++)
        if (strcmp(seen->problems[i].kind, kind) == 0)
            return &seen->problems[i];
    return NULL;
}

/* A slow host leaves the cluster until somebody has found the cause, if another standby then confirms commits. If not,
 * a slow primary changes places with its standby, which helps clients. */
static void relieve(const struct view *view, const Member *member, char ret_remedy[REMEDY_MAX]) {
    unsigned others = 0;
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        const Member *other = &view->topology->members[i];
        others += other != member && !other->observer && view_is_streaming(view, other) &&
                  topology_maintained(view->topology, other->id) == NULL;
    }
    bool is_primary = member == view_primary(view);
    if (member->observer || others > (is_primary ? 1 : 0))
        snprintf(ret_remedy, REMEDY_MAX, "ttorch maintenance %s", member->name);
    else
        snprintf(ret_remedy, REMEDY_MAX, is_primary ? "ttorch switchover" : "vmstat 1 5");
}

/* A replay that stands still has a cause that can be ended. Else the host or the network is slow. */
static void find_lag(struct conditions *found, const struct view *view, const Member *member, const Observation *seen,
                     const struct config *config) {
    int64_t lag_ms = view_lag_ms(view, member);
    const Problem *cause = problem_of(seen, "replay_paused");
    char remedy[REMEDY_MAX];
    enum severity behind = lag_ms == LAG_UNKNOWN ? SEVERITY_OK
                                                 : beyond(lag_ms, config->publish.health.lag_warning_ms,
                                                          config->publish.health.lag_critical_ms);
    if (behind == SEVERITY_OK)
        return;
    cause = cause != NULL ? cause : problem_of(seen, "delayed_replay");
    relieve(view, member, remedy);
    find(found, "lag", member->name, behind, cause != NULL ? cause->remedy : remedy,
         "%s is %lld s behind the primary: %.130s", member->name, (long long)lag_ms / 1000,
         cause != NULL                                   ? cause->text
         : view_lag_bytes(view, member) >= RECEIVED_LATE ? "its disk or the network is slow"
                                                         : "its host replays the WAL too slowly");
}

static void find_slow_response(struct conditions *found, const struct view *view, const Member *member,
                               const Observation *seen, const struct config *config) {
    const Problem *cause = problem_of(seen, "slow_query");
    char remedy[REMEDY_MAX];
    enum severity late = beyond(seen->response_ms, config->publish.health.response_warning_ms,
                                config->publish.health.response_critical_ms);
    if (late == SEVERITY_OK)
        return;
    relieve(view, member, remedy);
    find(found, "response", member->name, late, cause != NULL ? cause->remedy : remedy,
         "PostgreSQL on %s takes %u ms to answer a simple query%s%.110s", member->name, (unsigned)seen->response_ms,
         cause != NULL ? ": " : "", cause != NULL ? cause->text : "");
}

static void find_of_server(struct conditions *found, const struct view *view, const Member *member,
                           const Observation *seen, const struct config *config) {
    struct cure cure;
    if (seen->cloning || seen->data != DATA_COMPLETE)
        return; /* it is being made, which `ttorch status` shows; what keeps it from that is a problem */
    bool fails = seen->server == SERVER_DOWN || seen->server == SERVER_HUNG ||
                 (seen->server == SERVER_STARTING && seen->trouble[0] != '\0');
    if (primary_is_stopped(view) && seen->server == SERVER_STANDBY)
        return; /* it has no primary to follow, which has its own alert */
    if (fails && cure_member(view, member, config, &cure))
        find(found, "down", member->name, SEVERITY_CRITICAL, cure.remedy, "%s", cure.why);
    else if (member != view_primary(view) && strcmp(view_state(view, member), "streaming") != 0)
        find(found, "not_streaming", member->name, SEVERITY_WARNING,
             cure_member(view, member, config, &cure) ? cure.remedy : "ttorch why",
             "%s does not follow the primary; its state is \"%s\"", member->name, view_state(view, member));
    if (!fails || !topology_is_paused(view->topology))
        find_lag(found, view, member, seen, config);
    find_slow_response(found, view, member, seen, config);
}

/* The alert about a slow response names its query. */
static void find_problems(struct conditions *found, const Member *member, const Problem *list, unsigned count) {
    for (unsigned i = 0; i < count; i++)
        if (strcmp(list[i].kind, "slow_query") != 0)
            find(found, list[i].kind, member->name, list[i].critical ? SEVERITY_CRITICAL : SEVERITY_WARNING,
                 list[i].remedy, "%s: %s", member->name, list[i].text);
}

/* A host in maintenance may be switched off, and its PostgreSQL may do what it likes. A host that was invited may take
 * its time. */
static void find_of_member(struct conditions *found, const struct view *view, const Member *member,
                           const struct config *config, int64_t middle_clock_ms) {
    const Observation *seen = view_observation(view, member->id);
    int64_t ahead_ms = view->members[member_place(member->id)].clock_ahead_ms - middle_clock_ms;
    char remedy[REMEDY_MAX];
    if (topology_maintained(view->topology, member->id) != NULL || (seen == NULL && member_is_invited(member)))
        return;
    if (seen == NULL) {
        cure_service(config, "start", remedy);
        if (!member->observer)
            find(found, "unreachable", member->name, SEVERITY_CRITICAL, remedy,
                 "%s does not answer: its host, its ttorchd or the network is down", member->name);
        return;
    }
    if (member->witness && member->id == view->self && view->reported != NULL)
        find_problems(found, member, view->reported->list, view->reported->count);
    find_problems(found, member, seen->problems, seen->problems_count);
    if (!member->witness)
        find_of_server(found, view, member, seen, config);
    if (ahead_ms > SKEW_MAX_MS || ahead_ms < -SKEW_MAX_MS)
        find(found, "clock", member->name, SEVERITY_WARNING, "timedatectl set-ntp true",
             "the clock of %s is %.1f s %s those of the other members", member->name,
             (double)(ahead_ms < 0 ? -ahead_ms : ahead_ms) / 1000, ahead_ms < 0 ? "behind" : "ahead of");
}

void conditions_find(struct conditions *found, const struct view *view, const struct config *config) {
    int64_t middle_clock_ms = view_middle_clock_ms(view);
    found->count = 0;
    find_of_cluster(found, view, config);
    for (unsigned i = 0; i < view->topology->members_count && view->fresh; i++)
        find_of_member(found, view, &view->topology->members[i], config, middle_clock_ms);
}

/* ---- as JSON ---- */

json_t *alert_json(const struct alert *alert) {
    static const char *const names[] = {"ok", "warning", "critical"};
    return json_pack("{s:o, s:o, s:s, s:o, s:o}", "kind", json_text(alert->kind), "member",
                     alert->member[0] != '\0' ? json_text(alert->member) : json_null(), "severity",
                     names[alert->severity], "text", json_text(alert->text), "remedy", json_text(alert->remedy));
}

json_t *conditions_json(const struct conditions *found) {
    json_t *list = json_array();
    for (unsigned i = 0; i < found->count; i++)
        json_array_append_new(list, alert_json(&found->list[i]));
    return list;
}
