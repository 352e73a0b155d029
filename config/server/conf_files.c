#include "config/server/conf_files.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "config/config.h"
#include "config/text.h"
#include "postgres/files/conf_line.h"

#define DEPTH_MAX 10 /* as in PostgreSQL */

struct gathering {
    FILE *out;
    const char *own_directory;
    bool is_hba;
    unsigned depth;
    struct error *error;
};

static status gather(struct gathering *gathering, const char *path);

/* ---- names of files ---- */

/* Relative ones start from the directory of the file in which they stand. */
static void find_path(char ret_path[static PATH_MAX], const char *name, const char *from) {
    const char *slash = strrchr(from, '/');
    if (name[0] == '/' || slash == NULL)
        path_format(ret_path, PATH_MAX, "%s", name);
    else
        path_format(ret_path, PATH_MAX, "%.*s/%s", (int)(slash - from), from, name);
}

static bool lies_below(const char *path, const char *directory) {
    char real[PATH_MAX], above[PATH_MAX];
    if (directory == NULL || realpath(path, real) == NULL || realpath(directory, above) == NULL)
        return false;
    return str_starts_with(real, above) && real[strlen(above)] == '/';
}

/* ---- lines "include ..." ---- */

enum directive { NO_DIRECTIVE, INCLUDE, INCLUDE_IF_EXISTS, INCLUDE_DIR };

/* Reads "name = 'value'" in all its forms; a line of pg_hba.conf has double quotes. */
static bool read_pair(const char *line, char *ret_name, size_t name_size, char *ret_value, size_t value_size) {
    const char *at = conf_read_name(line, ret_name, name_size);
    if (at != NULL)
        conf_read_value(at, ret_value, value_size);
    return at != NULL;
}

static enum directive find_directive(const char *line, char ret_value[static PATH_MAX]) {
    static const char *const names[] = {[INCLUDE] = "include", "include_if_exists", "include_dir"};
    char name[32];
    if (!read_pair(line, name, sizeof name, ret_value, PATH_MAX) || ret_value[0] == '\0')
        return NO_DIRECTIVE;
    for (enum directive i = INCLUDE; i <= INCLUDE_DIR; i++)
        if (strcasecmp(name, names[i]) == 0)
            return i;
    return NO_DIRECTIVE;
}

static int is_conf(const struct dirent *entry) {
    return entry->d_name[0] != '.' && str_ends_with(entry->d_name, ".conf");
}

static int compare_names(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}

static status gather_directory(struct gathering *gathering, const char *directory) {
    auto_free struct dirent **entries = NULL;
    int count = scandir(directory, &entries, is_conf, compare_names);
    status result = count >= 0 ? OK : error_set(gathering->error, "%s: %s", directory, strerror(errno));
    for (int i = 0; i < count; i++) {
        char path[PATH_MAX + 256];
        path_format(path, sizeof path, "%s/%s", directory, entries[i]->d_name);
        if (result == OK)
            result = gather(gathering, path);
        free(entries[i]);
    }
    return result;
}

static status gather_named(struct gathering *gathering, enum directive directive, const char *path) {
    fprintf(gathering->out, "# from %s:\n", path);
    if (directive == INCLUDE_DIR)
        return gather_directory(gathering, path);
    return directive == INCLUDE_IF_EXISTS && !file_exists(path) ? OK : gather(gathering, path);
}

/* ---- @FILE ---- */

static bool ends_word(char c) { return c == '\0' || strchr(" \t\r\n,", c) != NULL; }

/* Copies a word with its quotes, or only measures it if `out` is NULL. Returns what follows. */
static const char *copy_word(FILE *out, const char *at) {
    for (bool quoted = false; *at != '\0' && (quoted ? *at != '\n' : !ends_word(*at)); at++) {
        quoted ^= *at == '"';
        if (out != NULL)
            fputc(*at, out);
    }
    return at;
}

static status write_words(struct gathering *gathering, const char *path, bool *is_first);

/* `at` is an @. Writes the words of that file, with commas between them. */
static status write_words_of(struct gathering *gathering, const char **at, const char *from, bool *is_first) {
    char name[PATH_MAX], path[PATH_MAX];
    const char *end = copy_word(NULL, *at);
    size_t used = 0;
    for (const char *c = *at + 1; c < end && used + 1 < sizeof name; c++)
        if (*c != '"')
            name[used++] = *c;
    name[used] = '\0';
    *at = end;
    find_path(path, name, from);
    return write_words(gathering, path, is_first);
}

