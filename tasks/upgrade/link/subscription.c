#include "tasks/upgrade/link/subscription.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "net/sql.h"
#include "pgctl/host/side_files.h"
#include "pgctl/watch/probe.h"
#include "postgres/files/features.h"
#include "postgres/log/log_cause.h"
#include "postgres/log/log_file.h"
#include "tasks/upgrade/link/subscription.sql.h"

#define CONNINFO_MAX 4096
#define LOG_END      32768 /* bytes of the side's log that are searched for an error */
#define SIDE_LOG     "data.log"

/* ---- slots ---- */

void link_slot_name(unsigned major, const struct database *database, char ret_name[static LINK_SLOT_MAX]) {
    str_print(ret_name, LINK_SLOT_MAX, UPGRADE_SLOT "_from_%u_%" PRIu32, major, database->oid);
}

status link_slot_create(PGconn *session, unsigned major, const struct database *database, uint64_t *ret_lsn,
                        struct error *error) {
    char slot[LINK_SLOT_MAX];
    link_slot_name(major, database, slot);
    return db_ask_number(session, "SELECT lsn - '0/0' FROM pg_create_logical_replication_slot($1, 'pgoutput')",
                         DB_PARAMETERS(slot), ret_lsn, error);
}

status link_slots_drop(PGconn *session, struct error *error) {
    return db_run(session, SUBSCRIPTION_DROP_SLOTS_SQL, error);
}

status link_slot_check(struct task *task, const struct database *database, uint64_t lsn, struct error *error) {
    char slot[LINK_SLOT_MAX];
    link_slot_name(task->live.major, database, slot);
    auto_clear PGresult *row = db_ask(database->live, SUBSCRIPTION_SLOT_STATE_SQL, DB_PARAMETERS(slot), error);
    status result = OK;
    if (row == NULL)
        return FAILED;
    if (PQntuples(row) == 0)
        result = error_set(error, "the replication slot for database %s is missing", database->name);
    else if (row_bool(row, 0, "is_lost"))
        result = error_set_hint(error, "Raise postgresql.slot_keep, if the disk has room for more WAL.",
                                "PostgreSQL has invalidated the replication slot for database %s", database->name);
    else if (lsn != 0 && row_number(row, 0, "confirmed") > lsn)
        result = error_set(error, "the replication slot for database %s has passed commits that the copy lacks",
                           database->name);
    return result == OK ? OK : task_break(task);
}

/* ---- subscriptions ---- */

/* The first keyword tells to which side a subscription belongs. */
static void begin_conninfo(const struct task *task, char ret_conninfo[static CONNINFO_MAX]) {
    ret_conninfo[0] = '\0';
    db_add_keyword(ret_conninfo, CONNINFO_MAX, "application_name",
                   STR_FORMAT(UPGRADE_NAME "_%" PRIu64, task->order.copy));
}

/* A worker that applies slowly answers late. After a timeout, it would begin its transaction again. */
static void make_conninfo(const struct task *task, const struct database *database,
                          char ret_conninfo[static CONNINFO_MAX]) {
    begin_conninfo(task, ret_conninfo);
    db_add_keyword(ret_conninfo, CONNINFO_MAX, "host", task->live.socket_directory);
    db_add_keyword(ret_conninfo, CONNINFO_MAX, "port", STR_FORMAT("%u", task->live.port));
    db_add_keyword(ret_conninfo, CONNINFO_MAX, "user", task->live.user);
    db_add_keyword(ret_conninfo, CONNINFO_MAX, "dbname", database->name);
    db_add_keyword(ret_conninfo, CONNINFO_MAX, "options",
                   STR_FORMAT("%s -c extra_float_digits=3 -c IntervalStyle=postgres -c wal_sender_timeout=0%s",
                              SESSION_OPTIONS,
                              pg_has(task->live.major, PG_TRANSACTION_TIMEOUT) ? SESSION_OPTIONS_SINCE_17 : ""));
}

