-- The slots of a PostgreSQL after `ttorch release`.

-- name: drop_slots
-- On a standby, drops ttorch's slots that have no reader.
SELECT count(pg_drop_replication_slot(slot_name))
FROM pg_replication_slots
WHERE NOT active AND starts_with(slot_name, 'ttorch_') AND pg_is_in_recovery();

-- name: idle_slots
-- Names the slots that have no reader.
SELECT coalesce(string_agg(slot_name, ', '), '')
FROM pg_replication_slots
WHERE NOT active;
