/* Reads the text of a settings file or of a secret, in UTF-8 or UTF-16. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/named.h"
#include "base/str.h"
#include "config/edit.h"
#include "config/loader.h"
#include "config/text.h"

#define READING (O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY)

typedef status reader(const char *path, char *bytes, size_t *ret_length, struct error *error);

/* A pipe or a device is none of our files, and could block. */
static status read_and_close(int fd, char *bytes, size_t *ret_length, struct error *error) {
    auto_close int input = fd;
    struct stat info;
    size_t length = 0;
    ssize_t got = 0;
    if (input < 0)
        return error_set(error, "%s", strerror(errno));
    if (fstat(input, &info) != 0 || !S_ISREG(info.st_mode))
        return error_set(error, "it is not a regular file");
    while (length <= FILE_BYTES_MAX && (got = read(input, bytes + length, FILE_BYTES_MAX + 1 - length)) > 0)
        length += (size_t)got;
    status result = got < 0 ? error_set(error, "%s", strerror(errno)) : OK;
    while (length > 0 && bytes[length - 1] == 0x1A)
        length--; /* Ctrl-Z, with which programs of DOS end a text */
    *ret_length = length;
    return result;
}

status file_bytes(const char *file, char *bytes, size_t *ret_length, struct error *error) {
    return read_and_close(named_open(file, READING), bytes, ret_length, error);
}

/* For a path that need not come from the command line. */
static status other_bytes(const char *path, char *bytes, size_t *ret_length, struct error *error) {
    return read_and_close(open(path, READING), bytes, ret_length, error);
}

static void write_utf8(FILE *out, unsigned character) {
    if (character < 0x80)
        fputc((int)character, out);
    else if (character < 0x800)
        fprintf(out, "%c%c", 0xC0 | character >> 6, 0x80 | (character & 0x3F));
    else if (character < 0x10000)
        fprintf(out, "%c%c%c", 0xE0 | character >> 12, 0x80 | (character >> 6 & 0x3F), 0x80 | (character & 0x3F));
    else
        fprintf(out, "%c%c%c%c", 0xF0 | character >> 18, 0x80 | (character >> 12 & 0x3F),
                0x80 | (character >> 6 & 0x3F), 0x80 | (character & 0x3F));
}

/* `high` says which byte of each two is the more significant one. */
static char *from_utf16(const unsigned char *bytes, size_t length, unsigned high) {
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    for (size_t i = 2; i + 1 < length; i += 2) {
        unsigned unit = (unsigned)bytes[i + high] << 8 | bytes[i + 1 - high];
        if (unit >= 0xD800 && unit < 0xDC00 && i + 3 < length) {
            unsigned second = (unsigned)bytes[i + 2 + high] << 8 | bytes[i + 3 - high];
            unit = 0x10000 + ((unit - 0xD800) << 10) + (second & 0x3FF);
            i += 2;
        }
        write_utf8(out, unit);
    }
    return text_close(out, &text, true);
}

static status stream_bytes(const char *path, char *bytes, size_t *ret_length, struct error *error) {
    FILE *in = strcmp(path, "-") == 0 ? stdin : named_open_stream(path);
    if (in == NULL)
        return error_set(error, "%s", strerror(errno));
    *ret_length = fread(bytes, 1, FILE_BYTES_MAX + 1, in);
    status result = ferror(in) ? error_set(error, "%s", strerror(errno)) : OK;
    if (in != stdin)
        fclose(in);
    return result;
}

static char *read_text(const char *path, reader *read_bytes, struct error *error) {
    size_t length = 0;
    char *bytes = memory_require(malloc(FILE_BYTES_MAX + 2)), *text;
    if (read_bytes(path, bytes, &length, error) == FAILED || length > FILE_BYTES_MAX) {
        if (length > FILE_BYTES_MAX)
            (void)error_set(error, "%s has more than %d bytes", path, FILE_BYTES_MAX);
        free(bytes);
        return NULL;
    }
    bytes[length] = '\0';
    unsigned char first = (unsigned char)bytes[0], second = length > 1 ? (unsigned char)bytes[1] : 0;
    if ((first == 0xFF && second == 0xFE) || (first == 0xFE && second == 0xFF)) {
        text = from_utf16((const unsigned char *)bytes, length, first == 0xFF);
        free(bytes);
        return text;
    }
    if (strlen(bytes) == length)
        return bytes;
    free(bytes);
    (void)error_set(error, "%s is not a text file: it has a zero byte", path);
    return NULL;
}

char *settings_read(const char *path, struct error *error) { return read_text(path, other_bytes, error); }

char *settings_read_input(const char *path, struct error *error) {
    struct stat info;
    AS_NAMED(path);
    bool is_pipe = stat(path, &info) == 0 && (S_ISFIFO(info.st_mode) || S_ISSOCK(info.st_mode));
    bool is_input = strcmp(path, "-") == 0 || strcmp(path, "/dev/stdin") == 0;
    return read_text(is_input ? "-" : path, is_input || is_pipe ? stream_bytes : file_bytes, error);
}
