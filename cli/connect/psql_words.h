/* Separates psql's options from ttorch's own in the command line of `ttorch psql`. */
#pragma once
#include <stdbool.h>

struct psql_words {
    const char **options; /* for psql, in their order and ended by NULL; the caller owns the list */
    unsigned count;
    const char *role; /* that they name; NULL = none */
    bool names_database, names_server;
};

/* Moves psql's options with their values out of `words`, which ends with NULL. Behind "--", every option is psql's. */
struct psql_words psql_words_take(char **words);
