# Only these files are compiled anew for another version.
base_lib = static_library('base', 'amount.c', 'checksum.c', 'companion.c', 'directory.c', 'disk_reserve.c', 'spare_files.c', 'error.c', 'file.c', 'time.c', 'log.c', 'lookalike.c', 'mounted.c', 'names.c', 'nearest.c',
  'path.c', 'period.c', 'point.c', 'priority.c', 'proc.c', 'program.c', 'redact.c', 'secret.c', 'sparse.c', 'subprocess.c', 'environment.c', 'version.c', 'wal_pages.c',
  'platform/debian.c', 'platform/distribution.c', 'platform/firewalld.c', 'platform/helper.c', 'platform/lasting.c', 'platform/layout.c', 'platform/packages.c',
  'platform/platform.c', 'platform/selinux.c', 'platform/servers.c', 'platform/service.c', 'platform/starter.c', 'platform/subtree.c',
  'platform/units.c', 'platform/zones.c',
  c_args: '-DTTORCH_VERSION="@0@"'.format(meson.project_version()), include_directories: root,
  implicit_include_directories: false) # base/time.h is not <time.h>
base_dep = declare_dependency(link_with: base_lib, include_directories: root)
