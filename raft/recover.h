/* The majority of the voters is gone for good, and an operator goes on with one member (`consensus_recover`). Safe
 * against a crash after any step:
 *
 *   survivor                                           new hosts, or old ones that rejoin
 *   another cluster id, line + 1, recovering=1 on disk
 *   a configuration with itself as the only voter is appended to its log, at each start
 *   leader: the callback `recovered` has that recorded
 *   recovering=0 on disk
 *                <-------------------------------      hello: fresh, or rejoining
 *   Readmit, bootstrap, added, made a voter: see rejoin.h
 *
 * The members that were lost may come back with their old log, and be a majority of what the cluster was. Nothing can
 * stop them while they hear of nobody else. The first hello between them and a member of the newer line tells them, and
 * they give up what they have. It also tells a follower (model/sites/rejoiners.h) to rejoin by itself. */
#pragma once
#include "raft/internal.h"

/* A hello came with the id of another cluster: says which of the two members was left behind. This one
 * stops only for a `member` of its cluster, which has a peer. */
void recover_compare(struct consensus *consensus, const struct member *member, const PeerIdentity *theirs,
                     struct refusal *refusal);
/* `member` says that the cluster was begun anew without this one. `theirs` may be NULL. */
void recover_replaced(struct consensus *consensus, const struct member *member, const PeerIdentity *theirs,
                      enum consensus_verdict verdict);
/* What this member tells `member`, in case that one was left behind. */
enum consensus_verdict recover_judge(const struct consensus *consensus, const struct member *member);
/* One of the two may have been replaced before, and may now rejoin by itself. */
void recover_call_back(struct consensus *consensus, const struct member *member, const PeerIdentity *theirs,
                       struct refusal *refusal);
void recover_tick(struct consensus *consensus);
/* An independent copy keeps away from the members that it has left in the original cluster. */
bool recover_avoids(const struct consensus *consensus, const struct member *member);
/* Adds to the status whether a majority answers, who is missing, and which other histories there are. */
void recover_describe(const struct consensus *consensus, struct consensus_status *status_now);
/* What to type if the Raft log cannot be used. */
const char *recover_find_remedy(const struct consensus *consensus);
/* A member of another cluster with as many recoveries has refused this one. */
bool recover_has_rival(const struct consensus *consensus);
