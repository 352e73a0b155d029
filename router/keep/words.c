#include "router/keep/words.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/str.h"

#define NAME_BYTES_MAX 63   /* a longer name counts as computed, because PostgreSQL can cut it */
#define BLANKS_MAX     1024 /* so that a text full of "set --" takes linear time */

static bool is_letter(char c) { return isalnum((unsigned char)c) || c == '_' || (c & 0x80) != 0; }

static bool is_word(const char *at, const char *word) {
    return strncasecmp(at, word, strlen(word)) == 0 && !is_letter(at[strlen(word)]);
}

static const char *skip_letters(const char *at, const char *others) {
    while (is_letter(*at) || (*at != '\0' && strchr(others, *at) != NULL))
        at++;
    return at;
}

/* Skips spaces and comments. It gives up after BLANKS_MAX bytes. */
static const char *skip_blanks(const char *at) {
    const char *start = at;
    bool is_in_line_comment = false;
    for (unsigned depth = 0; *at != '\0' && at - start < BLANKS_MAX; at++) {
        if (is_in_line_comment)
            is_in_line_comment = *at != '\n' && *at != '\r';
        else if (at[0] == '/' && at[1] == '*')
            depth++, at++;
        else if (depth > 0 && at[0] == '*' && at[1] == '/')
            depth--, at++;
        else if (depth == 0 && at[0] == '-' && at[1] == '-')
            is_in_line_comment = true;
        else if (depth == 0 && !isspace((unsigned char)*at))
            break;
    }
    return at;
}

void words_note_setting(struct words *words, struct buffer *names, const char *name, size_t length) {
    char word[NAME_BYTES_MAX + 3] = " ";
    words->computes_name |= length > NAME_BYTES_MAX;
    if (length == 0 || length > NAME_BYTES_MAX)
        return;
    for (size_t i = 0; i < length; i++)
        word[i + 1] = (char)tolower((unsigned char)name[i]);
    /* A role that is no superuser cannot see the last three. */
    words->hides_state |=
        STR_IS_ONE_OF(word + 1, "seed", "dynamic_library_path", "extension_control_path", "session_preload_libraries");
    words->resets_all |= strcmp(word + 1, "all") == 0;
    words->changes_reading |=
        STR_IS_ONE_OF(word + 1, "time", "timezone", "timezone_abbreviations", "datestyle", "intervalstyle", "names",
                      "client_encoding", "lc_monetary", "array_nulls", "xml", "xmloption", "backslash_quote",
                      "standard_conforming_strings", "transform_null_equals");
    if (strchr(word, '.') == NULL || skip_letters(word + 1, ".$") != word + 1 + length)
        return;
    word[length + 1] = ' ';
    const char *known = buffer_text(names);
    if (names->length <= WORDS_NAMES_MAX && !str_starts_with(known, word + 1) && strstr(known, word) == NULL)
        buffer_add(names, word + 1, length + 1);
}

/* Reads a name such as app.tenant or "App" . tenant into `name`. Returns the place after its last part. */
static const char *read_name(const char *at, char name[static NAME_BYTES_MAX + 2]) {
    for (name[0] = '\0';; str_append(name, NAME_BYTES_MAX + 2, ".")) {
        at = skip_blanks(at);
        bool is_quoted = *at == '"';
        const char *part = at + is_quoted, *end = skip_letters(part, is_quoted ? ".$" : "$");
        str_append(name, NAME_BYTES_MAX + 2, "%.*s", (int)(end - part), part);
        end += is_quoted && *end == '"';
        at = skip_blanks(end);
        if (*at++ != '.' || strlen(name) > NAME_BYTES_MAX)
            return end;
    }
}

/* Returns the place of the last character before `at` that is no space, or that of the text's first one. */
static const char *skip_back(const char *text, const char *at) {
    while (at > text && isspace((unsigned char)*--at))
        continue;
    return at;
}

/* Whether the word is the first one of a statement in a string. In 'UPDATE ' || name || ' SET ', it is not. */
static bool begins_statement(const char *text, const char *word) {
    const char *before = skip_back(text, word);
    return *before == ';' || *before == '$' ||
           (*before == '\'' && (before == word - 1 || *skip_back(text, before) != '|'));
}

/* Returns true if the name is incomplete, as in EXECUTE 'SET app.' || name, or in format('SET %I = 1', name). */
static bool scan_set(struct words *words, struct buffer *names, const char *after, bool is_first) {
    char name[NAME_BYTES_MAX + 2];
    const char *end = read_name(after, name);
    words->is_local |= strcasecmp(name, "local") == 0;
    if (strcasecmp(name, "session") == 0 || strcasecmp(name, "local") == 0)
        end = read_name(end, name);
    words->computes_name |= strcasecmp(name, "u") == 0 && *end == '&';
    words_note_setting(words, names, name, strlen(name));
    return (*end == '\'' || *end == '%' || *end == '$' || str_ends_with(name, ".")) &&
           (is_first || strchr(name, '.') != NULL);
}

