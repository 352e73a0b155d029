#include "config/tree.h"

#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#include "base/lookalike.h"
#include "base/memory.h"
#include "base/panic.h"
#include "base/str.h"
#include "config/loader.h"

size_t text_line_begin(const char *text, size_t at) {
    while (at > 0 && text[at - 1] != '\n')
        at--;
    return at == 0 ? (size_t)(str_skip_mark(text) - text) : at;
}

size_t text_line_end(const char *text, size_t at) { return at + strcspn(text + at, "\r\n"); }

/* ---- reading ---- */

struct reader {
    struct tree *tree;
    struct error *error;
    size_t characters, bytes; /* libyaml counts characters, and so one pair of both is remembered */
    unsigned above[DEPTH_MAX + 1], depth;
};

static size_t place_in_bytes(struct reader *reader, size_t characters) {
    const char *text = reader->tree->text;
    while (reader->characters < characters && text[reader->bytes] != '\0') {
        reader->bytes++;
        reader->characters += ((unsigned char)text[reader->bytes] & 0xC0) != 0x80;
    }
    while (reader->characters > characters) {
        reader->characters -= ((unsigned char)text[reader->bytes] & 0xC0) != 0x80;
        reader->bytes--;
    }
    while (((unsigned char)text[reader->bytes] & 0xC0) == 0x80)
        reader->bytes--;
    return reader->bytes;
}

static const char *text_of_line(const char *text, unsigned line) {
    for (unsigned number = 1; number < line && strchr(text, '\n') != NULL; number++)
        text = strchr(text, '\n') + 1;
    return text;
}

static status refuse(struct reader *reader, yaml_mark_t mark, const char *what) {
    unsigned line = (unsigned)mark.line + 1;
    char hint[ERROR_TEXT_MAX];
    (void)error_set(reader->error, "line %u: %s", line, what);
    const char *at = text_of_line(reader->tree->text, line), *cure = yaml_hint(what, at, strlen(at));
    if (cure != NULL)
        (void)error_hint(reader->error, "%s", cure);
    if (lookalike_explain(reader->tree->text, strlen(reader->tree->text), line > 1 ? line - 1 : 1, line, hint,
                          sizeof hint))
        (void)error_hint(reader->error, "%s", hint);
    return FAILED;
}

unsigned tree_line(const struct tree *tree, unsigned node) {
    unsigned line = 1;
    for (const char *at = tree->text; at < tree->text + tree->nodes[node].begin; at++)
        line += *at == '\n';
    return line;
}

static unsigned find_anchor(const struct tree *tree, const char *name) {
    for (unsigned i = tree->count - 1; i > 0; i--)
        if (tree->nodes[i].anchor != NULL && strcmp(tree->nodes[i].anchor, name) == 0)
            return i;
    return 0;
}

static void append_child(struct tree *tree, unsigned parent, unsigned child) {
    struct tree_node *above = &tree->nodes[parent];
    if (above->last != 0)
        tree->nodes[above->last].next = child;
    else
        above->first = child;
    above->last = child;
}

static char *copy_or_null(const yaml_char_t *text) {
    return text != NULL ? memory_copy_text((const char *)text) : NULL;
}

static status describe_node(struct reader *reader, struct tree_node *node, const yaml_event_t *event) {
    switch (event->type) {
    case YAML_ALIAS_EVENT:
        node->kind = TREE_ALIAS;
        node->target = find_anchor(reader->tree, (const char *)event->data.alias.anchor);
        if (node->target == 0)
            return refuse(reader, event->start_mark, "the name after * is not defined above");
        for (unsigned i = 0; i < reader->depth; i++)
            if (reader->above[i] == node->target)
                return refuse(reader, event->start_mark, "a section that contains itself");
        return OK;
    case YAML_SCALAR_EVENT:
        node->kind = TREE_SCALAR;
        node->is_plain = event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
        node->is_block = event->data.scalar.style == YAML_LITERAL_SCALAR_STYLE ||
                         event->data.scalar.style == YAML_FOLDED_SCALAR_STYLE;
        node->anchor = copy_or_null(event->data.scalar.anchor);
        node->value = copy_or_null(event->data.scalar.value);
        return node->value != NULL && strlen(node->value) == event->data.scalar.length
                   ? OK
                   : refuse(reader, event->start_mark, "a text with a zero byte");
    case YAML_SEQUENCE_START_EVENT:
        node->kind = TREE_LIST;
        node->is_flow |= event->data.sequence_start.style == YAML_FLOW_SEQUENCE_STYLE;
        node->anchor = copy_or_null(event->data.sequence_start.anchor);
        return OK;
    default:
        node->kind = TREE_SECTION;
        node->is_flow |= event->data.mapping_start.style == YAML_FLOW_MAPPING_STYLE;
        node->anchor = copy_or_null(event->data.mapping_start.anchor);
        return OK;
    }
}

