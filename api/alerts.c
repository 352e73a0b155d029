/* An alert has three lives: that of its condition, which every member sees for itself; that in the mind of whoever gets
 * the messages, once for each way that leads there; and what other members know of the second one. A message is due
 * while the first two differ. */
#include "api/alerts.h"

#include <string.h>

#define GAP_MS     3000  /* a condition that is gone for less, such as a late answer among good ones, lasts on */
#define SETTLED_MS 10000 /* a new teller has heard within this time what the others know of the messages before */

/* ---- who tells ---- */

/* The coordinator. Without one, each part of the cluster has one member that tells: the first that is heard there. */
static uint32_t find_teller(const struct view *view) {
    const Member *leader = view->leader[0] != '\0' ? topology_member_named(view->topology, view->leader) : NULL;
    if (view->fresh && leader != NULL)
        return leader->id;
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        const Member *member = &view->topology->members[i];
        if (!member->observer && view_observation(view, member->id) != NULL)
            return member->id;
    }
    return 0;
}

static bool alerts_are_ours(const struct alerts *alerts, const struct view *view) {
    return view->self != 0 && alerts->teller == view->self;
}

/* ---- what others know ---- */

#define KEY_SHIFT 4 /* below it: two bits for each way */

static uint32_t key_of(const struct alert *alert) {
    uint32_t hash = 2166136261; /* FNV-1a */
    for (const char *at = alert->kind; *at != '\0'; at++)
        hash = (hash ^ (uint8_t)*at) * 16777619;
    hash = (hash ^ '/') * 16777619;
    for (const char *at = alert->member; *at != '\0'; at++)
        hash = (hash ^ (uint8_t)*at) * 16777619;
    return (hash ^ hash >> 28) << KEY_SHIFT;
}

unsigned alerts_told(const struct alerts *alerts, uint32_t ret_told[static ALERT_TOLD_MAX]) {
    unsigned count = 0;
    for (unsigned i = 0; i < alerts->tracked_count && count < ALERT_TOLD_MAX; i++) {
        const struct tracked_alert *tracked = &alerts->tracked[i];
        uint32_t told = tracked->told[ALERT_BY_COMMAND].as | (uint32_t)tracked->told[ALERT_BY_WEBHOOK].as << 2;
        if (told != 0)
            ret_told[count++] = key_of(&tracked->alert) | told;
    }
    return count;
}

/* The four bits that a member's observation has for this alert; 0 = it has not been told. */
static uint32_t told_by(const struct view *view, uint32_t member, uint32_t key) {
    const Observation *seen = view_observation(view, member);
    for (unsigned i = 0; seen != NULL && i < seen->alerts_told_count; i++)
        if ((seen->alerts_told[i] ^ key) >> KEY_SHIFT == 0)
            return seen->alerts_told[i] & ((1u << KEY_SHIFT) - 1);
    return 0;
}

static uint32_t told_by_anyone(const struct view *view, uint32_t key) {
    uint32_t told = 0;
    for (unsigned i = 0; i < view->topology->members_count && told == 0; i++)
        if (view->topology->members[i].id != view->self)
            told = told_by(view, view->topology->members[i].id, key);
    return told;
}

static void believe(struct tracked_alert *tracked, uint32_t told) {
    for (unsigned way = 0; way < ALERT_WAYS; way++) {
        enum severity as = told >> 2 * way & 3;
        if (tracked->told[way].sending)
            continue;
        tracked->told[way].as = as;
        tracked->told[way].owed = as == SEVERITY_OK && tracked->started && !tracked->over;
    }
}

static bool is_known(const struct tracked_alert *tracked) {
    return tracked->told[ALERT_BY_COMMAND].as != SEVERITY_OK || tracked->told[ALERT_BY_WEBHOOK].as != SEVERITY_OK;
}

/* A new teller asks all others. Whoever does not tell believes the teller, once that has had time to ask. */
static void learn(struct alerts *alerts, struct tracked_alert *tracked, const struct view *view, uint64_t now_ms) {
    uint32_t key = key_of(&tracked->alert);
    bool is_settled = now_ms >= alerts->teller_since_ms + SETTLED_MS;
    if (alerts_are_ours(alerts, view)) {
        uint32_t told = is_known(tracked) || is_settled ? 0 : told_by_anyone(view, key);
        if (told != 0)
            believe(tracked, told);
        return;
    }
    uint32_t told = told_by(view, alerts->teller, key);
    if (told != 0)
        tracked->ours = false;
    if (told != 0 || (is_settled && !tracked->ours))
        believe(tracked, told);
}

