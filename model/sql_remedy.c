#include "model/sql_remedy.h"

#include "base/controls.h"
#include "base/str.h"

#define LINE_SIZE (sizeof(struct remedy_text) + 1) /* a full line is too long for a remedy */

static bool has_any(const char *text, const char *characters) { return text[strcspn(text, characters)] != '\0'; }

/* Double quotes keep SQL's strings readable, but a shell expands some characters inside them. */
static void append_option(char line[static LINE_SIZE], const char *option, const char *value) {
    if (has_any(value, "'") && !has_any(value, "\"$`\\!"))
        str_append(line, LINE_SIZE, " %s \"%s\"", option, value);
    else
        str_append(line, LINE_SIZE, " %s %s", option, SHELL_QUOTE(value));
}

struct remedy_text sql_remedy(const char *words, const char *database, const char *sql) {
    struct remedy_text remedy = {"ttorch psql"};
    char options[LINE_SIZE] = "";
    if (words != NULL)
        STR_ADD(remedy.text, " %s", words);
    if (database != NULL)
        append_option(options, "-d", DATABASE_WORD(database));
    append_option(options, "-c", sql);
    bool fits = strlen(remedy.text) + strlen(options) < sizeof remedy.text && !controls_occur(sql) &&
                (database == NULL || !controls_occur(database));
    STR_ADD(remedy.text, "%s", fits ? options : " # the statement does not fit on this line");
    return remedy;
}

struct remedy_text sql_remedy_name(const char *name) {
    struct remedy_text quoted = {"\""};
    for (; *name != '\0'; name++)
        STR_ADD(quoted.text, "%c%s", *name, *name == '"' ? "\"" : "");
    STR_ADD(quoted.text, "\"");
    return quoted;
}

struct remedy_text sql_remedy_drop_slot(const char *member, const char *slot) {
    const char *sql = STR_FORMAT("SELECT pg_drop_replication_slot('%s')", slot); /* for the user to type */
    return sql_remedy(member, NULL, sql);
}
