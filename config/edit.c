#include "config/edit.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/str.h"
#include "config/text.h"
#include "config/tree.h"

/* ---- text ---- */

/* Frees `middle`. */
static char *splice(const char *text, size_t begin, size_t end, char *middle) {
    char *result = middle != NULL ? memory_format("%.*s%s%s", (int)begin, text, middle, text + end) : NULL;
    free(middle);
    return result;
}

/* As the file has them. Frees `lines`. */
static char *with_line_ends(char *lines, const char *text) {
    const char *end = strchr(text, '\n');
    if (lines == NULL || end == NULL || end == text || end[-1] != '\r')
        return lines;

    char *result = NULL;
    FILE *out = STR_STREAM_REQUIRED(&result);
    for (const char *at = lines; *at != '\0'; at++)
        fprintf(out, "%s%c", *at == '\n' ? "\r" : "", *at);
    fclose(out);
    free(lines);
    return result;
}

/* ---- what is written ---- */

/* Words that programs which write YAML anew take for something else than a text, and all that is no plain name, number
 * or path. */
static bool needs_quotes(const char *value) {
    return TEXT_IS_WORD(value, "null", "y", "n", "yes", "no", "on", "off") || value[0] == '\0' || value[0] == '-' ||
           value[0] == '.' ||
           value[strspn(value, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./-")] != '\0';
}

/* "a.b: yaml" as sections in each other: {a: {b: yaml}}. */
static char *nested(const char *path, const char *yaml) {
    size_t length = strcspn(path, ".");
    auto_free char *inner = path[length] == '.' ? nested(path + length + 1, yaml) : memory_copy_text(yaml);
    auto_free char *name = memory_format("%.*s", (int)length, path);
    return memory_format(needs_quotes(name) ? "{\"%s\": %s}" : "{%s: %s}", name, inner);
}

/* Frees `yaml`, and gives it back as it is to stand in the file: in one line, or, if `indent` is not negative, as the
 * lines of its only entry. */
static char *laid_out(char *yaml, int indent, bool as_json) {
    auto_free char *text = yaml;
    auto_tree struct tree tree = {0};
    char *result = NULL;
    if (text == NULL || tree_read(&tree, text, NULL) == FAILED)
        return NULL;

    FILE *out = STR_STREAM_REQUIRED(&result);
    bool done = indent < 0 ? tree_write_line(out, &tree, 1, as_json)
                           : tree_write_pair(out, &tree, tree.nodes[1].first, (unsigned)indent);
    return text_close(out, &result, done);
}

/* ---- changes ---- */

/* What is to stand where; `yaml` is NULL if it is to go. */
struct change {
    const char *path, *yaml;
};

static bool is_json(const struct tree *tree) {
    const struct tree_node *root = &tree->nodes[1];
    return tree->count > 1 && root->is_flow && root->first != 0 && tree->text[tree->nodes[root->first].begin] == '"';
}

/* Adds the entry `path` to a section that has no such one. */
static char *insert(const struct tree *tree, unsigned section, const char *path, const char *yaml) {
    const struct tree_node *node = &tree->nodes[section];
    const char *text = tree->text;
    if (node->is_flow) {
        auto_free char *line = laid_out(nested(path, yaml), -1, is_json(tree));
        if (line == NULL || text[node->begin] != '{')
            return NULL;
        char *middle = memory_format("%.*s%s", (int)strlen(line) - 2, line + 1, node->first != 0 ? ", " : "");
        return splice(text, node->begin + 1, node->begin + 1, middle);
    }
    size_t first = tree->nodes[node->first].begin, at = text_line_end(text, node->end);
    auto_free char *lines = laid_out(nested(path, yaml), (int)(first - text_line_begin(text, first)), false);
    char *middle = lines != NULL ? memory_format("\n%.*s", (int)strlen(lines) - 1, lines) : NULL;
    return splice(text, at, at, with_line_ends(middle, text));
}

/* The first setting of a text. */
static char *begin(const struct tree *tree, const struct change *change) {
    size_t length = strlen(tree->text);
    auto_free char *lines = laid_out(nested(change->path, change->yaml), 0, false);
    char *middle =
        memory_format("%s%s", length > 0 && tree->text[length - 1] != '\n' ? "\n" : "", lines != NULL ? lines : "");
    return splice(tree->text, length, length, with_line_ends(middle, tree->text));
}

/* A comment behind the colon stays in its line. */
static char *replace(const struct tree *tree, unsigned key, const char *yaml) {
    const struct tree_node *name = &tree->nodes[key], *value = &tree->nodes[name->next];
    const char *text = tree->text;
    size_t colon = name->end + strspn(text + name->end, " \t"), end = text_line_end(text, colon);
    int indent = (int)(name->begin - text_line_begin(text, name->begin));
    char *whole = text[colon] == ':' ? memory_format("{k: %s}", yaml) : NULL, *middle;
    auto_free char *lines = laid_out(whole, name->is_flow ? -1 : indent, is_json(tree));
    if (lines == NULL)
        return NULL;
    const char *rest = strchr(lines, ':') + 1; /* " value", or a line end and lines */
    int length = (int)strlen(rest) - 1;        /* without the line end or the brace behind it */
    bool is_empty = value->begin == value->end, is_away = value->begin > end || (is_empty && !name->is_flow);
    bool has_comment = is_away && memchr(text + colon, '#', end - colon) != NULL;
    const char *comment = text + colon + 1;
    int comment_length = has_comment ? (int)(end - colon - 1) : 0;
    if (rest[0] == '\n')
        middle = memory_format("%.*s%.*s", comment_length, comment, length, rest);
    else if (is_away || is_empty)
        middle = memory_format("%.*s%.*s", length, rest, comment_length, comment);
    else
        middle = memory_format("%.*s%.*s", (int)(value->begin - colon - 1), comment, length - 1, rest + 1);
    size_t behind = is_empty ? (is_away ? end : colon + 1) : value->end;
    return splice(text, colon + 1, behind, with_line_ends(middle, text));
}

static char *set(const struct tree *tree, const struct change *change) {
    unsigned node = 1;
    if (tree->count == 1)
        return begin(tree, change);
    for (const char *path = change->path;;) {
        size_t length = strcspn(path, ".");
        if (tree->nodes[node].kind != TREE_SECTION)
            return NULL;
        unsigned key = tree_find(tree, node, path, length);
        if (key == 0)
            return insert(tree, node, path, change->yaml);
        node = tree->nodes[key].next;
        if (path[length] == '\0')
            return replace(tree, key, change->yaml);
        path += length + 1;
        if (tree_is_nothing(tree, node)) {
            auto_free char *yaml = nested(path, change->yaml);
            return replace(tree, key, yaml);
        }
    }
}

/* Takes an entry out of its section, which has others. */
static char *take_out(const struct tree *tree, unsigned section, unsigned key) {
    const char *text = tree->text;
    const struct tree_node *nodes = tree->nodes, *value = &nodes[nodes[key].next];
    size_t from = nodes[key].begin, to = value->end, first = text_line_begin(text, from);
    if (nodes[section].is_flow && value->next != 0)
        return splice(text, from, nodes[value->next].begin, memory_copy_text(""));
    if (nodes[section].is_flow) {
        for (unsigned at = nodes[section].first; at != key; at = tree_next_key(tree, at))
            from = nodes[nodes[at].next].end;
        return splice(text, from, to, memory_copy_text(""));
    }
    if (first + strspn(text + first, " ") != from)
        return NULL;
    to = text_line_end(text, to);
    to += text[to] == '\r';
    to += text[to] == '\n';
    return splice(text, first, to, memory_copy_text(""));
}

static char *cut(const struct tree *tree, const struct change *change) {
    unsigned node = 1, section = 0, victim = 0; /* of the last section on the way that has other entries, too */
    for (const char *path = change->path;;) {
        size_t length = strcspn(path, ".");
        unsigned key = tree->nodes[node].kind == TREE_SECTION ? tree_find(tree, node, path, length) : 0;
        if (key == 0)
            return NULL;
        if (victim == 0 || tree->nodes[node].first != key || tree->nodes[node].last != tree->nodes[key].next) {
            section = node;
            victim = key;
        }
        if (path[length] == '\0')
            return take_out(tree, section, victim);
        path += length + 1;
        node = tree->nodes[key].next;
    }
}

/* ---- the text written anew ---- */

/* Each setting of the top level, without comments and names. NULL: `only` is no setting of the top level. */
static char *anew(const struct tree *tree, const char *only) {
    char *result = NULL;
    size_t length = only != NULL ? strcspn(only, ".") : 0;
    unsigned chosen = only != NULL && tree->count > 1 ? tree_find(tree, 1, only, length) : 0;
    if (only != NULL && (chosen == 0 || tree->nodes[1].is_flow))
        return NULL;
    bool done = true;
    FILE *out = STR_STREAM_REQUIRED(&result);
    for (unsigned key = tree->nodes[1].first; key != 0 && done; key = tree_next_key(tree, key))
        if (only == NULL || key == chosen)
            done = tree_write_pair(out, tree, key, 0);
    result = text_close(out, &result, done);
    if (result == NULL || only == NULL)
        return result;
    result[strlen(result) - 1] = '\0';
    return splice(tree->text, text_line_begin(tree->text, tree->nodes[chosen].begin),
                  text_line_end(tree->text, tree->nodes[tree->nodes[chosen].next].end),
                  with_line_ends(result, tree->text));
}

/* ---- all together ---- */

/* The node at that path, or 0. */
static unsigned look(const struct tree *tree, const char *path) {
    unsigned node = tree->count > 1 ? 1 : 0;
    while (node != 0 && *path != '\0') {
        size_t length = strcspn(path, ".");
        node = tree_resolve(tree, node);
        unsigned key = tree->nodes[node].kind == TREE_SECTION ? tree_find(tree, node, path, length) : 0;
        node = key != 0 ? tree->nodes[key].next : 0;
        path += length + (path[length] == '.');
    }
    return node;
}

/* Whether `text` says what was wanted, and else the same as before. */
static bool is_right(const struct tree *before, const char *text, const struct change *change) {
    auto_tree struct tree after = {0}, wanted = {0};
    if (tree_read(&after, text, NULL) == FAILED)
        return false;
    unsigned found = look(&after, change->path);
    bool right = tree_is_same(before, before->count > 1 ? 1 : 0, &after, after.count > 1 ? 1 : 0, change->path);
    if (change->yaml == NULL)
        return right && found == 0;
    if (right && tree_read(&wanted, change->yaml, NULL) == OK)
        return found != 0 && tree_is_same(&wanted, wanted.count > 1 ? 1 : 0, &after, found, NULL);
    return right;
}

/* The text with the change, or NULL if that is not right. */
static char *try(const struct tree *before, const char *text, const struct change *change) {
    auto_tree struct tree tree = {0};
    if (text == NULL || tree_read(&tree, text, NULL) == FAILED)
        return NULL;
    char *result = change->yaml != NULL ? set(&tree, change) : cut(&tree, change);
    if (result != NULL && is_right(before, result, change))
        return result;
    free(result);
    return NULL;
}

static status apply(char **text, const struct change *change, struct error *error) {
    auto_tree struct tree before = {0};
    if (tree_read_settings(&before, *text, error) == FAILED)
        return FAILED;
    char *result = try(&before, *text, change);
    for (unsigned all = 0; all < 2 && result == NULL; all++) {
        auto_free char *simple = anew(&before, all ? NULL : change->path);
        result = try(&before, simple, change);
    }
    if (result == NULL)
        return error_set(error, "%s cannot be changed automatically; edit the file", change->path);
    free(*text);
    *text = result;
    return OK;
}

status settings_put(char **text, const char *path, const char *yaml, struct error *error) {
    return apply(text, &(struct change){path, yaml}, error);
}

status settings_set(char **text, const char *path, const char *value, struct error *error) {
    auto_free char *yaml = tree_quoted(value, needs_quotes(value));
    return settings_put(text, path, yaml, error);
}

status settings_remove(char **text, const char *path, struct error *error) {
    auto_tree struct tree tree = {0};
    if (tree_read(&tree, *text, error) == FAILED)
        return FAILED;
    return look(&tree, path) != 0 ? apply(text, &(struct change){path, NULL}, error) : OK;
}

bool settings_look(const char *text, const char *path, char *ret_value, size_t size) {
    auto_tree struct tree tree = {0};
    if (tree_read(&tree, text, NULL) == FAILED)
        return false;
    unsigned node = tree_resolve(&tree, look(&tree, path));
    FILE *out = node != 0 && tree.nodes[node].kind != TREE_SCALAR ? fmemopen(ret_value, size, "w") : NULL;
    ret_value[0] = '\0';
    if (out != NULL) {
        (void)!tree_write_line(out, &tree, node, false);
        fclose(out);
    } else if (node != 0)
        str_print(ret_value, size, "%s", tree.nodes[node].value);
    return node != 0;
}
