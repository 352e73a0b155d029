client_sources = files(run_command(list_sources, meson.current_source_dir(), check: true).stdout().split())
client_deps = [model_dep, net_dep, worker_dep, curl_dep.partial_dependency(compile_args: true), dependency('dl'), jansson_dep]
client_lib = static_library('client', client_sources, dependencies: client_deps)
client_dep = declare_dependency(link_with: client_lib, dependencies: client_deps)
