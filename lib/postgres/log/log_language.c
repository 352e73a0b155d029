#include "postgres/log/log_language.h"

#include <langinfo.h>
#include <libintl.h>
#include <stdint.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/str.h"

#define LABEL_END ":  "

/* ---- the catalog ---- */

enum { OF_ERRNO = 9, ARGUMENTS }; /* "%m" takes no argument, so it has a place behind them */

struct argument {
    const char *text;
    int length;
};

/* Moves behind a conversion such as "%s" or "%2$08lX", and returns the number of its argument. */
static unsigned read_conversion(const char **format, unsigned *next) {
    const char *at = *format + 1, *letter = at + strspn(at, "0123456789$.*lz");
    *format = letter + (*letter != '\0');
    if (at[0] >= '1' && at[0] <= '9' && at[1] == '$')
        return (unsigned)(at[0] - '1');
    return *letter == 'm' || *letter == '%' || *next == OF_ERRNO ? OF_ERRNO : (*next)++;
}

static size_t match_format(const char *format, const char *message, struct argument ret_arguments[ARGUMENTS]) {
    size_t length = strcspn(format, "%"), matched = length;
    if (strncmp(format, message, length) != 0)
        return 0;
    for (unsigned next = 0; format[length] == '%'; matched += length) {
        message += length;
        format += length;
        unsigned number = read_conversion(&format, &next);
        length = strcspn(format, "%");
        const char *end = *format == '\0' ? strchr(message, '\0') : memmem(message, strlen(message), format, length);
        if (end == NULL)
            return 0;
        ret_arguments[number] = (struct argument){message, (int)(end - message)};
        message = end;
    }
    return message[length] == '\0' ? matched : 0;
}

/* If printf could have made `message` from the format `from`, prints the same arguments with the format `to`. Returns
 * how many bytes of the message are no arguments; 0 = it does not match. */
static size_t log_catalog_reword(const char *message, const char *from, const char *to, char *ret_text, size_t size) {
    struct argument arguments[ARGUMENTS] = {0};
    size_t matched = match_format(from, message, arguments);
    unsigned next = 0;
    if (matched == 0)
        return 0;
    ret_text[0] = '\0';
    for (const char *at; (at = strchr(to, '%')) != NULL; to = at) {
        str_append(ret_text, size, "%.*s", (int)(at - to), to);
        struct argument argument = arguments[read_conversion(&at, &next)];
        str_append(ret_text, size, "%.*s", argument.length, argument.text != NULL ? argument.text : "");
    }
    str_append(ret_text, size, "%s", to);
    return matched;
}

/* The most specific format wins: "could not load %s" also matches "could not load library ...". */
void log_catalog_to_english(const struct log_catalog *catalog, const char *message, char *ret_english, size_t size) {
    struct argument arguments[ARGUMENTS];
    size_t best = 0;
    str_print(ret_english, size, "%s", message);
    for (size_t i = 0; i < catalog->count; i++)
        if (match_format(catalog->list[i].translated, message, arguments) > best)
            best =
                log_catalog_reword(message, catalog->list[i].translated, catalog->list[i].english, ret_english, size);
}

/* ---- the file ---- */

#define MO_MAGIC 0x950412de
enum { MO_COUNT_AT = 8, MO_TABLE_AT = 12, MO_ROW_BYTES = 8 }; /* a row has the length and offset of an English text */

static size_t read_number(const char *file, size_t size, size_t at) {
    uint32_t number = 0;
    if (at + sizeof number <= size)
        memcpy(&number, file + at, sizeof number);
    return number;
}

