/* The router's settings file: lines of NAME=VALUE, which systemd and a shell read in the same way. */
#pragma once
#include "config/router/settings.h"

#define VARIABLES_HINT "Give it and its directory to root. To let a group write there too, run: chmod 1775 DIRECTORY"

#define VARIABLES_LINES_MAX 200

struct variables {
    char *lines[VARIABLES_LINES_MAX + 1]; /* also comments; ends with NULL */
    bool is_roots; /* the user postgres cannot have written them, so root can act on the paths in them */
};

/* Accepts a byte order mark, Windows line ends, "export", and blanks around names, and removes them. The error shows no
 * value. The caller calls variables_free, also after an error. */
status variables_parse(struct variables *variables, const char *text, struct error *error) must_check;
/* The same for a file. One that does not exist has no lines. */
status variables_load(struct variables *variables, const char *path, struct error *error) must_check;
/* Copies the value of TTORCH_ROUTER_`name` without its quotes. Returns false if it is missing or empty. */
bool variables_get(const struct variables *variables, const char *name, char *ret_value, size_t size);
/* Replaces all lines of TTORCH_ROUTER_`name`, or adds one. NULL removes them. */
status variables_set(struct variables *variables, const char *name, const char *value, struct error *error) must_check;
/* Only the owner can read the file, because it has the token. */
status variables_save(const struct variables *variables, const char *path, struct error *error) must_check;
void variables_free(struct variables *variables);
