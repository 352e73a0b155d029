-- The empty PostgreSQL that a package has started.

-- name: server
-- Returns true on a primary without users' objects, slots and other sessions. Built-in objects have OIDs below 16384.
SELECT NOT pg_is_in_recovery()
       AND NOT EXISTS (SELECT FROM pg_database WHERE oid >= 16384)
       AND NOT EXISTS (SELECT FROM pg_roles WHERE oid >= 16384)
       AND NOT EXISTS (SELECT FROM pg_tablespace WHERE oid >= 16384)
       AND NOT EXISTS (SELECT FROM pg_class WHERE oid >= 16384)
       AND NOT EXISTS (SELECT FROM pg_proc WHERE oid >= 16384)
       AND NOT EXISTS (SELECT FROM pg_replication_slots)
       AND NOT EXISTS (
           SELECT
           FROM pg_stat_activity
           WHERE backend_type IN ('client backend', 'walsender') AND pid <> pg_backend_pid()
       );
