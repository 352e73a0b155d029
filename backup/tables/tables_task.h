/* The worker's task that restores a copy beside the cluster, and dumps or serves that copy. */
#pragma once
#include "backup/tables/backup_restore.h"

struct tables_task {
    struct backups backups;
    struct restore_words words;
    struct restore_target target;
    struct dump_file file; /* as it was before the question */
};

/* This process becomes the worker, so the terminal and its signals reach the task. The caller holds the lock
 * "restored". Returns only with FAILED. */
status tables_task_start(struct tables_task *task, struct error *error) must_check;
/* In the worker. Returns the exit status. */
int tables_task_run(const char *order);
