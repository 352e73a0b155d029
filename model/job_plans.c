#include "model/job_plans.h"

#include <stdio.h>

#include "base/str.h"
#include "model/clone_fit.h"
#include "model/delay/delay.h"
#include "model/forecast.h"
#include "model/jobs.h"
#include "model/move.h"
#include "model/move_plan.h"
#include "model/operations/conflicts.h"
#include "model/slots.h"
#include "model/successor.h"
#include "model/upgrade/upgrade.h"

#define INDENT "     " /* below a numbered step */

struct planning {
    const struct view *view;
    const struct job_wish *wish;
    const Member *member, *source, *primary; /* each can be NULL */
    const Member *successor;                 /* that would take over from the primary now */
    struct job_plan *plan;
};

__attribute__((format(printf, 2, 3))) static void say(const struct planning *planning, const char *format, ...) {
    size_t length = strlen(planning->plan->text);
    STR_FORMAT_ARGUMENTS(planning->plan->text + length, PLAN_TEXT_MAX - length, format);
}

/* ---- what several plans say ---- */

static void say_long_work(const struct planning *planning, const Member *member, const char *indent) {
    const char *work = view_last_observation(planning->view, member)->long_work;
    if (*work != '\0')
        say(planning, "%sThis ends what runs on %s for more than a minute: %s\n", indent, member->name, work);
}

static void say_rewinds(const struct planning *planning) {
    const Topology *topology = planning->view->topology;
    EACH_MEMBER(member, topology) {
        const Observation *seen = view_observation(planning->view, member->id);
        if (seen != NULL && seen->making == MAKING_REWIND)
            say(planning, "%s is being rewound. If the primary stops now, it can need a whole new copy.\n",
                member->name);
    }
}

static void say_drain(const struct planning *planning, const char *indent) {
    uint32_t ms = planning->view->drain_ms;
    if (ms != 0)
        say(planning, "%sOpen transactions get up to %g s to finish before a server stops. Longer ones are aborted.\n",
            indent, ms / 1000.0);
}

static const char *slot_not_ready(const struct planning *planning, const Member *member) {
    uint32_t slots = view_slots_at_risk(planning->view, member);
    return slots != 0 ? slots_first_name(planning->view->history, slots) : NULL;
}

static void warn_of_direct_clients(const struct planning *planning, const char *indent) {
    const DirectClients *clients = planning->view->direct_clients;
    const char *primary = planning->primary->name;
    if (clients == NULL || *clients->text == '\0')
        return;
    say(planning, "%sWarning: %s has clients without a router: %s.\n", indent, primary, clients->text);
    say(planning, "%sIf they name only %s, they can no longer write afterwards. " DIRECT_CLIENTS_ADVICE "\n", indent,
        primary);
    if (planning->wish->kind == JOB_RESTART)
        say(planning, "%sOr keep the primary on %s: add --in-place to this command.\n", indent, primary);
}

/* What a change of primary does to clients, subscribers, an upgrade and unlogged tables. `next` can be NULL. */
static void say_left_behind(const struct planning *planning, const Member *next, bool waits, const char *indent) {
    const Observation *primary = view_last_observation(planning->view, planning->primary);
    const char *slot = next != NULL ? slot_not_ready(planning, next) : NULL;
    size_t first = strlen(planning->plan->text);
    warn_of_direct_clients(planning, indent);
    for (const Problem *problem = primary->problems; problem < primary->problems + primary->problems_count; problem++)
        if (strcmp(problem->kind, "slot_not_kept") == 0)
            say(planning, "%sWarning: %s. To prevent that: %s\n", indent, problem->text, problem->remedy);
    const Upgrade *upgrade = &planning->view->history->upgrade;
    if (upgrade_is_linked(upgrade))
        say(planning, "%sWarning: after a change of primary, the upgrade's copy for PostgreSQL %u begins again%s.\n",
            indent, upgrade_side_major(upgrade),
            upgrade->is_switched ? ", and \"ttorch upgrade back\" waits until it has all rows" : "");
    str_print(planning->plan->warnings, PLAN_TEXT_MAX, "%s", planning->plan->text + first);
    if (slot != NULL)
        say(planning, "%sThe slot %s is not ready on %s: %s.\n", indent, slot, next->name,
            waits ? "the switchover waits for it" : "its subscriber can miss rows");
    if (primary->unlogged[0] != '\0')
        say(planning, "%sUnlogged tables are empty on the new primary: %s\n", indent, primary->unlogged);
}

