publish_world_dep = declare_dependency(sources: ['publish_world.c', 'port.c'], dependencies: [api_dep, curl_dep, cmocka_dep],
                                       include_directories: root)
certificates_dep = declare_dependency(
  compile_args: '-DCERTIFICATES="@0@/tests/certificates.sh"'.format(meson.project_source_root()))
config_world_dep = declare_dependency(sources: 'config_world.c', dependencies: [config_test_dep, cmocka_dep],
                                      include_directories: root)
guard_world_dep = declare_dependency(sources: 'guard_world.c', dependencies: [pgctl_dep, guard_test_dep, cmocka_dep],
                                     include_directories: root)
consensus_world_dep = declare_dependency(sources: ['consensus_world.c', 'port.c'], dependencies: [ttorch_raft_dep], include_directories: root)
pgctl_world_dep = declare_dependency(sources: ['pgctl_world.c', 'port.c'], dependencies: [pgctl_dep, guard_test_dep, net_dep, cmocka_dep],
                                     include_directories: root)
# What stands before these calls lets them fail.
failing_files = ['open64', 'fopen64', 'opendir', 'fdatasync', 'rename', 'renameat2', 'mkdir', 'mkfifo', 'unlink', 'file_read',
                 'file_read_checked', 'file_write', 'file_write_checked', 'file_touch', 'directory_sync']
failing_parts = ['uv_spawn', 'guard_start', 'guard_signal', 'guard_kill', 'child_spawn', 'session_ask']
failures_dep = declare_dependency(sources: 'failures.c', link_args: '-Wl,--wrap=' + ',--wrap='.join(failing_files))
pgctl_failures_dep = declare_dependency(sources: 'pgctl_failures.c', dependencies: [pgctl_world_dep, failures_dep],
                                        link_args: '-Wl,--wrap=' + ',--wrap='.join(failing_parts))
# A test answers in the place of these.
scripted_session = ['session_ask', 'session_asking', 'session_drop', 'session_free', 'time_now']
scripted = ['guard_signal', 'guard_has_signalled', 'guard_kill', 'guard_start', 'child_spawn', 'child_cancel', 'resolve', 'kill',
            'session_is_alive']
scripted_session_dep = declare_dependency(sources: ['column_names.c', 'scripted_session.c'], dependencies: [net_dep, cmocka_dep], include_directories: root,
                                          link_args: '-Wl,--wrap=' + ',--wrap='.join(scripted_session))
pgctl_script_dep = declare_dependency(sources: ['pgctl_script.c', 'port.c'], dependencies: [pgctl_dep, scripted_session_dep],
                                      include_directories: root, link_args: '-Wl,--wrap=' + ',--wrap='.join(scripted))
# What a power cut would undo is known by these.
durable = ['write', 'pwrite', 'pwrite64', 'fsync', 'fdatasync', 'rename', 'renameat2', 'unlink', 'mkfifo', 'open', 'open64']
durable_dep = declare_dependency(link_args: '-Wl,--wrap=' + ',--wrap='.join(durable))
failing_raft = ['hard_state_write', 'raft_apply', 'raft_barrier', 'raft_add', 'raft_assign', 'storage_watch']
raft_failures_dep = declare_dependency(sources: ['raft_failures.c', consensus_pb[1]],
                                       dependencies: [consensus_world_dep, failures_dep, nanopb_dep],
                                       link_args: '-Wl,--wrap=' + ',--wrap='.join(failing_raft))
