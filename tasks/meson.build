tasks_deps = [backup_dep, move_in_dep, upgrade_dep]
tasks_lib = static_library('tasks', 'table.c', dependencies: tasks_deps)
tasks_dep = declare_dependency(link_with: tasks_lib, dependencies: tasks_deps)
