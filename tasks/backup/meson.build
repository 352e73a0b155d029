backup_sources = files(
  'repository/archive_gaps.c', 'repository/archive_wal.c', 'repository/backup_damage.c',
  'repository/authority_copy.c', 'repository/backup_expiry.c', 'repository/backup_plan.c', 'repository/backup_primary.c', 'repository/backup_remote.c',
  'repository/backup_settings.c', 'repository/lineage.c',
  'repository/pgbackrest.c', 'repository/repository_url.c', 'repository/rival.c', 'repository/versions.c', 'restore/disks.c',
  'restore/lost_pages.c', 'restore/place.c', 'restore/restore_order.c',
  'restore/restore_plan.c', 'restore/restore_rules.c', 'restore/restored.c', 'restore/inherited.c',
  'restore/restored_live.c', 'restore/restored_server.c', 'restore/restored_sessions.c',
  'restore/sandbox.c', 'restore/sandboxed.c', 'restore/saved.c', 'restore/watcher.c',
  'search/losses.c', 'search/wal_reader.c', 'search/wal_source.c',
  'tables/backup_restore.c', 'tables/dump_file.c', 'tables/tables.c',
  'tasks/backup_members.c', 'tasks/backup_run.c',
  'whole/restore_job.c', 'whole/restore_kept.c', 'whole/restore_settings.c', 'whole/staging.c',
  'whole/whole_plan.c', 'whole/whole_task.c')
backup_deps = [client_dep, config_dep, postgres_dep, peers_dep, routes_dep, seccomp_dep, upgrade_dep]
backup_lib = static_library('backup', backup_sources, dependencies: backup_deps)
backup_dep = declare_dependency(link_with: backup_lib, dependencies: backup_deps)
