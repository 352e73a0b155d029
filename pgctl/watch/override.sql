-- The statements of override.c.

-- name: find
-- Lists ttorch's settings that another file overrides.
-- fill: path forced
\set path /var/lib/ttorch/postgresql/ttorch.conf
\set forced ',''fsync'''
SELECT name, setting, regexp_replace(sourcefile, '.*/', '') AS file_name, sourceline
FROM pg_file_settings
WHERE applied AND sourcefile <> :'path' AND lower(name) IN ('ssl', 'wal_level':forced);
