#include "pgctl/pgctl.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/path.h"
#include "base/period.h"
#include "base/platform/helper.h"
#include "base/platform/servers.h"
#include "base/platform/swap.h"
#include "base/str.h"
#include "guard/process.h"
#include "pgctl/repair/leftovers.h"
#include "pgctl/settings/altered.h"
#include "pgctl/settings/hba.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/files.h"

/* ---- operations ---- */

static const struct op_steps *const steps_of[] = {
    [OP_INITDB] = &initdb_steps,       [OP_ADOPT] = &adopt_steps,         [OP_CLONE] = &clone_steps,
    [OP_REWIND] = &rewind_steps,       [OP_START] = &start_steps,         [OP_STOP] = &stop_steps,
    [OP_KILL] = &kill_steps,           [OP_DETACH] = &detach_steps,       [OP_FOLLOW] = &follow_steps,
    [OP_PROMOTE] = &promote_steps,     [OP_RULE] = &rule_steps,           [OP_CHECKPOINT] = &checkpoint_steps,
    [OP_FETCH] = &fetch_steps,         [OP_COMPARE] = &compare_steps,     [OP_ADMIT] = &admit_steps,
    [OP_LABEL] = &label_steps,         [OP_RECOVER] = &recover_steps,     [OP_RESTORE] = &restore_steps,
    [OP_TAKE_BACK] = &take_back_steps, [OP_VERIFY] = &verify_steps,       [OP_REPLACE] = &replace_steps,
    [OP_TRIM] = &trim_steps,           [OP_DELAY] = &delay_steps,         [OP_HIDE] = &hide_steps,
    [OP_EXCHANGE] = &exchange_steps,   [OP_UNARCHIVE] = &unarchive_steps, [OP_EVICT] = &evict_steps,
};

void pgctl_operate(struct pgctl *pgctl, const struct operation *operation) {
    if (operation->kind == OP_CLONE) /* an operator may just have moved a directory of the former version away */
        editions_update(pgctl);
    space_prepare(&pgctl->space, operation->kind);
    op_begin(pgctl, operation, steps_of[operation->kind]);
}

/* ---- the parts that run by themselves; each has its state in its own member of struct pgctl ---- */

static const struct part {
    void (*open)(struct pgctl *pgctl);
    void (*server_changed)(struct pgctl *pgctl); /* it is gone, or another one; may be NULL */
    void (*close)(struct pgctl *pgctl);
} parts[] = {
    {probe_open, NULL, probe_close},
    {recount_open, recount_stop, recount_close},
    {pause_open, NULL, pause_close},
    {drain_open, NULL, drain_close},
    {slots_open, slots_server_changed, slots_close},
    {overrides_open, NULL, overrides_close},
    {reserve_open, reserve_server_changed, reserve_close},
    {certificate_open, certificate_server_changed, certificate_close},
    {server_checkup_open, NULL, server_checkup_close},
};
#define PARTS_END (parts + sizeof parts / sizeof *parts)

/* ---- the guard's news ---- */

/* Only the lease has changed, of which thread.c hears over a connection of its own. */
static bool is_of_lease(const struct guard_state *before, const struct guard_state *state) {
    return before->connected == state->connected && before->server == state->server &&
           before->guard_pid == state->guard_pid && before->postmaster_pid == state->postmaster_pid &&
           before->exits == state->exits && strcmp(before->failure, state->failure) == 0;
}

/* The guard is the parent of each PostgreSQL that it has started. */
static void look_whose_child(struct pgctl *pgctl) {
    const struct guard_state *guard = &pgctl->guard_state;
    pid_t parent = guard->connected && guard->server == GUARD_RUNNING ? process_parent(guard->postmaster_pid) : 0;
    pgctl->facts.taken_over = parent != 0 && parent != guard->guard_pid;
}

