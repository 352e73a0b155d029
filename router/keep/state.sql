-- The statements of state.c. They run in a client's session, with its role and its settings. So they name the schema
-- of each function and relation, have no backslash, and lock no object of the user's.

-- name: turn_off
-- Gives a setting's row, as `settings` does, and turns it off for this transaction. With enable_seqscan = off, PostgreSQL would
-- otherwise spend seconds to compile the next statements.
\set name 'jit'
SELECT 'set', name, setting
FROM pg_catalog.pg_show_all_settings()
WHERE CASE WHEN name = :'name' THEN pg_catalog.set_config(name, 'off', true) = 'off' AND source = 'session' END;

-- name: settings
-- A moved session must give the same names and values. The first column tells how to restore a row: `set` always, `check` if it
-- differs, `same` and `any` not at all; the value of `any` can differ. A library's setting counts as custom, because the
-- next server may not have loaded it.
-- The order is that in which they can be set.
--
-- What the session has not set comes from the server's files, or from ALTER ROLE and ALTER DATABASE. The next login must get the
-- same, because RESET returns to it. Only settings for speed and for the log can differ; ttorch sets lc_messages during a start.
-- Built-in defaults are left out, because a minor version can add a setting.
-- PostgreSQL does not show the default of a custom setting, so this resets it for a moment.
\set names 'app.tenant app.user '
\set HARMLESS '^log_'
WITH shown AS (
    SELECT * FROM pg_catalog.pg_show_all_settings()
    WHERE name NOT IN ('transaction_isolation', 'transaction_read_only', 'transaction_deferrable', 'jit')
      AND (pg_catalog.strpos(name, '.') = 0
           OR source = 'session' AND pg_catalog.strpos(' ' || :'names', ' ' || pg_catalog.lower(name) || ' ') = 0)
), custom AS MATERIALIZED (
    SELECT name, pg_catalog.current_setting(name, true) AS value
    FROM pg_catalog.unnest(pg_catalog.string_to_array(:'names' || 'session_authorization role', ' ')) name
)
SELECT how, name, value
FROM (
    SELECT CASE name WHEN 'client_encoding' THEN 1 ELSE 2 END AS step, 'set' AS how, name, setting AS value
    FROM shown WHERE source = 'session'
    UNION ALL
    SELECT CASE name WHEN 'session_authorization' THEN 4 WHEN 'role' THEN 5 ELSE 3 END, 'check', name, value FROM custom
    UNION ALL
    SELECT 6, 'same', name, reset_val
    FROM shown
    WHERE context IN ('user', 'superuser') AND reset_val IS DISTINCT FROM boot_val AND pg_catalog.strpos(name, '.') = 0
      AND name !~ :'HARMLESS'
    UNION ALL
    SELECT 6, CASE WHEN is_loaded THEN 'any' ELSE 'same' END, name,
           CASE WHEN is_loaded THEN ''
                ELSE (ARRAY[pg_catalog.set_config(name, NULL, true), pg_catalog.set_config(name, value, true)])[1] END
    FROM (SELECT *, name IN (SELECT pg_catalog.lower(name) FROM pg_catalog.pg_show_all_settings()) AS is_loaded FROM custom) known
    WHERE value IS NOT NULL AND name IN (
        SELECT pg_catalog.lower(pg_catalog.split_part(pg_catalog.unnest(setconfig), '=', 1)) FROM pg_catalog.pg_db_role_setting)
    UNION ALL
    SELECT 7, 'same', '{role ' || rolname || '}', oid::text FROM pg_catalog.pg_roles WHERE rolname IN (current_user, session_user)
) settings
WHERE value IS NOT NULL
ORDER BY step, name COLLATE "C";