/* gettext cannot list a catalog. It does convert each translation to the encoding of the log. */
static void list_translations(struct log_catalog *catalog, size_t size, const char *domain, const char *const words[]) {
    const char *file = catalog->file;
    size_t count = read_number(file, size, MO_COUNT_AT), table = read_number(file, size, MO_TABLE_AT);
    if (read_number(file, size, 0) == MO_MAGIC && count > 0 && count < size)
        catalog->list = calloc(count, sizeof *catalog->list);
    for (size_t i = 0; catalog->list != NULL && i < count; i++) {
        size_t at = read_number(file, size, table + i * MO_ROW_BYTES + sizeof(uint32_t));
        const char *english = at < size ? file + at : "";
        const char *const *word = words;
        while (*word != NULL && strstr(english, *word) == NULL)
            word++;
        if (*word != NULL)
            catalog->list[catalog->count++] = (struct log_translation){english, dgettext(domain, english)};
    }
}

/* Returns a locale with these messages and the environment's encoding, as a postmaster has it. NULL: it is unknown. */
static locale_t log_catalog_open_locale(const char *locale) {
    locale_t base = newlocale(LC_CTYPE_MASK, "", NULL), wanted = newlocale(LC_MESSAGES_MASK, locale, base);
    if (wanted == NULL && base != NULL)
        freelocale(base);
    return wanted;
}

struct log_catalog log_catalog_load(const char *locale, const char *directory, unsigned major,
                                    const char *const words[]) {
    const size_t lengths[] = {strcspn(locale, ".@"), strcspn(locale, "_.@")}; /* "pt_BR", then "pt" */
    const char *domain = STR_FORMAT("postgres-%u", major);
    struct log_catalog catalog = {0};
    size_t size = 0;
    for (size_t i = 0; catalog.file == NULL && i < sizeof lengths / sizeof *lengths; i++)
        catalog.file = file_read_counted(
            STR_FORMAT("%s/%.*s/LC_MESSAGES/%s.mo", directory, (int)lengths[i], locale, domain), &size);
    locale_t wanted = catalog.file != NULL ? log_catalog_open_locale(locale) : NULL;
    if (wanted == NULL)
        return catalog;
    locale_t before = uselocale(wanted);
    (void)bindtextdomain(domain, directory);
    (void)bind_textdomain_codeset(domain, nl_langinfo(CODESET));
    list_translations(&catalog, size, domain, words);
    uselocale(before);
    freelocale(wanted);
    return catalog;
}

void log_catalog_free(struct log_catalog *catalog) {
    free(catalog->list);
    free(catalog->file);
}

/* ---- the language ---- */

enum { ERROR_PHRASE, FATAL_PHRASE, FIRST_LABEL = 8, FIRST_REFUSAL = 14 };

/* As PostgreSQL 14 to 19 have them in their source. */
static const char *const english[] = {
    [ERROR_PHRASE] = "ERROR",
    [FATAL_PHRASE] = "FATAL",
    "PANIC",
    "WARNING",
    "NOTICE",
    "INFO",
    "LOG",
    "DEBUG",
    [FIRST_LABEL] = "DETAIL:  ", /* these include their end */
    "HINT:  ",
    "QUERY:  ",
    "CONTEXT:  ",
    "STATEMENT:  ",
    "BACKTRACE:  ",
    [FIRST_REFUSAL] = "password authentication failed for user \"%s\"",
    "authentication failed for user \"%s\": host rejected",
    "\"trust\" authentication failed for user \"%s\"",
    "Ident authentication failed for user \"%s\"",
    "Peer authentication failed for user \"%s\"",
    "GSSAPI authentication failed for user \"%s\"",
    "PAM authentication failed for user \"%s\"",
    "LDAP authentication failed for user \"%s\"",
    "certificate authentication failed for user \"%s\"",
    "RADIUS authentication failed for user \"%s\"",
    "OAuth bearer authentication failed for user \"%s\"",
    "no pg_hba.conf entry for host \"%s\", user \"%s\", database \"%s\", %s",
    "pg_hba.conf rejects connection for host \"%s\", user \"%s\", database \"%s\", %s",
    "sorry, too many clients already",
    "remaining connection slots are reserved for non-replication superuser connections",
    "remaining connection slots are reserved for roles with the %s attribute",
    "remaining connection slots are reserved for roles with privileges of the \"%s\" role",
    "too many connections for role \"%s\"",
    "too many connections for database \"%s\"",
    "role \"%s\" is not permitted to log in",
    "database \"%s\" is not currently accepting connections",
    "permission denied for database \"%s\"",
    "role \"%s\" does not exist",
    "database \"%s\" does not exist",
};
#define PHRASES (sizeof english / sizeof *english)
_Static_assert(PHRASES <= LOG_PHRASES, "each phrase has a place");

