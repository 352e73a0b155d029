-- The triggers that reject a TRUNCATE which the side could not apply.

-- name: create_function
-- Creates the function of those triggers.
CREATE OR REPLACE FUNCTION ttorch_upgrade.reject_truncate() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  RAISE 'TRUNCATE of % is not possible during a major upgrade', tg_relid::regclass
    USING ERRCODE = 'object_not_in_prerequisite_state',
    DETAIL = 'A partitioned or unlogged table references it, so the other version could not apply this change.',
    HINT = 'Use DELETE, or run it again after "ttorch upgrade finish".';
END $$;

-- name: create_triggers
-- Lists the tables that lack their trigger. Each partition of a referenced table has a constraint of its own.
SELECT DISTINCT
       confrelid::regclass AS name,
       format(
           'CREATE TRIGGER ttorch_upgrade BEFORE TRUNCATE ON %s EXECUTE FUNCTION ttorch_upgrade.reject_truncate()',
           confrelid::regclass
       ) AS command
FROM pg_constraint
JOIN pg_class c ON c.oid = conrelid
JOIN pg_class f ON f.oid = confrelid
WHERE contype = 'f'
  AND f.relkind = 'r'
  AND f.relpersistence = 'p'
  AND (c.relkind = 'p' OR c.relpersistence = 'u')
  AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = f.oid AND tgname = 'ttorch_upgrade');

-- name: drop_triggers
-- Lists the tables that have such a trigger.
SELECT tgrelid::regclass AS name, format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass) AS command
FROM pg_trigger
WHERE tgfoid = to_regprocedure('ttorch_upgrade.reject_truncate()');

-- name: change
-- Runs a command, and waits only briefly for its lock. Autovacuum gives way after deadlock_timeout.
-- fill: command
\set command 'SELECT 1'
SET LOCAL deadlock_timeout = '50ms';
SET LOCAL lock_timeout = '250ms';
:command;
