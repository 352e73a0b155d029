-- The statements of clients.c.

-- name: overview
-- delaying:
-- The startup process says that it waits, but not for whom. Whoever holds the lock comes first, then the oldest
-- snapshot.
--
-- FIRST_WORD:
-- Anybody who can read the status sees these texts. The rest of a statement can have its users' data.
--
-- slots:
-- "debezium 1 4096 old 0 17": name, whether it is in use, and the WAL that it holds back
--
-- slow:
-- The one that has been running for longest, from a second on. Who waits for a lock, for a client or for a time
-- takes nothing from others.
--
-- long_work:
-- Readers of a replica and writers alike: who began it has to begin again.
--
-- long_writer:
-- Each subtransaction that writes takes an id. Before version 16, PostgreSQL does not show their number.
--
-- oldest:
-- The database with the oldest transaction ids: PostgreSQL gives no new ones when it is too old.
--
-- prepared:
-- Whoever has prepared it has forgotten it, or a restart cannot lower the setting that it needs.
--
-- blocker:
-- The pid of the client at the head of a queue, and its description. pg_blocking_pids is costly, so this follows
-- only one waiter: of a long queue, or else the newest if a quarter of max_connections wait. A commit that waits
-- for a standby must not be ended, and a short transaction ends by itself.
--
-- queued:
-- An aggregate of the sessions that have waited long for a lock, or null unless they are many. Idle workers often
-- wait for advisory locks. pg_locks is costly, so a cheaper count comes first.
\set QUEUE_TIME '10 s'
\set FIRST_WORD '^[[:space:](]*([A-Za-z_]+)'
SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int - coalesce(
           current_setting('reserved_connections', true), '0'
       )::int AS most,
       (SELECT count(*) FROM pg_stat_get_activity(NULL) WHERE backend_type = 'client backend') AS used,
       (SELECT sum(xact_commit + xact_rollback) FROM pg_stat_database)::bigint AS transactions,
       CASE
           WHEN EXISTS (
               SELECT
               FROM pg_stat_get_activity(NULL) w
               WHERE (
                   w.wait_event LIKE 'RecoveryConflict%'
                   OR w.wait_event_type IN ('Lock', 'BufferPin', 'Buffer')
               )
                 AND w.backend_type = 'startup'
           )
             THEN (
                 SELECT r.pid
                 FROM pg_stat_activity r
                 WHERE r.backend_type = 'client backend'
                   AND r.xact_start IS NOT NULL
                   AND r.pid <> pg_backend_pid()
                 ORDER BY r.pid IN (
                     SELECT held.pid
                     FROM pg_lock_status() held
                     JOIN pg_lock_status() wanted
                       ON (held.locktype, held.database, held.relation) IS NOT DISTINCT FROM (
                           wanted.locktype, wanted.database, wanted.relation
                       )
                     JOIN pg_stat_get_activity(NULL) w ON w.pid = wanted.pid
                     WHERE held.granted AND NOT wanted.granted AND w.backend_type = 'startup'
                 ) DESC,
                 age(r.backend_xmin) DESC NULLS LAST
                 LIMIT 1
             )
       END AS delaying_pid,
       CASE
           WHEN EXISTS (
               SELECT
               FROM pg_stat_get_activity(NULL) w
               WHERE (
                   w.wait_event LIKE 'RecoveryConflict%'
                   OR w.wait_event_type IN ('Lock', 'BufferPin', 'Buffer')
               )
                 AND w.backend_type = 'startup'
           )
             THEN (
                 SELECT format(
                     'of %s in %s, %s s old: %s', r.usename, r.datname,
                     extract(epoch FROM now() - coalesce(r.xact_start, r.state_change))::int,
                     coalesce(upper(substring(r.query FROM :'FIRST_WORD')), 'a statement')
                 )
                 FROM pg_stat_activity r
                 WHERE r.backend_type = 'client backend'
                   AND r.xact_start IS NOT NULL
                   AND r.pid <> pg_backend_pid()
                 ORDER BY r.pid IN (
                     SELECT held.pid
                     FROM pg_lock_status() held
                     JOIN pg_lock_status() wanted
                       ON (held.locktype, held.database, held.relation) IS NOT DISTINCT FROM (
                           wanted.locktype, wanted.database, wanted.relation
                       )
                     JOIN pg_stat_get_activity(NULL) w ON w.pid = wanted.pid
                     WHERE held.granted AND NOT wanted.granted AND w.backend_type = 'startup'
                 ) DESC,
                 age(r.backend_xmin) DESC NULLS LAST
                 LIMIT 1
             )
       END AS delaying,
       (
           SELECT string_agg(format('%s %s %s', slot_name, active::int, held), ' ')
           FROM (
               SELECT slot_name, active,
                      greatest(
                          CASE
                              WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
                              ELSE pg_current_wal_lsn()
                          END - restart_lsn,
                          0
                      )::bigint AS held
               FROM pg_replication_slots
               WHERE restart_lsn IS NOT NULL
               ORDER BY held DESC, slot_name
               LIMIT 8
           ) most
       ) AS slots,
       (
           SELECT l.pid
           FROM pg_stat_activity l
           WHERE l.state = 'active'
             AND l.backend_type = 'client backend'
             AND l.pid <> pg_backend_pid()
             AND l.query_start < now() - interval '1 s'
             AND coalesce(l.wait_event_type, '') NOT IN ('Lock', 'Client', 'Timeout')
           ORDER BY l.query_start
           LIMIT 1
       ) AS slow_pid,
       (
           SELECT format(
               '%s in %s: %s', l.usename, l.datname,
               coalesce(upper(substring(l.query FROM :'FIRST_WORD')), 'a statement')
           )
           FROM pg_stat_activity l
           WHERE l.state = 'active'
             AND l.backend_type = 'client backend'
             AND l.pid <> pg_backend_pid()
             AND l.query_start < now() - interval '1 s'
             AND coalesce(l.wait_event_type, '') NOT IN ('Lock', 'Client', 'Timeout')
           ORDER BY l.query_start
           LIMIT 1
       ) AS slow,
       (
           SELECT format(
               '%s, by %s%s',
               coalesce(upper(substring(o.query FROM :'FIRST_WORD')), 'a statement'),
               o.usename, ' in ' || o.datname
           )
           FROM pg_stat_activity o
           WHERE o.pid <> pg_backend_pid()
             AND coalesce(o.xact_start, o.query_start) < now() - interval '1 min'
             AND (
                 o.backend_type = 'client backend' AND o.state <> 'idle'
                 OR o.backend_type = 'walsender' AND o.query LIKE 'BASE_BACKUP%'
             )
           ORDER BY coalesce(o.xact_start, o.query_start)
           LIMIT 1
       ) AS long_work,
       (
           SELECT w.pid
           FROM pg_stat_activity w
           WHERE age(w.backend_xid) > 64 AND w.xact_start < now() - interval '1 s'
           ORDER BY w.xact_start
           LIMIT 1
       ) AS long_writer,
       (
           SELECT greatest(age(datfrozenxid), mxid_age(datminmxid))
           FROM pg_database
           ORDER BY greatest(age(datfrozenxid), mxid_age(datminmxid)) DESC
           LIMIT 1
       ) AS oldest,
       (
           SELECT datname
           FROM pg_database
           ORDER BY greatest(age(datfrozenxid), mxid_age(datminmxid)) DESC
           LIMIT 1
       ) AS oldest_in,
       (
           SELECT quote_literal(gid)
           FROM pg_prepared_xacts
           WHERE prepared < now() - interval '10 min'
             OR EXISTS (
                 SELECT FROM pg_settings WHERE name = 'max_prepared_transactions' AND pending_restart
             )
           ORDER BY prepared
           LIMIT 1
       ) AS prepared,
       (
           SELECT database
           FROM pg_prepared_xacts
           WHERE prepared < now() - interval '10 min'
             OR EXISTS (
                 SELECT FROM pg_settings WHERE name = 'max_prepared_transactions' AND pending_restart
             )
           ORDER BY prepared
           LIMIT 1
       ) AS prepared_in,
       current_setting('log_destination') AS destination,
       current_setting('log_min_messages') AS log_level,
       current_setting('lc_messages') AS language,
       current_setting('server_version_num')::int / 10000 AS major,
       (SELECT setting FROM pg_config() WHERE name = 'LOCALEDIR') AS catalogs,
       (
           WITH RECURSIVE queue (pid, depth) AS (
               SELECT coalesce(
                          CASE
                              WHEN (
                                  SELECT count(*)
                                  FROM pg_stat_get_activity(NULL)
                                  WHERE wait_event_type = 'Lock' AND wait_event <> 'advisory'
                              ) >= 10
                                THEN (
                                    SELECT (array_agg(pid ORDER BY rivals DESC))[1]
                                    FROM (
                                        SELECT pid,
                                               count(*) OVER (
                                                   PARTITION BY database, relation, transactionid::text
                                               ) AS rivals
                                        FROM pg_locks
                                        WHERE NOT granted
                                          AND locktype <> 'advisory'
                                          AND waitstart < now() - interval :'QUEUE_TIME'
                                    ) waiters
                                    HAVING count(*) >= 10
                                )
                          END,
                          (
                              SELECT (array_agg(pid ORDER BY query_start DESC))[1]
                              FROM pg_stat_get_activity(NULL)
                              WHERE wait_event_type = 'Lock'
                              HAVING count(*) * 4 >= current_setting('max_connections')::int
                          )
                      ),
                      0
               UNION ALL
               SELECT (pg_blocking_pids(pid))[1], depth + 1 FROM queue WHERE depth < 8
           )
           SELECT CASE
               WHEN r.wait_event IS DISTINCT FROM 'SyncRep'
                 AND coalesce(r.xact_start, r.state_change) < now() - interval '1 s'
                 THEN r.pid::text
                      || ' '
                      || format(
                          'of %s in %s, %s s old: %s', r.usename, r.datname,
                          extract(epoch FROM now() - coalesce(r.xact_start, r.state_change))::int,
                          coalesce(upper(substring(r.query FROM :'FIRST_WORD')), 'a statement')
                      )
           END
           FROM queue
           JOIN pg_stat_activity r USING (pid)
           WHERE depth > 0 AND r.backend_type = 'client backend'
           ORDER BY depth DESC
           LIMIT 1
       ) AS blocker,
       CASE
           WHEN (
               SELECT count(*)
               FROM pg_stat_get_activity(NULL)
               WHERE wait_event_type = 'Lock' AND wait_event <> 'advisory'
           ) >= 10
             THEN (
                 SELECT count(*)
                 FROM (
                     SELECT pid,
                            count(*) OVER (
                                PARTITION BY database, relation, transactionid::text
                            ) AS rivals
                     FROM pg_locks
                     WHERE NOT granted
                       AND locktype <> 'advisory'
                       AND waitstart < now() - interval :'QUEUE_TIME'
                 ) waiters
                 HAVING count(*) >= 10
             )
       END AS queued,
       (
           SELECT count(*)
           FROM pg_stat_get_activity(NULL)
           WHERE wait_event = 'relation' AND backend_type = 'client backend'
       ) AS locked_out;

