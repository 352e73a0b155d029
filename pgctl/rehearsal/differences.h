/* What the primary's PostgreSQL has in its settings, and this standby's has not: a failover would take it away from
 * clients. What is set for the whole cluster, for a role or for one member by `ttorch config` is as it should be, and
 * what ALTER SYSTEM has set is told elsewhere (altered.h). */
#pragma once

struct rehearsal;

/* A check of the rehearsal. Logs in at the primary every few rounds, and remembers what it has found. */
void differences_check(struct rehearsal *rehearsal);
void differences_cancel(struct rehearsal *rehearsal);
