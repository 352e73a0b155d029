/* Which lines of pg_hba.conf let other hosts replicate. They keep their quotes: a role "all" is not everybody. */
#include <stdio.h>

#include "base/memory.h"
#include "base/str.h"
#include "config/config.h"
#include "config/hba.h"
#include "config/server/conf_files.h"
#include "config/tree.h"

/* Whether a list with commas has the word, just so. */
static bool has_word(const struct hba_field *field, const char *word) {
    const char *end = field->begin + field->length;
    for (const char *at = field->begin; at < end;) {
        struct hba_field one = {at, strcspn(at, ", \t\r\n")};
        if (one.length > (size_t)(end - at))
            one.length = (size_t)(end - at);
        if (hba_field_is(&one, word))
            return true;
        at += one.length + strspn(at + one.length, ", \t");
    }
    return false;
}

static bool is_own_host(const struct hba_field *address) {
    static const char *const own[] = {"127.0.0.1", "127.0.0.1/32", "::1", "::1/128", "localhost", "samehost"};
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        if (hba_field_is(address, own[i]))
            return true;
    return false;
}

/* Lines that end with a backslash go on in the next one. */
static char *join_lines(const char *hba) {
    char *text = memory_zeroed(strlen(hba) + 1), *to = text;
    for (const char *at = hba; *at != '\0'; at++) {
        bool goes_on = *at == '\\' && (at[1] == '\n' || (at[1] == '\r' && at[2] == '\n'));
        if (goes_on)
            at += at[1] == '\r' ? 2 : 1;
        else
            *to++ = *at;
    }
    return text;
}

status hba_replication(const char *hba, const char *user, char *ret_yaml, size_t size, struct error *error) {
    auto_free char *text = join_lines(hba);
    char quoted_user[80], line[sizeof((struct config_lines *)0)->list[0] + 1];
    unsigned count = 0;
    size_t used = 0;
    bool fits = true;
    STR_SET(quoted_user, "\"%s\"", user);
    ret_yaml[0] = '\0';
    for (const char *at = text; fits && *at != '\0'; at = str_next_line(at)) {
        struct hba_field fields[HBA_FIELDS_MAX];
        unsigned fields_count = hba_split(at, fields);
        if (fields_count < 5 || !str_starts_with(fields[0].begin, "host") || !has_word(&fields[1], "replication") ||
            has_word(&fields[2], user) || has_word(&fields[2], quoted_user) || is_own_host(&fields[3]))
            continue;
        const struct hba_field *last = &fields[fields_count - 1];
        fits &= snprintf(line, sizeof line, "%.*s replication %.*s", (int)fields[0].length, fields[0].begin,
                         (int)(last->begin + last->length - fields[2].begin), fields[2].begin) < (int)sizeof line - 1;
        auto_free char *yaml = tree_quoted(line, true);
        if (strstr(ret_yaml, yaml) == NULL) {
            used +=
                (size_t)snprintf(ret_yaml + used, used < size ? size - used : 0, "%s%s", count > 0 ? ", " : "", yaml);
            count++;
        }
        fits &= used < size;
    }
    return fits && count <= CONFIG_LIST_MAX
               ? OK
               : error_set(error,
                           "pg_hba.conf has too many or too long lines for replication; remove those that you do "
                           "not need");
}
