#include "cli/config/config_foreign.h"

#include <ctype.h>
#include <strings.h>

#include "base/lookalike.h"
#include "base/str.h"
#include "config/config.h"
#include "config/hba.h"
#include "config/text.h"

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.$"
#define NAME_BYTES   64
#define BLANKS       " \t\r"

/* ---- words ---- */

/* Skips white space and comments. `kinds` has '#', and '-' for the comments of SQL. */
static const char *skip_comments(const char *at, const char *kinds) {
    for (;;) {
        at += strspn(at, BLANKS "\n");
        bool is_sql = strchr(kinds, '-') != NULL && strncmp(at, "--", 2) == 0;
        if (!is_sql && (*at != '#' || strchr(kinds, '#') == NULL))
            return at;
        at += strcspn(at, "\n");
    }
}

static bool take_keyword(const char **at, const char *word) {
    size_t length = strlen(word);
    if (strspn(*at, NAME_LETTERS) != length || strncasecmp(*at, word, length) != 0)
        return false;
    *at = skip_comments(*at + length, "-");
    return true;
}

static bool take_name(const char **at, char ret_name[static NAME_BYTES]) {
    size_t length = strspn(*at, NAME_LETTERS);
    if (length == 0 || length >= NAME_BYTES)
        return false;
    for (size_t i = 0; i < length; i++)
        ret_name[i] = (char)tolower((unsigned char)(*at)[i]);
    ret_name[length] = '\0';
    *at += length;
    return true;
}

/* `*at` is behind a backslash, and ends on the last letter of the escape. */
static char take_escape(const char **at) {
    static const char letters[] = "bfnrt", meanings[] = "\b\f\n\r\t";
    const char *letter = strchr(letters, **at);
    size_t digits = strspn(*at, "01234567");
    unsigned code = 0;
    if (digits == 0)
        return *(letter != NULL ? &meanings[letter - letters] : *at);
    for (size_t i = 0; i < digits && i < 3; i++)
        code = code * 8 + (unsigned)(*(*at)++ - '0');
    (*at)--;
    return (char)code;
}

/* Copies what stands between the quote at `*from` and its match. False if that does not fit into one line. */
static bool take_quoted(const char **from, bool has_escapes, FILE *out) {
    const char *at = *from;
    char quote = *at;
    for (at++; *at != quote || at[1] == quote; at++) {
        char letter = *at;
        at += letter == quote;
        if (letter == '\\' && has_escapes && at[1] != '\0') {
            at++;
            letter = take_escape(&at);
        }
        if (letter == '\0' || letter == '\n')
            return false;
        fputc(letter, out);
    }
    *from = at + 1;
    return true;
}

/* Copies a value in single quotes, or a word. False if there is none. */
static bool take_value(const char **at, bool has_escapes, FILE *out) {
    if (**at == '\'')
        return take_quoted(at, has_escapes, out);
    size_t length = strcspn(*at, BLANKS "\n#;,'");
    fwrite(*at, 1, length, out);
    *at += length;
    return length > 0;
}

/* ---- statements ---- */

/* Reads `name = value`, with an optional "=" and comment. */
static bool take_conf_line(const char **at, char ret_name[static NAME_BYTES], FILE *value) {
    if (!take_name(at, ret_name))
        return false;
    *at += strspn(*at, BLANKS);
    *at += **at == '=';
    *at += strspn(*at, BLANKS);
    if (!take_value(at, true, value))
        return false;
    *at += strspn(*at, BLANKS);
    return **at == '\0' || **at == '\n' || **at == '#';
}

/* PostgreSQL stores each element of these lists as an identifier, in quotes where it needs them. */
static bool is_list_of_names(const char *name) {
    return STR_IS_ONE_OF(name, "search_path", "temp_tablespaces", "shared_preload_libraries",
                         "session_preload_libraries", "local_preload_libraries", "oauth_validator_libraries");
}

static void write_identifier(FILE *out, const char *text) {
    bool needs_quotes = text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_")] != '\0';
    fputs(needs_quotes ? "\"" : "", out);
    for (; *text != '\0'; text++)
        fprintf(out, *text == '"' ? "\"%c" : "%c", *text);
    fputs(needs_quotes ? "\"" : "", out);
}

/* Reads a 'text', an "identifier", or a word, which SQL takes in lower case. */
static bool take_sql_value(const char **at, const char *name, FILE *out) {
    auto_free char *text = NULL;
    FILE *value = STR_STREAM_REQUIRED(&text);
    bool is_word = **at != '\'' && **at != '"';
    bool is_read = is_word ? **at != '$' && take_value(at, false, value) : take_quoted(at, false, value);
    fclose(value);
    for (char *letter = text; is_word && !isdigit((unsigned char)*text) && *letter != '\0'; letter++)
        *letter = (char)tolower((unsigned char)*letter);
    size_t zeros = 0; /* SQL reads 010 as ten, and postgresql.conf as eight */
    while (is_word && text[zeros] == '0' && isdigit((unsigned char)text[zeros + 1]))
        zeros++;
    if (is_list_of_names(name))
        write_identifier(out, text);
    else
        fputs(text + zeros, out);
    return is_read;
}

