#include "daemon/api/cure.h"

#include <stdio.h>

#include "base/platform/service.h"
#include "base/str.h"
#include "model/jobs.h"
#include "model/sites.h"
#include "model/sites/rejoiners.h"
#include "model/successor.h"

#define REJOINS_MS 30000
#define HEARD_MS   1000
#define HEARSAY_MS 3000 /* so long after its death, a member can still be in the list of another one */

void cure_silence(const struct config *config, char ret_remedy[static REMEDY_MAX]) {
    str_print(ret_remedy, REMEDY_MAX, "%.*s", REMEDY_MAX - 1, service_advise("start", config->file).text);
}

__attribute__((format(printf, 3, 4))) static bool fill(struct cure *cure, const char *remedy, const char *format, ...) {
    STR_FORMAT_ARGUMENTS(cure->why, sizeof cure->why, format);
    STR_SET(cure->remedy, "%s", remedy);
    cure->names_host = false;
    cure->problem = NULL;
    return true;
}

static const Problem *worst_problem(const Observation *seen) {
    const Problem *found = problem_against_failover(seen->problems, seen->problems_count);
    for (unsigned i = 0; i < seen->problems_count && found == NULL; i++)
        if (seen->problems[i].critical)
            found = &seen->problems[i];
    return found;
}

/* An operator may have stopped it on purpose. */
static bool cure_in_pause(const struct view *view, const Member *member, const Observation *seen, struct cure *cure) {
    char remedy[REMEDY_MAX] = "ttorch resume";
    bool is_hung = seen->server == SERVER_HUNG;
    if (view->topology->protocol >= PROTOCOL_OF_GRANTS && (is_hung || seen->server == SERVER_DOWN))
        STR_SET(remedy, "ttorch %s %s", is_hung ? "stop" : "start", member->name);
    if (seen->hand == HAND_SERVER)
        return fill(cure, remedy, "PostgreSQL on %s was started by hand, so ttorch does not use it", member->name);
    if (is_hung)
        return fill(cure, remedy, "the PostgreSQL of %s does not answer", member->name);
    if (seen->server == SERVER_DOWN)
        return fill(cure, remedy, "PostgreSQL on %s is not running, and the cluster is paused", member->name);
    return fill(cure, remedy, "%s does not stream, and the cluster is paused", member->name);
}

/* A former primary is down for some seconds, and then follows by itself. */
static bool has_just_handed_over(const struct view *view, const Member *member) {
    const Intent *intent = &view->topology->intent;
    if (intent->kind == INTENT_SWITCHOVER && intent->from == member->id)
        return true;
    const Epoch *former = topology_epoch(view->topology, view->topology->epoch - 1);
    for (unsigned i = 0; former != NULL && former->primary.member == member->id && i < view->history->entries_count;
         i++) {
        const HistoryEntry *entry = &view->history->entries[i];
        if (entry->kind == HISTORY_OPENED && entry->epoch == view->topology->epoch)
            return view->wall_ms < entry->wall_ms + REJOINS_MS;
    }
    return former != NULL && former->primary.member == member->id && !view->topology->open;
}

bool cure_is_of_original(const struct view *view, const Member *member) {
    return view->side.is_independent && member_is_left_behind(member) && !rejoiners_have(view->history, member);
}

void cure_list_heard(const struct view *view, Observation *observation) {
    for (unsigned i = 0; view->topology != NULL && i < view->topology->peers_count; i++) {
        uint32_t member = view->topology->peers[i].member;
        const struct view_member *shown = &view->members[member_place(member)];
        if (shown->heard && shown->age_ms < HEARD_MS)
            observation->hears[observation->hears_count++] = member;
    }
}

static bool hears(const Observation *seen, const Member *member) {
    for (unsigned i = 0; seen != NULL && i < seen->hears_count; i++)
        if (seen->hears[i] == member->id)
            return true;
    return false;
}

