/* CLONE copies another member's data directory beside this one. REPLACE then exchanges them.
 *
 * CLEAN (-> KEEP -> PRUNE -> LIST) -> TABLESPACES ((-> TRY) -> DISCARD) -> RUN (-> SETTINGS) */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/names.h"
#include "base/platform/helper.h"
#include "base/platform/lasting.h"
#include "base/platform/packages.h"
#include "base/str.h"
#include "model/follow/source.h"
#include "pgctl/host/side_files.h"
#include "pgctl/host/waldir.h"
#include "pgctl/op/op_clone.sql.h"
#include "pgctl/repair/leftovers.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/files.h"
#include "postgres/files/features.h"
#include "postgres/log/log_cause.h"
#include "worker/worker.h"

/* Both ends wait ten minutes for a network or a disk. A source that has rebooted answers the next keepalive with a
 * reset. */
#define WAITS_LONG                                                                                      \
    " keepalives_idle=5 keepalives_interval=5 keepalives_count=120 tcp_user_timeout=600000 "            \
    "options='-c wal_sender_timeout=10min -c tcp_keepalives_interval=5 -c tcp_keepalives_count=120 -c " \
    "tcp_user_timeout=0 "                                                                               \
    "-c client_min_messages=warning'"

struct clone_state {
    char tablespaces[CHILD_OUTPUT_MAX]; /* as the upstream lists them */
    char skipped[120];                  /* a file with data that pg_basebackup has left out; "" = none */
    char first_error[300];              /* version 14 copies on after its WAL stream has failed */
    unsigned long long done_kb;
    bool has_begun; /* the source has started to send files */
};

static struct clone_state *state(const struct pgctl *pgctl) { return pgctl->op.own; }

enum {
    CLONE_CLEAN,
    CLONE_RUN,
    CLONE_KEEP,
    CLONE_SYNC_KEPT,
    CLONE_PRUNE,
    CLONE_LIST,
    CLONE_TABLESPACES,
    CLONE_TRY,
    CLONE_DISCARD,
    CLONE_SETTINGS
};

static void clone_begin(struct pgctl *pgctl) {
    struct error error;
    if (op_need_down(pgctl) == FAILED || op_need_no_mount(pgctl) == FAILED)
        return;
    pgctl->op.granted = pgctl->data;
    pgctl_search_data(pgctl);
    if (!pgctl->op.has_cloned_stamp)
        pgctl->op.cloned_stamp = pgctl->data.stamp;
    pgctl->op.has_cloned_stamp = true;
    if (pgctl->data.state == DATA_REFUSED)
        op_refuse(pgctl, "%s", pgctl->data.refused);
    else if (!op_data_is_granted(pgctl))
        op_refuse(pgctl, "the data directory has changed since ttorch decided to clone");
    else if (pgctl->op.operation.resumes)
        op_enter(pgctl, CLONE_RUN);
    else if (op_need_ok(pgctl, files_write_pgpass(pgctl, &error), &error) == OK)
        op_make_clean(pgctl);
}

/* A full disk must not keep the member from becoming a standby again. */
static void clone_without_keeping(struct pgctl *pgctl, const struct error *error) {
    pgctl_notice(pgctl, "the diverged WAL could not be kept before the clone: %s", error->text);
    diverged_forget(pgctl);
    op_enter(pgctl, CLONE_TABLESPACES);
}

/* A rewind that failed may have kept the diverged WAL already. */
static void clone_keep(struct pgctl *pgctl) {
    Position from = pgctl->op.operation.base;
    struct error error;
    if (from.lsn == 0 || diverged_has_copy(pgctl) || pgctl->data.state != DATA_COMPLETE)
        op_enter(pgctl, CLONE_TABLESPACES);
    else if (diverged_copy(pgctl, from, &error) == FAILED)
        clone_without_keeping(pgctl, &error);
}

static void clone_kept(struct pgctl *pgctl, const struct child_result *result) {
    struct error error;
    if (child_succeeded(result, &error) == OK)
        op_enter(pgctl, pgctl->op.state == CLONE_KEEP ? CLONE_SYNC_KEPT : CLONE_PRUNE);
    else
        clone_without_keeping(pgctl, &error);
}

