#include "client/config_draft.h"

#include <stdarg.h>
#include <sys/random.h>

#include "base/str.h"
#include "base/time.h"
#include "client/cluster_status.h"
#include "client/config_core.h"
#include "client/text.h"
#include "client/waiter.h"

#define REASON_BYTES 127
#define TRIED_WITHIN (30 * NSEC_PER_SEC)
#define TURN_WITHIN  (3 * NSEC_PER_SEC)

/* ---- for people ---- */

bool setting_matches(const json_t *setting, const char *scope, const char *name) {
    return strcmp(text_of(setting, "name"), name) == 0 &&
           (scope == NULL || strcmp(text_of(setting, "scope"), scope) == 0);
}

const json_t *config_find(const json_t *config, const char *scope, const char *name, const char *value) {
    EACH_ROW(setting, json_object_get(config, "settings"))
        if (setting_matches(setting, scope, name) && (value == NULL || strcmp(text_of(setting, "value"), value) == 0))
            return setting;
    return NULL;
}

const char *config_value(const json_t *config, const char *scope, const char *name) {
    const json_t *setting = config_find(config, scope, name, NULL);
    return setting != NULL ? text_of(setting, "value") : NULL;
}

bool config_lines_have(const char *text, const char *format, ...) {
    char start[4200];
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(start, sizeof start, format, arguments);
    va_end(arguments);
    for (const char *at = text; length < (int)sizeof start && *at != '\0'; at = str_next_line(at))
        if (strncmp(at, start, (size_t)length) == 0)
            return true;
    return false;
}

const char *config_lines_scope(const char *scope, char *buffer) {
    if (strcmp(scope, "all") == 0)
        return "";
    return str_print(buffer, CONFIG_SCOPE_SIZE, " on %s",
                     scope[0] == '@'                 ? scope + 1
                     : strcmp(scope, "primary") == 0 ? "the primary"
                                                     : scope);
}

struct printer {
    FILE *out;
    const char *text;
    const json_t *config;
    unsigned lines, most;
};

/* A value that STR_FORMAT cuts off matches none, because ChangeDocument.text limits the cluster's values to less. */
bool config_lines_is_known(const json_t *config, const struct document_line *line) {
    return config_find(config, line->scope, line->name, STR_FORMAT("%.*s", (int)line->length, line->value)) != NULL;
}

static void print(struct printer *printer, const char *scope, const char *name, const char *before,
                  const struct document_line *after) {
    char place[CONFIG_SCOPE_SIZE];
    if (printer->lines++ >= printer->most)
        return;
    fprintf(printer->out, "  %s%s: ", name, config_lines_scope(scope, place));
    if (after == NULL)
        fprintf(printer->out, "%.*s, removed\n", (int)strcspn(before, "\n"), before);
    else
        fprintf(printer->out, "%s%s%.*s\n", before, *before != '\0' ? " -> " : "", (int)after->length, after->value);
}

/* Whether the change writes the lines that this list has, and no others, in another order. */
static bool only_reorders(const struct printer *printer, const struct document_line *list) {
    const json_t *settings = json_object_get(printer->config, "settings"), *known;
    struct document_line line;
    size_t next = 0;
    bool differs = false;
    for (const char *at = printer->text; *at != '\0'; at = str_next_line(at)) {
        if (at[0] != '+' || document_next(at + 1, &line) == NULL || strcmp(line.name, list->name) != 0 ||
            strcmp(line.scope, list->scope) != 0)
            continue;
        if (!config_lines_is_known(printer->config, &line))
            return false;
        do
            known = json_array_get(settings, next++);
        while (known != NULL && !setting_matches(known, line.scope, line.name));
        const char *value = text_of(known, "value");
        differs = differs || strlen(value) != line.length || memcmp(value, line.value, line.length) != 0;
    }
    return differs;
}

/* A list is removed and written anew as soon as one line differs. People want to see that line only. */
static void print_removed_lines(struct printer *printer, const struct document_line *line) {
    unsigned before = printer->lines;
    EACH_ROW(setting, json_object_get(printer->config, "settings")) {
        const char *value = text_of(setting, "value");
        if (setting_matches(setting, line->scope, line->name) &&
            !config_lines_have(printer->text, "+%s %s%s%s\n", line->scope, line->name, *value != '\0' ? " " : "",
                               value))
            print(printer, line->scope, line->name, value, NULL);
    }
    if (printer->lines == before && only_reorders(printer, line))
        print(printer, line->scope, line->name, "",
              &(struct document_line){.value = "in another order", .length = strlen("in another order")});
}

