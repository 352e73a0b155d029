-- The statements of held_wal.c.

-- name: change
-- Advances or drops a slot: `call` is the function that does so.
-- A WAL receiver connects again within milliseconds, so the same statement ends its sender.
-- fill: call slot
-- inside: call slot
\set call 'pg_is_in_recovery()'
\set slot ttorch_m2
DO $$BEGIN
    FOR attempt IN 1..1000 LOOP
        BEGIN
            PERFORM pg_is_in_recovery();
            RETURN;
        EXCEPTION WHEN object_in_use THEN
            PERFORM pg_terminate_backend(active_pid), pg_sleep(0.002) FROM pg_replication_slots
                WHERE slot_name = 'ttorch_m2';
        END;
    END LOOP;
END$$;
