/* Questions about the cluster's list of subscribers' slots. A set of slots has one bit for each place in that list. */
#pragma once
#include "model/topology.h"

/* The slots that exist, and that no operator has dropped. */
uint32_t slots_in_use(const History *history);
/* The slots with which a subscriber can continue on `member`. One that is copying a table needs `primary` for that. */
uint32_t slots_ready_on(const Observation *member, const Observation *primary);
/* The slots that are ready on `primary`, or are being created there, and are not ready on `next`: their subscribers can
 * miss rows if `next` takes over. */
uint32_t slots_at_risk(const History *history, const Observation *primary, const Observation *next);
unsigned slots_count(uint32_t set);
/* The name of the first slot of a set; NULL if the set is empty. */
const char *slots_first_name(const History *history, uint32_t set);

/* Members tell each other the slots that the cluster has not adopted by this number, because names are long. */
uint32_t slot_name_hash(const char *name);
bool slots_has_unlisted(const Observation *member, const char *name);
