-- The statements of recount.c.

-- name: next_database
-- fill: database
\set database 16384
SELECT oid, datname AS name
FROM pg_database
WHERE oid > :database
  AND datallowconn
  AND NOT datistemplate
  AND datconnlimit <> -2
  AND current_setting('autovacuum')::bool
  AND current_setting('track_counts')::bool
ORDER BY 1
LIMIT 1;

-- name: next_table
-- Small catalogs cannot have much bloat. Nothing here locks a table.
-- fill: table promoted_s
\set table 0
\set promoted_s 1700000000
SELECT oid
FROM pg_class
WHERE oid > :table
  AND relkind IN ('r', 'm')
  AND relpersistence = 'p'
  AND (oid >= 16384 OR relpages > 1000 AND oid <> 'pg_statistic'::regclass)
  AND NOT EXISTS (
      SELECT
      FROM pg_options_to_table(reloptions)
      WHERE CASE option_name WHEN 'autovacuum_enabled' THEN NOT option_value::bool END
  )
  AND greatest(
      pg_stat_get_last_analyze_time(oid), pg_stat_get_last_autoanalyze_time(oid), 'epoch'
  ) < to_timestamp(:promoted_s)
ORDER BY 1
LIMIT 1;

-- name: analyze
-- The server quotes the name, which need not be valid UTF-8. A table without pages is left alone: after an ANALYZE,
-- the planner would count on its staying empty.
-- fill: table
-- inside: table
\set table 16400
SET lock_timeout = 10;
SET ttorch.toast = '';
SELECT set_config('vacuum_cost_delay', delay, false)
FROM current_setting('autovacuum_vacuum_cost_delay') AS delay
WHERE delay <> '-1';
DO $$DECLARE t regclass := 16400::oid;
BEGIN
    IF pg_relation_size(t) > 0 THEN
        EXECUTE format('ANALYZE %s', t);
    END IF;
    PERFORM set_config('ttorch.toast', reltoastrelid::regclass::text, false) FROM pg_class
        WHERE CASE WHEN oid = t THEN pg_relation_size(nullif(reltoastrelid, 0)) > 1e6 END AND oid = t;
EXCEPTION WHEN lock_not_available OR query_canceled THEN
    PERFORM set_config('ttorch.skipped', 'on', false);
END$$;
SELECT current_setting('ttorch.skipped', true) IS NOT NULL AS has_skipped,
       current_setting('ttorch.toast') AS toast;

-- name: give_way
-- To drop, rename or copy a database, PostgreSQL locks it, and then waits 5 s for its sessions to end.
-- fill: pid database
\set pid 4711
\set database 16384
SELECT pg_cancel_backend(:pid)
FROM pg_locks
WHERE CASE
    WHEN NOT granted AND locktype = 'relation' THEN :pid = ANY (pg_blocking_pids(pid))
    ELSE classid = 'pg_database'::regclass
         AND objid = :database
         AND mode IN ('ShareLock', 'AccessExclusiveLock')
END
LIMIT 1;
