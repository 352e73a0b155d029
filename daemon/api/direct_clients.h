/* Finds the clients that reach the primary without a router, and that a change of primary can leave behind.
 *
 * PostgreSQL cannot tell whether a client knows other hosts. A client is a role at an address. If it appears on a new
 * primary soon after a change, doctor stops naming it, and all members remember that. Plans still name it, because an
 * operator may have edited its host, or several programs may share the role and the address. */
#pragma once
#include "model/view.h"

#define DIRECT_CLIENTS_MAX   pb_arraysize(DirectClients, named)
#define DIRECT_CLIENTS_DELAY 7 /* looks, within which each router sends a report */

/* All zeros is a valid start. */
struct direct_clients {
    unsigned count;
    struct direct_client {
        struct client_group group;
        nsec seen_at, program_seen_at; /* the latter: as more than a local psql; 0 = never */
        bool is_identified;            /* its port was not that of the router on its host */
    } list[DIRECT_CLIENTS_MAX];
    struct client_facts waiting[DIRECT_CLIENTS_DELAY]; /* groups from routers' hosts, until their next report */
    unsigned looks;
    DirectClients former; /* what the primary reported when this member last was its standby, */
    nsec former_at;       /* and when that was */
    DirectClients news;   /* for the other members */
};

/* To be called every second. */
void direct_clients_look(struct direct_clients *clients, const struct view *view);
/* NULL = there is no primary. The texts read "app at 10.0.0.4, report at 10.0.0.9 (last seen 3 min ago)", or "". */
const DirectClients *direct_clients_of_primary(const struct direct_clients *clients, const struct view *view);
