/* Lines of pg_hba.conf that `ttorch config` has removed stay in the file as marked comments. */
#pragma once
#include "base/error.h"

/* Such a line follows this mark, and returns when HBA_REMOVED_LIST no longer has it. */
#define HBA_REMOVED_MARK "# removed by ttorch config: "

/* For a data directory that comes from elsewhere. This cluster does not know which lines were removed there, and would
 * bring them back. So they become plain comments. */
status hba_keep_removed(const char *data_directory, struct error *error) must_check;
