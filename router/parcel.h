/* A parcel is one descriptor that holds any number of sockets, and a file that describes them. It survives the end of
 * its maker in systemd's store of descriptors, and an exec.
 *
 * It is one end of a socket pair, in whose queue the others wait as SCM_RIGHTS messages. */
#pragma once
#include <stddef.h>

#include "base/error.h"

/* The descriptors stay open for the caller. The parcel is closed on exec. */
status parcel_pack(int *ret_parcel, const int *fds, size_t count, struct error *error) must_check;
/* Returns copies of the descriptors in their order, in an array to be freed. The parcel keeps them too, so it is still
 * whole if this process fails to start. A parcel that was discarded has none. */
status parcel_peek(int parcel, int **ret_fds, size_t *ret_count, struct error *error) must_check;
/* Empties and closes the parcel. Until then, closing one of its sockets does not end the connection. */
void parcel_discard(int parcel);
