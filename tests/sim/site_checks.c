/* What must hold of sites. The simulator follows the primary's site by itself, so that a mistake in Topology.site or in
 * model/sites/ shows. */
#include <string.h>

#include "model/jobs.h"
#include "model/sites.h"
#include "tests/sim/sites.h"

#define CONFIRMED_WITHIN msec(35)    /* two slow flushes and their messages; less than any round trip between sites */
#define MOVED_WITHIN     msec(5000)  /* after the new primary has opened, the votes have followed it */
#define RESTARTS_WITHIN  msec(10000) /* a standby that lacks a parameter */

/* ---- I27: only an operator's request changes the site, and it allows one attempt ---- */

static bool request_names(const struct event *event, const Member *member) {
    return event != NULL && (strcmp(event->request.to, member->name) == 0 || member_is_at(member, event->request.site));
}

static bool job_names(const Job *job, const Member *member) {
    return job != NULL && job->kind == JOB_SWITCHOVER && (job->member == member->id || member_is_at(member, job->site));
}

void check_site_proposal(struct world *world, unsigned proposer, const Command *command) {
    const Topology *known = &world->members[proposer].core.topology;
    bool is_job = command->which_body == Command_change_job_tag;
    if (!is_job && command->which_body != Command_set_intent_tag)
        return;
    const Intent *intent = is_job ? &command->body.change_job.intent : &command->body.set_intent.intent;
    const Member *to = topology_member(known, intent->to);
    if (to == NULL || strcmp(to->site, known->site) == 0)
        return;
    if (is_job ? !job_names(topology_job(known, command->body.change_job.number), to)
               : !request_names(world->sites.request, to))
        violated(world, "I27: %s is to take over at another site, and no operator has asked for that", to->name);
}

static void check_assignment(struct world *world, const Member *primary) {
    const Intent *intent = &world->topology.intent;
    const Member *asked = intent->kind != INTENT_NONE ? topology_member(&world->topology, intent->to) : NULL;
    if (strcmp(primary->site, world->sites.home) == 0)
        return;
    if (asked == NULL || !members_share_site(asked, primary))
        violated(world, "I27: %s is chosen at another site, and no operator has asked for that", primary->name);
    else if (intent->kind == INTENT_SWITCHOVER && intent->number == world->sites.tried_intent)
        violated(world, "I27: %s is chosen although the move to its site has failed", primary->name);
    world->sites.tried_intent = intent->number;
}

/* ---- I28: no commit and no lease waits for another site; I31: nor does a restart ---- */

/* A move keeps the old voters for a moment, and a member whose site an operator changes leaves the rule afterwards. So
 * this judges the members that the rule adds. */
static void check_new_rule(struct world *world, const Rule *rule) {
    const Topology *topology = &world->topology;
    const Member *primary = topology_member(topology, rule->primary.member);
    const Rule *before = &world->sites.rule;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        DataId data = {.member = member->id, .data_id = member->data_id};
        if (members_share_site(member, primary) || (world->sites.relabelled >> host_of(world, member->id) & 1) != 0)
            continue;
        if (rule_names_data(rule, data))
            violated(world, "I28: commits of %s wait for %s, which is at another site", primary->name, member->name);
        if (rule_names_voter(rule, member->raft_id) && !rule_names_voter(before, member->raft_id) &&
            strcmp(member->site, world->sites.home) != 0)
            violated(world, "I28: %s gets a vote, and is at another site than the primary", member->name);
    }
}

static bool has_only_local_votes(const struct world *world) {
    const Rule *rule = rule_newest(&world->topology);
    for (unsigned i = 0; i < world->members_count; i++) {
        uint64_t raft_id = world->members[i].config.raft_id;
        bool votes = rule_names_voter(rule, raft_id);
        for (unsigned j = 0; j < world->servers.count; j++)
            votes |= world->servers.list[j].raft_id == raft_id && world->servers.list[j].votes;
        if (votes && host_is_remote(world, i))
            return false;
    }
    return true;
}

static bool faults_are_under_way(const struct world *world) {
    for (unsigned i = 0; i < world->occasions_count; i++)
        if (world->occasions[i].kind == OCCASION_FAULT_ENDS)
            return true;
    return false;
}

/* A move ends when the votes have moved, which is when `ttorch switchover` returns; or when they should have. */
static bool move_has_ended(struct world *world) {
    const Topology *topology = &world->topology;
    bool is_open = world_primary(world) >= 0 && topology->intent.kind == INTENT_NONE;
    if (!is_open || faults_are_under_way(world))
        world->sites.linked_since = world->now;
    return is_open && ((topology->rules_count == 1 && has_only_local_votes(world)) ||
                       world->now > world->sites.linked_since + MOVED_WITHIN);
}

