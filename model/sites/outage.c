/* Forecasts the loss of a zone or site: see model/sites/outage.h. */
#include "model/sites/outage.h"

#include "base/str.h"
#include "model/forecast.h"
#include "model/jobs.h"
#include "model/sites.h"
#include "model/successor.h"

/* ---- places ---- */

const char *place_kind_name(enum place_kind kind) { return kind == PLACE_ZONE ? "zone" : "site"; }

const char *place_name(struct place place) {
    return place.kind == PLACE_ZONE ? place.first->zone : site_name(place.first->site);
}

bool place_has(struct place place, const Member *member) {
    return members_share_site(place.first, member) &&
           (place.kind == PLACE_SITE || strcmp(place.first->zone, member->zone) == 0);
}

/* A zone with all members of its site says nothing that the site does not. */
static bool is_listed(const Topology *topology, struct place place) {
    bool has_outsider = false;
    if (place.kind == PLACE_ZONE && (place.first->zone[0] == '\0' || member_is_remote(topology, place.first)))
        return false;
    EACH_MEMBER(other, topology) {
        if (!member_is_full(other))
            continue;
        if (other < place.first && place_has(place, other))
            return false;
        has_outsider |= !place_has(place, other) && (place.kind == PLACE_SITE || !member_is_remote(topology, other));
    }
    return has_outsider;
}

unsigned places_list(const Topology *topology, struct place ret_places[static PLACES_MAX]) {
    unsigned count = 0;
    for (enum place_kind kind = PLACE_ZONE; kind <= PLACE_SITE; kind++)
        for (unsigned i = 0; i < topology->members_count && count < PLACES_MAX; i++) {
            struct place place = {kind, &topology->members[i]};
            if (member_is_full(place.first) && is_listed(topology, place))
                ret_places[count++] = place;
        }
    return count;
}

/* ---- the forecast ---- */

/* The primary stays in the view, because the lag of the others is measured from its position. */
static void lose_standbys(struct view *view, struct place place) {
    EACH_MEMBER(member, view->topology)
        if (place_has(place, member) && member != view_primary(view))
            view->members[member_place(member->id)].heard = false;
}

static bool keeps_majority(const struct view *after, struct place place) {
    const Topology *topology = after->topology;
    unsigned votes = 0;
    EACH_MEMBER(member, topology)
        votes += topology_votes(topology, member) && !place_has(place, member) &&
                 view_observation(after, member->id) != NULL;
    return votes > topology_voters(topology) / 2;
}

static bool meets_rule(const struct view *after) {
    const Rule *rule = rule_newest(after->topology);
    unsigned confirming = 0;
    EACH_MEMBER(member, after->topology)
        confirming += view_is_sync(after, member);
    return rule == NULL || confirming >= rule->needed;
}

static bool is_strict(const struct view *view) { return view->topology->settings.durability == DURABILITY_STRICT; }

/* A member in maintenance joins no rule. It stays in one only as the last standby of `strict`. */
static bool would_confirm(const struct view *after, const Member *member, const Member *next) {
    if (member == next || !member_is_full(member) || !members_share_site(member, next) || member->leaves ||
        !view_is_streaming(after, member))
        return false;
    return topology_maintained(after->topology, member->id) == NULL ||
           (is_strict(after) && next == view_primary(after) && view_is_sync(after, member));
}

static enum outage_commits forecast_commits(const struct view *after, const Member *next) {
    const Topology *topology = after->topology;
    for (unsigned i = 0; i < topology->members_count && topology->settings.durability != DURABILITY_ASYNC; i++)
        if (would_confirm(after, &topology->members[i], next))
            return COMMITS_CONFIRMED;
    return is_strict(after) ? COMMITS_BLOCKED : COMMITS_UNCONFIRMED;
}

