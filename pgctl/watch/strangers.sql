-- The statements of strangers.c.

-- name: end
-- Ends the role's sessions from other addresses. A member behind NAT keeps the stream that reads its slot.
-- fill: role addresses
\set role replicator
\set addresses {127.0.0.1}
SELECT count(pg_terminate_backend(pid))
FROM pg_stat_activity
WHERE usename = :'role'
  AND client_addr <> ALL (:'addresses'::inet[])
  AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE active_pid = pid AND starts_with(slot_name, 'ttorch_'));
