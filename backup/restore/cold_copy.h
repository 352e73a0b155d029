/* Copies the files of a standby that admits no session, so that pg_basebackup cannot do it. */
#pragma once
#include <stdbool.h>

#include "base/error.h"

/* The standby may run, but its replay must be held. Both `directory` and `tablespaces` are empty. The copy is
 * consistent at its minimum recovery point. */
status cold_copy(const char *data_directory, const char *directory, const char *tablespaces, bool (*must_end)(void),
                 struct error *error) must_check;
