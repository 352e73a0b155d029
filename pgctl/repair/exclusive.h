/* Exclusive base backups of PostgreSQL 14: pg_start_backup() writes backup_label into the live data directory. After a
 * crash the file stays, and a standby then waits for the end of that backup, which never comes.
 *
 * A restored backup has the same file, and its data is corrupt without it. So ttorch notes which file it saw while the
 * server was the primary, outside of the data directory, and removes only that one. No copy has its time of change. */
#pragma once
#include "base/error.h"

struct pgctl;

/* The file may have come or gone while PostgreSQL runs. */
void exclusive_look(struct pgctl *pgctl);
/* The server is down. Ends the backup that it was making, as a clean shutdown would have done. */
status exclusive_cancel(struct pgctl *pgctl, struct error *error) must_check;