const Member *cure_find_hearer(const struct view *view, const Member *member) {
    const struct view_member *silent = &view->members[member_place(member->id)];
    EACH_MEMBER(other, view->topology) {
        bool is_later = !silent->heard || silent->age_ms > view->members[member_place(other->id)].age_ms + HEARSAY_MS;
        if (is_later && hears(view_observation(view, other->id), member))
            return other;
    }
    return NULL;
}

static bool cure_link(const struct view *view, const char *from, const Member *to, const Member *hearer,
                      struct cure *cure) {
    const Peer *peer = topology_peer(view->topology, to->id);
    if (hearer == NULL || peer == NULL)
        return false;
    fill(cure,
         STR_FORMAT("ping -c 5 %s # on %s; firewalls must pass TCP port %u", peer->peer_host, from, peer->peer_port),
         "the network link between %s and %s is down: %s still hears %s", from, to->name, hearer->name, to->name);
    cure->names_host = true;
    return true;
}

bool cure_link_to_primary(const struct view *view, const Member *member, struct cure *ret_cure) {
    const Member *primary = view_open_primary(view), *self = topology_member(view->topology, view->self);
    if (primary == NULL || self == NULL || primary == member || member->observer)
        return false;
    const Observation *here = view_observation(view, member->id), *there = view_observation(view, primary->id);
    return hears(here, self) && hears(there, self) && !hears(here, primary) && !hears(there, member) &&
           cure_link(view, member->name, primary, self, ret_cure);
}

bool cure_key(const char *name, bool is_observer, const char *other, struct cure *ret_cure) {
    fill(ret_cure,
         is_observer ? STR_FORMAT("give %s the outputs of \"ttorch key --observer %s\" and \"ttorch key --password\", "
                                  "and reload its ttorchd",
                                  name, name)
                     : STR_FORMAT("copy the key file of %s to %s, and reload ttorchd there", other, name),
         "%s has a retired key, so %s rejects it", name, other);
    ret_cure->names_host = true;
    return true;
}