static status add_node(struct reader *reader, const yaml_event_t *event) {
    struct tree *tree = reader->tree;
    bool is_deeper = event->type == YAML_SEQUENCE_START_EVENT || event->type == YAML_MAPPING_START_EVENT;
    if (tree->count > NODES_MAX || (is_deeper && reader->depth == DEPTH_MAX))
        return refuse(reader, event->start_mark, "the file has too many values, or too many nested levels");
    unsigned parent = reader->depth > 0 ? reader->above[reader->depth - 1] : 0, child = tree->count;
    struct tree_node *node = &tree->nodes[child];
    *node = (struct tree_node){.is_flow = parent != 0 && tree->nodes[parent].is_flow};
    node->begin = place_in_bytes(reader, event->start_mark.index);
    node->end = place_in_bytes(reader, event->end_mark.index);
    tree->count++;
    if (describe_node(reader, node, event) == FAILED)
        return FAILED;
    while (node->is_block && node->end > node->begin && strchr(" \t\r\n", tree->text[node->end - 1]) != NULL)
        node->end--;
    if (parent != 0)
        append_child(tree, parent, child);
    if (is_deeper)
        reader->above[reader->depth++] = child;
    return OK;
}

/* libyaml lets a section without braces end where the next token begins, behind comments. */
static void end_node(struct reader *reader, const yaml_event_t *event) {
    struct tree *tree = reader->tree;
    struct tree_node *node = &tree->nodes[reader->above[--reader->depth]];
    node->end =
        node->is_flow || node->last == 0 ? place_in_bytes(reader, event->end_mark.index) : tree->nodes[node->last].end;
}

static status take_event(struct reader *reader, const yaml_event_t *event) {
    switch (event->type) {
    case YAML_ALIAS_EVENT:
    case YAML_SCALAR_EVENT:
    case YAML_SEQUENCE_START_EVENT:
    case YAML_MAPPING_START_EVENT:
        return add_node(reader, event);
    case YAML_SEQUENCE_END_EVENT:
    case YAML_MAPPING_END_EVENT:
        end_node(reader, event);
        return OK;
    case YAML_DOCUMENT_START_EVENT:
        return reader->tree->count == 1 ? OK : refuse(reader, event->start_mark, "a second YAML document begins here");
    default:
        return OK;
    }
}

#define KEYS_MAX 2000 /* a file for all members may have hundreds of parameters */

/* Keys have to be names, and each one stands once in its section. */
static status check_keys(const struct tree *tree, unsigned section, struct error *error) {
    unsigned count = 0;
    for (unsigned key = tree->nodes[section].first; key != 0; key = tree_next_key(tree, key)) {
        if (tree->nodes[key].kind != TREE_SCALAR)
            return error_set(error, "line %u: a key that is not a name", tree_line(tree, key));
        if (++count > KEYS_MAX)
            return error_set(error, "line %u: a section with too many entries", tree_line(tree, key));
        if (tree_find(tree, section, tree->nodes[key].value, strlen(tree->nodes[key].value)) != key)
            return error_set(error, "line %u: a key that occurs twice in its section", tree_line(tree, key));
    }
    return OK;
}

static status read_events(struct reader *reader, yaml_parser_t *parser) {
    yaml_event_type_t type = YAML_NO_EVENT;
    while (type != YAML_STREAM_END_EVENT) {
        yaml_event_t event;
        if (!yaml_parser_parse(parser, &event))
            return refuse(reader, parser->problem_mark, parser->problem != NULL ? parser->problem : "invalid YAML");
        type = event.type;
        status taken = take_event(reader, &event);
        yaml_event_delete(&event);
        if (taken == FAILED)
            return FAILED;
    }
    for (unsigned i = 1; i < reader->tree->count; i++)
        if (reader->tree->nodes[i].kind == TREE_SECTION && check_keys(reader->tree, i, reader->error) == FAILED)
            return FAILED;
    return OK;
}

