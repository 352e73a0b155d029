-- The comparison of all rows.

-- name: tables
-- Lists the replicated tables with their stored columns. Each version computes the generated columns itself.
SELECT c.oid::regclass AS key,
       (
           SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum)
           FROM pg_attribute
           WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
       ) AS columns,
       pg_relation_size(c.oid) / current_setting('block_size')::int AS pages
FROM pg_class c
JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind = 'r'
  AND relpersistence = 'p'
  AND c.oid >= 16384
  AND nspname NOT IN ('information_schema', 'ttorch_upgrade');
