-- The restore of the schema into an empty cluster of the new version.

-- name: settings_of_all_roles
-- Lists the settings of ALTER ROLE ALL, except those of extensions.
SELECT split_part(entry, '=', 1)
FROM pg_db_role_setting, unnest(setconfig) entry
WHERE setrole = 0 AND setdatabase = 0 AND entry !~ '^[^=]*[.]';
