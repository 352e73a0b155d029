/* Notices hosts that have gone back in time. Two members that meet show each other their newest
 * committed command (committed.h), in a hello or in a refusal.
 *
 *   the other member has               this member
 *   a command that this one has        lets it in, unless it has forgotten something: hello.c
 *   a command behind this one's        lets it in, chooses no primary until it has caught up, and compares then
 *   another command at that index      refuses it, and does what model/sites/histories.h says
 */
#pragma once
#include "raft/internal.h"

#define OUTLIVES_LINK msec(3000) /* net/ closes a silent connection sooner, so no older message arrives after this */

/* Completes this member's identity. */
void meeting_fill(const struct consensus *consensus, PeerIdentity *ours);
/* FAILED: the member has another history of this cluster. `says_diverged`: it has found that itself. */
status meeting_compare(struct consensus *consensus, struct member *member, const PeerIdentity *theirs,
                       bool says_diverged, struct refusal *refusal) must_check;
/* Makes members meet again that could not be compared at first. */
void meeting_tick(struct consensus *consensus, nsec now);

/* This member stops its PostgreSQL, and gives its Raft log up until an operator decides. `theirs` may be NULL. */
void meeting_stop(struct consensus *consensus, enum consensus_stop stop, const PeerIdentity *theirs, const char *why);
/* A connected voter has committed entries that the log here lacks, so this member must not win an election. */
bool meeting_forbids_lead(const struct consensus *consensus);
/* A member that has contact with a majority, or belongs to one, and refuses this member; NULL if there is none. */
const struct member *meeting_find_refusing(const struct consensus *consensus);
/* A member with another history, against which this one does not continue; NULL if there is none. */
const struct member *meeting_find_diverged(const struct consensus *consensus);
bool meeting_has_majority(const struct consensus *consensus);
/* Returns the result of the callback `find_primary`, or 0 without a majority. */
uint64_t meeting_find_primary(const struct consensus *consensus);
/* The other member's cluster descends from the same one as ours, and it uses its Raft log. */
bool meeting_is_related(const struct consensus *consensus, const PeerIdentity *theirs);
/* A member that answers from another side of this cluster, and has a majority there; NULL if there is none. */
const struct member *meeting_find_other_majority(const struct consensus *consensus);
