if is_variable('notify_dep')
daemon_sources = files('main.c', 'stored/addresses.c', 'catch_up.c', 'check.c', 'daemon.c', 'document.c', 'propose.c', 'actions.c', 'backup.c', 'backup_server.c', 'events.c', 'former.c', 'view.c', 'stop.c',
                       'disk_check.c', 'inbox.c', 'invite.c', 'knocks.c', 'stored/last_good.c', 'libraries.c', 'memory.c', 'names.c', 'stored/own_reserve.c', 'repository_watch.c', 'routers.c', 'stored/saved_settings.c', 'source.c', 'stored/unreplicated.c',
                       'checkup.c', 'stored/late_file.c', 'task_runner.c', 'stored/data_age.c', 'source_watch.c', 'tunnel.c',
                       'left_behind.c', 'histories.c', 'sites/survey.c', 'sites/wal_reader.c',
                       'container/adoption.c', 'container/first_database.c', 'container/log_copy.c',
                       'container/official.c', 'container/supervisor.c', 'container/volume.c')
daemon_deps = [orchestrator_dep, ttorch_raft_dep, pgctl_dep, upgrade_dep, config_dep, api_dep, notify_dep]
ttorchd = executable('ttorchd', daemon_sources, dependencies: daemon_deps, install: true, install_dir: get_option('sbindir'))
endif
