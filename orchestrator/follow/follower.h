/* What a member does while the cluster follows a source (model/follow/source.h): it clones the source, streams from it,
 * and tells the others what it finds on the source's hosts. The daemon does the looking. */
#pragma once
#include "orchestrator/state/core.h"

/* ---- its PostgreSQL ---- */

/* Otherwise a standby detaches, as it does before any first epoch. */
bool follower_must_stream(const struct core *core);
struct next_op follower_op_as_standby(const struct core *core);
struct next_op follower_op_while_down(const struct core *core);
/* The operation under way is a clone of a source that the cluster leaves or gives up. */
bool follower_must_stop_cloning(const struct core *core);

/* ---- at any time ---- */

/* Returns false, and changes nothing, if the operation has nothing to do with a source. */
bool follower_fill(const struct core *core, struct operation *operation);
/* The operation in `core->op` begins, or has ended. */
void follower_begins(struct core *core);
void follower_ended(struct core *core, bool is_done);

/* Whether a look at the source would count now. For a switchover, this member must have detached first. */
bool follower_may_look(const struct core *core);
/* A look that began at `began_at` has ended. `found.newest` is the position of the source's primary at that time. */
void follower_looked(struct core *core, const SourceReport *found, nsec began_at);
void follower_observe(const struct core *core, Observation *own, struct problems *problems);

/* Why an operator's request makes no sense before the switchover; NULL if it does, or if there is no source. */
const char *follower_refusal(const struct core *core, const struct event *event);
/* Makes the ChangeSource for a REQUEST_KIND_FOLLOW, or fails with the refusal. */
status follower_change_source(const struct core *core, const struct event *event, Source *ret_change,
                              struct error *error) must_check;
