#include "tasks/table.h"

#include <locale.h>
#include <signal.h>
#include <sys/prctl.h>

#include "base/environment.h"
#include "base/person.h"
#include "base/str.h"
#include "base/terminal.h"
#include "client/alert_task.h"
#include "config/container/defaults.h"
#include "config/owner.h"
#include "pgctl/rehearsal/promotion_time.h"
#include "pgctl/rewind/rewind_task.h"
#include "tasks/backup/repository/backup_remote.h"
#include "tasks/backup/tables/backup_restore.h"
#include "tasks/backup/tasks/backup_run.h"
#include "tasks/backup/whole/whole_task.h"
#include "tasks/move_in/copy_settings.h"
#include "tasks/move_in/danger.h"
#include "tasks/move_in/look.h"
#include "tasks/upgrade/tasks/process.h"
#include "worker/worker.h"

#define PROCESS_NAME "ttorch-worker" /* scripts that look for ttorchd by its name must not find a worker */

static struct worker_call call;

static int run_backup(void) {
    auto_free struct config *config = backups_load_config(call.settings_file);
    if (config == NULL)
        return worker_fail(STR_FORMAT("%s is invalid, and it says where ttorchd listens", call.settings_file));
    const struct client client = backups_client(&(struct backups){.config = config});
    return backup_run(&client, call.settings_file, call.order);
}

static const struct {
    const char *name;
    int (*run)(void);                    /* returns the exit status */
    int (*run_order)(const char *order); /* the same, for a task that takes its order */
    bool is_of_command;                  /* `ttorch` starts it, and the task itself handles the loss of the terminal */
} tasks[] = {
    {WORKER_UPGRADE, upgrade_run_task},
    {WORKER_BACKUP, run_backup},
    {WORKER_RESTORE_WHOLE, .run_order = whole_task_run, .is_of_command = true},
    {WORKER_RESTORE_TABLES, .run_order = tables_task_run, .is_of_command = true},
    {WORKER_PROMOTION_TIME, .run_order = promotion_time_run},
    {WORKER_REWIND, .run_order = rewind_task_run},
    {WORKER_SOURCE_LOOK, look_at_source},
    {WORKER_SOURCE_DANGER, danger_find_host},
    {WORKER_SOURCE_SETTINGS, .run_order = copy_settings_into},
    {WORKER_WEBHOOK, alert_post},
    {WORKER_EMAIL, alert_mail},
};

static const char *get_settings_file(void) { return call.settings_file; }

/* A worker inherits the umask, the time zone, and the variables that override or replace the settings file. */
static void prepare_process(char **argv, bool is_of_command) {
    if (is_of_command) {
        terminal_guard_output();
    } else {
        signal(SIGHUP, SIG_IGN); /* a reload can reach a worker, because pidof finds it by the program's file */
        person_forget();
    }
    (void)prctl(PR_SET_NAME, PROCESS_NAME);
    str_print(argv[0], strlen(argv[0]) + 1, "%-*s", (int)strlen(argv[0]), PROCESS_NAME); /* for "ps aux" */
    signal(SIGPIPE, SIG_IGN);
    signal(SIGCHLD, SIG_DFL);
    config_guard_clients(config_become_owner);
    variables_take(get_settings_file);
    container_add_defaults();
    environment_clean();
    setlocale(LC_CTYPE, ""); /* libcurl converts international host names by it */
}

void tasks_run_if_worker(char **argv) {
    call.settings_file = getenv(BACKUP_REMOTE_VARIABLE);
    if (call.settings_file != NULL) { /* pgBackRest has chosen the arguments */
        prepare_process(argv, false);
        exit(backup_remote_run(call.settings_file, argv));
    }
    if (!worker_read_call(argv, &call))
        return;
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++)
        if (strcmp(call.task, tasks[i].name) == 0) {
            prepare_process(argv, tasks[i].is_of_command);
            exit(tasks[i].run != NULL ? tasks[i].run() : tasks[i].run_order(call.order));
        }
    exit(worker_fail(STR_FORMAT("there is no task \"%s\"", call.task)));
}
