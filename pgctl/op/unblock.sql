-- The statements of unblock.c.

-- name: mistake
-- Finds the first line that makes PostgreSQL reject a reload.
SELECT concat_ws(E'\t', sourceline, sourcefile)
FROM pg_file_settings
WHERE error IS NOT NULL AND error <> 'setting could not be applied'
ORDER BY seqno
LIMIT 1;
