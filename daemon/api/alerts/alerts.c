/* A message is due while the condition of an alert differs from what the receiver was told. */
#include "daemon/api/alerts/alerts.h"

#include <limits.h>

#include "base/period.h"
#include "base/str.h"
#include "daemon/api/alerts/sharing.h"
#include "model/jobs.h"
#include "model/pause.h"
#include "model/sites.h"
#include "model/window.h"

/* ---- related alerts ---- */

/* Makes one incident of related alerts. A lost host, for example, causes a failover, a silent member, a degraded
 * cluster, and some lag when it returns.
 *
 *   - Alerts are related if they have one cause (daemon/api/causes/causes.h), or the same subject at about the same
 * time.
 *   - Related alerts that are due soon start together, in one message.
 *   - A later one sends no message, unless it is more severe, a failover or an outage.
 *   - Their ends wait for each other, for a limited time. */

static const struct tracked_alert *end_of(const struct alerts *alerts) {
    return alerts->tracked + alerts->tracked_count;
}

static bool has_same_subject(const struct alert *a, const struct alert *b) {
    bool has_same_member = strcmp(a->member, b->member) == 0;
    if (a->role == ROLE_PROBLEM && b->role == ROLE_PROBLEM)
        return strcmp(a->kind, b->kind) == 0;
    if (a->role == ROLE_PROBLEM || b->role == ROLE_PROBLEM)
        return has_same_member && strcmp(a->remedy, b->remedy) == 0;
    return has_same_member || a->member[0] == '\0' || b->member[0] == '\0';
}

static bool share_cause(const struct alert *a, const struct alert *b) {
    if (alert_is_consequence(a) && alert_is_consequence(b))
        return strcmp(a->root_kind, b->root_kind) == 0 && strcmp(a->root_member, b->root_member) == 0;
    return alert_results_from(a, b) || alert_results_from(b, a);
}

/* Whether both have one cause, `other` began at about the same time as `first`, or is an effect that began when `first`
 * ended. */
static bool belongs_to(const struct tracked_alert *other, const struct tracked_alert *first, uint64_t now_ms) {
    uint64_t window_ms = period_ms(PERIOD_ALERT_HEALING);
    bool began_with = other->since_ms <= first->since_ms + window_ms && first->since_ms <= other->since_ms + window_ms;
    bool began_after =
        other->alert.role == ROLE_EFFECT && first->seen_ms != now_ms && other->since_ms >= first->seen_ms;
    bool is_recent = now_ms < first->seen_ms + period_ms(PERIOD_ALERT_REBOOT);
    bool coincides = (began_with || began_after) && has_same_subject(&other->alert, &first->alert);
    return other != first && is_recent && (coincides || share_cause(&other->alert, &first->alert));
}

/* Most effects end by themselves within their delay, so they keep it. */
static bool can_start_early(const struct tracked_alert *tracked, uint64_t now_ms) {
    bool is_soon = tracked->due_ms <= now_ms + period_ms(PERIOD_ALERT_FAILOVER);
    return tracked->seen_ms == now_ms && is_soon;
}

/* Starts the alerts that are due, and those that go with them. */
static void grouping_start(struct alerts *alerts, uint64_t now_ms) {
    for (struct tracked_alert *each = alerts->tracked; each < end_of(alerts); each++)
        each->waited_ms = each->started ? each->waited_ms : now_ms;
    for (struct tracked_alert *first = alerts->tracked; first < end_of(alerts); first++) {
        if (first->started || first->seen_ms != now_ms || now_ms < first->due_ms)
            continue;
        first->started = true;
        for (struct tracked_alert *other = alerts->tracked; other < end_of(alerts); other++)
            other->started |= (can_start_early(other, now_ms) && belongs_to(other, first, now_ms)) ||
                              (other->seen_ms == now_ms && alert_results_from(&first->alert, &other->alert));
    }
}

static bool can_stand_for(const struct alert *first, const struct alert *other) {
    if (alert_results_from(first, other))
        return false;
    if (alert_results_from(other, first))
        return other->role != ROLE_OUTAGE || first->role == ROLE_OUTAGE;
    if (other->role == ROLE_PROBLEM)
        return first->role == ROLE_PROBLEM;
    if (other->role == ROLE_SILENCE)
        return first->role == ROLE_FAILOVER && strcmp(first->member, other->member) == 0;
    return other->role == ROLE_EFFECT;
}