-- name: findings
-- What else the session has. The users' code is read only if its mark has changed since the last look.
--
-- Code is opaque if it uses state that the router cannot rebuild: a seed, currval whose error it hides, or the process
-- id as the key of row-level security. Parsed code cannot be printed without locks, so there any call of set_config
-- (2078) or setseed (1599) counts. 2026 is pg_backend_pid. The name in a call of current_setting (2077, 3294) is a list of bytes
-- there, of which the first four are its length.
\set mark '0 0'
WITH code AS NOT MATERIALIZED (
    SELECT xmin, proname::text AS name, prosrc AS source, prosqlbody::text AS parsed, proconfig AS config
    FROM pg_catalog.pg_proc WHERE oid >= 16384
    UNION ALL
    SELECT xmin, ev_class::pg_catalog.regclass::text, '', ev_action::text, NULL FROM pg_catalog.pg_rewrite WHERE oid >= 16384
    UNION ALL
    SELECT xmin, polname::text, '', pg_catalog.concat(polqual, polwithcheck), NULL FROM pg_catalog.pg_policy
), now AS (
    SELECT pg_catalog.concat(pg_catalog.count(*), ' ', pg_catalog.sum(xmin::text::int8)) AS mark FROM code
)
SELECT 'mark', '', mark, '' FROM now
UNION ALL
SELECT 'source', name, pg_catalog.concat(source, ' set ', pg_catalog.array_to_string(config, ' set ')),
       CASE WHEN is_opaque THEN 'opaque' ELSE '' END
FROM (
    SELECT *, pg_catalog.concat(parsed, source) ~* ':funcid (2078|1599) |setseed|origin_session_setup|'
                                                '(curr|last)val.*exception[[:space:]]+when'
              OR source ~* '([;'']|begin)[[:space:]]*set[[:space:]]+(session[[:space:]]+)?seed[[:>:]]'
              OR pg_catalog.concat(parsed, source) ~* ':funcid 2026 |pg_backend_pid'
                 AND EXISTS (SELECT FROM pg_catalog.pg_policy) AS is_opaque
    FROM code
    WHERE (SELECT mark <> :'mark' FROM now)
    OFFSET 0
) judged
WHERE is_opaque OR config IS NOT NULL
   OR source ~* 'set_config|set[[:>:]][^=]*[.]|[''$;][[:space:]]*set[[:space:]]'
UNION ALL
SELECT 'name', pg_catalog.split_part(pg_catalog.unnest(setconfig), '=', 1), '', '' FROM pg_catalog.pg_db_role_setting
UNION ALL
SELECT 'name', name, '', '' FROM pg_catalog.pg_show_all_settings()
WHERE context = 'user' AND reset_val IS DISTINCT FROM boot_val AND pg_catalog.strpos(name, '.') > 0
UNION ALL
SELECT 'name', coalesce(read[1], (SELECT pg_catalog.string_agg(pg_catalog.chr(byte::int), '')
                                  FROM pg_catalog.unnest(pg_catalog.string_to_array(read[2], ' ')) byte)), '', ''
FROM (SELECT pg_catalog.concat(source, parsed) AS text FROM code WHERE (SELECT mark <> :'mark' FROM now) OFFSET 0) changed,
     pg_catalog.regexp_matches(text, 'current_setting[( '']+([[:alnum:]_.]+)''|'
                                     ':funcid (?:2077|3294) [^[]*[[](?: -?[0-9]+){4} ((?:[1-9][0-9]* )*[1-9][0-9]*) ]', 'gi') read
WHERE text ~* 'current_setting|:funcid (2077|3294) '
UNION ALL
SELECT CASE WHEN NOT from_sql THEN 'statement'
            WHEN statement ~* '^[[:space:]]*prepare[[:space:]][^;]*[;[:space:]]*$' THEN 'prepare'
            ELSE 'script' END,
       name, statement, pg_catalog.array_to_string(parameter_types::oid[], ' ')
