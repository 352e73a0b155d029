/* The modelled Raft: one committed log. Members apply it at their own pace; a restarted daemon falls back to its
 * snapshot until it hears a leader; a proposal may be lost, or land late; the outcome may never be known. */
#include <stdio.h>
#include <string.h>

#include "base/panic.h"
#include "tests/sim/disasters.h"
#include "tests/sim/episodes/episodes.h"
#include "tests/sim/sites.h"
#include "tests/sim/upgrades/upgrades.h"
#include "tests/sim/world.h"

#define PROPOSE_DEADLINE msec(2000)
#define ELECTION         msec(250)

/* The host that has this raft id; members_count if none has it any more. */
static unsigned host_with(const struct world *world, uint64_t raft_id) {
    unsigned i = 0;
    while (i < world->members_count && world->members[i].config.raft_id != raft_id)
        i++;
    return i;
}

static const struct raft_member *server_of(const struct world *world, unsigned member) {
    for (unsigned i = 0; i < world->servers.count; i++)
        if (world->servers.list[i].raft_id == world->members[member].config.raft_id)
            return &world->servers.list[i];
    return NULL;
}

/* A leader whose own disk hangs steps aside. */
static bool majority_reached(const struct world *world, unsigned from) {
    unsigned reached = 0, voters = 0;
    const struct raft_member *self = server_of(world, from);
    if (self == NULL || !self->votes || world->members[from].postgres.disk_hangs > 0)
        return false;
    for (unsigned i = 0; i < world->servers.count; i++) {
        unsigned host = host_with(world, world->servers.list[i].raft_id);
        voters += world->servers.list[i].votes;
        reached += world->servers.list[i].votes && host < world->members_count && daemon_runs(world, host) &&
                   connected(world, from, host) && world->members[host].postgres.disk_hangs == 0;
    }
    return daemon_runs(world, from) && reached > voters / 2;
}

/* The leader needs a round trip to another site if the voters that answer at its own are no majority. */
static nsec commit_delay(const struct world *world, unsigned leader) {
    unsigned near = 0, voters = 0;
    for (unsigned i = 0; i < world->servers.count && plan_has_sites(&world->plan); i++) {
        unsigned host = host_with(world, world->servers.list[i].raft_id);
        voters += world->servers.list[i].votes;
        near += world->servers.list[i].votes && host < world->members_count && daemon_runs(world, host) &&
                connected(world, leader, host) && link_delay(world, leader, host) == 0;
    }
    return near > voters / 2 ? 0 : msec(world->plan.round_trip_ms);
}

/* ---- committing ---- */

static void commit(struct world *world, const uint8_t *bytes, size_t length) {
    require(world->log_length < WORLD_LOG);
    memcpy(world->log[world->log_length], bytes, length);
    world->committed_at[world->log_length] = world->now;
    world->log_bytes[world->log_length++] = (uint16_t)length;
    struct error why = {""};
    if (command_decode(&world->command, bytes, length, &why) != OK)
        panic("a command cannot be decoded", __FILE__, __LINE__);
    bool is_opening = world->topology.epoch > 0 && !world->topology.open && !world->topology.sealed;
    Upgrade before = world->history.upgrade;
    enum applied applied = topology_apply(&world->topology, &world->history, world->log_length, &world->command, &why);
    if (world->topology.open)
        world->failed_epochs = 0;
    else if (is_opening && world->topology.sealed)
        world->failed_epochs++;
    world->log_hash[world->log_length] = topology_hash(&world->topology);
    check_committed(world, &world->command, applied, why.text);
    if (applied == APPLIED && plan_upgrades(&world->plan))
        check_upgrade_command(world, &world->command, &before);
    if (applied == APPLIED)
        fault_cue(world, CUE_RECORDED, world->command.which_body, world->leader < 0 ? 0 : (unsigned)world->leader);
    if (world->log_length % world->plan.snapshot_every == 0) {
        world->snapshot_index = world->log_length;
        world->snapshot.version = world->topology.protocol;
        world->snapshot.topology = world->topology;
        world->snapshot.history = world->history;
    }
    for (unsigned i = 0; i < world->members_count; i++)
        if (world->members[i].up)
            timer_at_latest(world, i, TIMER_APPLY,
                            world->now + 100000 + draw_time(world, msec(world->members[i].slow_apply > 0 ? 800 : 4)));
}

