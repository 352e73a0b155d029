/* A voter grants the primary its lease: it promises that no other epoch begins before the grant has run out. */
#pragma once
#include "model/quick.h"
#include "orchestrator/state/core.h"

/* Notes when this member learns of a restart grant, by a command or by a snapshot. */
void voter_learn_restart_grant(struct core *core);
/* A new epoch was assigned, or this daemon has just started (`restarted`) and cannot know what it had granted. */
void voter_reset(struct core *core, bool restarted);
/* The voter releases no epoch for `lease_ms`. It needs this when the lease becomes shorter, because a member that has
 * not heard of the change still names the primary for the length of the old lease. */
void voter_keeps_longer_lease(struct core *core, uint32_t lease_ms);
/* Grants what `renew` asks for; false if that is not allowed. */
bool voter_grants(struct core *core, uint32_t from, const Renew *renew);
/* A renewal came from another member: answers it if the lease is granted. */
void voter_renewed(struct core *core, struct actions *actions, uint32_t from, const Renew *renew);
/* `from` says that it will never write in `epoch` again. */
void voter_relinquished(struct core *core, uint32_t from, uint32_t epoch);
/* The primary's daemon has started anew. What it said before does not count any more. */
void voter_primary_started(struct core *core);
/* Nothing that this voter granted keeps the next epoch from beginning. */
bool voter_expired(struct core *core);
