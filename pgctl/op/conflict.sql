-- The statements of conflict.c.

-- name: end
-- Cancels or ends the sessions that hold up replay.
-- fill: firmly condition
\set firmly false
\set condition false
SELECT CASE
    WHEN a.state = 'active' AND NOT :firmly THEN pg_cancel_backend(a.pid)
    ELSE pg_terminate_backend(a.pid)
END
FROM pg_stat_get_activity(NULL) a
WHERE a.pid <> pg_backend_pid() AND :condition;

-- name: reader
-- Chooses the reader that most likely pins a buffer of the relation. That reader also holds a lock on the relation.
-- If the OID is unknown (0), this guesses that the OID is the number of the file.
-- fill: database relation oid
\set database 16384
\set relation 16400
\set oid 16390
SELECT r.pid
FROM pg_stat_get_activity(NULL) r
WHERE r.backend_xmin IS NOT NULL
  AND r.pid <> pg_backend_pid()
  AND (:database = 0 OR r.datid = :database)
  AND (:oid = 0 OR r.pid IN (SELECT pid FROM pg_lock_status() WHERE relation = :oid))
ORDER BY EXISTS (SELECT FROM pg_lock_status() l WHERE l.pid = r.pid AND l.relation = :relation) DESC,
age(r.backend_xmin) DESC, r.xact_start
LIMIT 1;

-- name: lockers
-- Lists the holders of a lock that the startup process `pid` waits for.
-- fill: pid
\set pid 4711
SELECT held.pid
FROM pg_lock_status() held
JOIN pg_lock_status() wanted
  ON (held.locktype, held.database, held.relation, held.classid, held.objid, held.objsubid) IS NOT DISTINCT FROM (
      wanted.locktype, wanted.database, wanted.relation, wanted.classid, wanted.objid, wanted.objsubid
  )
WHERE held.granted AND NOT wanted.granted AND wanted.pid = :pid;
