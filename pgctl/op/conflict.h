/* SQL that ends those readers on a standby whom its replay waits for. PostgreSQL itself would let them go on for
 * max_standby_streaming_delay. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#define CONFLICT_SQL_MAX 1200
/* A condition for a row of pg_stat_activity: replay waits for a reader. */
#define CONFLICT_WAITS                                                                                     \
    "backend_type = 'startup' AND (wait_event_type IN ('Lock', 'BufferPin', 'Buffer') OR wait_event LIKE " \
    "'RecoveryConflict%')"

/* What the WAL record says that cannot be replayed yet. 0 = it does not say. */
struct conflict {
    uint32_t database; /* 0 = all databases */
    uint32_t relation; /* its file */
    uint32_t horizon;  /* newest transaction whose rows it removes: older snapshots need them */
    uint32_t tablespace;
    uint32_t oid; /* of the relation; the caller looks that up, because no record has an OID */
};
/* `text` is what pg_waldump prints. `pinned`: the replay waits for a buffer that a reader has pinned, not for a
 * snapshot. */
void conflict_read(struct conflict *ret_conflict, const char *text, bool pinned);

/* A row for each reader who was in the way. As PostgreSQL does it, the query of a reader is cancelled while it runs,
 * and a session that is idle in its transaction is ended; `firmly`: each is ended. */
void conflict_end_readers(char *ret_sql, const struct conflict *conflict, bool firmly);
/* The same for readers who hold a lock that the startup process waits for. */
void conflict_end_lockers(char *ret_sql, int startup_pid, bool firmly);