static void on_guard_changed(void *user, const struct guard_state *state) {
    struct pgctl *pgctl = user;
    struct guard_state before = pgctl->guard_state;
    pgctl->guard_state = *state;
    if (before.connected != state->connected || before.postmaster_pid != state->postmaster_pid ||
        before.server != state->server)
        look_whose_child(pgctl);
    if (!pgctl->closing && guard_silent_ms(pgctl->guard) > 0 && !state->connected)
        pgctl_look_soon(pgctl); /* the core needs facts also if the guard never answers */
    if (pgctl->closing || is_of_lease(&before, state))
        return;
    if (before.connected != state->connected || before.server != state->server || before.exits != state->exits) {
        rehearse_server_changed(&pgctl->rehearsal);
        for (const struct part *part = parts; part < PARTS_END; part++)
            if (part->server_changed != NULL)
                part->server_changed(pgctl);
        op_server_changed(pgctl);
    }
    probe_guard_changed(pgctl, &before);
    op_guard_changed(pgctl);
}

/* ---- opening ---- */

status pgctl_guard_socket(char *ret_path, size_t size, const struct config *config, struct error *error) {
    int length = snprintf(ret_path, size, "%s/postgresql/guard.sock", config->data_directory);
    return length > 0 && (size_t)length < size
               ? OK
               : error_set(error, "%s: too long for a socket's path", config->data_directory);
}

static status make_paths(struct pgctl *pgctl, struct error *error) {
    const char *directory = STR_FORMAT("%s/postgresql", pgctl->config->data_directory);
    if (!path_create_directory(directory, 0700) || chmod(directory, 0700) != 0)
        return error_set(error, "%s: %s", directory, strerror(errno));
    if (pgctl_guard_socket(pgctl->guard_socket, sizeof pgctl->guard_socket, pgctl->config, error) == FAILED)
        return FAILED;
    pgconf_spare_sockets(pgctl->spare_sockets, sizeof pgctl->spare_sockets, pgctl->config);
    path_format(pgctl->pledge_path, PATH_MAX, "%s/pledge", directory);
    path_format(pgctl->pgconf_path, PATH_MAX, "%s/ttorch.conf", directory);
    path_format(pgctl->pgpass_path, PATH_MAX, "%s/pgpass", directory);
    path_format(pgctl->log_path, PATH_MAX, "%s/postgresql.log", directory);
    path_format(pgctl->diverged_directory, PATH_MAX, "%s/diverged", directory);
    path_format(pgctl->fresh_directory, PATH_MAX, "%s.new", pgctl->config->postgresql.data_directory);
    path_format(pgctl->fresh_mark, PATH_MAX, "%s.ttorch-made-new", pgctl->config->postgresql.data_directory);
    leftovers_load_places(pgctl);
    path_format(pgctl->old_directory, PATH_MAX, "%s.ttorch-old", pgctl->config->postgresql.data_directory);
    return OK;
}

/* Reads what the last daemon has left. Changes nothing, except that it finishes a swap that was interrupted. */
static status read_state(struct pgctl *pgctl, struct error *error) {
    pgctl_read_pledge(pgctl);
    if (datadir_finish_swap(pgctl->config->postgresql.data_directory, pgctl->fresh_directory, pgctl->config->member,
                            error) == FAILED)
        return FAILED;
    (void)pgconf_read(&pgctl->pgconf, pgctl->pgconf_path);
    pgctl->replay = pgctl->pgconf.replay;
    pgctl->keeps_logical = pgctl->pgconf.keeps_logical;
    pgctl->subscribers.copies_before = pgctl->pgconf.copies;
    minimums_kept(&pgctl->minimums, pgctl->pgconf_path);
    pgctl->hidden = pgconf_hba_is_hidden(pgctl->config->postgresql.data_directory);
    pgctl_look_at_data(pgctl);
    running_copy_find(pgctl);
    return OK;
}

static status prepare(struct pgctl *pgctl, struct config *config, struct error *error) {
    /* editions_load reads the data directory's version. If this fails, pgctl_look_at_data reports it, and retries. */
    (void)!swap_recover(config->postgresql.data_directory, NULL);
    if (editions_load(pgctl, config, error) == FAILED)
        return FAILED;
    if (access(pgctl->guard_program, X_OK) != 0)
        return error_set(error, "%s: %s", pgctl->guard_program, strerror(errno));
    return make_paths(pgctl, error) == OK ? read_state(pgctl, error) : FAILED;
}

