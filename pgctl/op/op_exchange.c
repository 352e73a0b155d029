/* HIDE and EXCHANGE, by which a major upgrade changes from one version to the other (model/upgrade/upgrade.h).
 *
 * EXCHANGE: LOCK -> SWAP     the side is the one that the cluster has chosen
 *                -> CLEAR    it is not, or there is none
 *
 * One rename decides. Until then the live data directory has its former number, so the core asks again after a crash.
 * The side has its label before, and the mark is right on both sides of the rename (side_mark_exchange). */
#include <errno.h>
#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/platform/helper.h"
#include "base/platform/layout.h"
#include "base/platform/swap.h"
#include "base/str.h"
#include "config/needs.h"
#include "net/row.h"
#include "pgctl/host/side_files.h"
#include "pgctl/op/op_exchange.sql.h"
#include "pgctl/repair/leftovers.h"
#include "pgctl/repair/unlogged.h"
#include "pgctl/settings/handed_down.h"
#include "pgctl/settings/hba.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/files.h"
#include "pgctl/watch/login_queue.h"
#include "postgres/files/names.h"
#include "postgres/files/wal_end.h"

/* ---- HIDE: SESSION -> WRITE -> LOADED -> QUIET ---- */

enum { HIDE_SESSION, HIDE_WRITE, HIDE_LOADED, HIDE_QUIET };

/* The later steps and the STOP use this session. */
static void open_session(struct pgctl *pgctl) {
    if (op_need_running(pgctl) == OK)
        op_ask(pgctl, "SELECT 1");
}

static bool has_own_writes(const struct pgctl *pgctl) {
    return pgctl->facts.durable_pending != 0 || pgctl->slots.statements.running < pgctl->slots.statements.count;
}

static void hide(struct pgctl *pgctl) {
    struct error error;
    if (has_own_writes(pgctl)) { /* their sessions may still have to log in */
        op_again(pgctl, 1);
        return;
    }
    if (op_need_ok(pgctl, login_queue_begin(pgctl, &error), &error) == FAILED)
        return;
    pgctl->hidden = pgctl->op.writes_nothing = pgctl->clients.log.was_hidden = true;
    if (op_need_ok(pgctl, files_write_hba(pgctl, &error), &error) == FAILED)
        return;
    if (pgconf_hba_is_hidden(pgctl->config->postgresql.data_directory))
        op_enter(pgctl, HIDE_LOADED);
    else
        op_refuse(pgctl, "the data directory is %s", data_state_name(pgctl->data.state));
}

/* The postmaster reloads when it resumes. It keeps its former rules if any line is wrong. */
static void ask_rules(struct pgctl *pgctl) { op_ask(pgctl, OP_EXCHANGE_WRONG_RULE_SQL); }

static void judge_rules(struct pgctl *pgctl, const PGresult *result) {
    if (PQntuples(result) == 0)
        op_enter(pgctl, HIDE_QUIET);
    else
        op_fail(pgctl, "PostgreSQL cannot load pg_hba.conf: line %s: %s", row_text(result, 0, "line_number"),
                row_text(result, 0, "fault"));
}

static void await_own_writes(struct pgctl *pgctl) {
    if (!guard_has_signalled(pgctl->guard) || has_own_writes(pgctl))
        op_again(pgctl, 1);
    else
        op_done(pgctl);
}

static const struct step steps_of_hide[] = {
    [HIDE_SESSION] = {.name = "log in", .enter = open_session, .next = HIDE_WRITE},
    [HIDE_WRITE] = {.name = PG_HBA_CONF, .enter = hide},
    [HIDE_LOADED] = {.name = "reload", .enter = ask_rules, .answered = judge_rules},
    [HIDE_QUIET] = {.name = "wait for ttorch's own commits", .enter = await_own_writes},
};
const struct op_steps hide_steps = {steps_of_hide, HIDE_SESSION, 5000};

/* ---- EXCHANGE ---- */

enum { EXCHANGE_LOCK, EXCHANGE_SWAP, EXCHANGE_CLEAR };

#define LOCK_AGAIN_MS 1
#define OPENING_MS    2000 /* clients wait for the next primary, so no routine check competes with it */

