upgrade_sources += files('check.c', 'findings.c', 'installed.c', 'overview.c', 'receipt.c', 'room.c', 'rules.c', 'schema_restore.c', 'scratch.c', 'side_port.c', 'survey.c', 'empty_cluster.c')
