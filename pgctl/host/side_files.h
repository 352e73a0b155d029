/* The files of an upgrade's side (model/upgrade/upgrade.h), which pgctl and the tasks of upgrade/ share. All of them
 * lie in one directory beside the live data directory, so that a rename can exchange both:
 *
 *     DATA_DIRECTORY.upgrade/        the upgrade directory, which is removed last
 *         data/                      the side's data directory
 *         mark                       says which side `data` is. Without it, `data` can be in any state
 *         standby                    the mark with which `data` has been a standby, and must stay one
 *         ...                        whatever the tasks need: settings, logs, the copy that pg_upgrade reads
 *
 * Tablespaces and WAL can lie elsewhere, behind the links of a data directory in the upgrade directory. Each function
 * can wait for the disk, and can be repeated after a crash. */
#pragma once
#include <limits.h>

#include "config/config.h"
#include "pgctl/host/tablespaces.h"

#define SIDE_DATA "data"
#define SIDE_COPY "copy" /* the data directory that has the live version, and that pg_upgrade reads */

/* Returns the path of `name` in the upgrade directory; "" names the upgrade directory itself. */
const char *side_path(const struct config *config, const char *name, char ret_path[static PATH_MAX]);
bool side_exists(const struct config *config); /* whether the upgrade directory exists */

/* Returns the Upgrade.copy of the mark; 0 = there is none. */
uint64_t side_read_mark(const struct config *config);
/* From now on, this mark counts only while the side has its standby.signal. */
status side_note_standby(const struct config *config, uint64_t copy, struct error *error) must_check;
/* The same, but a mark that cannot be read is an error. */
status side_ask_mark(const struct config *config, uint64_t *ret_copy, struct error *error) must_check;
/* The mark is on disk when this returns OK. 0 removes it: do that before the side becomes unusable. */
status side_write_mark(const struct config *config, uint64_t copy, struct error *error) must_check;

/* Writes a mark that changes with the rename of an EXCHANGE: it means `copy` while the side has this system identifier,
 * and `next_copy` when it has another one. */
status side_mark_exchange(const struct config *config, uint64_t copy, uint64_t system_identifier, uint64_t next_copy,
                          struct error *error) must_check;

/* Only the holder of this lock works on the side: a task, or pgctl's EXCHANGE. It ends with the process, and exists
 * without the upgrade directory. Returns a descriptor with close-on-exec, or -1 if another process has it for longer
 * than `wait_ms`.
 */
int side_lock(const struct config *config, unsigned wait_ms, struct error *error);

/* Ends the PostgreSQL in the data directory `name` of the upgrade directory, if one runs there, and waits until all its
 * processes have gone. It never signals a process that only has the number in an old postmaster.pid. */
status side_stop(const struct config *config, const char *name, bool is_clean, struct error *error) must_check;
/* Ends those of all data directories in the upgrade directory, without a checkpoint. */
status side_stop_all(const struct config *config, struct error *error) must_check;
/* Tells the servers of all data directories in the upgrade directory to end at once, and does not wait. */
void side_interrupt(const struct config *config);

/* Adds what has to be removed for the data directory `name` of the upgrade directory, in this order. */
void side_list_data(const struct config *config, const char *name, struct paths *paths);
/* Stops and removes the data directory `name` of the upgrade directory, with the tablespaces and the WAL that only it
 * uses. */
status side_remove_data(const struct config *config, const char *name, struct error *error) must_check;
/* The same for the mark, all data directories and the upgrade directory. */
status side_remove(const struct config *config, struct error *error) must_check;

/* FAILED, with a remedy: a rename cannot exchange this host's data directory. */
status side_check_movable(const struct config *config, struct error *error) must_check;

/* Finds the programs of that major version on this host. FAILED names the package or the setting that would help. */
status side_find_programs(const struct config *config, unsigned major, char ret_directory[static PATH_MAX],
                          struct error *error) must_check;
