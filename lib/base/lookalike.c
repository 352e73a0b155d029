#include "base/lookalike.h"

#include <string.h>

#include "base/controls.h"

static const struct kind {
    unsigned first, last;
    const char *name, *cure;
} kinds[] = {
    {0xA0, 0xA0, "a no-break space", "an ordinary space"},
    {0xAB, 0xAB, "a typographic quotation mark", "an ordinary one"},
    {0xAD, 0xAD, "an invisible character", NULL},
    {0xBB, 0xBB, "a typographic quotation mark", "an ordinary one"},
    {0x2000, 0x200A, "a typographic space", "an ordinary space"},
    {0x200B, 0x200F, "an invisible character", NULL},
    {0x2010, 0x2015, "a typographic dash", "an ordinary -"},
    {0x2018, 0x201F, "a typographic quotation mark", "an ordinary one"},
    {0x2028, 0x202E, "an invisible character", NULL},
    {0x202F, 0x202F, "a no-break space", "an ordinary space"},
    {0x2060, 0x2064, "an invisible character", NULL},
    {0x2212, 0x2212, "a minus sign", "an ordinary -"},
    {0x3000, 0x3000, "a full-width space", "an ordinary space"},
    {0xFEFF, 0xFEFF, "a byte order mark", NULL},
    {0xFF01, 0xFF5E, "a full-width character", "the ordinary one"},
};

static bool is_lookalike(const char *text, size_t length, struct lookalike *ret_found) {
    char start[4] = ""; /* each of them has two or three bytes */
    const struct character first = character_read(memcpy(start, text, length < 3 ? length : 3));
    unsigned code = first.code;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds && first.length > 1; i++)
        if (code >= kinds[i].first && code <= kinds[i].last) {
            *ret_found =
                (struct lookalike){.length = first.length, .code = code, .name = kinds[i].name, .cure = kinds[i].cure};
            return true;
        }
    return false;
}

bool lookalike_find(const char *text, size_t length, struct lookalike *ret_found) {
    for (size_t at = 0; at < length; at++)
        if (is_lookalike(text + at, length - at, ret_found)) {
            ret_found->at = at;
            return true;
        }
    return false;
}

bool lookalike_encloses(const char *text, struct lookalike *ret_found) {
    size_t length = strlen(text), last = length;
    if (is_lookalike(text, length, ret_found))
        return true;
    while (last > 0 && ((unsigned char)text[--last] & 0xC0) == 0x80)
        continue;
    if (!is_lookalike(text + last, length - last, ret_found))
        return false;
    ret_found->at = last;
    return true;
}

/* Where a comment begins, or the line ends. */
static size_t meaning_end(const char *line, size_t length) {
    for (size_t i = 0; i < length; i++)
        if (line[i] == '#' && (i == 0 || line[i - 1] == ' ' || line[i - 1] == '\t'))
            return i;
    return length;
}

static unsigned column_of(const char *line, size_t at) {
    unsigned column = 1;
    for (size_t i = 0; i < at; i++)
        column += ((unsigned char)line[i] & 0xC0) != 0x80;
    return column;
}

bool lookalike_explain(const char *text, size_t length, unsigned first_line, unsigned last_line, char *ret_hint,
                       size_t size) {
    size_t at = strncmp(text, "\xEF\xBB\xBF", length < 3 ? length : 3) == 0 && length >= 3 ? 3 : 0;
    for (unsigned number = 1; number <= last_line && at < length; number++) {
        const char *end = memchr(text + at, '\n', length - at);
        size_t bytes = end != NULL ? (size_t)(end - text) - at : length - at;
        struct lookalike found;
        if (number >= first_line && lookalike_find(text + at, meaning_end(text + at, bytes), &found)) {
            str_print(ret_hint, size, "Line %u has %s (U+%04X) in column %u: %s%s.", number, found.name, found.code,
                      column_of(text + at, found.at), found.cure != NULL ? "replace it with " : "remove it",
                      found.cure != NULL ? found.cure : "");
            return true;
        }
        at += bytes + 1;
    }
    return false;
}