static bool is_standby(const struct view *view, const Member *member) {
    return !member->observer && !member->witness && member != view_primary(view);
}

/* `next` takes over from `member` first; NULL if `member` is a standby. */
static void describe_absence(const struct view *view, const Member *member, const Member *next, char *ret_text) {
    Durability durability = view->topology->settings.durability;
    bool is_last = next != NULL ? durability != DURABILITY_ASYNC : view_is_sync(view, member);
    EACH_MEMBER(other, view->topology)
        if (other != member && other != next && is_standby(view, other) && view_is_sync(view, other) &&
            topology_maintained(view->topology, other->id) == NULL)
            is_last = false;
    *ret_text = '\0';
    if (is_last)
        str_print(ret_text, LAST_STANDBY_TEXT_MAX, "Without %s no standby confirms commits: %s.", member->name,
                  durability == DURABILITY_STRICT ? "they wait, as durability is strict"
                                                  : "no member can take over from the primary");
}

void plan_last_standby(const struct view *view, const Member *member, char ret_text[static LAST_STANDBY_TEXT_MAX]) {
    describe_absence(view, member, NULL, ret_text);
}

/* ---- restart ---- */

/* Why nobody knows whether the member needs a restart; "" if that is known. */
static const char *find_doubt(const struct planning *planning, const Member *member) {
    const Observation *seen = view_observation(planning->view, member->id);
    if (seen == NULL && member_is_remote(planning->view->topology, member))
        return ", which is at another site, and is left out unless it answers by then";
    if (seen == NULL)
        return ", which does not answer now";
    return !planning->wish->pending || restart_is_checked(planning->view->topology, seen)
               ? ""
               : ", which has not checked its settings yet";
}

static bool is_restarted(const struct planning *planning, const Member *member, bool only_pending) {
    return !member->witness && member->postgres_port != 0 && (planning->member == NULL || planning->member == member) &&
           (!only_pending || planning->wish->will_wait[member_place(member->id)] ||
            *find_doubt(planning, member) != '\0' || view_last_observation(planning->view, member)->pending_restart);
}

static void warn_of_long_writer(const struct planning *planning) {
    uint32_t pid = view_last_observation(planning->view, planning->primary)->long_writer;
    if (pid == 0)
        return;
    size_t first = strlen(planning->plan->text);
    say(planning,
        "  Warning: process %u on %s has an open transaction. If it has more than 64 subtransactions, a restarted "
        "standby\n  admits no session and confirms no commit until it ends. Wait for its end, if you can.\n",
        pid, planning->primary->name);
    str_append(planning->plan->warnings, PLAN_TEXT_MAX, "%s", planning->plan->text + first);
}

/* A primary that lowers a limit restarts first, because PostgreSQL starts no standby with less than its primary had. */
static status plan_restart(const struct planning *planning, struct error *error) {
    const Member *primary = planning->primary, *next = planning->successor;
    bool has_primary = primary != NULL && is_restarted(planning, primary, planning->wish->pending);
    bool lowers =
        has_primary && (planning->wish->will_lower || view_last_observation(planning->view, primary)->restart_lowers);
    bool goes_first = lowers || (has_primary && planning->wish->in_place);
    unsigned steps = 0;
    (void)error;
    if (goes_first)
        say(planning,
            "  %u. restart %s without a switchover%s (writes pause for some seconds)\n" INDENT
            "Requests of clients that connect to %s directly fail meanwhile, as refused or as read-only.\n",
            ++steps, primary->name, lowers ? ", to lower these settings" : "", primary->name);
    EACH_MEMBER(member, planning->view->topology) {
        if (member == primary || !is_restarted(planning, member, planning->wish->pending && !goes_first))
            continue;
        say(planning, "  %u. restart %s%s\n", ++steps, member->name, find_doubt(planning, member));
        say_long_work(planning, member, INDENT);
    }
    planning->plan->restarts = steps + (has_primary && !goes_first);
    planning->plan->asks = true;
    /* The job waits for a member that may succeed, and does not restart the primary in place. */
    if (has_primary && !goes_first && another_may_succeed(planning->view->topology, primary->id)) {
        planning->plan->next = next;
        say(planning, "  %u. switch over to %s (writes pause for less than a second)\n", steps + 1,
            next != NULL ? next->name : "a standby, when one is ready");
        say_left_behind(planning, next, true, INDENT);
        say(planning, "  %u. restart %s%s\n", steps + 2, primary->name, find_doubt(planning, primary));
    } else if (has_primary && !goes_first)
        say(planning, "  %u. restart %s, for which no member can take over: writes stop until it is up again\n",
            steps + 1, primary->name);
    if (has_primary)
        say_long_work(planning, primary, INDENT);
    if (has_primary && planning->wish->pending && *find_doubt(planning, primary) != '\0')
        say(planning, "  If %s needs no restart, it stays the primary.\n", primary->name);
    if (steps > 0 && !goes_first && primary != NULL)
        warn_of_long_writer(planning);
    if (planning->plan->restarts > 0)
        say_drain(planning, "  ");
    return OK;
}