/* A side that cannot be read may be the only copy of the last commits, so it is never taken for another one. */
static status judge_side(const struct pgctl *pgctl, bool *ret_is_chosen, struct error *error) {
    const struct exchange_order *order = &pgctl->op.operation.exchange;
    char side[PATH_MAX];
    struct control control;
    uint64_t copy;
    if (side_ask_mark(pgctl->config, &copy, error) != OK)
        return FAILED;
    *ret_is_chosen = copy != 0 && copy == order->copy;
    if (!*ret_is_chosen)
        return OK;
    if (control_read(&control, side_path(pgctl->config, SIDE_DATA, side), error) != OK)
        return FAILED;
    return control.system_identifier == order->system_identifier
               ? OK
               : error_set(error, "%s belongs to another database system; move it away, and this member is cloned",
                           side);
}

static void lock_side(struct pgctl *pgctl) {
    struct error error;
    bool is_chosen;
    if (op_need_down(pgctl) == FAILED)
        return;
    int lock = side_lock(pgctl->config, 0, &error);
    if (lock < 0) { /* the task that was killed can still wait for a disk */
        if (errno == EWOULDBLOCK)
            op_again(pgctl, LOCK_AGAIN_MS);
        else
            op_failed(pgctl, &error);
        return;
    }
    close(lock); /* the core begins no task during this operation */
    pgctl_search_data(pgctl);
    bool has_nothing =
        pgctl->data.state == DATA_EMPTY && side_read_mark(pgctl->config) != pgctl->op.operation.exchange.copy;
    if (pgctl->data.data_id == pgctl->op.operation.data_id || has_nothing)
        op_done(pgctl);
    else if (pgctl->stranger.pid != 0 || pgctl->data.unreadable)
        op_refuse(pgctl, "%s", pgctl->data.refused);
    else if (side_stop_all(pgctl->config, &error) != OK || judge_side(pgctl, &is_chosen, &error) != OK)
        op_failed(pgctl, &error);
    else
        op_enter(pgctl, is_chosen ? EXCHANGE_SWAP : EXCHANGE_CLEAR);
}

/* Forgets what pgctl knows of the former data directory. */
static void finish(struct pgctl *pgctl) {
    pgconf_of_nobody(&pgctl->pgconf);
    memset(&pgctl->start_problems, 0, sizeof pgctl->start_problems);
    pgctl->facts.archived = pgctl->facts.shutdown = (Position){0};
    pgctl->facts.slots_syncing = 0;
    pgctl->op.has_cloned_stamp = false;
    pgctl->clients.log.was_hidden = true;
    pgctl->own_files.saved = (struct own_file){.inode = 0};
    pgctl->rehearsal.programs = 0;
    pgctl->rehearsal.not_before = pgctl->op.hurries_until = pgctl->op.sparse_wal_until = time_now() + msec(OPENING_MS);
    pgctl->rehearsal.outdated.count = pgctl->rehearsal.differences.count = 0;
    diverged_forget(pgctl);
    subscribers_cancel_install(&pgctl->subscribers);
    subscribers_forget(&pgctl->subscribers);
    editions_update(pgctl);
    op_done(pgctl);
}

/* A member that has missed the switch was not compared with the former primary, and that cannot be done any more. */
static bool may_have_own_commits(const struct pgctl *pgctl) {
    const struct operation *operation = &pgctl->op.operation;
    if (!operation->exchange.may_have_own_commits || pgctl->data.state != DATA_COMPLETE)
        return false;
    if ((pgctl->data.doubted && !pgctl->data.only_fetched) ||
        layout_read_major(pgctl_data_path(pgctl)) != operation->exchange.former_major)
        return true;
    struct wal_end end = wal_end_read(pgctl_data_path(pgctl));
    for (unsigned i = 0; i < operation->lineage_count; i++)
        if (operation->lineage[i].timeline == end.timeline)
            return end.lsn > operation->lineage[i].end;
    return true;
}

/* Otherwise it becomes the side, which a task removes. */
static status keep_own_commits(struct pgctl *pgctl, struct error *error) {
    char before[PATH_MAX];
    if (!may_have_own_commits(pgctl))
        return OK;
    if (op_set_aside(pgctl, before, error) != OK || file_sync_directory(before, error) != OK)
        return FAILED;
    STR_SET(pgctl->op.result.diverged.path, "%.159s", before);
    return OK;
}

