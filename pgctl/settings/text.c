#include "pgctl/settings/text.h"

#include <errno.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/str.h"

static bool ends_with(const char *line, size_t length, const char *mark) {
    size_t tail = strlen(mark);
    while (length > 0 && line[length - 1] == '\n')
        length--;
    return length >= tail && memcmp(line + length - tail, mark, tail) == 0;
}

char *text_without(const char *text, const char *begin, const char *end, const char *mark) {
    char *kept = memory_zeroed(strlen(text) + 1);
    size_t length = 0;
    bool inside = false;
    for (const char *line = text; *line != '\0';) {
        size_t line_length = (size_t)(str_next_line(line) - line);
        if (begin != NULL && str_starts_with(line, begin))
            inside = true;
        if (!inside && (mark == NULL || !ends_with(line, line_length, mark))) {
            memcpy(kept + length, line, line_length);
            length += line_length;
        }
        if (inside && str_starts_with(line, end))
            inside = false;
        line += line_length;
    }
    return kept;
}

char *text_read(const char *path) {
    char *text = file_read(path);
    return text == NULL && errno == ENOENT ? memory_copy_text("") : text;
}

status text_rewrite(const char *path, const char *before, const char *const parts[3], bool *changed,
                    struct error *error) {
    auto_free char *text = memory_format("%s%s%s", parts[0], parts[1], parts[2]);
    bool differs = strcmp(text, before) != 0;
    status result = differs ? file_write(path, 0600, text, error) : OK;
    if (differs && changed != NULL)
        *changed = true;
    return result;
}
