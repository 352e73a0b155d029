/* FEED. It watches through one session on each server. If either ends, the task fails, and ttorchd starts it again. */
#include <inttypes.h>

#include "base/file.h"
#include "base/str.h"
#include "base/time.h"
#include "pgctl/host/side_files.h"
#include "postgres/files/wal_end.h"
#include "tasks/upgrade/link/subscription.h"
#include "tasks/upgrade/side/side.h"
#include "tasks/upgrade/subscribers/subscribers.h"
#include "tasks/upgrade/tasks/feed.sql.h"
#include "tasks/upgrade/tasks/logical.h"

#define LEVEL_LOOK_MS  1000
#define BEHIND_LOOK_MS 100
#define LEVEL_MS       2500 /* the side is level if it reaches a position of the live server within this time */
#define TEND_MS        3000
#define TROUBLE_MS     3000
#define DROPPED_WORDS  "gave up the WAL for a standby's copy, as the disk was nearly full"
#define APPLIED_FILE   "applied" /* `copy`, and a position up to which the side had its applied commits on disk */

struct feed {
    struct task *task;
    PGconn *live, *side;
    struct databases subscribed; /* without sessions */
    uint64_t goal;               /* an earlier end of the live WAL */
    nsec goal_at, tended_at, watched_at;
    unsigned reloads, watches;
    bool has_dropped_slots;
    off_t log_start;            /* earlier errors in the side's log can be those of another copy */
    uint64_t applied, recorded; /* in the side's WAL */
};

/* ---- a side that has lost WAL ----
 * A slot never sends again what the side has confirmed, so such a side would continue without those commits. */

static status check_applied(struct task *task, struct error *error) {
    char path[PATH_MAX];
    auto_free char *text = file_read(side_path(task->config, APPLIED_FILE, path));
    uint64_t copy = 0, applied = 0;
    bool is_known = text != NULL && sscanf(text, "%" SCNu64 " %" SCNu64, &copy, &applied) == 2;
    if (side_read_mark(task->config) != task->order.copy)
        error_set(error, "the copy for PostgreSQL %u is missing on this host", task->side.major);
    else if (is_known && copy == task->order.copy && wal_end_read(task->side.data_directory).lsn < applied)
        error_set(error, "the copy for PostgreSQL %u has lost commits that it had confirmed", task->side.major);
    else
        return OK;
    return task_break(task);
}

static status record_applied(struct feed *feed, struct error *error) {
    char path[PATH_MAX];
    auto_clear PGresult *row = db_ask(feed->side, FEED_SIDE_POSITIONS_SQL, NULL, error);
    if (row == NULL)
        return FAILED;
    uint64_t on_disk = feed->applied <= row_number(row, 0, "flushed") ? feed->applied : 0;
    feed->applied = row_number(row, 0, "applied");
    if (on_disk <= feed->recorded)
        return OK;
    feed->recorded = on_disk;
    return file_replace(side_path(feed->task->config, APPLIED_FILE, path),
                        &(struct file_options){0600, (uid_t)-1, (gid_t)-1, .no_fsync = true},
                        STR_FORMAT("%" PRIu64 " %" PRIu64 "\n", feed->task->order.copy, on_disk), error);
}

/* ---- the start ---- */

/* A database that was created later has no slot. The comparison before a switch reports it. */
static status keep_subscribed(struct feed *feed, struct error *error) {
    struct databases *databases = &feed->subscribed;
    status result = OK;
    unsigned count = 0;
    EACH_DATABASE(database, databases) {
        uint64_t exists = 0;
        if (result == OK)
            result = db_ask_number(feed->side, FEED_IS_SUBSCRIBED_SQL,
                                   DB_PARAMETERS(STR_FORMAT("%" PRIu32, database->oid)), &exists, error);
        if (exists != 0)
            databases->list[count++] = *database;
        else
            PQfinish(database->live);
    }
    databases->count = count;
    return result;
}

/* A switch that was called off leaves slots on the side, and can leave the subscriptions disabled. */
static status undo_switch(struct feed *feed, struct error *error) {
    struct task *task = feed->task;
    if (databases_open(&feed->subscribed, &task->live, NULL, error) != OK || keep_subscribed(feed, error) != OK ||
        link_slots_drop(feed->side, error) != OK)
        return FAILED;
    EACH_DATABASE(database, &feed->subscribed) {
        database->side = db_connect(&task->side, database->name, error);
        if (database->side == NULL || link_enable(task, database, error) != OK)
            return FAILED;
    }
    if (feed->subscribed.count == 0) {
        error_set(error, "the copy for PostgreSQL %u has no subscriptions", task->side.major);
        return task_break(task);
    }
    if (users_take_back(&feed->subscribed, error) != OK)
        return FAILED;
    EACH_DATABASE(database, &feed->subscribed) {
        PQfinish(database->live);
        PQfinish(database->side);
        database->live = database->side = NULL;
    }
    return OK;
}

/* ---- watching ---- */

struct progress {
    uint64_t end, applied;          /* of the live WAL, and of the database that lags most */
    const struct database *stopped; /* it lacks the goal, and its worker does not stay connected */
    unsigned stopped_count;
};

