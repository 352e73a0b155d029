-- The statements of backup_manifest.c.

-- name: spoiling_database
-- A database with a line end in its name, and that name as SQL can spell it on one line.
SELECT oid, 'U&"' || replace(replace(replace(datname, E'\\', E'\\\\'), '"', '""'), E'\n', E'\\000A') || '"' AS name
FROM pg_database
WHERE strpos(datname, E'\n') > 0
ORDER BY oid
LIMIT 1;
