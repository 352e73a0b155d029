-- The statements of drain.c.

-- name: wait
-- The last column makes the session compile the pattern before time matters.
--
-- That pattern, which `end` repeats, matches
-- what pools send to check a connection, and drivers after a login. The client's real work follows that.
-- SQLAlchemy's check for asyncpg ends with ROLLBACK. That must not match, because many real requests end so too.
--
-- PostgreSQL shows a session as idle between the two phases of a commit, so only its last statement tells. The
-- setting saves most servers the search.
-- fill: since_ms long_time
\set since_ms 1700000000000
\set long_time '1000 ms'
SELECT count(*) AS open, '' ~* '^(\s|;|--[^\n]*|/\*[^*]*\*/|select\s+(1|null)|(set|show)\s.*)*$'
FROM pg_stat_get_activity(NULL)
WHERE backend_type = 'client backend'
  AND application_name NOT LIKE 'ttorchd%'
  AND application_name <> 'ttorch_upgrade'
  AND coalesce(
      xact_start,
      CASE
          WHEN (
              (SELECT current_setting('max_prepared_transactions') <> '0')
              AND query ~* CASE
                  WHEN state = 'idle' THEN '\mprepare\s+transaction\M'
                  ELSE '\m(prepare\s+transaction|(commit|rollback)\s+prepared)\M'
              END
          )
            THEN state_change
      END
  ) <= greatest(to_timestamp(:since_ms / 1000.0), now() - interval :'long_time');

-- name: end
-- A transaction is late if it has had its time. The stop does not wait for it. A commit in two phases is waited for
-- whenever it began, because the stop would leave its prepared transaction behind. A statement that keeps writing is
-- late too: held clients would wait for it, and then for the checkpoint of its pages.
--
-- In the first 2 ms a client still reads its answer. After 10 ms the router passes its check on, which could
-- succeed before the signal arrives. `idle` is by the clock, because this statement can be interrupted after its
-- look.
--
-- Each process that gets the signal can take the processor, and meanwhile other idle sessions begin to work. So a
-- look closes sessions only for a moment after it has closed the first one. The first looks are the shortest.
--
-- Advisory locks are the only ones that an idle session can hold. The argument is always NULL. It makes PostgreSQL
-- read the locks first, so that the look at the sessions is fresh. A session that has been idle since before now()
-- cannot have taken a lock in between.
-- fill: patient_ms timeout fresh since_ms wal_grows
\set wal_grows false
\set patient_ms 1700000000000
\set timeout '5000 ms'
\set fresh '1 ms'
\set since_ms 1700000000000
SELECT count(*) FILTER (
           WHERE counts AND NOT closed AND NOT late AND NOT (holds AND open_since IS NULL)
       ) AS sessions,
       count(*) FILTER (
           WHERE counts
             AND NOT late
             AND (in_two_phases OR open_since < to_timestamp(:patient_ms / 1000.0))
       ) AS open,
       bool_or(counts AND late) AS has_late,
       string_agg(pid::text, ' ') AS pids
FROM (
    SELECT pid, open_since, in_two_phases, counts, holds,
           coalesce(open_since < now() - interval :'timeout' OR writes_much AND NOT in_two_phases, false) AS late,
           CASE
               WHEN counts
                 AND NOT holds
                 AND open_since IS NULL
                 AND state_change < now()
                 AND state = 'idle'
                 AND (
                     state_change < now() - interval '50 ms'
                     AND clock_timestamp() < (SELECT clock_timestamp()) + interval :'fresh'
                     OR idle BETWEEN interval '2 ms' AND interval '8 ms'
                        AND query !~* '^(\s|;|--[^\n]*|/\*[^*]*\*/|select\s+(1|null)|(set|show)\s.*)*$'
                 )
                 THEN pg_terminate_backend(pid) IS NOT NULL
               ELSE false
           END AS closed
    FROM (
        SELECT *,
               clock_timestamp() - state_change AS idle,
               backend_type = 'client backend'
               AND application_name NOT LIKE 'ttorchd%'
               AND application_name <> 'ttorch_upgrade'
               AND backend_start < to_timestamp(:since_ms / 1000.0) AS counts,
               :wal_grows
               AND state = 'active'
               AND backend_xid IS NOT NULL
               AND query_start < now() - interval '500 ms'
               AND coalesce(wait_event_type, 'IO') IN ('IO', 'LWLock') AS writes_much,
               (pid = ANY (holders)) IS TRUE AS holds,
               coalesce(
                   xact_start,
                   CASE
                       WHEN (
                           (SELECT current_setting('max_prepared_transactions') <> '0')
                           AND query ~* CASE
                               WHEN state = 'idle' THEN '\mprepare\s+transaction\M'
                               ELSE '\m(prepare\s+transaction|(commit|rollback)\s+prepared)\M'
                           END
                       )
                         THEN state_change
                   END
               ) AS open_since,
               (
                   (SELECT current_setting('max_prepared_transactions') <> '0')
                   AND query ~* CASE
                       WHEN state = 'idle' THEN '\mprepare\s+transaction\M'
                       ELSE '\m(prepare\s+transaction|(commit|rollback)\s+prepared)\M'
                   END
               ) AS in_two_phases
        FROM (
            SELECT ARRAY(
                SELECT pid FROM pg_lock_status() WHERE locktype = 'advisory' AND granted
            ) AS holders OFFSET 0
        ) locks,
             pg_stat_get_activity(CASE WHEN holders IS NULL THEN 0 END)
    ) seen
) judged;
