#include "pgctl/watch/refusals.h"

#include <stdio.h>
#include <string.h>

#include "base/str.h"
#include "model/sql_remedy.h"

/* PostgreSQL puts the name of the role or database in quotes; `after` follows it. */
static const struct {
    const char *says, *before, *after;
} refusals[] = {
    {"password authentication failed for user", "", NULL},
    {"authentication failed for user", "ttorch config edit", NULL},
    {"no pg_hba.conf entry for host", "ttorch config edit", NULL},
    {"pg_hba.conf rejects connection for host", "ttorch config edit", NULL},
    {"too many clients already", "ttorch config edit", NULL},
    {"remaining connection slots are reserved", "ttorch config edit", NULL},
    {"too many connections for role", "ALTER ROLE ", " CONNECTION LIMIT -1"},
    {"too many connections for database", "ALTER DATABASE ", " CONNECTION LIMIT -1"},
    {"is not permitted to log in", "ALTER ROLE ", " LOGIN"},
    {"is not currently accepting connections", "ALTER DATABASE ", " ALLOW_CONNECTIONS true"},
    {"permission denied for database", "", NULL},
};

/* Finds the first name, and returns its length with the quotes. */
static int quoted_name(const char *message, const char **ret_name) {
    const char *name = strchr(message, '"'), *end = name != NULL ? strchr(name + 1, '"') : NULL;
    *ret_name = name;
    return end != NULL ? (int)(end - name) + 1 : 0;
}

/* The message has one name. PostgreSQL does not escape the quotes inside it. */
static struct remedy_text advise_altering(const char *message, const char *before, const char *after) {
    const char *first = strchr(message, '"'), *last = strrchr(message, '"');
    if (first == NULL || first == last)
        return (struct remedy_text){""};
    const char *name = STR_FORMAT("%.*s", (int)(last - first - 1), first + 1);
    return sql_remedy(NULL, strcmp(name, "postgres") == 0 ? "template1" : NULL,
                      STR_FORMAT("%s%s%s", before, sql_remedy_name(name).text, after));
}

bool refusal_read(const char *message, char *ret_remedy, size_t size) {
    if (strstr(message, "does not exist") != NULL &&
        (str_starts_with(message, "role \"") || str_starts_with(message, "database \""))) {
        ret_remedy[0] = '\0'; /* any client can choose that name */
        return true;
    }
    for (unsigned i = 0; i < sizeof refusals / sizeof *refusals; i++) {
        const char *before = refusals[i].before, *after = refusals[i].after;
        if (strstr(message, refusals[i].says) == NULL)
            continue;
        snprintf(ret_remedy, size, "%s", after != NULL ? advise_altering(message, before, after).text : before);
        return true;
    }
    return false;
}

/* Moves the entry of that role to the front. A new one replaces the oldest. */
static struct retry *find_retry(struct retries *retries, const char *name, int length) {
    struct retry found = {.count = 0};
    unsigned at = 0;
    snprintf(found.role, sizeof found.role, "%.*s", length, name);
    while (at + 1 < RETRY_ROLES && strcmp(retries->list[at].role, found.role) != 0)
        at++;
    if (strcmp(retries->list[at].role, found.role) == 0)
        found = retries->list[at];
    memmove(&retries->list[1], &retries->list[0], at * sizeof found);
    retries->list[0] = found;
    return &retries->list[0];
}

bool refusal_count_authentication(struct retries *retries, const char *message, unsigned *logins, char *ret_reason,
                                  size_t size) {
    const char *user = strstr(message, " user \""), *role, *host;
    int length = user != NULL ? quoted_name(user, &role) : 0;
    if (length == 0)
        return false;
    struct retry *retry = find_retry(retries, role, length);
    if (strstr(message, "authentication failed for user") != NULL) {
        snprintf(retry->reason, sizeof retry->reason, "%.119s", message);
        retry->count++;
        (*logins)++;
        snprintf(ret_reason, size, "%s", retry->reason);
        return true;
    }
    /* The message ends with "SSL encryption" or "no encryption", in the server's language. */
    if (retry->count == 0 || strstr(message, "pg_hba.conf") == NULL || strstr(strrchr(message, '"'), "SSL") != NULL)
        return false;
    retry->count--;
    length = quoted_name(message, &host);
    ret_reason[0] = '\0';
    str_append(ret_reason, size, "%s from host %.*s", retry->reason, length, host);
    return true;
}
