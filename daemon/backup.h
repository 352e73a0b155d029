/* Backups by pgBackRest. Each member has its settings file as the replicated state says, and PostgreSQL archives by it.
 * When one is due, a worker makes it, as a child process. */
#pragma once
#include "daemon/internal.h"

/* `config` with the archive_command of the backups, for pgctl; free it. An archive_command of the user's stays. */
struct config *backup_config(const struct config *config);
/* Once a second: takes over changed settings, and starts what is due. True if pgctl has to reload. */
bool backup_tick(struct daemon *daemon);
/* The archive lacks WAL, and the cluster has yet to record that. */
bool backup_has_found_gap(const struct daemon *daemon);
void backup_close(struct daemon *daemon);
