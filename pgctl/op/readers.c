#include "pgctl/op/readers.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/str.h"
#include "net/row.h"
#include "pgctl/op/readers.sql.h"
#include "pgctl/state/internal.h"

#define CANCEL_LOOKS 20  /* after so many cancelled queries the session of a reader is ended */
#define RELATION_MS  500 /* replay may hold a lock on the catalog */

/* SQL that ends those readers on a standby whom its replay waits for. PostgreSQL itself would let them go on for
 * max_standby_streaming_delay. */

/* Until PostgreSQL 15 "latestRemovedXid 744" or "cutoff xid 744", then "snapshotConflictHorizon: 744"; some with the
 * xid's epoch, "0:744". */
static uint32_t horizon(const char *text) {
    static const char *const names[] = {"latestRemovedXid", "cutoff xid", "snapshotConflictHorizon"};
    const char *at = NULL;
    for (unsigned i = 0; i < sizeof names / sizeof *names && at == NULL; i++)
        at = strstr(text, names[i]);
    if (at == NULL)
        return 0;
    at += strcspn(at, "0123456789");
    char *end;
    unsigned long first = strtoul(at, &end, 10);
    return (uint32_t)(*end == ':' ? strtoul(end + 1, NULL, 10) : first);
}

void conflict_read(struct conflict *ret_conflict, const char *text, bool pinned) {
    *ret_conflict = (struct conflict){.horizon = pinned ? 0 : horizon(text)};
    const char *at = strstr(text, "rel: "); /* the record of a reused B-tree page has it from 16 on */
    at = at != NULL ? at : strstr(text, "rel ");
    if (at != NULL)
        (void)sscanf(at, "rel%*[: ]%" SCNu32 "/%" SCNu32 "/%" SCNu32, &ret_conflict->tablespace,
                     &ret_conflict->database, &ret_conflict->relation);
}

/* `condition` chooses among the sessions `a`. */
static void end_those(char *ret_sql, bool firmly, const char *condition) {
    sql_store(ret_sql, CONFLICT_SQL_MAX, READERS_END_SQL(firmly ? "true" : "false", condition));
}

void conflict_end_readers(char *ret_sql, const struct conflict *conflict, bool firmly) {
    if (conflict->horizon != 0) {
        sql_owned char *condition = sql_format("(%u = 0 OR a.datid = %u) AND age(a.backend_xmin) >= age('%u'::xid)",
                                               conflict->database, conflict->database, conflict->horizon);
        end_those(ret_sql, firmly, condition);
    } else if (conflict->relation != 0) {
        /* PostgreSQL does not say who has pinned the buffer: so end one reader after the other */
        sql_owned char *pids =
            READERS_READER_SQL(STR_FORMAT("%u", conflict->database), STR_FORMAT("%u", conflict->relation),
                               STR_FORMAT("%u", conflict->oid));
        sql_owned char *condition = sql_format("a.pid = (%s)", pids);
        end_those(ret_sql, firmly, condition);
    } else /* a tablespace is dropped, and every reader may have temporary files there */
        end_those(ret_sql, firmly, "a.backend_type = 'client backend' AND a.xact_start IS NOT NULL");
}

static struct readers *state(const struct pgctl *pgctl) { return pgctl->op.own; }

void readers_ask_replay(struct pgctl *pgctl) { op_ask(pgctl, READERS_REPLAY_SQL); }

/* The column "conflict" is 'Lock', 'BufferPin' ('Buffer' since 19), or 'IPC' for a snapshot and the like. */
void readers_resolve(struct pgctl *pgctl, const PGresult *replay) {
    const char *kind = row_text(replay, 0, "conflict");
    uint64_t record = row_number(replay, 0, "replayed");
    unsigned looks = record == state(pgctl)->record ? state(pgctl)->looks : 0;
    *state(pgctl) = (struct readers){.record = record,
                                     .startup_pid = (int)row_number(replay, 0, "startup"),
                                     .looks = looks + 1,
                                     .is_pinned = str_starts_with(kind, "Buffer")};
    op_enter(pgctl, strcmp(kind, "Lock") == 0 ? READERS_LOCKERS : READERS_RECORD);
}

/* EVICT ends whole sessions, because clients repeat their work after that error, and not after a cancelled query. */
static bool ends_sessions(const struct pgctl *pgctl) {
    return pgctl->op.operation.kind == OP_EVICT || state(pgctl)->looks > CANCEL_LOOKS;
}

/* pg_blocking_pids does not know the startup process. */
void readers_end_lockers(struct pgctl *pgctl) {
    char sql[CONFLICT_SQL_MAX];
    sql_owned char *pids = READERS_LOCKERS_SQL(STR_FORMAT("%d", state(pgctl)->startup_pid));
    sql_owned char *condition = sql_format("a.pid IN (%s)", pids);
    end_those(sql, ends_sessions(pgctl), condition);
    op_ask(pgctl, sql);
}

/* No lock shows who has an old snapshot or pins a buffer. But the waiting record names a horizon and a file. */
void readers_read_record(struct pgctl *pgctl) {
    const char *wal = STR_FORMAT("%s/pg_wal", pgctl->config->postgresql.data_directory);
    Position record = {.timeline = pgctl->facts.position.timeline, .lsn = state(pgctl)->record};
    op_dump_wal(pgctl, wal, record, "--limit=1", NULL, NULL);
}

void readers_take_record(struct pgctl *pgctl, const struct child_result *result) {
    struct readers *readers = state(pgctl);
    conflict_read(&readers->conflict, result->output, readers->is_pinned);
    op_enter(pgctl, readers->is_pinned && readers->conflict.relation != 0 ? READERS_DATABASE : READERS_END);
}

void readers_ask_database(struct pgctl *pgctl) {
    sql_owned char *sql = READERS_DATABASE_SQL(STR_FORMAT("%u", state(pgctl)->conflict.database));
    op_ask(pgctl, sql);
}

void readers_take_database(struct pgctl *pgctl, const PGresult *result) {
    STR_SET(state(pgctl)->database, "%s", row_text(result, 0, ONLY_COLUMN));
    op_enter(pgctl, READERS_RELATION);
}

/* Without an answer, conflict_end_readers guesses the reader. */
static void on_relation(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    if (result != NULL)
        state(pgctl)->conflict.oid = (uint32_t)row_number(result, 0, ONLY_COLUMN);
    pgctl_end_session(&pgctl->op.lookup);
    op_enter(pgctl, READERS_END);
}

/* Locks name a relation by its OID. Only a session in the same database can find the OID of a file. */
void readers_ask_relation(struct pgctl *pgctl) {
    const struct conflict *conflict = &state(pgctl)->conflict;
    sql_owned char *sql =
        READERS_RELATION_SQL(STR_FORMAT("%u", conflict->tablespace), STR_FORMAT("%u", conflict->relation));
    pgctl->op.lookup = pgctl_session_in(pgctl, state(pgctl)->database);
    session_ask(pgctl->op.lookup, sql, RELATION_MS, on_relation, pgctl);
}

void readers_end(struct pgctl *pgctl) {
    char sql[CONFLICT_SQL_MAX];
    conflict_end_readers(sql, &state(pgctl)->conflict, ends_sessions(pgctl));
    op_ask(pgctl, sql);
}

/* The startup process looks for conflicting readers once a second, or after a signal. */
void readers_ended(struct pgctl *pgctl, const PGresult *result) {
    if (PQntuples(result) == 0)
        (void)kill(state(pgctl)->startup_pid, SIGHUP);
    op_next(pgctl);
}
