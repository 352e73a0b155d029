-- The statements of rehearse_checks.c.

-- name: settings
-- PostgreSQL parses the files for pg_file_settings. One line with an unknown name or a syntax error makes it ignore
-- all others, too; a wrong value only that setting, until the next start fails by it. While it parses them, it
-- notes which settings wait for a restart: these are no errors. Nor are names of objects, which a start does not
-- look up.
\set HBA_ERROR_SQL 'coalesce(error, ''PostgreSQL cannot use an option of this line'')'
WITH f AS MATERIALIZED (SELECT * FROM pg_file_settings WHERE error IS NOT NULL)
SELECT (
           SELECT concat_ws(E'\t', sourcefile, sourceline, concat_ws(' ', error, name))
           FROM f
           WHERE error <> 'setting could not be applied'
           ORDER BY seqno
           LIMIT 1
       ) AS syntax_mistake,
       (
           SELECT concat_ws(E'\t', sourcefile, sourceline, format('%s cannot be ''%s''', name, setting))
           FROM f
           WHERE error = 'setting could not be applied'
             AND NOT (
                 setting <> ''
                 AND lower(name) IN (
                     'default_text_search_config', 'default_table_access_method', 'default_tablespace'
                 )
             )
             AND NOT EXISTS (
                 SELECT FROM pg_settings s WHERE lower(s.name) = lower(f.name) AND pending_restart
             )
           ORDER BY seqno
           LIMIT 1
       ) AS value_mistake,
       (
           SELECT concat_ws(E'\t', current_setting('hba_file'), line_number, :HBA_ERROR_SQL)
           FROM pg_hba_file_rules
           WHERE error IS NOT NULL OR type IS NULL
           ORDER BY line_number
           LIMIT 1
       ) AS hba_mistake,
       (SELECT datconnlimit = -2 FROM pg_database WHERE datname = 'postgres') AS is_half_dropped,
       CASE
           WHEN current_setting('hba_file') NOT LIKE current_setting('data_directory') || '/%'
             THEN current_setting('hba_file')
       END AS foreign_hba,
       (
           SELECT concat(E'\n', string_agg(name, E'\n'), E'\n')
           FROM pg_hba_file_rules, unnest(user_name) name
       ) AS hba_users,
       (SELECT rolsuper FROM pg_roles WHERE rolname = session_user) AS is_superuser,
       (
           SELECT datname
           FROM pg_database
           WHERE datallowconn AND datconnlimit <> -2 AND datname NOT IN ('postgres', 'template1')
           ORDER BY oid
           LIMIT 1
       ) AS more_database;

-- name: warm_up
-- Fills the session's caches with the functions that a failover calls.
SELECT pg_is_in_recovery(),
       pg_conf_load_time() >= to_timestamp(1.5),
       current_setting('primary_conninfo') = '',
       (
           SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'
       ) AS oldest_segment,
       pg_size_bytes(current_setting('wal_segment_size')) AS segment_size,
       (
           SELECT coalesce(max(pid) FILTER (WHERE backend_type = 'walreceiver'), 0) + coalesce(
               bool_or(wait_event = 'x') FILTER (WHERE wait_event_type IN ('Lock')), false
           )::int
           FROM pg_stat_get_activity(NULL)
           WHERE backend_type IN ('startup')
       ),
       CASE WHEN pg_is_in_recovery() THEN pg_get_wal_replay_pause_state() END,
       CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() - '0/0' END,
       CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() - '0/0' END;

-- name: summarizer_lag
-- Returns the lag of the WAL summarizer, if it exceeds max_wal_size.
-- since: 17
SELECT pg_size_pretty(behind)
FROM (
    SELECT CASE
        WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn()
    END - pending_lsn AS behind
    FROM pg_get_wal_summarizer_state()
    WHERE pending_lsn <> '0/0'
) s
WHERE current_setting('summarize_wal')::bool
  AND behind > pg_size_bytes(current_setting('max_wal_size'));
