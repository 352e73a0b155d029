/* The steps of a recovery, for the files that implement backup/restore/restored.h. */
#pragma once
#include "backup/restore/restored.h"

#define CONTROL_MAX 8192                                /* of the output of pg_controldata */
#define TARGET_MAX  256                                 /* of the settings that name a target */
#define TOO_EARLY   "before consistent recovery point"  /* PostgreSQL's words for a target within the backup */
#define UNREACHED   "before configured recovery target" /* and for one behind the WAL */

/* Runs pg_controldata for `directory`. */
status restored_read_control(const struct restored *restored, const char *directory, char ret_text[static CONTROL_MAX],
                             struct error *error) must_check;
/* Replaces the backup's settings and signal files with those for a recovery. */
status restored_prepare_files(const struct restored *restored, struct error *error) must_check;
/* Copies the rest of the last line of the log that has `words`. Returns false if no line has them. */
bool restored_find_in_log(const struct restored *restored, const char *words, char ret_rest[static TARGET_MAX]);
/* Replays the archive until the server accepts sessions. `target` has lines of settings. FAILED: no server runs. */
status restored_recover(struct restored *restored, const struct restore_plan *plan, const char *target,
                        struct error *error) must_check;
/* Starts a copy of the member's standby, without the archive. */
status restored_recover_copy(struct restored *restored, struct error *error) must_check;
