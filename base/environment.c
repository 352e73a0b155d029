#include "base/environment.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/str.h"

extern char **environ;

/* Those of other programs have the program's name before a "_": PGBACKREST_STANZA, PG_BIN. */
static bool is_of_libpq(const char *name) {
    return strncmp(name, "PG", 2) == 0 && (strchr(name, '_') == NULL || strcmp(name, "PGCONNECT_TIMEOUT") == 0);
}

/* These say nothing about which server is meant. */
static struct kept_variable {
    const char *name;
    bool is_of_login; /* it proves who the caller is; the others set up a session */
    char *value;      /* NULL = not set */
} kept[] = {
    {"PGPASSFILE", true},   {"PGPASSWORD", true},        {"PGSSLROOTCERT", true},     {"PGSSLCERT", true},
    {"PGSSLKEY", true},     {"LANGUAGE", true},          {"PGOPTIONS", false},        {"PGAPPNAME", false},
    {"PGTZ", false},        {"PGDATESTYLE", false},      {"PGCLIENTENCODING", false}, {"PGCONNECT_TIMEOUT", false},
    {"PGUSER", false},      {"PGDATABASE", false},       {"PGSSLMODE", false},        {"PGSSLCRL", false},
    {"PGSSLCRLDIR", false}, {"PGCHANNELBINDING", false}, {"PGREQUIREAUTH", false},    {"PGGSSENCMODE", false}};
#define KEPT_COUNT (sizeof kept / sizeof *kept)

static void give_back(bool is_of_login) {
    for (unsigned i = 0; i < KEPT_COUNT; i++)
        if (kept[i].value != NULL && kept[i].is_of_login == is_of_login)
            setenv(kept[i].name, kept[i].value, 1);
}

void environment_give_login_back(void) { give_back(true); }

void environment_give_session_back(void) { give_back(false); }

const char *environment_find_kept(const char *name, const char *fallback) {
    for (unsigned i = 0; i < KEPT_COUNT; i++)
        if (strcmp(kept[i].name, name) == 0 && kept[i].value != NULL && kept[i].value[0] != '\0')
            return kept[i].value;
    return fallback;
}

void environment_clean(void) {
    char name[64];
    for (unsigned i = 0; i < KEPT_COUNT; i++) {
        const char *value = getenv(kept[i].name);
        kept[i].value = value != NULL ? strdup(value) : NULL;
    }
    unsetenv("LANGUAGE"); /* it overrules LC_ALL=C.UTF-8, and ttorch reads the English answers of other programs */
    for (char **at = environ; at != NULL && *at != NULL;) {
        snprintf(name, sizeof name, "%.*s", (int)strcspn(*at, "="), *at);
        if (is_of_libpq(name))
            unsetenv(name); /* moves those behind it up */
        else
            at++;
    }
}

char *environment_trim(char *value) {
    value += strspn(value, ENVIRONMENT_BLANKS);
    size_t length = strlen(value);
    while (length > 0 && strchr(ENVIRONMENT_BLANKS, value[length - 1]) != NULL)
        length--;
    bool is_quoted = length >= 2 && (value[0] == '"' || value[0] == '\'') && value[length - 1] == value[0];
    value[length - is_quoted] = '\0';
    return value + is_quoted;
}

bool environment_is_service_link(const char *name, const char *value) {
    const char *port = strstr(name, "PORT_");
    return str_starts_with(value, "tcp://") || str_starts_with(value, "udp://") ||
           strstr(name, "SERVICE_HOST") != NULL || strstr(name, "SERVICE_PORT") != NULL ||
           (port != NULL && isdigit((unsigned char)port[strlen("PORT_")]));
}
