/* Restores beside the cluster, which goes on: into a file, or for somebody who looks at it. */
#pragma once
#include "backup/restore/restored.h"
#include "backup/tables/dump_file.h"
#include <stdbool.h>

#define RESTORE_TABLES_MAX 200

struct restore_words {
    const char *to_time, *to_xid;               /* both NULL: up to the end of the archive */
    const char *tables[RESTORE_TABLES_MAX + 1]; /* ends with NULL; none = all */
    const char *database;                       /* NULL = the one that has the tables */
    const char *into;                           /* NULL: it is served until somebody presses Enter */
};

/* Changes nothing. FAILED: the dump could not be written, or this host cannot serve a copy. */
status restore_check_output(struct dump_file *ret_file, const struct restore_words *words,
                            struct error *error) must_check;
/* Dumps what the words name, or serves the copy. */
status restore_hand_out(const struct restored *restored, const struct restore_words *words, struct dump_file *file,
                        struct error *error) must_check;

/* Returns the exit status. */
int backup_restore(const struct restore_words *words, const struct restore_target *target, bool yes);
