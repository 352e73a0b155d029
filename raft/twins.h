/* Notices two hosts that run under one member's name, as after a clone of a virtual machine. The copy stops, and no
 * member obeys it. A host is the copy if:
 *
 *   - it calls a member that is connected with the other host;
 *   - it calls from a new address, and has another primary than the member that it calls;
 *   - it finds the other host, with a majority, at its own recorded address (peers_call_twin). A copy of the only
 * voter, or of all hosts, has no other way to learn that. */
#pragma once
#include "raft/internal.h"

/* Returns a digest of where a member listens, for PeerIdentity. */
uint32_t twins_digest_address(const struct member *member);
/* FAILED: the caller may be a copy, so nothing that it says counts. */
status twins_check_caller(struct consensus *consensus, struct member *member, const PeerIdentity *theirs,
                          struct refusal *refusal) must_check;
/* `member` has refused this host as a copy. */
void twins_hear_verdict(struct consensus *consensus, const struct member *member, const PeerIdentity *theirs);
/* A host with this member's name has answered at its recorded address. */
void twins_hear_twin(struct consensus *consensus, const PeerIdentity *theirs);
/* Ends the calls to the recorded address once clients can rely on this host. */
void twins_tick(struct consensus *consensus, nsec now);
