#include "tasks/backup/restore/saved.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/panic.h"
#include "base/str.h"
#include "config/config.h"
#include "config/hba.h"
#include "model/document.h"
#include "model/saved_settings.h"

/* ---- the file ---- */

bool saved_is_same_rule(const char *one, const char *other) {
    char first[HBA_LINE_MAX], second[HBA_LINE_MAX];
    (void)hba_read_line(one, first);
    (void)hba_read_line(other, second);
    return strcmp(first, second) == 0;
}

static bool cancels(const struct saved_line *later, const struct saved_line *line) {
    if (document_is_list(line->name))
        return line->is_of_file && strcmp(later->name, HBA_REMOVED_LIST) == 0 &&
               saved_is_same_rule(line->value, later->value);
    return strcmp(later->name, line->name) == 0 && strcmp(later->scope, line->scope) == 0;
}

static void add_line(struct saved *saved, const struct document_line *read) {
    struct saved_line *line = saved->end;
    line->is_of_file = str_starts_with(read->scope, SAVED_OF_FILE);
    STR_SET(line->scope, "%.*s", (int)sizeof line->scope - 1,
            read->scope + (line->is_of_file ? strlen(SAVED_OF_FILE) : 0));
    STR_SET(line->name, "%s", read->name);
    for (char *at = line->name; line->is_of_file && *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    line->value = memory_require(strndup(read->value, read->length));
    for (struct saved_line *earlier = saved->lines; earlier < saved->end; earlier++)
        if (cancels(line, earlier))
            earlier->state = SAVED_NEEDLESS;
    saved->end++;
}

void saved_parse(struct saved *ret_saved, const char *text) {
    struct document_line line;
    size_t count = 1;
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        count++;
    ret_saved->lines = ret_saved->end = memory_zeroed(count * sizeof *ret_saved->lines);
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        if (document_next(at, &line) != NULL)
            add_line(ret_saved, &line);
}

void saved_free(struct saved *saved) {
    for (struct saved_line *line = saved->lines; line < saved->end; line++)
        free(line->value);
    free(saved->lines);
    *saved = (struct saved){0};
}

char *saved_text(const struct saved *saved) {
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    for (struct saved_line *line = saved->lines; line < saved->end; line++)
        if (line->state == SAVED_WAITS)
            fprintf(out, "%s%s %s %s\n", line->is_of_file ? SAVED_OF_FILE : "", line->scope, line->name, line->value);
    fclose(out);
    require(text != NULL);
    return text;
}

/* ---- kinds of lines ---- */

static bool is_scope_of_setting(const char *scope) {
    return scope[0] == '@' || STR_IS_ONE_OF(scope, "all", "primary", "standbys");
}

bool saved_is_setting(const struct saved_line *line) { return is_scope_of_setting(line->scope); }

static bool names_file(const char *name) {
    const char *end = strrchr(name, '_');
    return end != NULL && STR_IS_ONE_OF(end, "_file", "_dir");
}

bool saved_reaches_out(const struct saved_line *line) {
    const char *name = line->name;
    return str_starts_with(name, "alerts.") || str_starts_with(name, "pgbouncer.") || str_starts_with(name, "dns.") ||
           (str_starts_with(name, "publish.") && names_file(name)) ||
           STR_IS_ONE_OF(name, "publish.hook", "publish.templates", "publish.file_access", "archive_command",
                         "archive_library", "archive_mode");
}

/* The length of the beginning that all names of its group have. */
static size_t measure_group(const char *name) {
    if (STR_IS_ONE_OF(name, "pg_hba", HBA_REMOVED_LIST))
        return strlen("pg_hba");
    if (str_starts_with(name, "ssl_") && (names_file(name) || str_starts_with(name, "ssl_passphrase")))
        return strlen("ssl_");
    if (str_starts_with(name, "alerts.") || str_starts_with(name, "pgbouncer.") || str_starts_with(name, "dns."))
        return strcspn(name, ".");
    return strlen(name);
}

/* Whether one of the two is useless or unsafe without the other, such as a CA without its revocation list. */
static bool saved_belong_together(const struct saved_line *one, const struct saved_line *other) {
    size_t length = measure_group(one->name);
    return length == measure_group(other->name) && strncmp(one->name, other->name, length) == 0;
}

/* ---- a file that the operator has edited ---- */

void saved_undo_windows(char *text) {
    char *to = text;
    for (const char *at = str_skip_mark(text); *at != '\0'; at++)
        if (at[0] != '\r' || (at[1] != '\n' && at[1] != '\0'))
            *to++ = *at;
    *to = '\0';
}

static const char *scope_of(const struct document_line *line) {
    return line->scope + (str_starts_with(line->scope, SAVED_OF_FILE) ? strlen(SAVED_OF_FILE) : 0);
}

static bool has_known_scope(const struct document_line *line) {
    const char *scope = scope_of(line);
    return is_scope_of_setting(scope) || STR_IS_ONE_OF(scope, SAVED_TOKEN, SAVED_BACKUP, SAVED_AUTHORITY) ||
           (STR_IS_ONE_OF(scope, SAVED_HOST, SAVED_SLOT) && line->length == 0);
}

enum likeness { NEW_NAME, SAME_NAME, SAME_NAME_AND_SCOPE, SAME_LINE };

static enum likeness find_most_alike(const char *written, const struct document_line *line) {
    enum likeness best = NEW_NAME;
    struct document_line other;
    for (const char *at = written; *at != '\0'; at = str_next_line(at)) {
        if (document_next(at, &other) == NULL || strcmp(other.name, line->name) != 0 ||
            is_scope_of_setting(scope_of(&other)) != is_scope_of_setting(scope_of(line)))
            continue;
        bool has_value = other.length == line->length && memcmp(other.value, line->value, line->length) == 0;
        enum likeness found = strcmp(scope_of(&other), scope_of(line)) != 0 ? SAME_NAME
                              : has_value                                   ? SAME_LINE
                                                                            : SAME_NAME_AND_SCOPE;
        best = found > best ? found : best;
    }
    return best;
}

/* Returns what is wrong with an edited access rule, or NULL. It looks only for mistakes that PostgreSQL would accept:
 * if PostgreSQL refuses a rule, ttorch records none of them. */
static const char *doubt_rule(const struct document_line *line, enum likeness likeness) {
    char rule[HBA_LINE_MAX];
    if (likeness < SAME_NAME_AND_SCOPE && strcmp(scope_of(line), "all") != 0)
        return "has an access rule, but does not begin with \"all\"";
    (void)hba_read_line(line->value, rule);
    if (rule[0] == '\0')
        return "has an empty access rule";
    return line->value[line->length - 1] == '\\' ? "ends with a backslash, but a rule must be on one line" : NULL;
}

/* Any text can be a mistyped rule, and PostgreSQL accepts any name that has a dot. So only known names pass. */
static const char *doubt_edit(const struct document_line *line, const char *written) {
    enum likeness likeness = find_most_alike(written, line);
    if (likeness == SAME_LINE)
        return NULL;
    if (memmem(line->value, line->length, "pg_hba ", strlen("pg_hba ")) != NULL)
        return "has \"pg_hba\" in its value, so it may be two lines in one";
    if (!is_scope_of_setting(scope_of(line)))
        return "is neither a setting nor as the restore wrote it";
    if (strcmp(line->name, "pg_hba") == 0)
        return doubt_rule(line, likeness);
    if (document_is_list(line->name))
        return "is neither an access rule nor as the restore wrote it";
    return likeness != NEW_NAME || config_place_of(line->name) == CONFIG_OF_CLUSTER
               ? NULL
               : "has a name that is neither pg_hba nor in the backup";
}

const char *saved_find_doubt(const char *text, const char *written, unsigned *ret_number) {
    *ret_number = 1;
    for (const char *at = text; *at != '\0'; at = str_next_line(at), ++*ret_number) {
        struct document_line line;
        if (strspn(at, " \t\r") == strcspn(at, "\n"))
            continue;
        if (document_next(at, &line) == NULL || !has_known_scope(&line))
            return "is not a setting";
        const char *doubt = written != NULL ? doubt_edit(&line, written) : NULL;
        if (doubt != NULL)
            return doubt;
    }
    return NULL;
}

/* ---- two backups ---- */

static bool is_same_line(const struct saved_line *one, const struct saved_line *other) {
    return strcmp(one->scope, other->scope) == 0 && strcmp(one->name, other->name) == 0 &&
           strcmp(one->value, other->value) == 0;
}

bool saved_has(const struct saved *saved, const struct saved_line *wanted) {
    for (const struct saved_line *line = saved->lines; line < saved->end; line++)
        if (line->state != SAVED_NEEDLESS && is_same_line(line, wanted))
            return true;
    return false;
}

static const struct saved_line *next_of_group(const struct saved_line *at, const struct saved_line *end,
                                              const struct saved_line *group) {
    while (at < end && (at->state == SAVED_NEEDLESS || !saved_is_setting(at) || !saved_belong_together(at, group)))
        at++;
    return at;
}

bool saved_agree_on(const struct saved *one, const struct saved *other, const struct saved_line *group) {
    for (const struct saved_line *first = one->lines, *second = other->lines;; first++, second++) {
        first = next_of_group(first, one->end, group);
        second = next_of_group(second, other->end, group);
        if (first == one->end || second == other->end)
            return first == one->end && second == other->end;
        if (!is_same_line(first, second))
            return false;
    }
}

/* ---- recording ---- */

/* Moves the group of the first line to the front, and returns its size. */
static size_t gather_group(struct saved_line **lines, size_t count) {
    size_t size = 1;
    for (size_t i = 1; i < count; i++) {
        struct saved_line *line = lines[i];
        if (!saved_belong_together(lines[0], line))
            continue;
        for (size_t j = i; j > size; j--)
            lines[j] = lines[j - 1];
        lines[size++] = line;
    }
    return size;
}

/* Returns the size of up to `most` groups at the front, and sets `most` to their number. */
static size_t gather_groups(struct saved_line **lines, size_t count, size_t *most) {
    size_t size = 0, groups = 0;
    for (; size < count && groups < *most; groups++)
        size += gather_group(lines + size, count - size);
    *most = groups;
    return size;
}

void saved_record(struct saved_line **lines, size_t count, saved_recorder *record, void *user) {
    for (size_t groups = count; count > 0;) {
        struct error error = {""};
        size_t size = gather_groups(lines, count, &groups);
        bool is_recorded = record(user, lines, size, &error) == OK;
        if (!is_recorded && groups > 1) {
            groups /= 2;
            continue;
        }
        for (size_t i = 0; i < size; i++) {
            lines[i]->state = is_recorded ? SAVED_RESTORED : SAVED_WAITS;
            STR_SET(lines[i]->why, "%s", error.text);
        }
        lines += size;
        count -= size;
        groups = is_recorded ? groups : count;
    }
}
