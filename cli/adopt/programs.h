/* What `ttorch init` and `ttorch join` check before they write anything: ttorchd's user, PostgreSQL's programs, and a
 * data directory that the operator has chosen. */
#pragma once
#include "base/error.h"

/* Root needs the user who runs ttorchd. Anybody else runs ttorchd himself. */
status programs_check_user(struct error *error) must_check;
/* Whether that user can run all programs that ttorchd needs. */
status programs_check(const char *programs, struct error *error) must_check;
/* Finds and checks them. `given` is the directory from --bin-directory, or NULL. `major` is the version that the data
 * needs, or 0. `usual` is tried before the search, unless it is NULL. */
status programs_choose(char ret_programs[static PATH_MAX_LENGTH + 1], const char *given, const char *usual,
                       unsigned major, struct error *error) must_check;
/* Whether ttorchd can create or use a PostgreSQL in the directory from --data-directory. */
status programs_check_place(const char *data_directory, const char *programs, struct error *error) must_check;
