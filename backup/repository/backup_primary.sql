-- The archive of WAL, as the primary sees it.

-- name: waiting
-- Counts what waits to be archived: one segment, and the history files.
-- fill: ready_file
\set ready_file 000000010000000000000001.ready
SELECT count(*) FILTER (WHERE name = :'ready_file') AS segments,
       count(*) FILTER (WHERE name ~ 'history.ready') AS histories
FROM pg_ls_archive_statusdir();
