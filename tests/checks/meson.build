# The source's own rules, as tests: see the head of each script.
pure_libraries = [model_lib]
if is_variable('orchestrator_lib')
  pure_libraries += orchestrator_lib
endif
test('includes', system_python, args: [files('includes.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('purity', system_python, args: [files('purity.py'), pure_libraries], protocol: 'tap', suite: 'checks')
test('one_postgres', system_python, args: [files('one_postgres.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('clocks', system_python, args: [files('clocks.py'), meson.project_source_root()], protocol: 'tap', suite: 'checks')
test('sessions', system_python, args: [files('sessions.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('one_worker', system_python, args: [files('one_worker.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('one_process', system_python, args: [files('one_process.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
foreach name : ['limits', 'one_copy', 'one_entry', 'one_launcher', 'one_libpq', 'one_log', 'one_privilege']
  test(name, system_python, args: [files(name + '.py'), meson.project_source_root()], protocol: 'tap', suite: 'checks')
endforeach
test('one_meaning', system_python, args: [files('one_meaning.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('one_sql', system_python, args: [files('one_sql.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('platforms', system_python, args: [files('platforms.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('fields', system_python, args: [files('fields.py'), meson.project_source_root()], protocol: 'tap', suite: 'checks')
test('one_operation', system_python, args: [files('one_operation.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('scenarios', system_python, args: [files('scenarios.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('documents', system_python, args: [files('documents.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('commands', system_python, args: [files('commands.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('oldest', system_python, args: [files('oldest.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks', timeout: 120)
test('versions', system_python, args: [files('versions.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('runner', system_python, args: [files('runner.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks', timeout: 120)
test('port_claims', system_python, args: [files('port_claims.py'), meson.project_source_root()], protocol: 'tap',
     suite: 'checks')
test('circles', system_python, args: [files('circles.py'), meson.project_source_root(), meson.project_build_root()],
     depends: [ttorch_guard, ttorch, ttorchd, ttorch_router], protocol: 'tap', suite: 'checks')
test('lint', system_python, args: [files('lint.py'), meson.project_source_root(), meson.project_build_root()],
     protocol: 'tap', suite: 'lint', timeout: 1200)
