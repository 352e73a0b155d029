-- The preparation of a dump from a restored server.

-- name: monetary
-- Returns lc_monetary if a column has the type money. A dump has amounts in the format of lc_monetary, and does not
-- record that setting.
SELECT regexp_replace(current_setting('lc_monetary'), '[^[:alnum:]_.@-]', '', 'g')
WHERE EXISTS (
    SELECT
    FROM pg_attribute
    JOIN pg_type t ON t.oid = atttypid
    WHERE 'money'::regtype IN (t.oid, typbasetype, typelem)
);

-- name: database
-- Describes the current database. The database's client_encoding can lack characters, or map two to one. Only pg_dump
-- --create has the privileges and settings of the database itself.
SELECT getdatabaseencoding() AS encoding,
       EXISTS (SELECT FROM pg_class WHERE relpersistence = 'u') AS has_unlogged,
       datacl IS NOT NULL
       OR datconnlimit <> -1
       OR EXISTS (SELECT FROM pg_db_role_setting WHERE setdatabase = d.oid) AS has_own_rights,
       EXISTS (SELECT FROM pg_largeobject_metadata) AS has_large_objects
FROM pg_database d
WHERE datname = current_database();

-- name: open_databases
-- Allows connections to all databases, except template0 and those that were being dropped.
UPDATE pg_database SET datallowconn = true
WHERE NOT datallowconn AND datname <> 'template0' AND datconnlimit <> -2;
