#include "cli/config_file.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/lookalike.h"
#include "cli/config_core.h"
#include "cli/config_lines.h"
#include "cli/config_order.h"
#include "cli/text.h"
#include "config/config.h"
#include "config/tree.h"
#include "model/document.h"

enum content { PARAMETERS, HBA, REMOVED_HBA, IDENT, SETTINGS };

static const struct section {
    const char *key, *scope; /* scope NULL: in the section of a member, too */
    enum content content;
} sections[] = {
    {"parameters", "all", PARAMETERS},
    {"primary_parameters", "primary", PARAMETERS},
    {"standby_parameters", "standbys", PARAMETERS},
    {"hba", "all", HBA},
    {"primary_hba", "primary", HBA},
    {"standby_hba", "standbys", HBA},
    {"removed_hba", "all", REMOVED_HBA},
    {"primary_removed_hba", "primary", REMOVED_HBA},
    {"standby_removed_hba", "standbys", REMOVED_HBA},
    {"ident", "all", IDENT},
    {"primary_ident", "primary", IDENT},
    {"standby_ident", "standbys", IDENT},
    {"settings", "all", SETTINGS},
};
#define SECTIONS (sizeof sections / sizeof *sections)

/* One list with the access rules of all scopes. It stands in place of the sections for them, which have no order
 * between each other. */
#define ORDERED "ordered_hba"

static const char *const core[] = {"durability", "lease", "max_loss"}; /* they always have a value */

static const char *const list_names[] = {[HBA] = "pg_hba", [REMOVED_HBA] = HBA_REMOVED_LIST, [IDENT] = "pg_ident"};

static bool is_list(enum content content) { return content == HBA || content == REMOVED_HBA || content == IDENT; }

static enum content content_of(const char *name) {
    return strcmp(name, "pg_hba") == 0                  ? HBA
           : strcmp(name, HBA_REMOVED_LIST) == 0        ? REMOVED_HBA
           : strcmp(name, "pg_ident") == 0              ? IDENT
           : config_place_of(name) != CONFIG_NO_SETTING ? SETTINGS
                                                        : PARAMETERS;
}

static bool is_in(const json_t *setting, const char *scope, enum content content) {
    return strcmp(text_of(setting, "scope"), scope) == 0 && content_of(text_of(setting, "name")) == content;
}

/* ---- writing ---- */

