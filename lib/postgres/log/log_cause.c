#include "postgres/log/log_cause.h"

#include "base/redact.h"
#include "base/str.h"

/* ---- messages in a text ---- */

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
        str_print(ret_message, size, "%.*s", (int)strcspn(message, "\r\n"), message);
    return message != NULL;
}

const char *log_skip_to_fatal(const char *text) { return find_behind(text, log_label_text(LABEL_FATAL), text); }

const char *log_skip_label(const char *line) { return find_behind(line, ":  ", line); }

const char *log_skip_introduction(const char *text) {
    return str_starts_with(text, "connection to server") ? find_behind(text, " failed: ", text) : text;
}

/* ---- causes ---- */

/* A client that comes too early gets a FATAL, too: that does not say why the server has ended. */
bool log_tells_why_ended(const char *line) {
    return log_has_label(line, LABEL_PANIC) ||
           str_starts_with(line, "postgres: ") || /* before it has read how its lines begin */
           (log_has_label(line, LABEL_FATAL) && strstr(line, "the database system is") == NULL);
}

const char *log_find_last_cause(char *log, const char **ret_detail) {
    const char *fatal = NULL, *crash = NULL, *last = "its log is empty";
    for (char *line; (line = strsep(&log, "\n")) != NULL;) {
        const char *text = log_skip_label(line);
        if (*line == '\0' || strstr(line, "FATAL:  the database system is") != NULL)
            continue; /* the answer to a client that came too early */
        if (log_has_label(line, LABEL_FATAL) || log_has_label(line, LABEL_PANIC)) {
            fatal = text;
            *ret_detail = "";
        } else if (last == fatal && (log_has_label(line, LABEL_DETAIL) || log_has_label(line, LABEL_HINT))) {
            *ret_detail = text;
        }
        if (strstr(line, LOG_KILLED) != NULL)
            crash = text;
        last = text;
    }
    return fatal != NULL ? fatal : crash != NULL ? crash : last;
}

status log_explain(const char *output, struct error *error) {
    static const char *const marks[] = {
        "PANIC:  ", "unrecognized configuration parameter", "invalid value for parameter", "FATAL:  ", "ERROR:  ",
        "error: "};
    const char *cause = NULL;
    for (size_t i = 0; cause == NULL && i < sizeof marks / sizeof *marks; i++)
        cause = strstr(output, marks[i]);
    for (const char *line = output; cause == NULL && *line != '\0'; line = str_next_line(line))
        if (*str_next_line(line) == '\0')
            cause = line;
    char *text = cause != NULL ? STR_FORMAT("%.*s", (int)strcspn(cause, "\n"), cause) : NULL;
    if (text != NULL)
        redact_server_log(text);
    return error_set(error, "%s", text != NULL ? text : "it has ended without a message");
}

status log_explain_end(const char *log, struct error *error) {
    const char *killed = strstr(log, LOG_KILLED);
    if (log_has_label(log, LABEL_FATAL) || log_has_label(log, LABEL_PANIC))
        return log_explain(log, error);
    if (killed != NULL)
        return error_set(error, "a process %.*s", (int)strcspn(killed, "\n"), killed);
    return error_set(error, "it has logged no error");
}
