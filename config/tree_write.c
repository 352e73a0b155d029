/* Nodes of a tree as text, in one line or in several. */

#include "base/memory.h"
#include "base/str.h"
#include "config/tree.h"

#define LINE_WIDTH 100 /* what is longer gets a line for each entry */

struct writer {
    FILE *out;
    const struct tree *tree;
    bool as_json;
    unsigned steps;
};

/* Characters that YAML does not take as they are, or for an end of a line. */
static bool needs_escape(unsigned character) {
    return character < 0x20 || (character >= 0x7F && character <= 0xA0) || character == 0x2028 || character == 0x2029 ||
           character == 0xFEFF || character == 0xFFFE || character == 0xFFFF;
}

/* Returns 1 for a byte that begins no whole character of UTF-8. Such a byte is copied, and the reader refuses it. */
static unsigned measure_character(const unsigned char *at) {
    unsigned length = *at < 0xC0 ? 1 : *at < 0xE0 ? 2 : *at < 0xF0 ? 3 : 4;
    for (unsigned i = 1; i < length; i++)
        if ((at[i] & 0xC0) != 0x80)
            return 1;
    return length;
}

static void write_quoted(FILE *out, const char *text) {
    fputc('"', out);
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0';) {
        unsigned length = measure_character(at);
        unsigned character = *at < 0x80    ? *at
                             : length == 2 ? (*at & 0x1Fu) << 6 | (at[1] & 0x3Fu)
                             : length == 3 ? (*at & 0x0Fu) << 12 | (at[1] & 0x3Fu) << 6 | (at[2] & 0x3Fu)
                                           : 0x10000;
        if (needs_escape(character))
            fprintf(out, "\\u%04x", character);
        else
            fprintf(out, "%s%.*s", *at == '"' || *at == '\\' ? "\\" : "", (int)length, at);
        at += length;
    }
    fputc('"', out);
}

char *tree_quoted(const char *text, bool in_quotes) {
    if (!in_quotes)
        return memory_copy_text(text);

    char *result = NULL;
    FILE *out = STR_STREAM_REQUIRED(&result);
    write_quoted(out, text);
    fclose(out);
    return result;
}

static bool is_json_word(const struct tree_node *node) {
    return node->is_plain && (strcmp(node->value, "true") == 0 || strcmp(node->value, "false") == 0 ||
                              (node->value[0] != '\0' && node->value[0] != '0' &&
                               node->value[strspn(node->value, "0123456789")] == '\0'));
}

/* Without a name or a type before it, and in one line. */
static bool stands_alone(const struct tree_node *node, const char *raw, size_t length) {
    static const char *const line_ends[] = {"\n", "\r", "\xC2\x85", "\xE2\x80\xA8", "\xE2\x80\xA9"};
    for (size_t i = 0; i < sizeof line_ends / sizeof *line_ends; i++)
        if (memmem(raw, length, line_ends[i], strlen(line_ends[i])) != NULL)
            return false;
    return length > 0 && *raw != '!' && *raw != '&' && !node->is_block;
}

/* Without quotes, and yet good inside of brackets. */
static bool fits_in_brackets(const char *raw, size_t length) {
    for (size_t i = 0; i < length; i++)
        if (strchr(",[]{}", raw[i]) != NULL)
            return false;
    return *raw != '?' && *raw != ':' && (length > 1 || *raw != '-'); /* outside of brackets "-" begins a list */
}

/* As it stands in the text, if it can stand elsewhere, too. */
static void write_scalar(struct writer *writer, const struct tree_node *node) {
    const char *raw = writer->tree->text + node->begin;
    size_t length = node->end - node->begin;
    bool is_good =
        writer->as_json ? *raw == '"' || is_json_word(node) : !node->is_plain || fits_in_brackets(raw, length);
    if (is_good && stands_alone(node, raw, length))
        fwrite(raw, 1, length, writer->out);
    else
        write_quoted(writer->out, node->value);
}

static bool write_line(struct writer *writer, unsigned node) {
    const struct tree_node *nodes = writer->tree->nodes, *at = &nodes[node = tree_resolve(writer->tree, node)];
    bool is_section = at->kind == TREE_SECTION;
    if (++writer->steps > TREE_STEPS_MAX)
        return false;
    if (tree_is_nothing(writer->tree, node)) {
        fputs("null", writer->out);
        return true;
    }
    if (at->kind == TREE_SCALAR) {
        write_scalar(writer, at);
        return true;
    }
    fputc(is_section ? '{' : '[', writer->out);
    for (unsigned child = at->first, number = 0; child != 0; child = nodes[child].next, number++) {
        bool is_value = is_section && number % 2 == 1;
        fputs(number == 0 ? "" : is_value ? ": " : ", ", writer->out);
        if (!write_line(writer, child))
            return false;
    }
    fputc(is_section ? '}' : ']', writer->out);
    return true;
}

bool tree_write_line(FILE *out, const struct tree *tree, unsigned node, bool as_json) {
    struct writer writer = {out, tree, as_json, 0};
    return write_line(&writer, node);
}

static bool write_pair(struct writer *writer, unsigned key, unsigned indent) {
    const struct tree_node *nodes = writer->tree->nodes;
    unsigned value = tree_value(writer->tree, key);
    auto_free char *line = NULL;
    size_t length = 0;
    FILE *measured = str_require_stream(open_memstream(&line, &length));
    bool done = tree_write_line(measured, writer->tree, value, false);
    fclose(measured);
    fprintf(writer->out, "%*s", (int)indent, "");
    write_scalar(writer, &nodes[key]);
    fputc(':', writer->out);
    bool is_section = nodes[value].kind == TREE_SECTION;
    if (!done || tree_is_nothing(writer->tree, value)) {
        fputc('\n', writer->out);
    } else if (nodes[value].kind == TREE_SCALAR || nodes[value].first == 0 ||
               (length <= LINE_WIDTH && (indent > 0 || !is_section))) {
        fprintf(writer->out, " %s\n", line);
    } else {
        fputc('\n', writer->out);
        for (unsigned child = nodes[value].first; done && child != 0; child = nodes[child].next) {
            if (is_section) {
                done = write_pair(writer, child, indent + 2);
                child = nodes[child].next;
            } else {
                fprintf(writer->out, "%*s- ", (int)indent + 2, "");
                done = write_line(writer, child);
                fputc('\n', writer->out);
            }
        }
    }
    return done;
}

bool tree_write_pair(FILE *out, const struct tree *tree, unsigned key, unsigned indent) {
    struct writer writer = {.out = out, .tree = tree};
    return write_pair(&writer, key, indent);
}