static status furnish_side(struct pgctl *pgctl, const char *side, struct error *error) {
    const struct rejected *rejected = &pgctl->editions.of_next;
    if (editions_prepare(pgctl, layout_read_major(side), error) != OK ||
        (pgctl->data.state == DATA_COMPLETE && handed_down_copy(pgctl_data_path(pgctl), side, rejected, error) != OK) ||
        path_remove(STR_FORMAT("%s/" PG_RECOVERY_SIGNAL, side), error) != OK ||
        path_remove(STR_FORMAT("%s/" NEEDS_FILE, side), error) != OK) /* the next primary lists them again */
        return FAILED;
    for (const struct rejected_parameter *each = rejected->list; each < rejected->list + rejected->count; each++)
        pgctl_notice(pgctl, "parameter %s is left out of the data directory's settings files: %s", each->name,
                     each->what);
    return op_label_known(pgctl, side, error);
}

static void swap(struct pgctl *pgctl) {
    const struct exchange_order *order = &pgctl->op.operation.exchange;
    char side[PATH_MAX];
    struct error error;
    side_path(pgctl->config, SIDE_DATA, side);
    if (furnish_side(pgctl, side, &error) != OK || unlogged_put_back(pgctl_data_path(pgctl), &error) != OK ||
        keep_own_commits(pgctl, &error) != OK ||
        side_mark_exchange(pgctl->config, order->copy, order->system_identifier, order->next_copy, &error) != OK ||
        swap_directories(pgctl_data_path(pgctl), side, &error) != OK || file_sync_directory(side, &error) != OK) {
        op_failed(pgctl, &error);
        return;
    }
    if (pgctl->data.state != DATA_COMPLETE)
        leftovers_remove(pgctl); /* a clone of the former version */
    pgctl->editions.major = layout_read_major(pgctl_data_path(pgctl));
    finish(pgctl);
}

/* No client waits for this member, which has to be cloned. */
static void clear_side(struct pgctl *pgctl) {
    const char *argv[5 + 4 * TABLESPACES_MAX] = {HELPER, "remove"};
    auto_paths struct paths paths = {0};
    struct error error;
    if (op_need_ok(pgctl, side_write_mark(pgctl->config, 0, &error), &error) == FAILED)
        return;
    side_list_data(pgctl->config, SIDE_DATA, &paths);
    side_list_data(pgctl->config, SIDE_COPY, &paths); /* the clone needs its room */
    memcpy(argv + 3, paths.list, paths.count * sizeof *argv);
    op_spawn(pgctl, argv, NULL);
}

static status move_aside(struct pgctl *pgctl, struct error *error) {
    char home[PATH_MAX], side[PATH_MAX];
    if (!path_create_directory(side_path(pgctl->config, "", home), 0700))
        return error_set(error, "could not create %s: %s", home, strerror(errno));
    if (file_sync_directory(home, error) != OK || unlogged_put_back(pgctl_data_path(pgctl), error) != OK ||
        keep_own_commits(pgctl, error) != OK ||
        side_mark_exchange(pgctl->config, 0, 0, pgctl->op.operation.exchange.next_copy, error) != OK)
        return FAILED;
    if (rename(pgctl_data_path(pgctl), side_path(pgctl->config, SIDE_DATA, side)) != 0 && errno != ENOENT)
        return error_set(error, "could not rename %s to %s: %s", pgctl_data_path(pgctl), side, strerror(errno));
    return file_sync_directory(side, error) == OK ? file_sync_directory(home, error) : FAILED;
}

static void leave_place_empty(struct pgctl *pgctl, not_used const struct child_result *result) {
    struct error error;
    if (op_need_ok(pgctl, move_aside(pgctl, &error), &error) == FAILED)
        return;
    leftovers_remove(pgctl); /* a clone of the former version */
    finish(pgctl);
}

static const struct step steps_of_exchange[] = {
    [EXCHANGE_LOCK] = {.name = "stop the other version", .enter = lock_side},
    [EXCHANGE_SWAP] = {.name = "rename", .enter = swap},
    [EXCHANGE_CLEAR] = {.name = "move aside", .enter = clear_side, .ended = leave_place_empty},
};
const struct op_steps exchange_steps = {steps_of_exchange, EXCHANGE_LOCK, 3600000, .workers = WORK_OF_PROGRAM};
