/* ttorchd: opens the parts, runs one loop, takes events out of one inbox, and turns each action of the core into one
 * call. */
#pragma once
#include <stddef.h>

#include "api/api.h"
#include "config/config.h"

/* Runs until a signal, an operator or a failure ends it. Takes over `config`, which must be on the heap. Returns the
 * exit status. */
int daemon_run(struct config *config, bool is_last_good);

/* Path of ttorch-guard: beside ttorchd, or in the build tree where meson puts it. */
status daemon_find_guard(char *buffer, size_t size, struct error *error) must_check;
