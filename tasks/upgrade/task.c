#include "tasks/upgrade/task.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/point.h"
#include "base/str.h"
#include "pgctl/host/side_files.h"

static void find_server(const struct config *config, unsigned major, struct pg_server *server) {
    server->major = major;
    server->user = config->postgresql.superuser;
    STR_SET(server->socket_directory, "%s", config->postgresql.socket_directory);
    if (side_find_programs(config, major, server->programs, NULL) != OK)
        server->programs[0] = '\0';
}

void task_find_servers(struct task *task) {
    const struct config *config = task->config;
    find_server(config, task->order.live_major, &task->live);
    task->live.port = config->postgresql.port;
    STR_SET(task->live.data_directory, "%s", config->postgresql.data_directory);
    find_server(config, task->order.side_major, &task->side);
    task->side.port = task->order.keeper.port;
    side_path(config, SIDE_DATA, task->side.data_directory);
    /* Clients look for sockets where the live server has its own, and members can share that directory. */
    STR_SET(task->side.socket_directory, "%s", config->runtime_directory);
}

void task_tell(struct task *task, TaskState state) {
    task->report.task = task->order.task;
    task->report.turn = task->order.turn;
    task->report.state = state;
    if (task->channel < 0 && task->show != NULL)
        task->show(task);
    if (task->channel >= 0 &&
        send(task->channel, &task->report, sizeof task->report, MSG_NOSIGNAL) != (ssize_t)sizeof task->report)
        exit(EXIT_FAILURE);
}

void task_step(struct task *task, const char *format, ...) {
    STR_FORMAT_ARGUMENTS(task->report.step, sizeof task->report.step, format);
    task_tell(task, task->report.state);
    point_reach("upgrade", task->report.step);
}

void task_note_progress(struct task *task) {
    task->report.progress++;
    task_tell(task, task->report.state);
}

void task_add_finding(struct task *task, const struct error *error) {
    TaskReport *report = &task->report;
    if (report->findings_count == sizeof report->findings / sizeof *report->findings) {
        report->more_findings++;
        return;
    }
    Finding *finding = &report->findings[report->findings_count++];
    STR_SET(finding->text, "%s", error->text);
    STR_SET(finding->remedy, "%s", error->hint);
}

status task_break(struct task *task) {
    task->is_broken = true;
    return FAILED;
}

static void receive(const struct task *task, void *ret_bytes, size_t length) {
    if (recv(task->channel, ret_bytes, length, MSG_WAITALL) != (ssize_t)length)
        exit(EXIT_FAILURE);
}

void task_wait(struct task *task, unsigned wait_ms) {
    struct pollfd channel = {.fd = task->channel, .events = POLLIN};
    for (int timeout = (int)wait_ms; poll(&channel, 1, timeout) > 0; timeout = 0) {
        uint8_t news;
        receive(task, &news, sizeof news);
        if (news == TASK_NEWS_ORDER) {
            receive(task, &task->order, sizeof task->order);
            continue;
        }
        receive(task, task->renewed, sizeof *task->renewed);
        task->reloads++;
    }
}
