/* When an alert is told: once when it starts, once when it ends, by one member. Every member follows all alerts and
 * what the teller has told of them, which is in its observation, so that another one can go on when the teller dies.
 * api/notify.c sends the messages. */
#pragma once
#include "api/conditions.h"
#include "base/period.h"

#define ALERT_END_MS   period_ms(PERIOD_ALERT_END)
#define ALERT_TOLD_MAX 32 /* alerts of which an observation says that they were told */

enum alert_way { ALERT_BY_COMMAND, ALERT_BY_WEBHOOK, ALERT_WAYS };

/* What the receiver at the end of one way knows of an alert. */
struct alert_told {
    enum severity as;      /* SEVERITY_OK: it thinks that there is no such alert */
    bool owed;             /* it was never told of this one, be it over or not */
    bool sending, is_over; /* a message is under way: with `sending_as`, and whether it says that the alert is over */
    enum severity sending_as;
};

struct tracked_alert {
    struct alert alert;
    uint64_t since_ms, seen_ms; /* by this member's clock: first and last time that the condition was there */
    bool started;               /* it has lasted long enough */
    bool over;                  /* and it has been over for long enough */
    bool ours;                  /* this member told of it while it was cut off: only it can tell the end */
    struct alert_told told[ALERT_WAYS];
};

struct alerts {
    struct tracked_alert tracked[ALERTS_MAX];
    unsigned tracked_count;
    bool has_way[ALERT_WAYS];       /* this member's settings name it */
    unsigned most_news[ALERT_WAYS]; /* that one message can have, each a start or an end; 0 = no limit */
    bool is_alone;                  /* it hears no majority */
    uint32_t teller;                /* id; 0 = none */
    uint32_t teller_start;          /* how often its daemon has started */
    uint64_t teller_since_ms;
};

/* Looks at the cluster; to be called every second. `now_ms` is of a clock that is never set. */
void alerts_look(struct alerts *alerts, const struct view *view, const struct config *config, uint64_t now_ms);

/* The webhook was told of this alert before this daemon started. With `may_end`, its end becomes due unless its
 * condition is there, or another member follows it. True: `alerts` has it now, and will tell its end. */
bool alerts_inherit(struct alerts *alerts, const struct view *view, const struct alert *alert, bool may_end);

/* Whether this member has anything to tell this way, be it under way or not. */
bool alerts_have_news(const struct alerts *alerts, const struct view *view, enum alert_way way);
/* Whether a message is due this way: there is something in it that is not under way already. */
bool alerts_are_due(const struct alerts *alerts, const struct view *view, enum alert_way way);
/* Takes what the message says, and counts it as under way. What does not fit is due when this has arrived. */
struct alert_news {
    const struct alert *alert;
    bool started, ended; /* both: it was short, and nothing could be sent meanwhile */
};
unsigned alerts_take_news(struct alerts *alerts, const struct view *view, enum alert_way way,
                          struct alert_news ret_news[static ALERTS_MAX]);
/* The message has arrived; or it never will, and its news are due again. */
void alerts_delivered(struct alerts *alerts, enum alert_way way, bool arrived);
/* This way now leads to another receiver, so the start of each open alert is due again. */
void alerts_repeat(struct alerts *alerts, enum alert_way way);

/* For this member's observation; returns how many there are. */
unsigned alerts_told(const struct alerts *alerts, uint32_t ret_told[static ALERT_TOLD_MAX]);
/* Those that have started and not ended. */
json_t *alerts_active_json(const struct alerts *alerts);
