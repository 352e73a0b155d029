/* A change of the cluster's settings, as people read it. */
#pragma once
#include <jansson.h>
#include <stdio.h>

#include "model/document.h"

#define CONFIG_SCOPE_SIZE 48

/* "  work_mem on m2: 4MB -> 64MB". `text` has lines of model/document.h, and `config` is what the daemon answers to GET
 * /v1/config. Of more than `most` lines the others are only counted. */
void config_lines_print(FILE *out, const char *text, const json_t *config, unsigned most);
/* Whose setting it is: "", " on m2", " on standbys", " on the primary". `buffer` has at least 48 bytes. */
const char *config_lines_scope(const char *scope, char *buffer);
/* Whether a line of a change begins with the formatted text. */
bool config_lines_have(const char *text, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Whether an entry of "settings" has that scope and name. A NULL `scope` matches all. */
bool setting_matches(const json_t *setting, const char *scope, const char *name);
/* The first such entry with that value, or with any if `value` is NULL. NULL: the cluster has none. */
const json_t *config_find(const json_t *config, const char *scope, const char *name, const char *value);
/* The entry of "changes" with that number. NULL: the history has none. */
const json_t *config_find_change(const json_t *config, int64_t number);
/* The value of a setting in the cluster, or NULL. */
const char *config_value(const json_t *config, const char *scope, const char *name);
/* Whether the cluster has this very line. */
bool config_lines_is_known(const json_t *config, const struct document_line *line);
