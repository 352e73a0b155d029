#include "orchestrator/membership.h"

#include <string.h>

#include "model/planted.h"

/* ---- who belongs to it ---- */

static void begin(const Topology *topology, pb_size_t body, Command *ret_command) {
    ret_command->version = topology->protocol;
    ret_command->epoch = topology->epoch;
    ret_command->which_body = body;
}

void membership_bootstrap(Command *ret_command) {
    Bootstrap *bootstrap = &ret_command->body.bootstrap;
    ret_command->version = PROTOCOL_FIRST;
    ret_command->which_body = Command_bootstrap_tag;
    for (unsigned i = 0; i < bootstrap->members_count; i++) {
        Member *member = &bootstrap->members[i];
        member->id = i + 1;
        member->priority = member->observer ? 0 : member->priority;
    }
    command_set_reason(ret_command, "cluster %s was created with %u member%s", bootstrap->cluster_name,
                       (unsigned)bootstrap->members_count, plural(bootstrap->members_count));
}

void membership_readmit(const Topology *topology, const Member *member, uint64_t raft_id, Command *ret_command) {
    begin(topology, Command_readmit_tag, ret_command);
    ret_command->body.readmit = (Readmit){.member = member->id, .old_raft_id = member->raft_id, .raft_id = raft_id};
    command_set_reason(ret_command,
                       member->raft_id != 0 ? "%s rejoins with an empty Raft log, because it lost its own"
                       : member->observer   ? "%s joins as an observer"
                                            : "%s joins",
                       member->name);
}

void membership_recover(const Topology *topology, DataId survivor, uint64_t cluster_id, Command *ret_command) {
    begin(topology, Command_recover_tag, ret_command);
    ret_command->body.recover =
        (Recover){.old_cluster_id = topology->cluster_id, .cluster_id = cluster_id, .survivor = survivor};
    command_set_reason(
        ret_command, "%s continues without the others at an operator's request; data that only the others had is lost",
        topology_member(topology, survivor.member)->name);
}

/* After its fork, a doubted member has only what an operator wrote. Without a fork, any of its WAL may be the
 * cluster's. */
static Position claimed_end(const struct core *core, uint32_t member) {
    const Observation *seen = core_observation(core, member);
    return seen->doubted && seen->fork.lsn != 0 ? seen->fork : seen->position;
}

bool membership_is_ahead(const struct core *core, uint32_t id, Position on_disk) {
    const Member *member = topology_member(&core->topology, id);
    if (core->self == 0 || id == core->self || member == NULL || member->observer)
        return false;
    return core_has_heard(core, id, HEARD_AGE_SELDOM) && position_compare(claimed_end(core, id), on_disk) > 0 &&
           position_compare(claimed_end(core, id), claimed_end(core, core->self)) > 0;
}

/* ---- our own address ---- */

static bool differs(const char *host, uint32_t port, const char *known_host, uint32_t known_port) {
    return port != known_port || strcmp(host, known_host) != 0;
}

bool membership_has_moved(const struct core *core) {
    const Member *self = topology_member(&core->topology, core->self);
    const struct core_config *config = &core->config;
    const Peer *peer = topology_peer(&core->topology, core->self);
    return self != NULL &&
           (differs(config->postgres_host, config->postgres_port, self->postgres_host, self->postgres_port) ||
            differs(config->peer_host, config->peer_port, peer != NULL ? peer->peer_host : "",
                    peer != NULL ? peer->peer_port : 0));
}

/* A member that has just come is known by its name only: the primary must know its address to let it clone. */
void membership_propose_address(struct core *core, struct actions *actions) {
    const struct core_config *config = &core->config;
    const Member *self = topology_member(&core->topology, core->self);
    if (!membership_has_moved(core) || (self->postgres_port != 0 && !core->facts.is_reached && !planted(PROVEN)))
        return;
    bool is_new = self->postgres_port == 0 && topology_peer(&core->topology, core->self) == NULL;
    Command *command = core_propose(core, actions, PROPOSER_MEMBER, Command_address_tag);
    if (command == NULL)
        return;
    Address *address = &command->body.address;
    *address = (Address){.member = core->self,
                         .raft_id = config->raft_id,
                         .postgres_port = config->postgres_port,
                         .peer_port = config->peer_port};
    memcpy(address->postgres_host, config->postgres_host, sizeof address->postgres_host);
    memcpy(address->peer_host, config->peer_host, sizeof address->peer_host);
    bool has_data = config->postgres_port != 0;
    command_set_reason(command, "%s %s %.100s:%u", config->name, is_new ? "is at" : "has moved to",
                       has_data ? address->postgres_host : address->peer_host,
                       has_data ? address->postgres_port : address->peer_port);
}

/* ---- what is known of each member ---- */

static void clean(struct core *core, unsigned place) {
    memset(&core->seen[place], 0, sizeof core->seen[place]);
    core->heard_at[place] = 0;
    core->clock_ahead_ms[place] = 0;
    memset(&core->lag.members[place], 0, sizeof core->lag.members[place]);
    core->lease.granted_until[place] = 0;
    core->coordinator.absent_since[place] = 0;
    core->coordinator.trace.answered[place] = 0;
}

void membership_changed(struct core *core) {
    core->members_index = core->topology.index;
    EACH_MEMBER(member, &core->topology) {
        unsigned place = member_place(member->id);
        if (core->known[place].member == member->id && core->known[place].raft_id == member->raft_id)
            continue;
        if (core->known[place].member != member->id)
            memset(&core->claim.had[place], 0, sizeof core->claim.had[place]); /* else its data may be as it was */
        core->known[place].member = member->id;
        core->known[place].raft_id = member->raft_id;
        clean(core, place);
    }
}