void log_bootstrap(struct world *world) {
    Command *command = &world->bootstrapping;
    memset(command, 0, sizeof *command);
    command->version = PROTOCOL_FIRST;
    command->which_body = Command_bootstrap_tag;
    Bootstrap *body = &command->body.bootstrap;
    body->cluster_id = 1;
    strcpy(body->cluster_name, "sim");
    if (world->plan.episode == EPISODE_MOVE_IN)
        source_create(world, &body->source);
    body->settings = (Settings){.durability = world->plan.durability,
                                .lease_ms = world->plan.lease_ms,
                                .max_loss_bytes = 100000,
                                .failover = world->plan.quick ? FAILOVER_QUICK : FAILOVER_AFTER_LEASE};
    for (unsigned i = 0; i < world->members_count - world->plan.spare; i++) {
        if (world->plan.sites[i] != 0)
            continue; /* an operator adds it later */
        Member *member = &body->members[body->members_count++];
        member->id = body->members_count;
        snprintf(member->name, sizeof member->name, "m%u", i + 1);
        member->raft_id = 100 + i;
        member->priority = is_observer_member(world, i) ? 0 : world->plan.priorities[i];
        member->witness = is_witness_member(world, i);
        member->observer = is_observer_member(world, i);
        const struct core_config *config = &world->members[i].config;
        memcpy(member->postgres_host, config->postgres_host, sizeof member->postgres_host);
        member->postgres_port = config->postgres_port;
        world->hosts[member_place(member->id)] = (uint8_t)i;
        if (member->observer)
            continue;
        Peer *peer = &body->peers[body->peers_count++];
        *peer = (Peer){.member = member->id, .peer_port = config->peer_port};
        memcpy(peer->peer_host, config->peer_host, sizeof peer->peer_host);
        world->servers.list[world->servers.count++] = (struct raft_member){.raft_id = member->raft_id, .votes = true};
    }
    uint8_t bytes[ENTRY_MAX];
    size_t length = command_encode(command, bytes, sizeof bytes);
    require(length > 0);
    commit(world, bytes, length);
}

static void become_new(struct modelled_member *self) {
    self->config.raft_id += WORLD_MEMBERS;
    self->starts = 0;
    self->refused = false;
    self->ever_applied = 0;
}

/* `ttorch rejoin` on a member whose directory the cluster refuses: it comes back under a new raft id. False: the others
 * are no majority now. */
bool log_readmit(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    uint8_t bytes[ENTRY_MAX];
    if (world->leader < 0 || !majority_reached(world, (unsigned)world->leader) ||
        !connected(world, member, (unsigned)world->leader) || world->log_length > WORLD_LOG - 64)
        return false;
    Command command = {
        .version = world->topology.protocol, .epoch = world->topology.epoch, .which_body = Command_readmit_tag};
    command.body.readmit = (Readmit){.member = id_of(world, member),
                                     .old_raft_id = self->config.raft_id,
                                     .raft_id = self->config.raft_id + WORLD_MEMBERS};
    commit(world, bytes, command_encode(&command, bytes, sizeof bytes));
    become_new(self);
    return true;
}

bool log_commit(struct world *world, Command *command) {
    uint8_t bytes[ENTRY_MAX];
    if (world->leader < 0 || !majority_reached(world, (unsigned)world->leader) || world->log_length > WORLD_LOG - 64)
        return false;
    command->version = world->topology.protocol;
    commit(world, bytes, command_encode(command, bytes, sizeof bytes));
    return true;
}

/* Before there is a primary both of two members vote. If one of them loses its Raft log then, the cluster has to be
 * made anew: nothing is lost but some seconds. */
bool log_needs_everybody(const struct world *world, unsigned except) {
    unsigned left = 0;
    for (unsigned i = 0; i < world->topology.members_count && world->topology.epoch == 0; i++) {
        const Member *member = &world->topology.members[i];
        left += member_is_full(member) && !member->leaves && host_of(world, member->id) != except &&
                !world->members[host_of(world, member->id)].refused;
    }
    return world->topology.epoch == 0 && left < 2;
}