/* In format('SELECT set_config(%L, %L, true)', 'search_path', path), the name is format's first value. */
static const char *find_format_value(const char *text, const char *at) {
    const char *start = memrchr(text, '\'', (size_t)(at - text)), *end = strchr(at, '\'');
    bool is_first = start != NULL && str_starts_with(at, "%L,") && strchr(start, '%') == at;
    return is_first && end != NULL && end[1] == ',' ? skip_blanks(end + 2) : at;
}

/* The name must be a string or a parameter, perhaps with a cast. In a string, its quotes are doubled. */
static void scan_set_config(struct words *words, struct buffer *names, const char *text, const char *after) {
    const char *at = skip_blanks(after + (*after == '"'));
    if (*at != '(')
        return;
    words->is_local = true; /* its last argument is not read */
    at = find_format_value(text, skip_blanks(at + 1));
    size_t quotes = strspn(at, "'");
    const char *name = at + (quotes > 0 ? quotes : *at == '$'), *end = skip_letters(name, quotes > 0 ? ".$" : "");
    unsigned long parameter = *at == '$' ? strtoul(name, NULL, 10) : 0;
    bool is_string = quotes > 0 && strspn(end, "'") == quotes;
    at = skip_blanks(end + (is_string ? quotes : 0));
    if (str_starts_with(at, "::"))
        at = skip_blanks(skip_letters(at + 2, ""));
    if (*at == ',' && is_string)
        words_note_setting(words, names, name, (size_t)(end - name));
    else if (*at == ',' && parameter >= 1 && parameter <= 32)
        words->name_parameters |= 1u << (parameter - 1);
    else
        words->computes_name = true;
}

/* The server's files can set what a request only reads. */
static void scan_current_setting(struct buffer *names, const char *after) {
    const char *name = after + strspn(after, "( '");
    words_note_setting(&(struct words){0}, names, name, (size_t)(skip_letters(name, ".$") - name));
}

/* Its values are data, which can look like code. A comment can have these words too, but not at such a place. */
static bool begins_insert(const char *text, const char *word) {
    const char *before = skip_back(text, word);
    return is_word(word, "insert") && (before == word || strchr(";/ \t\r\n", *before) != NULL);
}

/* Such a word can stand anywhere in a constant, as in '[now,)'. A comment can upset the count of quotes. */
static bool is_moment(const char *text, const char *word, unsigned quotes) {
    return (quotes % 2 == 1 || (word > text && strchr("'$[{", word[-1]) != NULL)) &&
           (is_word(word, "now") || is_word(word, "today") || is_word(word, "tomorrow") || is_word(word, "yesterday"));
}

/* `at` is the place after UPDATE. SET belongs to that UPDATE if at most four names come first: ONLY table AS alias. */
static bool is_table(const char *at, const char *set) {
    char name[NAME_BYTES_MAX + 2];
    for (unsigned words = 0; words < 4 && at < set; words++)
        at = skip_blanks(read_name(at, name));
    return at == set;
}

struct words words_scan(const char *text, struct buffer *names) {
    struct words words = {0};
    bool has_incomplete_name = false, inserts = false;
    unsigned quotes = 0;
    const char *first = skip_blanks(text);
    const char *update = NULL; /* the place after the last such word */
    for (const char *at = text; *at != '\0';) {
        const char *word = at;
        if (!is_letter(*at)) {
            inserts &= *at != ';';
            quotes += *at == '\'';
            words.has_constant |= *at == '\'' || (*at == '$' && !isdigit((unsigned char)at[1]));
            at += at[0] == '\\' && at[1] != '\0' && strchr("nrt", at[1]) != NULL ? 2 : 1;
            continue;
        }
        at = skip_letters(at, "");
        words.has_moment |= is_moment(text, word, quotes);
        words.fetches |= (word == first || *first == ';' || first - text >= BLANKS_MAX) && is_word(word, "fetch");
        if (strchr("sSrReEpPnNdDlLiIuUcC", *word) == NULL)
            continue;
        inserts |= begins_insert(text, word) && is_word(skip_blanks(at), "into");
        update = is_word(word, "update") ? at : update;
        if (is_word(word, "set") && (inserts || (update != NULL && is_table(update, word))))
            (void)scan_set(&(struct words){0}, names, at, false); /* a column, or the text of a value */
        else if (is_word(word, "set"))
            has_incomplete_name |= scan_set(&words, names, at, begins_statement(text, word));
        else if (is_word(word, "reset"))
            (void)scan_set(&words, names, at, false);
        else if (is_word(word, "set_config"))
            scan_set_config(&words, names, text, at);
        else if (is_word(word, "current_setting"))
            scan_current_setting(names, at);
        words.hides_state |= is_word(word, "setseed") || is_word(word, "dblink_connect") ||
                             is_word(word, "pg_replication_origin_session_setup") ||
                             (is_word(word, "load") && *at != '\'' && *skip_blanks(at) == '\'');
        words.executes |= !inserts && is_word(word, "execute");
        words.prepares |= is_word(word, "prepare");
        words.has_constant |= is_word(word, "null") && strchr("sStT", *skip_back(text, word)) == NULL; /* IS [NOT] */
    }
    words.computes_name |= words.executes && (has_incomplete_name || words.name_parameters != 0);
    return words;
}
