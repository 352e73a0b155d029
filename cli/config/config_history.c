/* `ttorch config history` and `undo`. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/str.h"
#include "cli/config/config_order.h"
#include "cli/config/config_request.h"
#include "client/config_core.h"
#include "client/config_draft.h"
#include "client/text.h"
#include "model/document.h"
#include "model/formats/change_record.h"

/* ---- history ---- */

int config_history(const struct config_request *request) {
    static const struct table_column columns[] = {
        {"Number", true}, {"When", false}, {"Who", false}, {"What", false}, {NULL, false}};
    const json_t *changes = json_object_get(request->config, "changes");
    char text[TEXT_MAX], who[64];
    if (request->json) {
        cli_print_json(changes);
        return EXIT_DONE;
    }
    if (json_array_size(changes) == 0) {
        printf("Nobody has changed the cluster's settings yet.\n");
        return EXIT_DONE;
    }
    auto_table struct table *table = table_new(columns);
    for (size_t i = json_array_size(changes); i-- > 0;) {
        const json_t *entry = json_array_get(changes, i);
        const char *reason = text_of(entry, "reason");
        struct change_record record = change_record_decode(reason);
        table_cell(table, BOLD, STR_FORMAT("%" PRId64, number_of(entry, "number")));
        table_cell(table, PLAIN, text_time(number_of(entry, "time_ms"), 0, text));
        STR_SET(who, "%.*s", (int)record.author_length, reason);
        table_cell(table, PLAIN, who);
        table_cell(table, PLAIN, record.summary);
    }
    table_print(table, stdout, text_colours(stdout));
    return EXIT_DONE;
}

/* ---- undo ---- */

/* The number of the change that this one undid; 0: it is another kind of change. */
static int64_t undone_by(const json_t *entry) { return change_record_decode(text_of(entry, "reason")).undoes; }

/* Whether a later change has undone this one, and was not undone itself. */
static bool is_undone(const json_t *changes, size_t at) {
    int64_t number = number_of(json_array_get(changes, at), "number");
    for (size_t i = json_array_size(changes); i-- > at + 1;)
        if (undone_by(json_array_get(changes, i)) == number && !is_undone(changes, i))
            return true;
    return false;
}

/* Who types "undo" twice wants to go back twice: so neither an undo nor what it undid counts. NULL: nothing is left. */
static const json_t *last_change(const json_t *changes) {
    for (size_t i = json_array_size(changes); i-- > 0;)
        if (undone_by(json_array_get(changes, i)) == 0 && !is_undone(changes, i))
            return json_array_get(changes, i);
    return NULL;
}

/* Durability, lease and max_loss are not removed: they get their former value back. */
static bool is_always_set(const char *line) {
    char scope[40], name[16];
    return sscanf(line, "%39s %15s", scope, name) == 2 && config_is_core(name);
}

/* Whether a line of a change is an access rule with this sign. */
static bool is_access_rule(const char *text, char sign, struct document_line *ret_line) {
    return text[0] == sign && document_next(text + 1, ret_line) != NULL && strcmp(ret_line->name, "pg_hba") == 0;
}

/* How many access rules of this scope are among the first `count` lines of a change, with this sign. */
static size_t count_access_rules(const json_t *lines, size_t count, char sign, const char *scope) {
    struct document_line line;
    size_t found = 0;
    for (size_t i = 0; i < count; i++)
        found +=
            is_access_rule(json_string_value(json_array_get(lines, i)), sign, &line) && strcmp(line.scope, scope) == 0;
    return found;
}

/* Whether the access rules of this scope are exactly those that the change has written, in their order. */
static bool has_written_all(const json_t *config, const json_t *lines, const char *scope) {
    struct document_line line = {.value = ""};
    size_t at = 0;
    EACH_ROW(setting, json_object_get(config, "settings")) {
        if (!setting_matches(setting, scope, "pg_hba"))
            continue;
        while (at < json_array_size(lines) &&
               !(is_access_rule(json_string_value(json_array_get(lines, at)), '+', &line) &&
                 strcmp(line.scope, scope) == 0))
            at++;
        if (at++ >= json_array_size(lines) || strcmp(line.value, text_of(setting, "value")) != 0)
            return false;
    }
    return count_access_rules(lines, at, '+', scope) == count_access_rules(lines, json_array_size(lines), '+', scope);
}

/* What was added goes, in the reverse order, and what was removed comes back. An access rule comes back only with its
 * whole list, because its place decides who gets in. */
static status print_reverse(const struct config_request *request, const json_t *lines, struct error *error) {
    struct document_line rule;
    size_t count = json_array_size(lines);
    for (size_t i = count; i-- > 0;) {
        const char *line = json_string_value(json_array_get(lines, i));
        if (line[0] == '!')
            return error_set(error, "that change was too large to be kept: apply the file from before it");
        bool goes_with_list = is_access_rule(line, '+', &rule) && count_access_rules(lines, count, '-', rule.scope) > 0;
        if (line[0] == '+' && !goes_with_list && !is_always_set(line + 1))
            fprintf(request->out, "-%s\n", line + 1);
    }
    for (size_t i = 0, scopes = 0; i < count; i++) {
        const char *line = json_string_value(json_array_get(lines, i));
        if (is_access_rule(line, '-', &rule) && count_access_rules(lines, i, '-', rule.scope) == 0) {
            if (++scopes > 1 || config_order_has_other_scopes(request->config, rule.scope) ||
                !has_written_all(request->config, lines, rule.scope))
                return error_set_hint(error, "Put them where they belong with \"ttorch config edit\".",
                                      "that change removed lines of hba, and their place in today's list is not known");
            fprintf(request->out, "-%s pg_hba\n", rule.scope);
        }
        if (line[0] == '-')
            fprintf(request->out, "+%s\n", line + 1);
    }
    return OK;
}

int config_undo(const struct config_request *request) {
    const json_t *changes = json_object_get(request->config, "changes");
    const char *word = request->words[0];
    char *end = "";
    if (word != NULL && request->words[1] != NULL)
        return program_complain(request->verb, "one change at a time: ttorch config undo NUMBER");
    int64_t number = word != NULL ? strtoll(word, &end, 10) : 0;
    if (*end != '\0')
        return program_complain(request->verb, "undo needs the number of a change: ttorch config history lists them");
    const json_t *found = word != NULL ? config_find_change(request->config, number) : last_change(changes);
    if (found == NULL && word != NULL)
        return cli_fail("", "there is no change with this number; \"ttorch config history\" lists them");
    if (found == NULL) {
        printf("There is no change that could be undone.\n");
        return EXIT_DONE;
    }
    struct error error;
    struct config_request undoing = *request;
    if (print_reverse(request, json_object_get(found, "lines"), &error) != OK)
        return cli_failed(&error);
    undoing.undoes = number_of(found, "number");
    return config_change_written(&undoing, STR_FORMAT(CHANGE_RECORD_UNDO "%" PRId64, undoing.undoes));
}