/* ---- switchover ---- */

static status check_switchover(const Topology *topology, const Member *member, struct error *error) {
    if (member != NULL && member->id == topology->primary.member)
        return error_set(error, "%s is already the primary", member->name);
    if (member != NULL && member->observer)
        return error_set(error, "%s is an observer, which cannot become primary", member->name);
    if (member != NULL && (!member_may_succeed(member) || member_awaits_reclone(topology, member)))
        return error_set(error, "%s may not be primary (%s)", member->name, member_exclusion(topology, member));
    return OK;
}

static status check_can_hand_over(const struct view *view, struct error *error) {
    const Intent *intent = &view->topology->intent;
    const Member *from = topology_member(view->topology, intent->from),
                 *to = topology_member(view->topology, intent->to);
    if (view->lease_ended)
        return error_set_hint(error, "Run \"ttorch status\" to see what the failover waits for.",
                              "the lease of %s has ended, so it cannot hand over", view->name);
    if (!view->fresh)
        return error_set_hint(error, "Start the members that are down, or run this command on another member.",
                              "%s has no contact with the majority", view->name);
    if (view_open_primary(view) == NULL)
        return error_set_hint(error, "Wait for it with \"ttorch status --wait\".",
                              "there is no primary that accepts writes yet");
    if (intent->kind == INTENT_SWITCHOVER && from != NULL)
        return error_set(error, "a switchover from %s to %s is already in progress", from->name,
                         to != NULL ? to->name : "the best standby");
    return OK;
}

#define CLOSED_PORT_HINT                                                                                             \
    "Open PostgreSQL's port on the primary. If that is impossible, stop ttorchd there, and run \"ttorch failover\" " \
    "on another member."

static status check_follows(const struct view *view, const Member *member, struct error *error) {
    const char *state = view_state(view, member);
    int64_t lag = view_lag_bytes(view, member);
    char size[SIZE_TEXT_MAX];
    bool is_port_closed = view->access.has_lasted && login_failed_at_port(view->access.failure);
    if (strcmp(state, "not streaming") == 0)
        return error_set_hint(error, is_port_closed ? CLOSED_PORT_HINT : "", "%s is not streaming", member->name);
    if (strcmp(state, "streaming") != 0 && lag != LAG_UNKNOWN)
        return error_set(error, "%s is %s, not streaming, and %s behind", member->name, state,
                         size_text((uint64_t)lag, size));
    if (strcmp(state, "streaming") != 0)
        return error_set(error, "%s is %s, not streaming", member->name, state);
    if (lag > SWITCHOVER_LAG_MAX)
        return error_set_hint(error, "Wait until it has caught up.", "%s is %s behind", member->name,
                              size_text((uint64_t)lag, size));
    if (successor_is_far_behind(view_last_observation(view, member), size))
        return error_set_hint(error, "To switch as soon as it has caught up, add \"--at +10s\".",
                              "%s still has to replay %s of WAL", member->name, size);
    return OK;
}

static const char *wished_site(const struct planning *planning) {
    return planning->wish->site != NULL ? planning->wish->site : "";
}

static const char *target_site(const struct planning *planning) {
    return *wished_site(planning) != '\0' ? wished_site(planning) : site_name(planning->view->topology->site);
}

