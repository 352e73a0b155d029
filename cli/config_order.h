/* The access rules of all scopes are one list, in which the first line that matches decides. A line that is added comes
 * last, and so do all lines of a scope that is written again. */
#pragma once
#include <jansson.h>
#include <stdbool.h>

/* `config` is what the daemon answers to GET /v1/config. */
bool config_order_has_other_scopes(const json_t *config, const char *scope);
/* Returns the lines of a change, and those that move other scopes' rules behind a scope that it writes again, if they
 * stood behind it. To be freed; NULL when memory ran out. */
char *config_order_keep(const json_t *config, const char *text);
