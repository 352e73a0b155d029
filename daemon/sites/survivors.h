/* While a member has no majority, it tells all members that it reaches how much WAL it has. So
 * each of them has the plan of `ttorch recover` (model/sites/recovery.h), and can order the chosen member to begin.
 *
 * A restarted daemon learns the replicated state only from a majority. So it keeps its site in the file `site`. */
#pragma once
#include "daemon/internal.h"
#include "model/sites/recovery.h"

void survivors_open(struct daemon *daemon);
/* Call it after the core's steps, and once a second. */
void survivors_tick(struct daemon *daemon);
void survivors_hear(struct daemon *daemon, const char *from, const Survivor *report);
/* The plan, which is valid until the next call. NULL on a full member of a cluster without sites. */
const struct recovery *survivors_plan(struct daemon *daemon);

/* For a recovery without a plan. Fails if another member has contact with a majority, or, with `compares_wal`, if it
 * could continue with more WAL. */
status survivors_check_alone(struct daemon *daemon, bool compares_wal, struct error *error) must_check;
/* Fails if a connected member has more WAL. It uses observations, because members before 0.4.0 send no report. */
status survivors_check_ahead(struct daemon *daemon, struct error *error) must_check;
/* For an independent copy: the members of this site that answer are its rejoiners. */
void survivors_take_site(struct daemon *daemon);

/* An operator has confirmed a plan. Fails unless it still stands. Else it sends the order to the chosen member, which
 * can be this one. */
status survivors_order(struct daemon *daemon, const struct api_request *request, struct error *error) must_check;
/* Checks that this member can carry the order out now, and keeps it for survivors_fill_recover. */
status survivors_take_order(struct daemon *daemon, const char *from, const RecoverOrder *order,
                            struct error *error) must_check;
/* Completes the command, after the daemon has opened its parts again. */
void survivors_fill_recover(const Topology *topology, Command *command);
/* The command was recorded. */
void survivors_forget_order(void);
