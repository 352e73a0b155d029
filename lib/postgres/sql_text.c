#include "postgres/sql_text.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/panic.h"
#include "base/str.h"

#define HOLE '\001'

char *sql_store(char *buffer, size_t size, char *sql) {
    buffer[0] = '\0';
    return sql_append(buffer, size, sql);
}

char *sql_append(char *buffer, size_t size, char *sql) {
    size_t used = strlen(buffer), length = strlen(sql);
    require(used + length < size);
    memcpy(buffer + used, sql, length + 1);
    free(sql);
    return buffer;
}

/* An E string means the same with each value of standard_conforming_strings. */
static void write_quoted(FILE *stream, const char *value, char quote) {
    bool has_escapes = quote == '\'' && strchr(value, '\\') != NULL;
    fprintf(stream, "%s%c", has_escapes ? " E" : "", quote);
    for (const char *at = value; *at != '\0'; at++) {
        if (*at == quote || (has_escapes && *at == '\\'))
            fputc(*at, stream);
        fputc(*at, stream);
    }
    fputc(quote, stream);
}

char *sql_fill(const char *text, const char *const *values) {
    char *sql = NULL;
    FILE *stream = STR_STREAM_REQUIRED(&sql);
    for (const char *hole; (hole = strchr(text, HOLE)) != NULL; text = hole + 3) {
        const char *value = values[hole[2] - 'a'];
        fwrite(text, 1, (size_t)(hole - text), stream);
        if (hole[1] == 's')
            fputs(value, stream);
        else
            write_quoted(stream, value, hole[1] == 'L' ? '\'' : '"');
    }
    fputs(text, stream);
    bool is_whole = ferror(stream) == 0 && fclose(stream) == 0;
    require(is_whole && sql != NULL);
    return sql;
}
