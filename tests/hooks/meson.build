# The objects of ttorchd, linked once more with hooks.c. Clusters of tests run this program, and nothing installs it.
executable('ttorchd', 'hooks.c', objects: ttorchd.extract_objects(daemon_sources), dependencies: daemon_deps,
           link_args: '-Wl,--wrap=period_ms,--wrap=point_reach')
