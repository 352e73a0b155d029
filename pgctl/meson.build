pgctl_sources = files(
  'address.c', 'archive.c', 'archiving.c', 'check.c', 'child.c', 'cluster_settings.c', 'conflict.c', 'datadir.c', 'differences.c', 'disk.c', 'diverged.c', 'fallback.c', 'files.c', 'clients.c',
  'hints.c', 'hosts.c', 'intact.c', 'internal.c', 'layout.c', 'leftovers.c', 'fetched_wal.c', 'listens.c', 'login.c', 'op.c', 'op_compare.c', 'op_verify.c', 'custody.c', 'wal_digest.c', 'op_detach.c', 'op_make.c', 'op_promote.c',
  'mend.c', 'op_recover.c', 'server_log.c', 'op_rewind.c', 'op_run.c', 'op_start.c', 'op_take_back.c', 'override.c', 'own_files.c', 'parameters.c', 'pause.c', 'pgconf.c', 'main_conf.c', 'hba.c', 'password.c', 'text.c', 'pgctl.c', 'ping.c',
  'probe.c', 'readable.c', 'refusals.c', 'rehearse.c', 'rehearse_checks.c', 'rehearse_reach.c', 'rehearse_start.c', 'replaced.c', 'reserve.c', 'room.c', 'slots.c', 'statements.c', 'stranger.c', 'subscribers.c', 'subscription_risk.c', 'tablespaces.c',
  'libraries.c', 'thread.c', 'trial.c', 'transactions.c', 'unblock.c', 'version.c',
  'altered.c', 'trial_server.c', 'trial_words.c', 'mounts.c', 'unlogged.c', 'waldir.c', 'exclusive.c',
  'slot_copies.c', 'slot_files.c', 'slot_list.c', 'slot_unmanaged.c', 'unwaited.c',
) + guard_client_sources
pgctl_lib = static_library('pgctl', pgctl_sources, dependencies: [base_dep, model_dep, net_dep, config_dep])
pgctl_dep = declare_dependency(link_with: pgctl_lib, dependencies: [base_dep, model_dep, net_dep, config_dep])
