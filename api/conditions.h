/* The only judge of what is wrong. `ttorch check`, `doctor` and `alert`, /v1/health, the dashboard, the metrics and the
 * rules for Prometheus show its rows, and add none. */
#pragma once
#include <jansson.h>

#include "api/cure.h"

enum severity { SEVERITY_OK, SEVERITY_WARNING, SEVERITY_CRITICAL };
const char *severity_name(enum severity severity);

#define ALERTS_MAX 64

/* The part that an alert can have in an incident: see api/alerts/grouping.h. */
enum alert_role {
    ROLE_PROBLEM,  /* it says nothing about whether members are up */
    ROLE_SILENCE,  /* a member or a site does not answer */
    ROLE_EFFECT,   /* it often follows from another alert, as the lag of a member that was off */
    ROLE_OUTAGE,   /* clients cannot write */
    ROLE_FAILOVER, /* an event, and no condition */
};

struct alert {
    char kind[24];                    /* one word, which does not change */
    char member[NAME_MAX_LENGTH + 1]; /* "" = the whole cluster */
    enum severity severity;
    char text[REASON_MAX_LENGTH + 1];
    unsigned reason_at;              /* see condition_reason */
    char remedy[REMEDY_MAX];         /* the command that ends it */
    char cause[NAME_MAX_LENGTH + 1]; /* of a condition of the cluster: the member that needs the remedy; or "" */
    bool is_quiet; /* it starts no alert: an operator has caused it, it ends by itself, or another row has the cause */
    enum alert_role role;
    unsigned delay_ms; /* how long the condition must last before its alert starts */
    uint32_t epoch;    /* of a failover, which tells it from the next one; otherwise 0 */
};

/* No two have the same kind and member. */
struct conditions {
    unsigned count;
    struct alert list[ALERTS_MAX];
};

/* The problems of this moment; api/alerts/alerts.h tells which of them have lasted. The result is valid until the next
 * call. Only the loop's thread may call this. */
const struct conditions *conditions_find(const struct view *view, const struct config *config);
/* One row stands for all members of this member's site, which is silent. With a majority, that is a remote site;
 * without one, it is the primary's. */
bool condition_covers_site(const struct view *view, const Member *member);
/* Its text, without the "m2: " with which the problems of a member begin. */
const char *condition_reason(const struct alert *alert);
/* The member on whose host the remedy must be typed; "" if any host will do, or if the remedy names one. */
const char *condition_host(const struct alert *alert);
json_t *alert_json(const struct alert *alert);
json_t *conditions_json(const struct conditions *found);