/* ---- the conditions ---- */

static struct tracked_alert *find_tracked(struct alerts *alerts, const struct alert *alert) {
    for (unsigned i = 0; i < alerts->tracked_count; i++) {
        struct tracked_alert *tracked = &alerts->tracked[i];
        if (strcmp(tracked->alert.kind, alert->kind) == 0 && strcmp(tracked->alert.member, alert->member) == 0)
            return tracked;
    }
    return NULL;
}

static struct tracked_alert *place_of(struct alerts *alerts, const struct alert *alert, uint64_t now_ms) {
    struct tracked_alert *tracked = find_tracked(alerts, alert);
    if (tracked != NULL || alerts->tracked_count == ALERTS_MAX)
        return tracked;
    tracked = &alerts->tracked[alerts->tracked_count++];
    *tracked = (struct tracked_alert){.since_ms = now_ms};
    return tracked;
}

static void follow(struct alerts *alerts, const struct alert *alert, uint64_t now_ms) {
    struct tracked_alert *tracked = place_of(alerts, alert, now_ms);
    if (tracked == NULL)
        return;
    bool is_back = tracked->over;
    tracked->alert = *alert;
    tracked->seen_ms = now_ms;
    tracked->over = false;
    if (!is_back && (tracked->started || now_ms - tracked->since_ms < condition_delay_ms(alert)))
        return;
    tracked->started = true;
    for (unsigned way = 0; way < ALERT_WAYS; way++)
        tracked->told[way].owed = tracked->told[way].as == SEVERITY_OK;
}

static bool is_told_to_the_end(const struct alerts *alerts, const struct tracked_alert *tracked) {
    for (unsigned way = 0; way < ALERT_WAYS; way++) {
        const struct alert_told *told = &tracked->told[way];
        if (alerts->has_way[way] && (told->as != SEVERITY_OK || told->owed || told->sending))
            return false;
    }
    return true;
}

static void forget_those_that_are_over(struct alerts *alerts, uint64_t now_ms) {
    unsigned kept = 0;
    for (unsigned i = 0; i < alerts->tracked_count; i++) {
        struct tracked_alert *tracked = &alerts->tracked[i];
        tracked->over = tracked->started && now_ms - tracked->seen_ms >= ALERT_END_MS;
        bool is_gone = tracked->started ? tracked->over && is_told_to_the_end(alerts, tracked)
                                        : now_ms - tracked->seen_ms > GAP_MS;
        if (!is_gone)
            alerts->tracked[kept++] = *tracked;
    }
    alerts->tracked_count = kept;
}

void alerts_look(struct alerts *alerts, const struct view *view, const struct config *config, uint64_t now_ms) {
    uint32_t teller = find_teller(view);
    const Observation *seen = view_observation(view, teller);
    uint32_t start = seen != NULL ? seen->start_count : alerts->teller_start; /* a restarted one knows nothing */
    if (teller != alerts->teller || start != alerts->teller_start)
        alerts->teller_since_ms = now_ms;
    alerts->teller_start = start;
    alerts->teller = teller;
    alerts->is_alone = !view->fresh;
    const struct conditions *found = conditions_find(view, config);
    for (unsigned i = 0; i < found->count; i++)
        if (!found->list[i].is_quiet && !view->side.is_independent)
            follow(alerts, &found->list[i], now_ms);
    for (unsigned i = 0; i < alerts->tracked_count; i++)
        learn(alerts, &alerts->tracked[i], view, now_ms);
    forget_those_that_are_over(alerts, now_ms);
}

