-- The indexes and statistics that the new version must compute again. The collation und-x-icu tells the version of
-- a server's ICU library.

-- name: indexes
-- Returns the commands that rebuild indexes. Both versions have this host's libc, but each can bring its own ICU.
-- PostgreSQL 18 has other Unicode tables and stemmers, and folds case by the database's provider. Any function, and
-- any operator class of an extension, can depend on these. The rules of unaccent differ in most versions.
\set old_icu 153.120
\set crosses_18 true
SELECT format('REINDEX INDEX %s', c.oid::regclass)
FROM pg_index i
JOIN pg_class c ON c.oid = indexrelid
WHERE relkind = 'i'
  AND indisvalid
  AND c.oid >= 16384
  AND (
      :'old_icu'
      <> coalesce(
          (SELECT pg_collation_actual_version(min(oid)) FROM pg_collation WHERE collname = 'und-x-icu'),
          ''
      )
      AND EXISTS (
          SELECT
          FROM pg_collation l
          WHERE l.oid = ANY (indcollation)
            AND (
                collprovider = 'i'
                OR collprovider = 'd'
                   AND (
                       SELECT coalesce(to_jsonb(d) ->> 'datlocprovider', 'c')
                       FROM pg_database d
                       WHERE datname = current_database()
                   ) = 'i'
            )
      )
      OR (:'crosses_18'::bool OR EXISTS (SELECT FROM pg_extension WHERE extname = 'unaccent'))
         AND (indexprs IS NOT NULL OR indpred IS NOT NULL OR 16384 <= ANY (indclass::oid[]))
  );

-- name: collations
-- Returns the commands that record the new version of ICU collations. Their indexes have just been rebuilt, so the
-- warning about another version would be wrong.
\set old_icu 153.120
SELECT format('ALTER COLLATION %s REFRESH VERSION', oid::regcollation)
FROM pg_collation
WHERE :'old_icu'
  <> coalesce(
      (SELECT pg_collation_actual_version(min(oid)) FROM pg_collation WHERE collname = 'und-x-icu'), ''
  )
  AND oid >= 16384
  AND collprovider = 'i'
UNION ALL
SELECT format('ALTER DATABASE %I REFRESH COLLATION VERSION', current_database())
WHERE :'old_icu'
  <> coalesce(
      (SELECT pg_collation_actual_version(min(oid)) FROM pg_collation WHERE collname = 'und-x-icu'), ''
  )
  AND (
      SELECT coalesce(to_jsonb(d) ->> 'datlocprovider', 'c')
      FROM pg_database d
      WHERE datname = current_database()
  ) = 'i';

-- name: tables
-- Returns the commands that analyze the tables without statistics. `adds_rough` adds the tables that were analyzed
-- once, as they have only the rough statistics.
\set adds_rough false
SELECT format('ANALYZE (SKIP_LOCKED) %s', c.oid::regclass)
FROM pg_class c
WHERE relkind IN ('r', 'm', 'p')
  AND relpersistence <> 't'
  AND c.oid >= 16384
  AND (
      NOT EXISTS (SELECT FROM pg_statistic WHERE starelid = c.oid)
      OR EXISTS (
          SELECT
          FROM pg_statistic_ext e
          WHERE stxrelid = c.oid AND NOT EXISTS (SELECT FROM pg_statistic_ext_data WHERE stxoid = e.oid)
      )
      OR :'adds_rough'::bool AND pg_stat_get_analyze_count(c.oid) = 1
  );
