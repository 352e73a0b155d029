#include "cli/config/config_compare.h"

#include <ctype.h>

#include "base/lookalike.h"
#include "base/str.h"
#include "cli/config/config_foreign.h"
#include "cli/config/config_order.h"
#include "cli/config/config_sections.h"
#include "client/config_core.h"
#include "client/text.h"
#include "config/config.h"
#include "config/hba.h"
#include "config/text.h"
#include "config/tree.h"

#define NAME_BYTES 160

struct comparison {
    FILE *out, *notes;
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
    STR_FORMAT_ARGUMENTS(text, sizeof text, format);
    unsigned line = tree_line(tree, node);
    (void)error_set(error, "line %u: %s", line, text);
    if (lookalike_explain(tree->text, strlen(tree->text), line, line, hint, sizeof hint))
        (void)error_hint(error, "%s", hint);
    return FAILED;
}

/* ---- values ---- */

/* Returns a scalar as it is, and a list of a parameter with commas. Anything else of ttorch's settings stays YAML, in
 * one line. NULL if a parameter cannot have that value. The caller frees it. */
static char *make_value_text(const struct comparison *with, unsigned node) {
    const struct tree_node *nodes = with->tree->nodes;
    char *text = NULL;
    bool is_good = with->content == SETTINGS || nodes[node].kind != TREE_SECTION;
    FILE *out = STR_STREAM_REQUIRED(&text);
    if (nodes[node].kind == TREE_SCALAR)
        fputs(nodes[node].value, out);
    else if (with->content == SETTINGS)
        is_good = tree_write_line(out, with->tree, node, false);
    else
        for (unsigned item = nodes[node].first; item != 0 && is_good; item = nodes[item].next) {
            const char *word = nodes[tree_resolve(with->tree, item)].value;
            is_good = word != NULL && ftell(out) < HBA_LINE_MAX;
            fprintf(out, "%s%s", item != nodes[node].first ? ", " : "", is_good ? word : "");
        }
    return text_close(out, &text, is_good);
}

static status check_name(const struct comparison *with, unsigned key, const char *name, struct error *error) {
    char fault[ERROR_TEXT_MAX / 2];
    bool is_setting = config_place_of(name) != CONFIG_NO_SETTING;
    if (with->content == PARAMETERS && is_setting && config_parameter_fault(name, "") == NULL)
        return refuse(with->tree, key, error, "%s: %s is a setting of ttorch; it belongs below \"settings\"", with->key,
                      name);
    if (with->content != SETTINGS || is_setting)
        return OK;
    if (config_is_mistaken(name, fault, sizeof fault))
        return refuse(with->tree, key, error, "%s: %s", with->key, fault);
    (void)refuse(with->tree, key, error, "%s: %s is no setting of ttorch", with->key, name);
    return error_hint(error, "Parameters of PostgreSQL belong below \"parameters\".");
}

static status collect_value(const struct comparison *with, unsigned key, const char *name, json_t *values,
                            struct error *error) {
    const struct tree *tree = with->tree;
    unsigned node = tree_value(tree, key);
    if (tree_is_nothing(tree, node)) {
        (void)refuse(tree, key, error, "%s: %s has no value", with->key, name);
        return error_hint(error, config_is_core(name) ? "Write the value that you want."
                                                      : "Remove the line to unset it, or write '' for an empty text.");
    }
    if (check_name(with, key, name, error) != OK)
        return FAILED;
    if (json_object_get(values, name) != NULL)
        return refuse(tree, key, error, "%s: %s is set twice", with->key, name);
    auto_free char *text = make_value_text(with, node);
    if (text == NULL)
        return refuse(tree, key, error, "%s: %s needs one value", with->key, name);
    if (strchr(text, '\n') != NULL)
        return refuse(tree, key, error, "%s: %s must be one line", with->key, name);
    json_object_set_new_nocheck(values, name, json_string_nocheck(text));
    return OK;
}

/* `settings: {read: {max_lag: 5s}}` means read.max_lag, as in a host's file. */
static status collect_values(const struct comparison *with, unsigned node, const char *prefix, json_t *values,
                             struct error *error) {
    const struct tree *tree = with->tree;
    if (tree_is_nothing(tree, node))
        return OK;
    if (tree->nodes[node].kind != TREE_SECTION)
        return refuse(tree, node, error, "%s: expected names and values", with->key);
    for (unsigned key = tree->nodes[node].first; key != 0; key = tree_next_key(tree, key)) {
        char name[NAME_BYTES];
        unsigned value = tree_value(tree, key);
        if (snprintf(name, sizeof name, "%s%s%s", prefix, *prefix != '\0' ? "." : "", tree->nodes[key].value) >=
            NAME_BYTES)
            return refuse(tree, key, error, "%s: the name %.40s... is too long", with->key, name);
        for (char *at = name; *at != '\0'; at++)
            *at = (char)tolower((unsigned char)*at);
        bool is_nested =
            with->content == SETTINGS && tree->nodes[value].kind == TREE_SECTION && config_is_section(name);
        if ((is_nested ? collect_values(with, value, name, values, error)
                       : collect_value(with, key, name, values, error)) != OK)
            return FAILED;
    }
    return OK;
}