static status open_parts(struct pgctl *pgctl, struct error *error) {
    struct guard_config guard = {.program = pgctl->guard_program,
                                 .daemon = pgctl->daemon,
                                 .socket_path = pgctl->guard_socket,
                                 .data_directory = pgctl->config->postgresql.data_directory,
                                 .watchdog = config_watchdog_words[pgctl->config->watchdog],
                                 .watchdog_device = pgctl->config->watchdog_device,
                                 .watchdog_s = (pgctl->config->lease_ms + 999) / 1000 + 1,
                                 .log_file = pgctl->log_path};
    op_open(pgctl);
    space_open(&pgctl->space);
    rehearse_open(&pgctl->rehearsal);
    promotion_time_open(&pgctl->promotion_time);
    for (const struct part *part = parts; part < PARTS_END; part++)
        part->open(pgctl);
    return guard_open(&pgctl->guard, pgctl->loop, &guard, on_guard_changed, pgctl, error);
}

static void free_pgctl(struct pgctl *pgctl) {
    diverged_forget(pgctl);
    paths_free(&pgctl->clone_places);
    free(pgctl->op.own);
    free(pgctl->own_files.settings);
    editions_free(&pgctl->editions);
    free(pgctl->config);
    free(pgctl);
}

static void look_at_boot(uv_timer_t *timer);

/* Looks again and again until an operator has switched the other PostgreSQL off. */
static void tell_of_boot(struct pgctl *pgctl, const char *text) {
    char before[sizeof pgctl->facts.stranger_at_boot];
    memcpy(before, pgctl->facts.stranger_at_boot, sizeof before);
    if (strcmp(STR_SET(pgctl->facts.stranger_at_boot, "%s", text), before) != 0 && text[0] != '\0')
        pgctl_notice(pgctl, "%s", text);
    if (text[0] != '\0')
        uv_timer_start(&pgctl->boot_tick, look_at_boot, period_ms(PERIOD_BOOT_CHECK), 0);
}

static void on_boot_seen(void *user, const struct child_result *result) { tell_of_boot(user, result->output); }

/* systemd can take long to answer, so a child asks it. */
static void look_at_boot(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    const struct config *config = pgctl->config;
    const struct server_place place = {config->postgresql.data_directory, config->postgresql.listen_addresses,
                                       config->postgresql.socket_directory, config->postgresql.port};
    const char *const argv[] = {HELPER,
                                "look-at-boot",
                                place.data_directory,
                                place.listen_addresses,
                                place.socket_directory,
                                STR_FORMAT("%u", place.port),
                                NULL};
    const struct child_config child = {.argv = argv,
                                       .drops_errors = true,
                                       .ended = on_boot_seen,
                                       .user = pgctl,
                                       .deadline_ms = NO_DEADLINE_WAITS_FOR_DISK};
    char text[ERROR_TEXT_MAX];
    if (service_of_settings(config->file).text[0] != '\0' &&
        child_spawn(&pgctl->boot_looker, pgctl->loop, &child, NULL) == OK)
        return;
    servers_warn_of_boot(&place, false, text, sizeof text);
    tell_of_boot(pgctl, text);
}

static void first_turn(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    if (pgctl->facts.copy.epoch == 0) {
        running_copy_end(pgctl);
        leftovers_end(pgctl); /* an older release has kept no record of its copy */
        leftovers_remove(pgctl);
    }
    look_at_boot(timer);
}

status pgctl_open(struct pgctl **ret_pgctl, uv_loop_t *loop, struct config *config, const char *guard_program,
                  uint64_t daemon, const struct pgctl_callbacks *callbacks, void *user, struct error *error) {
    struct pgctl *pgctl = memory_zeroed(sizeof *pgctl);
    pgctl->loop = loop;
    pgctl->guard_program = guard_program;
    pgctl->daemon = daemon;
    pgctl->callbacks = *callbacks;
    pgctl->user = user;
    if (prepare(pgctl, config, error) == FAILED) {
        free_pgctl(pgctl);
        return FAILED;
    }
    pgctl_init_timer(pgctl, &pgctl->boot_tick);
    if (open_parts(pgctl, error) == FAILED) {
        pgctl_close(pgctl, true, NULL, NULL);
        return FAILED;
    }
    uv_timer_start(&pgctl->boot_tick, first_turn, 0, 0);
    *ret_pgctl = pgctl;
    return OK;
}

