postgres_sources = files(run_command(list_sources, meson.current_source_dir(), '^files/', check: true).stdout().split())
postgres_deps = [base_dep, net_dep]
postgres_lib = static_library('postgres', postgres_sources, dependencies: postgres_deps)
postgres_dep = declare_dependency(link_with: postgres_lib, dependencies: postgres_deps)
