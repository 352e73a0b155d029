-- The statements of pgconf.c.

-- name: below_minimums
-- Describes the settings that are lower here than on the primary.
-- fill: minimums
\set minimums '(''max_connections'',200)'
SELECT coalesce(
    string_agg(format('%s is %s here, and %s on the primary', name, setting, least), ', '), ''
)
FROM pg_settings
JOIN (VALUES :minimums) least (name, least) USING (name)
WHERE setting::int < least;
