# Asks for `./dev bench serve`.
executable('serve_load', 'serve_load.c')
# Connects to a cluster for `./dev bench routers`, and for the tests of the routers' links.
executable('router_load', 'router_load.c', files('../../router/member_links.c'), dependencies: routes_dep, include_directories: root)
