# Knowledge of PostgreSQL's files. This library needs only base/. base/platform/ uses it, so base_dep links it.
postgres_files_lib = static_library('postgres_files',
  run_command(list_sources, meson.current_source_dir(), check: true).stdout().split(),
  include_directories: root, implicit_include_directories: false) # features.h is not <features.h>
