/* Finds the person behind `sudo ttorch psql`. psql can start a shell, so a rule of sudo or doas for this command must
 * not run it as root. The command line is that person's too, and not root's. */
#pragma once
#include <sys/types.h>

#include "base/error.h"

/* Fails if that person's options would lend them the rights of root or of a third user. */
status caller_find(uid_t *ret_caller, struct error *error) must_check;
/* Prepares the process, which acts as the user who is to run psql. */
void caller_prepare_psql(uid_t caller);
