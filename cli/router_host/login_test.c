#include "cli/router_host/login_test.h"

#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/names.h"
#include "base/privilege.h"
#include "base/str.h"
#include "cli/common/visits.h"
#include "cli/router_host/local.h"
#include "net/certificate.h"
#include "net/pem.h"
#include "net/resolve.h"
#include "net/sql.h"
#include "postgres/db.h"
#include "postgres/files/names.h"

#define NO_FILE "/nonexistent"

static unsigned faults; /* of the last test */

unsigned login_test_count_faults(void) { return faults; }

/* For what may be right, as far as the test can tell. */
static void doubt(const char *text, const char *hint) {
    fflush(stdout);
    fprintf(stderr, "warning: %s\nhint: %s\n", text, hint);
}

static void warn(const char *text, const char *hint) {
    faults++;
    doubt(text, hint);
}

/* ---- TLS ---- */

/* `authorities` is NULL if this host does not know the clients' roots. */
static void check_certificate(const struct visit *visit, const struct router_forms *forms, const char *authorities) {
    struct client_tls tls = client_tls_read(forms->options);
    const char *name = visit->server->name, *host = router_forms_host(forms);
    struct error error;
    if (tls.is_required && visit->chain[0] == '\0')
        warn(STR_FORMAT("publish.options requires TLS, but PostgreSQL on %s does not offer it", name),
             "Run \"ttorch config set ssl=on\" on a member.");
    else if (tls.checks_name && !pem_covers(visit->chain, host))
        warn(STR_FORMAT("the certificate of %s is not valid for %s, so clients with sslmode=verify-full cannot reach "
                        "it through the router",
                        name, host),
             "Give all members' certificates one common name, and set publish.router_host to it: see TLS.md.");
    else if (authorities != NULL && pem_verify(visit->chain, authorities, &error) == FAILED)
        warn(STR_FORMAT("on this host, the certificate of %s %s", name, error.text),
             STR_FORMAT("Compare %s with that file on a member.", tls.ca_file));
}

/* Returns the text of the clients' sslrootcert, to be freed, or NULL. A router that does not run yet will write `roots`
 * to its own file. */
static char *read_authorities(const struct router_forms *forms, const char *roots, bool runs) {
    struct client_tls tls = client_tls_read(forms->options);
    if (!tls.checks_ca || tls.ca_file[0] != '/')
        return NULL;
    AS_USER(privilege_user()); /* the cluster names that file */
    char *text = file_read(tls.ca_file), pem[CERTIFICATE_PEM_MAX];
    if (text == NULL && !runs && roots[0] != '\0' && str_ends_with(tls.ca_file, "/" ROUTER_ROOT_FILE))
        text = strdup(pem_of_lines(roots, pem, sizeof pem));
    if (text == NULL)
        warn(STR_FORMAT("clients verify the servers with %s, which cannot be read on this host", tls.ca_file),
             "Copy that file from a member.");
    return text;
}

static void check_host_name(const struct router_forms *forms) {
    char address[INET6_ADDRSTRLEN];
    const char *host = router_forms_host(forms);
    if (!host_is_numeric(host) && !visit_find_address(host, forms->address, address))
        warn(STR_FORMAT("the URLs name %s, which does not lead to the router on this host", host),
             STR_FORMAT("Add the line \"%s %s\" to /etc/hosts.", forms->address, host));
}

/* ---- pg_hba.conf ---- */

