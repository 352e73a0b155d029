#include "base/error.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/str.h"

status(error_set)(struct error *error, const char *format, ...) {
    if (error == NULL)
        return FAILED;
    STR_FORMAT_ARGUMENTS(error->text, sizeof error->text, format);
    error->hint[0] = '\0';
    error->is_timeout = false;
    return FAILED;
}

status(error_hint)(struct error *error, const char *format, ...) {
    if (error == NULL)
        return FAILED;
    STR_FORMAT_ARGUMENTS(error->hint, sizeof error->hint, format);
    return FAILED;
}

status(error_prefix)(struct error *error, const char *format, ...) {
    if (error == NULL)
        return FAILED;
    struct error before = *error;
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(error->text, sizeof error->text, format, arguments);
    va_end(arguments);
    if (length >= 0 && (size_t)length < sizeof error->text)
        snprintf(error->text + length, sizeof error->text - (size_t)length, ": %.*s",
                 (int)sizeof before.text - length - 3, before.text);
    return FAILED;
}
