if is_variable('notify_dep')
daemon_sources = files(run_command(list_sources, meson.current_source_dir(), check: true).stdout().split())
daemon_deps = [orchestrator_dep, ttorch_raft_dep, pgctl_dep, tasks_dep, config_dep, api_dep, notify_dep]
ttorchd = executable('ttorchd', daemon_sources, dependencies: daemon_deps, install: true, install_dir: get_option('sbindir'))
endif