/* ---- the catalog ---- */

static void translate_phrases(const char *domain, const char *encoding, const char **ret_phrases) {
    (void)bind_textdomain_codeset(domain, encoding);
    for (size_t i = 0; i < PHRASES; i++) {
        const char *translated = dgettext(domain, english[i]);
        ret_phrases[i] = translated != english[i] ? translated : NULL;
    }
}

/* PostgreSQL writes in the encoding of the session's database. Before a login it has the encoding of its environment,
 * which is ours: in ASCII, »app« becomes >>app<<. Only this thread changes its locale, for a moment. */
static bool read_catalog(struct log_language *language, const char *locale, const char *directory, const char *domain) {
    locale_t wanted = log_catalog_open_locale(locale);
    if (wanted == NULL)
        return false;
    locale_t before = uselocale(wanted);
    (void)bindtextdomain(domain, directory);
    translate_phrases(domain, "UTF-8", language->phrases[1]);
    translate_phrases(domain, nl_langinfo(CODESET), language->phrases[2]);
    uselocale(before);
    freelocale(wanted);
    return true;
}

bool log_language_load(struct log_language *language, const char *locale, const char *directory, unsigned major) {
    if (strcmp(language->locale, locale) == 0)
        return true;
    memset(language, 0, sizeof *language);
    bool is_english =
        STR_IS_ONE_OF(locale, "C", "POSIX") || str_starts_with(locale, "C.") || str_starts_with(locale, "en_");
    if (!is_english && !read_catalog(language, locale, directory, STR_FORMAT("postgres-%u", major)))
        return false;
    const char *const *translated = language->phrases[1];
    for (size_t i = 0; i < PHRASES; i++)
        if (translated[i] != NULL)
            language->error_word = translated[ERROR_PHRASE] != NULL ? translated[ERROR_PHRASE] : english[ERROR_PHRASE];
    STR_SET(language->locale, "%s", locale);
    return true;
}

static const char *get_phrase(const struct log_language *language, unsigned wording, size_t number) {
    return wording == 0 ? english[number] : language->phrases[wording][number];
}

/* ---- labels ---- */

/* The longest label wins: in Chinese, the word for FATAL ends with that for ERROR. */
enum log_level log_language_find_level(const struct log_language *language, const char *text, size_t length,
                                       const char **ret_label) {
    enum log_level level = LOG_LEVEL_NONE;
    size_t longest = 0;
    for (unsigned wording = 0; wording < LOG_WORDINGS; wording++)
        for (size_t i = 0; i < FIRST_REFUSAL; i++) {
            const char *word = get_phrase(language, wording, i);
            size_t size = word != NULL ? strlen(word) : 0, whole = size + (i < FIRST_LABEL ? strlen(LABEL_END) : 0);
            if (word == NULL || whole > length || whole <= longest || memcmp(text + length - whole, word, size) != 0)
                continue;
            longest = whole;
            *ret_label = english[i];
            level = i == ERROR_PHRASE ? LOG_LEVEL_ERROR : i == FATAL_PHRASE ? LOG_LEVEL_FATAL : LOG_LEVEL_OTHER;
        }
    return level;
}

/* ---- refusals ---- */

void log_language_to_english(const struct log_language *language, const char *message, char *ret_english, size_t size) {
    for (unsigned wording = 1; wording < LOG_WORDINGS; wording++)
        for (size_t i = FIRST_REFUSAL; i < PHRASES; i++) {
            const char *format = get_phrase(language, wording, i);
            if (format != NULL && log_catalog_reword(message, format, english[i], ret_english, size) > 0)
                return;
        }
    str_print(ret_english, size, "%s", message);
}
