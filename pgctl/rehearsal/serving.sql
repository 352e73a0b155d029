-- The statements of serving.c.

-- name: shared
-- The search path comes first, because the rows of libraries need it.
\set HOST_SETTING '''^(timezone|timezone_abbreviations|lc_monetary|lc_numeric|lc_time)=[A-Za-z0-9_./@+-]+$'''
SELECT kind, name, value, oid
FROM (
    SELECT CASE name WHEN 'dynamic_library_path' THEN 'a path' ELSE 'setting' END AS kind,
           name,
           setting AS value,
           0::oid AS oid
    FROM pg_settings
    WHERE setting <> ''
      AND (
          name LIKE '%librar%'
          OR (name LIKE 'ssl\_%' AND current_setting('ssl')::bool)
          OR (name = 'krb_server_keyfile' AND source <> 'default')
          OR (name = 'log_directory' AND current_setting('logging_collector')::bool)
      )
    UNION
    SELECT 'default', lower(split_part(c, '=', 1)), substr(c, strpos(c, '=') + 1), 0
    FROM pg_db_role_setting, unnest(setconfig) c
    WHERE split_part(c, '=', 1) ILIKE '%\_preload\_libraries'
    UNION
    SELECT 'host setting', c, '', 0
    FROM pg_db_role_setting, unnest(setconfig) c
    WHERE c ~* :HOST_SETTING
    UNION
    SELECT 'server setting', c, '', 0
    FROM (
        SELECT s.name,
               CASE source WHEN 'configuration file' THEN s.setting ELSE f.setting END AS setting
        FROM pg_settings s
        LEFT JOIN pg_file_settings f ON applied AND lower(f.name) = lower(s.name)
    ) of_files,
         concat(name, '=', setting) c
    WHERE c ~* :HOST_SETTING AND setting !~* '^(C|POSIX|C[.]UTF-?8|(Etc/)?UTC|GMT|Default)$'
    UNION
    SELECT 'include', f, coalesce(m[1], m[2]), 0
    FROM unnest('{pg_hba.conf,pg_ident.conf,postgresql.conf}'::text[]) f,
         regexp_matches(
             encode(pg_read_binary_file(f, 0, 1000000, true), 'escape'),
             $$^[ \t]*include(?:_dir)?[ \t=]+['"]?(/[^'"#\s]+)|^(?:local|host)[^#=]*[ \t,]@"?(/[^",#\s]+)$$,
             'gn'
         ) m
    UNION
    SELECT 'damage',
           coalesce(max(datname) FILTER (WHERE checksum_failures > 0), ''),
           coalesce(sum(checksum_failures), 0)::text,
           0
    FROM pg_stat_database
    UNION
    SELECT 'database', datname,
           concat(
               xmin, ' ',
               pg_stat_get_db_tuples_inserted(oid) + pg_stat_get_db_tuples_updated(oid) + pg_stat_get_db_tuples_deleted(oid)
           ),
           oid
    FROM pg_database
    WHERE datallowconn AND datconnlimit <> -2 AND datname <> 'template1'
) rows
ORDER BY kind, oid, name, value;
