/* The checks that need an empty cluster of the new version: whether pgBackRest knows that version, whether it loads the
 * libraries of the settings, and on the primary `pg_upgrade --check` and a restore of the schema. */
#pragma once
#include "upgrade/task.h"

/* It works in the upgrade directory, and removes that. FAILED has the first complaint. */
status empty_cluster_check(struct task *task, struct error *error) must_check;
/* Runs only the primary's checks, in the side that convert_create has just made. The side is of no use afterwards. */
status empty_cluster_try_upgrade(struct task *task, struct error *error) must_check;
