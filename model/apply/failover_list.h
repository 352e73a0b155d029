/* Records each unplanned change of primary in a list of its own, where other events cannot push it out. */
#pragma once
#include "model/applying.h"

#define DURATION_UNKNOWN UINT32_MAX /* in Failover.duration_ms */

/* Begins a record for the present primary, unless one is pending or the seal is planned. */
void failover_list_begin(const Topology *topology, const struct applying *applying, const Seal *seal);
/* Adds the loss of an assignment. A failover can need several. */
void failover_list_assign(const struct applying *applying);
/* Completes the pending record when an epoch opens. */
void failover_list_open(const Topology *topology, const struct applying *applying);
