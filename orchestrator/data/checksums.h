/* pg_checksums changes one data directory, and WAL does not carry that change to the others. A backup on a standby and
 * a rewind both combine the primary's pg_control with the standby's pages, which PostgreSQL then finds invalid. */
#pragma once
#include "model/problem.h"
#include "orchestrator/state/core.h"

Checksums checksums_of_primary(const struct core *core);
/* pgBackRest checks the pages of an incremental backup only if it has checked those of the full one, and vice versa. */
bool checksums_need_full_backup(const struct core *core);
/* True if every member with data is known to have the same data_checksums as the primary. */
bool checksums_agree(const struct core *core);
/* This member's data_checksums is known to differ from the primary's. */
bool checksums_differ(const struct core *core, uint32_t member);
/* Reports that for this member. */
void checksums_problems(const struct core *core, struct problems *problems);
