/* What this member's PostgreSQL needs next while it is a standby, or down. */
#pragma once
#include "orchestrator/state/core.h"

/* ---- the next operation ---- */

struct next_op standby_op_when_sealed(struct core *core); /* it runs, and the epoch is sealed */
struct next_op standby_op_as_follower(struct core *core); /* it runs, and another member is the primary */
struct next_op standby_op_while_down(struct core *core);
/* The job for which this member clones has ended early, so its data stays. */
bool standby_reclone_is_cancelled(const struct core *core);
/* A clone has made our data directory, it has not streamed yet, and the primary can send it what follows. */
bool standby_is_new_copy(const struct core *core);
/* It receives nothing any more, and has replayed all that it has: only then can it be promoted, or follow another
 * primary. */
bool standby_is_detached(const struct core *core);
/* Leads there; nothing while a long replay continues by itself. */
struct next_op standby_op_to_detach(struct core *core, const char *why);
/* Our PostgreSQL lets nobody in but ttorch when it starts now, as its WAL may not be part of the history. */
bool standby_starts_hidden(const struct core *core);
/* Its PostgreSQL is down, and its daemon has not caught up: see sites/isolation.h. */
struct next_op standby_op_without_contact(struct core *core);
/* This member hears no majority of the voters, and no other member with data. */
bool standby_is_cut_off(const struct core *core);

/* ---- what has happened ---- */

void standby_facts(struct core *core); /* new facts have come */
void standby_epoch_begins(struct core *core);
/* A member was given a number for the data directory that it is about to make. */
void standby_gets_data_id(struct core *core, const NewDataId *given);
/* The operation in `core->op` begins, was done, or failed. */
void standby_begins(struct core *core);
void standby_done(struct core *core, const struct operation_result *result);
void standby_failed(struct core *core, const struct operation_result *result);