/* An unknown lag counts as the greatest. */
static bool is_better_survivor(const struct view *after, const Member *member, const Member *best) {
    bool is_remote = member_is_remote(after->topology, member);
    uint64_t lag = (uint64_t)view_lag_bytes(after, member), best_lag = (uint64_t)view_lag_bytes(after, best);
    if (is_remote != member_is_remote(after->topology, best))
        return !is_remote;
    return lag != best_lag ? lag < best_lag : member->priority > best->priority;
}

/* The member that an operator would choose, whatever its priority. */
static const Member *find_survivor(const struct view *after) {
    const Member *best = NULL;
    EACH_MEMBER(member, after->topology) {
        const Observation *seen = view_observation(after, member->id);
        if (member == view_primary(after) || !member_is_full(member) || seen == NULL ||
            seen->server != SERVER_STANDBY || seen->data != DATA_COMPLETE || successor_hindrance(seen) != NULL)
            continue;
        if (best == NULL || is_better_survivor(after, member, best))
            best = member;
    }
    return best;
}

/* With `async`, the loss of a failover after a pause is unknown, so an operator has to accept it. */
static void forecast_successor(const struct view *after, struct outage *outage) {
    struct forecast forecast;
    bool has_majority = keeps_majority(after, outage->place), is_paused = topology_is_paused(after->topology);
    (void)forecast_failover(after, &forecast);
    bool is_automatic = forecast.by != NULL && !(is_paused && after->topology->settings.durability == DURABILITY_ASYNC);
    outage->next = forecast.by != NULL ? forecast.by : find_survivor(after);
    outage->result = outage->next == NULL ? OUTAGE_NO_SURVIVOR
                     : !has_majority      ? OUTAGE_RECOVER
                     : is_automatic       ? OUTAGE_MANUAL_FAILOVER
                                          : OUTAGE_FAILOVER;
    outage->needs_resume = is_paused && has_majority && outage->next != NULL;
    outage->keeps_commits = forecast_keeps_commits(after);
}

bool outage_forecast(const struct view *view, struct place place, struct outage *ret_outage) {
    const Member *primary = view_open_primary(view);
    if (primary == NULL || view->topology->intent.kind == INTENT_RELEASE)
        return false;
    struct view after = *view;
    struct outage outage = {.place = place, .next = primary, .keeps_commits = true, .commits = COMMITS_BLOCKED};
    lose_standbys(&after, place);
    if (place_has(place, primary)) {
        forecast_successor(&after, &outage);
    } else {
        outage.result = keeps_majority(&after, place) ? OUTAGE_PRIMARY_STAYS : OUTAGE_RECOVER;
        outage.changes_rule = !meets_rule(&after);
    }
    if (outage.next != NULL)
        outage.commits = forecast_commits(&after, outage.next);
    *ret_outage = outage;
    return true;
}

bool outage_is_bearable(const struct outage *outage) {
    return (outage->result == OUTAGE_PRIMARY_STAYS || outage->result == OUTAGE_MANUAL_FAILOVER) &&
           !outage->needs_resume && outage->commits != COMMITS_BLOCKED;
}

/* ---- in words ---- */

const char *outage_result_name(enum outage_result result) {
    static const char *const names[] = {"primary_stays", "takeover", "failover", "recover", "no_survivor"};
    return names[result];
}

const char *outage_commits_name(enum outage_commits commits) {
    static const char *const names[] = {"confirmed", "unconfirmed", "blocked"};
    return names[commits];
}

unsigned outage_commands(const struct outage *outage,
                         char ret_commands[static OUTAGE_COMMANDS_MAX][OUTAGE_COMMAND_SIZE]) {
    unsigned count = 0;
    if (outage->needs_resume)
        str_print(ret_commands[count++], OUTAGE_COMMAND_SIZE, "ttorch resume --primary-is-off");
    if (outage->result == OUTAGE_FAILOVER)
        str_print(ret_commands[count++], OUTAGE_COMMAND_SIZE, "ttorch failover --to %s", outage->next->name);
    else if (outage->result == OUTAGE_RECOVER)
        str_print(ret_commands[count++], OUTAGE_COMMAND_SIZE, "ttorch recover");
    return count;
}