bool cure_member(const struct view *view, const Member *member, const struct config *config, struct cure *ret_cure) {
    const Observation *seen = view_observation(view, member->id);
    char remedy[REMEDY_MAX], inclusion[INCLUSION_TEXT_MAX];
    ret_cure->member = member;
    bool is_excluded = member_inclusion(view->topology, member, inclusion);
    bool is_maintained = topology_maintained(view->topology, member->id) != NULL;
    const struct view_member *shown = &view->members[member_place(member->id)];
    if (cure_is_of_original(view, member))
        return false;
    if (seen == NULL && shown->has_retired_key && !member_is_invited(member))
        return cure_key(member->name, member->observer, view->name, ret_cure);
    /* Only a majority can accept a member again. While two histories hold, the other one may have the later data. */
    bool can_accept = view->fresh && !view->side.has_diverged;
    if (seen == NULL && (shown->has_diverged || shown->is_independent))
        return fill(ret_cure,
                    can_accept ? STR_FORMAT("ttorch rejoin # on %s, to give its own commits up", member->name)
                               : "ttorch why",
                    "%s %s", member->name,
                    shown->has_diverged ? "has another history of the cluster, and keeps its data"
                                        : "belongs to an independent copy of the cluster");
    if (seen == NULL && member_is_left_behind(member) && !rejoiners_have(view->history, member))
        return fill(ret_cure, STR_FORMAT("ttorch rejoin # on %s, once its ttorchd runs", member->name),
                    "%s was left behind by a recovery, and has not rejoined", member->name);
    if (seen == NULL && shown->is_damaged)
        return fill(ret_cure, can_accept ? STR_FORMAT("ttorch rejoin # on %s", member->name) : "ttorch why",
                    "%s cannot use its Raft log", member->name);
    if (seen == NULL && member_is_invited(member))
        return fill(ret_cure, STR_FORMAT("ttorch member add %s # prints the command for its host", member->name),
                    "%s has not joined yet", member->name);
    if (seen == NULL && cure_link(view, view->name, member, cure_find_hearer(view, member), ret_cure))
        return true;
    if (seen == NULL) {
        cure_silence(config, remedy);
        return fill(ret_cure, remedy, "%s %sdoes not answer", member->name,
                    is_maintained ? "is in maintenance, and " : "");
    }
    if (is_maintained)
        return fill(ret_cure, inclusion, "%s is in maintenance", member->name);
    if (member->witness || seen->cloning || seen->data == DATA_EMPTY)
        return false;
    bool works = view_is_streaming(view, member) || strcmp(view_state(view, member), "running") == 0;
    if (topology_is_paused(view->topology) && !works)
        return cure_in_pause(view, member, seen, ret_cure);
    const Problem *problem = worst_problem(seen);
    if (problem != NULL) {
        fill(ret_cure, problem->remedy, "on %s, %.150s", member->name, problem->text);
        ret_cure->problem = problem;
        ret_cure->names_host = problem_names_host(problem);
        return true;
    }
    if (seen->hand != HAND_NONE)
        return fill(ret_cure, "ttorch status", "%s waits for another program in its data directory", member->name);
    /* A job needs a primary that accepts writes, and this member may have the only copy. */
    bool can_run_jobs = view->fresh && view_open_primary(view) != NULL;
    bool is_recloned = false;
    for (const Job *job = view->topology->jobs; job < view->topology->jobs + view->topology->jobs_count; job++)
        is_recloned |= job->kind == JOB_RECLONE && job->now == member->id;
    const char *instead = has_just_handed_over(view, member) || (is_recloned && can_run_jobs) ? "ttorch status --wait"
                          : !can_run_jobs                                                     ? "ttorch why"
                                                                                              : NULL;
    STR_SET(remedy, "ttorch reclone %s", member->name);
    if (instead != NULL || member == view_primary(view) || member->delay_s != 0) /* a clone would lose its old data */
        STR_SET(remedy, "%s", instead != NULL ? instead : "ttorch why");
    if (seen->server == SERVER_DOWN || (seen->server == SERVER_STARTING && seen->trouble[0] != '\0')) /* once more */
        return fill(ret_cure, remedy, "PostgreSQL on %s is not running%s%.100s", member->name,
                    seen->trouble[0] != '\0' ? "; " : "", seen->trouble);
    STR_SET(remedy, "ttorch restart %s", member->name);
    if (instead != NULL && (seen->server != SERVER_HUNG || !can_run_jobs))
        STR_SET(remedy, "%s", instead);
    if (seen->server == SERVER_HUNG)
        return fill(ret_cure, remedy, "the PostgreSQL of %s does not answer", member->name);
    if (strcmp(view_state(view, member), "not streaming") == 0 && can_run_jobs)
        return fill(ret_cure, remedy, "%s does not stream%s%.100s", member->name, seen->trouble[0] != '\0' ? "; " : "",
                    seen->trouble);
    return is_excluded && works && fill(ret_cure, inclusion, "%s has priority 0", member->name);
}

static bool cure_silent_voter(const struct view *view, bool with_data, const struct config *config,
                              struct cure *ret_cure) {
    EACH_MEMBER(member, view->topology)
        if (topology_votes(view->topology, member) && !(with_data && member->witness) &&
            view_observation(view, member->id) == NULL)
            return cure_member(view, member, config, ret_cure);
    return false;
}

bool cure_any(const struct view *view, const struct config *config, struct cure *ret_cure) {
    const Member *last = topology_member(view->topology, view->topology->primary.member);
    const Observation *seen = last != NULL ? view_observation(view, last->id) : NULL;
    if (!view->fresh)
        return cure_silent_voter(view, false, config, ret_cure);
    bool is_lost = view->topology->sealed && last != NULL && (seen == NULL || seen->server != SERVER_STANDBY);
    if (is_lost && ((seen != NULL && cure_silent_voter(view, true, config, ret_cure)) ||
                    cure_member(view, last, config, ret_cure)))
        return true; /* it has every commit, and so may a silent member */
    EACH_MEMBER(member, view->topology)
        if (!member->observer && !member_is_remote(view->topology, member) && member != view_primary(view) &&
            cure_member(view, member, config, ret_cure))
            return true;
    return false;
}
