/* The values of variables as YAML, so that they pass through the same code as a settings file. */
#pragma once
#include "config/variables.h"

/* The value in one line, to be freed. `file` is the settings file to which the variable applies. NULL: it cannot be
 * used, and the error says why without showing a secret. */
char *variable_yaml(const char *file, const struct variable *variable, struct error *error);
/* The text of a settings file with the values of its variables, to be freed. It leaves out variables that cannot be
 * used. NULL: the file cannot be read. */
char *variables_own_text(const char *file, struct error *error);
/* Whether `file` does not exist, and need not: the variables list the members, or this is a container. */
bool variables_stand_alone(const char *file);
/* Whether this host has settings under that name: as a file, or as variables. */
bool variables_or_file_exist(const char *file);
