/* What the parts report, as events in the inbox. */
#pragma once
#include "daemon/internal.h"

/* `user` is the daemon in all of them. */
extern const struct peers_callbacks daemon_peers_callbacks;
extern const struct consensus_callbacks daemon_consensus_callbacks;
extern const struct pgctl_callbacks daemon_pgctl_callbacks;
extern const struct publish_callbacks daemon_publish_callbacks;
extern const struct api_callbacks daemon_api_callbacks;

/* pgctl cannot go on, so the daemon ends. */
void events_pgctl_failed(void *user, const char *why);

/* The clients of every PgBouncer wait. */
void events_clients_wait(void *user);

/* Has a backup made at once: pgBackRest has given WAL up, and restores to a time before the next backup has ended are
 * promised no more. */
void events_archive_has_gap(struct daemon *daemon);

/* Proposes the failure of a backup whose worker has reported nothing. */
void events_report_backup(struct daemon *daemon);

/* Ends the job of a restore whose process on this host is gone. */
void events_watch_restore(struct daemon *daemon);
