backup_sources = files(run_command(list_sources, meson.current_source_dir(), check: true).stdout().split())
backup_deps = [client_dep, config_dep, postgres_dep, peers_dep, routes_dep, seccomp_dep, upgrade_dep]
backup_lib = static_library('backup', backup_sources, dependencies: backup_deps)
backup_dep = declare_dependency(link_with: backup_lib, dependencies: backup_deps)
