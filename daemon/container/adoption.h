/* Whether a container may take over a data directory that another PostgreSQL has made. These functions start no server
 * on the data, and change nothing. */
#pragma once
#include "config/config.h"

#define ADOPT_VARIABLE "TTORCH_ADOPT_DATA"

/* Reads ADOPT_VARIABLE. Fails if its value is neither true nor false. */
status adoption_read_wish(bool *ret_is_wished, struct error *error) must_check;
/* Fails if `directory` has the data of another major version than this image's programs. */
status adoption_check_version(const struct config *config, const char *directory, struct error *error) must_check;
/* Fails if a server can still run in `directory`. */
status adoption_check_stopped(const char *directory, struct error *error) must_check;
/* Fails unless `directory` has the data of a primary of this version that has stopped cleanly, and that no other
 * program manages. */
status adoption_check_data(const struct config *config, const char *directory, struct error *error) must_check;
