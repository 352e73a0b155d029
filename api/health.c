#include "api/health.h"

#include <string.h>

#include "model/jobs.h"
#include "publish/json.h"

static const char *const severity_names[] = {"ok", "warning", "critical"};

struct verdict {
    enum severity severity;
    const char *reason;
};

static void worsen(struct verdict *verdict, enum severity severity, const char *reason) {
    if (severity <= verdict->severity)
        return;
    verdict->severity = severity;
    verdict->reason = reason;
}

static enum severity beyond(int64_t value, unsigned warning, unsigned critical) {
    return value > critical ? SEVERITY_CRITICAL : value > warning ? SEVERITY_WARNING : SEVERITY_OK;
}

static void judge_standby(const struct view *view, const Member *member, const struct config *config,
                          struct verdict *verdict) {
    int64_t lag_ms = view_lag_ms(view, member);
    const Observation *seen = view_observation(view, member->id);
    const char *reason = "replication lag is too high";
    for (unsigned i = 0; i < seen->problems_count; i++) /* the cause can be ended, the lag cannot */
        if (strcmp(seen->problems[i].kind, "replay_paused") == 0 ||
            strcmp(seen->problems[i].kind, "delayed_replay") == 0)
            reason = seen->problems[i].text;
    if (lag_ms != LAG_UNKNOWN)
        worsen(verdict, beyond(lag_ms, config->publish.health.lag_warning_ms, config->publish.health.lag_critical_ms),
               reason);
    else
        worsen(verdict, SEVERITY_WARNING, "replication lag is unknown");
    if (strcmp(view_state(view, member), "streaming") != 0)
        worsen(verdict, SEVERITY_WARNING, "it does not stream");
}

/* How long the member's PostgreSQL took to answer last; -1 if that is not known. Other members tell a rounded value. */
static int64_t response_ms(const struct view *view, const Member *member) {
    const Observation *seen = view_observation(view, member->id);
    if (member->id == view->self)
        return view->response_known ? (int64_t)view->response_ms : -1;
    return seen != NULL && seen->response_ms > 0 ? (int64_t)seen->response_ms : -1;
}

static struct verdict judge(const struct view *view, const Member *member, const struct config *config) {
    struct verdict verdict = {SEVERITY_OK, ""};
    const Observation *seen = view_observation(view, member->id);
    if (topology_maintained(view->topology, member->id) != NULL) /* its host may be switched off */
        return verdict;
    if (seen == NULL && member_is_invited(member)) {
        if (view->wall_ms > member->invited_until_ms)
            worsen(&verdict, SEVERITY_WARNING, "it has not joined, and its token has expired");
        return verdict;
    }
    if (seen == NULL && member->observer) { /* no commit waits for it, and other observers never hear it */
        if (topology_full_member(view->topology, view->self) != NULL)
            worsen(&verdict, SEVERITY_WARNING, "no contact");
        return verdict;
    }
    if (seen == NULL) {
        worsen(&verdict, SEVERITY_CRITICAL, "no contact");
        return verdict;
    }
    if (member->witness || seen->server == SERVER_UNKNOWN) /* its ttorchd has just started */
        return verdict;
    if (seen->server == SERVER_STARTING && seen->trouble[0] == '\0')
        worsen(&verdict, SEVERITY_WARNING, "PostgreSQL is starting");
    else if (seen->server != SERVER_PRIMARY && seen->server != SERVER_STANDBY)
        worsen(&verdict, SEVERITY_CRITICAL, "PostgreSQL is not running");
    else if (member != view_primary(view))
        judge_standby(view, member, config, &verdict);
    worsen(&verdict,
           beyond(response_ms(view, member), config->publish.health.response_warning_ms,
                  config->publish.health.response_critical_ms),
           "PostgreSQL answers slowly");
    if (seen->trouble[0] != '\0')
        worsen(&verdict, seen->room == ROOM_NONE ? SEVERITY_CRITICAL : SEVERITY_WARNING, seen->trouble);
    for (unsigned i = 0; i < seen->problems_count; i++)
        worsen(&verdict, seen->problems[i].critical ? SEVERITY_CRITICAL : SEVERITY_WARNING, seen->problems[i].text);
    return verdict;
}