static void print_line(struct printer *printer, char sign, const struct document_line *line) {
    char buffer[TEXT_MAX];
    const char *core = config_core_value(printer->config, line->name, buffer);
    const char *known = core != NULL ? core : config_value(printer->config, line->scope, line->name);
    static const struct document_line server = {.value = "no longer set by ALTER SYSTEM", .length = 29};
    if (sign == '~')
        print(printer, line->scope, line->name, "", &server);
    else if (sign == '-' && !document_is_list(line->name) &&
             config_lines_have(printer->text, "+%s %s ", line->scope, line->name))
        return; /* an undo removes the one value and adds the other */
    else if (!document_is_list(line->name))
        print(printer, line->scope, line->name, known != NULL ? known : "", sign == '+' ? line : NULL);
    else if (sign == '-' && line->length == 0)
        print_removed_lines(printer, line);
    else if (sign == '-')
        print(printer, line->scope, line->name, line->value, NULL);
    else if (!config_lines_is_known(printer->config, line) ||
             !config_lines_have(printer->text, "-%s %s\n", line->scope, line->name))
        print(printer, line->scope, line->name, "", line);
}

void config_lines_print(FILE *out, const char *text, const json_t *config, unsigned most) {
    struct printer printer = {.out = out, .text = text, .config = config, .most = most};
    struct document_line line;
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        if (document_next(at + 1, &line) != NULL)
            print_line(&printer, at[0], &line);
    if (printer.lines > most)
        fprintf(out, "  and %u more\n", printer.lines - most);
}

const json_t *config_find_change(const json_t *config, int64_t number) {
    return row_numbered(json_object_get(config, "changes"), number);
}

/* ---- drafts ---- */

static status post_step(const struct client *client, int64_t draft, json_t *more, int64_t *ret_number,
                        struct error *error) {
    json_auto_t *answer = NULL;
    json_object_set_new(more, "draft", json_integer(draft));
    status result = client_post(client, "/v1/config/change", more, &answer, error);
    json_decref(more);
    if (result == OK && ret_number != NULL)
        *ret_number = number_of(answer, "number");
    return result;
}

/* Each part says how much came before it, so that it is not taken for the beginning of a new draft. */
static status send_draft(const struct client *client, int64_t draft, const char *whole, struct error *error) {
    const char *text = whole;
    while (*text != '\0') {
        size_t length = 0;
        for (size_t line; text[length] != '\0'; length += line) {
            line = strcspn(text + length, "\n") + 1;
            if (length > 0 && length + line > DRAFT_PART_BYTES)
                break;
        }
        json_t *part =
            json_pack("{s:s, s:s%, s:I}", "step", "add", "text", text, length, "was", (json_int_t)(text - whole));
        if (part == NULL)
            return error_set(error, "the settings are not valid UTF-8");
        if (post_step(client, draft, part, NULL, error) != OK)
            return FAILED;
        text += length;
    }
    return OK;
}

void draft_drop(const struct client *client, int64_t draft) {
    if (draft != 0)
        (void)!post_step(client, draft, json_pack("{s:s}", "step", "drop"), NULL, NULL);
}

/* Waits until each member that answers has tried the draft. `ret_raced`: another one has taken its place. */
static status wait_for_trials(const struct client *client, int64_t draft, int64_t trial, json_t **ret_config,
                              bool *ret_raced, struct error *error) {
    struct waiter waiter = waiter_within(TRIED_WITHIN);
    char waits[TEXT_MAX + NAME_MAX_LENGTH] = "a member";
    while (waiter_next(&waiter)) {
        json_auto_t *config = NULL;
        const json_t *waiting = NULL;
        if (client_get(client, "/v1/config", &config, error) != OK)
            return FAILED;
        *ret_raced = number_of(config, "draft") != draft;
        if (*ret_raced)
            return error_set(error, "another user is changing the settings");
        EACH_ROW(member, json_object_get(config, "trials")) {
            if (!flag_of(member, "done"))
                waiting = member;
            else if (*text_of(member, "fault") != '\0')
                return error_set(error, "%s cannot use this: %.300s", text_of(member, "member"),
                                 text_of(member, "fault"));
        }
        if (waiting == NULL && number_of(config, "trial") == trial) {
            *ret_config = json_incref(config);
            return OK;
        }
        if (waiting != NULL)
            STR_SET(waits, "%s", text_of(waiting, "member"));
    }
    (void)error_set(error, "%s has not checked the new settings within 30 s", waits);
    return error_hint(error, "Run \"ttorch status\" to see its state.");
}

