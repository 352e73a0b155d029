#include "tests/unit/column_names.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

/* Skips one character, or a whole text in quotes or parentheses. */
static const char *skip(const char *at) {
    unsigned depth = 0;
    do {
        const char *quote = *at == '\'' ? "'" : strncmp(at, "$$", 2) == 0 ? "$$" : NULL;
        const char *end = quote != NULL ? strstr(at + strlen(quote), quote) : NULL;
        depth += *at == '(';
        depth -= *at == ')' && depth > 0;
        at = end != NULL ? end + strlen(quote) : at + 1;
    } while (depth > 0 && *at != '\0');
    return at;
}

static bool begins(const char *at, const char *words) { return strncmp(at, words, strlen(words)) == 0; }

/* Returns the select list of the subquery with that one-letter alias, or NULL. */
static const char *find_subquery(const char *at, char alias) {
    for (; *at != '\0'; at = skip(at))
        if (begins(at, "(SELECT ") && skip(at)[0] == ' ' && skip(at)[1] == alias)
            return at + strlen("(SELECT ");
    return NULL;
}

static const char *find_end_of_item(const char *at) {
    while (*at != '\0' && *at != ',' && *at != ')' && !begins(at, " FROM "))
        at = skip(at);
    return at;
}

static void add_item(struct column_names *names, const char *end) {
    const char *word = end;
    while (isalnum((unsigned char)word[-1]) || word[-1] == '_')
        word--;
    if (names->count < COLUMNS_MAX)
        snprintf(names->list[names->count++], sizeof *names->list, "%.*s", (int)(end - word), word);
}

static void add_list(struct column_names *names, const char *at) {
    do {
        at = find_end_of_item(at);
        add_item(names, at);
    } while (*at++ == ',');
}

/* Returns the columns of a command of the replication protocol or of PgBouncer's console, or NULL. */
static const char *find_fixed_list(const char *sql) {
    static const char *const lists[][2] = {{"IDENTIFY_SYSTEM", " systemid, timeline, xlogpos"},
                                           {"SHOW DATABASES", " name, host, port, paused"},
                                           {"SHOW SERVERS", " database, state, addr, port, ptr, link, id"},
                                           {"SHOW CLIENTS", " ptr, link, id"}};
    for (unsigned i = 0; i < sizeof lists / sizeof *lists; i++)
        if (begins(sql, lists[i][0]))
            return lists[i][1] + 1;
    return NULL;
}

void column_names_find(struct column_names *ret_names, const char *sql) {
    const char *list = find_fixed_list(sql);
    memset(ret_names, 0, sizeof *ret_names);
    for (const char *at = sql; *at != '\0'; at = skip(at))
        if (*at == ';' || (list == NULL && begins(at, "SELECT ")))
            list = *at == ';' ? NULL : at + strlen("SELECT ");
    for (; list != NULL && list[0] != '\0' && begins(list + 1, ".*, "); list += strlen("c.*, "))
        if (find_subquery(list, *list) != NULL)
            add_list(ret_names, find_subquery(list, *list));
    if (list != NULL)
        add_list(ret_names, list);
}