bool alerts_inherit(struct alerts *alerts, const struct view *view, const struct alert *alert, bool may_end) {
    const struct tracked_alert *tracked = find_tracked(alerts, alert);
    if (tracked != NULL)
        return tracked->told[ALERT_BY_WEBHOOK].as != SEVERITY_OK;
    if (!may_end || told_by_anyone(view, key_of(alert)) != 0 || alerts->tracked_count == ALERTS_MAX)
        return false;
    alerts->tracked[alerts->tracked_count++] = (struct tracked_alert){
        .alert = *alert, .started = true, .over = true, .ours = true, .told[ALERT_BY_WEBHOOK].as = alert->severity};
    return true;
}

/* ---- messages ---- */

static bool is_ours_to_tell(const struct alerts *alerts, const struct view *view, const struct tracked_alert *tracked) {
    return tracked->started && (alerts_are_ours(alerts, view) || (tracked->ours && tracked->over));
}

/* If messages have a limit, the end of an alert waits until its start has arrived. */
static struct alert_news news_of(const struct alerts *alerts, const struct tracked_alert *tracked, enum alert_way way) {
    const struct alert_told *told = &tracked->told[way];
    bool is_worse = !tracked->over && tracked->alert.severity > told->as;
    bool can_end = told->owed ? alerts->most_news[way] == 0 : told->as != SEVERITY_OK;
    return (struct alert_news){
        .alert = &tracked->alert, .started = told->owed || is_worse, .ended = tracked->over && can_end};
}

static bool is_news(const struct alert_news *news) { return news->started || news->ended; }

static bool has_room(const struct alerts *alerts, enum alert_way way, unsigned count) {
    return alerts->most_news[way] == 0 || count < alerts->most_news[way];
}

bool alerts_have_news(const struct alerts *alerts, const struct view *view, enum alert_way way) {
    for (unsigned i = 0; i < alerts->tracked_count; i++) {
        struct alert_news news = news_of(alerts, &alerts->tracked[i], way);
        if (is_ours_to_tell(alerts, view, &alerts->tracked[i]) && is_news(&news))
            return true;
    }
    return false;
}

bool alerts_are_due(const struct alerts *alerts, const struct view *view, enum alert_way way) {
    for (unsigned i = 0, count = 0; i < alerts->tracked_count && has_room(alerts, way, count); i++) {
        const struct tracked_alert *tracked = &alerts->tracked[i];
        const struct alert_told *told = &tracked->told[way];
        struct alert_news news = news_of(alerts, tracked, way);
        if (!is_ours_to_tell(alerts, view, tracked) || !is_news(&news))
            continue;
        if (!told->sending || told->is_over != news.ended || told->sending_as < tracked->alert.severity)
            return true;
        count++;
    }
    return false;
}

unsigned alerts_take_news(struct alerts *alerts, const struct view *view, enum alert_way way,
                          struct alert_news ret_news[static ALERTS_MAX]) {
    unsigned count = 0;
    for (unsigned i = 0; i < alerts->tracked_count; i++) {
        struct tracked_alert *tracked = &alerts->tracked[i];
        struct alert_told *told = &tracked->told[way];
        struct alert_news news = news_of(alerts, tracked, way);
        told->sending = is_ours_to_tell(alerts, view, tracked) && is_news(&news) && has_room(alerts, way, count);
        if (!told->sending)
            continue;
        told->is_over = news.ended;
        told->sending_as = tracked->alert.severity;
        ret_news[count++] = news;
    }
    return count;
}

void alerts_delivered(struct alerts *alerts, enum alert_way way, bool arrived) {
    for (unsigned i = 0; i < alerts->tracked_count; i++) {
        struct alert_told *told = &alerts->tracked[i].told[way];
        if (told->sending && arrived) {
            told->as = told->is_over ? SEVERITY_OK : told->sending_as;
            told->owed = false;
            alerts->tracked[i].ours = alerts->is_alone;
        }
        told->sending = false;
    }
}

void alerts_repeat(struct alerts *alerts, enum alert_way way) {
    for (unsigned i = 0; i < alerts->tracked_count; i++)
        alerts->tracked[i].told[way].owed |= alerts->tracked[i].started && !alerts->tracked[i].over;
}

json_t *alerts_active_json(const struct alerts *alerts) {
    json_t *list = json_array();
    for (unsigned i = 0; i < alerts->tracked_count; i++)
        if (alerts->tracked[i].started && !alerts->tracked[i].over)
            json_array_append_new(list, alert_json(&alerts->tracked[i].alert));
    return list;
}
