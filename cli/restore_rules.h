/* A restore of the cluster keeps the present pg_hba.conf and pg_ident.conf. The backup's files may admit somebody who
 * has lost that right since. */
#pragma once
#include "cli/pgbackrest.h"

/* Writes them into the restored `directory`, and prints what differs from that. `primary` is "" if there is none. */
status restore_rules_keep(const struct backups *backups, const char *primary, const char *directory,
                          struct error *error) must_check;
/* Writes the file `name` of the primary into `directory`. FAILED also if it names other files. */
status restore_rules_fetch(const struct backups *backups, const char *primary, const char *directory, const char *name,
                           struct error *error) must_check;