/* A critical cause has just woken somebody, so the outage that follows from it is no news. But one silent member causes
 * none: an outage that begins after that message means that a second one is lost. */
static bool announces(const struct tracked_alert *first, const struct tracked_alert *other) {
    return alert_results_from(&other->alert, &first->alert) &&
           (first->alert.role != ROLE_SILENCE || other->since_ms <= first->waited_ms) &&
           other->since_ms <= first->since_ms + period_ms(PERIOD_ALERT_HEALING);
}

/* Some consequences are counted over a minute, or measured seldom, and so outlive their cause. */
static bool is_aftermath(const struct tracked_alert *tracked, uint64_t now_ms) {
    return tracked->explained_ms != 0 && !alert_is_consequence(&tracked->alert) &&
           tracked->alert.role == ROLE_PROBLEM &&
           now_ms < tracked->explained_ms + period_ms(PERIOD_REHEARSAL) + period_ms(PERIOD_ALERT_END);
}

/* A pager's event has only one alert. So there, an alert also stands for those that start with it. */
/* Whether the message of another alert stands for `tracked`. */
static bool grouping_is_covered(const struct alerts *alerts, const struct tracked_alert *tracked, enum alert_way way,
                                uint64_t now_ms) {
    for (const struct tracked_alert *first = alerts->tracked; first < end_of(alerts); first++) {
        const struct alert_told *told = &first->told[way];
        bool goes_first = alerts->most_news[way] == 1 && first->started && !first->over && !told->is_covered &&
                          (first < tracked || !can_stand_for(&tracked->alert, &first->alert));
        if ((goes_first ? first->alert.severity : told->as) >= tracked->alert.severity &&
            (can_stand_for(&first->alert, &tracked->alert) || announces(first, tracked)) &&
            belongs_to(tracked, first, now_ms))
            return true;
    }
    return is_aftermath(tracked, now_ms);
}

/* Puts each consequence in a message below its cause, if that is in the message too. */
static void grouping_arrange(struct alerts *alerts, struct alert_news *news, unsigned count) {
    struct alert_news given[ALERTS_MAX];
    memcpy(given, news, count * sizeof *news);
    for (struct tracked_alert *each = alerts->tracked; each < end_of(alerts); each++) {
        each->alert.is_below_cause = false;
        for (unsigned i = 0; i < count; i++)
            each->alert.is_below_cause |= !given[i].ended && !alert_is_consequence(given[i].alert) &&
                                          alert_results_from(&each->alert, given[i].alert);
    }
    for (unsigned i = 0; i < count; i++) {
        if (!given[i].alert->is_below_cause)
            *news++ = given[i];
        for (unsigned j = 0; j < count; j++)
            if (given[j].alert->is_below_cause && alert_results_from(given[j].alert, given[i].alert))
                *news++ = given[j];
    }
}

/* The end of an outage does not wait for a condition that lasts. */
static bool waits_for_other(const struct alerts *alerts, const struct tracked_alert *tracked, uint64_t now_ms) {
    for (const struct tracked_alert *other = alerts->tracked; other < end_of(alerts); other++) {
        bool is_ending = other->seen_ms != now_ms;
        if (!other->over && (tracked->alert.role != ROLE_OUTAGE || is_ending) && belongs_to(other, tracked, now_ms))
            return true;
    }
    return false;
}

/* Whether the end of `tracked` waits for another alert. */
static bool grouping_is_held(const struct alerts *alerts, const struct tracked_alert *tracked, uint64_t now_ms) {
    for (const struct tracked_alert *other = alerts->tracked; other < end_of(alerts); other++)
        if (tracked->alert.role != ROLE_OUTAGE && belongs_to(other, tracked, now_ms) &&
            waits_for_other(alerts, other, now_ms))
            return true;
    return waits_for_other(alerts, tracked, now_ms);
}

/* ---- delays ---- */

/* Planned work and failovers cause conditions that end by themselves. Their alerts wait, so that they start only if
 * that work takes too long. */

static bool has_job(const Topology *topology, JobKind kind, uint32_t at_member) {
    for (const Job *job = topology->jobs; job < topology->jobs + topology->jobs_count; job++)
        if (job->kind == kind && (at_member == 0 || job->now == at_member))
            return true;
    return false;
}

