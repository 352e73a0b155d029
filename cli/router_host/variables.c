#include "cli/router_host/variables.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/named.h"
#include "base/panic.h"
#include "base/secret.h"
#include "base/str.h"

#define PREFIX  "TTORCH_ROUTER_"
#define BLANKS  " \t\r"
#define OF_NAME "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

/* Takes over `line`. */
static status append_line(struct variables *variables, char *line, struct error *error) {
    unsigned count = 0;
    while (variables->lines[count] != NULL)
        count++;
    if (count == VARIABLES_LINES_MAX) {
        free(line);
        return error_set(error, "it has more than %d lines", VARIABLES_LINES_MAX);
    }
    variables->lines[count] = line;
    return OK;
}

static status parse_line(struct variables *variables, char *line, struct error *error) {
    size_t length = strlen(line);
    while (length > 0 && strchr(BLANKS, line[length - 1]) != NULL)
        line[--length] = '\0';
    line += strspn(line, BLANKS);
    if (line[0] == '\0' || line[0] == '#' || line[0] == ';')
        return append_line(variables, memory_copy_text(line), error);
    if (str_starts_with(line, "export "))
        line += strlen("export") + strspn(line + strlen("export"), BLANKS);
    size_t name = strspn(line, OF_NAME);
    const char *equals = line + name + strspn(line + name, BLANKS);
    if (name == 0 || *equals != '=')
        return error_set_hint(error, "Correct or remove that line.", "expected NAME=VALUE");
    char *tidy = memory_format("%.*s=%s", (int)name, line, equals + 1 + strspn(equals + 1, BLANKS));
    return append_line(variables, tidy, error);
}

status variables_parse(struct variables *variables, const char *text, struct error *error) {
    if (text_is_utf16(text))
        return error_set_hint(error, "Save it as UTF-8.", "it is UTF-16");
    unsigned number = 1;
    for (const char *at = str_skip_mark(text); *at != '\0'; at = str_next_line(at), number++) {
        auto_free char *line = memory_require(strndup(at, strcspn(at, "\n")));
        if (parse_line(variables, line, error) == FAILED)
            return error_prefix(error, "line %u", number);
    }
    return OK;
}

#define DIRECTORY_OF(path) STR_FORMAT("%s/.", dirname(STR_FORMAT("%s", path)))

/* The look comes before the reading. A file that is not there yet depends only on its directory. */
status variables_load(struct variables *variables, const char *path, struct error *error) {
    size_t bytes;
    bool is_safe = !privilege_has_root() || !named_inspect(path, privilege_user()).can_write;
    auto_free char *text = named_read(path, &bytes);
    int cause = errno;
    variables->is_roots = is_safe || (text == NULL && named_is_safe(DIRECTORY_OF(path)));
    errno = cause;
    if (text == NULL && errno == ENOENT)
        return OK;
    if (text == NULL) {
        const char *hint = errno != EACCES ? "" : privilege_has_root() ? VARIABLES_HINT : "Run this command as root.";
        return error_set_hint(error, hint, "could not read \"%s\": %s", path, strerror(errno));
    }
    return variables_parse(variables, text, error) == OK ? OK
                                                         : error_prefix(error, "invalid settings file \"%s\"", path);
}

bool variables_get(const struct variables *variables, const char *name, char *ret_value, size_t size) {
    const char *start = STR_FORMAT(PREFIX "%s=", name), *value = "";
    for (char *const *line = variables->lines; *line != NULL; line++)
        if (str_starts_with(*line, start))
            value = *line + strlen(start); /* the last one counts */
    size_t length = strlen(value);
    bool is_quoted = length >= 2 && (value[0] == '"' || value[0] == '\'') && value[length - 1] == value[0];
    length -= is_quoted ? 2 : 0;
    if (length > 0)
        str_print(ret_value, size, "%.*s", (int)length, value + is_quoted);
    return length > 0;
}

status variables_set(struct variables *variables, const char *name, const char *value, struct error *error) {
    const char *start = STR_FORMAT(PREFIX "%s=", name);
    char **kept = variables->lines;
    if (value != NULL && strpbrk(value, "'\r\n") != NULL)
        return error_set(error, PREFIX "%s cannot contain an apostrophe or a line end", name);
    const char *quote = value != NULL && value[strspn(value, OF_NAME "-.,:/")] != '\0' ? "'" : "";
    char *made = value != NULL ? memory_format("%s%s%s%s", start, quote, value, quote) : NULL;
    for (char **line = variables->lines; *line != NULL; line++) {
        char *text = *line;
        *line = NULL;
        if (str_starts_with(text, start)) {
            free(text);
            text = made;
            made = NULL;
        }
        if (text != NULL)
            *kept++ = text;
    }
    return made != NULL ? append_line(variables, made, error) : OK;
}

status variables_save(const struct variables *variables, const char *path, struct error *error) {
    auto_free char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    for (char *const *line = variables->lines; *line != NULL; line++)
        fprintf(out, "%s\n", *line);
    require(fclose(out) == 0);
    AS_NAMED(DIRECTORY_OF(path));
    return file_write(path, 0600, text, error);
}

void variables_free(struct variables *variables) {
    for (char **line = variables->lines; *line != NULL; line++) {
        free(*line);
        *line = NULL;
    }
}