core_world_dep = declare_dependency(sources: 'core_world.c', dependencies: [orchestrator_dep], include_directories: root)
# folder/name: dependencies. The folder is that of the source
unit_tests = {
  'model/test_model': [model_dep],
  'model/test_view': [model_dep],
  'model/test_timelines': [model_dep],
  'orchestrator/test_standby': [core_world_dep],
  'orchestrator/test_primary': [core_world_dep],
  'orchestrator/test_founding': [core_world_dep],
  'orchestrator/test_failover': [core_world_dep],
  'orchestrator/test_coordinator': [core_world_dep],
  'orchestrator/test_reach': [core_world_dep],
  'orchestrator/test_quick': [core_world_dep],
  'orchestrator/test_lease': [core_world_dep],
  'orchestrator/test_observe': [core_world_dep],
  'orchestrator/test_backup': [core_world_dep],
  'orchestrator/test_members': [core_world_dep],
  'orchestrator/test_requests': [core_world_dep],
  'orchestrator/test_operator': [core_world_dep],
  'orchestrator/test_job_results': [core_world_dep],
  'model/test_document': [model_dep],
  'orchestrator/test_data_directory': [core_world_dep],
  'orchestrator/test_drain': [core_world_dep],
  'orchestrator/test_discard': [core_world_dep],
  'orchestrator/test_proof': [core_world_dep],
  'pgctl/test_kept_data': [pgctl_dep],
  'pgctl/test_log_reading': [pgctl_dep],
  'pgctl/test_hints': [pgctl_dep],
  'orchestrator/test_handover': [core_world_dep],
  'orchestrator/test_flows': [world_dep],
  'orchestrator/test_waits': [world_dep],
  'orchestrator/test_restart': [core_world_dep],
  'api/test_publish': [publish_world_dep],
  'api/test_measurements': [api_dep],
  'api/test_alerts': [api_dep],
  'api/test_webhook': [api_dep],
  'publish/test_publish_files': [publish_world_dep, declare_dependency(link_args: '-Wl,--wrap=uv_async_init')],
  'api/test_api_http': [publish_world_dep],
  'api/test_plans': [publish_world_dep],
  'api/test_rights': [publish_world_dep],
  'api/test_api_tls': [publish_world_dep, certificates_dep],
  'cli/test_cli': [verbs_dep],
  'cli/test_conf_files': [verbs_dep],
  'cli/test_conf_append': [verbs_dep],
  'cli/test_restore_place': [verbs_dep],
  'cli/test_dump_file': [verbs_dep],
  'cli/test_saved': [verbs_dep],
  'cli/test_table_name': [verbs_dep],
  'cli/test_lineage': [verbs_dep],
  'cli/test_sandbox': [verbs_dep],
  'cli/test_backup_settings': [verbs_dep],
  'cli/test_backup_remote': [verbs_dep],
  'cli/test_config_file': [verbs_dep],
  'cli/test_machine': [verbs_dep],
  'cli/test_moment': [verbs_dep],
  'cli/test_config_order': [verbs_dep],
  'cli/test_config_verbs': [verbs_dep, declare_dependency(
                            link_args: '-Wl,--wrap=client_get,--wrap=client_post,--wrap=cli_settings_file,--wrap=settings_write')],
  'guard/test_guard': [guard_world_dep],
  'guard/test_guard_postgres': [guard_world_dep],
  'guard/test_guard_again': [guard_world_dep],
  'guard/test_watchdog': [guard_world_dep, guard_server_dep],
  'pgctl/test_pgctl': [pgctl_world_dep],
  'pgctl/test_pgctl_files': [pgctl_world_dep],
  'pgctl/test_pgconf': [pgctl_world_dep],
  'pgctl/test_needs': [pgctl_script_dep],
  'pgctl/test_readable': [pgctl_world_dep],
  'pgctl/test_operations': [pgctl_world_dep],
  'pgctl/test_pgctl_failures': [pgctl_failures_dep],
  'pgctl/test_next_operation': [pgctl_script_dep],
  'orchestrator/test_slot_gaps': [core_world_dep],
  'pgctl/test_slot_copies': [pgctl_script_dep],
  'pgctl/test_long_watch': [pgctl_script_dep],
  'pgctl/test_kept_sessions': [pgctl_script_dep],
  'pgctl/test_late_answers': [pgctl_script_dep],
  'pgctl/test_rehearse_login': [pgctl_script_dep],
  'pgctl/test_rehearse_reach': [pgctl_script_dep],
  'pgctl/test_programs': [pgctl_dep],
  'net/test_session': [base_dep, net_dep],
  'daemon/test_durable': [pgctl_dep, ttorch_raft_dep, publish_dep, durable_dep],
  'daemon/test_settings_again': [orchestrator_dep, ttorch_raft_dep, pgctl_dep, config_dep, api_dep, scripted_session_dep,
                          declare_dependency(sources: files('../../daemon/document.c', '../../daemon/propose.c',
                                                            '../../daemon/saved_settings.c'))],
  'daemon/test_clients_again': [api_dep, scripted_session_dep, declare_dependency(link_args: '-Wl,--wrap=getaddrinfo')],
  'net/test_certificate': [net_dep],
  'net/test_router_links': [routes_dep, declare_dependency(sources: files('../../router/follow.c'), include_directories: root)],
  'api/test_routers': [publish_world_dep],
  'net/test_pem': [net_dep],
  'net/test_knock': [net_dep],
  'net/test_channel': [net_dep, certificates_dep, gnutls_dep],
  'raft/test_frame': [ttorch_raft_dep],
  'raft/test_consensus': [consensus_world_dep],
  'raft/test_consensus_again': [consensus_world_dep, nanopb_dep,
                           declare_dependency(sources: consensus_pb[1], link_args: '-Wl,--wrap=peer_backlog')],
  'raft/test_consensus_disk': [consensus_world_dep],
  'raft/test_consensus_strangers': [consensus_world_dep],
  'raft/test_raft_failures': [raft_failures_dep],
  'raft/test_hello': [consensus_world_dep, nanopb_dep, declare_dependency(sources: consensus_pb[1])],
  'raft/test_feed': [consensus_world_dep, nanopb_dep, declare_dependency(sources: consensus_pb[1])],
  'raft/test_disk': [ttorch_raft_dep],
  'config/test_config': [config_world_dep],
  'config/test_config_complaints': [config_world_dep, pgctl_dep],
  'config/test_config_files': [config_world_dep],
  'config/test_variables': [config_world_dep],
  'config/test_router_settings': [router_config_dep],
  'config/test_edit': [config_dep],
  'base/test_subprocess': [base_dep],
  'base/test_platform': [base_dep],
  'base/test_secret': [base_dep],
  'base/test_sparse': [base_dep],
  'base/test_file_read': [base_dep],
  'cli/test_former': [verbs_dep],
  'cli/test_patroni_read': [verbs_dep],
  'daemon/test_notify': [notify_dep, base_dep],
  'cli/test_demo': [demo_dep],
  'cli/test_auto_conf': [verbs_dep, declare_dependency(link_args: '-Wl,--wrap=sql_connect,--wrap=PQresultErrorField')],
  'router/test_router_routes': [router_dep],
  'router/test_router_sessions': [router_dep, declare_dependency(sources: 'port.c')],
  'publish/test_dns': [publish_dep, ldns_dep],
  'publish/test_dns_update': [publish_dep, ldns_dep],
}
foreach path, dependencies : unit_tests
  name = path.split('/')[1]
  test(name, executable('unit_' + name, path + '.c', dependencies: [cmocka_dep] + dependencies), suite: 'unit',
       protocol: 'tap', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'], timeout: 400)
endforeach
