/* Notices hosts that have gone back in time, and copies of hosts. Two members that meet show each other their newest
 * committed command (committed.h), in a hello or in a refusal.
 *
 *   the other member has               this member
 *   a command that this one has        lets it in, unless it has forgotten something: hello.c
 *   a command behind this one's        lets it in, chooses no primary until it has caught up, and compares then
 *   another command at that index      refuses it, and does what model/sites/histories.h says
 */
#pragma once
#include "raft/internal.h"

/* Completes this member's identity. */
void meeting_fill(const struct consensus *consensus, PeerIdentity *ours);
/* FAILED: another host is connected under the name of the caller, so nothing that the caller says counts. */
status meeting_check_caller(struct consensus *consensus, struct member *member, const PeerIdentity *theirs,
                            struct refusal *refusal) must_check;
/* FAILED: the member has another history of this cluster. `says_diverged`: it has found that itself. */
status meeting_compare(struct consensus *consensus, struct member *member, const PeerIdentity *theirs,
                       bool says_diverged, struct refusal *refusal) must_check;
/* `member` is connected with another host under this member's name. */
void meeting_hear_of_original(struct consensus *consensus, const struct member *member, const PeerIdentity *theirs);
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
