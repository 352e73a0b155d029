/* The copy of the cluster's CA in the first repository. It is a file beside the backups: inside them, it would have to
 * be in PostgreSQL's data directory, which the replication password reads.
 *
 * Its keys are encrypted with tls.passphrase_file, or else with the repository's passphrase if there is one. Observers
 * have all secrets of the repository, so with observers the copy has keys only under tls.passphrase_file. */
#pragma once
#include "backup/repository/pgbackrest.h"

/* Does nothing if the cluster has no CA, or this host lacks its key. */
status authority_copy_store(const struct backups *backups, const struct client *client, struct error *error) must_check;
/* Gives the copy to a cluster that has no CA. */
status authority_copy_restore(const struct backups *backups, const struct client *client,
                              struct error *error) must_check;
