# One file a verb. What every program of this folder needs is a library, so that tests can have it.
cli_deps = [upgrade_dep, model_dep, peers_dep, routes_dep, config_dep, router_config_dep, net_dep, curl_dep, jansson_dep, pq_dep, seccomp_dep]
cli_sources = files(
  'adopt/carry.c', 'adopt/giveback.c', 'adopt/host.c', 'adopt/neighbours.c', 'adopt/patroni.c', 'adopt/patroni_read.c', 'adopt/programs.c', 'adopt/release.c',
  'adopt/running.c', 'adopt/takeover.c', 'adopt/unused.c',
  'backup/backup.c', 'backup/backup_clone.c', 'backup/backup_host.c', 'backup/backup_members.c', 'backup/backup_run.c',
  'common/cli.c', 'common/client.c', 'common/cluster_status.c', 'common/conf_append.c', 'common/conf_files.c', 'common/hba_lines.c', 'common/job.c',
  'common/ask.c', 'common/host_findings.c', 'common/plan.c', 'common/saved.c',
  'common/moment.c', 'common/moment_words.c', 'common/reach.c', 'common/router_place.c', 'common/run.c', 'common/status_routers.c', 'common/status_table.c', 'common/text.c',
  'common/checkup.c', 'common/version.c',
  'config/config.c', 'config/config_altered.c', 'config/config_change.c', 'config/config_compare.c', 'config/config_core.c',
  'config/config_file.c', 'config/config_foreign.c', 'config/config_hba.c', 'config/config_history.c', 'config/config_lines.c',
  'config/config_order.c', 'config/config_request.c', 'config/config_sections.c', 'config/config_set.c', 'config/config_text.c',
  'config/machine.c', 'config/tune.c',
  'connect/dsn.c', 'connect/haproxy_config.c', 'connect/site_option.c', 'connect/pgbouncer_config.c', 'connect/psql.c', 'connect/router.c',
  'connect/psql_variables.c', 'connect/psql_words.c', 'connect/relay.c',
  'follow/address.c', 'follow/copy_settings.c', 'follow/danger.c', 'follow/look.c',
  'search/loss_names.c', 'search/loss_print.c', 'search/losses.c', 'search/old_names.c', 'search/search.c',
  'search/wal_reader.c', 'search/wal_record.c', 'search/wal_source.c',
  'delay/replay.c', 'delay/rescue.c',
  'inspect/alert.c', 'inspect/alert_post.c', 'inspect/check.c', 'inspect/dashboard.c', 'inspect/history.c', 'inspect/history_trace.c',
  'inspect/doctor.c', 'inspect/status.c', 'inspect/verify.c', 'inspect/why.c',
  'operate/failover.c', 'operate/hand.c', 'operate/maintenance.c', 'operate/pause.c', 'operate/recover.c', 'operate/rejoin.c',
  'operate/move_in.c', 'operate/restart.c', 'operate/slot.c', 'operate/switchover.c',
  'repository/archive_gaps.c', 'repository/archive_wal.c', 'repository/backup_damage.c', 'repository/backup_expiry.c',
  'repository/archive_fill.c', 'repository/continuation.c', 'repository/label_zone.c',
  'repository/backup_plan.c', 'repository/backup_primary.c', 'repository/backup_remote.c', 'repository/backup_settings.c',
  'repository/lineage.c', 'repository/pgbackrest.c', 'repository/repository_url.c', 'repository/rival.c', 'repository/versions.c',
  'restore/backup_restore.c', 'restore/backup_whole.c', 'restore/dump_file.c', 'restore/keeper.c', 'restore/place.c',
  'restore/restore_job.c', 'restore/restore_kept.c', 'restore/restore_plan.c', 'restore/restore_rules.c', 'restore/restored.c', 'restore/restored_wal.c',
  'restore/cold_copy.c', 'restore/disks.c', 'restore/inherited.c', 'restore/restore_needs.c', 'restore/restore_settings.c', 'restore/sandbox.c',
  'restore/dependents.c', 'restore/table_name.c', 'restore/tables.c', 'restore/watcher.c',
  'router_host/leave.c', 'router_host/local.c', 'router_host/ports.c', 'router_host/set_up.c', 'router_host/show.c', 'router_host/trial.c',
  'router_host/variables.c',
  'setup/former.c', 'setup/init.c', 'setup/invite.c', 'setup/join.c', 'setup/join_needs.c', 'setup/join_settings.c', 'setup/key.c', 'setup/member.c', 'setup/platform.c',
  'setup/follow.c', 'setup/survey.c', 'setup/token.c',
  'sites/following.c', 'sites/recover_side.c', 'sites/recover_site.c', 'sites/rejoin_site.c',
  'upgrade/begin.c', 'upgrade/report.c', 'upgrade/steps.c', 'upgrade/tracking.c', 'upgrade/upgrade.c',
  'upgrade/findings_print.c', 'upgrade/plan.c', 'upgrade/rehearse.c', 'upgrade/tether.c',
)
cli_lib = static_library('cli', cli_sources, dependencies: [cli_deps, permit_dep], include_directories: root)
cli_dep = declare_dependency(link_with: cli_lib, dependencies: cli_deps)
demo_deps = [cli_dep, pq_dep, dependency('threads')]
demo_lib = static_library('demo', 'demo/cluster.c', 'demo/demo.c', 'demo/faults.c', 'demo/ledger.c', 'demo/make.c',
                          'demo/processes.c', 'demo/report.c', 'demo/screen.c', 'demo/watch.c',
                          dependencies: demo_deps, include_directories: root)
demo_dep = declare_dependency(link_with: demo_lib, dependencies: demo_deps)
verbs_lib = static_library('verbs', 'verbs.c', dependencies: demo_dep, include_directories: root)
verbs_dep = declare_dependency(link_whole: verbs_lib, dependencies: demo_dep, include_directories: root)
ttorch = executable('ttorch', 'main.c', dependencies: verbs_dep, include_directories: root, install: true)