-- name: move_back
-- Sessions that began before the promotion are those of readers: no writer would have stayed on a standby. They are
-- ended between two transactions, and those of ttorch, which come over the unix socket, are not.
--
-- PostgreSQL 14 rejects a number above 2^31 - 1 inside an interval literal: in ms, that is 24.8 days.
-- Both the promotion's age and its time must fit, because the clock can have been set in either direction since.
-- fill: readers age_ms promoted_ms
\set readers 'false OR'
\set promoted_ms 1800000000000
\set age_ms 60000
SELECT count(pg_terminate_backend(m.pid))
FROM pg_stat_get_activity(NULL) m
WHERE m.state = 'idle'
  AND m.backend_type = 'client backend'
  AND m.client_addr IS NOT NULL
  AND (:readers m.backend_start < least(now() - :age_ms * interval '1 ms', to_timestamp(:promoted_ms / 1000.0)));

-- name: move_away
-- A query that began while the data was recent enough continues, such as a long report.
-- fill: age_ms
\set age_ms 60000
SELECT count(pg_terminate_backend(m.pid))
FROM pg_stat_get_activity(NULL) m
WHERE m.backend_type = 'client backend'
  AND m.client_addr IS NOT NULL
  AND (m.state = 'idle' OR m.xact_start > now() - :age_ms * interval '1 ms');

