-- The statements of readers.c.

-- name: replay
-- Tells whether a WAL receiver still runs, how far replay is, and what replay waits for.
\set CONFLICT_WAITS false
SELECT coalesce(max(pid) FILTER (WHERE backend_type = 'walreceiver'), 0) AS receiver,
       coalesce(
           bool_or(
               wait_event = 'RecoveryRetrieveRetryInterval'
           ) FILTER (WHERE backend_type = 'startup'),
           false
       ) AS is_idle,
       pg_get_wal_replay_pause_state() <> 'not paused' AS is_paused,
       pg_last_wal_replay_lsn() - '0/0' AS replayed,
       pg_last_wal_receive_lsn() - '0/0' AS received,
       max(pid) FILTER (WHERE backend_type = 'startup') AS startup,
       max(wait_event_type) FILTER (WHERE :CONFLICT_WAITS) AS conflict
FROM pg_stat_get_activity(NULL)
WHERE backend_type IN ('walreceiver', 'startup');

-- name: database
-- Names the database of a file. Every database knows the shared catalogs, whose number is 0.
-- fill: database
\set database 5
SELECT coalesce((SELECT datname FROM pg_database WHERE oid = :database), current_database());

-- name: relation
-- Finds the OID of the relation that owns a file, or 0.
-- fill: tablespace file
\set tablespace 1663
\set file 16400
SELECT coalesce(pg_filenode_relation(:tablespace, :file)::oid, 0);
