-- The statements of op_exchange.c.

-- name: wrong_rule
-- Finds a line of pg_hba.conf that PostgreSQL cannot use.
\set HBA_ERROR_SQL 'coalesce(error, ''PostgreSQL cannot use an option of this line'')'
SELECT line_number, :HBA_ERROR_SQL AS fault
FROM pg_hba_file_rules
WHERE error IS NOT NULL OR type IS NULL
LIMIT 1;