#define SAY(...) str_append(text, OUTAGE_TEXT_SIZE, __VA_ARGS__)

static void say_commands(const struct outage *outage, char *text) {
    char commands[OUTAGE_COMMANDS_MAX][OUTAGE_COMMAND_SIZE];
    unsigned count = outage_commands(outage, commands);
    for (unsigned i = 0; i < count; i++)
        SAY("%s \"%s\"", i == 0 ? "run" : ", then", commands[i]);
    if (outage->result == OUTAGE_RECOVER)
        SAY(" on %s", outage->next->name);
}

static void say_lag(const struct view *view, const Member *member, char *text) {
    char size[SIZE_TEXT_MAX];
    int64_t bytes = view_lag_bytes(view, member), ms = view_lag_ms(view, member);
    if (bytes == LAG_UNKNOWN)
        SAY("; its lag is unknown, and commits can be lost");
    else if (bytes == 0)
        SAY("; it has caught up, but the latest commits can be lost");
    else if (ms == LAG_UNKNOWN)
        SAY("; it is %s behind", size_text((uint64_t)bytes, size));
    else
        SAY("; it is %s (%.1f s) behind", size_text((uint64_t)bytes, size), (double)ms / 1000);
}

static void say_operators_work(const struct view *view, const struct outage *outage, char *text) {
    bool stays = outage->next == view_primary(view);
    if (stays)
        SAY("writes stop%s; ", topology_is_paused(view->topology) ? " at the end of the pause, or sooner" : "");
    say_commands(outage, text);
    if (stays)
        SAY("; nothing is lost");
    else if (outage->keeps_commits)
        SAY("; the remaining members have every synchronous commit");
    else
        say_lag(view, outage->next, text);
}

static void say_failover(const struct outage *outage, char *text) {
    say_commands(outage, text);
    SAY("%s%s takes over, %s", outage->needs_resume ? "; then " : "", outage->next->name,
        outage->keeps_commits ? "no synchronous commit is lost" : "the latest commits can be lost");
}

static void say_commits(const struct view *view, const struct outage *outage, char *text) {
    if (outage->commits == COMMITS_BLOCKED) {
        SAY("; commits wait for another standby, because durability is strict");
        return;
    }
    if (outage->changes_rule && outage->result == OUTAGE_PRIMARY_STAYS)
        SAY("; commits wait for a moment");
    if (outage->commits == COMMITS_UNCONFIRMED && view->topology->settings.durability != DURABILITY_ASYNC)
        SAY("; no standby is left to confirm commits");
}

static void say_no_survivor(const struct view *view, struct place place, char *text) {
    const Topology *topology = view->topology;
    const Member *silent = NULL;
    EACH_MEMBER(member, topology)
        if (silent == NULL && member_is_full(member) && !member_is_invited(member) && !place_has(place, member) &&
            view_observation(view, member->id) == NULL)
            silent = member;
    if (silent != NULL)
        SAY("it is unknown whether a member can become primary, because %s does not answer", silent->name);
    else
        SAY("no remaining member can become primary");
}

void outage_text(const struct view *view, const struct outage *outage, char ret_text[static OUTAGE_TEXT_SIZE]) {
    char *text = ret_text;
    *text = '\0';
    SAY("If %s %s fails: ", place_kind_name(outage->place.kind), place_name(outage->place));
    if (outage->result == OUTAGE_NO_SURVIVOR) {
        say_no_survivor(view, outage->place, text);
        return;
    }
    if (outage->result == OUTAGE_PRIMARY_STAYS)
        SAY("%s stays the primary", outage->next->name);
    else if (outage->result == OUTAGE_MANUAL_FAILOVER)
        say_failover(outage, text);
    else
        say_operators_work(view, outage, text);
    if (!member_is_remote(view->topology, outage->place.first))
        say_commits(view, outage, text);
}
