/* RECOVER: PostgreSQL recovers in single-user mode, which adds records to its WAL, and ends.
 *
 * CHECK -> RUN (-> RUN) */

#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "net/sql.h"
#include "pgctl/host/custody.h"
#include "pgctl/op/op_recover.sql.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/files.h"
#include "postgres/files/controldata.h"
#include "postgres/files/names.h"
#include "postgres/files/wal_end.h"

struct recover_state {
    struct minimums former_minimums;
    bool restarted; /* once, with more connections or the like */
};

static struct recover_state *state(const struct pgctl *pgctl) { return pgctl->op.own; }

enum { RECOVER_CHECK, RECOVER_RUN };

#define REPAIRED "ttorchd" /* with a colon, it precedes each repair in the output of PostgreSQL */

bool recover_wrote_newest_timeline(const struct pgctl *pgctl) {
    struct wal_files files;
    uint32_t own = pgctl->op.operation.base.timeline;
    return own == 0 ||
           (wal_files_find(&files, pgctl->config->postgresql.data_directory, NULL) == OK && files.timeline == own);
}

/* ---- what pg_controldata prints ---- */

/* How far a standby had replayed at least. */
static Position replayed(const char *output) {
    struct controldata data = controldata_parse(output);
    return (Position){.lsn = data.minimum_lsn, .timeline = data.minimum_timeline};
}

/* Where its WAL ends at least, after it was stopped cleanly. pg_control has the beginning of the checkpoint's record,
 * and the header of a page can lie within that record. */
static Position wal_end(const char *output, const char *data_directory) {
    struct controldata data = controldata_parse(output);
    struct wal_end read = wal_end_read(data_directory);
    Position checkpoint = {.lsn = data.checkpoint_lsn, .timeline = data.checkpoint_timeline};
    if (read.timeline == checkpoint.timeline && read.lsn > checkpoint.lsn)
        checkpoint.lsn = read.lsn;
    return position_compare(replayed(output), checkpoint) > 0 ? replayed(output) : checkpoint;
}

bool recover_read_wal(struct pgctl *pgctl, const char *control) {
    char text[LSN_TEXT_MAX];
    Position end = replayed(control);
    struct controldata data = controldata_parse(control);
    uint64_t redo = data.redo_lsn;
    if (data.is_in_backup || redo == 0 || end.lsn < redo)
        return false;
    const char *wal = STR_FORMAT("%s/pg_wal", pgctl->config->postgresql.data_directory);
    const char *to = STR_FORMAT("--end=%s", lsn_text(end.lsn, text));
    op_dump_wal(pgctl, wal, (Position){.timeline = end.timeline, .lsn = redo}, to, "--quiet", NULL);
    return true;
}

/* ---- prepared transactions ---- */

/* Only a checkpoint writes them there, so the files tell of all after a clean end of a primary only. */
static bool may_have_prepared(const char *data_directory) {
    struct control control;
    return control_read(&control, data_directory, NULL) == FAILED || control.state != CONTROL_SHUT_DOWN ||
           !datadir_is_gone(STR_FORMAT("%s/pg_twophase", data_directory));
}

void recover_keep_minimums(const struct pgctl *pgctl, struct minimums *minimums) {
    bool keep = may_have_prepared(pgctl->config->postgresql.data_directory);
    for (unsigned i = 0; i < MINIMUMS; i++)
        if (!keep || strcmp(minimum_name(i), "max_prepared_transactions") != 0)
            minimums->values[i] = 0;
}

/* ---- the steps ---- */

static void recover_check(struct pgctl *pgctl) {
    if (op_need_down(pgctl) == FAILED)
        return;
    pgctl_search_data(pgctl);
    if (pgctl->data.state != DATA_COMPLETE)
        op_refuse(pgctl, "the data directory is %s", data_state_name(pgctl->data.state));
    else
        op_control(pgctl);
}

static void prepare_run(struct pgctl *pgctl) {
    struct error error;
    if (op_need_ok(pgctl, op_prepare_start(pgctl, &error), &error) == OK)
        op_enter(pgctl, RECOVER_RUN);
}

/* Writes ttorch's settings without the minimums: from now on pg_control has what the settings say. */
static void recover_checked(struct pgctl *pgctl, const struct child_result *result) {
    Position base = pgctl->op.operation.base, end = wal_end(result->output, pgctl->config->postgresql.data_directory);
    char end_text[LSN_TEXT_MAX], base_text[LSN_TEXT_MAX];
    if (!pgctl->op.operation.may_fork && base.timeline != 0 &&
        (!pgctl->data.shut_down || !recover_wrote_newest_timeline(pgctl) || end.timeline != base.timeline ||
         end.lsn < base.lsn)) {
        op_refuse(pgctl, "its WAL ends at %s on timeline %u, but had reached %s on timeline %u",
                  lsn_text(end.lsn, end_text), end.timeline, lsn_text(base.lsn, base_text), base.timeline);
        return;
    }
    pgconf_of_nobody(&pgctl->pgconf);
    op_control_read(pgctl, result);
    state(pgctl)->former_minimums = pgctl->minimums;
    if (!pgctl->op.operation.may_fork)
        recover_keep_minimums(pgctl, &pgctl->minimums);
    prepare_run(pgctl);
}