/* The server leaves symbolic links out, and only warns of each: 'skipping special file "./base/16385"'. It does so in
 * its own language, so only the path is looked at. Links to logs, keys or settings are harmless. A warning
 * of a page that is incomplete has a path too, and the size of a page. */
static void note_skipped(struct pgctl *pgctl, const char *line) {
    static const char *const with_data[] = {"./base",         "./global",       "./pg_xact",
                                            "./pg_multixact", "./pg_commit_ts", "./pg_twophase",
                                            "./pg_logical",   "./pg_tblspc",    "/PG_"};
    for (unsigned i = 0; i < sizeof with_data / sizeof *with_data; i++)
        if (strstr(line, with_data[i]) != NULL && strstr(line, " 8192") == NULL)
            STR_SET(state(pgctl)->skipped, "%s", line);
}

/* "  31245/7823423 kB (0%), 0/1 tablespace" */
static void clone_progress(void *user, const char *line) {
    struct pgctl *pgctl = user;
    unsigned long long done, all;
    if (sscanf(line, " %llu/%llu kB", &done, &all) != 2 || all == 0) {
        note_skipped(pgctl, line);
        if (pgctl->op.state == CLONE_TRY) /* it ends only when its WAL is archived, and warns while it waits */
            op_progress(pgctl, "clone, checking the source: %.120s", line);
        if (state(pgctl)->first_error[0] == '\0' && log_has_label(line, LABEL_PROGRAM_ERROR))
            (void)STR_SET(state(pgctl)->first_error, "%s", line);
        return;
    }
    state(pgctl)->has_begun = true;
    if (done > state(pgctl)->done_kb)
        op_extend(pgctl);
    state(pgctl)->done_kb = done;
    op_progress_kb(pgctl, pgctl->op.state == CLONE_TRY ? "clone, checking the source" : "clone", done, all);
}

static void clone_tablespaces(struct pgctl *pgctl) {
    if (pgctl->op.operation.upstream.host[0] == '\0') {
        op_enter(pgctl, CLONE_RUN);
        return;
    }
    const struct upstream *upstream = &pgctl->op.operation.upstream;
    if (!host_is_numeric(upstream->host) && hosts_find(&pgctl->slots.hosts, upstream->host) == NULL)
        op_progress(pgctl, "clone from %s: looking up the name %.100s", upstream->name, upstream->host);
    char slot[SLOT_NAME_MAX];
    pgconf_slot_at(slot, pgctl->config, upstream);
    sql_owned char *end_old_sender = OP_CLONE_END_OLD_SENDER_SQL(slot);
    const char *const queries[] = {"SHOW server_version_num",
                                   pgctl->op.slot_was_busy ? end_old_sender : "SELECT 'locations'",
                                   OP_CLONE_TABLESPACES_SQL};
    pgctl->op.slot_was_busy = false; /* the role may lack the right to end a sender */
    op_ask_upstream_each(pgctl, queries, sizeof queries / sizeof *queries);
}

#define PSQL_NOT_CONNECTED 2 /* its exit status */

static void clone_tablespaces_listed(struct pgctl *pgctl, const struct child_result *result) {
    /* All connections may be in use, by commits that wait for this very standby. pg_basebackup needs none of them. If
     * the server cannot be reached, it says so, and it refuses to write into a tablespace that is there. */
    if (result->exit_status == PSQL_NOT_CONNECTED && !pgctl->op.operation.discards_old &&
        (pgctl->op.spare_database || strstr(result->output, "postgres") == NULL)) {
        STR_SET(state(pgctl)->tablespaces, "locations\n");
        op_enter(pgctl, CLONE_RUN);
        return;
    }
    if (!op_could_ask(pgctl, result))
        return;
    char *listing;
    unsigned theirs = (unsigned)strtoul(result->output, &listing, 10) / 10000, ours = pgctl->server_version / 10000;
    if (theirs != ours && theirs != 0) {
        op_refuse(pgctl, "%s has PostgreSQL %u, but this host has %u; %s, set bin_directory, and restart ttorchd",
                  pgctl->op.operation.upstream.name, theirs, ours, packages_install_server(theirs).text);
        return;
    }
    STR_SET(state(pgctl)->tablespaces, "%s", listing + strspn(listing, "\n"));
    const struct operation *clone = &pgctl->op.operation;
    if (clone->discards_old && strstr(listing, "locations") == NULL)
        op_fail(pgctl, "could not list the tablespaces of %s: %.150s", clone->upstream.name, result->output);
    else
        op_enter(pgctl, clone->tries_first ? CLONE_TRY : clone->discards_old ? CLONE_DISCARD : CLONE_RUN);
}

