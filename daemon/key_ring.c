#include "daemon/key_ring.h"

#include <stdio.h>
#include <string.h>

_Static_assert(sizeof((Authority *)0)->root == AUTHORITY_LINE_MAX, "as in ttorch.options");
_Static_assert(sizeof((AuthorityKeys *)0)->lines[0] == AUTHORITY_LINE_MAX, "as in ttorch.options");

const char *key_ring_find(const struct key_ring *ring, const char *root) {
    for (unsigned i = 0; i < RING_KEYS; i++)
        if (certificate_has_key(root, ring->lines[i]))
            return ring->lines[i];
    return NULL;
}

void key_ring_prune(struct key_ring *ring, const Authority *authority) {
    const char *of_root = key_ring_find(ring, authority->root), *of_next = key_ring_find(ring, authority->next);
    for (unsigned i = 0; i < RING_KEYS; i++)
        if (ring->lines[i] != of_root && ring->lines[i] != of_next)
            explicit_bzero(ring->lines[i], sizeof ring->lines[i]);
}

void key_ring_add(struct key_ring *ring, const char *key) {
    for (unsigned i = 0; i < RING_KEYS; i++)
        if (ring->lines[i][0] == '\0') {
            snprintf(ring->lines[i], sizeof ring->lines[i], "%s", key);
            return;
        }
}
