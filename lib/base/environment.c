#include "base/environment.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/str.h"

extern char **environ;

/* Those of other programs have the program's name before a "_": PGBACKREST_STANZA, PG_BIN. */
static bool is_of_libpq(const char *name) {
    return strncmp(name, "PG", 2) == 0 && (strchr(name, '_') == NULL || strcmp(name, "PGCONNECT_TIMEOUT") == 0);
}

enum purpose {
    LOGIN,   /* it proves who the caller is */
    SESSION, /* it sets up a session */
    SERVER,  /* it says which server is meant, and is never given back */
};

static struct kept_variable {
    const char *name;
    enum purpose purpose;
    char *value; /* NULL = not set */
} kept[] = {{"PGPASSFILE", LOGIN},
            {"PGPASSWORD", LOGIN},
            {"PGSSLROOTCERT", LOGIN},
            {"PGSSLCERT", LOGIN},
            {"PGSSLKEY", LOGIN},
            {"LANGUAGE", LOGIN},
            {"PGOPTIONS", SESSION},
            {"PGAPPNAME", SESSION},
            {"PGTZ", SESSION},
            {"PGDATESTYLE", SESSION},
            {"PGCLIENTENCODING", SESSION},
            {"PGCONNECT_TIMEOUT", SESSION},
            {"PGUSER", SESSION},
            {"PGDATABASE", SESSION},
            {"PGSSLMODE", SESSION},
            {"PGSSLCRL", SESSION},
            {"PGSSLCRLDIR", SESSION},
            {"PGCHANNELBINDING", SESSION},
            {"PGREQUIREAUTH", SESSION},
            {"PGGSSENCMODE", SESSION},
            {"PGHOST", SERVER},
            {"PGHOSTADDR", SERVER},
            {"PGPORT", SERVER},
            {"PGSERVICE", SERVER},
            {"PGSERVICEFILE", SERVER},
            {"PGSYSCONFDIR", SERVER}};
#define KEPT_COUNT (sizeof kept / sizeof *kept)

static void give_back(enum purpose purpose) {
    for (unsigned i = 0; i < KEPT_COUNT; i++)
        if (kept[i].value != NULL && kept[i].purpose == purpose)
            setenv(kept[i].name, kept[i].value, 1);
}

void environment_give_login_back(void) { give_back(LOGIN); }

void environment_give_session_back(void) { give_back(SESSION); }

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
        STR_SET(name, "%.*s", (int)strcspn(*at, "="), *at);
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
