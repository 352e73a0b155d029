/* The text of a whole settings file: written, and taken along to another host. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/str.h"
#include "config/edit.h"
#include "config/text.h"
#include "config/tree.h"

/* ---- writing ---- */

/* One call writes it all; what is left of a longer text before is empty lines until they are cut off. */
static bool overwrite(const char *path, const char *text) {
    struct stat before;
    size_t length = strlen(text);
    auto_close int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &before) != 0)
        return false;
    size_t size = before.st_size > (off_t)length ? (size_t)before.st_size : length;
    auto_free char *whole = memory_zeroed(size);
    memset(whole, '\n', size);
    memcpy(whole, text, length);
    return write(fd, whole, size) == (ssize_t)size && ftruncate(fd, (off_t)length) == 0 && fsync(fd) == 0;
}

status settings_write(const char *path, const char *text, struct error *error) {
    auto_free char *real = realpath(path, NULL);
    const char *target = real != NULL ? real : path;
    const struct file_options options = file_options_of(target);
    return file_replace(target, &options, text, error) == OK || (real != NULL && overwrite(real, text)) ? OK : FAILED;
}

/* ---- for another file ---- */

/* A section in lines of its own comes as it is; else the value is written anew. */
static bool write_setting(FILE *out, const struct tree *tree, unsigned key, bool as_it_is) {
    const struct tree_node *name = &tree->nodes[key], *value = &tree->nodes[name->next];
    const char *text = tree->text;
    size_t first = text_line_begin(text, value->begin);
    if (!as_it_is || value->kind != TREE_SECTION || value->is_flow || first <= name->end ||
        first + strspn(text + first, " ") != value->begin)
        return tree_write_pair(out, tree, key, 0);
    fprintf(out, "%s:\n", name->value);
    for (size_t at = first, end = text_line_end(text, value->end); at < end; at++)
        if (text[at] != '\r')
            fputc(text[at], out);
    fputc('\n', out);
    return true;
}

static char *plain(const struct tree *tree, const char *const left_out[], bool as_it_is) {
    char *result = NULL;
    FILE *out = STR_STREAM_REQUIRED(&result);
    bool done = true;
    for (unsigned key = tree->nodes[1].first; done && key != 0; key = tree_next_key(tree, key))
        if (!str_is_among(tree->nodes[key].value, left_out))
            done = write_setting(out, tree, key, as_it_is);
    return text_close(out, &result, done);
}

status settings_plain(char **text, const char *const left_out[], struct error *error) {
    auto_tree struct tree tree = {0}, again = {0};
    if (tree_read_settings(&tree, *text, error) == FAILED)
        return FAILED;
    char *result = plain(&tree, left_out, true);
    if (result == NULL || tree_read(&again, result, error) != OK) { /* a name that was left out is used below */
        free(result);
        result = plain(&tree, left_out, false);
    }
    if (result == NULL)
        return error_set(error, "the settings are too long");
    free(*text);
    *text = result;
    return OK;
}