/* Somebody may have locked the superuser, renamed it, taken its rights, or closed the databases that ttorchd uses, and
 * then all servers have restarted. Nobody could become primary any more, and without a primary no role can be changed.
 */
static void repair_sql(const struct pgctl *pgctl, char *ret_sql, size_t size) {
    char name[2 * sizeof pgctl->config->postgresql.superuser];
    size_t length = 0;
    for (const char *at = pgctl->config->postgresql.superuser; *at != '\0'; at++) {
        if (*at == '\'')
            name[length++] = '\'';
        name[length++] = *at;
    }
    name[length] = '\0';
    sql_store(ret_sql, size, OP_RECOVER_REPAIR_SQL(name));
    for (char *at = ret_sql; (at = strchr(at, '\n')) != NULL;)
        *at = ' '; /* in single-user mode, a line end ends the statement */
}

/* With recovery.signal, PostgreSQL takes a new timeline. That is none of ttorch's, so it gets no mark of custody. */
static status leave_standby_mode(struct pgctl *pgctl, struct error *error) {
    const char *data = pgctl->config->postgresql.data_directory;
    const char *recovery = STR_FORMAT("%s/" PG_RECOVERY_SIGNAL, data);
    bool forks = pgctl->op.operation.may_fork;
    if ((!forks && custody_before_writing(pgctl, 0, error) == FAILED) ||
        path_remove(STR_FORMAT("%s/" PG_STANDBY_SIGNAL, data), error) == FAILED)
        return FAILED;
    return forks ? file_touch(recovery, error) : path_remove(recovery, error); /* a restore may leave it */
}

void op_recover_alone(struct pgctl *pgctl, bool repairs) {
    const char *data = pgctl->config->postgresql.data_directory;
    char program[PATH_MAX], files[PATH_MAX], raised[MINIMUMS][64], sql[2048] = "";
    static const char *const last[] = {
        "-c",
        "synchronous_standby_names=",
        "-c",
        "archive_mode=off",
        "-c",
        "wal_keep_size=1TB", /* its last checkpoint must not remove what pg_rewind reads */
        "-c",
        "recovery_target_timeline=current",
        "--restore_command=false", /* these two count only with recovery.signal */
        "--hot_standby=off",
        SQL_SINGLE_USER_ARGUMENTS "template1"};
    const char *argv[16 + sizeof last / sizeof *last + OP_SETTINGS_MAX] = {
        pgctl_program(pgctl, "postgres", program), "--single", "-D", data, "-c", files_config_option(pgctl, files)};
    if (repairs)
        repair_sql(pgctl, sql, sizeof sql - 1);
    strcat(sql, "\n");
    memcpy(argv + op_add_settings(pgctl, argv, 6, raised), last, sizeof last);
    struct error error;
    if (leave_standby_mode(pgctl, &error) == FAILED)
        op_failed(pgctl, &error);
    else
        op_run_program(pgctl, (struct child_config){
                                  .argv = argv,
                                  .input = sql,
                                  .deadline_ms = NO_DEADLINE_CALLER_CANCELS}); /* in this mode it reads statements */
}

status op_recovered(struct pgctl *pgctl) {
    struct error error;
    return op_need_ok(pgctl, custody_before_start(pgctl, &error), &error);
}

static void recover_run(struct pgctl *pgctl) { op_recover_alone(pgctl, true); }

/* The locks of a prepared transaction may need as much memory as before. What was stopped cleanly can also start as a
 * standby, with as much. */
static bool recover_with_more(struct pgctl *pgctl) {
    struct control control;
    if (state(pgctl)->restarted || control_read(&control, pgctl->config->postgresql.data_directory, NULL) == FAILED ||
        control.state == CONTROL_SHUT_DOWN)
        return false;
    state(pgctl)->restarted = true;
    pgctl->minimums = state(pgctl)->former_minimums;
    prepare_run(pgctl);
    return true;
}

static void recover_ended(struct pgctl *pgctl, const struct child_result *result) {
    struct error error;
    bool recovered = child_succeeded(result, &error) == OK;
    (void)unlink(STR_FORMAT("%s/" PG_RECOVERY_SIGNAL, pgctl->config->postgresql.data_directory)); /* after a failure */
    if ((!recovered && recover_with_more(pgctl)) || op_recovered(pgctl) == FAILED)
        return;
    for (const char *at = result->output; (at = strstr(at, REPAIRED ": ")) != NULL;) {
        at += strlen(REPAIRED ": ");
        pgctl_notice(pgctl, "no server let ttorchd in, so %.*s", (int)strcspn(at, "\n"), at);
    }
    if (recovered)
        op_done(pgctl);
    else
        op_failed(pgctl, &error);
}

static const struct step steps_of_recover[] = {
    [RECOVER_CHECK] = {.name = "pg_controldata", .enter = recover_check, .ended = recover_checked},
    [RECOVER_RUN] = {.name = "single-user mode", .enter = recover_run, .ended = recover_ended, .may_fail = true},
};
const struct op_steps recover_steps = {steps_of_recover, RECOVER_CHECK, 3600000, sizeof(struct recover_state),
                                       WORK_OF_PROGRAM};
