/* Tries the step at which pg_upgrade can fail although its --check has passed: the dump and restore of the schema. */
#pragma once
#include "upgrade/task.h"

/* Restores the roles and all schemas of the running live server into the side, which convert_create has just made, and
 * which is of no use afterwards. `superuser` is the role that initdb has created. If several databases fail, `error`
 * names the last one, and the task's report has the others. */
status schema_restore_try(struct task *task, const char *superuser, struct error *error) must_check;
