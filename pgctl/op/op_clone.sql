-- The statements of op_clone.c.

-- name: end_old_sender
-- After a reboot of this host, the sender of the earlier copy would keep the slot for that long.
-- fill: slot
\set slot ttorch_m2
SELECT 'locations'
FROM pg_replication_slots
JOIN pg_stat_activity ON pid = active_pid
WHERE slot_name = :'slot' AND usename = current_user
HAVING count(pg_terminate_backend(pid, 2000)) >= 0;

-- name: tablespaces
-- Lists the locations of the upstream's tablespaces.
SELECT pg_tablespace_location(oid)
FROM pg_tablespace
WHERE pg_tablespace_location(oid) LIKE '/%';
