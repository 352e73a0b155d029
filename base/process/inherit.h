/* Decides which environment variables a program inherits. */
#pragma once

enum inherit {
    INHERIT_IN_ENGLISH,  /* LC_ALL=C.UTF-8; without pgBackRest's variables, which would overrule its settings file */
    INHERIT_IN_LOCALE_C, /* LC_ALL=C */
    INHERIT_WITHOUT_PG,  /* LC_ALL=C; without PG* variables, which would lead a client to another server */
    INHERIT_ALL,
};

/* Returns a list for execve, or NULL without memory. Free the list; its strings are borrowed. `added` is "NAME=value",
 * and replaces a variable of that name. It may be NULL. */
const char **inherit_environment(enum inherit rule, const char *added);
