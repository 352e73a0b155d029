-- The present values of the parameters that ttorch tunes.

-- name: present
-- Each value is that of the files, which can still wait for a restart. The cluster's value counts if it is higher,
-- because it applies on the other hosts. `amount` and `standard` are bytes, or plain numbers. initdb chooses 128MB
-- for shared_buffers, which is more than the default of PostgreSQL 14.
\set values '{"shared_buffers":"1GB"}'
SELECT DISTINCT ON (name) name, written, amount,
       CASE name WHEN 'shared_buffers' THEN 134217728 ELSE boot_val::numeric * factor END AS standard
FROM pg_settings s,
     LATERAL (
         SELECT coalesce(pg_size_bytes(CASE unit WHEN 'kB' THEN '1kB' ELSE unit END), 1) AS factor
     ) u,
     LATERAL (
         VALUES (:'values'::json ->> name),
         (
             coalesce(
                 (
                     SELECT f.setting
                     FROM pg_file_settings f
                     WHERE lower(f.name) = s.name
                     ORDER BY seqno DESC
                     LIMIT 1
                 ),
                 s.setting
             )
         )
     ) v (written),
     LATERAL (
         SELECT CASE
             WHEN written ~ '^[0-9.]+$' THEN written::numeric * factor
             WHEN written ~ '^[0-9.]+ *[kMGT]B$' THEN pg_size_bytes(written)
             ELSE s.setting::numeric * factor
         END AS amount
     ) a
WHERE :'values'::jsonb ? name AND written IS NOT NULL
ORDER BY name, amount DESC;
