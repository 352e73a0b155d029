#include "postgres/log/log_text.h"

#include <stdio.h>
#include <string.h>

#include "base/str.h"

const char *log_label_text(enum log_label label) {
    static const char *const texts[] = {
        [LABEL_LOG] = "LOG:  ",         [LABEL_ERROR] = "ERROR:  ",   [LABEL_FATAL] = "FATAL:  ",
        [LABEL_PANIC] = "PANIC:  ",     [LABEL_DETAIL] = "DETAIL:  ", [LABEL_HINT] = "HINT:  ",
        [LABEL_CONTEXT] = "CONTEXT:  ", [LABEL_QUERY] = "QUERY:  ",   [LABEL_PROGRAM_ERROR] = "error: "};
    return texts[label];
}

static const char *find_behind(const char *text, const char *words, const char *otherwise) {
    const char *at = strstr(text, words);
    return at != NULL ? at + strlen(words) : otherwise;
}

const char *log_find_message(const char *text, enum log_label label) {
    return find_behind(text, log_label_text(label), NULL);
}

bool log_has_label(const char *text, enum log_label label) { return log_find_message(text, label) != NULL; }

bool log_line_has_label(const char *text, enum log_label label) {
    return memmem(text, strcspn(text, "\r\n"), log_label_text(label), strlen(log_label_text(label))) != NULL;
}

const char *log_find_last_message(const char *text, enum log_label label) {
    const char *last = NULL;
    while ((text = log_find_message(text, label)) != NULL)
        last = text;
    return last;
}

bool log_copy_message(const char *text, enum log_label label, char *ret_message, size_t size) {
    const char *message = log_find_message(text, label);
    if (message != NULL)
        snprintf(ret_message, size, "%.*s", (int)strcspn(message, "\r\n"), message);
    return message != NULL;
}

const char *log_skip_to_fatal(const char *text) { return find_behind(text, log_label_text(LABEL_FATAL), text); }

const char *log_skip_label(const char *line) { return find_behind(line, ":  ", line); }

const char *log_skip_introduction(const char *text) {
    return str_starts_with(text, "connection to server") ? find_behind(text, " failed: ", text) : text;
}