/* A name in the catalog has the bytes of the session that has created it, so it must not be converted. */
static status run_with_conninfo(const struct task *task, struct database *database, const char *statement,
                                struct error *error) {
    char conninfo[CONNINFO_MAX];
    const char *encoding = pg_encoding_to_char(PQclientEncoding(database->side));
    make_conninfo(task, database, conninfo);
    (void)PQsetClientEncoding(database->side, "SQL_ASCII");
    status result = db_run_each(database->side, statement, DB_PARAMETERS(conninfo), error);
    (void)PQsetClientEncoding(database->side, encoding);
    return result;
}

/* From 16 on, the worker changes a table as its owner, so that the owner's functions get no more privileges. That fails
 * if the owner lacks a privilege, or is subject to row security. Only then does it work as older versions do. */
static status find_owner_option(const struct task *task, struct database *database, const char **ret_option,
                                struct error *error) {
    uint64_t is_limited = 0;
    if (pg_has(task->side.major, PG_RUN_AS_OWNER) &&
        db_ask_number(database->side, SUBSCRIPTION_COUNT_LIMITED_TABLES_SQL, NULL, &is_limited, error) != OK)
        return FAILED;
    *ret_option = is_limited != 0 ? ", run_as_owner = true" : "";
    return OK;
}

/* The subscription and its position are one transaction, so no worker ever starts without the position. A mark needs
 * `streaming = off`: otherwise a worker can report a position before it has applied a large transaction. */
status link_subscribe(struct task *task, struct database *database, uint64_t lsn, struct error *error) {
    char slot[LINK_SLOT_MAX], start[CONNINFO_MAX];
    const char *owner_option;
    uint64_t exists;
    begin_conninfo(task, start);
    link_slot_name(task->live.major, database, slot);
    if (db_ask_number(database->side, SUBSCRIPTION_EXISTS_SQL, DB_PARAMETERS(start), &exists, error) != OK ||
        link_slot_check(task, database, exists != 0 ? 0 : lsn, error) != OK)
        return FAILED;
    if (exists != 0)
        return link_enable(task, database, error);
    if (link_unsubscribe(database->side, error) != OK ||
        find_owner_option(task, database, &owner_option, error) != OK || db_run(database->side, "BEGIN", error) != OK)
        return FAILED;
    sql_owned char *create = SUBSCRIPTION_CREATE_SQL(slot, lsn == 0 ? "true" : "false", owner_option);
    if (run_with_conninfo(task, database, create, error) != OK)
        return FAILED;
    sql_owned char *advance = SUBSCRIPTION_ADVANCE_SQL(STR_FORMAT("%" PRIu64, lsn));
    if (lsn != 0 && db_run(database->side, advance, error) != OK)
        return FAILED;
    return db_run(database->side, "COMMIT", error);
}

status link_unsubscribe(PGconn *session, struct error *error) {
    return db_run_each(session, SUBSCRIPTION_DROP_SQL, NULL, error);
}

status link_enable(struct task *task, struct database *database, struct error *error) {
    return run_with_conninfo(task, database, SUBSCRIPTION_ENABLE_SQL, error);
}

/* A worker skips the changes of a table that is not ready in pg_subscription_rel, and reports nothing. */
status link_check_tables(struct database *database, struct error *error) {
    uint64_t published, subscribed;
    if (db_ask_number(database->live, SUBSCRIPTION_COUNT_PUBLISHED_SQL, NULL, &published, error) != OK ||
        db_ask_number(database->side, SUBSCRIPTION_COUNT_SUBSCRIBED_SQL, NULL, &subscribed, error) != OK)
        return FAILED;
    if (published == subscribed)
        return OK;
    return error_set_hint(error,
                          "Undo that DDL with session_replication_role=replica, or run \"ttorch upgrade finish\".",
                          "the copy does not get the changes of all tables in database %s", database->name);
}

/* ---- errors ---- */

