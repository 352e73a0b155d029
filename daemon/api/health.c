#include "daemon/api/health.h"

#include <string.h>

#include "base/str.h"
#include "daemon/publish/json.h"

/* The first of the worst conditions of that member; "" is the cluster, and NULL is any. NULL if there is none. */
static const struct alert *find_worst(const struct conditions *found, const char *member) {
    const struct alert *worst = NULL;
    for (const struct alert *row = found->list; row < found->list + found->count; row++)
        if ((member == NULL || strcmp(row->member, member) == 0) && (worst == NULL || row->severity > worst->severity))
            worst = row;
    return worst;
}

static enum severity severity_of(const struct alert *row) { return row != NULL ? row->severity : SEVERITY_OK; }

static json_t *reason_of(const struct alert *row) { return json_text(row != NULL ? condition_reason(row) : ""); }

/* This member reports its last response time, and others the shorter of their last two, rounded up. -1: unknown. */
static int64_t response_ms(const struct view *view, const Member *member) {
    const Observation *seen = view_observation(view, member->id);
    if (member->id == view->self)
        return view->response_known ? (int64_t)view->response_ms : -1;
    return seen != NULL && seen->response_ms > 0 ? (int64_t)seen->response_ms : -1;
}

static json_t *member_health(const struct view *view, const Member *member, const struct alert *worst) {
    static const struct alert silent_site = {.severity = SEVERITY_CRITICAL, .text = "its site does not answer"};
    if (condition_covers_site(view, member))
        worst = &silent_site;
    int64_t lag_ms = view_lag_ms(view, member);
    return json_pack("{s:o, s:s, s:o, s:o, s:o, s:s, s:o}", "member", json_text(member->name), "status",
                     view_state(view, member), "response_time_ms", json_number(response_ms(view, member)),
                     "lag_seconds", lag_ms != LAG_UNKNOWN ? json_real((double)lag_ms / 1000) : json_null(), "lag_bytes",
                     json_number(view_lag_bytes(view, member)), "severity", severity_name(severity_of(worst)), "reason",
                     reason_of(worst));
}

enum severity health_severity(const struct conditions *found) { return severity_of(find_worst(found, NULL)); }

/* "CAUSE (as a result: ONE; ANOTHER); NEXT CAUSE" */
static json_t *summarize(const struct conditions *found) {
    char text[2048] = "";
    bool is_open = false;
    for (unsigned i = 0; i < found->count; i++) {
        const struct alert *row = &found->list[found->order[i]];
        if (alert_is_consequence(row))
            str_append(text, sizeof text, "%s%s", is_open ? "; " : " (as a result: ", alert_as_consequence(row).text);
        else
            str_append(text, sizeof text, "%s%s", is_open ? "); " : i > 0 ? "; " : "", row->text);
        is_open = alert_is_consequence(row);
    }
    str_append(text, sizeof text, "%s", is_open ? ")" : "");
    return json_text(text);
}

json_t *health_object(const struct view *view, const struct conditions *found) {
    json_t *members = json_array();
    EACH_MEMBER(member, view->topology)
        json_array_append_new(members, member_health(view, member, find_worst(found, member->name)));
    return json_pack("{s:o, s:s, s:b, s:o, s:s, s:o, s:o, s:o, s:o}", "member", json_text(view->name), "version",
                     view->version, "fresh", view->fresh, "waiting", json_text(view->waiting), "severity",
                     severity_name(health_severity(found)), "reason", reason_of(find_worst(found, NULL)), "cause",
                     reason_of(find_worst(found, "")), "summary", summarize(found), "members", members);
}

char *health_json(const struct view *view, const struct config *config) {
    return json_print(health_object(view, conditions_find(view, config)));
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
    EACH_MEMBER(member, view->topology) {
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