/* Without quotes every program that reads YAML takes it for this very text. */
static bool is_plain(const char *value) {
    static const char *const words[] = {"null", "y", "n", "yes", "no", "on", "off", "true", "false"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strcasecmp(value, words[i]) == 0)
            return false;
    return isalnum((unsigned char)*value) && value[strlen(value) - 1] != ' ' &&
           value[strspn(value, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./- ")] == '\0';
}

/* Lists and sections of ttorch's settings are YAML already. */
static void print_value(FILE *out, const char *value, enum content content) {
    bool is_yaml = content == SETTINGS && (*value == '{' || *value == '[');
    char *quoted = is_yaml || is_plain(value) ? strdup(value) : tree_quoted(value, true);
    fprintf(out, "%s\n", quoted != NULL ? quoted : "");
    free(quoted);
}

static void print_section(FILE *out, const json_t *config, const char *key, const char *scope, enum content content,
                          int indent) {
    size_t i, count = 0;
    const json_t *setting;
    json_array_foreach(json_object_get(config, "settings"), i, setting) {
        if (!is_in(setting, scope, content))
            continue;
        if (count++ == 0)
            fprintf(out, "%*s%s:\n", indent, "", key);
        if (is_list(content))
            fprintf(out, "%*s  - ", indent, "");
        else
            fprintf(out, "%*s  %s: ", indent, "", text_of(setting, "name"));
        print_value(out, text_of(setting, "value"), content);
    }
}

static bool is_access_rule(const json_t *setting) { return content_of(text_of(setting, "name")) == HBA; }

static void print_ordered(FILE *out, const json_t *config) {
    size_t i;
    const json_t *setting;
    fputs(ORDERED ":\n", out);
    json_array_foreach(json_object_get(config, "settings"), i, setting) {
        const char *scope = text_of(setting, "scope");
        if (!is_access_rule(setting))
            continue;
        fputs("  - ", out);
        if (strcmp(scope, "all") != 0)
            fprintf(out, "%s%s: ", scope[0] == '@' ? "member " : "", scope + (scope[0] == '@'));
        print_value(out, text_of(setting, "value"), HBA);
    }
}

/* The next member with settings of its own, in the order of the names; NULL: there is none behind `after`. Access rules
 * do not count. */
static const char *next_member(const json_t *config, const char *after) {
    const char *next = NULL;
    size_t i;
    const json_t *setting;
    json_array_foreach(json_object_get(config, "settings"), i, setting) {
        const char *scope = text_of(setting, "scope");
        if (scope[0] == '@' && !is_access_rule(setting) && strcmp(scope, after) > 0 &&
            (next == NULL || strcmp(scope, next) < 0))
            next = scope;
    }
    return next;
}

void config_file_print(FILE *out, const json_t *config) {
    const char *member = "";
    bool is_ordered = config_order_has_other_scopes(config, "all");
    for (size_t i = 0; i < SECTIONS; i++)
        if (sections[i].content != SETTINGS && (sections[i].content != HBA || !is_ordered))
            print_section(out, config, sections[i].key, sections[i].scope, sections[i].content, 0);
    if (is_ordered)
        print_ordered(out, config);
    char buffer[TEXT_MAX];
    fputs("settings:\n", out);
    for (size_t i = 0; i < sizeof core / sizeof *core; i++)
        fprintf(out, "  %s: %s\n", core[i], config_core_value(config, core[i], buffer));
    size_t i;
    const json_t *setting;
    json_array_foreach(json_object_get(config, "settings"), i, setting) {
        if (!is_in(setting, "all", SETTINGS))
            continue;
        fprintf(out, "  %s: ", text_of(setting, "name"));
        print_value(out, text_of(setting, "value"), SETTINGS);
    }
    while ((member = next_member(config, member)) != NULL) {
        fprintf(out, "%s  %s:\n", next_member(config, "") == member ? "members:\n" : "", member + 1);
        for (i = 0; i < SECTIONS; i++)
            if (strcmp(sections[i].scope, "all") == 0 && sections[i].content != HBA)
                print_section(out, config, sections[i].key, member, sections[i].content, 4);
    }
}

/* ---- comparing ---- */

struct comparison {
    FILE *out;
    const struct tree *tree;
    const json_t *config;
    const char *key, *scope;
    enum content content;
    enum omitted omitted;
    bool is_ordered; /* the file has ORDERED */
};

/* An error with its line in the file. */
__attribute__((format(printf, 4, 5))) static status refuse(const struct tree *tree, unsigned node, struct error *error,
                                                           const char *format, ...) {
    char text[ERROR_TEXT_MAX / 2], hint[ERROR_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    unsigned line = tree_line(tree, node);
    (void)error_set(error, "line %u: %s", line, text);
    if (lookalike_explain(tree->text, strlen(tree->text), line, line, hint, sizeof hint))
        (void)error_hint(error, "%s", hint);
    return FAILED;
}

static char *lower(const char *text) {
    char *copy = strdup(text);
    for (char *at = copy; at != NULL && *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    return copy;
}

/* A scalar as it is, anything else as YAML in one line; to be freed. */
static char *value_text(const struct tree *tree, unsigned node) {
    char *text = NULL;
    size_t length;
    if (tree->nodes[node].kind == TREE_SCALAR)
        return strdup(tree->nodes[node].value != NULL ? tree->nodes[node].value : "");
    FILE *out = open_memstream(&text, &length);
    if (out == NULL)
        return NULL;
    (void)!tree_write_line(out, tree, node, false);
    fclose(out);
    return text;
}

static status compare_values(const struct comparison *with, unsigned node, struct error *error) {
    const struct tree *tree = with->tree;
    size_t i;
    const json_t *setting;
    if (!tree_is_nothing(tree, node) && tree->nodes[node].kind != TREE_SECTION)
        return refuse(tree, node, error, "%s: expected names and values", with->key);
    json_array_foreach(json_object_get(with->config, "settings"), i, setting) {
        const char *name = text_of(setting, "name");
        if (is_in(setting, with->scope, with->content) &&
            (tree_is_nothing(tree, node) || tree_find(tree, node, name, strlen(name)) == 0))
            fprintf(with->out, "-%s %s\n", with->scope, name);
    }
    if (tree_is_nothing(tree, node))
        return OK;
    for (unsigned key = tree->nodes[node].first; key != 0; key = tree->nodes[tree->nodes[key].next].next) {
        unsigned value = tree_resolve(tree, tree->nodes[key].next);
        const char *written = tree->nodes[key].value;
        if (written == NULL || (with->content == PARAMETERS && tree->nodes[value].kind != TREE_SCALAR))
            return refuse(tree, key, error, "%s: %s needs one value", with->key,
                          written != NULL ? written : "a parameter");
        if (tree_is_nothing(tree, value)) {
            (void)refuse(tree, key, error, "%s: %s has no value", with->key, written);
            return error_hint(error, config_core_value(NULL, written, (char[TEXT_MAX]){0}) != NULL
                                         ? "Write the value that you want."
                                         : "Remove the line to unset it, or write '' for an empty text.");
        }
        if (with->content == PARAMETERS && config_place_of(written) != CONFIG_NO_SETTING)
            return refuse(tree, key, error, "%s: %s is a setting of ttorch; it belongs below \"settings\"", with->key,
                          written);
        char *name = lower(written), *text = value_text(tree, value);
        const char *known = config_value(with->config, with->scope, name);
        if (text != NULL && strchr(text, '\n') != NULL) {
            free(name);
            free(text);
            return refuse(tree, key, error, "%s: %s must be one line", with->key, written);
        }
        if ((known == NULL || strcmp(known, text) != 0) && !config_core_is(with->config, name, text))
            fprintf(with->out, "+%s %s %s\n", with->scope, name, text);
        free(name);
        free(text);
    }
    return OK;
}

/* Their order counts, so a list that differs is written anew. */
static status compare_lines(const struct comparison *with, unsigned node, struct error *error) {
    const struct tree *tree = with->tree;
    const char *name = list_names[with->content];
    size_t i;
    const json_t *setting;
    bool differs = false;
    if (!tree_is_nothing(tree, node) && tree->nodes[node].kind != TREE_LIST)
        return refuse(tree, node, error, "%s: expected a list of lines", with->key);
    unsigned item = tree_is_nothing(tree, node) ? 0 : tree->nodes[node].first;
    json_array_foreach(json_object_get(with->config, "settings"), i, setting) {
        if (!is_in(setting, with->scope, with->content))
            continue;
        const char *wanted = item != 0 ? tree->nodes[tree_resolve(tree, item)].value : NULL;
        differs = differs || wanted == NULL || strcmp(wanted, text_of(setting, "value")) != 0;
        item = item != 0 ? tree->nodes[item].next : 0;
    }
    if (!differs && item == 0)
        return OK;
    if (config_value(with->config, with->scope, name) != NULL || strcmp(name, "pg_hba") == 0) /* see config_order.h */
        fprintf(with->out, "-%s %s\n", with->scope, name);
    for (item = tree_is_nothing(tree, node) ? 0 : tree->nodes[node].first; item != 0; item = tree->nodes[item].next) {
        const char *line = tree->nodes[tree_resolve(tree, item)].value;
        if (line == NULL || strchr(line, '\n') != NULL)
            return refuse(tree, item, error, "%s: each entry must be one line of text", with->key);
        fprintf(with->out, "+%s %s %s\n", with->scope, name, line);
    }
    return OK;
}

static status compare_section(struct comparison *with, const struct section *section, const char *member, unsigned node,
                              struct error *error) {
    with->key = section->key;
    with->scope = member != NULL ? member : section->scope;
    with->content = section->content;
    if (section->content == HBA && with->is_ordered)
        return node == 0 ? OK
                         : refuse(with->tree, node, error, "%s: the file has " ORDERED "; move these lines there",
                                  section->key);
    return is_list(with->content) ? compare_lines(with, node, error) : compare_values(with, node, error);
}

static status remove_omitted(struct comparison *with, unsigned root, const char *member, struct error *error) {
    for (const struct section *section = sections; section < sections + SECTIONS; section++) {
        bool is_there =
            !tree_is_nothing(with->tree, root) && tree_find(with->tree, root, section->key, strlen(section->key)) != 0;
        if (!is_there && (member == NULL || strcmp(section->scope, "all") == 0) &&
            compare_section(with, section, member, 0, error) != OK)
            return FAILED;
    }
    return OK;
}

/* The sections of the file, or those of a member, whose scope is "@m2". */
static status compare_sections(struct comparison *with, unsigned root, const char *member, struct error *error) {
    const struct tree *tree = with->tree;
    for (unsigned key = tree_is_nothing(tree, root) ? 0 : tree->nodes[root].first; key != 0;
         key = tree->nodes[tree->nodes[key].next].next) {
        const char *name = tree->nodes[key].value != NULL ? tree->nodes[key].value : "";
        size_t i = 0;
        while (i < SECTIONS &&
               (strcmp(sections[i].key, name) != 0 || (member != NULL && strcmp(sections[i].scope, "all") != 0)))
            i++;
        if (i == SECTIONS && member == NULL && (strcmp(name, "members") == 0 || strcmp(name, ORDERED) == 0))
            continue;
        if (i == SECTIONS)
            return refuse(
                tree, key, error, "unknown section \"%.60s\"; valid are parameters, hba, ident and settings%s", name,
                member == NULL ? ", primary_parameters, standby_parameters, primary_hba and so on, and members"
                               : " of a member");
        if (compare_section(with, &sections[i], member, tree_resolve(tree, tree->nodes[key].next), error) != OK)
            return FAILED;
    }
    return with->omitted == OMITTED_IS_REMOVED ? remove_omitted(with, root, member, error) : OK;
}

static status compare_members(struct comparison *with, unsigned node, struct error *error) {
    const struct tree *tree = with->tree;
    size_t i;
    const json_t *setting;
    char scope[80];
    if (!tree_is_nothing(tree, node) && tree->nodes[node].kind != TREE_SECTION)
        return refuse(tree, node, error, "members: expected names of members, with their settings");
    json_array_foreach(json_object_get(with->config, "settings"), i, setting) {
        const char *of = text_of(setting, "scope");
        if (of[0] == '@' && !(with->is_ordered && is_access_rule(setting)) &&
            (tree_is_nothing(tree, node) || tree_find(tree, node, of + 1, strlen(of + 1)) == 0))
            fprintf(with->out, "-%s %s\n", of, text_of(setting, "name"));
    }
    for (unsigned key = tree_is_nothing(tree, node) ? 0 : tree->nodes[node].first; key != 0;
         key = tree->nodes[tree->nodes[key].next].next) {
        unsigned value = tree_resolve(tree, tree->nodes[key].next);
        snprintf(scope, sizeof scope, "@%.70s", tree->nodes[key].value != NULL ? tree->nodes[key].value : "");
        if (!tree_is_nothing(tree, value) && tree->nodes[value].kind != TREE_SECTION)
            return refuse(tree, value, error, "members: %s: expected sections such as parameters", scope + 1);
        if (compare_sections(with, value, scope, error) != OK)
            return FAILED;
    }
    return OK;
}

/* An entry is a line, or "primary: LINE", "standbys: LINE" or "member m2: LINE". */
static status write_ordered_line(const struct comparison *with, unsigned item, struct error *error) {
    const struct tree *tree = with->tree;
    const struct tree_node *node = &tree->nodes[tree_resolve(tree, item)];
    char scope[80] = "all";
    if (node->kind == TREE_SECTION && node->first != 0) {
        const struct tree_node *key = &tree->nodes[node->first];
        const char *name = key->value != NULL ? key->value : "";
        bool is_member = strncmp(name, "member ", 7) == 0 && name[7] != '\0' && strpbrk(name + 7, " \t\n") == NULL;
        if (tree->nodes[key->next].next != 0 ||
            (!is_member && strcmp(name, "primary") != 0 && strcmp(name, "standbys") != 0))
            return refuse(tree, item, error,
                          ORDERED ": expected a line, \"primary: LINE\", \"standbys: LINE\" or \"member NAME: LINE\"");
        snprintf(scope, sizeof scope, "%s%.70s", is_member ? "@" : "", is_member ? name + 7 : name);
        node = &tree->nodes[tree_resolve(tree, key->next)];
    }
    if (node->kind != TREE_SCALAR || node->value[0] == '\0' || strchr(node->value, '\n') != NULL)
        return refuse(tree, item, error, ORDERED ": each entry must be one line of text");
    fprintf(with->out, "+%s pg_hba %s\n", scope, node->value);
    return OK;
}

static status write_ordered(const struct comparison *with, unsigned node, struct error *error) {
    const struct tree *tree = with->tree;
    size_t i;
    const json_t *setting;
    if (!tree_is_nothing(tree, node) && tree->nodes[node].kind != TREE_LIST)
        return refuse(tree, node, error, ORDERED ": expected a list of lines");
    json_array_foreach(json_object_get(with->config, "settings"), i, setting) {
        if (is_access_rule(setting))
            fprintf(with->out, "-%s pg_hba\n", text_of(setting, "scope"));
    }
    for (unsigned item = tree_is_nothing(tree, node) ? 0 : tree->nodes[node].first; item != 0;
         item = tree->nodes[item].next)
        if (write_ordered_line(with, item, error) != OK)
            return FAILED;
    return OK;
}

static status check_core_is_there(const struct tree *tree, struct error *error) {
    unsigned key = tree_find(tree, 1, "settings", strlen("settings"));
    unsigned node = key != 0 ? tree_resolve(tree, tree->nodes[key].next) : 0;
    for (size_t i = 0; i < sizeof core / sizeof *core; i++)
        if (tree_is_nothing(tree, node) || tree_find(tree, node, core[i], strlen(core[i])) == 0) {
            (void)error_set(error, "%s cannot be removed, because it always has a value", core[i]);
            return error_hint(error, "Put it back below \"settings\", with the value that you want.");
        }
    return OK;
}

static status compare_file(struct comparison *with, struct error *error) {
    const struct tree *tree = with->tree;
    unsigned members = tree_find(tree, 1, "members", strlen("members")),
             ordered = tree_find(tree, 1, ORDERED, strlen(ORDERED));
    with->is_ordered = ordered != 0;
    if (compare_sections(with, 1, NULL, error) != OK ||
        (ordered != 0 && write_ordered(with, tree_resolve(tree, tree->nodes[ordered].next), error) != OK))
        return FAILED;
    if (with->omitted == OMITTED_IS_REMOVED && check_core_is_there(tree, error) != OK)
        return FAILED;
    if (members == 0 && with->omitted == OMITTED_STAYS)
        return OK;
    return compare_members(with, members != 0 ? tree_resolve(tree, tree->nodes[members].next) : 0, error);
}

/* Else “text” would mean the quotation marks, too. */
static status check_lookalikes(const struct tree *tree, struct error *error) {
    struct lookalike found;
    for (unsigned i = 1; i < tree->count; i++)
        if (tree->nodes[i].kind == TREE_SCALAR && tree->nodes[i].is_plain && tree->nodes[i].value != NULL &&
            lookalike_encloses(tree->nodes[i].value, &found))
            return refuse(tree, i, error, "\"%.40s\" %s with %s", tree->nodes[i].value,
                          found.at == 0 ? "begins" : "ends", found.name);
    return OK;
}

status config_file_compare(const char *text, const json_t *config, enum omitted omitted, char **ret_change,
                           struct error *error) {
    struct tree tree;
    char *lines = NULL;
    size_t length;
    if (tree_read(&tree, text, error) != OK)
        return FAILED;
    struct comparison with = {
        .out = open_memstream(&lines, &length), .tree = &tree, .config = config, .omitted = omitted};
    status result = with.out != NULL ? OK : error_set(error, "out of memory");
    if (result == OK)
        result = tree_has_settings(&tree, error) ? check_lookalikes(&tree, error) : FAILED;
    if (result == OK && tree.count == 1) {
        result = error_set(error, "the file has no settings");
        (void)error_hint(error, "\"ttorch config show --yaml\" prints a file to begin with.");
    }
    if (result == OK)
        result = compare_file(&with, error);
    if (with.out != NULL)
        fclose(with.out);
    tree_free(&tree);
    if (result == OK)
        *ret_change = config_order_write(config, lines, with.is_ordered ? ORDER_AS_WRITTEN : ORDER_KEPT);
    free(lines);
    return result == OK && *ret_change == NULL ? error_set(error, "out of memory") : result;
}
