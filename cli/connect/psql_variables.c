#include "cli/connect/psql_variables.h"

#include <libpq-fe.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/str.h"

/* What leads to this cluster, as lists with commas. */
struct addresses {
    char hosts[4096], ports[1024];
};

static void add_address(struct addresses *known, const char *host, long long port) {
    str_append(known->hosts, sizeof known->hosts, ",%s", host);
    str_append(known->ports, sizeof known->ports, ",%lld", port);
}

static bool is_listed(const char *value, const char *list) {
    char *rest = STR_FORMAT("%s", list);
    for (const char *each; (each = strsep(&rest, ",")) != NULL;)
        if (value[0] == '/' ? path_is_same(value, each) || strcmp(value, each) == 0 : strcasecmp(value, each) == 0)
            return true;
    return false;
}

static bool are_listed(const char *values, const char *list) {
    char *rest = STR_FORMAT("%s", values);
    for (const char *value; (value = strsep(&rest, ",")) != NULL;)
        if (value[0] != '\0' && !is_listed(value, list))
            return false;
    return true;
}

/* libpq reads the service's file. The caller frees the result. */
static PQconninfoOption *read_service(void) {
    static const char *const names[] = {"PGSERVICE", "PGSERVICEFILE", "PGSYSCONFDIR", "PGPORT", NULL};
    for (const char *const *name = names; *name != NULL; name++) {
        const char *value = environment_find_kept(*name, NULL);
        if (value != NULL)
            setenv(*name, value, 1);
    }
    PQconninfoOption *options = PQconndefaults();
    for (const char *const *name = names; *name != NULL; name++)
        unsetenv(*name);
    return options;
}

/* libpq does not report a missing service here, but then it has neither a host nor a database. */
static bool is_service_known(const struct addresses *known) {
    bool exists = false, fits = true;
    PQconninfoOption *options = read_service();
    for (const PQconninfoOption *option = options; option != NULL && option->keyword != NULL; option++) {
        if (option->val == NULL)
            continue;
        exists |= STR_IS_ONE_OF(option->keyword, "host", "hostaddr", "dbname");
        if (STR_IS_ONE_OF(option->keyword, "host", "hostaddr", "port"))
            fits &= are_listed(option->val, strcmp(option->keyword, "port") == 0 ? known->ports : known->hosts);
    }
    PQconninfoFree(options);
    return exists && fits;
}

static const char *find_foreign_variable(const struct addresses *known) {
    if (!are_listed(environment_find_kept("PGHOST", ""), known->hosts))
        return "PGHOST";
    if (!are_listed(environment_find_kept("PGHOSTADDR", ""), known->hosts))
        return "PGHOSTADDR";
    if (!are_listed(environment_find_kept("PGPORT", ""), known->ports))
        return "PGPORT";
    return environment_find_kept("PGSERVICE", NULL) != NULL && !is_service_known(known) ? "PGSERVICE" : NULL;
}

static status check_variables(struct addresses *known, struct error *error) {
    char own_name[256] = "";
    (void)gethostname(own_name, sizeof own_name - 1);
    str_append(known->hosts, sizeof known->hosts, ",localhost,127.0.0.1,::1,/tmp," LAYOUT_SOCKET_DIRECTORY ",%s",
               own_name);
    const char *name = find_foreign_variable(known);
    if (name == NULL)
        return OK;
    error_set(error, "%s=%s names no known address of this cluster", name, environment_find_kept(name, ""));
    return error_hint(error, "For that server, use psql itself. For this cluster, first run: unset %s", name);
}

status psql_variables_check(const struct cluster_status *cluster, const char *socket_directory, struct error *error) {
    struct addresses known = {0};
    str_append(known.hosts, sizeof known.hosts, "%s", socket_directory);
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (holds_data(member))
            add_address(&known, STR_FORMAT("%s,%s", member->host, member->hostaddr), member->port);
    return check_variables(&known, error);
}

status psql_variables_check_router(const Routes *routes, const struct router_forms *forms, struct error *error) {
    struct addresses known = {0};
    add_address(&known, forms->address, forms->port);
    add_address(&known, router_forms_host(forms), forms->read_port);
    for (const RouteServer *server = routes->servers; server < routes->servers + routes->servers_count; server++)
        add_address(&known, server->host, server->port);
    return check_variables(&known, error);
}