/* Of two members that are left the primary alone votes. If it has just lost its Raft directory, only `ttorch recover`
 * would help, and nobody types that here. */
void log_remove(struct world *world, unsigned member) {
    const Topology *topology = &world->topology;
    unsigned primary = host_of(world, topology->primary.member);
    bool is_left_alone =
        plan_has_sites(&world->plan) ? host_would_vote_alone(world, primary, member) : topology->members_count <= 3;
    if (topology->epoch > 0 && is_left_alone && primary != member &&
        (!world->members[primary].core.synced || world->members[primary].refused))
        return;
    const Member *known = topology_member(topology, id_of(world, member));
    if (log_needs_everybody(world, member))
        return;
    if (topology->epoch == 0 && known != NULL && known->data_id != 0 && daemon_runs(world, member))
        return; /* it prepares the first data directory: the product refuses that */
    Command command = {.which_body = Command_leave_tag};
    command.body.leave = (Leave){.member = id_of(world, member), .leaves = true};
    if (command.body.leave.member != 0)
        (void)log_commit(world, &command);
}

/* The host comes again, with the data that it had or without. If the cluster has not let it go yet, the operator takes
 * the removal back. */
void log_add(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    const Member *known = topology_member(&world->topology, id_of(world, member));
    Command command = {.which_body = Command_leave_tag};
    if (known != NULL) {
        command.body.leave = (Leave){.member = known->id};
        self->is_wanted = known->leaves && !log_commit(world, &command);
        if (self->is_wanted) {
            rejoin_later(world, member);
            return;
        }
        if (known->raft_id != 0)
            return;
    }
    daemon_kill(world, member);
    command = (Command){.which_body = Command_add_member_tag};
    AddMember *add = &command.body.add_member;
    strcpy(add->name, self->config.name);
    add->priority = is_observer_member(world, member) ? 0 : world->plan.priorities[member];
    add->witness = is_witness_member(world, member);
    add->observer = is_observer_member(world, member);
    strcpy(add->site, host_site(world, member));
    bool is_too_early = add->site[0] != '\0' && (world->topology.protocol < PROTOCOL_OF_GRANTS || world->opened == 0);
    if (known == NULL && (is_too_early || !log_commit(world, &command))) {
        rejoin_later(world, member);
        return;
    }
    world->hosts[member_place(topology_member_named(&world->topology, self->config.name)->id)] = (uint8_t)member;
    bool keeps_log = !self->refused && self->ever_applied > 0 && chance(world, 500); /* nobody emptied its directory */
    if (!keeps_log)
        self->config.raft_id += WORLD_MEMBERS;
    command = (Command){.which_body = Command_readmit_tag};
    command.body.readmit = (Readmit){.member = id_of(world, member), .raft_id = self->config.raft_id};
    if (!log_commit(world, &command)) {
        rejoin_later(world, member);
        return;
    }
    if (!keeps_log) {
        self->config.raft_id -= WORLD_MEMBERS;
        become_new(self);
        self->postgres.pledged = 0;
    }
    /* The cluster refuses a host whose release is too old. It would refuse an observer even later: a new protocol is
     * used without waiting for observers. */
    if (self->config.protocol < world->topology.protocol || is_observer_member(world, member))
        self->config.protocol = PROTOCOL_VERSION;
    daemon_start(world, member);
}

/* The spare host, if there is one, becomes the member that `member` was, under its name. The old host may still run. */
void log_replace(struct world *world, unsigned member) {
    unsigned spare = world->spare;
    if (member == spare)
        return;
    if (spare < WORLD_MEMBERS && id_of(world, member) == 0) {
        tell(world, (int)spare, "takes the place of m%u", member + 1);
        strcpy(world->members[spare].config.name, world->members[member].config.name);
        world->spare = member;
        member = spare;
    }
    log_add(world, member);
}

/* ---- proposing ---- */

