# Manual pages and the completion of bash, from the programs' own help. A build with sanitizers has other things to do,
# and one for another processor cannot run its programs.
if get_option('b_sanitize') == 'none' and not meson.is_cross_build() and is_variable('ttorchd')
  man = get_option('prefix') / get_option('mandir')
  bash_completion = get_option('prefix') / get_option('datadir') / 'bash-completion/completions'
  foreach page, source : {
    'ttorch.1': [ttorch, man / 'man1'],
    'ttorch.yaml.5': [settings_table, man / 'man5'],
    'ttorchd.8': [ttorchd, man / 'man8'],
    'ttorch-guard.8': [ttorchd, man / 'man8'],
    'ttorch-router.8': [ttorch_router, man / 'man8'],
    'ttorch': [ttorch, bash_completion]}
    custom_target(page, output: page, command: [system_python, files('manual.py'), page, meson.project_version(), source[0]],
                  capture: true, install: true, install_dir: source[1])
  endforeach
  test('reference', system_python, args: [files('reference.py'), meson.project_build_root(), '--check'],
       depends: [ttorch, settings_table], suite: 'checks')
  test('site', system_python, args: [files('make_site.py'), meson.project_build_root() / 'site'], suite: 'lint', timeout: 120)
endif
