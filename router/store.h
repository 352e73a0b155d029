/* Keeps router.json up to date. Another thread writes it, because the disk can be slow. */
#pragma once
#include <stdatomic.h>

#include "base/process/background.h"
#include "config/router/state.h"

struct store {
    const char *directory; /* "" = nothing is stored */
    struct background writer;
    char *newest; /* the text that the file should have */
    atomic_bool is_failing;
};

/* Creates the directory if it is missing. */
status store_open(struct store *store, const char *directory, struct error *error) must_check;
/* Writes the file unless it already has this state. It logs a failure, and tries again at the next call. */
void store_save(struct store *store, const struct router_state *state);