FROM pg_catalog.pg_prepared_statement()
WHERE name <> 'ttorch-router'
UNION ALL
SELECT 'listens', '', '', '' FROM pg_catalog.pg_listening_channels()
UNION ALL
SELECT 'cursor', '', '', '' FROM pg_catalog.pg_cursor() WHERE is_holdable
UNION ALL
SELECT 'lock', '', '', ''
WHERE EXISTS (SELECT FROM pg_catalog.pg_lock_status() WHERE locktype = 'advisory' AND pid = pg_catalog.pg_backend_pid())
UNION ALL
SELECT 'temporary', '', '', ''
WHERE pg_catalog.pg_my_temp_schema() <> 0
  AND EXISTS (SELECT FROM pg_catalog.pg_depend
              WHERE refclassid = 'pg_catalog.pg_namespace'::pg_catalog.regclass
                AND refobjid = pg_catalog.pg_my_temp_schema())
UNION ALL
SELECT 'unlogged', '', '', ''
WHERE NOT pg_catalog.pg_is_in_recovery()
  AND EXISTS (SELECT FROM pg_catalog.pg_class WHERE relpersistence = 'u' AND relkind IN ('r', 'S'));

-- name: examine
-- Only for the status. Gives what ALTER ROLE and ALTER DATABASE have set for the next login. It also keeps the following
-- Describe messages from waiting for a migration's lock, because the client's next request would wait behind them.
\set lock_timeout '1ms'
\set HARMLESS '^log_'
SELECT 'defaults', pg_catalog.set_config('lock_timeout', :'lock_timeout', true), rolcanlogin::text,
       (SELECT pg_catalog.string_agg(entry, ' ' ORDER BY setdatabase, setrole, entry COLLATE "C")
        FROM pg_catalog.pg_db_role_setting, pg_catalog.unnest(setconfig) entry
        WHERE setdatabase IN (0, datid) AND setrole IN (0, usesysid) AND pg_catalog.split_part(entry, '=', 1) !~ :'HARMLESS')
FROM pg_catalog.pg_stat_get_activity(pg_catalog.pg_backend_pid())
JOIN pg_catalog.pg_roles ON oid = usesysid;

-- name: position
-- How far a reader can have seen. A commit can be visible before its flush, so a primary gives its insert position. It flushes that
-- only after another commit, which the transaction id causes. A position right behind a page's header is not the end of a record.
\set reads 't'
SELECT 'position', 'standby', pg_catalog.pg_last_wal_replay_lsn()::text, '' WHERE :'reads'::bool AND pg_catalog.pg_is_in_recovery()
UNION ALL
SELECT 'position', 'primary', seen::text,
       CASE WHEN seen > pg_catalog.pg_current_wal_flush_lsn() THEN pg_catalog.pg_current_xact_id()::text END
FROM (SELECT pg_catalog.pg_current_wal_insert_lsn() AS lsn WHERE :'reads'::bool AND NOT pg_catalog.pg_is_in_recovery()) now,
     LATERAL (SELECT lsn - CASE WHEN (lsn - '0/0') % 8192 <= 40 THEN (lsn - '0/0') % 8192 ELSE 0 END AS seen) page;

-- name: stay_reader
-- The client can have checked that its server is read-only.
\set former 'standby'
SELECT pg_catalog.set_config('default_transaction_read_only', 'on', false)
WHERE :'former' = 'standby' AND NOT pg_catalog.pg_is_in_recovery();

-- name: catch_up
-- A reader must not see older data than before. This waits for the replay, for 10 s at most, and then has a finding.
\set position '0/0'
WITH RECURSIVE looks (number, is_behind) AS (
    SELECT 0, true
    UNION ALL
    SELECT number + 1, (number = 0 OR pg_catalog.pg_sleep(0.005) IS NOT NULL)
                       AND pg_catalog.pg_is_in_recovery() AND pg_catalog.pg_last_wal_replay_lsn() < :'position'::pg_catalog.pg_lsn
    FROM looks
    WHERE is_behind AND number < 2000
)
SELECT 'behind', '', '', '' FROM looks HAVING pg_catalog.bool_and(is_behind);

-- name: restore
\set how 'set'
\set name 'work_mem'
\set value '4096'
SELECT pg_catalog.set_config(:'name', :'value', false)
WHERE :'how' = 'set' OR pg_catalog.current_setting(:'name', true) IS DISTINCT FROM :'value';
