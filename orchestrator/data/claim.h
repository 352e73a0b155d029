/* Each data directory has a number, under which the cluster remembers how much WAL it has. The number is in a file in
 * the directory, its label, so a directory that is moved keeps it. Of two copies of one directory the first that is
 * started claims the number. The label of the other one then has an old ticket, and that directory gets a new number.
 * So does a directory with less WAL than the cluster had heard of: it was restored from a backup.
 *
 *   found --LABEL: the recorded ticket and our own--> labelled --Claim is applied--> it counts under its number
 *
 * At any moment the label has the recorded ticket, so a daemon that crashes in between can claim it again. */
#pragma once
#include "orchestrator/state/core.h"

#define WAL_PAGE 8192 /* XLOG_BLCKSZ */

/* ---- this member's data directory ---- */

/* Decides anew whether our data directory counts under its number (`holds_data`). If a copy of it has taken that
 * number, ours loses it, and gets a new one. */
void claim_judge(struct core *core);
/* Our data directory can be claimed only once our ticket is in its label. */
bool claim_needs_label(const struct core *core);
/* That label must make it doubted (proof.h). It returns after `ttorch recover`, and has a timeline that a recovery or a
 * restore can have given. Another cluster that descends from ours can have used the same number. */
bool claim_doubts(const struct core *core);
void claim_propose(struct core *core, struct actions *actions);

/* ---- how much WAL each member had ---- */

/* `from`, the primary of `epoch`, says that it has written up to `lsn`, and how far each standby has flushed. */
void claim_heard(struct core *core, uint32_t from, uint32_t epoch, uint64_t lsn, const Sender *senders, unsigned count);
/* Another member passes on what it has heard of that: this coordinator may have started a moment ago. */
void claim_learn(struct core *core, const Observation *seen);
/* Passes on what we have heard. */
void claim_tell(const struct core *core, Observation *own);
/* The data directory once had complete records up to there. */
void claim_note(struct core *core, Flushed heard);