void log_propose(struct world *world, unsigned member, const struct action *action) {
    struct modelled_member *self = &world->members[member];
    enum proposer proposer = action->propose.proposer;
    enum timer timer = proposer == PROPOSER_COORDINATOR ? TIMER_PROPOSAL : TIMER_PROPOSAL_MEMBER;
    self->proposals[proposer].waits = true;
    self->proposals[proposer].index = 0;
    self->proposals[proposer].number++;
    world->timers[member][timer] = world->now + PROPOSE_DEADLINE;
    unsigned number = 0;
    while (number < 64 && world->proposals[number].used)
        number++;
    bool reaches = self->left_behind || (world->leader >= 0 && connected(world, member, (unsigned)world->leader));
    if (!reaches || number == 64 || world->log_length > WORLD_LOG - 64) {
        world->timers[member][timer] = world->now + draw_time(world, msec(100)); /* rejected */
        return;
    }
    struct proposal_slot *slot = &world->proposals[number];
    slot->used = true;
    slot->member = member;
    slot->proposer = proposer;
    slot->number = self->proposals[proposer].number;
    slot->what = action->propose.command.which_body;
    slot->held = false;
    slot->length = command_encode(&action->propose.command, slot->bytes, sizeof slot->bytes);
    require(slot->length > 0);
    slot->late = self->late_proposals > 0 && chance(world, 600);
    nsec delay = 200000 + draw(world, (uint64_t)world->plan.delay_us * 2000);
    if (world->leader >= 0)
        delay += link_delay(world, member, (unsigned)world->leader) + commit_delay(world, (unsigned)world->leader);
    if (slot->late) {
        delay += draw(world, msec(4000));
        if (chance(world, 500)) /* and given up before */
            world->timers[member][timer] = world->now + draw(world, msec(100));
    }
    occasion_add(world, (struct occasion){.at = world->now + delay, .kind = OCCASION_PROPOSAL, .a = number});
    if (slot->what == Command_assign_tag)
        check_chosen(world, member);
    if (slot->what == Command_seal_tag && action->propose.command.body.seal.quick)
        check_quick_seal(world, member);
    if (slot->what == Command_address_tag)
        check_address(world, member, &action->propose.command);
    check_site_proposal(world, member, &action->propose.command);
    fault_cue(world, CUE_PROPOSED, slot->what, member);
    if (planted(EARLY)) {
        struct event event = {.kind = EVENT_APPLIED};
        world->command = action->propose.command;
        event.applied.index = self->core.topology.index + 1;
        event.applied.command = &world->command;
        self->applied++;
        give(world, member, &event);
        check_applied(world, member);
    }
}

/* ---- a cluster that was begun anew ---- */

static void give_role(struct world *world, unsigned member, bool leader) {
    struct event event = {.kind = EVENT_ROLE};
    event.role.leader = leader;
    event.role.term = world->term;
    tell(world, (int)member, "%s in term %llu", leader ? "leads" : "leads no more", (unsigned long long)world->term);
    give(world, member, &event);
}

/* The replicated state after so many entries. */
static void replay(struct world *world, unsigned length) {
    struct error why;
    memset(&world->topology, 0, sizeof world->topology);
    memset(&world->history, 0, sizeof world->history);
    for (unsigned i = 0; i < length; i++) {
        if (command_decode(&world->command, world->log[i], world->log_bytes[i], &why) != OK)
            panic("a command cannot be decoded", __FILE__, __LINE__);
        (void)topology_apply(&world->topology, &world->history, i + 1, &world->command, &why);
    }
}

/* The survivor's log may lack what the other one had committed since: that is lost. False: in its log it is no member.
 */
bool log_go_back(struct world *world, unsigned survivor) {
    unsigned length = world->members[survivor].ever_applied;
    replay(world, length);
    if (id_of(world, survivor) == 0) {
        replay(world, world->log_length);
        return false;
    }
    memcpy(world->former_log, world->log, sizeof world->log[0] * world->log_length);
    memcpy(world->former_bytes, world->log_bytes, sizeof world->log_bytes[0] * world->log_length);
    world->former_length = world->log_length;
    world->log_length = length;
    world->snapshot_index = 0;
    return true;
}

static bool host_runs(const struct world *world, unsigned member) {
    return world->members[member].up || world->members[member].postgres.server != SERVER_DOWN;
}