/* pg_basebackup takes 32 kB to 1 GB a second. */
static unsigned clone_rate_kb(const struct pgctl *pgctl) {
    uint64_t rate = pgctl->config->replication.clone_rate_bytes / 1024;
    return rate > 0 && rate < 32 ? 32 : (unsigned)rate;
}

static void write_conninfo(const struct pgctl *pgctl, char conninfo[CONNINFO_MAX]) {
    pgconf_conninfo(conninfo, CONNINFO_MAX, pgctl->config, pgctl->pgpass_path, &pgctl->op.operation.upstream, NULL,
                    NULL);
    str_append(conninfo, CONNINFO_MAX, WAITS_LONG);
}

/* If the source has a damaged page, the old data has the only good one. The source reads all its files, verifies
 * their checksums, and sends nothing. With PostgreSQL 14, or without checksums, an operator decides. */
static void clone_try(struct pgctl *pgctl) {
    char program[PATH_MAX], conninfo[CONNINFO_MAX];
    write_conninfo(pgctl, conninfo);
    const char *const argv[] = {pgctl_program(pgctl, "pg_basebackup", program),
                                "--dbname",
                                conninfo,
                                "--target=blackhole",
                                "--wal-method=none",
                                "--checkpoint=fast",
                                "--progress",
                                "--no-manifest",
                                "--no-password",
                                clone_rate_kb(pgctl) > 0 ? STR_FORMAT("--max-rate=%uk", clone_rate_kb(pgctl)) : NULL,
                                NULL};
    if (pg_has(pgctl->version->major, PG_BACKUP_TARGETS) &&
        (pgctl->op.operation.has_checksums || pgctl->op.operation.is_asked)) {
        op_spawn(pgctl, argv, clone_progress);
    } else if (pgctl->op.operation.is_asked) {
        op_enter(pgctl, CLONE_DISCARD);
    } else {
        pgctl->op.result.fails_again = pgctl->op.result.lacked_space = true;
        op_refuse(pgctl,
                  "the copy does not fit beside the last standby's data; \"ttorch reclone %s\" removes that first",
                  pgctl->config->member);
    }
}

/* Only tables and WAL go, after a mark that makes the directory count as broken. Its links still tell where the copy
 * belongs, and REPLACE removes the rest. */
static void clone_discard(struct pgctl *pgctl) {
    const char *live = pgctl->config->postgresql.data_directory;
    const char *argv[5 + 4 * TABLESPACES_MAX] = {HELPER, "remove", STR_FORMAT("%s/base", live)};
    auto_paths struct paths paths = {0};
    struct error error;
    pgctl_search_data(pgctl);
    bool has_changed = !op_data_is_granted(pgctl) || !control_stamp_equal(pgctl->op.cloned_stamp, pgctl->data.stamp);
    if (has_changed || (pgctl->data.state == DATA_COMPLETE && diverged_lacks_commits(pgctl))) {
        pgctl->op.result.fails_again = pgctl->op.result.lacked_space = true;
        op_refuse(pgctl, "it may have commits of its own, and the copy does not fit beside it");
        return;
    }
    if (op_need_ok(pgctl, rewinding_mark(live, &error), &error) == FAILED)
        return;
    state(pgctl)->done_kb = 0;
    state(pgctl)->has_begun = false;
    pgctl_notice(pgctl, "removing the old data first, because the copy does not fit beside it");
    pgctl_look_at_data(pgctl);
    pgctl->op.granted = pgctl->data;
    tablespaces_of_leftover(&paths, live, pgctl->fresh_directory, pgctl->config->member, pgctl->version->major);
    waldir_set_content_aside(&paths, live);
    for (unsigned i = 0; i < paths.count; i++)
        argv[4 + i] = paths.list[i];
    op_spawn(pgctl, argv, NULL);
}