static json_t *member_health(const struct view *view, const Member *member, const struct verdict *verdict) {
    int64_t lag_ms = view_lag_ms(view, member);
    return json_pack("{s:o, s:s, s:o, s:o, s:o, s:s, s:o}", "member", json_text(member->name), "status",
                     view_state(view, member), "response_time_ms", json_number(response_ms(view, member)),
                     "lag_seconds", lag_ms != LAG_UNKNOWN ? json_real((double)lag_ms / 1000) : json_null(), "lag_bytes",
                     json_number(view_lag_bytes(view, member)), "severity", severity_names[verdict->severity], "reason",
                     json_text(verdict->reason));
}

/* What is wrong with the cluster, and not with one member. */
static struct verdict judge_cluster(const struct view *view) {
    struct verdict verdict = {SEVERITY_OK, ""};
    if (!view->fresh && !view->lease_ended)
        worsen(&verdict, SEVERITY_CRITICAL, "this member has no contact with the majority");
    else if (view_open_primary(view) == NULL)
        worsen(&verdict, SEVERITY_CRITICAL, "there is no primary that accepts writes");
    else if (view_lacks_standby(view))
        worsen(&verdict, SEVERITY_CRITICAL, "every commit waits, because durability is strict and no standby streams");
    return verdict;
}

/* Judges the cluster and all its members. `members`, if it is not NULL, gets a row for each. */
static struct verdict judge_all(const struct view *view, const struct config *config, json_t *members) {
    const Topology *topology = view->topology;
    struct verdict worst = judge_cluster(view);
    for (unsigned i = 0; i < topology->members_count; i++) {
        struct verdict verdict = judge(view, &topology->members[i], config);
        worsen(&worst, verdict.severity, verdict.reason);
        if (members != NULL)
            json_array_append_new(members, member_health(view, &topology->members[i], &verdict));
    }
    return worst;
}

enum severity health_severity(const struct view *view, const struct config *config) {
    return judge_all(view, config, NULL).severity;
}

json_t *health_object(const struct view *view, const struct config *config) {
    json_t *members = json_array();
    struct verdict worst = judge_all(view, config, members);
    return json_pack("{s:o, s:s, s:b, s:o, s:s, s:o, s:o, s:o}", "member", json_text(view->name), "version",
                     view->version, "fresh", view->fresh, "waiting", json_text(view->waiting), "severity",
                     severity_names[worst.severity], "reason", json_text(worst.reason), "cause",
                     json_text(judge_cluster(view).reason), "members", members);
}

char *health_json(const struct view *view, const struct config *config) {
    return json_print(health_object(view, config));
}

/* ---- why ---- */

/* What the coordinator waits for. Other members read it from its observation, as its activity. */
static const char *sentence(const struct view *view) {
    if (strcmp(view->leader, view->name) == 0)
        return view->why;
    const Member *leader = topology_member_named(view->topology, view->leader);
    const Observation *seen = leader != NULL ? view_observation(view, leader->id) : NULL;
    return seen != NULL ? seen->activity : "";
}

char *why_json(const struct view *view) {
    json_t *members = json_array();
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        const Member *member = &view->topology->members[i];
        const Observation *seen = view_observation(view, member->id);
        json_array_append_new(members, json_pack("{s:o, s:s, s:o, s:o}", "member", json_text(member->name), "state",
                                                 view_state(view, member), "activity",
                                                 json_text(seen != NULL ? seen->activity : ""), "trouble",
                                                 json_text(seen != NULL ? seen->trouble : "")));
    }
    return json_print(json_pack("{s:o, s:b, s:o, s:o, s:o}", "coordinator",
                                view->leader[0] != '\0' ? json_text(view->leader) : json_null(), "fresh", view->fresh,
                                "why", json_text(sentence(view)), "waiting", json_text(view->waiting), "members",
                                members));
}