static status compare_values(const struct comparison *with, unsigned node, struct error *error) {
    json_auto_t *values = json_object();
    if (collect_values(with, node, "", values, error) != OK)
        return FAILED;
    config_write_removals(with->out, with->config, with->scope, with->content, values);
    config_write_values(with->out, with->config, with->scope, values);
    return OK;
}

/* ---- lists ---- */

static status compare_lines(const struct comparison *with, unsigned node, struct error *error) {
    const struct tree *tree = with->tree;
    json_auto_t *lines = json_array();
    if (tree->nodes[node].kind == TREE_SECTION)
        return refuse(tree, node, error, "%s: expected a list of lines", with->key);
    if (tree->nodes[node].kind == TREE_SCALAR && !tree_is_nothing(tree, node))
        config_add_lines(lines, tree->nodes[node].value);
    for (unsigned item = tree->nodes[node].first; item != 0; item = tree->nodes[item].next) {
        const char *line = tree->nodes[tree_resolve(tree, item)].value;
        if (line == NULL || strchr(line, '\n') != NULL)
            return refuse(tree, item, error, "%s: each entry must be one line of text", with->key);
        config_add_line(lines, line);
    }
    config_write_lines(with->out, with->config, with->scope, with->content, lines);
    return OK;
}

/* ---- sections ---- */

/* Returns the value of that key, or 0. "pg_hba" and "pg_ident" are other names of "hba" and "ident". */
static unsigned find_value(const struct tree *tree, unsigned section, const char *name) {
    if (tree->nodes[section].kind != TREE_SECTION)
        return 0;
    unsigned key = tree_find(tree, section, name, strlen(name));
    if (key == 0 && STR_IS_ONE_OF(name, "hba", "ident"))
        key = tree_find(tree, section, STR_FORMAT("pg_%s", name), strlen("pg_") + strlen(name));
    return tree_value(tree, key);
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
    return content_is_list(with->content) ? compare_lines(with, node, error) : compare_values(with, node, error);
}

static status remove_omitted(struct comparison *with, unsigned root, const char *member, struct error *error) {
    for (const struct section *section = config_sections; section < config_sections + SECTIONS; section++) {
        bool is_there = find_value(with->tree, root, section->key) != 0;
        if (!is_there && (member == NULL || strcmp(section->scope, "all") == 0) &&
            compare_section(with, section, member, 0, error) != OK)
            return FAILED;
    }
    return OK;
}

/* The sections of the file, or those of a member, whose scope is "@m2". */
static status compare_sections(struct comparison *with, unsigned root, const char *member, struct error *error) {
    const struct tree *tree = with->tree;
    for (unsigned key = tree->nodes[root].first; key != 0; key = tree_next_key(tree, key)) {
        const char *name = tree->nodes[key].value;
        size_t i = 0;
        if (STR_IS_ONE_OF(name, "pg_hba", "pg_ident")) {
            name += strlen("pg_");
            if (tree_find(tree, root, name, strlen(name)) != 0)
                return refuse(tree, key, error, "pg_%s and %s are the same section; keep one of them", name, name);
        }
        while (i < SECTIONS && (strcmp(config_sections[i].key, name) != 0 ||
                                (member != NULL && strcmp(config_sections[i].scope, "all") != 0)))
            i++;
        if (i == SECTIONS && member == NULL && STR_IS_ONE_OF(name, "members", ORDERED))
            continue;
        if (i == SECTIONS)
            return refuse(
                tree, key, error, "unknown section \"%.60s\"; valid are parameters, hba, ident and settings%s", name,
                member == NULL ? ", primary_parameters, standby_parameters, primary_hba and so on, and members"
                               : " of a member");
        if (compare_section(with, &config_sections[i], member, tree_value(tree, key), error) != OK)
            return FAILED;
    }
    return with->omitted == OMITTED_IS_REMOVED ? remove_omitted(with, root, member, error) : OK;
}

