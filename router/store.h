/* Keeps router.json up to date. Another thread writes it, because the disk can be slow. */
#pragma once
#include <limits.h>
#include <stdatomic.h>

#include "base/process/background.h"
#include "config/router/state.h"

struct store {
    const char *directory; /* "" = nothing is stored */
    struct background writer;
    char *newest; /* the text that the file should have */
    atomic_bool is_failing;
    char root_file[PATH_MAX];     /* the whole path, for URLs; "" without a directory */
    _Atomic uint32_t roots_check; /* of the roots in that file: see RouterReport */
};

/* Creates the directory if it is missing. */
status store_open(struct store *store, const char *directory, struct error *error) must_check;
/* Writes the file unless it already has this state. It logs a failure, and tries again at the next call. The options in
 * `state` get the path of this host's root. */
void store_save(struct store *store, struct router_state *state);
