#include "pgctl/op/conflict.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/str.h"
#include "pgctl/op/conflict.sql.h"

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
    sql_store(ret_sql, CONFLICT_SQL_MAX, CONFLICT_END_SQL(firmly ? "true" : "false", condition));
}

void conflict_end_readers(char *ret_sql, const struct conflict *conflict, bool firmly) {
    if (conflict->horizon != 0) {
        sql_owned char *condition = sql_format("(%u = 0 OR a.datid = %u) AND age(a.backend_xmin) >= age('%u'::xid)",
                                               conflict->database, conflict->database, conflict->horizon);
        end_those(ret_sql, firmly, condition);
    } else if (conflict->relation != 0) {
        /* PostgreSQL does not say who has pinned the buffer: so end one reader after the other */
        sql_owned char *pids =
            CONFLICT_READER_SQL(STR_FORMAT("%u", conflict->database), STR_FORMAT("%u", conflict->relation),
                                STR_FORMAT("%u", conflict->oid));
        sql_owned char *condition = sql_format("a.pid = (%s)", pids);
        end_those(ret_sql, firmly, condition);
    } else /* a tablespace is dropped, and every reader may have temporary files there */
        end_those(ret_sql, firmly, "a.backend_type = 'client backend' AND a.xact_start IS NOT NULL");
}

/* pg_blocking_pids does not know the startup process. */
void conflict_end_lockers(char *ret_sql, int startup_pid, bool firmly) {
    sql_owned char *pids = CONFLICT_LOCKERS_SQL(STR_FORMAT("%d", startup_pid));
    sql_owned char *condition = sql_format("a.pid IN (%s)", pids);
    end_those(ret_sql, firmly, condition);
}
