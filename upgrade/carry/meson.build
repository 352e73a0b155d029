upgrade_sources += files('carry.c', 'compare.c', 'digest.c', 'globals.c', 'large_objects.c', 'moment.c', 'names.c', 'pairs.c',
                         'parallel.c', 'pass.c', 'rows.c', 'schema.c', 'sequences.c', 'transaction_ids.c', 'unlogged.c', 'views.c')
