#include "config/router/settings.h"

#include <ctype.h>
#include <stddef.h>

#include "base/amount.h"
#include "base/environment.h"
#include "base/names.h"
#include "base/nearest.h"
#include "base/secret.h"
#include "base/str.h"

#define PREFIX    "TTORCH_ROUTER_"
#define VALUE_MAX sizeof(((struct router_settings *)NULL)->members)

enum kind { KIND_TEXT, KIND_FLAG, KIND_KEEPING, KIND_NUMBER, KIND_DURATION, KIND_ADDRESSES };

struct row {
    const char *name; /* after PREFIX */
    enum kind kind;
    size_t offset, size;
    const char *preset; /* NULL = there is no default */
    const char *help;
    unsigned maximum; /* of a number, or of a duration in seconds */
};

#define FIELD(name) offsetof(struct router_settings, name), sizeof(((struct router_settings *)NULL)->name)

static const struct row rows[] = {
    {"MEMBERS", KIND_TEXT, FIELD(members), NULL, "members to ask first: HOST[:PORT], separated by commas"},
    {"TOKEN", KIND_TEXT, FIELD(token), NULL, "token that \"ttorch router add\" has printed"},
    {"TOKEN_FILE", KIND_TEXT, FIELD(token_file), NULL, "file with that token"},
    {"LISTEN", KIND_ADDRESSES, FIELD(listen), NULL, "IP addresses to listen on, or * (default: 127.0.0.1,::1)"},
    {"PORT", KIND_NUMBER, FIELD(port), "5432", "port for writes", 65535},
    {"READ_PORT", KIND_NUMBER, FIELD(read_port), "5433", "port for reads", 65535},
    {"MAX_CONNECTIONS", KIND_NUMBER, FIELD(max_connections), "20000", "limit for both ports together", 50000},
    {"HOLD", KIND_DURATION, FIELD(hold_ms), "15s", "how long a connection waits for a server", 3600},
    {"READ_SILENCE", KIND_DURATION, FIELD(read_silence_ms), "500ms", "how long a replica's host may be silent", 3600},
    {"SITE", KIND_TEXT, FIELD(site), NULL, "site of this host, whose replicas get the readers first"},
    {"OPTIONAL", KIND_FLAG, FIELD(is_optional), "false", "true: no alert when this router is gone"},
    {"KEEP_SESSIONS", KIND_KEEPING, FIELD(keeping), "off", "on: sessions of this host survive planned stops"},
    {"DIRECTORY", KIND_TEXT, FIELD(directory), NULL, "where to store the routes (default: $STATE_DIRECTORY)"},
};
#define ROWS (sizeof rows / sizeof *rows)

/* systemd passes a comment behind a value on, which a shell drops. After a quote, it drops only the blank. */
static void cut_comment(char *value, enum kind kind) {
    for (char *mark = strchr(value, '#'); mark != NULL; mark = strchr(mark + 1, '#'))
        if (kind != KIND_TEXT || mark[1] == ' ' || (mark > value && isblank((unsigned char)mark[-1]))) {
            *mark = '\0';
            return;
        }
}

static status add_address(struct router_listen *listen, const char *address, struct error *error) {
    if (!host_is_numeric(address))
        return error_set_hint(error, "Write IP addresses without a port, such as 127.0.0.1,::1, or * for all.",
                              "entry %u is not an IP address", listen->count + 1);
    for (unsigned i = 0; i < listen->count; i++)
        if (strcmp(listen->addresses[i], address) == 0)
            return OK;
    if (listen->count == ROUTER_LISTEN_MAX)
        return error_set_hint(error, "Write * to listen on all.", "has more than %d addresses", ROUTER_LISTEN_MAX);
    str_print(listen->addresses[listen->count++], sizeof listen->addresses[0], "%s", address);
    return OK;
}

static status read_addresses(struct router_listen *listen, char *value, struct error *error) {
    static const char separators[] = ",[]" ENVIRONMENT_BLANKS;
    char *rest;
    *listen = (struct router_listen){0};
    if (strcmp(value, "localhost") == 0)
        return OK;
    if (strcmp(value, "*") == 0) {
        *listen = (struct router_listen){.addresses = {"0.0.0.0", "::"}, .count = 2};
        return OK;
    }
    for (char *word = strtok_r(value, separators, &rest); word != NULL; word = strtok_r(NULL, separators, &rest))
        if (add_address(listen, word, error) != OK)
            return FAILED;
    return OK;
}