static unsigned delay_problem(const struct view *view, const struct alert *row) {
    bool needs_restart = window_solves_problem(row->kind);
    /* A member finds these while another one restarts, and needs a further check to see that they are gone. */
    bool is_about_others = STR_IS_ONE_OF(row->kind, "unreachable", "standby_login", "subscription_at_risk");
    if (needs_restart && has_job(view->topology, JOB_RESTART, 0))
        return UINT_MAX; /* also if the restart is planned for tonight */
    if (needs_restart && row->severity == SEVERITY_WARNING && window_covers_restarts(view))
        return UINT_MAX;
    if (is_about_others && window_find_job(view->topology) != NULL)
        return WINDOW_TURN_MAX_MS;
    if (needs_restart && row->severity == SEVERITY_WARNING)
        return period_ms(PERIOD_ALERT_MAINTENANCE); /* the operator chooses the time */
    return needs_restart || is_about_others ? period_ms(PERIOD_ALERT_HEALING) : row->delay_ms;
}

static bool awaits_primary(const struct view *view) {
    return view->fresh && !view->topology->open && (view->failover == NULL || !view->failover->is_stuck);
}

static bool is_stopped_in_pause(const struct view *view, uint32_t member) {
    const Observation *seen = member != 0 ? view_observation(view, member) : NULL;
    return pause_order(&view->topology->pause, member) != NULL || (seen != NULL && seen->stopped_by_order);
}

/* Returns how long this member may be away because of planned work; 0 = there is none. */
static unsigned allow_absence_ms(const struct view *view, const Member *member) {
    const Topology *topology = view->topology;
    if (topology_maintained(topology, member->id) != NULL || is_stopped_in_pause(view, member->id))
        return period_ms(PERIOD_ALERT_MAINTENANCE);
    if (topology_is_paused(topology) && member->id == topology->primary.member)
        return 0; /* no member takes over while it reboots */
    const Job *window = window_find_job(topology);
    if (window != NULL && window->now == member->id && member->id != topology->primary.member)
        return WINDOW_TURN_MAX_MS + period_ms(PERIOD_ALERT_REBOOT); /* the job fails first, and starts the alert */
    bool is_in_job = has_job(topology, JOB_RESTART, member->id) || has_job(topology, JOB_RECLONE, member->id);
    bool returns =
        view_last_observation(view, member)->leaving || (is_in_job && view_observation(view, member->id) != NULL);
    return returns ? period_ms(PERIOD_ALERT_REBOOT) : 0;
}

static unsigned allow_site_absence_ms(const struct view *view, const Member *site) {
    unsigned least_ms = UINT_MAX;
    EACH_MEMBER(member, view->topology)
        if (members_share_site(member, site) && allow_absence_ms(view, member) < least_ms)
            least_ms = allow_absence_ms(view, member);
    return least_ms;
}

/* Returns how long this condition must last in the present situation. */
static unsigned delays_choose_ms(const struct view *view, const struct alert *row) {
    const Topology *topology = view->topology;
    const Member *member = topology_member_named(topology, row->cause[0] != '\0' ? row->cause : row->member);
    if (row->role == ROLE_PROBLEM)
        return delay_problem(view, row);
    if (view->fresh && topology->restoring != 0 && row->role != ROLE_SILENCE)
        return period_ms(PERIOD_ALERT_REBOOT);
    if ((view->fresh || view->lease_ended) && row->role != ROLE_SILENCE &&
        is_stopped_in_pause(view, topology->primary.member))
        return period_ms(PERIOD_ALERT_MAINTENANCE);
    if (row->role == ROLE_OUTAGE)
        return awaits_primary(view) ? period_ms(PERIOD_ALERT_FAILOVER) : row->delay_ms;
    if (member == NULL)
        return row->delay_ms;
    bool is_of_site = row->role == ROLE_SILENCE && row->member[0] == '\0';
    unsigned allowed_ms = is_of_site ? allow_site_absence_ms(view, member) : allow_absence_ms(view, member);
    if (allowed_ms != 0)
        return allowed_ms;
    if (view_observation(view, member->id) != NULL)
        return row->delay_ms;
    /* The message about a silent member also has its effects, and the failover. */
    bool fails_over = awaits_primary(view) || member->id == topology->primary.member;
    return period_ms(fails_over ? PERIOD_ALERT_FAILOVER : PERIOD_ALERT_START);
}

