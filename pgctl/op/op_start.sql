-- The statements of op_start.c.

-- name: is_replay_idle
-- Tells whether replay waits for more WAL.
SELECT EXISTS (
    SELECT FROM pg_stat_get_activity(NULL) WHERE wait_event = 'RecoveryRetrieveRetryInterval'
);
