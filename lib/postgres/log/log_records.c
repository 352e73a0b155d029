#include "postgres/log/log_records.h"

#include <ctype.h>

#include "base/panic.h"
#include "base/str.h"

#define CSV_SEVERITY 11 /* numbers of columns, from 0 */
#define CSV_MESSAGE  13
#define WORD_SIZE    64

/* ---- text ---- */

/* log_error_verbosity = verbose puts "28P01: " before each message. */
static const char *skip_sqlstate(const char *message) {
    bool has_code = strspn(message, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == strlen("28P01") &&
                    str_starts_with(message + strlen("28P01"), ": ");
    return has_code ? message + strlen("28P01: ") : message;
}

/* log_line_prefix can be anything, so the first label of the line counts: a statement can quote another one. A tab
 * begins the further lines of a message. */
static void read_text(const char *line, const char *end, const struct log_language *language,
                      struct log_record *record) {
    const char *at = line;
    while (*line != '\t' && record->level == LOG_LEVEL_NONE &&
           (at = memmem(at, (size_t)(end - at), ":  ", 3)) != NULL) {
        at += 3;
        record->level = log_language_find_level(language, line, (size_t)(at - line), &record->label);
    }
    if (record->level == LOG_LEVEL_NONE)
        return;
    at = skip_sqlstate(at);
    STR_SET(record->message, "%.*s", (int)(end - at), at);
}

static void read_level(const struct log_language *language, const char *word, struct log_record *record) {
    const char *label = STR_FORMAT("%s:  ", word);
    record->level = log_language_find_level(language, label, strlen(label), &record->label);
}

/* ---- CSV ---- */

/* Copies a column, and returns the comma or line end behind it; NULL if the text ends before. */
static const char *read_column(const char *at, char *ret_text, size_t size) {
    size_t length = 0;
    for (bool is_quoted = false; *at != '\0' && (is_quoted || (*at != ',' && *at != '\n')); at++) {
        bool is_mark = *at == '"' && !(is_quoted && at[1] == '"');
        is_quoted ^= is_mark;
        at += *at == '"' && !is_mark;
        if (!is_mark && length + 1 < size)
            ret_text[length++] = *at;
    }
    ret_text[length] = '\0';
    return *at != '\0' ? at : NULL;
}

/* A record can have many lines. After a skipped part of the log, the next one that begins with a date counts. */
static const char *read_csv(const char *at, const struct log_language *language, struct log_record *record) {
    char word[WORD_SIZE];
    if (strspn(at, "0123456789-") != strlen("2026-12-24") || at[strlen("2026-12-24")] != ' ')
        return str_next_line(at);
    for (unsigned column = 0;; column++, at++) {
        at = column == CSV_MESSAGE ? read_column(at, record->message, sizeof record->message)
                                   : read_column(at, word, sizeof word);
        if (at == NULL)
            return NULL;
        if (column == CSV_SEVERITY)
            read_level(language, word, record);
        if (*at == '\n')
            return at + 1;
    }
}

/* ---- JSON ---- */

/* A library would reject the line if a database has another encoding than UTF-8. No value can contain `key`, because
 * quotes in values are escaped. */
static void read_value(const char *line, const char *end, const char *key, char *ret_text, size_t size) {
    const char *at = memmem(line, (size_t)(end - line), key, strlen(key));
    size_t length = 0;
    for (at = at != NULL ? at + strlen(key) : end; at < end && *at != '"' && length + 1 < size; at++) {
        if (*at == '\\' && isalpha((unsigned char)*++at))
            break; /* a control character */
        ret_text[length++] = *at;
    }
    ret_text[length] = '\0';
}

static void read_json(const char *line, const char *end, const struct log_language *language,
                      struct log_record *record) {
    char word[WORD_SIZE];
    read_value(line, end, "\"error_severity\":\"", word, sizeof word);
    read_value(line, end, "\"message\":\"", record->message, sizeof record->message);
    read_level(language, word, record);
}

const char *log_record_read(const char *text, enum log_format format, const struct log_language *language,
                            struct log_record *ret_record) {
    const char *end = strchr(text, '\n'), *next = end != NULL ? end + 1 : NULL;
    ret_record->level = LOG_LEVEL_NONE;
    ret_record->message[0] = '\0';
    if (end != NULL && format == LOG_FORMAT_CSV)
        next = read_csv(text, language, ret_record);
    else if (end != NULL && format == LOG_FORMAT_JSON)
        read_json(text, end, language, ret_record);
    else if (end != NULL)
        read_text(text, end, language, ret_record);
    ret_record->message[strcspn(ret_record->message, "\n")] = '\0';
    return next;
}

char *log_records_normalize(const char *text, enum log_format format, const struct log_language *language,
                            const struct log_catalog *catalog) {
    struct log_record record;
    char *plain = NULL, english[sizeof record.message];
    FILE *out = STR_STREAM_REQUIRED(&plain);
    for (const char *next; (next = log_record_read(text, format, language, &record)) != NULL; text = next)
        if (record.level != LOG_LEVEL_NONE) {
            log_catalog_to_english(catalog, record.message, english, sizeof english);
            fprintf(out, "%.*s:  %s\n", (int)strcspn(record.label, ":"), record.label, english);
        } else if (format == LOG_FORMAT_TEXT) {
            fwrite(text, 1, (size_t)(next - text), out);
        }
    require(fclose(out) == 0);
    return plain;
}
