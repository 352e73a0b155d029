/* `ttorch recover` leaves all other members behind. A *rejoiner* is a member that rejoins by itself. Rejoining gives up
 * WAL that the new primary lacks, so every other member waits for `ttorch rejoin`. */
#pragma once
#include "model/applying.h"

/* The member has taken part before the last `ttorch recover`, and not since. */
bool member_is_left_behind(const Member *member);
bool rejoiners_have(const History *history, const Member *member);
/* The same, also after the member has rejoined. */
bool rejoiners_include(const History *history, const Member *member);
/* Adds the member to the field `followers` of a command. */
void rejoiners_add(pb_byte_t *bytes, pb_size_t *size, const Member *member);

/* Ends the application of Recover: records the rejoiners, and moves the cluster to the survivor's site. */
void rejoiners_apply_recover(Topology *topology, const struct applying *applying);
enum applied apply_let_follow(Topology *topology, const struct applying *applying, struct error *why);
