-- The statements of trial_server.c.

-- name: wrong_line
-- Finds the first wrong line among the new lines.
-- fill: view parsed first_line
\set HBA_ERROR_SQL 'coalesce(error, ''PostgreSQL cannot use an option of this line'')'
\set view pg_hba_file_rules
\set parsed type
\set first_line 1
SELECT line_number, :HBA_ERROR_SQL AS mistake
FROM :view
WHERE (error IS NOT NULL OR :parsed IS NULL) AND line_number >= :first_line
ORDER BY 1
LIMIT 1;

-- name: parameters
-- The program has read all values but those of extensions, which only the server knows. Nor does it compare them
-- with each other, and with the host, as a start does. A parameter that takes the value that it has needs no
-- restart. The first command for an archive needs one: see main_conf.c.
--
-- A value in the unit of its parameter; null if it is no number, or has another kind of unit.
-- fill: wanted name1 name2 name3 name4 name5 memory_bytes
\set wanted '(''work_mem'',''8MB'',false)'
\set name1 max_connections
\set name2 max_worker_processes
\set name3 max_wal_senders
\set name4 max_prepared_transactions
\set name5 max_locks_per_transaction
\set memory_bytes 8589934592
\set KEPT_FOR_PREPARED '(name = ''max_prepared_transactions'' AND EXISTS (SELECT FROM pg_prepared_xacts))'
WITH w (name, value, of_role) AS (VALUES :wanted),
m (name) AS (VALUES (:'name1'), (:'name2'), (:'name3'), (:'name4'), (:'name5')),
h (bytes) AS (VALUES (:memory_bytes)),
s AS (
    SELECT w.name AS name,
           value, of_role,
           p.name AS known,
           setting, boot_val, context, vartype, min_val, max_val, enumvals, unit,
           w.name LIKE '%.%' AS more,
           (
               WITH u (word, kind, size) AS (
                   VALUES ('B', 1, 1.0), ('kB', 1, 1024), ('8kB', 1, 8192), ('MB', 1, 1048576),
                   ('GB', 1, 1073741824), ('TB', 1, 1099511627776), ('us', 2, 0.001), ('ms', 2, 1),
                   ('s', 2, 1000), ('min', 2, 60000), ('h', 2, 3600000), ('d', 2, 86400000)
               )
               SELECT m[1]::numeric * CASE m[2]
                   WHEN '' THEN 1
                   ELSE (
                       SELECT a.size / b.size
                       FROM u a
                       JOIN u b USING (kind)
                       WHERE a.word = m[2] AND b.word = p.unit
                   )
               END
               FROM regexp_match(
                   value,
                   '^ *([-+]?(?:[0-9]+[.]?[0-9]*|[.][0-9]+)(?:[eE][-+]?[0-9]{1,3})?) *([a-zA-Z]*) *$'
               ) m
           ) AS number
    FROM w
    LEFT JOIN pg_settings p ON lower(p.name) = w.name
),
n AS (
    SELECT p.name AS name,
           value IS NOT NULL AS new,
           CASE WHEN value ~ '^[0-9]+$' THEN value::numeric ELSE setting_now::numeric END AS now
    FROM (
        SELECT name, setting AS setting_now
        FROM pg_settings
        WHERE name IN ('max_connections', 'superuser_reserved_connections', 'reserved_connections')
    ) p
    LEFT JOIN s ON known = p.name
)
SELECT coalesce(
           (
               SELECT CASE
                   WHEN known IS NULL THEN format('%s is no parameter of the server that runs', name)
                   WHEN context = 'internal' THEN format('%s cannot be changed', name)
                   WHEN vartype = 'enum'
                     THEN format('%s: write one of %s', name, array_to_string(enumvals, ', '))
                   WHEN vartype = 'bool' THEN format('%s: write on or off', name)
                   WHEN number IS NULL
                     THEN format(
                         '%s: %s is no number%s', name, value,
                         ', or has a unit that does not convert to ' || unit
                     )
                   ELSE format(
                       '%s: %s is not within %s and %s%s', name, value, min_val, max_val, ' ' || unit
                   )
               END
               FROM s
               WHERE value IS NOT NULL
                 AND (
                     context = 'internal'
                     OR (
                         known IS NULL
                         AND (
                             NOT more
                             OR EXISTS (
                                 SELECT
                                 FROM pg_settings o
                                 WHERE o.name LIKE '%.%'
                                   AND lower(split_part(o.name, '.', 1)) = split_part(s.name, '.', 1)
                             )
                         )
                     )
                     OR (
                         more
                         AND vartype = 'enum'
                         AND NOT lower(value) IN (SELECT lower(unnest(enumvals)))
                     )
                     OR (
                         more
                         AND vartype = 'bool'
                         AND value !~* '^(t|tr|tru|true|f|fa|fal|fals|false|y|ye|yes|no?|on|off?|1|0)$'
                     )
                     OR CASE
                         WHEN more
                           AND vartype IN ('integer', 'real')
                           AND value !~* '^ *[-+]?0x[0-9a-f]+'
                           THEN (number BETWEEN min_val::numeric AND max_val::numeric) IS NOT TRUE
                         ELSE false
                     END
                 )
               LIMIT 1
           ),
           (
               SELECT format(
                   '%s needs a restart, so it cannot depend on the role; omit --primary and --standbys',
                   name
               )
               FROM s
               WHERE of_role AND value IS NOT NULL AND context = 'postmaster'
               LIMIT 1
           ),
           (
               SELECT format(
                   'max_connections must be above %s, as so many connections are reserved',
                   sum(now) FILTER (WHERE name <> 'max_connections')
               )
               FROM n
               HAVING bool_or(new)
               AND sum(now) FILTER (
                   WHERE name <> 'max_connections'
               ) >= sum(now) FILTER (WHERE name = 'max_connections')
           ),
           (
               SELECT format('shared_buffers: %s is more than the memory of this host', value)
               FROM s, h
               WHERE name = 'shared_buffers'
                 AND CASE
                     WHEN value ~ '^[0-9]+$'
                       THEN value::numeric * current_setting('block_size')::numeric
                     WHEN value ~ '^[0-9.]+ *[kMGT]B$' THEN pg_size_bytes(value)
                     ELSE 0
                 END
                 > bytes
           )
       ) AS mistake,
       (
           SELECT coalesce(
               bool_or(
                   (
                       context = 'postmaster'
                       AND CASE
                           WHEN value IS NULL THEN setting IS DISTINCT FROM boot_val
                           ELSE value <> setting AND value <> current_setting(known)
                       END
                   )
                   OR (
                       s.name IN ('archive_command', 'archive_library')
                       AND value <> ''
                       AND current_setting('archive_mode') = 'off'
                   )
               ),
               false
           )
           FROM s
       ) AS restarts,
       (
           SELECT coalesce(
               bool_or(
                   CASE
                       WHEN s.name IN (SELECT name FROM m) AND value ~ '^[0-9]+$'
                         THEN value::numeric < setting::numeric
                       ELSE false
                   END
               ),
               false
           )
           FROM s
           WHERE NOT :KEPT_FOR_PREPARED
       ) AS lowers;
