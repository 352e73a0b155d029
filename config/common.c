#include "config/common.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/nearest.h"
#include "base/str.h"
#include "config/edit.h"
#include "config/settings.h"
#include "config/tree.h"

/* ---- which settings ---- */

/* The extension "http" has the same prefix as one of ttorch's sections. */
static bool is_of_extension(const char *name) {
    return STR_IS_ONE_OF(name, "http.timeout_msec", "http.keepalive") || str_starts_with(name, "http.curlopt_");
}

enum config_place config_place_of(const char *name) {
    if (is_of_extension(name))
        return CONFIG_NO_SETTING;
    const struct setting *setting = setting_find(name);
    const char *section = STR_FORMAT("%.*s", (int)strcspn(name, "."), name);
    if (setting == NULL)
        return strchr(name, '.') != NULL && (config_is_section(section) || strcmp(section, "members") == 0)
                   ? CONFIG_NOWHERE
                   : CONFIG_NO_SETTING;
    return setting->of_cluster ? CONFIG_OF_CLUSTER : CONFIG_OF_HOST;
}

/* Returns NULL if the name does not begin with a word of ttorch's files or commands. */
static const char *find_remedy(const char *name) {
    static const char *const words[][2] = {{"settings.", "leave out \"settings.\""},
                                           {"parameters.", "leave out \"parameters.\""},
                                           {"primary_parameters.", "use --primary and the parameter's own name"},
                                           {"standby_parameters.", "use --standbys and the parameter's own name"},
                                           {"backup.", "use the options of \"ttorch backup enable\""},
                                           {"backups.", "use the options of \"ttorch backup enable\""},
                                           {"ttorch.", "leave out \"ttorch.\""}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (str_starts_with(name, words[i][0]))
            return words[i][1];
    return NULL;
}

/* Returns the setting that differs from `name` only by a slip in its first word, such as "probes.timeout". */
static const char *find_misspelt(const char *name) {
    char word[KEY_TEXT_MAX], section[KEY_TEXT_MAX];
    size_t length = strcspn(name, ".");
    STR_SET(word, "%.*s", (int)length, name);
    for (unsigned i = 0; i < settings_count && length >= 4 && name[length] == '.'; i++) {
        const char *path = settings[i].path;
        STR_SET(section, "%.*s", (int)strcspn(path, "."), path);
        if (path[0] == name[0] && strcmp(path + strlen(section), name + length) == 0 &&
            nearest_name(word, (const char *const[]){section, NULL}) != NULL)
            return path;
    }
    return NULL;
}

bool config_is_mistaken(const char *name, char *ret_fault, size_t size) {
    const char *remedy = find_remedy(name), *meant = find_misspelt(name);
    if (remedy != NULL)
        str_print(ret_fault, size, "%.60s would have no effect; %s", name, remedy);
    else if (meant != NULL)
        str_print(ret_fault, size, "unknown setting %.60s; did you mean %s?", name, meant);
    return remedy != NULL || meant != NULL;
}

bool config_nearest(const char *name, char *ret_words, size_t size) {
    char prefix[KEY_TEXT_MAX] = "";
    const char *dot = strrchr(name, '.');
    for (const struct setting *setting = settings; setting < settings + settings_count; setting++)
        if (str_starts_with(setting->path, STR_FORMAT("%s.", name))) /* the name of a section */
            return snprintf(ret_words, size, "%s", setting->path) > 0;
    if (dot != NULL)
        STR_SET(prefix, "%.*s", (int)(dot - name + 1), name);
    return setting_nearest(prefix, dot != NULL ? dot + 1 : name, ret_words, size);
}

/* ---- the lines ---- */

struct common_line {
    char scope[NAME_MAX_LENGTH + 2], name[KEY_TEXT_MAX], value[1024];
};

/* Reads the next line that has a setting of ttorch; NULL: there is none. */
static const char *next_line(const char *at, struct common_line *ret_line) {
    while (*at != '\0') {
        int length = (int)strcspn(at, "\n"), value = 0;
        const char *line = at;
        at = str_next_line(at);
        if (sscanf(line, "%32[^ \n] %95[^ \n]%n", ret_line->scope, ret_line->name, &value) != 2 ||
            config_place_of(ret_line->name) != CONFIG_OF_CLUSTER)
            continue;
        value += line[value] == ' ';
        STR_SET(ret_line->value, "%.*s", length > value ? length - value : 0, line + value);
        return at;
    }
    return NULL;
}

/* Lists and sections are written as YAML in one line; all else is a text, whatever YAML would make of it. */
static status put(char **text, const struct common_line *line, struct error *error) {
    if (line->value[0] == '[' || line->value[0] == '{')
        return settings_put(text, line->name, line->value, error);
    auto_free char *value = tree_quoted(line->value, true);
    return settings_put(text, line->name, value, error);
}

/* What is said for this member counts more than what is said for all. */
char *common_add(const char *text, const char *common, const char *member) {
    char unused[2], *result = NULL;
    struct common_line line;
    for (unsigned own = 0; own < 2; own++)
        for (const char *at = common; (at = next_line(at, &line)) != NULL;) {
            bool is_own = line.scope[0] == '@' && strcmp(line.scope + 1, member) == 0;
            if ((own == 1 ? !is_own : strcmp(line.scope, "all") != 0) ||
                settings_look(text, line.name, unused, sizeof unused))
                continue;
            if (result == NULL)
                result = memory_copy_text(text);
            (void)!put(&result, &line, NULL); /* a setting that cannot be added stays as it is without it */
        }
    return result;
}

char *common_replace(const char *text, const char **draft, char *ret_name, size_t size) {
    struct common_line line;
    while ((*draft = next_line(*draft, &line)) != NULL) {
        char *result = line.scope[0] == '+' ? memory_copy_text(text) : NULL;
        if (result != NULL && put(&result, &line, NULL) == OK) {
            str_print(ret_name, size, "%s", line.name);
            return result;
        }
        free(result);
    }
    return NULL;
}

bool common_is_same(const char *common, const char *other) {
    struct common_line a, b;
    do {
        common = next_line(common, &a);
        other = next_line(other, &b);
        if (common == NULL || other == NULL)
            return common == other;
    } while (strcmp(a.scope, b.scope) == 0 && strcmp(a.name, b.name) == 0 && strcmp(a.value, b.value) == 0);
    return false;
}
