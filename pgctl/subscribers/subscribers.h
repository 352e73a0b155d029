/* Keeps the replication slots of subscribers: Debezium, logical subscriptions, pg_receivewal. Every member has them, so
 * that a subscriber goes on with the next primary, and misses no row.
 *
 * The primary makes the slots that the cluster's list asks for, or adopts those that are there. A standby keeps copies
 * (slot_copies.h). A slot that is ready has a mark on disk (slot_files.h), which the member reports.
 *
 * A primary drops a slot only if an operator has asked for that. slot_copies.c has the rule for copies. */
#pragma once
#include "pgctl/subscribers/slot_list.h"

/* Rows of it are for subscribers_judge. */
extern const char subscribers_sql[];

/* Reads from the marks which slots are ready: the list has changed, or PostgreSQL cannot be asked. */
void subscribers_read_marks(struct subscribers *all);
/* Adds what is to be done to the statements of pgctl/watch/slots.c. */
void subscribers_judge(struct subscribers *all, const PGresult *found);
/* A slot is not ready here yet: the next round comes soon. */
bool subscribers_wait(const struct subscribers *all);
/* Which settings the list needs; see struct pgconf. */
enum slot_copies subscribers_copies(const struct subscribers *all);
/* Before a start, as a standby: writes the logical slots that wait for it (slot_copies.c). */
void subscribers_install(struct subscribers *all);
/* The data directory gets other WAL. The slots that wait for a start may point into WAL that it will not have. */
void subscribers_cancel_install(struct subscribers *all);
/* The server has gone, or is another one. */
void subscribers_forget(struct subscribers *all);

/* A slot is lost soon, or the disk is full soon: for a slot that keeps `retained` bytes of WAL, of `most` (0 = any). */
bool subscriber_retains_much(uint64_t retained, uint64_t most, uint64_t free_bytes);
/* PostgreSQL gives the slot up before it has filled the disk. */
bool subscriber_is_lost_first(uint64_t retained, uint64_t most, uint64_t free_bytes);
