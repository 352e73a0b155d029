/* A function that can fail returns a `status`, which the caller must check, and puts a sentence for people
 * in the caller's `struct error`. Each level that passes it up puts its own name before it:
 * "rejoin: rewind: could not connect to 10.0.1.20:5432". No final period; never a secret. */
#pragma once
#include <stdbool.h>
#include <stdlib.h>

#include "base/limits.h"

#define must_check __attribute__((warn_unused_result))
#define not_used   [[maybe_unused]] /* before a parameter that only the type of a callback demands */

/* Frees a pointer at the end of its block, so that a failure can return at once: `auto_free char *text = ...;`
 * Every variable of the declaration needs an initial value, which can be NULL. Never return or keep such a pointer. */
#define auto_free __attribute__((cleanup(free_variable)))
static inline void free_variable(void *variable) { free(*(void **)variable); }

typedef enum status { OK = 0, FAILED = -1 } status;

struct error {
    char text[ERROR_TEXT_MAX]; /* what is wrong, where */
    char hint[ERROR_HINT_MAX]; /* what to type or do about it, as a sentence of its own; "" = there is none */
    bool is_timeout;           /* nothing answered in time; error_set clears it */
};

/* For a message with a count: "%u login%s". */
static inline const char *plural(unsigned long long count) { return count == 1 ? "" : "s"; }

/* All return FAILED, so that `return error_set(error, ...)` reads well. `error` may be NULL. */
status error_set(struct error *error, const char *format, ...) __attribute__((format(printf, 2, 3)));
status error_prefix(struct error *error, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds the hint to an error that `error_set` has just made: error_set clears an older hint, error_prefix keeps it. */
status error_hint(struct error *error, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Calls error_set with the format and its arguments, and then adds `hint`, which is plain text. */
#define error_set_hint(error, hint, ...) (error_set(error, __VA_ARGS__), error_hint(error, "%s", hint))

#ifdef __clang_analyzer__ /* it sees one file, and so not what these return */
#define error_set(...)    (error_set(__VA_ARGS__), FAILED)
#define error_prefix(...) (error_prefix(__VA_ARGS__), FAILED)
#define error_hint(...)   (error_hint(__VA_ARGS__), FAILED)
#endif
