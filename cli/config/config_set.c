/* `ttorch config set` and `unset`. */
#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/str.h"
#include "cli/config/config_foreign.h"
#include "cli/config/config_local.h"
#include "cli/config/config_order.h"
#include "cli/config/config_request.h"
#include "client/cluster_status.h"
#include "client/config_core.h"
#include "client/config_draft.h"
#include "client/text.h"
#include "config/config.h"
#include "model/document.h"

/* Nobody would notice if the value were stored for a member that does not exist, or a parameter of PostgreSQL for a
 * witness. */
static status check_member(const struct config_request *request, bool needs_postgresql, struct error *error) {
    auto_status *cluster = NULL;
    const struct member_status *member;
    if (request->member == NULL)
        return OK;
    if (status_get(request->client, &cluster, error) != OK ||
        cli_find_member(cluster, request->member, &member, error) != OK)
        return FAILED;
    return needs_postgresql && !holds_data(member) ? error_set(error, "%s has no PostgreSQL", request->member) : OK;
}

/* Names are written as people like. PostgreSQL's are in small letters, and the YAML file says hba and ident. */
static void take_name(const char *text, size_t length, char *ret_name, size_t size) {
    while (length > 0 && strchr(" \t:", text[length - 1]) != NULL)
        length--;
    str_print(ret_name, size, "%.*s", (int)length, text);
    for (char *at = ret_name; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    if (STR_IS_ONE_OF(ret_name, "hba", "ident"))
        str_print(ret_name, size, "pg_%s", ret_name[0] == 'h' ? "hba" : "ident");
}

/* ---- set ---- */

struct setting {
    char name[64];
    const char *value;
};

/* "work_mem 64MB", "work_mem = 64MB" and "work_mem to 64MB" are one setting in several words. */
static unsigned words_of_one(const char *const *words) {
    unsigned count = 0;
    while (words[count] != NULL)
        count++;
    bool has_sign = count == 3 && (strcmp(words[1], "=") == 0 || strcasecmp(words[1], "to") == 0);
    return strchr(words[0], '=') == NULL && (has_sign || (count == 2 && strchr(words[1], '=') == NULL)) ? count : 1;
}

/* People copy lines from PostgreSQL's files, with their quotes, comments and tabs. The result lasts until the command
 * ends. */
static const char *clean_value(const char *name, const char *value, bool is_spaced) {
    char *clean = document_is_list(name) ? strdup(value) : config_pasted_value(value, is_spaced);
    for (char *tab = clean; document_is_list(name) && tab != NULL && (tab = strchr(tab, '\t')) != NULL;)
        *tab = ' ';
    return clean != NULL ? clean : value;
}

/* Returns how many words it took, 0 if they are no setting. */
static unsigned read_setting(const char *const *words, bool is_first, struct setting *ret_setting) {
    unsigned count = is_first ? words_of_one(words) : 1;
    size_t length = strcspn(words[0], "=");
    const char *colon = strstr(words[0], ": "); /* "work_mem: 64MB", as in YAML */
    if (words[0][length] == '\0' && colon != NULL)
        length = (size_t)(colon - words[0]);
    if (length == 0 || length >= sizeof ret_setting->name || (count == 1 && words[0][length] == '\0'))
        return 0;
    ret_setting->value = count > 1 ? words[count - 1] : words[0] + length + 1;
    ret_setting->value += strspn(ret_setting->value, " \t");
    take_name(words[0], length, ret_setting->name, sizeof ret_setting->name);
    ret_setting->value = clean_value(ret_setting->name, ret_setting->value, count == 1 && words[0][length - 1] == ' ');
    return count;
}

/* Priorities and zones belong to the list of members. NULL: it is something else. */
static const char *option_of_member(const char *name) {
    const char *last = str_starts_with(name, "members.") ? strrchr(name, '.') + 1 : name;
    return strcmp(last, "priority") == 0 ? "priority" : strcmp(last, "zone") == 0 ? "zone" : NULL;
}

/* Adds the line, and what it changes for the history. A value that only ALTER SYSTEM overrides is set again. */
static void add_setting(const struct config_request *request, const struct setting *setting, char *reason,
                        size_t size) {
    char place[48], buffer[TEXT_MAX];
    const char *name = setting->name, *value = setting->value;
    const char *known = document_is_list(name) ? NULL : config_value(request->config, request->scope, name);
    if (known == NULL)
        known = config_core_value(request->config, name, buffer);
    bool is_same = known != NULL && strcmp(known, value) == 0;
    if (config_core_is(request->config, name, value) || config_parameter_is_kept(name, value) ||
        (is_same && row_where(json_object_get(request->config, "altered"), "name", name) == NULL))
        return;
    fprintf(request->out, "%c%s %s%s%s\n", is_same ? '~' : '+', request->scope, name, is_same ? "" : " ",
            is_same ? "" : value);
    str_append(reason, size, "%s%s%s %.40s%s%.60s", reason[0] != '\0' ? ", " : "", name,
               config_lines_scope(request->scope, place), known != NULL && !is_same ? known : "",
               known != NULL && !is_same ? " -> " : "= ", value);
}

int config_set(const struct config_request *request) {
    char reason[160] = "";
    struct error error;
    if (request->words[0] == NULL)
        return program_complain(request->verb, "a setting is required: ttorch config set NAME=VALUE");
    if (check_member(request, false, &error) != OK)
        return cli_failed(&error);
    for (unsigned at = 0, count; request->words[at] != NULL; at += count) {
        struct setting setting;
        count = read_setting(request->words + at, at == 0, &setting);
        if (count == 0)
            return program_complain(request->verb, "%.100s: expected NAME=VALUE", request->words[at]);
        if (option_of_member(setting.name))
            return program_complain(request->verb, "to set this, run \"ttorch member set MEMBER --%s VALUE\"",
                                    option_of_member(setting.name));
        if (strpbrk(setting.value, "\r\n") != NULL)
            return program_complain(request->verb, "%s: a value is one line of text", setting.name);
        if (config_place_of(setting.name) == CONFIG_NO_SETTING && check_member(request, true, &error) != OK)
            return program_complain(request->verb, "%.190s", error.text);
        add_setting(request, &setting, reason, sizeof reason);
    }
    return config_change_written(request, reason);
}

/* ---- unset ---- */

/* Names the scope in which the cluster has a value of that name: somebody may have forgotten --standbys. */
static int complain_unset(const struct config_request *request, const char *name) {
    char place[48];
    const json_t *other = config_find(request->config, NULL, name, NULL);
    const char *scope = text_of(other, "scope");
    if (config_is_core(name))
        return cli_fail("", "%s always has a value: ttorch config set %s=VALUE", name, name);
    if (other == NULL)
        return cli_fail("", "the cluster does not set %.60s; \"ttorch config show\" lists its settings", name);
    if (strcmp(scope, "all") == 0)
        return cli_fail("", "%.60s is set for all members: ttorch config unset %.60s", name, name);
    return cli_fail("", "%.60s is set%s: ttorch config unset --%s%s %.60s", name, config_lines_scope(scope, place),
                    scope[0] == '@' ? "member " : "", scope + (scope[0] == '@'), name);
}

/* Of a list, "pg_hba=LINE" is that line, and "pg_hba" is all of them. NULL: all. */
static const char *line_of(const char *word, const char *name) {
    const char *value = document_is_list(name) ? strchr(word, '=') : NULL;
    return value != NULL ? clean_value(name, value + 1 + strspn(value + 1, " "), false) : NULL;
}

static bool unsets_access_rule(const struct config_request *request, const char *value) {
    char name[64];
    for (unsigned i = 0; request->words[i] != NULL; i++) {
        take_name(request->words[i], strcspn(request->words[i], "="), name, sizeof name);
        const char *line = line_of(request->words[i], name);
        if (strcmp(name, "pg_hba") == 0 && line != NULL && strcmp(line, value) == 0)
            return true;
    }
    return false;
}

/* The order of the access rules decides who gets in. So the whole list is written again: the history then has the place
 * of each line, and an undo can put it back there. Lines of several scopes can alternate, so those stay where they are.
 */
static int unset_with_access_rules(const struct config_request *request, const char *others, const char *reason) {
    bool writes_again = !config_order_has_other_scopes(request->config, request->scope);
    if (writes_again)
        fprintf(request->out, "-%s pg_hba\n", request->scope);
    EACH_ROW(setting, json_object_get(request->config, "settings")) {
        const char *line = text_of(setting, "value");
        if (setting_matches(setting, request->scope, "pg_hba") && unsets_access_rule(request, line) != writes_again)
            fprintf(request->out, "%c%s pg_hba %s\n", writes_again ? '+' : '-', request->scope, line);
    }
    fputs(others, request->out);
    return config_change_written(request, reason);
}

int config_unset(const struct config_request *request) {
    char text[CONFIG_WORDS_MAX * 1024] = "", reason[160] = "", name[64], place[48];
    struct error error;
    bool unsets_rules = false;
    if (request->words[0] == NULL)
        return program_complain(request->verb, "a setting is required: ttorch config unset NAME");
    for (unsigned i = 0; request->words[i] != NULL; i++) {
        take_name(request->words[i], strcspn(request->words[i], "="), name, sizeof name);
        const char *line = line_of(request->words[i], name);
        bool is_of_cluster = config_find(request->config, request->scope, name, line) != NULL;
        if (line != NULL && strcmp(name, "pg_hba") == 0) { /* the cluster and the host's file can both have it */
            char found[HBA_LINE_MAX];
            size_t at = strlen(text);
            bool is_of_host = config_hba_find(request, line, found, &error) == OK;
            if (!is_of_cluster && !is_of_host)
                return cli_failed(&error);
            if (is_of_host && snprintf(text + at, sizeof text - at, "+%s " HBA_REMOVED_LIST " %s\n", request->scope,
                                       found) >= (int)(sizeof text - at))
                return program_complain(request->verb, "too many lines for one change");
            unsets_rules |= is_of_cluster;
            STR_ADD(reason, "%spg_hba%s %.60s removed", i > 0 ? ", " : "", config_lines_scope(request->scope, place),
                    found);
            continue;
        }
        if (config_value(request->config, request->scope, name) == NULL)
            return complain_unset(request, name);
        if (line != NULL && !is_of_cluster)
            return cli_fail("", "the cluster has no line \"%.200s\"; \"ttorch config show %s\" lists them", line, name);
        STR_ADD(text, "-%s %s%s%.800s\n", request->scope, name, line != NULL ? " " : "", line != NULL ? line : "");
        STR_ADD(reason, "%s%.30s%s%s%.60s unset", i > 0 ? ", " : "", name, config_lines_scope(request->scope, place),
                line != NULL ? " " : "", line != NULL ? line : "");
    }
    return unsets_rules ? unset_with_access_rules(request, text, reason) : config_change_by(request, text, reason);
}
