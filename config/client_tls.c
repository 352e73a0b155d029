#include "config/client_tls.h"

#include "base/nearest.h"
#include "base/platform/layout.h"
#include "base/str.h"

const char *client_option_next(char **rest, const char **ret_value) {
    for (char *option; (option = strsep(rest, " ")) != NULL;) {
        char *value = strchr(option, '=');
        if (value == NULL)
            continue;
        *value = '\0';
        *ret_value = value + 1;
        return option;
    }
    return NULL;
}

bool client_option_is_for_tls(const char *key) {
    return str_starts_with(key, "ssl") || STR_IS_ONE_OF(key, "channel_binding", "gssencmode", "require_auth");
}

struct client_tls client_tls_read(const char *options) {
    struct client_tls tls = {.options = ""};
    char copy[CLIENT_TLS_MAX], *rest = copy;
    bool is_system = false;
    STR_SET(copy, "%s", options);
    for (const char *key, *value; (key = client_option_next(&rest, &value)) != NULL;) {
        if (client_option_is_for_tls(key))
            STR_ADD(tls.options, "%s%s=%s", tls.options[0] != '\0' ? " " : "", key, value);
        if (strcmp(key, "sslmode") == 0)
            STR_SET(tls.mode, "%s", value);
        if (strcmp(key, "sslrootcert") == 0) {
            is_system = strcmp(value, "system") == 0;
            STR_SET(tls.ca_file, "%s", is_system ? layout_find_ca_file() : value);
        }
    }
    /* libpq verifies fully by default with the system's CAs, and checks the CA with "require" if it has one. */
    if (is_system && tls.mode[0] == '\0')
        STR_SET(tls.mode, "verify-full");
    tls.checks_name = strcmp(tls.mode, "verify-full") == 0;
    tls.is_required = tls.checks_name || STR_IS_ONE_OF(tls.mode, "verify-ca", "require");
    tls.checks_ca = tls.is_required && (strcmp(tls.mode, "require") != 0 || tls.ca_file[0] != '\0');
    return tls;
}

bool client_options_put(char options[static CLIENT_TLS_MAX], const char *key, const char *value) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./";
    char *rest = STR_FORMAT("%s", options), changed[STR_FORMAT_SIZE] = "";
    for (const char *other, *its_value; (other = client_option_next(&rest, &its_value)) != NULL;)
        if (strcmp(other, key) != 0)
            STR_ADD(changed, "%s=%s ", other, its_value);
    STR_ADD(changed, "%s=%s", key, value);
    if (strlen(changed) >= CLIENT_TLS_MAX || value[strspn(value, plain)] != '\0')
        return false;
    strcpy(options, changed);
    return true;
}

bool client_options_move_root(char options[static CLIENT_TLS_MAX], const char *from, const char *to) {
    return strcmp(client_tls_read(options).ca_file, from) != 0 || client_options_put(options, "sslrootcert", to);
}

/* Those of libpq 18: clients can have a newer one than this host. */
static status check_name(const char *name, struct error *error) {
    static const char *const names[] = {"host",
                                        "hostaddr",
                                        "port",
                                        "dbname",
                                        "user",
                                        "passfile",
                                        "service",
                                        "options",
                                        "application_name",
                                        "fallback_application_name",
                                        "client_encoding",
                                        "replication",
                                        "connect_timeout",
                                        "keepalives",
                                        "keepalives_idle",
                                        "keepalives_interval",
                                        "keepalives_count",
                                        "tcp_user_timeout",
                                        "target_session_attrs",
                                        "load_balance_hosts",
                                        "sslmode",
                                        "sslnegotiation",
                                        "sslcompression",
                                        "sslcert",
                                        "sslkey",
                                        "sslcertmode",
                                        "sslrootcert",
                                        "sslcrl",
                                        "sslcrldir",
                                        "sslsni",
                                        "sslkeylogfile",
                                        "ssl_min_protocol_version",
                                        "ssl_max_protocol_version",
                                        "requiressl",
                                        "requirepeer",
                                        "require_auth",
                                        "channel_binding",
                                        "gssencmode",
                                        "krbsrvname",
                                        "gsslib",
                                        "gssdelegation",
                                        "min_protocol_version",
                                        "max_protocol_version",
                                        "scram_client_key",
                                        "scram_server_key",
                                        "oauth_issuer",
                                        "oauth_client_id",
                                        "oauth_client_secret",
                                        "oauth_scope",
                                        NULL};
    if (str_is_among(name, names))
        return OK;
    const char *meant = nearest_name(name, names);
    return meant != NULL ? error_set(error, "libpq has no parameter %.40s; did you mean %s?", name, meant)
                         : error_set(error, "libpq has no parameter %.40s; remove it", name);
}

static status check_value(const char *name, const char *value, struct error *error) {
    static const char *const choices[][2] = {
        {"sslmode", "disable, allow, prefer, require, verify-ca, verify-full"},
        {"channel_binding", "disable, prefer, require"},
        {"gssencmode", "disable, prefer, require"},
        {"sslcertmode", "disable, allow, require"},
        {"sslnegotiation", "postgres, direct"},
        {"load_balance_hosts", "disable, random"},
        {"target_session_attrs", "any, read-write, read-only, primary, standby, prefer-standby"}};
    for (unsigned i = 0; i < sizeof choices / sizeof *choices; i++)
        if (strcmp(name, choices[i][0]) == 0 &&
            strstr(STR_FORMAT(" %s,", choices[i][1]), STR_FORMAT(" %s,", value)) == NULL)
            return error_set(error, "invalid %s \"%.40s\"; use one of %s", name, value, choices[i][1]);
    bool is_number = str_starts_with(name, "keepalives") || STR_IS_ONE_OF(name, "connect_timeout", "tcp_user_timeout");
    if (is_number && value[strspn(value, "-0123456789")] != '\0')
        return error_set(error, "invalid %s \"%.40s\"; use a whole number without a unit", name, value);
    return OK;
}

status client_options_check(const char *options, struct error *error) {
    char copy[CLIENT_TLS_MAX], *rest = copy;
    STR_SET(copy, "%s", options);
    for (const char *key, *value; (key = client_option_next(&rest, &value)) != NULL;) {
        if (check_name(key, error) == FAILED || check_value(key, value, error) == FAILED)
            return FAILED;
        if (strcmp(key, "sslrootcert") == 0 && strcmp(value, "system") == 0 && !client_tls_read(options).checks_name)
            return error_set(error, "sslrootcert=system requires sslmode=verify-full");
    }
    return OK;
}
