pgctl_sources = files(run_command(list_sources, meson.current_source_dir(), check: true).stdout().split()) + guard_client_sources
pgctl_lib = static_library('pgctl', pgctl_sources, dependencies: [base_dep, model_dep, net_dep, postgres_dep, config_dep])
pgctl_dep = declare_dependency(link_with: pgctl_lib, dependencies: [base_dep, model_dep, net_dep, postgres_dep, config_dep])
