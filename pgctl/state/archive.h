/* Keeps the archive of WAL complete across failovers, whatever archive_command is.
 *
 * PostgreSQL marks each finished segment in pg_wal/archive_status: NAME.ready waits for archive_command, NAME.done has
 * been archived. A standby marks all that it receives as done, and removes it, though its primary may not have archived
 * it yet. So the primary tells the others how far the archive is; each standby keeps the WAL from there on by a slot of
 * its own, ARCHIVE_SLOT; and whoever is promoted marks as ready what the archive lacks. */
#pragma once
#include "base/time.h"
#include "model/facts.h"

struct pgctl;

#define ARCHIVE_SLOT "ttorch__archive" /* that of no member: no name begins with "_" */

struct archive_watch {
    uint64_t segment_size; /* of the running server's WAL; 0 = not known yet */
    Position flushed;      /* where its WAL ended when it was last seen to run */
    nsec looked_at, kept_looked_at;
    uint64_t waits_at; /* the first WAL that waits for archive_command; 0 = none does */
    nsec waits_since;  /* since when that has been the first */
    uint64_t lsn_then; /* and where the WAL ended at that time */
};

/* Looks how far the archive is, once a second at most, or now if the server has just `ended`. */
void archive_look(struct pgctl *pgctl, bool ended);
/* Looks where the WAL of a standby begins, once a second at most. A clone has none from before its copy. */
void archive_look_at_kept(struct pgctl *pgctl);
/* Whether a segment that ends at `lsn` or earlier is marked as ready. */
bool archive_waits_before(const char *data_directory, uint64_t lsn);
/* Adds what an operator has to know about the archive. */
void archive_problems(const struct pgctl *pgctl, struct problems *problems);

/* Before the server in `data_directory` is promoted at `base` to `timeline`: marks what the archive lacks as ready, and
 * all else as done. The archive has all WAL before `archived.lsn`, and the history files up to `archived.timeline`.
 * `ret_gap`: the WAL from `archived.lsn` up to here is nowhere any more; 0 = all of it is there. */
status archive_mark(const char *data_directory, Position archived, Position base, uint32_t timeline, uint64_t *ret_gap,
                    struct error *error) must_check;
