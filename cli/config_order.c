#include "cli/config_order.h"

#include <stdio.h>
#include <string.h>

#include "cli/text.h"

static bool is_access_rule(const json_t *setting) { return strcmp(text_of(setting, "name"), "pg_hba") == 0; }

bool config_order_has_other_scopes(const json_t *config, const char *scope) {
    size_t i;
    const json_t *setting;
    json_array_foreach(json_object_get(config, "settings"), i, setting) {
        if (is_access_rule(setting) && strcmp(text_of(setting, "scope"), scope) != 0)
            return true;
    }
    return false;
}

static bool has_line_with(const char *text, const char *beginning) {
    for (const char *at = text; (at = strstr(at, beginning)) != NULL; at++)
        if (at == text || at[-1] == '\n')
            return true;
    return false;
}

static bool writes_again(const char *text, const char *scope) {
    char removal[64], addition[64];
    snprintf(removal, sizeof removal, "-%s pg_hba\n", scope);
    snprintf(addition, sizeof addition, "+%s pg_hba ", scope);
    return has_line_with(text, removal) && has_line_with(text, addition);
}

static bool removes_from(const char *text, const char *scope) {
    char removal[64];
    snprintf(removal, sizeof removal, "-%s pg_hba\n", scope);
    return has_line_with(text, removal);
}

char *config_order_keep(const json_t *config, const char *text) {
    char *whole = NULL;
    size_t length, i;
    const json_t *setting;
    bool is_behind = false;
    FILE *out = open_memstream(&whole, &length);
    if (out == NULL)
        return NULL;
    fputs(text, out);
    json_array_foreach(json_object_get(config, "settings"), i, setting) {
        const char *scope = text_of(setting, "scope"), *line = text_of(setting, "value");
        if (!is_access_rule(setting))
            continue;
        is_behind |= writes_again(text, scope);
        if (is_behind && !removes_from(text, scope))
            fprintf(out, "-%s pg_hba %s\n+%s pg_hba %s\n", scope, line, scope, line);
    }
    fclose(out);
    return whole;
}