/* ---- the conditions ---- */

static struct tracked_alert *find_tracked(struct alerts *alerts, const struct alert *alert) {
    EACH_ITEM(struct tracked_alert, tracked, alerts->tracked, alerts->tracked_count)
        if (strcmp(tracked->alert.kind, alert->kind) == 0 && strcmp(tracked->alert.member, alert->member) == 0 &&
            tracked->alert.epoch == alert->epoch)
            return tracked;
    return NULL;
}

static struct tracked_alert *place_of(struct alerts *alerts, const struct alert *alert, uint64_t now_ms) {
    struct tracked_alert *tracked = find_tracked(alerts, alert);
    if (tracked != NULL || alerts->tracked_count == ALERTS_MAX)
        return tracked;
    tracked = &alerts->tracked[alerts->tracked_count++];
    *tracked = (struct tracked_alert){.since_ms = now_ms, .due_ms = now_ms};
    return tracked;
}

/* When planned work ends, its conditions get their usual delay from then on. */
static void track(struct alerts *alerts, const struct alert *alert, unsigned delay_ms, uint64_t now_ms) {
    struct tracked_alert *tracked = alert->is_quiet ? find_tracked(alerts, alert) : place_of(alerts, alert, now_ms);
    if (tracked == NULL || (alert->is_quiet && !tracked->started))
        return;
    if (tracked->due_ms < tracked->since_ms + delay_ms)
        tracked->due_ms = tracked->since_ms + delay_ms;
    if (tracked->due_ms > now_ms + delay_ms)
        tracked->due_ms = now_ms + delay_ms;
    if (alert_is_consequence(alert))
        tracked->explained_ms = now_ms;
    tracked->alert = *alert;
    tracked->seen_ms = now_ms;
    tracked->over = false;
}

/* The primary reports these problems of the data. A change of primary does not solve them, so they name no member. */
static void track_condition(struct alerts *alerts, const struct view *view, struct alert row, uint64_t now_ms) {
    if (STR_IS_ONE_OF(row.kind, "prepared_transaction", "wraparound", "published_login")) {
        memcpy(row.cause, row.member, sizeof row.cause);
        row.member[0] = '\0';
    }
    track(alerts, &row, delays_choose_ms(view, &row), now_ms);
}

/* Failovers from before this daemon's start are not reported again. */
static void track_new_failovers(struct alerts *alerts, const struct view *view, uint64_t now_ms) {
    const History *history = view->history;
    for (const Failover *failover = history->failovers; failover < history->failovers + history->failovers_count;
         failover++) {
        if (failover->epoch <= alerts->failover_epoch)
            continue;
        alerts->failover_epoch = failover->epoch;
        struct alert alert = {.kind = "failover",
                              .severity = failover->has_every_commit ? SEVERITY_WARNING : SEVERITY_CRITICAL,
                              .role = ROLE_FAILOVER,
                              .epoch = failover->epoch};
        STR_SET(alert.member, "%s", failover->from);
        failover_describe(failover, alert.text);
        if (failover->lost_bytes > 0 || failover->loss_unknown) /* a pager must have the time to wake somebody */
            alert.hold_ms = period_ms(PERIOD_ALERT_MAINTENANCE);
        if (view->start_index != 0 && failover->index > view->start_index)
            track(alerts, &alert, period_ms(PERIOD_ALERT_START), now_ms);
    }
}

/* If the former primary is silent, its failover gets the severity and the remedy of that alert. In a series of crashes,
 * it is a consequence. */
static void complete_failover(struct alert *failover, const struct conditions *found) {
    failover->remedy[0] = '\0';
    for (const struct alert *row = found->list; row < found->list + found->count; row++) {
        if (strcmp(row->kind, CRASHES_KIND) == 0 && failover->severity < SEVERITY_CRITICAL)
            memcpy(failover->root_kind, row->kind, sizeof failover->root_kind);
        if (row->role != ROLE_SILENCE || strcmp(row->member, failover->member) != 0)
            continue;
        failover->severity = row->severity;
        memcpy(failover->remedy, row->remedy, sizeof failover->remedy);
    }
}

