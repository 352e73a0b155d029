/* A round runs the checks one after the other. What it has found takes the place of what the last round had found. */
#include "pgctl/rehearsal/rehearse.h"

#include <string.h>

#include "base/period.h"
#include "base/point.h"
#include "pgctl/op/op.h"
#include "pgctl/rehearsal/rehearse_checks.h"
#include "pgctl/repair/reserve.h"
#include "pgctl/state/services.h"

#define FIRST_MS        200  /* after a start, or with no kept session: from then on there is a way in */
#define CHANGE_MS       1000 /* by then an editor has written the whole file */
#define BUSY_MS         100  /* an operation is under way */
#define AWAITED_MS      7000 /* a rolling restart waits no longer for a round: a file may change all the time */
#define FULL_ROUNDS_MAX 2    /* for a checkup: the second round tries the needs that the first has fetched */

static void tick(uv_timer_t *timer);

static void begin_in(struct rehearsal *rehearsal, unsigned after_ms) {
    uv_timer_start(&rehearsal->tick, tick, after_ms, 0);
}

/* ---- a round ---- */

static void round_end(struct rehearsal *rehearsal) {
    bool again = rehearsal->again;
    rehearsal->check = -1;
    rehearsal->again = false;
    if (again && rehearsal->full_round > 0 && rehearsal->full_rounds_left == 0)
        rehearsal->full_rounds_left = rehearsal->full_round - 1;
    rehearsal->full_round = 0;
    rehearsal->problems = rehearsal->found;
    if (!again) { /* else it began before the last change, and the first round after a change checks more */
        rehearsal->rounds++;
        rehearsal->awaited_until = 0;
    }
    pgctl_tell_facts(rehearsal->pgctl);
    point_reach("rehearsal", "end");
    const struct serving *serving = &rehearsal->serving;
    bool has_work = rehearsal->found.count > 0 || serving->problems.count > 0 || serving->is_behind ||
                    serving->is_awaited || rehearsal->lacks_list;
    if (rehearsal->full_rounds_left > 0)
        begin_in(rehearsal, 0);
    else
        begin_in(rehearsal, again ? CHANGE_MS : period_ms(has_work ? PERIOD_REHEARSAL_TROUBLE : PERIOD_REHEARSAL));
}

/* Reports a problem that prevents a promotion at once. The rest of the round may take seconds, and in that time the
 * status must not name this member as the next primary. */
static void tell_hindrance(struct rehearsal *rehearsal) {
    const Problem *found = problem_against_failover(rehearsal->found.list, rehearsal->found.count);
    if (found == NULL || problem_against_failover(rehearsal->problems.list, rehearsal->problems.count) != NULL)
        return;
    problem_put(&rehearsal->problems, found);
    pgctl_tell_facts(rehearsal->pgctl);
}

static void check_next(struct rehearsal *rehearsal) {
    tell_hindrance(rehearsal);
    const struct check *check = &rehearse_checks[++rehearsal->check];
    rehearsal->tries = 0;
    memset(rehearsal->missed, 0, sizeof rehearsal->missed);
    if (check->name != NULL)
        check->begin(rehearsal);
    else
        round_end(rehearsal);
}

static void on_file_changed(uv_fs_event_t *watch, const char *name, not_used int events, int failed) {
    if (failed == 0 && name != NULL && is_settings_file(name))
        pgctl_rehearse_soon(((struct rehearsal *)watch->data)->pgctl);
}

/* After a clone there is another directory in the place of the one that was watched. */
static void watch_files(struct rehearsal *rehearsal) {
    if (rehearsal->watches)
        return;
    uv_fs_event_stop(&rehearsal->watch);
    rehearsal->watches =
        uv_fs_event_start(&rehearsal->watch, on_file_changed, rehearsal->config->postgresql.data_directory, 0) == 0;
}

static void tick(uv_timer_t *timer) {
    struct rehearsal *rehearsal = timer->data;
    if (!pgctl_server_running(rehearsal->pgctl) || !(rehearsal->probe->answered || rehearsal->probe->is_refused))
        return;                                        /* pgctl_rehearse_soon is called when that changes */
    if (pgctl_server_is_untouched(rehearsal->pgctl)) { /* it runs on when the cluster takes it */
        begin_in(rehearsal, CHANGE_MS);
        return;
    }
    if (pgctl_is_busy(rehearsal->pgctl) || rehearsal->op->queues_logins_until != 0 ||
        time_now() < rehearsal->not_before) {
        begin_in(rehearsal, BUSY_MS);
        return;
    }
    point_reach("rehearsal", "begin");
    watch_files(rehearsal);
    rehearsal->full_round = rehearsal->full_rounds_left;
    rehearsal->full_rounds_left = rehearsal->peers_tried = 0;
    if (rehearsal->full_round > 0)
        rehearsal->rounds = 0;
    memset(&rehearsal->found, 0, sizeof rehearsal->found);
    rehearsal->check = -1;
    check_next(rehearsal);
}

static void on_changed(uv_async_t *changed) {
    struct rehearsal *rehearsal = changed->data;
    rehearsal->rounds = 0;
    if (rehearsal->awaited_until == 0)
        rehearsal->awaited_until = time_now() + msec(AWAITED_MS);
    if (rehearsal->check >= 0)
        rehearsal->again = true;
    else
        begin_in(rehearsal, rehearsal->watches && reserve_has(rehearsal->pgctl, RESERVE_SQL) ? CHANGE_MS : FIRST_MS);
}

void rehearse_all_checks(struct rehearsal *rehearsal) {
    rehearsal->full_rounds_left = FULL_ROUNDS_MAX;
    if (rehearsal->check < 0)
        begin_in(rehearsal, 0);
}

bool rehearse_owes_round(const struct rehearsal *rehearsal) {
    return rehearsal->full_rounds_left > 0 || rehearsal->full_round > 0;
}

void rehearse_server_changed(struct rehearsal *rehearsal) {
    rehearse_check_cancel(rehearsal);
    uv_timer_stop(&rehearsal->tick);
    rehearsal->check = -1;
    rehearsal->rounds = rehearsal->full_round = 0;
    rehearsal->awaited_until = 0;
    rehearsal->watches = rehearsal->again = rehearsal->settings_kept = rehearsal->keeps_former_tls = false;
    serving_expect(rehearsal);
    rehearsal->start_due = time_now() + msec(REHEARSE_START_MS);
    memset(&rehearsal->problems, 0, sizeof rehearsal->problems);
}

/* ---- opening ---- */

void rehearse_open(struct rehearsal *rehearsal) {
    uv_async_init(rehearsal->loop, &rehearsal->changed, on_changed);
    uv_timer_init(rehearsal->loop, &rehearsal->tick);
    uv_timer_init(rehearsal->loop, &rehearsal->pause);
    uv_fs_event_init(rehearsal->loop, &rehearsal->watch);
    rehearsal->changed.data = rehearsal->tick.data = rehearsal->pause.data = rehearsal->watch.data = rehearsal;
    rehearsal->check = -1;
    rehearsal->next = check_next;
    serving_expect(rehearsal);
}

void rehearse_close(struct rehearsal *rehearsal) {
    rehearse_check_cancel(rehearsal);
    serving_close(rehearsal);
    resolver_close(&rehearsal->resolver);
    uv_close((uv_handle_t *)&rehearsal->changed, NULL);
    uv_close((uv_handle_t *)&rehearsal->tick, NULL);
    uv_close((uv_handle_t *)&rehearsal->pause, NULL);
    uv_close((uv_handle_t *)&rehearsal->watch, NULL);
}