-- name: end_silent
-- Ends the clients that have been silent for longer than the keepalive settings allow.
-- fill: silent
\set silent '(''192.0.2.1'',40000,120)'
SELECT count(pg_terminate_backend(s.pid))
FROM pg_stat_get_activity(NULL) s
JOIN (VALUES :silent) v (address, port, seconds)
  ON s.client_addr = v.address::inet AND s.client_port = v.port
WHERE s.backend_type = 'client backend'
  AND s.wait_event IS DISTINCT FROM 'SyncRep'
  AND v.seconds >= (
      SELECT k[2] + k[1] * k[3]
      FROM (
          SELECT array_agg(nullif(reset_val::bigint, 0) ORDER BY name) k
          FROM pg_settings
          WHERE name LIKE 'tcp_keepalives_%'
      ) l
  );

-- name: reopen_log
-- The collector would go on writing to a file that has lost its name.
SELECT pg_rotate_logfile() WHERE current_setting('logging_collector')::bool;

-- name: leave_database
-- DROP DATABASE locks the database, and waits 5 s for its sessions to end. If only ttorchd's are in the way, this ends
-- them, its own last. They return to another database.
\set SESSION_NAME ttorchd
WITH here AS (
    SELECT a.pid, a.application_name
    FROM pg_stat_get_activity(NULL) a
    JOIN pg_database d ON d.oid = a.datid AND datname = current_database()
    JOIN pg_locks l ON l.classid = d.tableoid AND l.objid = d.oid AND l.locktype = 'object'
    WHERE l.mode = 'AccessExclusiveLock' AND l.granted AND a.backend_type = 'client backend'
    ORDER BY a.pid = pg_backend_pid()
)
SELECT count(pg_terminate_backend(pid))
FROM here
WHERE :'SESSION_NAME' = ALL (SELECT application_name FROM here);