static status look_at_database(struct feed *feed, const struct database *database, struct progress *progress,
                               struct error *error) {
    char slot[LINK_SLOT_MAX];
    struct database watched = *database;
    watched.live = feed->live;
    link_slot_name(feed->task->live.major, database, slot);
    auto_clear PGresult *row = db_ask(feed->live, FEED_SENDER_SQL, DB_PARAMETERS(slot), error);
    if (row == NULL)
        return FAILED;
    bool exists = PQntuples(row) > 0, sends = exists && row_bool(row, 0, "sends");
    uint64_t applied = exists ? row_number(row, 0, "applied") : 0;
    if (applied < feed->goal && !(exists && row_bool(row, 0, "stays"))) {
        progress->stopped = database;
        progress->stopped_count++;
    }
    progress->applied = applied < progress->applied ? applied : progress->applied;
    return sends ? OK : link_slot_check(feed->task, &watched, 0, error);
}

static status look(struct feed *feed, struct error *error) {
    struct task *task = feed->task;
    struct progress progress = {0};
    TaskReport before;
    memcpy(&before, &task->report, sizeof before);
    if (db_ask_number(feed->live, "SELECT pg_current_wal_flush_lsn() - '0/0'", NULL, &progress.end, error) != OK)
        return FAILED;
    if (feed->goal == 0)
        feed->goal = progress.end, feed->goal_at = time_now();
    progress.applied = progress.end;
    EACH_DATABASE(database, &feed->subscribed) {
        if (look_at_database(feed, database, &progress, error) != OK)
            return FAILED;
    }
    uint64_t age_ms = msec_between(feed->goal_at, time_now());
    bool has_reached = progress.applied >= feed->goal;
    if (has_reached)
        feed->goal = progress.end, feed->goal_at = time_now();
    if (has_reached || age_ms > LEVEL_MS)
        task->report.state = has_reached && age_ms <= LEVEL_MS ? TASK_READY : TASK_RUNS;
    const struct database *stopped = age_ms > TROUBLE_MS ? progress.stopped : NULL;
    link_report_trouble(task, NULL);
    /* The log does not tell to which database an error belongs. */
    if (stopped != NULL && progress.stopped_count == 1 && link_check_stop(task, stopped, feed->log_start, error) != OK)
        return FAILED;
    link_report_trouble(task, stopped != NULL ? stopped->name : NULL);
    task->report.lag_bytes = progress.end - progress.applied;
    STR_SET(task->report.step, "%s",
            task->report.state == TASK_READY   ? (feed->has_dropped_slots ? DROPPED_WORDS : "")
            : task->report.findings_count != 0 ? "it does not apply changes"
                                               : "catching up");
    if (memcmp(&before, &task->report, sizeof before) != 0)
        task_tell(task, task->report.state);
    return record_applied(feed, error);
}

/* The side gets new members, and loses the slots of those that have left. */
static status tend_side(struct feed *feed, struct error *error) {
    if (msec_between(feed->tended_at, time_now()) < TEND_MS)
        return OK;
    feed->tended_at = time_now();
    return side_start(feed->task, SERVER_ROLE_PRIMARY, error);
}

static status spare_disk(struct feed *feed, struct error *error) {
    const struct task *task = feed->task;
    return task->order.is_short_of_room ? disk_use_drop_slots(task, feed->side, &feed->has_dropped_slots, error) : OK;
}

/* Checks all databases at first. Each check needs a login, so later calls take one database after another. */
static status watch_publications(struct feed *feed, struct error *error) {
    const struct databases *databases = &feed->subscribed;
    require(databases->count > 0);
    while (feed->watches < databases->count || msec_between(feed->watched_at, time_now()) >= TEND_MS) {
        if (publication_watch(feed->task, &databases->list[feed->watches++ % databases->count], error) != OK)
            return FAILED;
        feed->watched_at = time_now();
    }
    return OK;
}

/* The side reads a renewed certificate when it reloads. */
static status renew_secrets(struct feed *feed, struct error *error) {
    bool was_reloaded = feed->reloads != feed->task->reloads;
    feed->reloads = feed->task->reloads;
    if (was_reloaded && db_run(feed->side, "SELECT pg_reload_conf()", error) != OK)
        return FAILED;
    return side_carry_password(feed->task, feed->live, feed->side, error);
}

status link_feed(struct task *task, struct error *error) {
    struct feed feed = {.task = task};
    (void)link_has_new_error(task, &feed.log_start);
    if (check_applied(task, error) == OK && tend_side(&feed, error) == OK &&
        (feed.live = db_connect(&task->live, "postgres", error)) != NULL &&
        (feed.side = db_connect(&task->side, "postgres", error)) != NULL && undo_switch(&feed, error) == OK)
        while (renew_secrets(&feed, error) == OK && watch_publications(&feed, error) == OK &&
               spare_disk(&feed, error) == OK && look(&feed, error) == OK && tend_side(&feed, error) == OK) {
            bool is_close = task->report.state != TASK_READY && msec_between(feed.goal_at, time_now()) < LEVEL_MS;
            task_wait(task, is_close ? BEHIND_LOOK_MS : LEVEL_LOOK_MS);
        }
    databases_close(&feed.subscribed);
    PQfinish(feed.live);
    PQfinish(feed.side);
    return FAILED;
}