/* An alert is not solved while this member cannot see its subject. */
static bool is_out_of_sight(const struct view *view, const struct alert *alert) {
    const Topology *topology = view->topology;
    const Member *member = topology_member_named(topology, alert->member);
    if (!view->fresh)
        return true;
    if (member == NULL)
        return alert->member[0] == '\0' && (alert->role == ROLE_EFFECT || alert->role == ROLE_PROBLEM) &&
               !topology->open;
    if (topology_maintained(topology, member->id) != NULL)
        return false;
    return view_observation(view, member->id) == NULL;
}

/* All members keep a failover while no receiver has it and one is down, because the teller can change meanwhile. */
static bool awaits_delivery(const struct alerts *alerts, const struct tracked_alert *tracked, const struct view *view) {
    bool awaits = false;
    for (unsigned way = 0; way < ALERT_WAYS && tracked->alert.role == ROLE_FAILOVER; way++) {
        if (!alerts->has_way[way])
            continue;
        if (!tracked->told[way].owed)
            return false;
        awaits |= alerts->fails[way] || sharing_is_failing(view, alerts->teller, way);
    }
    return awaits;
}

/* Maintenance ends the alerts of a member, although their causes may last. */
static void note_maintenance(const struct view *view, struct alert *alert) {
    const Member *member = topology_member_named(view->topology, alert->member);
    if (member != NULL && alert->role != ROLE_FAILOVER && topology_maintained(view->topology, member->id) != NULL)
        STR_SET(alert->text, "%s is in maintenance, so ttorch does not watch it", member->name);
}

static void update_state(const struct alerts *alerts, struct tracked_alert *tracked, const struct view *view,
                         const struct conditions *found, uint64_t now_ms) {
    bool is_new_failover = tracked->alert.role == ROLE_FAILOVER && !tracked->started;
    if (is_new_failover)
        complete_failover(&tracked->alert, found);
    sharing_learn(alerts, tracked, view, now_ms);
    if (is_new_failover || awaits_delivery(alerts, tracked, view) ||
        (tracked->started && !tracked->over && is_out_of_sight(view, &tracked->alert)))
        tracked->seen_ms = now_ms;
    if (tracked->seen_ms != now_ms)
        note_maintenance(view, &tracked->alert);
    tracked->over |= tracked->started && now_ms - tracked->seen_ms >= ALERT_END_MS;
}

/* The teller keeps the start of a short alert until it can send it. The others keep it until its first try has ended.
 */
static void update_due_messages(const struct alerts *alerts, struct tracked_alert *tracked, const struct view *view,
                                uint64_t now_ms) {
    /* A member does not know the alert about its own absence, which stands for the effects of its return. */
    bool is_of_own_absence = tracked->alert.role == ROLE_EFFECT &&
                             now_ms < alerts->returned_ms + period_ms(PERIOD_ALERT_REBOOT) &&
                             sharing_knows_less(alerts, view);
    bool may_show_again = tracked->is_inherited && now_ms < alerts->returned_ms + period_ms(PERIOD_ALERT_HEALING);
    tracked->is_held = tracked->over && (may_show_again || now_ms < tracked->seen_ms + tracked->alert.hold_ms ||
                                         grouping_is_held(alerts, tracked, now_ms));
    bool is_stale =
        alerts->teller != view->self && now_ms > tracked->seen_ms + ALERT_END_MS + period_ms(PERIOD_ALERT_HEALING);
    for (unsigned way = 0; way < ALERT_WAYS && tracked->started; way++) {
        struct alert_told *told = &tracked->told[way];
        told->is_covered = told->as == SEVERITY_OK && !told->sending &&
                           (is_of_own_absence || grouping_is_covered(alerts, tracked, way, now_ms));
        if (told->is_covered || is_stale)
            told->owed = false;
        else if (told->as == SEVERITY_OK && tracked->seen_ms == now_ms && !tracked->over)
            told->owed = true;
    }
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
        bool is_gone = tracked->started ? tracked->over && is_told_to_the_end(alerts, tracked)
                                        : now_ms - tracked->seen_ms > ALERT_GAP_MS;
        if (!is_gone)
            alerts->tracked[kept++] = *tracked;
    }
    alerts->tracked_count = kept;
}

