/* Parameters that one major version of PostgreSQL rejects, because it does not know the name or the value. One of them
 * would keep that version from starting. So ttorch leaves them out for it, and keeps them for the way back. */
#pragma once
#include <stdio.h>

#include "config/config.h"
#include "postgres/files/names.h"

#define REJECTED_MAX 32
/* Turns a line of a settings file into a comment. The next change of version removes it again. */
#define REJECTED_MARK "#ttorch: left out for this version# "
/* ALTER SYSTEM removes comments, so the rejected lines of postgresql.auto.conf wait in this file beside it. */
#define REJECTED_AUTO PG_AUTO_CONF ".left-out"

struct rejected {
    unsigned count;
    struct rejected_parameter {
        char name[64];
        char what[160];    /* PostgreSQL's words */
        char outside[200]; /* an included file outside of the data directory has it, which ttorch cannot edit; or "" */
    } list[REJECTED_MAX];
};

enum settings_source {
    SOURCE_FILES = 1,    /* postgresql.conf of the live data directory, with the files that it includes */
    SOURCE_DOCUMENT = 2, /* `ttorch config`, for both roles */
    SOURCE_HOST = 4,     /* this host's settings file, for both roles */
    SOURCE_ALTERED = 8,  /* postgresql.auto.conf of the live data directory */
    SOURCE_ALL = 15
};

/* Returns the users' parameters of these sources as one settings file, to be freed. It includes no other file, and also
 * has the lines that were left out for the live version. */
char *rejected_collect(const struct config *config, unsigned sources);
/* Asks the `postgres` in `programs` about such a text, which takes some 10 ms. FAILED: it gave no usable answer, as for
 * a syntax error. `ret_rejected` then has the names that were found before. */
status rejected_find(struct rejected *ret_rejected, const char *text, const char *programs,
                     struct error *error) must_check;
bool rejected_has(const struct rejected *rejected, const char *name);

/* Prints the text of a settings file with REJECTED_MARK before exactly those lines that set a rejected parameter. */
void rejected_print(FILE *out, const char *text, const struct rejected *rejected);