/* ---- changing ---- */

status pgctl_reload(struct pgctl *pgctl, struct config *config, struct error *error) {
    if (editions_load(pgctl, config, error) == FAILED)
        return FAILED;
    status written = files_write(pgctl, error);
    slots_check_new_files(pgctl);
    pgctl_tell_facts(pgctl);
    if (written == FAILED)
        return FAILED;
    pgctl_rehearse_soon(pgctl);
    altered_look(pgctl);
    return OK;
}

void pgctl_check_settings(struct pgctl *pgctl, uint64_t index) {
    pgctl->slots.written_for = index;
    slots_check_new_files(pgctl);
}

/* ---- repairing ---- */

/* If nobody knows which data directory this is, a rewind may have been under way: then it counts as broken, and is
 * cloned anew. */
static status repair_label(struct pgctl *pgctl, uint32_t data_id, uint64_t ticket, struct error *error) {
    const char *path = pgctl->config->postgresql.data_directory;
    struct label label = {.data_id = data_id, .ticket = ticket, .former_ticket = ticket};
    if (!pgctl->data.label_damaged)
        return OK;
    if (data_id == 0 && rewinding_mark(path, error) == FAILED)
        return FAILED;
    return label_write(path, pgctl->config->member, &label, error);
}

static status repair_pledge(struct pgctl *pgctl, uint32_t epoch, struct error *error) {
    if (pgctl->pledge_damage[0] == '\0')
        return OK;
    if (pledge_write(pgctl->pledge_path, epoch, error) == FAILED)
        return FAILED;
    pgctl->pledged = epoch;
    pgctl->pledge_damage[0] = '\0';
    return OK;
}

status pgctl_repair(struct pgctl *pgctl, uint32_t epoch, uint32_t data_id, uint64_t ticket, struct error *error) {
    if (repair_pledge(pgctl, epoch, error) == FAILED || repair_label(pgctl, data_id, ticket, error) == FAILED)
        return FAILED;
    pgctl_look_at_data(pgctl);
    pgctl_look_soon(pgctl);
    return OK;
}

/* ---- closing: all parts at once, then the guard, then the last handle ---- */

static void on_all_closed(uv_handle_t *handle) {
    struct pgctl *pgctl = handle->data;
    void (*closed)(void *user) = pgctl->closed;
    void *user = pgctl->closed_user;
    free_pgctl(pgctl);
    if (closed != NULL)
        closed(user);
}

/* libuv tells first of the handle that was closed last. So this one is closed again, when it has told of all others. */
static void on_others_closed(uv_handle_t *handle) {
    struct pgctl *pgctl = handle->data;
    uv_timer_init(pgctl->loop, &pgctl->boot_tick);
    uv_close((uv_handle_t *)&pgctl->boot_tick, on_all_closed);
}

static void on_guard_closed(void *user) {
    struct pgctl *pgctl = user;
    uv_close((uv_handle_t *)&pgctl->boot_tick, on_others_closed);
}

void pgctl_close(struct pgctl *pgctl, bool keep, void (*closed)(void *user), void *user) {
    pgctl->closing = true;
    if (!keep) {
        files_remove_spare_socket(pgctl); /* a PostgreSQL that is killed leaves it behind */
        running_copy_end(pgctl);
    }
    pgctl->closed = closed;
    pgctl->closed_user = user;
    uv_timer_stop(&pgctl->boot_tick);
    child_cancel(&pgctl->boot_looker);
    child_cancel(&pgctl->remover); /* the next daemon will go on with it */
    child_cancel(&pgctl->address_checker);
    trial_close(&pgctl->trial);
    op_close(pgctl);
    space_close(&pgctl->space);
    rehearse_close(&pgctl->rehearsal);
    promotion_time_close(&pgctl->promotion_time);
    for (const struct part *part = parts; part < PARTS_END; part++)
        part->close(pgctl);
    subscribers_forget(&pgctl->subscribers);
    if (pgctl->guard != NULL)
        guard_close(pgctl->guard, keep, on_guard_closed, pgctl);
    else
        on_guard_closed(pgctl);
}
