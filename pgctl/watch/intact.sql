-- The statements of intact.c.

-- name: lost_include
-- Returns a row if PostgreSQL does not read ttorch's file. The columns are those of override.sql.
-- fill: path
\set LOST ttorch.lost
\set path /var/lib/ttorch/postgresql/ttorch.conf
SELECT :'LOST', '', current_setting('config_file'), 0
WHERE NOT EXISTS (SELECT FROM pg_file_settings WHERE sourcefile = :'path');