bool link_has_new_error(const struct task *task, off_t *offset) {
    char path[PATH_MAX], text[LOG_END + 1];
    struct stat log;
    if (stat(side_path(task->config, SIDE_LOG, path), &log) != 0)
        return false;
    *offset = log_file_read_end(path, *offset <= log.st_size ? *offset : 0, text, sizeof text);
    return log_has_label(text, LABEL_ERROR) || log_has_label(text, LABEL_FATAL);
}

status link_explain_stop(const struct task *task, const char *database, struct error *error) {
    char path[PATH_MAX], text[LOG_END + 1];
    (void)log_file_read_end(side_path(task->config, SIDE_LOG, path), 0, text, sizeof text);
    const char *cause = log_find_last_message(text, LABEL_ERROR);
    error_set(error, "the copy does not apply the changes of database %s%s%s", database,
              cause != NULL ? "; its last error: " : "",
              cause != NULL ? STR_FORMAT("%.*s", (int)strcspn(cause, "\n"), cause) : "");
    return error_hint(error, "See %s, and \"Failures\" and \"Restrictions until finish\" in UPGRADE.md.", path);
}

void link_report_trouble(struct task *task, const char *database) {
    struct error trouble;
    task->report.findings_count = 0;
    memset(task->report.findings, 0, sizeof task->report.findings);
    if (database == NULL)
        return;
    (void)link_explain_stop(task, database, &trouble);
    task_add_finding(task, &trouble);
}

/* Logs in to both servers, and returns whether link_check_tables passes. */
static bool link_has_all_tables(const struct task *task, const struct database *database) {
    auto_finish PGconn *live = db_connect(&task->live, database->name, NULL);
    auto_finish PGconn *side = db_connect(&task->side, database->name, NULL);
    return live != NULL && side != NULL &&
           link_check_tables(&(struct database){.live = live, .side = side}, NULL) == OK;
}

/* No trigger sees a TRUNCATE with session_replication_role = replica, or EXPLAIN ANALYZE CREATE TABLE ... AS. The old
 * version keeps its schema, so after the switch the new table must be dropped first. */
status link_check_stop(struct task *task, const struct database *database, off_t offset, struct error *error) {
    char path[PATH_MAX], text[LOG_END + 1];
    (void)log_file_read_end(side_path(task->config, SIDE_LOG, path), offset, text, sizeof text);
    const char *cause = log_find_last_message(text, LABEL_ERROR);
    const char *line = STR_FORMAT("%.*s", cause != NULL ? (int)strcspn(cause, "\n") : 0, cause != NULL ? cause : "");
    bool lacks_table =
        strstr(line, "logical replication target relation \"") != NULL && strstr(line, "\" does not exist") != NULL;
    bool is_restored = strstr(line, "publication \"" UPGRADE_NAME "\" does not exist") != NULL;
    if (strstr(line, "cannot truncate a table referenced in a foreign key constraint") != NULL)
        error_set(error, "the copy could not apply a TRUNCATE in database %s", database->name);
    else if (lacks_table && (!task->order.is_switched || link_has_all_tables(task, database)))
        error_set(error, "the copy could not apply the rows of a new table in database %s", database->name);
    else if (is_restored && link_has_all_tables(task, database))
        error_set(error, "the copy has missed changes in database %s, as after the restore of a dump", database->name);
    else
        return OK;
    return task_break(task);
}

/* Proves that the side has the commits of the live server up to some moment. A mark is a position in the live WAL. A
 * subscription gets commits in their order, and applies each before it reads on. So it has applied all that end before
 * the mark when it has received that position or a later one.
 * A mark is no row in a table, because the users' own publications would send that to their subscribers. */

#define ABSENT_MAX_MS 10000 /* for the worker of a subscription to start */
#define RESTARTS_MAX  3
#define HASTY_MS      500 /* clients can be waiting, so it looks often at first */

status link_mark_set(struct database *database, uint64_t *ret_mark, struct error *error) {
    return db_ask_number(database->live, "SELECT " SQL_WRITE " - '0/0'", NULL, ret_mark, error);
}

