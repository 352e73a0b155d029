/* Empty files in ttorchd's directory. They keep a fact for the time when no daemon knows it:
 * before ttorchd has caught up with the cluster, and after it has stopped. */
#pragma once
#include "config/config.h"

/* The cluster was restored from another one's backup, and has not claimed its place (model/backup_access.h). */
#define MARK_COPY "ttorchd.copy"
/* `ttorch backup stage` has made this cluster. Its data directories have this file too. */
#define MARK_STAGING "ttorchd.staging"
/* `ttorch recover --independent` has made this cluster, so the settings name outputs of the original one. */
#define MARK_INDEPENDENT "ttorchd.independent"
/* This independent copy has an address at which the clients of the original look for their primary. */
#define MARK_EXPOSED "ttorchd.exposed"
/* PostgreSQL's port is higher by this much on such a copy. */
#define DRILL_PORT_OFFSET 200
/* An operator has given up the data of an independent copy, and it is not replaced yet. */
#define MARK_DRILL_DATA "ttorchd.drill-data"
/* `ttorch release` has released the cluster. ttorchd locks this file from before it closes its socket until it ends. */
#define MARK_RELEASED "ttorchd.released"
/* `ttorch init` has adopted a running primary, which ttorchd has not labelled yet. */
#define MARK_WAS_PRIMARY "ttorchd.was-primary"

bool mark_is_set(const struct config *config, const char *name);
status mark_set(const struct config *config, const char *name, bool is_set, struct error *error) must_check;
/* Returns the port of this member's PostgreSQL, which depends on MARK_EXPOSED; 0 for a member without data. */
uint16_t marks_choose_port(const struct config *config);