static status write_words(struct gathering *gathering, const char *path, bool *is_first) {
    auto_free char *text = gathering->depth < DEPTH_MAX ? file_read(path) : NULL;
    if (text == NULL)
        return error_set(gathering->error, "%s: %s", path,
                         gathering->depth < DEPTH_MAX ? strerror(errno) : "names itself");
    status result = OK;
    gathering->depth++;
    for (const char *at = text + strspn(text, " \t\r\n,"); *at != '\0' && result == OK; at += strspn(at, " \t\r\n,")) {
        if (*at == '#') {
            at += strcspn(at, "\n");
            continue;
        }
        if (*at == '@' && !ends_word(at[1])) {
            result = write_words_of(gathering, &at, path, is_first);
            continue;
        }
        fputs(*is_first ? "" : ",", gathering->out);
        *is_first = false;
        at = copy_word(gathering->out, at);
    }
    gathering->depth--;
    return result;
}

/* A line of pg_hba.conf. Its end is written, too. */
static status write_hba_line(struct gathering *gathering, const char *line, size_t length, const char *path) {
    const char *end = line + length;
    while (line < end && *line != '#') {
        if (*line == '@' && !ends_word(line[1])) {
            bool is_first = true;
            if (write_words_of(gathering, &line, path, &is_first) == FAILED)
                return FAILED;
            fputs(is_first ? "\"\"" : "", gathering->out); /* nobody */
        } else if (ends_word(*line))
            fputc(*line++, gathering->out);
        else
            line = copy_word(gathering->out, line);
    }
    fwrite(line, 1, line < end ? (size_t)(end - line) : 0, gathering->out);
    return OK;
}

static bool names_own_files(const char *line, size_t length, const char *path, const char *own_directory) {
    const char *at = memchr(line, '@', length);
    char target[PATH_MAX];
    if (at == NULL)
        return true;
    find_path(target, STR_FORMAT("%.*s", (int)strcspn(at + 1, " \t\r\n,\""), at + 1), path);
    return lies_below(target, own_directory);
}

/* ---- a whole file ---- */

static status gather_line(struct gathering *gathering, const char *line, size_t length, const char *path) {
    char value[PATH_MAX], target[PATH_MAX];
    bool is_ours = memmem(line, length, MANAGED_LINE, strlen(MANAGED_LINE)) != NULL;
    enum directive directive = is_ours ? NO_DIRECTIVE : find_directive(line, value);
    if (directive != NO_DIRECTIVE) {
        find_path(target, value, path);
        if (gathering->depth > 1 || !lies_below(target, gathering->own_directory))
            return gather_named(gathering, directive, target);
    } else if (gathering->is_hba && !is_ours && !names_own_files(line, length, path, gathering->own_directory))
        return write_hba_line(gathering, line, length, path);
    fwrite(line, 1, length, gathering->out);
    return OK;
}

static status gather(struct gathering *gathering, const char *path) {
    auto_free char *text = gathering->depth < DEPTH_MAX ? file_read(path) : NULL;
    if (text == NULL)
        return error_set(gathering->error, "%s: %s", path,
                         gathering->depth < DEPTH_MAX ? strerror(errno) : "includes itself");
    status result = OK;
    gathering->depth++;
    for (const char *line = text; *line != '\0' && result == OK; line = str_next_line(line))
        result = gather_line(gathering, line, (size_t)(str_next_line(line) - line), path);
    gathering->depth--;
    size_t length = strlen(text);
    if (gathering->depth > 0 && length > 0 && text[length - 1] != '\n')
        fputc('\n', gathering->out);
    return result;
}

static char *gather_all(const char *path, const char *own_directory, bool is_hba, struct error *error) {
    char *text = NULL;
    struct gathering gathering = {STR_STREAM_REQUIRED(&text), own_directory, is_hba, 0, error};
    return text_close(gathering.out, &text, gather(&gathering, path) == OK);
}

char *conf_gather(const char *path, const char *own_directory, struct error *error) {
    return gather_all(path, own_directory, false, error);
}

char *hba_gather(const char *path, const char *own_directory, struct error *error) {
    return gather_all(path, own_directory, true, error);
}

bool conf_value_in(const char *text, const char *name, char *ret_value, size_t size) {
    char found[64], value[PATH_MAX];
    bool has = false;
    for (const char *line = text; line != NULL && *line != '\0'; line = str_next_line(line)) {
        if (!read_pair(line, found, sizeof found, value, sizeof value) || strcasecmp(found, name) != 0)
            continue;
        str_print(ret_value, size, "%s", value);
        has = true;
    }
    return has;
}

bool conf_value(const char *path, const char *name, char *ret_value, size_t size) {
    auto_free char *text = file_read(path);
    return conf_value_in(text, name, ret_value, size);
}