static status compare_members(struct comparison *with, unsigned node, struct error *error) {
    const struct tree *tree = with->tree;
    char scope[80];
    if (!tree_is_nothing(tree, node) && tree->nodes[node].kind != TREE_SECTION)
        return refuse(tree, node, error, "members: expected names of members, with their settings");
    EACH_ROW(setting, json_object_get(with->config, "settings")) {
        const char *of = text_of(setting, "scope");
        if (of[0] == '@' && !(with->is_ordered && setting_is_access_rule(setting)) &&
            tree_find(tree, node, of + 1, strlen(of + 1)) == 0)
            fprintf(with->out, "-%s %s\n", of, text_of(setting, "name"));
    }
    for (unsigned key = tree->nodes[node].first; key != 0; key = tree_next_key(tree, key)) {
        unsigned value = tree_value(tree, key);
        STR_SET(scope, "@%.70s", tree->nodes[key].value);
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
        const char *name = key->value;
        bool is_member = strncmp(name, "member ", 7) == 0 && name[7] != '\0' && strpbrk(name + 7, " \t\n") == NULL;
        if (tree->nodes[key->next].next != 0 || (!is_member && !STR_IS_ONE_OF(name, "primary", "standbys")))
            return refuse(tree, item, error,
                          ORDERED ": expected a line, \"primary: LINE\", \"standbys: LINE\" or \"member NAME: LINE\"");
        STR_SET(scope, "%s%.70s", is_member ? "@" : "", is_member ? name + 7 : name);
        node = &tree->nodes[tree_resolve(tree, key->next)];
    }
    if (node->kind != TREE_SCALAR || node->value[0] == '\0' || strchr(node->value, '\n') != NULL)
        return refuse(tree, item, error, ORDERED ": each entry must be one line of text");
    fprintf(with->out, "+%s pg_hba ", scope);
    for (const char *at = node->value; *at != '\0'; at++)
        fputc(*at == '\t' ? ' ' : *at, with->out);
    fputc('\n', with->out);
    return OK;
}

static status write_ordered(const struct comparison *with, unsigned node, struct error *error) {
    const struct tree *tree = with->tree;
    if (!tree_is_nothing(tree, node) && tree->nodes[node].kind != TREE_LIST)
        return refuse(tree, node, error, ORDERED ": expected a list of lines");
    EACH_ROW(setting, json_object_get(with->config, "settings"))
        if (setting_is_access_rule(setting))
            fprintf(with->out, "-%s pg_hba\n", text_of(setting, "scope"));
    for (unsigned item = tree->nodes[node].first; item != 0; item = tree->nodes[item].next)
        if (write_ordered_line(with, item, error) != OK)
            return FAILED;
    return OK;
}

/* A file that release 0.3 has written lacks `failover`. That changes nothing while the cluster has the default. */
static bool may_be_omitted(const json_t *config, const char *name) {
    return strcmp(name, "failover") == 0 && config_core_is(config, name, "after_lease");
}

static status check_core_is_there(const struct tree *tree, const json_t *config, struct error *error) {
    unsigned node = find_value(tree, 1, "settings");
    for (size_t i = 0; i < CORE_NAMES; i++)
        if (find_value(tree, node, config_core_names[i]) == 0 && !may_be_omitted(config, config_core_names[i]))
            return error_set_hint(error, "Put it back below \"settings\", with the value that you want.",
                                  "%s cannot be removed, because it always has a value", config_core_names[i]);
    return OK;
}