-- name: largest_group
-- The pids of its oldest sessions, a semicolon, and its description. It counts only with most of max_connections.
SELECT format(
    '%s;%s are idle sessions of %s%s',
    array_to_string((array_agg(pid ORDER BY state_change))[1:12], ' '), count(*), usename,
    ', application ' || nullif(left(application_name, 30), '')
)
FROM pg_stat_activity
WHERE backend_type = 'client backend' AND state LIKE 'idle%' AND state_change < now() - interval '5 s'
GROUP BY usename, application_name
HAVING 2 * count(*) > current_setting('max_connections')::int;

-- name: holder
-- The pid of the session at the head of a queue of writers, then its description. The pid of a prepared
-- transaction is 0. A table's lock stops every writer, so one waiter is enough; one waiter for a row is ordinary.
-- pg_locks is costly, so a cheaper test comes first. A commit that waits for a standby must not be ended, and a short
-- transaction ends by itself.
WITH RECURSIVE queue (pid, depth) AS (
    SELECT (array_agg(pid ORDER BY locktype <> 'relation', waitstart))[1], 0
    FROM pg_locks
    WHERE EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE wait_event IN ('relation', 'transactionid'))
      AND NOT granted
      AND (locktype = 'relation' AND mode IN ('RowShareLock', 'RowExclusiveLock') OR locktype IN ('transactionid', 'tuple'))
    HAVING bool_or(locktype = 'relation') OR count(*) > 1
    UNION ALL
    SELECT (pg_blocking_pids(pid))[1], depth + 1 FROM queue WHERE pid <> 0 AND depth < 8
)
SELECT CASE
    WHEN a.wait_event IS DISTINCT FROM 'SyncRep'
      AND CASE pid WHEN 0 THEN (SELECT min(prepared) FROM pg_prepared_xact()) ELSE a.xact_start END < now() - interval '5 s'
      THEN concat(
          pid, ' of ' || a.usename, ' in ' || a.datname, ', ' || a.state,
          ', ' || extract(epoch FROM now() - a.xact_start)::int || ' s old'
      )