static void clone_backup(struct pgctl *pgctl) {
    char output[PATH_MAX];
    (void)running_copy_path(pgctl, output);
    if (pgctl->op.operation.resumes) {
        pgctl->facts.copy = (struct running_copy){0};
        op_spawn(pgctl, (const char *const[]){HELPER, "run-lasting", output, NULL}, clone_progress);
        return;
    }
    paths_free(&pgctl->clone_places);
    if (pgctl->op.operation.upstream.host[0] == '\0') { /* a worker gets the data from a backup */
        op_spawn(pgctl, (const char *const[])WORKER_ARGV(WORKER_BACKUP, pgctl->config->file, "clone"), NULL);
        return;
    }
    char program[PATH_MAX], conninfo[CONNINFO_MAX], slot[SLOT_NAME_MAX], wal[PATH_MAX], side[PATH_MAX];
    const char *rate = STR_FORMAT("--max-rate=%uk", clone_rate_kb(pgctl));
    auto_paths struct paths mappings = {0};
    struct error error;
    pgconf_slot_at(slot, pgctl->config, &pgctl->op.operation.upstream);
    write_conninfo(pgctl, conninfo);
    if (running_copy_record(pgctl, &error) == FAILED ||
        tablespaces_map(&mappings, &pgctl->clone_places, state(pgctl)->tablespaces,
                        pgctl->config->postgresql.data_directory, pgctl->config->member, pgctl->op.operation.data_id,
                        &error) == FAILED) {
        op_failed(pgctl, &error);
        return;
    }
    const char *argv[24 + TABLESPACES_MAX] = {HELPER,
                                              "run-lasting",
                                              output,
                                              pgctl_program(pgctl, "pg_basebackup", program),
                                              "--pgdata",
                                              pgctl->fresh_directory,
                                              "--dbname",
                                              conninfo,
                                              "--wal-method=stream",
                                              "--status-interval=1", /* the slot must not seem to lag */
                                              "--checkpoint=fast",
                                              "--progress",
                                              "--no-manifest", /* it would need space on the source */
                                              "--no-password"};
    unsigned count = 0;
    while (argv[count] != NULL)
        count++;
    if (!pgctl->op.operation.leaves_slot) { /* in both cases the slot keeps the WAL until this member streams */
        argv[count++] = "--slot";
        argv[count++] = slot;
    }
    if (clone_rate_kb(pgctl) > 0)
        argv[count++] = rate;
    const char *former = pgctl->config->postgresql.data_directory;
    if (!file_exists(former)) /* an EXCHANGE may have moved it */
        former = side_path(pgctl->config, SIDE_DATA, side);
    if (waldir_of_clone(wal, &pgctl->clone_places, former, pgctl->config->member, pgctl->op.operation.data_id)) {
        argv[count++] = "--waldir";
        argv[count++] = wal;
    }
    for (unsigned i = 0; i < mappings.count; i++)
        argv[count++] = mappings.list[i];
    if (op_need_ok(pgctl, leftovers_store_places(pgctl, &error), &error) == OK)
        op_spawn(pgctl, argv, clone_progress);
}

/* These are the words of libpq and of the server for a connection that has ended. */
static bool was_interrupted(const struct child_result *result, const char *cause) {
    static const char *const words[] = {
        "server closed the connection",   "could not receive data", "could not send",         "SSL SYSCALL",
        "SSL connection has been closed", "unexpected eof",         "terminating connection", "connection to server",
        "standby was promoted",           "replication slot"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strstr(cause, words[i]) != NULL)
            return true;
    return result->exit_status == LASTING_INTERRUPTED || result->term_signal != 0;
}

