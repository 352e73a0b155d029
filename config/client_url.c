#include "config/client_url.h"

#include <ctype.h>

#include "base/str.h"
#include "config/client_tls.h"

void url_print_pairs(FILE *out, const char *pairs, parameter_printer *print) {
    char options[CLIENT_TLS_MAX], *rest = options;
    STR_SET(options, "%s", pairs);
    for (const char *key, *value; (key = client_option_next(&rest, &value)) != NULL;)
        print(out, key, value);
}

/* `plain` has the characters that mean nothing in that part of a URL, beside letters and digits. */
static void print_encoded(FILE *out, const char *text, const char *plain) {
    for (; *text != '\0'; text++)
        fprintf(out, isalnum((unsigned char)*text) || strchr(plain, *text) != NULL ? "%c" : "%%%02X",
                (unsigned char)*text);
}

#define OF_NAMES  "-_.~"
#define OF_PATHS  "-_.~:@" /* SQLAlchemy 1.4 and 2.0 take the name of a database as it stands there */
#define OF_VALUES "-_.~:,/"

void url_print_user(FILE *out, const char *user) {
    print_encoded(out, user, OF_NAMES);
    fputs(user[0] != '\0' ? "@" : "", out);
}

void url_print_database(FILE *out, const char *database) {
    fputc('/', out);
    print_encoded(out, database, OF_PATHS);
}

void url_print_parameter(FILE *out, const char *key, const char *value) {
    fprintf(out, "&%s=", key);
    print_encoded(out, value, OF_VALUES);
}

/* pgjdbc ignores parameters that it does not know. */
void url_print_jdbc_parameter(FILE *out, const char *key, const char *value) {
    static const struct {
        const char *libpq, *jdbc;
    } names[] = {{"connect_timeout", "connectTimeout"},
                 {"application_name", "ApplicationName"},
                 {"channel_binding", "channelBinding"},
                 {"gssencmode", "gssEncMode"}};
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(key, names[i].libpq) == 0)
            key = names[i].jdbc;
    if (strcmp(key, "sslrootcert") == 0 && strcmp(value, "system") == 0) /* pgjdbc would look for such a file */
        fputs("&sslmode=verify-full&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory", out);
    else
        url_print_parameter(out, key, value);
}

void url_print_plain_options(FILE *out, const char *options) {
    struct client_tls tls = client_tls_read(options);
    char *rest = tls.options, separator = '?';
    if (tls.mode[0] != '\0') {
        fprintf(out, "?sslmode=%s", tls.mode);
        separator = '&';
    }
    for (const char *key, *value; (key = client_option_next(&rest, &value)) != NULL;)
        if (STR_IS_ONE_OF(key, "sslrootcert", "sslcert", "sslkey", "sslcrl")) {
            fprintf(out, "%c%s=%s", separator, key, strcmp(key, "sslrootcert") == 0 ? tls.ca_file : value);
            separator = '&';
        }
}

void service_print_parameter(FILE *out, const char *key, const char *value) { fprintf(out, "%s=%s\n", key, value); }

const char *variable_numbered(const char *name, unsigned number, char *buffer, size_t size) {
    const char *sign = strchr(name, '#');
    int before = sign != NULL ? (int)(sign - name) : (int)strlen(name);
    return str_print(buffer, size, "%.*s%u%s", before, name, number, sign != NULL ? sign + 1 : "");
}

void pgbouncer_name(const char *database, char *ret_name, size_t size) {
    str_print(ret_name, size, "%s", database);
    for (char *c = ret_name; *c != '\0'; c++)
        if (!isalnum((unsigned char)*c) && strchr("_.-", *c) == NULL)
            *c = '_';
}

void pgbouncer_end_line(FILE *out, unsigned port, const char *database) {
    fprintf(out, " port=%u dbname='", port);
    for (; *database != '\0'; database++)
        fprintf(out, *database == '\'' ? "\'%c" : "%c", *database);
    fputs("'\n", out);
}
