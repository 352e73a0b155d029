/* `ttorch backup repaired`: see backup/repository/backup_damage.h. */
#pragma once
#include <stdbool.h>

/* `yes` skips the question. Returns the exit status. */
int repaired_run(bool yes);
