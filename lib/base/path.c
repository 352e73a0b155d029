#include "base/path.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/str.h"

void path_format(char *ret_path, size_t size, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(ret_path, size, format, arguments);
    va_end(arguments);
    if (length < 0 || (size_t)length >= size)
        str_print(ret_path, size, "%s", PATH_TOO_LONG);
}

bool path_is_same(const char *one, const char *other) {
    struct stat a, b;
    return stat(one, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

bool path_read_link(const char *path, char *ret_target, size_t size) {
    ssize_t length = readlink(path, ret_target, size - 1);
    if (length > 0)
        ret_target[length] = '\0';
    return length > 0;
}

status path_remove(const char *path, struct error *error) {
    return unlink(path) == 0 || errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
}

bool path_create_directory(const char *path, mode_t mode) { return mkdir(path, mode) == 0 || errno == EEXIST; }
