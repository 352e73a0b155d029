-- The statements of certificate.c.

-- name: paths
-- Returns the files that PostgreSQL uses for TLS.
SELECT current_setting('ssl_cert_file') AS chain,
       current_setting('ssl_key_file') AS key,
       current_setting('ssl_ca_file') AS ca;
