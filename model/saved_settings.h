/* ttorchd keeps a file with the cluster's settings in PostgreSQL's data directory, so that every backup has them,
 * whichever program makes it. Only a restore reads it. Old backups keep their form, so add scopes, and change none.
 *
 * Its lines are those of model/document.h, with durability, lease and max_loss, and with these additional scopes. */
#pragma once

#define SAVED_SETTINGS_FILE "ttorch.settings"

/* Before a scope, as in "file:all": this host's own settings file has the line, and the cluster could have it. */
#define SAVED_OF_FILE "file:"
/* "host http.client_ca_file": only a host's own file can set this. The value is left out. */
#define SAVED_HOST "host"
/* "token NAME RIGHT SHA256 EXPIRES_MS IS_CERTIFICATE" */
#define SAVED_TOKEN "token"
/* "slot NAME" */
#define SAVED_SLOT "slot"
/* "ca cluster_ca NUMBER HAS_OBSERVERS": the repository has a copy. The value only makes a backup due when it changes.
 */
#define SAVED_AUTHORITY "ca"
/* "backup LABEL BEGAN_MS": a restore adds this line. */
#define SAVED_BACKUP "backup"
