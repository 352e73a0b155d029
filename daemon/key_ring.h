/* The private keys of the cluster's CA that this member has in memory. Keys and roots are lines: see net/certificate.h.
 */
#pragma once
#include "model/authority.h"
#include "net/certificate.h"

#define RING_KEYS 4 /* of the root and the next one, and of two that a restore proposes */

struct key_ring {
    char lines[RING_KEYS][AUTHORITY_LINE_MAX];
};

/* NULL if the ring lacks the key of that root. */
const char *key_ring_find(const struct key_ring *ring, const char *root);
/* Forgets the keys that `authority` does not use. */
void key_ring_prune(struct key_ring *ring, const Authority *authority);
/* Does nothing if the ring is full. */
void key_ring_add(struct key_ring *ring, const char *key);
