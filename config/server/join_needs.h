/* Checks that a host which joins, or restores a backup, has what the cluster's databases need (config/needs.h). */
#pragma once
#include <stdbool.h>

#include "base/error.h"

struct host_lacks {
    char missing[400];    /* for people; "" = nothing */
    char other_glibc[64]; /* the version that has sorted the indexes, if this host has another one */
};

/* For the arguments, see below. */
void join_find_lacks(struct host_lacks *ret_lacks, const char *needs, const char *bin_directory, bool has_own_settings);
/* Fails with all that is missing. Warns on stderr if the host may sort text in another order: such a host can join,
 * because ttorch does not make it the primary. `bin_directory` has PostgreSQL's programs; NULL = it is not known.
 * `has_own_settings`: a server that already runs here does not use the files and preloaded libraries of the primary. */
status join_check_needs(const char *needs, const char *bin_directory, bool has_own_settings,
                        struct error *error) must_check;