/* It asks the worker itself. The live server hears of its progress only when the side has flushed its WAL. */
status link_mark_await(struct task *task, struct database *database, uint64_t mark, struct error *error) {
    nsec began = time_now(), seen_at = began;
    uint64_t last_worker = 0;
    unsigned restarts = 0;
    for (;;) {
        auto_clear PGresult *row = db_ask(database->side, SUBSCRIPTION_RECEIVED_SQL, NULL, error);
        if (row == NULL)
            return FAILED;
        uint64_t worker = PQntuples(row) > 0 ? row_number(row, 0, "pid") : 0;
        uint64_t received = PQntuples(row) > 0 ? row_number(row, 0, "received") : 0;
        if (received >= mark)
            return OK;
        if (worker != 0) {
            restarts += last_worker != 0 && worker != last_worker;
            last_worker = worker;
            seen_at = time_now();
        }
        if (restarts >= RESTARTS_MAX || msec_between(seen_at, time_now()) > ABSENT_MAX_MS)
            return link_explain_stop(task, database->name, error);
        task_wait(task, msec_between(began, time_now()) < HASTY_MS ? 1 : 10);
    }
}

status link_mark_pass(struct task *task, struct databases *databases, struct error *error) {
    uint64_t mark;
    if (link_mark_set(&databases->list[0], &mark, error) != OK)
        return FAILED;
    EACH_DATABASE(database, databases) {
        if (link_mark_await(task, database, mark, error) != OK)
            return FAILED;
    }
    return OK;
}

/* Notices that somebody has dropped the upgrade's publication, as the restore of a dump with --clean does. From
 * PostgreSQL 18 on, a sender skips all changes without an error until the publication exists again. */

/* Compares the publication's OID with the OID that was recorded for this copy. The first call writes that record. */
static status compare_with_record(const struct task *task, const struct database *database, bool *ret_is_same,
                                  struct error *error) {
    char path[PATH_MAX];
    uint64_t oid, copy = 0, recorded = 0;
    if (db_ask_number(database->live, "SELECT coalesce(max(oid), 0) FROM pg_publication WHERE pubname = $1",
                      DB_PARAMETERS(UPGRADE_NAME), &oid, error) != OK)
        return FAILED;
    auto_free char *text = file_read(side_path(task->config, STR_FORMAT("publication.%" PRIu32, database->oid), path));
    if (text == NULL && errno != ENOENT)
        return error_set(error, "could not read %s: %s", path, strerror(errno));
    bool is_recorded =
        text != NULL && sscanf(text, "%" SCNu64 " %" SCNu64, &copy, &recorded) == 2 && copy == task->order.copy;
    *ret_is_same = oid != 0 && (!is_recorded || oid == recorded);
    return is_recorded ? OK
                       : file_write(path, 0600, STR_FORMAT("%" PRIu64 " %" PRIu64 "\n", task->order.copy, oid), error);
}

static status report_drop(const struct database *database, struct error *error) {
    return error_set_hint(error,
                          "ttorch copies all rows again when the publication and all tables exist. To keep the running "
                          "version and delete the other one, run \"ttorch upgrade finish\".",
                          "the upgrade's publication in database %s was dropped, as by the restore of a dump",
                          database->name);
}

status publication_check_all(const struct task *task, struct databases *databases, struct error *error) {
    EACH_DATABASE(database, databases) {
        bool is_same = false;
        if (compare_with_record(task, database, &is_same, error) != OK)
            return FAILED;
        if (!is_same)
            return report_drop(database, error);
    }
    return OK;
}

status publication_watch(struct task *task, const struct database *database, struct error *error) {
    struct database own = *database;
    bool is_same = true;
    own.live = db_connect(&task->live, own.name, NULL);
    status result = own.live != NULL ? compare_with_record(task, &own, &is_same, error) : OK;
    PQfinish(own.live);
    if (result != OK || is_same)
        return result;
    (void)report_drop(database, error);
    return link_has_all_tables(task, database) ? task_break(task) : FAILED;
}
