#include "daemon/stored/late_file.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "base/memory.h"
#include "base/str.h"

struct late_text {
    char path[PATH_MAX_LENGTH + 16];
    bool removes;
    char text[];
};

static void write_text(void *user, void *content) {
    struct late_file *file = user;
    const struct late_text *late = content;
    struct error error;
    if (late->removes) {
        (void)unlink(late->path);
        return;
    }
    bool has_failed = (file->plain_mode != 0 ? file_write(late->path, file->plain_mode, late->text, &error)
                                             : file_write_checked(late->path, 0600, late->text, &error)) != OK;
    if (has_failed && !file->has_warned)
        log_warning("%s: %s", file->failure, error.text);
    file->has_warned = has_failed;
}

bool late_file_read(const char *path, const char *what, uint64_t *ret_numbers, unsigned count) {
    auto_free char *text = NULL;
    struct error error;
    if (file_read_checked(&text, path, &error) != OK)
        log_warning("ignoring the stored %s: %s", what, error.text);
    char *rest = text;
    for (unsigned i = 0; i < count && text != NULL; i++)
        ret_numbers[i] = strtoull(rest, &rest, 16);
    return text != NULL;
}

bool late_file_write(struct late_file *file, const char *path, const char *text) {
    if (file->writer.write == NULL)
        file->writer = (struct background)BACKGROUND(write_text, file);
    size_t size = (text != NULL ? strlen(text) : 0) + 1;
    struct late_text *late = memory_zeroed(sizeof *late + size);
    STR_SET(late->path, "%s", path);
    str_print(late->text, size, "%s", text != NULL ? text : "");
    late->removes = text == NULL;
    return background_submit(&file->writer, late);
}
