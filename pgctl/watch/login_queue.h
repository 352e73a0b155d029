/* Makes new clients wait while a primary is hidden for the switch of an upgrade.
 *
 * pg_hba.conf can only answer 28000, which tells a client that a retry is useless. PostgreSQL answers 57P03 only in a
 * shutdown, which cannot be called off. So ttorch suspends the postmaster: sessions continue, and the kernel queues new
 * connections. The postmaster handles its signals first when it resumes. The queued clients then get 57P03 after a
 * STOP, and their sessions after an ADMIT.
 *
 * Safety does not depend on the queue. If the postmaster resumes early, pg_hba.conf rejects the clients. */
#pragma once
#include "base/error.h"

struct pgctl;

/* Until login_queue_end, ttorch cannot log in either, and PostgreSQL starts no worker. */
status login_queue_begin(struct pgctl *pgctl, struct error *error) must_check;
/* Does nothing if no logins are queued. */
void login_queue_end(struct pgctl *pgctl);
/* Ends the queue if it has lasted too long, or if the probe needs a new session. Also resumes a postmaster that an
 * earlier daemon has left suspended. */
void login_queue_look(struct pgctl *pgctl);
