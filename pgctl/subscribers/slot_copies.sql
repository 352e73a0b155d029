-- The statements of slot_copies.c.

-- name: advance_physical
-- Advances the copy of a physical slot, unless it is in use.
-- fill: lsn slot
\set lsn 0/3000000
\set slot ttorch_m2
SELECT pg_replication_slot_advance(slot_name, :'lsn')
FROM pg_replication_slots
WHERE slot_name = :'slot' AND NOT active;

-- name: advance_logical
-- Advances the copy of a logical slot twice, unless it is in use.
-- fill: lsn slot
\set lsn 0/3000000
\set slot ttorch_m2
SELECT pg_replication_slot_advance(slot_name, greatest(confirmed_flush_lsn, :'lsn'))
FROM pg_replication_slots, generate_series(1, 2)
WHERE slot_name = :'slot' AND NOT active;

-- name: primary
-- Each slot has a line "= NAME RESTART CONFIRMED CATALOG_XMIN SNAPSHOT_BYTES DATABASE_OID IS_NEW". That of a two-
-- phase slot ends with the bytes of two_phase_at in hexadecimal. Lines "# HEX" with its state file and "+ HEX" with
-- its snapshot follow if ttorch makes the copies. A rewritten catalog table leaves files that decoding needs, and
-- that a standby without the slot removes: so there is no state while the slot needs such a file. A slot that is
-- invalidated, or that can skip rows, has no line.
-- fill: two_phase_offset is_copied snapshot_bytes slot more_slots
-- inside: MARK_NEW MARK_LEFT
\set MARK_NEW ttorch.new
\set two_phase_offset 128
\set is_copied true
\set snapshot_bytes 4096
\set slot ttorch_m2
\set more_slots ',''debezium'''
\set MARK_LEFT ttorch.left
SELECT concat_ws(
    E'\n',
    concat_ws(
        ' ', '=', slot_name, coalesce(restart_lsn - '0/0', 0),
        coalesce(confirmed_flush_lsn - '0/0', 0),
        coalesce(catalog_xmin::text, '0'), coalesce(length(snapshot), 0), coalesce(datoid, 0),
        ((pg_stat_file(format('pg_replslot/%s/ttorch.new', slot_name), true)).size IS NOT NULL)::int,
        CASE
            WHEN two_phase
              THEN encode(
                  pg_read_binary_file(
                      format('pg_replslot/%s/state', slot_name), :two_phase_offset, 8, true
                  ),
                  'hex'
              )
        END
    ),
    CASE
        WHEN copied
          AND NOT EXISTS (
              SELECT
              FROM pg_ls_dir('pg_logical/mappings', true, false) f
              WHERE CASE
                  WHEN f LIKE 'map-%'
                    THEN replace(split_part(f, '-', 4), '_', '/')::pg_lsn >= restart_lsn
              END
          )
          THEN '# ' || encode(pg_read_binary_file(format('pg_replslot/%s/state', slot_name)), 'hex')
    END,
    regexp_replace(encode(snapshot, 'hex'), '.{1,200}', E'+ \\&\n', 'g')
)
FROM pg_replication_slots,
     LATERAL (SELECT slot_type = 'logical' AND :is_copied AS copied) c,
     LATERAL (
         SELECT CASE
             WHEN copied
               THEN pg_read_binary_file(
                   format('pg_logical/snapshots/%s.snap', replace(restart_lsn::text, '/', '-')),
                   0, :snapshot_bytes, true
               )
         END AS snapshot OFFSET 0
     ) s
WHERE NOT temporary
  AND wal_status IS DISTINCT FROM 'lost'
  AND slot_name IN (:'slot':more_slots)
  AND NOT pg_is_in_recovery()
  AND (pg_stat_file(format('pg_replslot/%s/ttorch.left', slot_name), true)).size IS NULL;