static bool is_better_target(const struct view *view, const Member *a, const Member *b) {
    struct successor first = successor_of(a, view_last_observation(view, a));
    struct successor second = successor_of(b, view_last_observation(view, b));
    return successor_compare(&first, &second) < 0;
}

static void add_reason(struct error *reasons, const struct error *reason) {
    STR_ADD(reasons->text, "; %.120s", reason->text);
    if (reason->hint[0] != '\0')
        memcpy(reasons->hint, reason->hint, sizeof reasons->hint);
}

/* The usual successor may not stream, because it has just restarted for a slot. The members then choose
 * another standby, and prefer one on which the slots are ready. */
static status find_next(const struct planning *planning, const Member **ret_next, struct error *error) {
    const Member *next = NULL;
    const char *site = target_site(planning);
    struct error reasons = {"no standby can take over"}, reason;
    if (topology_has_sites(planning->view->topology))
        (void)error_set(&reasons, "no standby at the site %s can take over", site);
    EACH_MEMBER(member, planning->view->topology) {
        if (!is_standby(planning->view, member) || !member_is_at(member, site))
            continue;
        if (check_switchover(planning->view->topology, member, &reason) != OK ||
            check_follows(planning->view, member, &reason) != OK)
            add_reason(&reasons, &reason);
        else if (next != NULL && member_is_remote(planning->view->topology, member))
            next = is_better_target(planning->view, member, next) ? member : next;
        else if (next == NULL || member == planning->successor ||
                 (next != planning->successor && slot_not_ready(planning, member) == NULL))
            next = member;
    }
    *ret_next = next;
    return next != NULL ? OK : error_set_hint(error, reasons.hint, "%s", reasons.text);
}

static bool is_target_connecting(const struct planning *planning) {
    const Topology *topology = planning->view->topology;
    EACH_MEMBER(member, topology) {
        bool is_target =
            planning->member != NULL ? member == planning->member : member_is_at(member, target_site(planning));
        if (is_target && STR_IS_ONE_OF(view_state(planning->view, member), "starting", "not streaming", "catching up"))
            return view_open_primary(planning->view) != NULL && !topology_is_paused(topology);
    }
    return false;
}

static status plan_switchover(const struct planning *planning, struct error *error) {
    const Member *next = planning->member, *primary = planning->primary;
    char size[SIZE_TEXT_MAX];
    struct move_plan move = {.text = ""};
    status result = move_check(planning->view->topology, wished_site(planning), next, error);
    if (result == OK)
        result = check_can_hand_over(planning->view, error);
    if (result == OK)
        result = next != NULL ? check_follows(planning->view, next, error) : find_next(planning, &next, error);
    bool moves = result == OK && next != NULL && member_is_remote(planning->view->topology, next);
    if (moves)
        result = move_plan(planning->view, next, &move, error);
    planning->plan->target_connects = result != OK && is_target_connecting(planning);
    if (primary != NULL) /* a switchover for later needs these warnings, whatever forbids one now */
        say_left_behind(planning, next, false, "");
    say(planning, "%s", move.warnings);
    str_append(planning->plan->warnings, PLAN_TEXT_MAX, "%s", move.warnings);
    if (result != OK || primary == NULL || next == NULL)
        return result;
    int64_t lag = view_lag_bytes(planning->view, next);
    say(planning, "Switchover of %s: primary %s -> %s%s.\n", planning->view->topology->cluster_name, primary->name,
        planning->member != NULL || moves ? next->name : "the best standby",
        lag == LAG_UNKNOWN ? ""
        : lag == 0         ? ", which has received everything"
                           : ", which is a little behind");
    say(planning, "Writes pause briefly, and sessions on %s end%s. %s then rejoins as a standby.", primary->name,
        planning->view->keeps_sessions ? ", except those that a router keeps" : "", primary->name);
    if (lag > 0)
        say(planning, " %s lacks %s.", next->name, size_text((uint64_t)lag, size));
    say(planning, "\n%s", move.text);
    const Observation *seen = view_observation(planning->view, next->id);
    const Problem *drawback =
        seen != NULL ? successor_drawback(seen, view_observation(planning->view, primary->id)) : NULL;
    if (drawback != NULL)
        say(planning, "This needs --accept-problems, because of a problem on %s: %s.\n", next->name, drawback->text);
    say_drain(planning, "");
    say_long_work(planning, primary, "");
    say_rewinds(planning);
    planning->plan->next = next;
    planning->plan->asks = true;
    return OK;
}