void log_recover(struct world *world, unsigned left, Command *command) {
    struct modelled_member *survivor = &world->members[left];
    check_accepted(world, left);
    struct modelled_postgres *postgres = &survivor->postgres;
    if (!topology_may_claim(topology_member(&world->topology, id_of(world, left)), postgres->data_id,
                            postgres->former_ticket, postgres->ticket))
        postgres->lost_data_ids |= 1ull << postgres->data_id % 64; /* the host was removed and joined again */
    command->version = world->topology.protocol;
    command->body.recover.old_cluster_id = world->topology.cluster_id;
    command->body.recover.cluster_id = world->topology.cluster_id + 1;
    command->body.recover.survivor = (DataId){id_of(world, left), postgres->data_id};
    memset(world->claimed, 0, sizeof world->claimed); /* the seals of the old cluster have the same numbers */
    world->servers = (struct raft_members){.count = 1, .list = {{.raft_id = survivor->config.raft_id, .votes = true}}};
    uint8_t bytes[ENTRY_MAX];
    commit(world, bytes, command_encode(command, bytes, sizeof bytes));
    daemon_kill(world, left);
    daemon_start(world, left);
}

void log_begin_anew(struct world *world) {
    unsigned lost = host_with(world, world->servers.list[0].raft_id);
    if (world->members_count != 2 || lost > 1 || plan_has_sites(&world->plan))
        return;
    unsigned left = 1 - lost;
    struct modelled_member *survivor = &world->members[left];
    if (!server_of(world, lost)->votes || host_runs(world, lost) || id_of(world, left) == 0 ||
        !daemon_runs(world, left) || survivor->postgres.data != DATA_COMPLETE || survivor->postgres.data_id == 0 ||
        survivor->postgres.flushed < survivor->postgres.length || world->former_length != 0 ||
        !log_go_back(world, left))
        return;
    world->members[lost].left_behind = true;
    losses_note_survivor(world, survivor->core.unreplicated.stored); /* without sites, only this outlasts the restart */
    log_recover(world, left, &(Command){.which_body = Command_recover_tag});
}

static void give_command(struct world *world, unsigned member, const uint8_t *bytes, size_t length) {
    struct error error;
    if (command_decode(&world->command, bytes, length, &error) != OK)
        panic("a command cannot be decoded", __FILE__, __LINE__);
    struct event event = {.kind = EVENT_APPLIED};
    event.applied.index = world->members[member].core.topology.index + 1;
    event.applied.command = &world->command;
    give(world, member, &event);
}

/* It has the only vote that it knows of, so what it proposes is committed. */
static void land_alone(struct world *world, struct proposal_slot *slot) {
    struct modelled_member *self = &world->members[slot->member];
    slot->used = slot->held = false;
    if (!self->up || self->proposals[slot->proposer].number != slot->number)
        return;
    self->proposals[slot->proposer].index = self->applied;
    give_command(world, slot->member, slot->bytes, slot->length);
    log_proposal_ends(world, slot->member, slot->proposer);
}

static void apply_alone(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    if (self->applied < world->former_length) {
        self->applied++;
        give_command(world, member, world->former_log[self->applied - 1], world->former_bytes[self->applied - 1]);
        timer_at_latest(world, member, TIMER_APPLY, world->now + 1000);
    } else if (self->role_due) {
        struct raft_members itself = {.count = 1, .list = {{.raft_id = self->config.raft_id, .votes = true}}};
        self->role_due = false;
        give_role(world, member, true);
        give(world, member, &(struct event){.kind = EVENT_RAFT, .raft = &itself});
    }
}

void log_land(struct world *world, unsigned number) {
    struct proposal_slot *slot = &world->proposals[number];
    if (world->members[slot->member].left_behind) {
        land_alone(world, slot);
        return;
    }
    if (world->held[slot->what] > 0) { /* its proposer gives up early, and tries again */
        slot->held = slot->late = true;
        timer_at_latest(world, slot->member,
                        slot->proposer == PROPOSER_COORDINATOR ? TIMER_PROPOSAL : TIMER_PROPOSAL_MEMBER,
                        world->now + draw(world, msec(100)));
        return;
    }
    slot->used = slot->held = false;
    bool reaches = world->leader >= 0 && majority_reached(world, (unsigned)world->leader) &&
                   (slot->late || connected(world, slot->member, (unsigned)world->leader));
    if (!reaches)
        return; /* lost; its proposer learns it from its deadline */
    commit(world, slot->bytes, slot->length);
    struct modelled_member *proposer = &world->members[slot->member];
    if (proposer->up && proposer->proposals[slot->proposer].waits &&
        proposer->proposals[slot->proposer].number == slot->number)
        proposer->proposals[slot->proposer].index = world->log_length;
}

