/* Keeps router.json up to date. Another thread writes it, because the disk can be slow. */
#pragma once
#include <uv.h>

#include "config/router/state.h"

struct store {
    uv_loop_t *loop;
    const char *directory; /* "" = nothing is stored */
    uv_work_t work;
    char *newest;  /* the text that the file should have */
    char *writing; /* NULL = the other thread is idle */
    bool is_due, is_failing;
    status result;
    struct error error;
};

/* Creates the directory if it is missing. */
status store_open(struct store *store, uv_loop_t *loop, const char *directory, struct error *error) must_check;
/* Writes the file unless it already has this state. It logs a failure, and tries again at the next call. */
void store_save(struct store *store, const struct router_state *state);
