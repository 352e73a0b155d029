-- The statements of subscribers.c.

-- name: list_slots
-- Older versions lack some columns. Slots of subscriptions that copy their tables just now are not kept.
-- PostgreSQL 19 manages the slot pg_conflict_detection itself, and enables logical decoding for the first logical slot.
SELECT slot_name AS name,
       slot_type = 'logical' AS logical,
       plugin, database, active_pid,
       restart_lsn - '0/0' AS restart_lsn,
       confirmed_flush_lsn - '0/0' AS confirmed_lsn,
       CASE WHEN slot_type = 'logical' THEN catalog_xmin ELSE coalesce(xmin, catalog_xmin) END AS xmin,
       coalesce(wal_status = 'lost', false)
       OR coalesce(to_jsonb(s) ->> 'conflicting', 'false') = 'true' AS lost,
       CASE WHEN pg_is_in_recovery() THEN 0 ELSE pg_current_wal_lsn() - restart_lsn END AS retained,
       coalesce(to_jsonb(s) ->> 'failover', 'false') AS failover,
       coalesce(to_jsonb(s) ->> 'synced', 'false') AS synced,
       current_setting('wal_level') = 'logical'
       OR current_setting('effective_wal_level', true) IS NOT NULL AS can_decode,
       pg_last_wal_replay_lsn() - '0/0' AS replayed,
       redo_lsn - '0/0' AS restartpoint,
       pg_size_bytes(current_setting('wal_segment_size')) AS segment_size,
       datoid AS database_oid,
       two_phase,
       (
           SELECT min(slot_name::text)
           FROM pg_replication_slots t
           WHERE t.datoid = s.datoid AND t.plugin = s.plugin AND t.slot_name ~ '^pg_[0-9]+_sync_[0-9]+'
       ) AS sync_slot,
       current_setting('dynamic_library_path') = '$libdir' AS usual_libraries
FROM pg_control_checkpoint()
LEFT JOIN pg_replication_slots s
  ON NOT temporary AND slot_name !~ '^(ttorch_|pg_[0-9]+_sync_[0-9]+|pg_conflict_detection$)';

-- name: drop_used_slot
-- Ends the slot's reader until the slot can be dropped.
-- fill: slot
-- inside: slot
\set slot debezium
DO $$DECLARE user_pid int;
BEGIN
    FOR i IN 1..100 LOOP
        SELECT active_pid INTO user_pid FROM pg_replication_slots WHERE slot_name = 'debezium';
        EXIT WHEN NOT FOUND;
        IF user_pid IS NULL THEN
            PERFORM pg_drop_replication_slot('debezium');
            EXIT;
        END IF;
        PERFORM pg_terminate_backend(user_pid);
        PERFORM pg_sleep(0.01);
    END LOOP;
END$$;
