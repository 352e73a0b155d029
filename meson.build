project('ttorch', 'c',
  version: '0.6.0',
  license: 'PostgreSQL',
  meson_version: '>=1.0.0',
  # gnu2x is C23 with GNU's extensions, by the name that Debian 12's meson and gcc know too.
  default_options: ['c_std=gnu2x', 'warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false'])

cc = meson.get_compiler('c')
add_project_arguments(
  cc.get_supported_arguments('-Wconversion', '-Wshadow', '-Wstrict-prototypes', '-Wmissing-prototypes',
                             '-Wno-missing-field-initializers', '-Wno-sign-conversion',
                             '-fno-omit-frame-pointer'),
  '-D_GNU_SOURCE', language: 'c')
# From gcc 15 on, an initializer leaves the rest of a union undefined. Events, actions and commands rely on zeros there.
add_project_arguments(cc.get_supported_arguments('-fzero-init-padding-bits=all'), language: 'c')
# With sanitizers, gcc 14 warns of what would happen behind their own checks.
if get_option('b_sanitize') != 'none'
  add_project_arguments(cc.get_supported_arguments('-Wno-format-truncation'), language: 'c')
endif

# One message names all that is missing, with Debian's packages. libuv 1.42 lacks uv_ip_name().
absent = []
foreach name, wanted : {
  'uv': ['libuv', 'libuv1-dev', '>=1.43'],
  'pq': ['libpq', 'libpq-dev', []],
  'yaml': ['yaml-0.1', 'libyaml-dev', []],
  'systemd': ['libsystemd', 'libsystemd-dev', []],
  'mhd': ['libmicrohttpd', 'libmicrohttpd-dev', []],
  'gnutls': ['gnutls', 'libgnutls28-dev', []],
  'jansson': ['jansson', 'libjansson-dev', []],
  'curl': ['libcurl', 'libcurl4-openssl-dev', []],
  'seccomp': ['libseccomp', 'libseccomp-dev', '>=2.5']}
  found = dependency(wanted[0], version: wanted[2], required: false)
  set_variable(name + '_dep', found)
  absent += found.found() ? [] : [' '.join([wanted[0], wanted[2]]) + ' (package @0@)'.format(wanted[1])]
endforeach
# Debian 13 has nanopb's headers in a folder of their own, and no .pc file.
nanopb_include = '-isystem/usr/include/nanopb'
nanopb_lib = cc.find_library('protobuf-nanopb', has_headers: ['pb.h'], header_args: nanopb_include, required: false)
nanopb_dep = declare_dependency(compile_args: nanopb_include, dependencies: nanopb_lib)
nanopb_generator = find_program('nanopb_generator.py', 'nanopb_generator', required: false)
system_python = find_program('/usr/bin/python3')
# libraft 0.15 (Debian 12 without backports) can overwrite a committed entry: two primaries. Never build with it.
raft_dep = dependency('raft', version: '>=0.22.1', required: false)
foreach what, is_there : {
  'pkg-config (package pkgconf)': find_program('pkg-config', required: false).found(),
  'the library of nanopb (package libnanopb-dev)': nanopb_lib.found(),
  'the generator of nanopb (package nanopb)': nanopb_generator.found(),
  'protoc (package protobuf-compiler)': find_program('protoc', required: false).found(),
  'protobuf for /usr/bin/python3 (package python3-protobuf)':
    run_command(system_python, '-c', 'import google.protobuf', check: false).returncode() == 0,
  'libraft >=0.22.1 (package libraft-dev); 0.15 can lose committed entries, so see "libraft" in docs/INSTALL.md': raft_dep.found()}
  absent += is_there ? [] : [what]
endforeach
if absent.length() > 0
  error('this host lacks the following. The packages are those of Debian and Ubuntu.\n  ' + '\n  '.join(absent))
endif

# packaging/build.sh makes the portable packages of this build. Hosts provide only the libraries that every distribution has.
portable = get_option('portable')
if portable
  uv_dep = cc.find_library('uv_a', static: true)
  yaml_dep = cc.find_library('yaml', static: true)
  jansson_dep = cc.find_library('jansson', static: true)
  seccomp_dep = cc.find_library('seccomp', static: true)
  mhd_dep = declare_dependency(dependencies: [cc.find_library('microhttpd', static: true), gnutls_dep])
  add_project_arguments('-D_FORTIFY_SOURCE=2', '-fstack-protector-strong', '-fstack-clash-protection', language: 'c')
  add_project_link_arguments('-Wl,-z,relro,-z,now', '-Wl,--exclude-libs,ALL', '-Wl,-Map=%.map', language: 'c')
  # Debian gives libcurl's symbols a version, and RHEL does not. A program that asks for none runs on both, so the linker gets
  # a library that has only the names. Add a function here if libcurl 7.76 has it.
  curl_names = configure_file(output: 'curl_names.c', capture: true, command: ['printf', 'void curl_%s(void) {} ',
    'easy_escape', 'free'])
  curl_dep = declare_dependency(link_with: shared_library('curl_names', curl_names, c_args: '-w', link_args: '-Wl,-soname,libcurl.so.4'))
endif
if portable or get_option('static_raft') # its .pc file does not tell what it needs then
  raft_dep = declare_dependency(dependencies: [cc.find_library('raft', static: true), uv_dep,
                                               portable ? cc.find_library('lz4', static: true) : cc.find_library('lz4')])
endif

root = include_directories('.', 'lib')

# The headers of the .sql files are written now, because a target's outputs cannot lie in several folders. Meson configures
# again when one of these files changes.
embed_sql = [system_python, files('tools/embed_sql.py'), meson.project_source_root()]
sql_files = files(run_command(embed_sql, check: true).stdout().split())
run_command(embed_sql, meson.project_build_root(), sql_files, check: true)

subdir('lib/postgres/files')
subdir('lib/base')
subdir('lib/worker')
subdir('model')
subdir('orchestrator')
subdir('lib/net')
subdir('lib/postgres')
subdir('raft')
subdir('guard')
subdir('config')
subdir('pgctl')
subdir('tasks/upgrade')
subdir('lib/client')
subdir('tasks/backup')
subdir('tasks/move_in')
subdir('tasks')
subdir('daemon/publish')
subdir('daemon/api')
subdir('systemd')
subdir('router')
subdir('daemon')
subdir('cli')
subdir('docs')
if get_option('tests')
  cmocka_dep = dependency('cmocka', required: false)
  ldns_dep = dependency('ldns', required: false) # reads and signs DNS messages independently of our code
  if cmocka_dep.found() and ldns_dep.found()
    subdir('tests')
  else
    message('The tests are not built: they need cmocka and ldns, which "./dev setup" installs. ttorch does not need them.')
  endif
endif
