#include "daemon/task_runner.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/names.h"
#include "daemon/backup.h"
#include "model/codec.h"
#include "pgctl/host/side_files.h"
#include "tasks/upgrade/task.h"
#include "worker/channel.h"
#include "worker/worker.h"

struct task_process {
    struct worker_channel *channel;
    UpgradeTask task;
    uint64_t turn;
    bool has_result;
};

static void end_process(struct daemon *daemon) {
    if (daemon->task == NULL)
        return;
    worker_channel_close(daemon->task->channel);
    free(daemon->task);
    daemon->task = NULL;
}

static void report_failure(struct daemon *daemon, UpgradeTask task, uint64_t turn, const struct error *error) {
    TaskReport *report = &inbox_add(&daemon->inbox, EVENT_TASK)->event.task;
    *report = (TaskReport){.task = task, .turn = turn, .state = TASK_FAILED, .findings_count = 1};
    STR_SET(report->findings[0].text, "its process has ended: %.160s", error->text);
    text_clean(report->findings[0].text);
}

static void on_ended(void *user, const struct error *how) {
    struct daemon *daemon = user;
    if (!daemon->task->has_result)
        report_failure(daemon, daemon->task->task, daemon->task->turn, how);
    end_process(daemon);
}

static void on_reported(void *user, void *bytes) {
    struct daemon *daemon = user;
    TaskReport *report = bytes;
    daemon->task->has_result = report->state >= TASK_DONE;
    texts_clean(TaskReport_fields, report);
    inbox_add(&daemon->inbox, EVENT_TASK)->event.task = *report;
}

static void send_settings(struct daemon *daemon) {
    auto_free struct config *settings = backup_config(daemon->config);
    worker_channel_send(daemon->task->channel, settings, sizeof *settings);
}

static status begin_process(struct daemon *daemon, const struct task_order *order, struct error *error) {
    const struct worker_channel_config config = {.task = WORKER_UPGRADE,
                                                 .report_size = sizeof(TaskReport),
                                                 .reported = on_reported,
                                                 .ended = on_ended,
                                                 .user = daemon};
    daemon->task = memory_zeroed(sizeof *daemon->task);
    *daemon->task = (struct task_process){.task = order->task, .turn = order->turn};
    if (worker_channel_open(&daemon->task->channel, daemon->loop, &config, error) != OK)
        return FAILED;
    send_settings(daemon);
    return OK;
}

void task_runner_order(struct daemon *daemon, const struct task_order *order, bool is_new) {
    struct error error;
    if (is_new)
        end_process(daemon);
    if (is_new && order->task != TASK_NONE && begin_process(daemon, order, &error) != OK) {
        end_process(daemon);
        report_failure(daemon, order->task, order->turn, &error);
    }
    if (daemon->task != NULL && !is_new)
        worker_channel_send(daemon->task->channel, &(uint8_t){TASK_NEWS_ORDER}, 1);
    if (daemon->task != NULL)
        worker_channel_send(daemon->task->channel, order, sizeof *order);
    else if (daemon->core.removed)
        task_runner_close(daemon, false);
}

void task_runner_reload(struct daemon *daemon) {
    if (daemon->task == NULL)
        return;
    worker_channel_send(daemon->task->channel, &(uint8_t){TASK_NEWS_SETTINGS}, 1);
    send_settings(daemon);
}

void task_runner_close(struct daemon *daemon, bool keep) {
    end_process(daemon);
    if (!keep && daemon->core.facts.has_side)
        side_interrupt(daemon->config);
}
