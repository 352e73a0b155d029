-- The statements of op_detach.c.

-- name: check
-- Tells whether the standby has loaded settings without a source of WAL. `mistake` is from unblock.sql.
-- fill: written mistake
\set written 1700000000.5
\set mistake NULL
SELECT pg_is_in_recovery() AS in_recovery,
       pg_conf_load_time() >= to_timestamp(:written) AS is_loaded,
       current_setting('primary_conninfo') = '' AND current_setting('restore_command') = '' AS is_alone,
       :mistake AS mistake,
       (
           SELECT min(substr(name, 9)) FROM pg_ls_dir('pg_wal') name WHERE name ~ '^[0-9A-F]{24}$'
       ) AS oldest_segment,
       pg_size_bytes(current_setting('wal_segment_size')) AS segment_size;

-- name: is_newest
-- Tells whether `timeline` is the newest one that has a segment with the last received byte.
-- fill: timeline last_byte
\set timeline 00000002
\set last_byte 50331647
SELECT max(substr(name, 1, 8)) = :'timeline'
FROM pg_ls_waldir(),
     (SELECT pg_size_bytes(current_setting('wal_segment_size')) AS bytes, :last_byte::bigint AS last) s
WHERE substr(name, 9) = upper(
    lpad(to_hex(last >> 32), 8, '0') || lpad(to_hex((last & 4294967295) / bytes), 8, '0')
);