/* Commits the proposals that a fault has held up, and does so no more. */
void log_land_held(struct world *world) {
    for (unsigned i = 0; i < sizeof world->proposals / sizeof *world->proposals; i++)
        if (world->proposals[i].used && world->proposals[i].held && world->held[world->proposals[i].what] == 0)
            occasion_add(world, (struct occasion){.at = world->now + 1000, .kind = OCCASION_PROPOSAL, .a = i});
}

/* Applied here, or its deadline has passed. */
void log_proposal_ends(struct world *world, unsigned member, enum proposer proposer) {
    struct modelled_member *self = &world->members[member];
    if (!self->up || !self->proposals[proposer].waits)
        return;
    self->proposals[proposer].waits = false;
    struct event event = {.kind = EVENT_PROPOSED};
    event.proposed.proposer = proposer;
    event.proposed.committed = self->proposals[proposer].index != 0 && self->applied >= self->proposals[proposer].index;
    give(world, member, &event);
}

/* ---- applying ---- */

static void give_roles(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    if (self->role_lost_due) {
        self->role_lost_due = false;
        give_role(world, member, false);
    }
    if (self->role_due && world->leader == (int)member && self->applied == world->log_length) {
        self->role_due = false;
        self->servers_due = true;
        give_role(world, member, true);
    }
    if (self->servers_due && self->up && !self->role_due) {
        self->servers_due = false;
        give(world, member, &(struct event){.kind = EVENT_RAFT, .raft = &world->servers});
    }
}

/* A change counts at once, and is committed by those who vote after it. Who shall vote has to catch up first. */
void log_change(struct world *world, unsigned member, const struct action *action) {
    struct raft_members *servers = &world->servers;
    unsigned i = 0, host = host_with(world, action->raft.raft_id);
    if (world->leader != (int)member || !majority_reached(world, member) || world->fixed > 0)
        return;
    while (i < servers->count && servers->list[i].raft_id != action->raft.raft_id)
        i++;
    bool follows = host < world->members_count && daemon_runs(world, host) && connected(world, member, host) &&
                   world->members[host].applied + 8 >= world->log_length;
    if ((i == servers->count) != (action->raft.change == RAFT_ADD) || (action->raft.change == RAFT_VOTE && !follows))
        return;
    tell(world, (int)member, "m%u %s", host + 1,
         action->raft.change == RAFT_ADD      ? "gets the log"
         : action->raft.change == RAFT_VOTE   ? "votes"
         : action->raft.change == RAFT_UNVOTE ? "votes no more"
                                              : "gets the log no more");
    if (action->raft.change == RAFT_ADD)
        servers->list[servers->count++] = (struct raft_member){.raft_id = action->raft.raft_id};
    else if (action->raft.change == RAFT_REMOVE)
        servers->list[i] = servers->list[--servers->count];
    else
        servers->list[i].votes = action->raft.change == RAFT_VOTE;
    world->members[member].servers_due = true;
    timer_at_latest(world, member, TIMER_APPLY,
                    world->now + commit_delay(world, member) + msec(1) + draw_time(world, msec(20)));
    log_disturbed(world);
}

static bool gets_the_log(const struct world *world, unsigned member) {
    const Member *known = topology_member(&world->topology, id_of(world, member));
    bool observes = known != NULL && known->observer && known->raft_id == world->members[member].config.raft_id;
    return observes || server_of(world, member) != NULL;
}

/* Only who knows all may say so: others may not know yet that it came. */
static bool somebody_says_it_left(const struct world *world, unsigned member) {
    const char *name = world->members[member].config.name;
    for (unsigned i = 0; i < world->members_count && planted(NEWER); i++)
        if (i != member && daemon_runs(world, i) && connected(world, i, member) && world->members[i].core.self != 0 &&
            topology_member_named(&world->members[i].core.topology, name) == NULL)
            return true;
    return world->leader >= 0 && connected(world, member, (unsigned)world->leader) && id_of(world, member) == 0 &&
           !gets_the_log(world, member);
}

