-- The statements of op_recover.c.

-- name: repair
-- Restores ttorch's access, in single-user mode. The colon of a warning is a parameter, because pgaudit and
-- log_statement print this statement too.
-- fill: superuser
-- inside: superuser REPAIRED
\set superuser the_superuser
\set REPAIRED ttorchd
DO $ttorch$DECLARE r name := 'the_superuser';
BEGIN
    IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = r) THEN
        EXECUTE format('CREATE ROLE %I', r);
    END IF;
    IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = r AND rolsuper AND rolcanlogin) THEN
        EXECUTE format('ALTER ROLE %I SUPERUSER LOGIN REPLICATION', r);
        RAISE WARNING 'ttorchd% the role % is a superuser again, and may log in', ':', r;
    END IF;
    IF NOT EXISTS (SELECT FROM pg_database
        WHERE datname IN ('postgres', 'template1') AND datallowconn) THEN
        ALTER DATABASE template1 ALLOW_CONNECTIONS true;
        RAISE WARNING 'ttorchd% the database template1 is open again', ':';
    END IF;
END$ttorch$;
