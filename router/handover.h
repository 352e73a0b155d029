/* Puts the listeners, the sessions and the routes into a parcel, and takes them out in the next process. So neither a
 * restart nor an upgrade ends a connection. */
#pragma once
#include "config/router/state.h"
#include "router/listeners.h"

/* Changes nothing, so the router can go on if the parcel cannot be delivered. */
status handover_pack(int *ret_parcel, const struct listeners *listeners, const struct sessions *sessions,
                     const struct router_state *state, struct error *error) must_check;

struct handover {
    int *fds; /* all of the parcel */
    size_t count;
    const int *listeners;
    unsigned listeners_count, sessions_count;
    bool has_state;
    struct router_state state;
    uint8_t *bytes; /* the file that describes them */
    size_t length, sessions_at;
};

/* Reads the parcel, and touches none of its sockets. An empty parcel gives an empty handover. */
status handover_read(struct handover *ret_handover, int parcel, struct error *error) must_check;
/* Continues the sessions, and frees the handover. The listeners belong to the caller. */
void handover_resume(struct handover *handover, struct sessions *sessions);
