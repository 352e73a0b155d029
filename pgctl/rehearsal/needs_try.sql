-- The statements of needs_try.c.

-- name: collation
-- Returns the statement that tells a collation's state. Two hosts can have one version and different locale files,
-- so that statement also sorts some words. PostgreSQL 14 has no function for the version of a database's default.
-- fill: version oid
\set version NULL
\set oid 100
SET statement_timeout = '3s';
SELECT format(
    $$SELECT %L AS version, string_agg(w, '' ORDER BY w COLLATE %s, w COLLATE "C") AS words FROM generate_series(32, %s) n, unnest('{"",a,B}'::text[]) s, concat(chr(n), s) w$$,
    coalesce(CASE oid WHEN 100 THEN :version ELSE pg_collation_actual_version(oid) END, '?'),
    oid::regcollation,
    CASE getdatabaseencoding() WHEN 'UTF8' THEN 1119 ELSE 126 END
)
FROM pg_collation
WHERE oid = :oid;

-- name: default_version
-- Returns this host's version of the database's default collation.
-- since: 15
SELECT pg_database_collation_actual_version(oid)
FROM pg_database
WHERE datname = current_database();

-- name: setting
-- Without its file, PostgreSQL reads a name such as PST8PDT as a rule, which is wrong for dates before 2007.
-- fill: setting
\set setting 'timezone=UTC'
\set HOST_SETTING '''^(timezone|timezone_abbreviations|lc_monetary|lc_numeric|lc_time)=[A-Za-z0-9_./@+-]+$'''
SELECT left(set_config(split_part(s, '=', 1), v, true), 0)
       || CASE
           WHEN s !~* '^timezone=(EST5EDT|CST6CDT|MST7MDT|PST8PDT)$' THEN ''
           WHEN timezone(v, timestamp '2006-03-20') - timezone(v, timestamp '2006-01-20') = '59 days'
             THEN ''
           ELSE 'its file is missing'
       END
FROM (VALUES (:'setting')) given (s), split_part(s, '=', 2) v
WHERE s ~* :HOST_SETTING;

-- name: dictionary
-- Makes PostgreSQL load the files of a dictionary.
-- fill: oid
\set oid 3765
SET statement_timeout = '3s';
SELECT left(ts_lexize(oid, 'a')::text, 0)
FROM pg_ts_dict
WHERE oid = :oid;