void log_apply(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    if (!self->up)
        return;
    if (self->left_behind) {
        apply_alone(world, member);
        return;
    }
    give_roles(world, member);
    bool belongs = gets_the_log(world, member);
    if (self->up && !self->core.removed && somebody_says_it_left(world, member) && chance(world, 100))
        give(world, member, &(struct event){.kind = EVENT_REMOVED});
    if (!self->up || self->applied >= world->log_length)
        return;
    bool hears = world->leader >= 0 && belongs && linked(world, (unsigned)world->leader, member) &&
                 daemon_runs(world, (unsigned)world->leader) && self->postgres.disk_hangs == 0;
    if (!hears) {
        timer_at_latest(world, member, TIMER_APPLY, world->now + msec(10) + draw(world, msec(20)));
        return;
    }
    nsec arrives_at = world->committed_at[self->applied] + link_delay(world, (unsigned)world->leader, member);
    if (world->now < arrives_at) {
        timer_at_latest(world, member, TIMER_APPLY, arrives_at);
        return;
    }
    struct error error;
    if (command_decode(&world->command, world->log[self->applied], world->log_bytes[self->applied], &error) != OK)
        panic("a command cannot be decoded", __FILE__, __LINE__);
    struct event event = {.kind = EVENT_APPLIED};
    event.applied.index = self->applied + 1;
    event.applied.command = &world->command;
    self->applied++;
    if (self->applied > self->ever_applied)
        self->ever_applied = self->applied;
    give(world, member, &event);
    check_applied(world, member);
    for (enum proposer i = 0; i < 2; i++)
        if (self->up && self->proposals[i].waits && self->proposals[i].index != 0 &&
            self->applied >= self->proposals[i].index)
            log_proposal_ends(world, member, i);
    nsec pause = self->slow_apply > 0 ? draw_time(world, msec(800)) : draw_time(world, 300000);
    if (self->up)
        timer_at_latest(world, member, TIMER_APPLY, world->now + pause);
}

/* ---- leading ---- */

void log_disturbed(struct world *world) {
    nsec at = world->now + ELECTION + draw(world, ELECTION);
    if (world->world_timers[WORLD_TIMER_ELECTION] > at)
        world->world_timers[WORLD_TIMER_ELECTION] = at;
}

static void lead(struct world *world, unsigned member) {
    world->leader = (int)member;
    world->term++;
    world->members[member].role_due = true;
    timer_at_latest(world, member, TIMER_APPLY, world->now + 1000);
}

/* The old leader learns a little later that it leads no more. */
static void depose(struct world *world) {
    struct modelled_member *old = &world->members[world->leader];
    if (old->up && !old->role_due) {
        old->role_lost_due = true;
        timer_at_latest(world, (unsigned)world->leader, TIMER_APPLY, world->now + draw_time(world, msec(600)));
    }
    old->role_due = false;
    world->leader = -1;
}

void log_elect(struct world *world) {
    if (world->leader >= 0 && majority_reached(world, (unsigned)world->leader))
        return;
    if (world->leader >= 0)
        depose(world);
    unsigned first = (unsigned)draw(world, world->members_count);
    for (unsigned n = 0; n < world->members_count; n++) {
        unsigned i = (first + n) % world->members_count;
        if (majority_reached(world, i)) {
            lead(world, i);
            return;
        }
    }
    world->world_timers[WORLD_TIMER_ELECTION] = world->now + msec(100);
}

void log_drop_leader(struct world *world) {
    if (world->leader >= 0)
        depose(world);
    log_disturbed(world);
}

void log_transfer(struct world *world, unsigned from, unsigned to) {
    for (unsigned i = 0; to == world->members_count && i < world->members_count; i++)
        if (i != from && majority_reached(world, i))
            to = i;
    const struct raft_member *server = to < world->members_count ? server_of(world, to) : NULL;
    if (world->leader != (int)from || server == NULL || !server->votes || !daemon_runs(world, to) ||
        !connected(world, from, to))
        return;
    depose(world);
    if (majority_reached(world, to))
        lead(world, to);
    else /* it loses its election, and another one follows */
        log_disturbed(world);
}
