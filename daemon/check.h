/* `ttorchd --check`: what the start will lack on this machine, beside a good settings file. Changes nothing. */
#pragma once
#include "config/config.h"

/* When run by root: becomes the user who will run ttorchd, because root may do what that user may not. */
status check_as_user(const char *file, struct error *error) must_check;
const char *check_user_name(void);

/* Complains on stderr of everything that is missing; FAILED if anything is. */
status check_machine(const struct config *config) must_check;
