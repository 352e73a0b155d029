-- The statements of lost_pages.c. pg_class.relpages and the size of the primary's file prove nothing, because a standby
-- lacks the empty pages at the end of a file, and a VACUUM can be interrupted after it has truncated one.

-- name: referred
-- Fails if the visibility map or an index refers to a page that its table lacks.
-- test: parse
DO $$
DECLARE
    block_size CONSTANT int := current_setting('block_size');
    header_size CONSTANT int := 24;
    blocks_per_page CONSTANT int := (block_size - header_size) * 4; -- the map has two bits for each block
    checked record;
    first_absent int8;
    bits bytea;
    is_short bool;
    in_table int8;
    in_index int8;
BEGIN
    -- The planner would call the users' functions in these expressions, as a superuser and without their search_path.
    -- The copy is removed after the test.
    UPDATE pg_index SET indisvalid = false WHERE indexprs IS NOT NULL OR indpred IS NOT NULL;
    DELETE FROM pg_statistic_ext WHERE stxexprs IS NOT NULL;
    SET constraint_exclusion = off;
    CHECKPOINT; -- the maps are read from their files
    FOR checked IN
        SELECT c.oid::regclass AS name,
               EXISTS (
                   SELECT
                   FROM pg_index
                   JOIN pg_class x ON x.oid = indexrelid
                   JOIN pg_am m ON m.oid = x.relam
                   WHERE indrelid = c.oid AND indisvalid AND m.amname = 'btree'
               ) AS has_index
        FROM pg_class c
        JOIN pg_am a ON a.oid = c.relam
        WHERE a.amname = 'heap' AND relkind IN ('r', 'm', 't') AND relpersistence = 'p' AND relispopulated
    LOOP
        is_short := false;
        first_absent := pg_relation_size(checked.name) / block_size;
        FOR page IN first_absent / blocks_per_page .. pg_relation_size(checked.name, 'vm') / block_size - 1 LOOP
            bits := pg_read_binary_file(
                pg_relation_filepath(checked.name) || '_vm',
                page::int8 * block_size + header_size + first_absent % blocks_per_page / 4,
                (blocks_per_page - first_absent % blocks_per_page + 3) / 4
            );
            is_short := is_short
              OR get_byte(bits, 0) >> (first_absent % 4 * 2)::int <> 0
              OR length(rtrim(substr(bits, 2), decode('00', 'hex'))) > 0;
            first_absent := (page + 1::int8) * blocks_per_page;
        END LOOP;
        -- A scan of the index trusts the map, and reads the pages that are not marked there.
        IF checked.has_index AND NOT is_short THEN
            BEGIN
                SET LOCAL enable_bitmapscan = off;
                SET LOCAL enable_indexscan = off;
                SET LOCAL enable_seqscan = on;
                EXECUTE format('SELECT count(*) FROM ONLY %s', checked.name) INTO in_table;
                SET LOCAL enable_indexscan = on;
                SET LOCAL enable_indexonlyscan = on;
                SET LOCAL enable_seqscan = off;
                EXECUTE format('SELECT count(*) FROM ONLY %s', checked.name) INTO in_index;
                is_short := in_index > in_table;
            EXCEPTION WHEN data_corrupted OR undefined_file THEN
                is_short := true;
            END;
        END IF;
        IF is_short THEN
            RAISE 'table % lacks pages', checked.name;
        END IF;
        COMMIT; -- releases the locks
    END LOOP;
END $$;

-- name: absent
-- Lists the pages that the copy lacks in tables without a B-tree index: empty ones, and the first behind the end. Most
-- of them never had rows. This follows `referred`, which has written the files and disabled some indexes.
WITH tables AS MATERIALIZED (
    SELECT c.oid::regclass AS name, pg_relation_filepath(c.oid) AS path, pg_relation_size(c.oid) AS size
    FROM pg_class c
    JOIN pg_am a ON a.oid = c.relam
    WHERE a.amname = 'heap'
      AND relkind IN ('r', 'm')
      AND relpersistence = 'p'
      AND NOT EXISTS (
          SELECT
          FROM pg_index
          JOIN pg_class x ON x.oid = indexrelid
          JOIN pg_am m ON m.oid = x.relam
          WHERE indrelid = c.oid AND indisvalid AND m.amname = 'btree'
      )
)
SELECT json_build_object(
    'system', (pg_control_system()).system_identifier::text,
    'lsn', pg_last_wal_replay_lsn(),
    'pages', json_agg(json_build_object('name', name, 'file', file, 'start', start))
)
FROM tables,
     pg_control_init() sizes,
     LATERAL (SELECT generate_series(0, size / database_block_size) AS block) blocks,
     LATERAL (
         SELECT concat_ws('.', path, nullif(block / blocks_per_segment, 0)) AS file,
                block % blocks_per_segment * database_block_size AS start
     ) place
WHERE rtrim(coalesce(pg_read_binary_file(file, start, 24, true), ''), decode('00', 'hex')) = ''
HAVING count(*) > 0;

-- name: upstream
SELECT current_setting('primary_conninfo') WHERE pg_is_in_recovery();

-- name: written
-- Names a table for which this server has one of those pages, with a last change that the copy has replayed. A page
-- begins with the LSN of that change, as two numbers in the machine's byte order; byte 18 shows that order.
-- The name is null if there is no such table. A server of another cluster returns no row. So does one that is behind
-- the copy, because a VACUUM can have truncated the table since.
\set copy '{"system": "1", "lsn": "0/1000000", "pages": [{"name": "public.stock", "file": "base/5/16384", "start": 8192}]}'
WITH copy AS MATERIALIZED (
    SELECT lsn, pages
    FROM json_to_record(:'copy') AS (system text, lsn pg_lsn, pages json)
    WHERE system = (pg_control_system()).system_identifier::text
      AND lsn <= CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END
)
SELECT (
    SELECT name
    FROM json_to_recordset(pages) AS page (name text, file text, start int8),
         pg_read_binary_file(file, start, 24, true) header
    WHERE (
        SELECT sum(get_byte(header, at) *
                   256::numeric ^ CASE get_byte(header, 18) WHEN 4 THEN (at + 4) % 8 ELSE 7 - at END)
        FROM generate_series(0, 7) at
        WHERE length(header) = 24
    ) BETWEEN 1 AND lsn - '0/0'
    LIMIT 1
)
FROM copy;
