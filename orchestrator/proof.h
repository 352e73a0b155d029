/* Numbers identify WAL only while ttorch controls who writes it. A server that an operator promotes takes the next free
 * timeline, which the next epoch may get too; one that is started without standby.signal writes on the timeline that it
 * has. Such a data directory is *doubted* (pgctl/host/custody.h has the evidence), and so is one that ttorch adopts,
 * one that got WAL from the archive, and one that has received a timeline which ttorch did not give it.
 *
 * - A doubted standby follows a primary only after VERIFY has found its last WAL on that primary. That ends the doubt.
 *   Otherwise it is rewound or cloned.
 * - In a failover its answer counts only up to its *fork*: the place where it left the timelines that ttorch gave it.
 *   Without a known fork it covers only a rule by which no other member has the commits.
 * - It becomes primary as the *heir*: if its WAL contains the highest answer of all others. It then has every
 *   acknowledged commit, and what the operator wrote is not lost either.
 * - An heir brings WAL whose numbers other data directories may have used for other content. So every standby whose WAL
 *   ends before the timeline of that epoch is verified, too. */
#pragma once
#include "orchestrator/state/core.h"

/* ---- this member ---- */

bool proof_is_doubted(const struct core *core);
/* Numbers cannot show whether WAL that ends on this timeline here is part of the history. */
bool proof_is_needed(const struct core *core, uint32_t timeline);
/* The data directory may have commits that the primary lacks, whatever its numbers say: it is doubted, or it has
 * followed no primary since an heir took over. */
bool proof_is_open(const struct core *core);
/* As a detached standby whose WAL needs a proof: true once it was compared with the primary of the standing epoch. */
bool proof_has_verdict(const struct core *core, WalVerdict *ret_verdict);
/* As a detached standby in a sealed epoch: its WAL must be compared with the highest answer of the others. */
bool proof_is_due(const struct core *core);
/* Fills a VERIFY in, and returns the member whose WAL it reads. */
uint32_t proof_fill(const struct core *core, struct operation *operation);
void proof_done(struct core *core, const struct operation_result *result);
/* Adds to this member's observation, and takes back an answer that older releases would count by its numbers. */
void proof_tell(const struct core *core, Observation *own);

/* ---- all members ---- */

/* WAL that ends on a lower timeline may have the numbers of other WAL; 0 = none has. */
uint32_t proof_first_clear_timeline(const Topology *topology);
/* The doubted member that can become primary without losing anything; 0 = there is none. Its priority may be 0. */
uint32_t proof_find_heir(struct core *core, uint32_t skipped);
/* The number of the epoch that begins at `base`. It skips those whose timelines an operator's promotions or restores
 * have taken. */
uint32_t proof_next_epoch(const struct core *core, Position base);
/* Hosts that were reverted together have forgotten their later timelines, but the archive still has them. This is the
 * newest one that a member has found there when its ttorchd started; 0 = unknown. */
uint32_t proof_listed_timeline(const struct core *core);
/* A doubted member that may turn out to be the heir in a moment; 0 = there is none, or it has had its time. */
uint32_t proof_awaited_member(struct core *core, uint32_t skipped);
