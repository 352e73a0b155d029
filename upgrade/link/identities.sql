-- Replica identities for the tables that have none. PostgreSQL ignores an index that is deferrable or invalid.
--
-- Views hold the former identities, because a table would reach the subscribers of users' publications. The OIDs in
-- a view mean nothing in a restored dump, where the schema has another OID, too.

-- name: record
-- Returns the commands that record the present identities, unless the record exists. An identity whose index was
-- dropped works as NOTHING, and cannot be set again.
SELECT format(
    'CREATE VIEW ttorch_upgrade.identities AS SELECT * FROM unnest(%L::text[], %L::text[]) AS t (name, '
    'former); '
    'GRANT SELECT ON ttorch_upgrade.identities TO PUBLIC',
    coalesce(array_agg(c.oid::regclass::text), '{}'),
    coalesce(array_agg(relreplident::text), '{}')
)
FROM pg_class c
WHERE c.relkind = 'r'
  AND c.relpersistence = 'p'
  AND c.oid >= 16384
  AND relreplident <> 'f'
  AND NOT EXISTS (
      SELECT
      FROM pg_index i
      WHERE indrelid = c.oid
        AND indisvalid
        AND indimmediate
        AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident ELSE false END
  )
HAVING to_regclass('ttorch_upgrade.identities') IS NULL;

-- name: give
-- Lists the tables that lack an identity, with the best one for each. With FULL, the side reads the whole table for
-- each changed row.
SELECT c.oid AS id,
       c.oid::regclass AS name,
       coalesce(
           (
               SELECT CASE
                   WHEN indisprimary THEN 'DEFAULT'
                   ELSE format('USING INDEX %I', (SELECT relname FROM pg_class WHERE oid = indexrelid))
               END
               FROM pg_index i
               WHERE indrelid = c.oid
                 AND indisvalid
                 AND indimmediate
                 AND indisunique
                 AND indpred IS NULL
                 AND indexprs IS NULL
                 AND (
                     SELECT relam FROM pg_class WHERE oid = indexrelid
                 ) = (SELECT oid FROM pg_am WHERE amname = 'btree')
                 AND NOT EXISTS (
                     SELECT
                     FROM pg_constraint
                     WHERE conrelid = c.oid AND contype = 'n' AND NOT convalidated
                 )
                 AND NOT EXISTS (
                     SELECT
                     FROM pg_attribute
                     WHERE attrelid = c.oid
                       AND attnum = ANY (indkey)
                       AND (NOT attnotnull OR attgenerated <> '')
                 )
               ORDER BY indisprimary DESC, indnatts, indexrelid
               LIMIT 1
           ),
           'FULL'
       ) AS identity
FROM pg_class c
WHERE c.relkind = 'r'
  AND c.relpersistence = 'p'
  AND c.oid >= 16384
  AND relreplident <> 'f'
  AND NOT EXISTS (
      SELECT
      FROM pg_index i
      WHERE indrelid = c.oid
        AND indisvalid
        AND indimmediate
        AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident ELSE false END
  );

-- name: begin_restore
-- Returns the commands that mark all recorded tables as pending.
SELECT format(
    'CREATE OR REPLACE VIEW ttorch_upgrade.identities_to_restore AS SELECT * FROM unnest(%L::oid[], '
    '%L::text[]) AS t (id, former) WHERE to_regnamespace(''ttorch_upgrade'')::oid = %L; '
    'GRANT SELECT ON ttorch_upgrade.identities_to_restore TO PUBLIC',
    coalesce(array_agg(id), '{}'), coalesce(array_agg(former), '{}'),
    to_regnamespace('ttorch_upgrade')::oid
)
FROM ttorch_upgrade.identities, CAST(to_regclass(name) AS oid) AS id
WHERE id IS NOT NULL;

-- name: keep_busy
-- Returns the commands that leave only these tables pending.
\set busy_oids [16384]
SELECT format(
    'CREATE OR REPLACE VIEW ttorch_upgrade.identities_to_restore AS SELECT * FROM unnest(%L::oid[], '
    '%L::text[]) AS t (id, former) WHERE to_regnamespace(''ttorch_upgrade'')::oid = %L; '
    'GRANT SELECT ON ttorch_upgrade.identities_to_restore TO PUBLIC',
    coalesce(array_agg(id), '{}'), coalesce(array_agg(former), '{}'),
    to_regnamespace('ttorch_upgrade')::oid
)
FROM ttorch_upgrade.identities_to_restore
WHERE :'busy_oids'::jsonb @> to_jsonb(id::int8);

-- name: restore
-- Lists the pending tables with their former identities.
SELECT id, c.oid::regclass AS name, CASE former WHEN 'd' THEN 'DEFAULT' ELSE 'NOTHING' END AS identity
FROM ttorch_upgrade.identities_to_restore
JOIN pg_class c ON c.oid = id
WHERE relreplident::text <> CASE former WHEN 'd' THEN 'd' ELSE 'n' END;

-- name: alter
-- Sets an identity, and waits only briefly for the lock. Autovacuum gives way after deadlock_timeout.
-- fill: quoted_table identity
\set quoted_table orders
\set identity FULL
SET LOCAL deadlock_timeout = '50ms';
SET LOCAL lock_timeout = '250ms';
ALTER TABLE ONLY :quoted_table REPLICA IDENTITY :identity;
