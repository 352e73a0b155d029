/* Tries what the applications of this host will do, as far as that is possible without their passwords. */
#pragma once
#include "config/router/state.h"

/* Warns on stderr of servers that do not answer, of certificates that clients would reject, and of a pg_hba.conf that
 * rejects this host. Fails if the primary cannot be reached. If the router `runs`, the login goes through it. */
status login_test_run(const struct router_state *state, bool runs, struct error *error) must_check;
/* How many warnings of the last test were certain. */
unsigned login_test_count_faults(void);
