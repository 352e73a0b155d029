/* A remote standby neither archives nor makes backups. So it tries the repository every few minutes: otherwise a move
 * or a disaster would be the first to show that its site cannot use it. */
#pragma once
#include "daemon/internal.h"

/* Once a second. `has_changed`: the settings of the backups are new. */
void repository_watch_tick(struct daemon *daemon, bool has_changed);
/* Adds the repository's problems, and its newest timeline (orchestrator/proof.h). On every member with data, the first
 * call begins to list the archive, before the member can answer a seal. */
void repository_watch_add_facts(struct daemon *daemon, struct facts *facts);
void repository_watch_close(struct daemon *daemon);