/* ---- maintenance ---- */

static status check_maintenance(const Topology *topology, const Member *member, struct error *error) {
    if (topology_maintained(topology, member->id) == NULL)
        return OK;
    return error_set(error, "%s is already in maintenance; to end it, run \"ttorch maintenance %s --end\"",
                     member->name, member->name);
}

static status plan_maintenance(const struct planning *planning, struct error *error) {
    const Member *member = planning->member, *next = member == planning->primary ? planning->successor : NULL;
    bool is_needed = !forecast_keeps_majority(planning->view, member);
    char absence[LAST_STANDBY_TEXT_MAX];
    if (member == planning->primary && next == NULL)
        return error_set(error, "no standby can take over from the primary now: ttorch status says why");
    if (next != NULL) {
        say_left_behind(planning, next, true, "");
        say(planning, "%s is the primary, so %s takes over first: writes pause for less than a second.\n", member->name,
            next->name);
        say_drain(planning, "");
    }
    describe_absence(planning->view, member, next, absence);
    if (*absence != '\0')
        say(planning, "%s\n", absence);
    if (is_needed)
        say(planning,
            "Without %s and the members in maintenance, no majority of the voters is left: writes stop if you switch "
            "it off.\n",
            member->name);
    const Job *restore = topology_restore_job(planning->view->topology);
    bool restores = restore != NULL && restore->member == member->id;
    if (restores)
        say(planning, "A restore is in progress on %s. It fails if the maintenance lasts until its end.\n",
            member->name);
    say_long_work(planning, member, "");
    planning->plan->next = next;
    planning->plan->asks = next != NULL || *absence != '\0' || is_needed || restores;
    return OK;
}

/* ---- reclone ---- */

static status check_reclone(const Topology *topology, const Member *member, struct error *error) {
    if (member->id != topology->primary.member)
        return OK;
    return error_set(error, "%s is the primary; run \"ttorch switchover\" first", member->name);
}

static const Problem *find_mount_inside(const struct view *view, const Member *member) {
    const Observation *seen = view_last_observation(view, member);
    return problem_of_kind(seen->problems, seen->problems_count, "mount_inside");
}

static bool has_other_standby(const struct planning *planning) {
    const Topology *topology = planning->view->topology;
    EACH_MEMBER(member, topology)
        if (member != planning->member && member_is_full(member) && !member_is_remote(topology, member) &&
            view_is_streaming(planning->view, member))
            return true;
    return false;
}

static enum clone_fit find_fit(const struct planning *planning, struct error *error) {
    const Topology *topology = planning->view->topology;
    const Observation *seen = view_observation(planning->view, planning->member->id);
    if (seen == NULL || planning->primary == NULL)
        return FITS_BESIDE;
    bool is_last = topology->settings.durability == DURABILITY_STRICT && !has_other_standby(planning) &&
                   rules_name_data(topology, (DataId){planning->member->id, seen->data_id});
    return clone_find_fit(&seen->sizes, &view_last_observation(planning->view, planning->primary)->sizes,
                          is_last ? CLONE_OLD_IS_LAST : NULL, error);
}

bool plan_discards_first(const struct view *view, const Member *member) {
    struct error error;
    return find_fit(&(struct planning){.view = view, .member = member, .primary = view_primary(view)}, &error) ==
           FITS_INSTEAD;
}

static status check_readable(const struct planning *planning, struct error *error) {
    const Observation *seen = view_last_observation(planning->view, planning->primary);
    const Problem *problem = problem_of_kind(seen->problems, seen->problems_count, "unreadable");
    if (problem == NULL)
        return OK;
    (void)error_set(error, "%s: %s", planning->primary->name, problem->text);
    return error_hint(error, "First run there: %s", problem->remedy);
}

