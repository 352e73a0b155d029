/* The routers that can follow the cluster. The list is replicated, and lies beside the Topology in snapshots, because
 * it can be as large. A change names the state of the list on which its proposer has checked it (ChangeRouter.was), so
 * topology_apply decides about the command without the list. */
#pragma once
#include "model/topology.h"

#define REVOKED_MAX       256 /* removed keys that the list remembers */
#define REVOKED_BYTES     8   /* of each */
#define ROUTERS_BYTES_MAX (ROUTERS_MAX * (RouterKey_size + 2) + REVOKED_MAX * (REVOKED_BYTES + 2)) /* in a snapshot */

struct router_list {
    unsigned count;
    RouterKey list[ROUTERS_MAX]; /* in the order of their names */
    unsigned revoked_count;
    uint8_t revoked[REVOKED_MAX][REVOKED_BYTES]; /* the oldest first */
};

/* NULL if there is none. */
const RouterKey *routers_find(const struct router_list *routers, const char *name);
/* Whether a router with this key was removed. */
bool routers_have_revoked(const struct router_list *routers, const RouterKey *router);
/* The list is as this change wants it. */
bool routers_show(const struct router_list *routers, const ChangeRouter *change);
/* FAILED says why the list does not allow this change, and what to type. */
status routers_check(const struct router_list *routers, const ChangeRouter *change, struct error *error) must_check;
/* Carries out a command that topology_apply has applied. */
void routers_apply(struct router_list *routers, const ChangeRouter *change);

/* As fields of a snapshot, behind its other bytes. Returns how many bytes it has added. */
size_t routers_encode(const struct router_list *routers, uint8_t *buffer, size_t size);
/* From a whole snapshot; one of an older release gives an empty list. */
status routers_decode(struct router_list *ret_routers, const uint8_t *bytes, size_t length,
                      struct error *error) must_check;
