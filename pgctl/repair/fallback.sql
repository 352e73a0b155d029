-- The statements of fallback.c.

-- name: settings
-- Some settings count at each reload, and a start fails by them all the same. They are known to be good only just
-- after the start. `ttorch` reads the lines back, so none has a line end.
SELECT string_agg(name || ' ' || setting, E'\n' ORDER BY name) AS settings,
       now() < pg_postmaster_start_time() + interval '1 min' AS is_fresh
FROM pg_settings
WHERE source <> 'override'
  AND NOT (source = 'default' AND setting <> boot_val)
  AND setting !~ '[\n\r]'
  AND name <> 'config_file'
  AND (
      context = 'postmaster'
      OR (
          now() < pg_postmaster_start_time() + interval '1 min'
          AND (
              name LIKE 'ssl%'
              OR name IN ('min_wal_size', 'max_wal_size', 'log_directory', 'log_filename')
          )
      )
  );
