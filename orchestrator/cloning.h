/* Lets a clone finish, and begins none that cannot.
 *
 * The space is checked before PostgreSQL stops. If the copy fits only in the place of the old data, it waits for the
 * grant of discard.h. After two copies that have failed for a lasting reason, the member reports the problem "clone",
 * until an operator asks again, the primary changes, or a disk that was too small has more space. */
#pragma once
#include "orchestrator/state/core.h"

/* At each step. `is_from_backup`: the next clone would come from there, and may need no more than WAL. */
void cloning_step(struct core *core, bool is_from_backup);
/* The measured sizes, without space beside the old data if a copy has found that too small. */
DataSizes cloning_sizes(const struct core *core);
/* A clone cannot succeed now, so PostgreSQL is not stopped for it. */
bool cloning_is_blocked(const struct core *core);
bool cloning_may_begin(struct core *core);
/* An earlier daemon has begun a copy that can go on. */
bool cloning_resumes(const struct core *core);
/* For a CLONE whose upstream is filled in. */
void cloning_fill(const struct core *core, struct operation *clone);
/* The CLONE under way has waited long enough for a source that is gone, while the primary is there. */
bool cloning_has_lost_source(struct core *core);
void cloning_ended(struct core *core, const struct operation_result *result); /* of any operation */
void cloning_problems(const struct core *core, struct problems *problems);