static status compare_file(struct comparison *with, struct error *error) {
    const struct tree *tree = with->tree;
    unsigned members = find_value(tree, 1, "members"), ordered = find_value(tree, 1, ORDERED);
    with->is_ordered = ordered != 0;
    if (compare_sections(with, 1, NULL, error) != OK || (ordered != 0 && write_ordered(with, ordered, error) != OK))
        return FAILED;
    if (with->omitted == OMITTED_IS_REMOVED && check_core_is_there(tree, with->config, error) != OK)
        return FAILED;
    if (members == 0 && with->omitted == OMITTED_STAYS)
        return OK;
    return compare_members(with, members, error);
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

/* ---- other forms ---- */

/* To PostgreSQL and Patroni, such a list is the whole file. */
static void note_later_rules(const struct comparison *with) {
    fputs("These access rules replace only \"hba\". Other lines of each host can admit more clients; \"ttorch config "
          "show hba\" lists them.\n",
          with->notes);
}

static void write_foreign_values(const struct comparison *with, json_t *values) {
    config_foreign_drop_managed(values, with->notes);
    config_write_values(with->out, with->config, "all", values);
}

static void note_patroni_settings(const struct comparison *with, unsigned section) {
    const struct tree_node *nodes = with->tree->nodes;
    for (unsigned key = nodes[section].first; key != 0; key = tree_next_key(with->tree, key))
        if (!STR_IS_ONE_OF(nodes[key].value, "postgresql", "parameters", "pg_hba", "pg_ident"))
            fprintf(with->notes, "Left out: %s; it is a setting of Patroni itself.\n", nodes[key].value);
}

/* For Patroni, an empty list means that it does not manage that file. */
static bool has_entries(const struct tree *tree, unsigned node) { return node != 0 && tree->nodes[node].first != 0; }

/* `server` is the section "postgresql". Patroni's and ttorch's files for one host have such a section, too. */
static status compare_patroni(struct comparison *with, unsigned server, struct error *error) {
    const struct tree *tree = with->tree;
    if (find_value(tree, 1, "member") != 0 || find_value(tree, 1, "cluster") != 0)
        return error_set_hint(error, "To make its values the cluster's, run \"ttorch config import\" on that host.",
                              "this is the settings file of one host");
    if (find_value(tree, 1, "scope") != 0 || find_value(tree, 1, "bootstrap") != 0)
        return error_set_hint(error, "Run: patronictl show-config | ttorch config diff -",
                              "this is Patroni's file for one host, which lacks later changes of the cluster");
    json_auto_t *values = json_object();
    with->key = "parameters";
    with->content = PARAMETERS;
    note_patroni_settings(with, 1);
    note_patroni_settings(with, server);
    if (has_entries(tree, find_value(tree, server, "hba")))
        note_later_rules(with);
    status result = collect_values(with, find_value(tree, server, "parameters"), "", values, error);
    if (result == OK)
        write_foreign_values(with, values);
    for (const struct section *section = config_sections; section < config_sections + SECTIONS && result == OK;
         section++)
        if (content_is_list(section->content) && has_entries(tree, find_value(tree, server, section->key)))
            result = compare_section(with, section, NULL, find_value(tree, server, section->key), error);
    return result;
}

static status refuse_empty(struct error *error) {
    (void)error_set(error, "the file has no settings");
    return error_hint(error, "\"ttorch config show --yaml\" prints a file to begin with.");
}

static status compare_yaml(struct comparison *with, struct tree *tree, const char *text, struct error *error) {
    if (tree_read_settings(tree, text, error) != OK)
        return FAILED;
    if (tree->count == 1)
        return refuse_empty(error);
    if (check_lookalikes(tree, error) != OK || tree_merge(tree, error) != OK)
        return FAILED;

    with->tree = tree;
    unsigned server = with->omitted == OMITTED_STAYS ? find_value(tree, 1, "postgresql") : 0;
    return server != 0 && tree->nodes[server].kind == TREE_SECTION ? compare_patroni(with, server, error)
                                                                   : compare_file(with, error);
}

static status compare_text(struct comparison *with, struct tree *tree, const char *text, struct error *error) {
    enum config_form form = config_form_of(text);
    if (form == FORM_EMPTY)
        return refuse_empty(error);
    if (form == FORM_YAML || with->omitted == OMITTED_IS_REMOVED) /* an editor has begun with YAML */
        return compare_yaml(with, tree, text, error);
    if (strstr(text, MANAGED_LINE) != NULL || strstr(text, MANAGED_BEGIN) != NULL)
        return error_set_hint(error, "Put only your own lines into a file, or use \"ttorch config edit\".",
                              "this is a copy of a member's file, and has lines that ttorch wrote for that host");
    json_auto_t *wanted = form == FORM_HBA ? json_array() : json_object();
    if (form == FORM_HBA) {
        note_later_rules(with);
        config_add_lines(wanted, str_skip_mark(text));
        config_write_lines(with->out, with->config, "all", HBA, wanted);
        return OK;
    }
    if (config_foreign_read(text, form, wanted, error) != OK)
        return FAILED;
    write_foreign_values(with, wanted);
    return OK;
}

status config_file_compare(const char *text, const json_t *config, enum omitted omitted, FILE *notes, char **ret_change,
                           struct error *error) {
    auto_free char *lines = NULL;
    auto_tree struct tree tree = {0};
    struct comparison with = {.out = STR_STREAM_REQUIRED(&lines), .notes = notes, .config = config, .omitted = omitted};
    status result = compare_text(&with, &tree, text, error);
    fclose(with.out);
    if (result == OK)
        *ret_change = config_order_write(config, lines, with.is_ordered ? ORDER_AS_WRITTEN : ORDER_KEPT);
    return result;
}