status tree_read(struct tree *ret_tree, const char *text, struct error *error) {
    struct tree tree = {.text = text, .count = 1};
    struct reader reader = {.tree = &tree, .error = error, .bytes = text_line_begin(text, 0)};
    yaml_parser_t parser;
    tree.nodes = memory_zeroed((NODES_MAX + 2) * sizeof *tree.nodes);
    require(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, (const unsigned char *)text, strlen(text));
    status result = read_events(&reader, &parser);
    yaml_parser_delete(&parser);
    if (result == FAILED)
        tree_free(&tree);
    else
        *ret_tree = tree;
    return result;
}

void tree_free(struct tree *tree) {
    for (unsigned i = 1; i < tree->count; i++) {
        free(tree->nodes[i].value);
        free(tree->nodes[i].anchor);
    }
    free(tree->nodes);
    *tree = (struct tree){.count = 0};
}

status tree_read_settings(struct tree *ret_tree, const char *text, struct error *error) {
    if (tree_read(ret_tree, text, error) == FAILED)
        return FAILED;
    if (ret_tree->count == 1 || ret_tree->nodes[1].kind == TREE_SECTION || tree_is_nothing(ret_tree, 1))
        return OK;
    tree_free(ret_tree);
    return error_set(error, "expected a section of \"key: value\"");
}

/* ---- asking ---- */

unsigned tree_resolve(const struct tree *tree, unsigned node) {
    while (tree->nodes[node].kind == TREE_ALIAS)
        node = tree->nodes[node].target;
    return node;
}

unsigned tree_next_key(const struct tree *tree, unsigned key) { return tree->nodes[tree->nodes[key].next].next; }

unsigned tree_value(const struct tree *tree, unsigned key) { return tree_resolve(tree, tree->nodes[key].next); }

unsigned tree_find(const struct tree *tree, unsigned section, const char *key, size_t length) {
    for (unsigned at = tree->nodes[section].first; at != 0; at = tree_next_key(tree, at))
        if (strncmp(tree->nodes[at].value, key, length) == 0 && tree->nodes[at].value[length] == '\0')
            return at;
    return 0;
}

bool tree_is_nothing(const struct tree *tree, unsigned node) {
    if (node == 0)
        return true;
    const struct tree_node *at = &tree->nodes[tree_resolve(tree, node)];
    return at->kind == TREE_SCALAR && at->is_plain &&
           (at->value[0] == '\0' || strcmp(at->value, "~") == 0 || strcasecmp(at->value, "null") == 0);
}

struct comparison {
    const struct tree *a, *b;
    unsigned steps;
};

static bool is_same(struct comparison *both, unsigned in_a, unsigned in_b, const char *except);

/* Each entry of the section in `a` but the excepted one is in `b`, too, with the same value. */
static bool has_entries(struct comparison *both, unsigned in_a, unsigned in_b, const char *except) {
    const struct tree_node *nodes = both->a->nodes;
    size_t length = except != NULL ? strcspn(except, ".") : 0;
    for (unsigned key = nodes[in_a].first; key != 0; key = tree_next_key(both->a, key)) {
        const char *name = nodes[key].value;
        if (except != NULL && strncmp(name, except, length) == 0 && name[length] == '\0')
            continue;
        unsigned theirs = tree_find(both->b, in_b, name, strlen(name));
        if (theirs == 0 || !is_same(both, nodes[key].next, both->b->nodes[theirs].next, NULL))
            return false;
    }
    return true;
}

/* A section that is not there counts as an empty one. */
static bool are_same_sections(struct comparison *both, unsigned in_a, unsigned in_b, const char *except) {
    if (!has_entries(both, in_a, in_b, except))
        return false;
    struct comparison turned = {both->b, both->a, both->steps};
    bool same = has_entries(&turned, in_b, in_a, except);
    both->steps = turned.steps;
    const char *dot = except != NULL ? strchr(except, '.') : NULL;
    if (!same || dot == NULL)
        return same;
    return is_same(both, tree_value(both->a, tree_find(both->a, in_a, except, (size_t)(dot - except))),
                   tree_value(both->b, tree_find(both->b, in_b, except, (size_t)(dot - except))), dot + 1);
}

