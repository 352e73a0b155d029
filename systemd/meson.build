notify_lib = static_library('notify', 'fd_store.c', 'notify.c', dependencies: [base_dep, systemd_dep])
notify_dep = declare_dependency(link_with: notify_lib, dependencies: [base_dep, systemd_dep])

unit_file = configure_file(input: 'ttorchd@.service.in', output: 'ttorchd@.service',
                           configuration: {'sbindir': get_option('prefix') / get_option('sbindir')},
                           install_dir: get_option('prefix') / 'lib/systemd/system')
if get_option('tests')
  test('systemd_unit', find_program('verify.sh'), args: unit_file, suite: 'unit', timeout: 60)
endif
