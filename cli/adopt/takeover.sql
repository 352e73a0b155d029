-- The takeover of a running PostgreSQL.

-- name: timeline
-- Returns a primary's timeline in hexadecimal, and 0 on a standby.
SELECT CASE WHEN pg_is_in_recovery() THEN '0' ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END;