static void clone_ended(struct pgctl *pgctl, const struct child_result *result) {
    struct operation_result *told = &pgctl->op.result;
    struct error error;
    if (child_succeeded(result, &error) == FAILED) {
        const char *cause = result->output;
        if (strstr(cause, state(pgctl)->first_error) == NULL) {
            cause = state(pgctl)->first_error;
            (void)error_set(&error, "%s", cause);
        }
        bool is_from_source = log_has_label(cause, LABEL_ERROR) || log_has_label(cause, LABEL_PANIC);
        told->lacked_space = !is_from_source && strstr(cause, strerror(ENOSPC)) != NULL;
        told->lacked_wal_space = told->lacked_space && pgctl->facts.wal_disk_left != 0 &&
                                 (strstr(cause, "WAL") != NULL || strstr(cause, "write-ahead log") != NULL);
        pgctl->op.slot_was_busy = strstr(cause, "PID") != NULL; /* "is active for PID", in any language */
        told->has_copied = state(pgctl)->has_begun;
        told->fails_again = state(pgctl)->has_begun && (told->lacked_space || !was_interrupted(result, cause));
        op_failed(pgctl, &error);
        return;
    }
    told->fails_again = state(pgctl)->skipped[0] != '\0';
    paths_free(&pgctl->clone_places); /* the links of the copy tell of them now */
    if (op_need_ok(pgctl, leftovers_store_places(pgctl, &error), &error) == FAILED)
        return;
    if (state(pgctl)->skipped[0] != '\0')
        op_fail(pgctl, "the copy lacks data behind a link on %s; replace the link with its files: %s",
                pgctl->op.operation.upstream.name, state(pgctl)->skipped);
    else if (pgctl->op.state == CLONE_TRY)
        op_enter(pgctl, CLONE_DISCARD);
    else if (pgctl->op.operation.upstream.conninfo[0] != '\0')
        op_enter(pgctl, CLONE_SETTINGS);
    else
        op_done(pgctl);
}

/* See tasks/move_in/copy_settings.h. */
static void clone_settings(struct pgctl *pgctl) {
    const char *const argv[] = WORKER_ARGV(WORKER_SOURCE_SETTINGS, "", pgctl->fresh_directory);
    const char *input = STR_FORMAT("%s\n%s/" SOURCE_PASSWORD_FILE, pgctl->op.operation.upstream.conninfo,
                                   pgctl->config->data_directory);
    op_run_program(pgctl,
                   (struct child_config){.argv = argv, .input = input, .deadline_ms = NO_DEADLINE_CALLER_CANCELS});
}

static void clone_settings_written(struct pgctl *pgctl, not_used const struct child_result *result) { op_done(pgctl); }

static const struct step steps_of_clone[] = {
    [CLONE_CLEAN] = {.name = "clean", .enter = clone_begin, .next = CLONE_KEEP},
    [CLONE_KEEP] = {.name = "keep the diverged WAL", .enter = clone_keep, .ended = clone_kept, .may_fail = true},
    [CLONE_SYNC_KEPT] = {.name = "keep the diverged WAL",
                         .enter = diverged_sync,
                         .ended = clone_kept,
                         .may_fail = true},
    [CLONE_PRUNE] = {.name = "prune", .enter = diverged_prune, .may_fail = true, .next = CLONE_LIST},
    [CLONE_LIST] = {.name = "list",
                    .enter = diverged_list,
                    .ended = diverged_list_more,
                    .may_fail = true,
                    .next = CLONE_TABLESPACES},
    [CLONE_TABLESPACES] = {.name = "tablespaces",
                           .enter = clone_tablespaces,
                           .ended = clone_tablespaces_listed,
                           .may_fail = true},
    [CLONE_SETTINGS] = {.name = "settings", .enter = clone_settings, .ended = clone_settings_written},
    [CLONE_RUN] = {.name = "pg_basebackup", .enter = clone_backup, .ended = clone_ended, .may_fail = true},
    [CLONE_TRY] = {.name = "check the source", .enter = clone_try, .ended = clone_ended, .may_fail = true},
    [CLONE_DISCARD] = {.name = "remove the old data", .enter = clone_discard, .next = CLONE_RUN},
};
const struct op_steps clone_steps = {steps_of_clone, CLONE_CLEAN, 24 * 3600 * 1000, sizeof(struct clone_state),
                                     WORK_OF_PROGRAM};
