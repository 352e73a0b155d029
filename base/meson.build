# Only these files are compiled anew for another version.
base_lib = static_library('base', run_command(list_sources, meson.current_source_dir(), check: true).stdout().split(),
  c_args: '-DTTORCH_VERSION="@0@"'.format(meson.project_version()), include_directories: root,
  dependencies: uv_dep.partial_dependency(compile_args: true, includes: true), # the guard must not link libuv
  implicit_include_directories: false) # base/time.h is not <time.h>
base_dep = declare_dependency(link_with: [base_lib, postgres_files_lib], include_directories: root)
