#include "base/process/inherit.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/str.h"

static const struct {
    const char *locale;
    const char *dropped[4]; /* prefixes, up to a NULL */
} rules[] = {
    [INHERIT_IN_ENGLISH] = {"LC_ALL=C.UTF-8", {"LC_ALL=", "LANGUAGE=", "PGBACKREST_"}},
    [INHERIT_IN_LOCALE_C] = {"LC_ALL=C", {"LC_ALL="}},
    [INHERIT_WITHOUT_PG] = {"LC_ALL=C", {"LC_ALL=", "PG"}},
    [INHERIT_ALL] = {NULL, {NULL}},
};

static bool is_dropped(const char *variable, enum inherit rule, const char *added) {
    for (const char *const *prefix = rules[rule].dropped; *prefix != NULL; prefix++)
        if (str_starts_with(variable, *prefix))
            return true;
    return added != NULL && strncmp(variable, added, strcspn(added, "=") + 1) == 0;
}

const char **inherit_environment(enum inherit rule, const char *added) {
    size_t count = 0, used = 0;
    while (environ[count] != NULL)
        count++;
    const char **list = calloc(count + 3, sizeof *list);
    if (list == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++)
        if (!is_dropped(environ[i], rule, added))
            list[used++] = environ[i];
    if (rules[rule].locale != NULL)
        list[used++] = rules[rule].locale;
    list[used] = added;
    return list;
}
