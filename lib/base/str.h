/* Small operations on C strings. Except for the streams they allocate nothing, so the pure libraries can use them. */
#pragma once
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/panic.h"

/* Formats a text behind the first `used` bytes of `buffer`, which has `size` bytes. If the text does not fit, it fills
 * the buffer and ends with dots, so that nobody takes a part of a name for the whole. Use the functions below. */
__attribute__((format(printf, 4, 0))) static inline void str_print_at(char *buffer, size_t size, size_t used,
                                                                      const char *format, va_list arguments) {
    if ((size_t)vsnprintf(buffer + used, size - used, format, arguments) < size - used || size < sizeof "...")
        return;
    size_t kept = size - sizeof "...";
    while (kept > 0 && (buffer[kept] & 0xC0) == 0x80) /* inside a character of UTF-8 */
        kept--;
    memset(buffer + kept, '.', size - 1 - kept);
}

/* In a function whose parameters end with `format, ...`: prints these into `buffer`, behind `used` bytes. */
#define STR_PRINT_ARGUMENTS(buffer, size, used, format)      \
    do {                                                     \
        va_list arguments;                                   \
        va_start(arguments, format);                         \
        str_print_at(buffer, size, used, format, arguments); \
        va_end(arguments);                                   \
    } while (0)
#define STR_FORMAT_ARGUMENTS(buffer, size, format) STR_PRINT_ARGUMENTS(buffer, size, 0, format)

/* These replace the text in `buffer`, or add to it. They return `buffer`. */
__attribute__((format(printf, 3, 4))) static inline char *str_print(char *buffer, size_t size, const char *format,
                                                                    ...) {
    STR_FORMAT_ARGUMENTS(buffer, size, format);
    return buffer;
}
__attribute__((format(printf, 3, 4))) static inline char *str_append(char *buffer, size_t size, const char *format,
                                                                     ...) {
    STR_PRINT_ARGUMENTS(buffer, size, strlen(buffer), format);
    return buffer;
}
#define STR_SET(array, ...) str_print(STR_ARRAY(array), __VA_ARGS__)
#define STR_ADD(array, ...) str_append(STR_ARRAY(array), __VA_ARGS__)
/* Gives an array and its size. With a pointer, the compiler reports an array of a negative size. */
#define STR_ARRAY(array) \
    array, sizeof(char[__builtin_types_compatible_p(typeof(array), char *) ? -1 : (long)sizeof(array)])

/* More than PATH_MAX, so that the kernel refuses a path that was cut, and does not take it for another file. */
#define STR_FORMAT_SIZE 4104

/* Formats a path or a message, but no SQL. The text is valid until the end of the enclosing block. */
#define STR_FORMAT(...) str_print((char[STR_FORMAT_SIZE]){""}, STR_FORMAT_SIZE, __VA_ARGS__)

/* Returns the start of the line after the one that `at` is in, or the end of the text. */
static inline const char *str_next_line(const char *at) {
    at += strcspn(at, "\n");
    return at + (*at == '\n');
}

static inline bool str_starts_with(const char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0;
}

static inline bool str_ends_with(const char *text, const char *end) {
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* `words` ends with NULL. */
static inline bool str_is_among(const char *word, const char *const *words) {
    while (*words != NULL && strcmp(*words, word) != 0)
        words++;
    return *words != NULL;
}
#define STR_IS_ONE_OF(word, ...) str_is_among(word, (const char *const[]){__VA_ARGS__, NULL})

/* Returns the text after its byte order mark, which some editors write first. */
static inline const char *str_skip_mark(const char *text) {
    return str_starts_with(text, "\xEF\xBB\xBF") ? text + 3 : text;
}

/* Opens a stream that writes a text of any length. Close it before the enclosing block ends; `*ret_text` then has the
 * text, to be freed. */
#define STR_STREAM_REQUIRED(ret_text) str_require_stream(open_memstream(ret_text, &(size_t){0}))
static inline FILE *str_require_stream(FILE *stream) {
    require(stream != NULL);
    return stream;
}
