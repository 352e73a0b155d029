#include "tasks/move_in/address.h"

#include <stdlib.h>

#include "base/names.h"
#include "base/str.h"
#include "net/sql.h"
#include "postgres/log/log_cause.h"

#define NO_FILE "/dev/null/none" /* else libpq would use what the home directory has, which differs between users */
#define EXAMPLE "Write it like this: \"host=db1,db2 port=5432 user=mover sslmode=require\"."

static const char *find_value(const PQconninfoOption *options, const char *keyword, const char *otherwise) {
    for (; options->keyword != NULL; options++)
        if (strcmp(options->keyword, keyword) == 0 && options->val != NULL && *options->val != '\0')
            return options->val;
    return otherwise;
}

static bool is_port(const char *text) {
    size_t digits = strspn(text, "0123456789");
    return digits > 0 && digits <= 5 && text[digits] == '\0' && atoi(text) > 0 && atoi(text) <= 65535;
}

static status read_hosts(struct source_address *address, const PQconninfoOption *options, struct error *error) {
    char *names = STR_FORMAT("%s", find_value(options, "host", ""));
    char *ports = STR_FORMAT("%s", find_value(options, "port", ""));
    bool has_one_port = strchr(ports, ',') == NULL;
    for (const char *name; (name = strsep(&names, ",")) != NULL;) {
        const char *port = has_one_port ? ports : strsep(&ports, ",");
        if (*name == '\0' || *name == '/' || *name == '@' || strlen(name) > HOST_MAX_LENGTH)
            return error_set_hint(error, EXAMPLE, "the source needs a host name or address that all members can reach");
        if (port == NULL || (*port != '\0' && !is_port(port)))
            return error_set_hint(error, EXAMPLE, "the source needs one valid port, or one for each host");
        if (address->count == SOURCE_HOSTS_MAX)
            return error_set(error, "the source can have at most %d hosts", SOURCE_HOSTS_MAX);
        struct source_host *host = &address->hosts[address->count++];
        STR_SET(host->name, "%s", name);
        STR_SET(host->port, "%.5s", *port != '\0' ? port : "5432");
        host_place(host->text, sizeof host->text, name, (unsigned)atoi(host->port));
        STR_ADD(address->source.hosts, "%s%s", address->count > 1 ? ", " : "", host->text);
    }
    return has_one_port || ports == NULL ? OK : error_set_hint(error, EXAMPLE, "the source has more ports than hosts");
}

static status add_option(struct source_address *address, const PQconninfoOption *option, unsigned *files,
                         struct error *error) {
    const char *keyword = option->keyword, *value = option->val;
    bool is_file = STR_IS_ONE_OF(keyword, "sslrootcert", "sslcert", "sslkey", "sslcrl");
    if (strcmp(keyword, "target_session_attrs") == 0 && !STR_IS_ONE_OF(value, "any", "read-write", "primary"))
        return error_set_hint(error, "Leave target_session_attrs out.", "ttorch follows only the source's primary");
    if (STR_IS_ONE_OF(keyword, "password", "target_session_attrs", "dbname"))
        return OK;
    if (!is_file && !STR_IS_ONE_OF(keyword, "host", "port", "user", "sslmode", "channel_binding", "gssencmode"))
        return error_set_hint(error,
                              "Use only host, port, user, password, dbname, sslmode, sslrootcert, sslcert, sslkey, "
                              "sslcrl, channel_binding and gssencmode.",
                              "ttorch cannot use \"%s\" for the source", keyword);
    if (strpbrk(value, "'\\\r\n") != NULL)
        return error_set(error, "%s of the source must have no quote, backslash or line break", keyword);
    if (is_file && *value != '/' && strcmp(value, "system") != 0)
        return error_set(error, "%s of the source must be an absolute path, which every member has", keyword);
    if (is_file && *value == '/')
        str_print(address->files[(*files)++], sizeof *address->files, "%s", value);
    STR_ADD(address->source.conninfo, "%s='%s' ", keyword, value);
    return OK;
}

/* "primary" also finds a server that an operator has made read-only before the move. */
static status read_options(struct source_address *address, const PQconninfoOption *options, struct error *error) {
    Source *source = &address->source;
    const char *password = find_value(options, "password", ""), *database = find_value(options, "dbname", "postgres");
    unsigned files = 0;
    if (read_hosts(address, options, error) == FAILED)
        return FAILED;
    if (find_value(options, "user", NULL) == NULL)
        return error_set_hint(error, EXAMPLE, "the source needs a user");
    if (str_starts_with(find_value(options, "sslmode", ""), "verify") && !find_value(options, "sslrootcert", NULL))
        return error_set_hint(error, "Add sslrootcert=PATH.", "this sslmode needs the certificate of the source's CA");
    for (const PQconninfoOption *option = options; option->keyword != NULL; option++)
        if (option->val != NULL && *option->val != '\0' && add_option(address, option, &files, error) == FAILED)
            return FAILED;
    if (find_value(options, "sslrootcert", NULL) == NULL)
        STR_ADD(source->conninfo, "sslrootcert='" NO_FILE "' ");
    if (find_value(options, "sslcert", NULL) == NULL)
        STR_ADD(source->conninfo, "sslcert='" NO_FILE "' ");
    STR_ADD(source->conninfo, "dbname='%s' target_session_attrs=primary", database);
    if (strlen(source->conninfo) == sizeof source->conninfo - 1 || strpbrk(database, "'\\\r\n") != NULL)
        return error_set(error, "the connection string of the source is too long, or its dbname has a quote");
    if (strlen(password) >= sizeof source->password || strpbrk(password, "\r\n") != NULL)
        return error_set(error, "the password of the source must be one line of at most 255 bytes");
    STR_SET(source->password, "%s", password);
    STR_SET(address->user, "%s", find_value(options, "user", ""));
    STR_SET(address->database, "%s", database);
    return OK;
}

status address_read(struct source_address *ret_address, const char *conninfo, struct error *error) {
    PQconninfoOption *options = PQconninfoParse(conninfo, NULL);
    *ret_address = (struct source_address){0};
    if (options == NULL)
        return error_set_hint(error, EXAMPLE, "the source is not a valid connection string");
    status result = read_options(ret_address, options, error);
    PQconninfoFree(options);
    return result;
}

PGconn *address_connect(const struct source_address *address, const struct source_host *host, const char *database,
                        bool for_replication) {
    const char *const keywords[][2] = {{"target_session_attrs", host != NULL ? "any" : NULL},
                                       {"connect_timeout", "5"},
                                       {"tcp_user_timeout", "5000"},
                                       {"application_name", "ttorch"},
                                       {"replication", for_replication ? "true" : NULL},
                                       {"passfile", address->passfile},
                                       {"password", address->source.password},
                                       {NULL}};
    return sql_connect(&(struct sql_login){.role = SQL_ANY_ROLE,
                                           .conninfo = address->source.conninfo,
                                           .host = host != NULL ? host->name : NULL,
                                           .port = host != NULL ? host->port : NULL,
                                           .database = database,
                                           .keywords = keywords});
}

const char *address_error(const PGconn *connection, char *buffer, size_t size) {
    const char *text = log_skip_introduction(PQerrorMessage(connection));
    str_print(buffer, size, "%.*s", (int)strcspn(text, "\n"), text);
    text_clean(buffer);
    return buffer;
}
