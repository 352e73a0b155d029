/* How long this member waits for its PostgreSQL before it kills it. No guarantee for commits depends on that.
 *
 * A server that hangs gets probe.timeout. One that lacks processors, memory or disk gets ten times as long, because a
 * successor would get the same load. If the successor stalls too, the failover has not helped, and each further primary
 * gets twice the time of the one before. While no failover can help (access/outlook.h), it waits.
 */
#pragma once
#include "orchestrator/state/core.h"

/* True if PostgreSQL has owed an answer since `since` (0 = it owes none) for too long. */
bool patience_has_ended(struct core *core, nsec since, nsec timeout);
/* Why the primary counts as failed although it runs; NULL if it does not. */
const char *patience_find_stall(struct core *core);
/* To be called for each event, with the state of the test write. */
void patience_note_disk(struct core *core, enum disk_check disk);
void patience_problems(const struct core *core, struct problems *problems);
/* Whether this member must test its own disk. It must if the primary answers late, if its own sessions wait long for
 * table files, if it is a standby that stores no new WAL, or if a killed server does not end. */
bool patience_wants_disk_check(const struct core *core);
/* To be called when a KILL begins. */
void patience_note_kill(struct core *core);
void patience_tell(const struct core *core, Observation *own);
