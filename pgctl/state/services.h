/* What every part of pgctl can ask for. `struct pgctl` is opaque here, so a part that includes only this file reaches
 * no other part's state. pgctl_lend gives it pointers to what it reads. */
#pragma once
#include "base/process/child.h"
#include "guard/client.h"
#include "net/session.h"
#include "pgctl/host/datadir.h"
#include "pgctl/settings/pgconf.h"
#include "pgctl/watch/probe.h"
#include "pgctl/watch/slots.h"

struct pgctl;

void pgctl_notice(struct pgctl *pgctl, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Path of one of PostgreSQL's programs, in a buffer of PATH_MAX bytes. */
const char *pgctl_program(const struct pgctl *pgctl, const char *name, char *buffer);
/* How ttorchd logs in to its own server. */
struct session_config pgctl_session_config(struct pgctl *pgctl);
struct session *pgctl_session(struct pgctl *pgctl, bool replication);
/* The same in a database of users. Free it soon: it blocks DROP DATABASE. */
struct session *pgctl_session_in(struct pgctl *pgctl, const char *database);
/* Frees a session, which may be NULL, and clears the pointer. */
void pgctl_end_session(struct session **session);
const char *pgctl_data_path(const struct pgctl *pgctl);
bool pgctl_is_primary(const struct pgctl *pgctl);
bool pgctl_server_running(const struct pgctl *pgctl);
/* An operator gave it to ttorch while it ran, and it does not belong to the cluster yet: nothing of it is changed. */
bool pgctl_server_is_untouched(const struct pgctl *pgctl);
bool pgctl_is_busy(const struct pgctl *pgctl); /* with an operation */
/* True during an operation, and shortly after each step of a change of primary. Clients may be waiting then, so the
 * probe postpones its routine queries. */
bool pgctl_is_in_a_hurry(const struct pgctl *pgctl);
/* Passes the current facts to the daemon. */
void pgctl_tell_facts(struct pgctl *pgctl);
/* Something has changed on which a failover depends: it is tried soon. */
void pgctl_rehearse_soon(struct pgctl *pgctl);
/* Has the probe look at the server now, and often for a while. */
void pgctl_look_soon(struct pgctl *pgctl);

/* Returns the primary if this standby gets its WAL through a relay; NULL if it streams directly, or not at all. */
const struct upstream *relayed_primary(const struct pgctl *pgctl);