/* Writes this host's address on the way to that server, as "10.0.1.5/32". It sends nothing. */
static void describe_own_address(const struct visit *visit, char *ret_text, size_t size) {
    struct sockaddr_storage theirs = {0}, own;
    socklen_t length = sizeof own;
    char address[INET6_ADDRSTRLEN];
    (void)resolve_numeric(visit->address, (uint16_t)visit->server->port, &theirs);
    auto_close int probe = socket(theirs.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (probe >= 0 && connect(probe, (struct sockaddr *)&theirs, sizeof theirs) == 0 &&
        getsockname(probe, (struct sockaddr *)&own, &length) == 0 &&
        getnameinfo((struct sockaddr *)&own, length, address, sizeof address, NULL, 0, NI_NUMERICHOST) == 0)
        str_print(ret_text, size, "%s/%d", address, theirs.ss_family == AF_INET ? 32 : 128);
}

/* Returns the name for a command that people paste, or `otherwise` if it would need quotes. */
static const char *choose_plain(const char *name, const char *otherwise) {
    return name[0] != '\0' && name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_")] == '\0' ? name : otherwise;
}

static void warn_of_hba(const struct visit *primary, const struct router_forms *forms, const char *answer) {
    char own[INET6_ADDRSTRLEN + 8] = "ADDRESS/32";
    bool knows_role = forms->user[0] != '\0';
    describe_own_address(primary, own, sizeof own);
    faults += knows_role;
    doubt(knows_role ? STR_FORMAT("PostgreSQL on %s rejects this host: %s", primary->server->name, answer)
                     : STR_FORMAT("pg_hba.conf on %s does not admit every role from this host (%s) to the database %s",
                                  primary->server->name, own, forms->database),
          STR_FORMAT("%s on a member: ttorch config set hba='%s %s %s %s scram-sha-256'",
                     knows_role
                         ? "Run"
                         : "If the application's role has a line, set publish.user and publish.database. Otherwise run",
                     primary->chain[0] != '\0' ? "hostssl" : "host",
                     knows_role ? choose_plain(forms->database, "DATABASE") : "DATABASE",
                     choose_plain(forms->user, "ROLE"), own));
}

/* PostgreSQL consults pg_hba.conf before it asks for a password, and logs nothing if the client leaves then. libpq
 * tells no SQLSTATE of a failed login, but every translation of that refusal names the file. */
static void try_login(const struct visit *primary, const struct router_forms *forms, bool runs) {
    static const char *const keywords[][2] = {{"sslmode", "prefer"}, {"gssencmode", "disable"}, {"passfile", NO_FILE},
                                              {"sslcert", NO_FILE},  {"sslrootcert", NO_FILE},  {NULL}};
    auto_finish PGconn *connection =
        sql_connect(&(struct sql_login){.role = SQL_ANY_ROLE,
                                        .host = runs ? forms->address : primary->address,
                                        .port = STR_FORMAT("%u", runs ? forms->port : primary->server->port),
                                        .user = forms->user[0] != '\0' ? forms->user : ROUTER_LOGIN_TEST_ROLE,
                                        .database = forms->database,
                                        .keywords = keywords});
    const char *message = PQerrorMessage(connection), *fatal = strstr(message, ":  "); /* behind the severity */
    const char *start = fatal != NULL ? fatal + strlen(":  ") : message;
    char answer[ERROR_TEXT_MAX];
    STR_SET(answer, "%.*s", (int)strcspn(start, "\n"), start);
    text_clean(answer);
    bool is_admitted = PQstatus(connection) == CONNECTION_OK || PQconnectionNeedsPassword(connection);
    if (!is_admitted && strstr(answer, PG_HBA_CONF) != NULL)
        warn_of_hba(primary, forms, answer);
    else if (!is_admitted && strstr(answer, ROUTER_LOGIN_TEST_ROLE) == NULL) /* "trust" lets it get as far as that */
        doubt(
            STR_FORMAT("could not check whether PostgreSQL on %s admits this host: %s", primary->server->name, answer),
            "Connect with the application's role and its credentials to be sure.");
}

status login_test_run(const struct router_state *state, bool runs, struct error *error) {
    static struct visit visits[sizeof state->routes.servers / sizeof *state->routes.servers];
    const Routes *routes = &state->routes;
    const RouteServer *primary = local_router_primary(routes);
    const struct router_forms forms = router_files_forms(state);
    faults = 0;
    if (visit_servers(routes, visits, error) == FAILED)
        return FAILED;
    auto_free char *authorities = read_authorities(&forms, routes->roots, runs);
    check_host_name(&forms);
    for (const struct visit *visit = visits; visit < visits + routes->servers_count; visit++) {
        struct error silence;
        if (visit_check_answer(visit, &silence) == OK)
            check_certificate(visit, &forms, authorities);
        else if (visit->server != primary)
            warn(silence.text, silence.hint);
    }
    status result = primary != NULL ? visit_check_answer(&visits[primary - routes->servers], error) : OK;
    if (primary == NULL)
        warn("the cluster has no primary at the moment, so no login was tried", "Run \"ttorch why\" on a member.");
    else if (result == OK)
        try_login(&visits[primary - routes->servers], &forms, runs);
    for (unsigned i = 0; i < routes->servers_count; i++)
        free(visits[i].chain);
    return result;
}
