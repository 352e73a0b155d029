#include "base/platform/platform.h"

#include <glob.h>
#include <strings.h>

#include "base/file.h"
#include "base/named.h"
#include "postgres/files/conf_line.h"

#define INCLUDES_MAX 100 /* files that one search reads; a file can include itself */

/* An adopted server includes this file. Its data_directory is wrong on purpose, so that a copy cannot start with it. */
#define OWN_SETTINGS "/postgresql/ttorch.conf"

/* Which family of Linux distributions this host belongs to, by its os-release. */
enum family distribution_find_family(void) {
    char id[64] = "", like[128] = "";
    const char *path = file_exists(PLATFORM_PATH("%s", "/etc/os-release")) ? "/etc/os-release" : "/usr/lib/os-release";
    platform_read_variable(path, "ID", id, sizeof id);
    platform_read_variable(path, "ID_LIKE", like, sizeof like);
    char *rest = STR_FORMAT("%s %s", id, like);
    for (const char *name; (name = strsep(&rest, " ")) != NULL;) {
        if (STR_IS_ONE_OF(name, "debian", "ubuntu"))
            return FAMILY_DEBIAN;
        if (STR_IS_ONE_OF(name, "rhel", "fedora", "centos"))
            return FAMILY_RHEL;
    }
    return FAMILY_OTHER;
}

const char *platform_root = "";

struct words words_format(const char *format, ...) {
    struct words words;
    STR_FORMAT_ARGUMENTS(words.text, sizeof words.text, format);
    return words;
}

/* Copies a value without its quotes. A value without quotes ends at the end of its line. */
static void copy_value(const char *at, char *ret_value, size_t size) {
    bool is_quoted = *at == '"' || *at == '\'';
    size_t length = strcspn(at + is_quoted, !is_quoted ? "\r\n" : *at == '"' ? "\"\n" : "'\n");
    while (!is_quoted && length > 0 && strchr(" \t", at[length - 1]) != NULL)
        length--;
    str_print(ret_value, size, "%.*s", (int)length, at + is_quoted);
}

void platform_read_variable(const char *path, const char *name, char *ret_value, size_t size) {
    size_t bytes;
    auto_free char *text = named_read(PLATFORM_PATH("%s", path), &bytes);
    for (const char *line = str_skip_mark(text != NULL ? text : ""); *line != '\0'; line = str_next_line(line)) {
        const char *at = line + strspn(line, " \t");
        if (!str_starts_with(at, name))
            continue;
        at += strlen(name);
        at += strspn(at, " \t");
        if (*at == '=')
            copy_value(at + 1 + strspn(at + 1, " \t"), ret_value, size);
    }
}

struct search {
    const char *name;
    char *value;
    size_t size;
    unsigned files;
};

static void search_file(struct search *search, const char *path) {
    auto_free char *text = search->files++ < INCLUDES_MAX ? file_read(PLATFORM_PATH("%s", path)) : NULL;
    const char *slash = strrchr(path, '/');
    for (const char *line = text != NULL ? text : ""; *line != '\0'; line = str_next_line(line)) {
        char name[64], value[1024];
        const char *at = conf_read_name(line, name, sizeof name);
        if (at == NULL)
            continue;
        conf_read_value(at, value, sizeof value);
        if (strcasecmp(name, search->name) == 0)
            str_print(search->value, search->size, "%s", value);
        if (strncasecmp(name, "include", strlen("include")) != 0 || slash == NULL ||
            strstr(value, OWN_SETTINGS) != NULL)
            continue;
        glob_t found;
        const char *pattern = PLATFORM_PATH("%.*s%s%s", value[0] == '/' ? 0 : (int)(slash + 1 - path), path, value,
                                            strcasecmp(name, "include_dir") == 0 ? "/*.conf" : "");
        if (glob(pattern, 0, NULL, &found) != 0)
            continue;
        for (size_t i = 0; i < found.gl_pathc; i++)
            search_file(search, found.gl_pathv[i] + strlen(platform_root));
        globfree(&found);
    }
}

void platform_read_setting(const char *path, const char *name, char *ret_value, size_t size) {
    search_file(&(struct search){.name = name, .value = ret_value, .size = size}, path);
}
