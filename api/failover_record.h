/* The cause and the steps of a change of primary. Entries of release 0.3 and older have them only in their sentences,
 * which this module converts. */
#pragma once
#include "model/topology.h"

#define STEPS_MAX (sizeof((HistoryEntry *)0)->steps / sizeof(Step))

/* Of an entry of the kind HISTORY_SEALED. Never CAUSE_UNKNOWN. */
Cause failover_cause(const HistoryEntry *sealed);
const char *failover_cause_name(Cause cause);
/* The entry of the kind HISTORY_SEALED at this place began a switch between two major versions. */
bool failover_is_upgrade(const History *history, unsigned sealed);

/* Of an entry of the kind HISTORY_OPENED, in the order of their times. Returns how many there are: none for the first
 * primary, or if the coordinator changed meanwhile. */
unsigned failover_steps(const Topology *topology, const HistoryEntry *opened, Step ret_steps[STEPS_MAX]);

/* Returns the newest unplanned change of primary, or NULL. */
const Failover *failover_find_last(const History *history);
