-- The statements of op_start.c.

-- name: is_replay_idle
-- Tells whether replay waits for more WAL.
SELECT EXISTS (
    SELECT FROM pg_stat_get_activity(NULL) WHERE wait_event = 'RecoveryRetrieveRetryInterval'
);

-- name: state
-- Tells whether the server is a standby, and how far it has replayed.
SELECT pg_is_in_recovery() AS is_standby, pg_last_wal_replay_lsn() AS replayed;
