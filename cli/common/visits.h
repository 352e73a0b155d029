/* Asks the members' PostgreSQL servers for their certificates, all at once. That needs no login. */
#pragma once
#include "net/routes.h"
#include "net/served.h"

struct visit {
    const RouteServer *server;
    char address[INET6_ADDRSTRLEN];
    struct served *asking;
    char *chain; /* its certificates; "" = it offers no TLS; NULL = it has not answered, for this reason: */
    struct error error;
};

/* Fills one visit for each server of the routes. The caller frees each `chain`. */
status visit_servers(const Routes *routes, struct visit *visits, struct error *error) must_check;
status visit_check_answer(const struct visit *visit, struct error *error) must_check;
/* Finds the first address of `host`; or `wanted`, unless that is NULL. */
bool visit_find_address(const char *host, const char *wanted, char ret_address[static INET6_ADDRSTRLEN]);
