/* The task CHECK (model/upgrade/order.h). */
#pragma once
#include "upgrade/task.h"

/* After failed checks it returns FAILED without a text: the report has the findings. */
status check_run(struct task *task, struct error *error) must_check;
/* An upgrade in place allows DDL. If a schema has changed since its last check, this checks the schemas again, and
 * leaves a new empty cluster as the side. */
status check_later_ddl(struct task *task, struct error *error) must_check;
/* On the way back: can the old version use this host's access rules? */
status check_access_rules(const struct task *task, struct error *error) must_check;
/* Repeats the quick checks of the host, whose results can change before a switch. It needs the side's data directory.
 */
status check_again(const struct task *task, struct error *error) must_check;
