/* The file in which a voter keeps how far the primary has written while a standby lacks its WAL. See
 * orchestrator/data/unreplicated.h. */
#pragma once
#include "config/config.h"
#include "orchestrator/state/action.h"

/* Returns at once: a thread waits for the disk. A failure is logged. */
void unreplicated_write(const struct config *config, uint64_t raft_id, struct primary_mark mark);
/* All zeros if nothing was stored, or only under another Raft log. */
struct primary_mark unreplicated_read(const struct config *config, uint64_t raft_id);
