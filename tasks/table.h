/* The one table of the worker's tasks (worker/worker.h). It lies above the engines. ttorchd and ttorch both link it, so
 * each can start a worker. */
#pragma once

/* `main` calls this before it reads variables. In a worker, this runs the task and exits; otherwise it returns. */
void tasks_run_if_worker(char **argv);