/* Commits also wait while the rule changes, and with `strict` while the site has no standby. */
static void check_commit_time(struct world *world) {
    struct site_watch *watch = &world->sites;
    const struct modelled_postgres *primary = &world->members[host_of(world, world->topology.primary.member)].postgres;
    const Rule *rule = rule_newest(&world->topology);
    bool is_judged = watch->is_settled && world->topology.rules_count == 1 && !rule->waits;
    if (!is_judged || primary->acknowledged == primary->length || primary->acknowledged != watch->acknowledged)
        watch->confirmed_at = 0;
    watch->acknowledged = primary->acknowledged;
    if (is_judged && watch->confirmed_at == 0 && primary->acknowledged < primary->length)
        watch->confirmed_at = world->now;
    if (watch->confirmed_at != 0 && world->now > watch->confirmed_at + CONFIRMED_WITHIN)
        violated(world, "I28: a commit has waited for %u ms, and only the link between the sites has faults",
                 (unsigned)((world->now - watch->confirmed_at) / NSEC_PER_MSEC));
}

/* Standbys restart one after the other, so a standby that does not stream at the moment is a reason to wait. Returns a
 * remote host that lacks a parameter and has no such reason; -1 = there is none. */
static int find_overdue_restart(const struct world *world) {
    int primary = world_primary(world), found = -1;
    for (unsigned i = 0; i < world->members_count && primary >= 0; i++) {
        const struct modelled_postgres *postgres = &world->members[i].postgres;
        if (i != (unsigned)primary && has_data(world, i) && !postgres->streaming)
            return -1;
        if (postgres->lacks && host_is_remote(world, i))
            found = (int)i;
    }
    return found >= 0 && topology_is_settled(&world->topology) && !topology_is_paused(&world->topology) &&
                   !faults_are_under_way(world)
               ? found
               : -1;
}

static void check_restart(struct world *world) {
    int host = find_overdue_restart(world);
    if (host < 0)
        world->sites.lacks_since = world->now;
    else if (world->now > world->sites.lacks_since + RESTARTS_WITHIN)
        violated(world, "I31: m%d lacks a parameter and does not restart, although no commit waits for it", host + 1);
}

void check_site_step(struct world *world) {
    if (judges_time && plan_has_sites(&world->plan))
        check_restart(world);
    if (!world->plan.only_links || world->topology.epoch == 0)
        return;
    if (!world->sites.is_settled)
        world->sites.is_settled = move_has_ended(world);
    check_commit_time(world);
}

/* ---- each command ---- */

static void follow_site(struct world *world, const Command *command, const Member *primary) {
    struct site_watch *watch = &world->sites;
    const SetMember *set = command->which_body == Command_set_member_tag ? &command->body.set_member : NULL;
    if (set != NULL && set->whole_site) {
        watch->first_is_named = true;
        if (watch->home[0] == '\0' || (primary != NULL && strcmp(primary->site, set->site) == 0))
            strcpy(watch->home, set->site);
    } else if (set != NULL && set->site[0] != '\0') {
        watch->relabelled |= 1u << host_of(world, set->member);
    }
    if (primary == NULL)
        return;
    /* Before the first epoch, an operator can also give the future primary another site. */
    bool begins_elsewhere = command->which_body == Command_assign_tag && world->topology.epoch == 1 &&
                            (watch->relabelled & 1u << host_of(world, primary->id)) != 0;
    if (begins_elsewhere || command->which_body == Command_open_tag || command->which_body == Command_recover_tag)
        strcpy(watch->home, primary->site);
}

void check_site_command(struct world *world, const Command *command) {
    const Topology *topology = &world->topology;
    const Member *primary = topology_member(topology, topology->primary.member);
    pb_size_t kind = command->which_body;
    if (!plan_has_sites(&world->plan))
        return;
    follow_site(world, command, primary);
    if (primary == NULL)
        return;
    if (kind == Command_assign_tag)
        check_assignment(world, primary);
    if (kind == Command_assign_tag || kind == Command_rule_begin_tag) {
        check_new_rule(world, rule_newest(topology));
        world->sites.rule = *rule_newest(topology);
    }
    if (topology->intent.kind != INTENT_NONE)
        world->sites.is_settled = false;
    if (kind == Command_seal_tag && world->sites.is_settled)
        violated(world, "I28: epoch %u ends, and only the link between the sites has faults", topology->epoch);
}
