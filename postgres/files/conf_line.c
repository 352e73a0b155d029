#include "postgres/files/conf_line.h"

#include <stdbool.h>
#include <string.h>

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_."

size_t conf_find_name(const char **line) {
    *line += strspn(*line, " \t\r\f\v");
    size_t length = strspn(*line, NAME_LETTERS);
    while (length > 0 && (unsigned char)(*line)[length] >= 0x80) /* a custom name can have letters beyond ASCII */
        length += 1 + strspn(*line + length + 1, NAME_LETTERS);
    return length;
}

const char *conf_read_name(const char *line, char *ret_name, size_t size) {
    size_t length = conf_find_name(&line);
    if (length == 0)
        return NULL;
    snprintf(ret_name, size, "%.*s", (int)length, line);
    return line + length + strspn(line + length, " \t=");
}

static bool ends_line(char letter) { return letter == '\0' || letter == '\n'; }

void conf_read_value(const char *at, char *ret_value, size_t size) {
    if (*at != '\'' && *at != '"') {
        snprintf(ret_value, size, "%.*s", (int)strcspn(at, " \t\r\n#;"), at);
        return;
    }
    char quote = *at++;
    size_t used = 0;
    for (; !ends_line(*at) && (*at != quote || at[1] == quote) && used + 1 < size; at++) {
        at += *at == quote || (*at == '\\' && quote == '\'' && !ends_line(at[1]));
        ret_value[used++] = *at;
    }
    ret_value[used] = '\0';
}

void conf_print_quoted(FILE *out, const char *value, size_t length) {
    fputc('\'', out);
    for (size_t i = 0; i < length; i++) {
        if (value[i] == '\'' || value[i] == '\\')
            fputc(value[i], out);
        fputc(value[i], out);
    }
    fputc('\'', out);
}

void conf_print(FILE *out, const char *name, const char *value) {
    fprintf(out, "%s = ", name);
    conf_print_quoted(out, value, strlen(value));
    fputc('\n', out);
}
