/* `ttorch psql` chooses the server itself. If the caller's PGHOST, PGHOSTADDR, PGPORT or PGSERVICE names another one,
 * the SQL was probably not meant for this cluster. These checks fail then. They compare names, and resolve none. */
#pragma once
#include "client/cluster_status.h"
#include "config/router/forms.h"
#include "config/router/state.h"

/* `socket_directory` is that of this host's member, or "". */
status psql_variables_check(const struct cluster_status *cluster, const char *socket_directory,
                            struct error *error) must_check;
status psql_variables_check_router(const Routes *routes, const struct router_forms *forms,
                                   struct error *error) must_check;