/* Reads `ALTER SYSTEM SET name = value, ...;`. The name is "" for `SELECT pg_reload_conf();`, which often follows. */
static bool take_sql_command(const char **at, char ret_name[static NAME_BYTES], FILE *value) {
    ret_name[0] = '\0';
    if (take_keyword(at, "select")) {
        if (!take_keyword(at, "pg_reload_conf") || strncmp(*at, "()", 2) != 0)
            return false;
        *at = skip_comments(*at + 2, "-");
    } else {
        if (!take_keyword(at, "alter") || !take_keyword(at, "system") || !take_keyword(at, "set") ||
            !take_name(at, ret_name))
            return false;
        *at = skip_comments(*at, "-");
        if (**at == '=')
            *at = skip_comments(*at + 1, "-");
        else if (!take_keyword(at, "to"))
            return false;
        for (;; fputs(", ", value), *at = skip_comments(*at + 1, "-")) {
            if (take_keyword(at, "default") || !take_sql_value(at, ret_name, value))
                return false;
            *at = skip_comments(*at, "-");
            if (**at != ',')
                break;
        }
    }
    bool is_ended = **at == ';' || **at == '\0';
    *at += **at == ';';
    return is_ended;
}

static status refuse_line(const char *text, const char *at, enum config_form form, struct error *error) {
    char hint[ERROR_TEXT_MAX];
    unsigned line = 1;
    for (const char *letter = text; letter < at; letter++)
        line += *letter == '\n';
    (void)error_set(error, "line %u: expected %s", line,
                    form == FORM_SQL ? "ALTER SYSTEM SET name = 'value';" : "name = 'value', as in postgresql.conf");
    if (lookalike_explain(text, strlen(text), line, line, hint, sizeof hint))
        return error_hint(error, "%s", hint);
    return error_hint(error, form == FORM_SQL ? "To remove a value, use \"ttorch config unset NAME\"."
                                              : "Put single quotes around a value with spaces or commas.");
}

status config_foreign_read(const char *text, enum config_form form, json_t *values, struct error *error) {
    const char *comments = form == FORM_SQL ? "-" : "#";
    const char *at = str_skip_mark(text);
    while (*(at = skip_comments(at, comments)) != '\0') {
        const char *begin = at;
        char name[NAME_BYTES];
        auto_free char *value = NULL;
        FILE *out = STR_STREAM_REQUIRED(&value);
        bool is_read = form == FORM_SQL ? take_sql_command(&at, name, out) : take_conf_line(&at, name, out);
        fclose(out);
        struct lookalike quote;
        if (!is_read || lookalike_encloses(value, &quote))
            return refuse_line(text, begin, form, error);
        if (name[0] != '\0')
            json_object_set_new(values, name, json_string_nocheck(value));
    }
    return OK;
}

/* ---- the whole ---- */

enum config_form config_form_of(const char *text) {
    text = str_skip_mark(text);
    const char *at = skip_comments(text, "-");
    if (take_keyword(&at, "alter") && take_keyword(&at, "system"))
        return FORM_SQL;
    at = skip_comments(text, "#");
    size_t length = strspn(at, NAME_LETTERS), blanks = strspn(at + length, " \t");
    char next = at[length + blanks];
    if (hba_is_type(&(struct hba_field){at, length}) && blanks > 0 && next != ':')
        return FORM_HBA;
    return *at == '\0' ? FORM_EMPTY : length > 0 && (next == '=' || next == '\'') ? FORM_CONF : FORM_YAML;
}

static const char *find_reason_to_drop(const char *name, const char *value) {
    bool is_off = TEXT_IS_WORD(value, "false", "no", "0");
    if (strcmp(name, "wal_keep_segments") == 0) /* Patroni still accepts it */
        return "PostgreSQL 13 has replaced it by wal_keep_size";
    return config_parameter_fault(name, is_off && strcmp(name, "ssl") == 0 ? "off" : value);
}

void config_foreign_drop_managed(json_t *values, FILE *notes) {
    const char *name;
    json_t *value;
    void *next;
    json_object_foreach_safe(values, next, name, value) {
        const char *why = find_reason_to_drop(name, json_string_value(value));
        if (why == NULL)
            continue;
        if (!config_parameter_is_kept(name, json_string_value(value)))
            fprintf(notes, "Left out: %s; %s.\n", name, why);
        json_object_del(values, name);
    }
}

char *config_pasted_value(const char *text, bool is_spaced) {
    char *value = NULL;
    FILE *out = STR_STREAM_REQUIRED(&value);
    const char *at = text;
    bool is_quoted = *at == '\'', is_read = take_value(&at, false, out);
    const char *rest = at + strspn(at, BLANKS);
    rest += *rest == ';';
    rest += strspn(rest, BLANKS);
    bool is_comment = (*rest == '#' || strncmp(rest, "--", 2) == 0) && (is_quoted || (*rest == '#' && rest > at));
    return text_close(out, &value, is_read && (is_quoted || is_spaced) && (*rest == '\0' || is_comment));
}
