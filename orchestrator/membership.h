/* Who belongs to the cluster, and at which address: the commands that say so. */
#pragma once
#include "orchestrator/state/core.h"

/* ---- proposed by the daemon, on the state that Raft has applied; each fills the whole command but its time ---- */

/* The first command. `ret_command` already has what the configuration file says: the cluster's id, name and settings,
 * and the name, raft id, address, kind and priority of each member. */
void membership_bootstrap(Command *ret_command);
/* Lets `member` in under a new raft id: an observer that comes for the first time, or a member that lost its Raft log.
 */
void membership_readmit(const Topology *topology, const Member *member, uint64_t raft_id, Command *ret_command);
/* Goes on with `survivor` as the only voter, under a new id of the cluster. */
void membership_recover(const Topology *topology, DataId survivor, uint64_t cluster_id, Command *ret_command);
/* Tells whether member `id` is heard and has more WAL than this member. `on_disk` is the end of this member's
 * WAL files, which counts because a PostgreSQL that is down or replays reports less. */
bool membership_is_ahead(const struct core *core, uint32_t id, Position on_disk);

/* ---- our own address ---- */

/* Our file has another address of our PostgreSQL than the other members know. */
bool membership_has_moved(const struct core *core);
/* Tells them, once our PostgreSQL was reached there. */
void membership_propose_address(struct core *core, struct actions *actions);

/* ---- what is known of each member ---- */

/* Another host may have the member's name now, or another member its place: what was known of the former says nothing
 * about the latter. */
void membership_changed(struct core *core);
