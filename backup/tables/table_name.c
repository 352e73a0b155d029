#include "backup/tables/table_name.h"

#include <string.h>

#include "base/str.h"

static void add_character(struct name_part *part, char character, bool is_quoted, bool *is_pattern) {
    bool is_wildcard = !is_quoted && (character == '*' || character == '?');
    int folded = !is_quoted && character >= 'A' && character <= 'Z' ? character - 'A' + 'a' : character;
    str_append(part->typed, sizeof part->typed, "%c", character);
    str_append(part->folded, sizeof part->folded, "%c", folded);
    if (is_wildcard)
        str_append(part->pattern, sizeof part->pattern, "%s", character == '*' ? ".*" : ".");
    else
        str_append(part->pattern, sizeof part->pattern, "%s%c",
                   strchr("\\^$.|?*+()[]{}", character) != NULL ? "\\" : "", folded);
    *is_pattern = *is_pattern || is_wildcard;
}

/* Returns where the part ends; NULL if a quote is not closed. */
static const char *read_part(struct name_part *ret_part, const char *at, bool *is_pattern) {
    bool is_quoted = false;
    *ret_part = (struct name_part){.pattern = "^"};
    for (; *at != '\0' && (is_quoted || *at != '.'); at++) {
        if (*at == '"' && !(is_quoted && at[1] == '"')) {
            is_quoted = !is_quoted;
            continue;
        }
        at += *at == '"';
        add_character(ret_part, *at, is_quoted, is_pattern);
    }
    str_append(ret_part->pattern, sizeof ret_part->pattern, "$");
    return is_quoted ? NULL : at;
}

static status refuse(const char *text, const char *why, struct error *error) {
    error_set(error, "invalid table name '%.100s': %s", text, why);
    return error_hint(error, "Write it as in SQL, within single quotes for the shell: --table 'sales.\"Order Items\"'");
}

status table_name_parse(struct table_name *ret_name, const char *text, struct error *error) {
    struct table_name name = {.is_pattern = false};
    if (strlen(text) > TABLE_NAME_MAX)
        return refuse(text, "it is too long", error);
    for (const char *at = text;; at++) {
        if (name.database.typed[0] != '\0')
            return refuse(text, "it has more parts than DATABASE.SCHEMA.TABLE", error);
        name.database = name.schema;
        name.schema = name.table;
        at = read_part(&name.table, at, &name.is_pattern);
        if (at == NULL)
            return refuse(text, "a double quote is not closed", error);
        if (name.table.typed[0] == '\0')
            return refuse(text, "a part is empty", error);
        if (*at == '\0')
            break;
    }
    *ret_name = name;
    return OK;
}
