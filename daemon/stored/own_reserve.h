/* The reserve in ttorchd's own directory lets a member with a full disk start, vote and write its small files. A
 * witness has one, too. pgctl/space/space.h has those of PostgreSQL. */
#pragma once
#include "config/config.h"

/* Frees what the Raft log needs at a start. A daemon that cannot write that log ends, and so comes here again. */
void own_reserve_open(const struct config *config);
/* Fills the reserve up if the disk has room. */
void own_reserve_tick(const struct config *config);
