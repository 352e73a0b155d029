/* pgBackRest can report success for a backup whose manifest it cannot load again. It writes the names of databases into
 * that file as they are, also with a line end. No restore can use such a backup, and no other backup can build on it.
 */
#pragma once
#include "backup/repository/pgbackrest.h"

/* Checks the backup that was just made. If the name of a database has spoiled it, the error names that database, and
 * the backup is removed, so that restores choose an earlier one. */
status backup_manifest_check_new(const struct backups *backups, const char *label, struct error *error) must_check;
