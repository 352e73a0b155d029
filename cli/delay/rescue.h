/* Gets tables back from the delayed replica of this host, whose replay is stopped.
 *
 * pg_dump reads the replica itself if it can. But the replica has replayed all that a transaction did before its
 * commit, and holds its locks: so a table whose DROP comes next cannot be read there. Then the rows come from a copy of
 * the replica, which ends its recovery and so rolls that transaction back. */
#pragma once
#include "backup/tables/backup_restore.h"

/* Checks what can be checked before the replay. */
struct rescue {
    struct backups backups;
    struct dump_file file;
};
/* FAILED if this is not the host of `member`. After OK, rescue_close must follow. */
status rescue_open(struct rescue *ret_rescue, const char *member, const struct restore_words *words,
                   struct error *error) must_check;

/* A copy of the replica's files ends where it last stopped cleanly, or later. So it needs one of these flags. */
struct rescue_source {
    bool is_closed;                /* it reports delay_closed */
    bool has_reached;              /* it has stopped at the time of --until */
    const char *after_last_commit; /* a time for --until */
};
status rescue_run(struct rescue *rescue, const struct restore_words *words, const struct rescue_source *source,
                  struct error *error) must_check;
void rescue_close(struct rescue *rescue);
