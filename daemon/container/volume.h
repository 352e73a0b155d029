/* The volume of a container has PostgreSQL's data directory, and ttorch's own directory beside it. */
#pragma once
#include "config/config.h"

/* As root: gives both directories to the user postgres, and becomes that user. Does nothing for other users. */
status volume_leave_root(const struct config *config, struct error *error) must_check;
/* Fails if this container would overlook data, or use that of another member. Changes nothing. */
status volume_check(const struct config *config, struct error *error) must_check;
/* Creates ttorch's directory, and locks it against other containers until this process and its forks have ended. */
status volume_claim(const struct config *config, struct error *error) must_check;
/* Whether this member has neither data nor a Raft log. */
bool volume_is_new(const struct config *config);