static status plan_reclone(const struct planning *planning, struct error *error) {
    const Problem *mount = find_mount_inside(planning->view, planning->member);
    if (mount != NULL) {
        (void)error_set(error, "%s: %s", planning->member->name, mount->text);
        return error_hint(error, "First %s.", mount->remedy);
    }
    if (replay_stop_of(planning->view->history, planning->member->id) != NULL)
        return error_set(error, REPLAY_IS_STOPPED, planning->member->name, planning->member->name);
    enum clone_fit fit = find_fit(planning, error);
    if (fit == FITS_NOT) {
        (void)error_prefix(error, "%s", planning->member->name);
        return error_hint(error, "Free space on %s, or enlarge its disk.", planning->member->name);
    }
    bool leaves_one_copy = fit == FITS_INSTEAD && !has_other_standby(planning);
    if (leaves_one_copy && check_readable(planning, error) == FAILED)
        return FAILED;
    say(planning, "The data directory of %s is replaced by a copy of %s.\n", planning->member->name,
        planning->source != NULL ? planning->source->name : "another member's");
    if (fit == FITS_INSTEAD)
        say(planning, "The copy does not fit beside the old data, so that is removed first. \"ttorch cancel\" cannot "
                      "bring it back.\n");
    if (leaves_one_copy)
        say(planning, "Until the copy is complete, no standby can replace %s. Make sure that you have a backup.\n",
            planning->primary->name);
    if (planning->member->delay_s != 0)
        say(planning,
            "The delay is lost: the copy has the present data, and needs %s to fall behind again. To get old rows "
            "first, see \"ttorch help replay\".\n",
            delay_text(planning->member->delay_s, (char[DELAY_TEXT_MAX]){0}));
    say_drain(planning, "");
    say_long_work(planning, planning->member, "");
    planning->plan->asks = true;
    planning->plan->discards_first = fit == FITS_INSTEAD;
    return OK;
}

/* ---- pause ---- */

static status check_pause(const Topology *topology, const Member *member, struct error *error) {
    (void)member;
    if (topology->open && !topology->sealed)
        return OK;
    return error_set(error, "there is no primary that accepts writes at the moment; see \"ttorch status\"");
}

/* ---- restore ---- */

static status check_restore(const Topology *topology, const Member *member, struct error *error) {
    char inclusion[INCLUSION_TEXT_MAX];
    if (member_is_local_successor(topology, member))
        return OK;
    (void)error_set(error, "%s cannot become primary (%s)", member->name, member_exclusion(topology, member));
    if (member_is_remote(topology, member))
        return error_hint(error, "Run this at the site %s. If that site is lost, run \"ttorch recover\" here first.",
                          site_name(topology->site));
    return member_inclusion(topology, member, inclusion)
               ? error_hint(error, "Run this on another member, or first: %s", inclusion)
               : error_hint(error, "Run this on another member.");
}

static void say_restored(const struct planning *planning, const Member *other) {
    const struct view *view = planning->view;
    say(planning, "  %s: %s\n", other->name,
        other->delay_s != 0 ? "is a delayed replica, and keeps its old data until you run \"ttorch reclone\""
        : view->stranded    ? "is lost. If it returns, run \"ttorch rejoin\" there"
        : view_observation(view, other->id) == NULL
            ? "does not answer. Its data is replaced when it returns; after a \"ttorch recover\", that needs \"ttorch "
              "rejoin\" there"
            : "its data is rewound or replaced, and it follows as a standby");
    if (find_mount_inside(view, other) != NULL)
        say(planning,
            INDENT "%s has a mount point in its data directory, so it may not become a standby again. With durability "
                   "strict, commits wait until a standby streams.\n",
            other->name);
}

/* `ttorch backup restore` adds what only its host and the repository can tell. */
static status plan_restore(const struct planning *planning, struct error *error) {
    const Topology *topology = planning->view->topology;
    const Member *member = planning->member;
    const Job *running = topology_restore_job(topology);
    if (running != NULL && running->member != member->id && !planning->view->stranded) {
        (void)error_set(error, "a restore is already in progress on %s",
                        topology_member(topology, running->member)->name);
        return error_hint(error,
                          "Wait with \"ttorch backup restore --continue\", or stop it: ttorch cancel --number %llu",
                          (unsigned long long)running->number);
    }
    say(planning, "  %s: the backup replaces its data, and %s becomes the primary\n", member->name, member->name);
    EACH_MEMBER(other, topology)
        if (other != member && !other->witness && other->postgres_host[0] != '\0')
            say_restored(planning, other);
    if (planning->primary != NULL && planning->primary != member)
        warn_of_direct_clients(planning, "");
    if (planning->view->stranded)
        say(planning, "No majority of the voters answers, so %s continues alone, as after \"ttorch recover\".\n",
            member->name);
    say(planning,
        "If the cluster has subscriptions: their publishers do not send the rows again that arrived after that point. "
        "Copy those tables again afterwards.\n"
        "Unlogged tables are empty afterwards.\n"
        "Every member gets the backup's roles, passwords, postgresql.conf, ALTER SYSTEM values, and other files in "
        "the data directory, such as certificates and revocation lists. Revoke again what you have revoked since.\n");
    planning->plan->continues_alone = planning->view->stranded;
    planning->plan->next = member;
    planning->plan->asks = true;
    return OK;
}

