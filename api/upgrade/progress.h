/* How far a major upgrade has got, by what the members have reported. The API, the conditions and the metrics all use
 * these answers. For users, a side is "the copy". */
#pragma once
#include "model/view.h"

#define PROGRESS_TEXT_MAX 384

/* What the member reports of its task in the present phase, or of its checks if nothing has followed them. NULL if it
 * has no task, or is not heard. */
const TaskReport *progress_report(const struct view *view, const Member *member);
/* By such a report, which can be NULL. LAG_UNKNOWN unless the side follows. */
int64_t progress_lag_bytes(const TaskReport *report);
/* The major version of the member's running PostgreSQL; 0 = unknown. */
uint32_t progress_major(const struct view *view, const Member *member);

/* The keeper does not answer or has lost the old version's data: a member that has it too. Otherwise NULL. */
const Member *progress_substitute(const struct view *view);
/* There is such a member, and none that answers has data of the new version. */
bool progress_has_only_old_data(const struct view *view);

/* With a full member of release 0.4, the standbys of an upgrade in place build no sides. */
bool progress_has_older_member(const struct view *view);
/* The side is level on the keeper and on the standbys, so a switch could begin. */
bool progress_is_ready(const struct view *view);
/* A primary of the live version accepts writes. */
bool progress_is_open(const struct view *view);
/* The same, and each standby that runs and can take over streams from it. */
bool progress_is_redundant(const struct view *view);

/* A switch that an operator has asked for runs as planned, and is the reason if there is no open primary. */
bool progress_is_switching(const struct view *view);
/* The keeper has begun to copy all rows again, and has not completed that. */
bool progress_is_emptied(const struct view *view);

/* One sentence, without a full stop. Returns `buffer`. */
const char *progress_text(const struct view *view, char buffer[static PROGRESS_TEXT_MAX]);
