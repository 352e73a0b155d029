/* Where the other members listen, in a file beside the Raft log. The settings file of the first host may name nobody
 * else, and the replicated state is known only once others were reached: without this file a restarted first host would
 * wait for ever. What stands there are hints: who is let in, and who is a member, Raft says. */
#pragma once
#include "config/config.h"
#include "model/topology.h"
#include "net/peers.h"

/* Returns at once: a thread of its own writes, as the disk may hang. `is_present`: the topology is no older state, so
 * the list of members in the settings file is completed, too. */
void addresses_write(const struct config *config, const Topology *topology, bool is_present);
/* Tells the peers what the file says, if there is one. True: it has another address for this member. */
bool addresses_learn(const struct config *config, struct peers *peers);
