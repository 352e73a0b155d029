-- The WAL that the clone replays before its conversion.

-- name: positions
-- Returns the end and the timeline of the WAL, and the position from which the clone's slot keeps WAL.
SELECT pg_current_wal_flush_lsn() - '0/0' AS flushed,
       ('x' || left(pg_walfile_name(pg_current_wal_flush_lsn()), 8))::bit(32)::int AS timeline,
       (
           SELECT restart_lsn - '0/0'
           FROM pg_replication_slots
           WHERE slot_name = 'ttorch__upgrade_copy' AND wal_status <> 'lost'
       ) AS kept;

-- name: advance_slot
-- Releases the WAL before a position.
-- fill: lsn
\set lsn 0/1000000
SELECT pg_replication_slot_advance(slot_name, :'lsn')
FROM pg_replication_slots
WHERE slot_name = 'ttorch__upgrade_copy' AND NOT active;
