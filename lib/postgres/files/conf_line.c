#include "postgres/files/conf_line.h"

#include <stdlib.h>
#include <strings.h>

#include "base/str.h"

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_."

/* Moves `line` to its name, and returns the length of the name; 0 = the line sets nothing. */
static size_t conf_find_name(const char **line) {
    *line += strspn(*line, " \t\r\f\v");
    size_t length = strspn(*line, NAME_LETTERS);
    while (length > 0 && (unsigned char)(*line)[length] >= 0x80) /* a custom name can have letters beyond ASCII */
        length += 1 + strspn(*line + length + 1, NAME_LETTERS);
    return length;
}

static bool is_set_in(const char *line, const char *later) {
    size_t length = conf_find_name(&line);
    for (; length > 0 && *later != '\0'; later = str_next_line(later))
        if (conf_find_name(&later) == length && strncasecmp(line, later, length) == 0)
            return true;
    return false;
}

static void put_line(FILE *out, const char *line, const char *later) {
    fprintf(out, "%s%.*s", is_set_in(line, later) ? "#" : "", (int)(str_next_line(line) - line), line);
}

static char *keep_last(const char *more) {
    char *kept = NULL;
    FILE *out = STR_STREAM_REQUIRED(&kept);
    for (const char *line = more; *line != '\0'; line = str_next_line(line))
        put_line(out, line, str_next_line(line));
    fclose(out);
    return kept;
}

/* Adds settings to a postgresql.conf so that each of them is set once.
 *
 * PostgreSQL uses the last line with a name, but Debian's tools change the first. With two lines for data_directory,
 * pg_upgradecluster gives the new cluster the old one's directory, and removes that when it fails. */
char *conf_append(const char *text, const char *more) {
    char *added = keep_last(more), *whole = NULL;
    size_t length = strlen(text) - (str_ends_with(text, added) ? strlen(added) : 0);
    FILE *out = STR_STREAM_REQUIRED(&whole);
    for (const char *line = text; line < text + length; line = str_next_line(line))
        put_line(out, line, added);
    fputs(added, out);
    fclose(out);
    free(added);
    return whole;
}

const char *conf_read_name(const char *line, char *ret_name, size_t size) {
    size_t length = conf_find_name(&line);
    if (length == 0)
        return NULL;
    str_print(ret_name, size, "%.*s", (int)length, line);
    return line + length + strspn(line + length, " \t=");
}

static bool ends_line(char letter) { return letter == '\0' || letter == '\n'; }

void conf_read_value(const char *at, char *ret_value, size_t size) {
    if (*at != '\'' && *at != '"') {
        str_print(ret_value, size, "%.*s", (int)strcspn(at, " \t\r\n#;"), at);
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