END
FROM queue
LEFT JOIN pg_stat_activity a USING (pid)
WHERE depth > 0 AND pid IS NOT NULL
ORDER BY depth DESC
LIMIT 1;

-- name: groups
-- The sessions of applications and logical subscribers, by address and role. If there are too many groups or ports,
-- each sample shows other ones. After its first glance, it only adds the sessions that have begun since.
--
-- Left out are ttorch's own sessions, those of readers, the superuser's tools on the socket, and monitoring roles
-- whose last statement was a SELECT; of a local superuser, one that names a catalog.
-- pgBackRest has no name in its first moments, and psql counts while it writes.
-- Without any group, there is one row for `logins`.
--
-- lasting:
-- Sessions from that address that were already open when a router there sent its last report.
-- fill: replication_role glances
\set replication_role ttorch
\set glances 3
\set READER_NAME ttorch_reader
SELECT groups.*, logins
FROM (SELECT sum(pg_stat_get_db_sessions(oid)) AS logins FROM pg_database) counted
LEFT JOIN (
    SELECT coalesce(host(a.client_addr), '') AS address, r.rolname AS role,
           array_to_string((array_agg(a.client_port ORDER BY random()))[1:8], ' ') AS ports,
           bool_and(a.application_name = 'psql') AND coalesce(host(a.client_addr), '::1') IN ('127.0.0.1', '::1') AS is_script,
           sum(count(*) FILTER (WHERE a.backend_start < now() - interval '10 s')) OVER (
               PARTITION BY a.client_addr
           ) AS lasting
    FROM (
        SELECT glance, pg_sleep(least(glance - 1, 1) * 0.002), pg_stat_clear_snapshot()
        FROM generate_series(1, :glances) glance OFFSET 0
    ) glances
    JOIN LATERAL pg_stat_get_activity(nullif(glance, glance)) a
      ON glance = 1 OR a.backend_start > now() - interval '1 s'
    JOIN pg_roles r ON r.oid = a.usesysid
    WHERE (a.backend_type = 'client backend' OR (a.backend_type = 'walsender' AND a.datid IS NOT NULL))
      AND r.rolname <> :'replication_role'
      AND a.application_name !~ '^ttorch(d|__?upgrade)'
      AND a.application_name <> :'READER_NAME'
      AND NOT (
          a.client_addr IS NULL
          AND r.rolname = session_user
          AND CASE a.application_name
              WHEN '' THEN a.backend_xid IS NULL AND a.backend_start > now() - interval '5 s'
              WHEN 'psql'
                THEN a.backend_xid IS NULL AND NOT (a.state = 'active' AND a.query ~* '^\s*(insert|update|delete|merge)')
              ELSE a.application_name ~* '^(ttorch|pg_|pgbackrest|barman|(vacuum|reindex|cluster|create|drop)(db|user)$)'
                   OR a.query = '' AND a.backend_start > now() - interval '1 s'
          END
      )
      AND NOT (pg_has_role(r.oid, 'pg_monitor', 'MEMBER') AND a.backend_xid IS NULL
               AND (NOT r.rolsuper OR coalesce(host(a.client_addr), '::1') IN ('127.0.0.1', '::1') AND a.query ~ 'pg_')
               AND a.query ~* '^\s*(/\*[^*]*\*/\s*)*select')
    GROUP BY a.client_addr, r.rolname
    ORDER BY random()
    LIMIT 16
) groups
  ON true;