static bool is_same(struct comparison *both, unsigned in_a, unsigned in_b, const char *except) {
    if (++both->steps > TREE_STEPS_MAX)
        return false;
    in_a = tree_is_nothing(both->a, in_a) ? 0 : tree_resolve(both->a, in_a);
    in_b = tree_is_nothing(both->b, in_b) ? 0 : tree_resolve(both->b, in_b);
    const struct tree_node *a = &both->a->nodes[in_a], *b = &both->b->nodes[in_b];
    if (except != NULL && (in_a == 0 || a->kind == TREE_SECTION) && (in_b == 0 || b->kind == TREE_SECTION))
        return are_same_sections(both, in_a, in_b, except);
    if (in_a == 0 || in_b == 0 || a->kind != b->kind)
        return in_a == in_b;
    if (a->kind == TREE_SCALAR)
        return strcmp(a->value, b->value) == 0;
    if (a->kind == TREE_SECTION)
        return are_same_sections(both, in_a, in_b, NULL);
    unsigned ours = a->first, theirs = b->first;
    while (ours != 0 && theirs != 0 && is_same(both, ours, theirs, NULL)) {
        ours = both->a->nodes[ours].next;
        theirs = both->b->nodes[theirs].next;
    }
    return ours == 0 && theirs == 0;
}

bool tree_is_same(const struct tree *a, unsigned in_a, const struct tree *b, unsigned in_b, const char *except) {
    struct comparison both = {a, b, 0};
    return is_same(&both, in_a, in_b, except);
}

/* ---- YAML 1.1's "<<: *name" and "<<: [*one, *two]", for a tree that is only read ---- */

/* Appends a key, and an alias of its value, to the section. */
static void append_pair(struct tree *tree, unsigned section, unsigned key) {
    struct tree_node *nodes = memory_resize(tree->nodes, tree->count + 2, sizeof *nodes);
    unsigned copy = tree->count;
    tree->nodes = nodes;
    tree->count += 2;
    nodes[copy] =
        (struct tree_node){.begin = nodes[key].begin, .next = copy + 1, .value = memory_copy_text(nodes[key].value)};
    nodes[copy + 1] = (struct tree_node){.kind = TREE_ALIAS, .begin = nodes[key].begin, .target = nodes[key].next};
    *(nodes[section].first == 0 ? &nodes[section].first : &nodes[nodes[section].last].next) = copy;
    nodes[section].last = copy + 1;
}

/* A key that the section has stays as it is. */
static status merge_from(struct tree *tree, unsigned section, unsigned other, unsigned *steps, struct error *error) {
    unsigned source = tree_resolve(tree, other), known = 0;
    if (tree->nodes[source].kind != TREE_SECTION)
        return error_set(error, "line %u: \"<<\" needs a section, such as *name", tree_line(tree, other));
    for (unsigned at = tree->nodes[section].first; at != 0; at = tree->nodes[at].next)
        known++;
    for (unsigned key = tree->nodes[source].first; key != 0; key = tree_next_key(tree, key)) {
        const char *name = tree->nodes[key].value;
        *steps += 1 + known++ / 1000;
        if (*steps > TREE_STEPS_MAX)
            return error_set(error, "line %u: \"<<\" copies too many entries", tree_line(tree, other));
        if (strcmp(name, "<<") != 0 && tree_find(tree, section, name, strlen(name)) == 0)
            append_pair(tree, section, key);
    }
    return OK;
}

/* Takes the pair with the key "<<" out of the section, and returns its value; 0 if there is none. */
static unsigned take_merge(struct tree *tree, unsigned section) {
    struct tree_node *nodes = tree->nodes;
    for (unsigned key = nodes[section].first, before = 0; key != 0;
         before = nodes[key].next, key = nodes[before].next) {
        unsigned value = nodes[key].next;
        if (!nodes[key].is_plain || strcmp(nodes[key].value, "<<") != 0)
            continue;
        *(before == 0 ? &nodes[section].first : &nodes[before].next) = nodes[value].next;
        if (nodes[section].last == value)
            nodes[section].last = before;
        return value;
    }
    return 0;
}

/* A name stands above its uses, so its section is complete by then. */
status tree_merge(struct tree *tree, struct error *error) {
    unsigned steps = 0;
    for (unsigned section = 1, count = tree->count; section < count; section++)
        for (unsigned value; tree->nodes[section].kind == TREE_SECTION && (value = take_merge(tree, section)) != 0;) {
            bool is_list = tree->nodes[value].kind == TREE_LIST;
            for (unsigned other = is_list ? tree->nodes[value].first : value; other != 0;
                 other = is_list ? tree->nodes[other].next : 0)
                if (merge_from(tree, section, other, &steps, error) != OK)
                    return FAILED;
        }
    return OK;
}
