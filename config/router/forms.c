#include "config/router/forms.h"

#include "base/names.h"
#include "base/str.h"
#include "config/client_url.h"

unsigned router_forms_port(const struct router_forms *forms, enum router_use use) {
    return use == ROUTER_READ || (use == ROUTER_ANY && forms->read_primary) ? forms->read_port : forms->port;
}

/* All drivers can verify a name, but not an address: node-postgres expects "localhost" for any address. */
const char *router_forms_host(const struct router_forms *forms) {
    if (forms->router_host[0] != '\0')
        return forms->router_host;
    bool is_localhost = STR_IS_ONE_OF(forms->address, "127.0.0.1", "::1");
    return is_localhost && client_tls_read(forms->options).checks_name ? "localhost" : forms->address;
}

/* Returns `ret_options`, with the parameters of publish.options that suit a router. The router chooses the server. A
 * connect_timeout would end a connection that the router holds during a failover. */
static const char *router_forms_options(const struct router_forms *forms, char ret_options[static CLIENT_TLS_MAX]) {
    char copy[CLIENT_TLS_MAX], *rest = copy;
    STR_SET(copy, "%s", forms->options);
    ret_options[0] = '\0';
    for (const char *key, *value; (key = client_option_next(&rest, &value)) != NULL;)
        if (!STR_IS_ONE_OF(key, "host", "hostaddr", "port", "connect_timeout", "target_session_attrs",
                           "load_balance_hosts"))
            str_append(ret_options, CLIENT_TLS_MAX, "%s%s=%s", ret_options[0] != '\0' ? " " : "", key, value);
    return ret_options;
}

static void print_place(FILE *out, const struct router_forms *forms, enum router_use use) {
    char place[HOST_PLACE_MAX];
    host_place(place, sizeof place, router_forms_host(forms), router_forms_port(forms, use));
    fputs(place, out);
    url_print_database(out, forms->database);
}

static void print_url_head(FILE *out, const struct router_forms *forms, enum router_use use) {
    fputs("postgresql://", out);
    url_print_user(out, forms->user);
    print_place(out, forms, use);
}

/* Prints "?key=value&...", or nothing if there is no parameter. `more` has further pairs, as "key=value ...". */
static void print_query(FILE *out, const struct router_forms *forms, const char *user, const char *more,
                        parameter_printer *print) {
    char options[CLIENT_TLS_MAX], query[8 * CLIENT_TLS_MAX] = "";
    FILE *list = fmemopen(query, sizeof query - 1, "w");
    if (list == NULL)
        return;
    if (user[0] != '\0')
        print(list, "user", user);
    url_print_pairs(list, router_forms_options(forms, options), print);
    url_print_pairs(list, more, print);
    fclose(list);
    if (query[0] != '\0')
        fprintf(out, "?%s", query + 1);
}

void router_print_url(FILE *out, const struct router_forms *forms, enum router_use use) {
    print_url_head(out, forms, use);
    print_query(out, forms, "", "", url_print_parameter);
}

/* With its default limits, pgjdbc gives up after 5 s while the router holds its connection. */
void router_print_jdbc_url(FILE *out, const struct router_forms *forms, enum router_use use) {
    fputs("jdbc:postgresql://", out);
    print_place(out, forms, use);
    print_query(out, forms, forms->user, "connectTimeout=20 sslResponseTimeout=20000", url_print_jdbc_parameter);
}

static void print_plain_url(FILE *out, const struct router_forms *forms, enum router_use use) {
    print_url_head(out, forms, use);
    url_print_plain_options(out, forms->options);
}

void router_print_variables(FILE *out, const struct router_forms *forms) {
    char first_replica[80];
    const struct {
        const char *name;
        void (*print)(FILE *out, const struct router_forms *forms, enum router_use use);
        enum router_use use;
    } variables[] = {
        {forms->env_primary, router_print_url, ROUTER_WRITE},
        {variable_numbered(forms->env_replica, 1, first_replica, sizeof first_replica), router_print_url, ROUTER_READ},
        {forms->env_pool, router_print_url, ROUTER_READ},
        {"TTORCH_JDBC_WRITE_URL", router_print_jdbc_url, ROUTER_WRITE},
        {"TTORCH_JDBC_READ_URL", router_print_jdbc_url, ROUTER_READ},
        {"TTORCH_PLAIN_WRITE_URL", print_plain_url, ROUTER_WRITE},
        {"TTORCH_PLAIN_READ_URL", print_plain_url, ROUTER_READ}};
    for (unsigned i = 0; i < sizeof variables / sizeof *variables; i++) {
        fprintf(out, "%s=\"", variables[i].name);
        variables[i].print(out, forms, variables[i].use);
        fputs("\"\n", out);
    }
}

/* With hostaddr, libpq needs no name server for the name in the certificates. */
static void print_service(FILE *out, const char *name, const struct router_forms *forms, enum router_use use) {
    char options[CLIENT_TLS_MAX];
    const char *host = router_forms_host(forms);
    fprintf(out, "\n[%s]\nhost=%s\n", name, host);
    if (strcmp(host, forms->address) != 0)
        service_print_parameter(out, "hostaddr", forms->address);
    fprintf(out, "port=%u\ndbname=%s\n", router_forms_port(forms, use), forms->database);
    if (forms->user[0] != '\0')
        service_print_parameter(out, "user", forms->user);
    url_print_pairs(out, router_forms_options(forms, options), service_print_parameter);
    if (use == ROUTER_READ)
        service_print_parameter(out, "fallback_application_name", READER_NAME);
}

void router_print_services(FILE *out, const struct router_forms *forms) {
    print_service(out, "rw", forms, ROUTER_WRITE);
    print_service(out, "ro", forms, ROUTER_READ);
    print_service(out, "any", forms, ROUTER_ANY);
}
