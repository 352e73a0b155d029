-- Marks in the stream of changes.

-- name: received
-- Returns the worker that applies changes to this database, and its position.
SELECT pid, received_lsn - '0/0' AS received
FROM pg_subscription s, pg_stat_get_subscription(s.oid)
WHERE relid IS NULL
  AND subname = 'ttorch_upgrade'
  AND subdbid = (SELECT oid FROM pg_database WHERE datname = current_database());
