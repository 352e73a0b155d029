/* Whether this PostgreSQL archives, as far as the settings of the cluster and of this host say. */
#pragma once
#include <stdio.h>

#include "config/config.h"

bool archiving_is_wanted(const struct config *config);
/* Prints archive_command once more, behind a guard that fails outside of ttorch's control. With only a library it
 * prints an empty command: PostgreSQL 16 and later archives nothing if it has both. */
void archiving_print(FILE *out, const struct config *config, bool is_primary);
/* Returns the value of a setting as the user gave it. */
const char *archiving_skip_guard(const char *value);
