/* The access rules of all scopes are one list, in which the first line that matches decides. A line that is added comes
 * last, and so do all lines of a scope that is written again. */
#pragma once
#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

/* `config` is what the daemon answers to GET /v1/config. */
bool config_order_has_other_scopes(const json_t *config, const char *scope);
/* Returns the lines of a change. If it writes the list of a scope again, they keep the order between the scopes.
 * It warns of each line that rejects, and comes behind a line of another scope that admits. To be
 * freed; NULL when memory ran out. */
char *config_order_keep(const json_t *config, const char *text, FILE *warnings);
