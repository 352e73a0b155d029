#include "daemon/stop.h"

#include <fcntl.h>
#include <sys/file.h>

#include "base/log.h"
#include "base/panic.h"
#include "base/str.h"
#include "config/marks.h"
#include "daemon/backup.h"
#include "daemon/task_runner.h"
#include "systemd/notify.h"

#define LEAVE_DEADLINE msec(30000)  /* SIGTERM: after this the daemon ends, whatever is still under way */
#define STOP_DEADLINE  msec(270000) /* but a fast stop of PostgreSQL gets this time without progress */

static void on_part_closed(void *user) {
    struct daemon *daemon = user;
    require(daemon->closing > 0);
    if (--daemon->closing == 0)
        uv_stop(daemon->loop);
}

void daemon_note_release(const struct daemon *daemon) {
    struct error error;
    bool is_released = core_is_released(&daemon->core);
    if ((is_released || daemon->core.synced) && mark_set(daemon->config, MARK_RELEASED, is_released, &error) != OK)
        log_error("%s", error.text);
}

/* `ttorch release` waits for this lock, because ttorchd can still write PostgreSQL's settings after it has closed its
 * socket. The descriptor stays open, so that the kernel drops the lock when ttorchd exits. */
static void hold_back_release(const struct config *config) {
    int fd = open(STR_FORMAT("%s/" MARK_RELEASED, config->data_directory), O_RDWR | O_CLOEXEC);
    if (fd >= 0)
        (void)flock(fd, LOCK_EX | LOCK_NB);
}

void daemon_end(struct daemon *daemon, bool keep, int exit_status, const char *why) {
    if (daemon->ending)
        return;
    daemon->ending = true;
    daemon->exit_status = exit_status;
    daemon_note_release(daemon);
    if (daemon->afterwards == AFTERWARDS_EXIT) {
        hold_back_release(daemon->config);
        log_line(exit_status == 0 ? LOG_LEVEL_NOTICE : LOG_LEVEL_ERROR, "exiting: %s", why);
        notify_stopping();
    }
    daemon->closing = 1; /* ourselves, so that parts which close at once do not stop the loop too early */
    uv_timer_stop(&daemon->bootstrap_timer); /* it would propose after `consensus` is freed */
    backup_close(daemon);
    window_close(daemon);
    child_cancel(&daemon->source.child);
    child_cancel(&daemon->source_watch.child);
    task_runner_close(daemon, keep);
    if (daemon->api != NULL) {
        daemon->closing++;
        api_close(daemon->api, on_part_closed, daemon);
    }
    if (daemon->publish != NULL) {
        daemon->closing++;
        publish_close(daemon->publish, !keep && daemon->afterwards == AFTERWARDS_EXIT, on_part_closed, daemon);
    }
    if (daemon->consensus != NULL) {
        daemon->closing++;
        if (daemon->core.leader)
            consensus_transfer(daemon->consensus, NULL);
        consensus_close(daemon->consensus, on_part_closed, daemon);
    }
    if (daemon->peers != NULL) {
        daemon->closing++;
        peers_close(daemon->peers, on_part_closed, daemon);
    }
    if (daemon->pgctl != NULL) {
        daemon->closing++;
        pgctl_thread_close(daemon->pgctl, keep, on_part_closed, daemon);
    }
    on_part_closed(daemon);
}

void daemon_limit_stop(struct daemon *daemon) {
    const struct core *core = &daemon->core;
    bool stops_server = core->op.running && core->op.operation.kind == OP_STOP;
    if (stops_server && core->facts.progress_at > daemon->stopping_since) {
        daemon->stopping_since = core->facts.progress_at;
        notify_extend(STOP_DEADLINE + LEAVE_DEADLINE);
    }
    if (time_now() > daemon->stopping_since + (stops_server ? STOP_DEADLINE : LEAVE_DEADLINE))
        daemon_end(daemon, false, 1, "the handover did not finish in time");
}

void daemon_again(struct daemon *daemon, enum afterwards afterwards, const char *why) {
    if (daemon->ending)
        return;
    log_warning("%s", why);
    daemon->afterwards = afterwards;
    (void)error_set(&daemon->refused, "%s", why);
    bool ends_server = afterwards == AFTERWARDS_LEAVE || afterwards == AFTERWARDS_PART ||
                       afterwards == AFTERWARDS_TAKE_OVER || afterwards == AFTERWARDS_REOPEN;
    daemon_end(daemon, !ends_server, 0, why);
}