/* ---- the kinds; model/jobs.c has their names ---- */

static const struct {
    status (*check)(const Topology *topology, const Member *member, struct error *error); /* NULL = it never refuses */
    status (*plan)(const struct planning *planning, struct error *error); /* NULL = there is nothing to confirm */
} kinds[] = {
    [JOB_RESTART] = {NULL, plan_restart},
    [JOB_SWITCHOVER] = {check_switchover, plan_switchover},
    [JOB_MAINTENANCE] = {check_maintenance, plan_maintenance},
    [JOB_RECLONE] = {check_reclone, plan_reclone},
    [JOB_PAUSE] = {check_pause, NULL},
    [JOB_RESTORE] = {check_restore, plan_restore},
};
_Static_assert(sizeof kinds / sizeof *kinds == _JobKind_ARRAYSIZE, "each kind of job has a row");

status job_check(const Topology *topology, const History *history, JobKind kind, const Member *member,
                 const Member *source, struct error *error) {
    const char *conflict = conflict_find(topology, history, (enum long_kind)kind, AT_REQUEST);
    if (conflict != NULL)
        return error_set(error, "%s", conflict);
    if (member != NULL && member->witness)
        return error_set(error, "%s is a witness: it has no PostgreSQL", member->name);
    if (source != NULL && (source->witness || source == member))
        return error_set_hint(error, "Name another member with --from, or omit it.",
                              "the data of %s cannot be copied to %s", source->name,
                              member != NULL ? member->name : "");
    if (source != NULL && source->delay_s != 0)
        return error_set_hint(error, "Name another member with --from, or omit it.",
                              "%s is a delayed replica, and no source of a clone", source->name);
    return kinds[kind].check != NULL ? kinds[kind].check(topology, member, error) : OK;
}

static status find_member(const Topology *topology, const char *name, const Member **ret_member, struct error *error) {
    *ret_member = topology_member_named(topology, name);
    return *name == '\0' || *ret_member != NULL ? OK : error_set(error, "member \"%s\" does not exist", name);
}

void job_plan(const struct view *view, const struct job_wish *wish, struct job_plan *ret_plan) {
    struct planning planning = {.view = view, .wish = wish, .primary = view_primary(view), .plan = ret_plan};
    struct error *refusal = &ret_plan->refusal;
    memset(ret_plan, 0, sizeof *ret_plan);
    planning.successor = forecast_by_handover(view);
    if (view->topology->members_count == 0 && view->raft_log_lost) {
        (void)error_set(refusal, "%s", view->waiting);
        return;
    }
    if (view->topology->members_count == 0) {
        (void)error_set_hint(
            refusal, "Start the other members. If they are lost, run \"ttorch recover\" first.",
            "ttorchd does not know the members yet, because it has reached no majority since its start");
        return;
    }
    if (job_lacks_member(wish->kind, *wish->member != '\0')) {
        (void)error_set(refusal, "\"member\" is required");
        return;
    }
    if (find_member(view->topology, wish->member, &planning.member, refusal) != OK ||
        find_member(view->topology, wish->source, &planning.source, refusal) != OK ||
        job_check(view->topology, view->history, wish->kind, planning.member, planning.source, refusal) != OK)
        return;
    const char *conflict = conflict_find(view->topology, view->history, (enum long_kind)wish->kind, AT_PLAN);
    if (conflict != NULL && planning.primary == NULL)
        (void)error_set(refusal, "%s", conflict);
    else if (kinds[wish->kind].plan != NULL)
        (void)kinds[wish->kind].plan(&planning, refusal);
    conflict = conflict_find(view->topology, view->history, (enum long_kind)wish->kind, AT_APPLY);
    if (conflict != NULL && !ret_plan->continues_alone)
        (void)error_set(refusal, "%s", conflict);
}
