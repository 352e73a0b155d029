#include "backup/tables/tables_task.h"

#include <stdio.h>
#include <stdlib.h>

#include "backup/repository/backup_primary.h"
#include "backup/restore/restore_order.h"
#include "backup/restore/restored.h"
#include "backup/restore/sandbox.h"
#include "backup/tables/tables.h"
#include "worker/worker.h"

/* A restore also works if no ttorchd answers. */
static status make_plan(struct restore_plan *ret_plan, const struct backups *backups,
                        const struct restore_target *target, struct error *error) {
    const struct client client = backups_client(backups);
    auto_status *own = NULL;
    if (status_get(&client, &own, NULL) != OK) {
        backup_warn_unarchived("ttorchd does not answer on this host");
        return restore_plan_make(ret_plan, backups, NULL, target, error);
    }
    if (lineage_is_foreign(backups, own))
        backup_warn_unarchived("the repository is another cluster's");
    else
        backup_archive_now(backups, own->primary);
    return restore_plan_make(ret_plan, backups, &client, target, error);
}

static status restore(const struct backups *backups, const struct restore_words *words,
                      const struct restore_target *target, struct dump_file *file, struct error *error) {
    struct restored restored;
    struct restore_plan plan;
    if (make_plan(&plan, backups, target, error) != OK)
        return FAILED;
    if (words->into != NULL && tables_check_early(backups, &plan, words, error) != OK) {
        restore_plan_free(&plan);
        return FAILED;
    }
    fprintf(file->is_stream ? stderr : stdout, /* the stream can be the standard output */
            "Restoring into %s.restored, isolated from the cluster and the network.\n",
            backups->config->postgresql.data_directory);
    fflush(stdout);
    status result = restored_make(&restored, backups, "restored", &plan, error);
    restore_plan_free(&plan);
    if (result != OK)
        return FAILED;
    result = restore_hand_out(&restored, words, file, error);
    if (result == OK && restored_check_complete(&restored, error) != OK)
        result = error_hint(
            error, "The restored data lacks the commits after the gap. To protect them, run: ttorch backup now");
    restored_remove(&restored);
    return result != OK && restored_is_interrupted() ? error_set(error, "interrupted; nothing was changed") : result;
}

static void pass_order(struct worker_order *order, struct tables_task *task) {
    restore_order_host(order, &task->backups);
    restore_order_target(order, &task->target);
    ORDER_VALUE(order, task->file);
    ORDER_VALUE(order, task->words.accepts_weak_sandbox);
    order_text(order, &task->words.to_time);
    order_text(order, &task->words.to_xid);
    order_text(order, &task->words.database);
    order_text(order, &task->words.into);
    for (unsigned i = 0; i < RESTORE_TABLES_MAX; i++)
        order_text(order, &task->words.tables[i]);
}

status tables_task_start(struct tables_task *task, struct error *error) {
    struct worker_order order = order_begin();
    pass_order(&order, task);
    return restore_order_start(&order, WORKER_RESTORE_TABLES, &task->backups, error);
}

int tables_task_run(const char *argument) {
    static struct tables_task task; /* owns its parts until the process ends */
    struct worker_order order = order_accept(argument);
    struct error error;
    pass_order(&order, &task);
    if (task.words.accepts_weak_sandbox)
        sandbox_accept_weakness();
    status result = restore_order_end(&order, &task.backups, &error);
    if (result == OK)
        result = restore(&task.backups, &task.words, &task.target, &task.file, &error);
    backups_close(&task.backups);
    return result == OK ? EXIT_SUCCESS : worker_failed(&error);
}
