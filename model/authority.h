/* The cluster's own CA, as far as it is public. docs/TLS.md describes it for users.
 *
 *   (none) --create, restore--> root --replace--> root + next --switch--> root + former --drop--> root
 *
 * Clients get all recorded roots, so at each step they accept the certificates from before and after it. */
#pragma once
#include "model/topology.h"

#define PROTOCOL_OF_AUTHORITY 4
#define AUTHORITY_ROOTS_MAX   (2 * sizeof((Authority *)0)->root) /* a replacement has two roots at a time */

/* What an operator asks for. */
struct authority_order {
    enum authority_step {
        AUTHORITY_CREATE,
        AUTHORITY_RESTORE,
        AUTHORITY_REPLACE,
        AUTHORITY_SWITCH,
        AUTHORITY_DROP
    } step;
    Authority restored; /* these two only with AUTHORITY_RESTORE */
    AuthorityKeys keys;
};

static inline bool authority_exists(const Authority *authority) { return authority->root[0] != '\0'; }
/* Returns `ret_roots`, with the roots that clients must accept and a space between them. The signing one is first. */
const char *authority_list_roots(const Authority *authority, char ret_roots[static AUTHORITY_ROOTS_MAX]);
/* Whether that member may have the private keys. Accepts NULL. */
bool authority_is_kept_by(const Member *member);
/* Whether the cluster has an observer. Each one gets the secrets of the backup repository. */
bool authority_repository_is_shared(const Topology *topology);