void alerts_look(struct alerts *alerts, const struct view *view, const struct conditions *found, uint64_t now_ms) {
    if (view->side.is_independent)
        return;
    alerts->teller = sharing_find_teller(view);
    track_new_failovers(alerts, view, now_ms);
    if (alerts->returned_ms == 0 || !view->fresh)
        alerts->returned_ms = now_ms;
    for (unsigned i = 0; i < found->count; i++)
        track_condition(alerts, view, found->list[i], now_ms);
    for (unsigned i = 0; i < alerts->tracked_count; i++)
        update_state(alerts, &alerts->tracked[i], view, found, now_ms);
    grouping_start(alerts, now_ms);
    for (unsigned i = 0; i < alerts->tracked_count; i++)
        update_due_messages(alerts, &alerts->tracked[i], view, now_ms);
    forget_those_that_are_over(alerts, now_ms);
}

void alerts_inherit(struct alerts *alerts, const struct alert *alert, const struct alert_told told[static ALERT_WAYS],
                    uint64_t now_ms) {
    struct tracked_alert *tracked = place_of(alerts, alert, now_ms);
    if (tracked == NULL)
        return;
    tracked->alert = *alert;
    tracked->seen_ms = now_ms - 1; /* this daemon has not seen the condition yet */
    tracked->started = tracked->is_inherited = true;
    memcpy(tracked->told, told, sizeof tracked->told);
}

/* ---- messages ---- */

static bool is_ours_to_tell(const struct alerts *alerts, const struct view *view, const struct tracked_alert *tracked,
                            enum alert_way way) {
    const struct alert_told *told = &tracked->told[way];
    uint32_t sender =
        tracked->over && told->as != SEVERITY_OK ? sharing_find_closer(alerts, view, told) : alerts->teller;
    return tracked->started && view->self != 0 && (sender == view->self || sharing_is_deputy(view, sender, way));
}

/* If messages have a limit, the end of an alert waits until its start has arrived. */
static struct alert_news news_of(const struct alerts *alerts, const struct tracked_alert *tracked, enum alert_way way) {
    const struct alert_told *told = &tracked->told[way];
    bool is_worse = !tracked->over && told->as != SEVERITY_OK && tracked->alert.severity > told->as;
    bool can_end = told->owed ? alerts->most_news[way] == 0 : told->as != SEVERITY_OK;
    return (struct alert_news){.alert = &tracked->alert,
                               .started = told->owed || is_worse,
                               .ended = tracked->over && !tracked->is_held && can_end,
                               .was = told->owed ? SEVERITY_OK : told->as};
}

static bool is_news(const struct alert_news *news) { return news->started || news->ended; }

static bool has_room(const struct alerts *alerts, enum alert_way way, unsigned count) {
    return alerts->most_news[way] == 0 || count < alerts->most_news[way];
}

bool alerts_have_news(const struct alerts *alerts, const struct view *view, enum alert_way way) {
    for (unsigned i = 0; i < alerts->tracked_count; i++) {
        struct alert_news news = news_of(alerts, &alerts->tracked[i], way);
        if (is_ours_to_tell(alerts, view, &alerts->tracked[i], way) && is_news(&news))
            return true;
    }
    return false;
}

bool alerts_are_due(const struct alerts *alerts, const struct view *view, enum alert_way way) {
    for (unsigned i = 0, count = 0; i < alerts->tracked_count && has_room(alerts, way, count); i++) {
        const struct tracked_alert *tracked = &alerts->tracked[i];
        const struct alert_told *told = &tracked->told[way];
        struct alert_news news = news_of(alerts, tracked, way);
        if (!is_ours_to_tell(alerts, view, tracked, way) || !is_news(&news))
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
    EACH_ITEM(struct tracked_alert, tracked, alerts->tracked, alerts->tracked_count) {
        struct alert_told *told = &tracked->told[way];
        struct alert_news news = news_of(alerts, tracked, way);
        told->sending = is_ours_to_tell(alerts, view, tracked, way) && is_news(&news) && has_room(alerts, way, count);
        if (!told->sending)
            continue;
        told->is_over = news.ended;
        told->sending_as = tracked->alert.severity;
        ret_news[count++] = news;
    }
    grouping_arrange(alerts, ret_news, count);
    return count;
}

void alerts_delivered(struct alerts *alerts, enum alert_way way, bool arrived) {
    for (unsigned i = 0; i < alerts->tracked_count; i++) {
        struct alert_told *told = &alerts->tracked[i].told[way];
        if (told->sending && arrived) {
            told->as = told->is_over ? SEVERITY_OK : told->sending_as;
            told->owed = false;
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
