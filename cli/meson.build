# One file a verb. What every program of this folder needs is a library, so that tests can have it.
cli_deps = [tasks_dep, backup_dep, move_in_dep, client_dep, upgrade_dep, model_dep, peers_dep, routes_dep, config_dep, router_config_dep, net_dep, curl_dep, jansson_dep, pq_dep, seccomp_dep]
cli_sources = files(run_command(list_sources, meson.current_source_dir(), '^(demo/|main|verbs)', check: true).stdout().split())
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
