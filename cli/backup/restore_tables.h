/* `ttorch backup restore` with --into or --serve: asks, and starts backup/tables/tables_task.h. */
#pragma once
#include "backup/tables/backup_restore.h"

/* Returns an exit status only if the restore does not begin. */
int backup_restore(const struct restore_words *words, const struct restore_target *target, bool yes);