/* One draft at a time. One that does not get on belongs to somebody who thinks, or was interrupted. */
static void wait_for_turn(const struct client *client) {
    json_t *config;
    int64_t last = 0;
    struct waiter waiter = waiter_within(TURN_WITHIN);
    while (waiter_next(&waiter) && client_get(client, "/v1/config", &config, NULL) == OK) {
        int64_t draft = number_of(config, "draft");
        json_decref(config);
        if (draft == 0)
            return;
        if (draft != last)
            waiter.began = time_now();
        last = draft;
    }
}

status draft_try(const struct client *client, int64_t *ret_draft, const char *text, json_t **ret_config,
                 bool *ret_raced, struct error *error) {
    int64_t draft = 0, trial;
    if (getrandom(&draft, sizeof draft, 0) != sizeof draft)
        return error_set(error, "no random number");
    draft = (draft & INT64_MAX) | 1;
    wait_for_turn(client);
    if (send_draft(client, draft, text, error) == OK &&
        post_step(client, draft, json_pack("{s:s}", "step", "try"), &trial, error) == OK &&
        wait_for_trials(client, draft, trial, ret_config, ret_raced, error) == OK) {
        *ret_draft = draft;
        return OK;
    }
    draft_drop(client, draft);
    return FAILED;
}

/* Somebody else may have been faster: then the command was void. */
static status wait_recorded(const struct client *client, int64_t number, bool *ret_raced, struct error *error) {
    for (struct waiter waiter = waiter_within(TRIED_WITHIN); waiter_next(&waiter);) {
        auto_status *cluster = NULL;
        json_auto_t *config = NULL;
        if (status_get(client, &cluster, error) != OK)
            return FAILED;
        if (cluster->index < number)
            continue;
        if (client_get(client, "/v1/config", &config, error) != OK)
            return FAILED;
        *ret_raced = config_find_change(config, number) == NULL;
        return !*ret_raced
                   ? OK
                   : error_set(error, "another user has changed the settings in the meantime; run the command again");
    }
    return error_set(error, "this member does not have the change yet; \"ttorch config history\" will show it");
}

/* The history has room for so much, and takes no half letters. */
static void shorten(const char *reason, char ret_text[static REASON_BYTES + 1]) {
    size_t length = strlen(reason);
    for (length = length < REASON_BYTES ? length : REASON_BYTES; length > 0 && (reason[length] & 0xC0) == 0x80;)
        length--;
    str_print(ret_text, REASON_BYTES + 1, "%.*s", (int)length, reason);
}

status draft_record(const struct client *client, int64_t draft, int64_t was, const char *reason, json_t *core,
                    bool *ret_raced, struct error *error) {
    int64_t number;
    char text[REASON_BYTES + 1];
    shorten(reason, text);
    json_t *step = json_pack("{s:s, s:I, s:s}", "step", "record", "was", (json_int_t)was, "reason", text);
    if (step == NULL)
        return error_set(error, "the settings are not valid UTF-8");
    if (core != NULL)
        json_object_set(step, "settings", core);
    return post_step(client, draft, step, &number, error) == OK ? wait_recorded(client, number, ret_raced, error)
                                                                : FAILED;
}

status config_change_quietly(const struct client *client, const char *lines, const char *reason, json_t **ret_trials,
                             struct error *error) {
    json_auto_t *config = NULL;
    int64_t draft;
    bool raced;
    if (draft_try(client, &draft, lines, &config, &raced, error) != OK ||
        draft_record(client, draft, number_of(config, "index"), reason, NULL, &raced, error) != OK)
        return FAILED;
    *ret_trials = json_incref(json_object_get(config, "trials"));
    return OK;
}