static status read_value(struct router_settings *settings, const struct row *row, const char *given,
                         struct error *error) {
    char copy[VALUE_MAX];
    void *field = (char *)settings + row->offset;
    uint64_t number;
    if (strlen(given) >= sizeof copy)
        return error_set(error, "is longer than %zu bytes", (row->kind == KIND_TEXT ? row->size : sizeof copy) - 1);
    STR_SET(copy, "%s", given);
    cut_comment(copy, row->kind);
    char *value = environment_trim(copy);
    if (value[0] == '\0')
        return OK;
    switch (row->kind) {
    case KIND_TEXT:
        if (strlen(value) >= row->size)
            return error_set(error, "is longer than %zu bytes", row->size - 1);
        memcpy(field, value, strlen(value) + 1);
        return OK;
    case KIND_FLAG:
        *(bool *)field = strcmp(value, "true") == 0;
        return STR_IS_ONE_OF(value, "true", "false") ? OK : error_set(error, "must be true or false");
    case KIND_KEEPING:
        settings->keeping = STR_IS_ONE_OF(value, "on", "true") ? KEEPING_ON : KEEPING_OFF;
        settings->keeping = strcmp(value, "test") == 0 ? KEEPING_TEST : settings->keeping;
        return STR_IS_ONE_OF(value, "on", "true", "off", "false", "test") ? OK
                                                                          : error_set(error, "must be on, off or test");
    case KIND_NUMBER:
        if (amount_read(&number, value, no_units) != AMOUNT_READ || number < 1 || number > row->maximum)
            return error_set(error, "must be a number from 1 to %u", row->maximum);
        *(unsigned *)field = (unsigned)number;
        return OK;
    case KIND_DURATION:
        if (amount_read(&number, value, duration_units) != AMOUNT_READ || number < 100 ||
            number > row->maximum * UINT64_C(1000))
            return error_set(error, "must be a duration from 100ms to %us, such as %s", row->maximum, row->preset);
        *(uint64_t *)field = number;
        return OK;
    case KIND_ADDRESSES:
        break;
    }
    return read_addresses(field, value, error);
}

static status refuse_name(const char *name, struct error *error) {
    const char *names[ROWS + 1] = {NULL};
    for (size_t i = 0; i < ROWS; i++)
        names[i] = rows[i].name;
    const char *meant = nearest_name(name, names);
    (void)error_set(error, "unknown setting " PREFIX "%s", name);
    if (meant != NULL)
        return error_hint(error, "Did you mean " PREFIX "%s?", meant);
    return error_hint(error, "\"ttorch-router --help\" lists the settings.");
}

/* `variable` is what follows PREFIX. */
static status read_variable(struct router_settings *settings, const char *variable, struct error *error) {
    char name[64];
    size_t length = strcspn(variable, "=");
    const char *value = variable + length + (variable[length] == '=');
    STR_SET(name, "%.*s", (int)length, variable);
    text_clean(name);
    if (environment_is_service_link(name, value))
        return OK;
    for (size_t i = 0; i < ROWS; i++)
        if (strcmp(rows[i].name, name) == 0)
            return read_value(settings, &rows[i], value, error) == OK ? OK : error_prefix(error, PREFIX "%s", name);
    return refuse_name(name, error);
}

static status read_token_file(struct router_settings *settings, struct error *error) {
    if (settings->token[0] != '\0')
        return error_set_hint(error, "Remove one of them.", PREFIX "TOKEN and " PREFIX "TOKEN_FILE are both set");
    if (secret_read(settings->token, sizeof settings->token, settings->token_file, error) != OK)
        return error_prefix(error, PREFIX "TOKEN_FILE");
    const char *token = environment_trim(settings->token);
    memmove(settings->token, token, strlen(token) + 1);
    return OK;
}

static status check_together(struct router_settings *settings, struct error *error) {
    static const char hint[] = "Run \"ttorch router add NAME\" on a member: it prints the variables.";
    if (settings->members[0] == '\0')
        return error_set_hint(error, hint, PREFIX "MEMBERS is not set");
    if (settings->token_file[0] != '\0' && read_token_file(settings, error) != OK)
        return FAILED;
    if (settings->token[0] == '\0')
        return error_set_hint(error, hint, "neither " PREFIX "TOKEN nor " PREFIX "TOKEN_FILE has a token");
    if (settings->site[0] != '\0' && !name_is_valid(settings->site))
        return error_set_hint(error, "\"ttorch status\" on a member shows the sites.",
                              PREFIX "SITE must have " NAME_WORDS);
    if (settings->port == settings->read_port)
        return error_set_hint(error, "Give one of them another port.",
                              PREFIX "PORT and " PREFIX "READ_PORT are both %u", settings->port);
    return OK;
}

status router_settings_read(struct router_settings *ret_settings, char *const *variables, struct error *error) {
    static const char of_systemd[] = "STATE_DIRECTORY=";
    struct router_settings settings = {0};
    for (size_t i = 0; i < ROWS; i++)
        if (rows[i].preset != NULL && read_value(&settings, &rows[i], rows[i].preset, error) != OK)
            return FAILED;
    for (char *const *at = variables; *at != NULL; at++)
        if (str_starts_with(*at, of_systemd)) /* systemd separates several directories by colons */
            STR_SET(settings.directory, "%.*s", (int)strcspn(*at + strlen(of_systemd), ":"), *at + strlen(of_systemd));
    for (char *const *at = variables; *at != NULL; at++)
        if (str_starts_with(*at, PREFIX) && read_variable(&settings, *at + strlen(PREFIX), error) != OK)
            return FAILED;
    if (check_together(&settings, error) != OK)
        return FAILED;
    *ret_settings = settings;
    return OK;
}

void router_settings_describe(char *text, size_t size) {
    for (size_t i = 0; i < ROWS; i++) {
        str_append(text, size, "  " PREFIX "%-16s %s", rows[i].name, rows[i].help);
        if (rows[i].preset != NULL)
            str_append(text, size, " (default: %s)", rows[i].preset);
        str_append(text, size, "\n");
    }
}
