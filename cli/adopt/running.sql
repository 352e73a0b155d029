-- A running PostgreSQL that ttorch does not manage.

-- name: describe
-- Describes the server. `parameters` has the values that a takeover would otherwise replace or lose.
SELECT current_setting('server_version_num') AS server_version,
       pg_is_in_recovery() AS in_recovery,
       current_setting('config_file') AS config_file,
       current_setting('hba_file') AS hba_file,
       current_setting('ident_file') AS ident_file,
       current_setting('listen_addresses') AS listen,
       (SELECT pg_size_pretty(sum(pg_database_size(oid))) FROM pg_database) AS size,
       to_char(pg_postmaster_start_time(), 'FMDD FMMonth') AS since,
       (
           SELECT string_agg(coalesce(host(client_addr), 'a process here'), ', ')
           FROM pg_stat_replication
           WHERE state = 'streaming'
       ) AS standbys,
       current_setting('synchronous_standby_names') AS names,
       current_setting('ssl') AS tls,
       current_setting('shared_preload_libraries') AS libraries,
       (SELECT sender_host FROM pg_stat_wal_receiver) AS upstream,
       EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') AS streams,
       current_setting('primary_slot_name') AS slot,
       current_setting('primary_conninfo') AS conninfo,
       (SELECT system_identifier FROM pg_control_system()) AS system,
       (
           SELECT string_agg(name || ': ' || to_json(current_setting(name))::text, ', ')
           FROM pg_settings
           WHERE source IN ('configuration file', 'command line')
             AND (
                 name IN (
                     'wal_receiver_timeout', 'wal_sender_timeout', 'superuser_reserved_connections',
                     'hot_standby_feedback', 'recovery_init_sync_method', 'logging_collector',
                     'log_destination'
                 )
                 OR (name = 'wal_level' AND setting = 'logical')
                 OR (
                     source = 'command line'
                     AND name NOT IN (
                         'config_file', 'data_directory', 'hba_file', 'ident_file', 'external_pid_file',
                         'listen_addresses', 'port', 'unix_socket_directories', 'cluster_name',
                         'wal_level', 'hot_standby', 'wal_log_hints', 'max_wal_senders',
                         'max_replication_slots'
                     )
                 )
                 OR (name IN ('max_wal_senders', 'max_replication_slots') AND setting::int > 48)
             )
       ) AS parameters,
       current_setting('unix_socket_directories') AS sockets;
