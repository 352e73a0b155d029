#include "config/router/files.h"

#include "base/file.h"
#include "base/names.h"
#include "base/str.h"
#include "config/client_url.h"
#include "net/certificate.h"
#include "net/pem.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

/* A shell reads the file of variables, so the router does not rely on the members' checks of these texts. */
static const char *choose_harmless(const char *text, const char *allowed, const char *otherwise) {
    return text[0] != '\0' && text[strspn(text, allowed)] == '\0' ? text : otherwise;
}

/* Prefers the loopback interface. Otherwise clients use the first address. */
const char *router_files_address(const struct router_listen *listen) {
    const char *chosen = listen->count > 0 ? listen->addresses[0] : "127.0.0.1";
    for (unsigned i = 0; i < listen->count; i++) {
        if (STR_IS_ONE_OF(listen->addresses[i], "127.0.0.1", "0.0.0.0"))
            return "127.0.0.1";
        if (STR_IS_ONE_OF(listen->addresses[i], "::1", "::"))
            chosen = "::1";
    }
    return chosen;
}

struct router_forms router_files_forms(const struct router_state *state) {
    const Routes *routes = &state->routes;
    return (struct router_forms){.address = router_files_address(&state->listen),
                                 .port = state->port,
                                 .read_port = state->read_port,
                                 .read_primary = routes->read_primary,
                                 .router_host = host_is_name(routes->router_host) ? routes->router_host : "",
                                 .database = strchr(routes->database, '\n') == NULL ? routes->database : "",
                                 .user = strchr(routes->user, '\n') == NULL ? routes->user : "",
                                 .options = choose_harmless(routes->options, LETTERS "-_./:,= ", ""),
                                 .env_primary = choose_harmless(routes->env_primary, LETTERS "_", ENV_PRIMARY),
                                 .env_replica = choose_harmless(routes->env_replica, LETTERS "_#", ENV_REPLICA),
                                 .env_pool = choose_harmless(routes->env_pool, LETTERS "_", ENV_POOL)};
}

bool router_can_keep(const char *options) {
    return strstr(options, "sslcert=") == NULL && strstr(options, "sslcrl") == NULL &&
           strstr(options, "require_auth=") == NULL && strstr(options, "gssencmode=require") == NULL;
}

struct router_forms router_files_client_forms(const struct router_state *state, char options[static CLIENT_TLS_MAX]) {
    struct router_forms forms = router_files_forms(state);
    bool is_loopback = str_starts_with(forms.address, "127.") || strcmp(forms.address, "::1") == 0;
    if (state->moves[0] == '\0' || !is_loopback || !router_can_keep(state->routes.options))
        return forms;
    char *rest = STR_FORMAT("%s", forms.options);
    strcpy(options, "sslmode=disable");
    for (const char *key, *value; (key = client_option_next(&rest, &value)) != NULL;)
        if (!client_option_is_for_tls(key))
            str_append(options, CLIENT_TLS_MAX, " %s=%s", key, value);
    forms.options = options;
    forms.router_host = "";
    return forms;
}

static bool has_text(const char *path, const char *text) {
    auto_free char *present = file_read(path);
    return present != NULL && strcmp(present, text) == 0;
}

static status write_form(const char *path, void (*print)(FILE *out, const struct router_forms *forms),
                         const struct router_state *state, struct error *error) {
    const struct router_forms forms = router_files_client_forms(state, (char[CLIENT_TLS_MAX]){0});
    auto_free char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fprintf(out, "# Written by ttorch-router: cluster %s. Changes here are lost.\n",
            choose_harmless(state->routes.cluster_name, LETTERS "-", "?"));
    print(out, &forms);
    require(fclose(out) == 0);
    return has_text(path, text) ? OK : file_write(path, 0644, text, error);
}

static status write_roots(const char *path, const char *roots, struct error *error) {
    char pem[CERTIFICATE_PEM_MAX];
    pem_of_lines(roots, pem, sizeof pem);
    return roots[0] == '\0' || has_text(path, pem) ? OK : file_write(path, 0644, pem, error);
}

status router_files_write(const char *directory, const struct router_state *state, struct error *error) {
    if (!state->has_routes)
        return OK;
    if (write_roots(STR_FORMAT("%s/" ROUTER_ROOT_FILE, directory), state->routes.roots, error) == FAILED ||
        write_form(STR_FORMAT("%s/" ROUTER_ENV_FILE, directory), router_print_variables, state, error) == FAILED)
        return FAILED;
    return write_form(STR_FORMAT("%s/" ROUTER_SERVICE_FILE, directory), router_print_services, state, error);
}
