#include "pgctl/subscribers/statements.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void statements_add(struct slots_keeper *keeper, const char *format, ...) {
    va_list arguments;
    if (keeper->statements_count == SLOTS_STATEMENTS_MAX)
        return;
    va_start(arguments, format);
    if (vasprintf(&keeper->statements[keeper->statements_count], format, arguments) >= 0)
        keeper->statements_count++;
    va_end(arguments);
}

void statements_take(struct slots_keeper *keeper, char *sql) {
    statements_add(keeper, "%s", sql);
    explicit_bzero(sql, strlen(sql));
    free(sql);
}

void statements_forget(struct slots_keeper *keeper) {
    for (unsigned i = 0; i < keeper->statements_count; i++) {
        explicit_bzero(keeper->statements[i], strlen(keeper->statements[i]));
        free(keeper->statements[i]);
    }
    keeper->statements_count = keeper->statement = 0;
}
