/* `ttorch config`: the settings that all members have in common. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cli/common/plan.h"
#include "cli/config/config_file.h"
#include "cli/config/config_local.h"
#include "cli/config/config_request.h"
#include "cli/config/config_sections.h"
#include "client/cluster_status.h"
#include "client/config_core.h"
#include "client/text.h"
#include "model/document.h"

static struct {
    const char *action, *words[CONFIG_WORDS_MAX + 1], *member; /* the list of words ends with NULL */
    bool primary, standbys, why, yaml, json, yes, in_place, dry_run, exit_code;
} given;

static const char *const actions[] = {"show",   "set",   "unset",  "diff", "apply", "edit", "history", "undo",
                                      "import", "adopt", "revert", "tune", "get",   "list", NULL};

#define CHANGING_ACTIONS "set, unset, apply, edit, undo, import, adopt, revert, tune"

static const struct option options[] = {
    {"ACTION", OPTION_CHOICE, NULL, "show, set, unset, diff, apply, edit, history, undo, import, adopt, revert or tune",
     &given.action, .choices = actions},
    {"SETTING", OPTION_WORDS, NULL, "NAME=VALUE", given.words, .maximum = CONFIG_WORDS_MAX,
     .too_many = "settings; put the others into a second command, or use \"ttorch config edit\"", .actions = "set",
     .other_uses = (const struct option_use[]){{"show, unset, adopt, revert", "NAME, also several"},
                                               {"diff, apply", "a file or -"},
                                               {"undo", "a number"},
                                               {0}}},
    {"--member", OPTION_TEXT, "MEMBER", "for this member only", &given.member, .excludes = 1, .once = true,
     .actions = "set, unset", .other_uses = (const struct option_use[]){{"adopt, revert", "what it has"}, {0}}},
    {"--primary", OPTION_FLAG, NULL, "for the primary only", &given.primary, .excludes = 1, .actions = "set, unset"},
    {"--standbys", OPTION_FLAG, NULL, "for standbys only", &given.standbys, .excludes = 1, .actions = "set, unset"},
    {"--why", OPTION_FLAG, NULL, "name the hosts that have another value, and why", &given.why, .actions = "show"},
    {"--yaml", OPTION_FLAG, NULL, "as a file for ttorch config apply", &given.yaml, .excludes = 2, .actions = "show"},
    {"--json", OPTION_FLAG, NULL, "what the daemon answers", &given.json, .excludes = 2, .actions = "show, history"},
    {"--exit-code", OPTION_FLAG, NULL, "exit with 1 if there are differences", &given.exit_code, .actions = "diff"},
    {"--dry-run", OPTION_FLAG, NULL, "try the change on every member, and print the plan only", &given.dry_run,
     .actions = CHANGING_ACTIONS},
    {"--in-place", OPTION_FLAG, NULL, "restart without a switchover", &given.in_place, .actions = CHANGING_ACTIONS},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y', .actions = CHANGING_ACTIONS},
    {0}};

/* ---- show ---- */

/* "21MB on m3 (its own file), 11MB on m1 (ALTER SYSTEM)". Of a value for one member, only that one can differ. */
static void describe_differences(const json_t *config, const char *name, const char *scope, char *ret_text,
                                 size_t size) {
    static const char *const sources[][2] = {{"overrides", "its own file"}, {"altered", "ALTER SYSTEM"}};
    ret_text[0] = '\0';
    for (size_t source = 0; source < 2; source++)
        EACH_ROW(entry, json_object_get(config, sources[source][0])) {
            bool is_elsewhere = scope[0] == '@' && strcmp(text_of(entry, "member"), scope + 1) != 0;
            if (strcasecmp(text_of(entry, "name"), name) == 0 && !is_elsewhere)
                str_append(ret_text, size, "%s%.60s on %s (%s)", ret_text[0] != '\0' ? ", " : "",
                           text_of(entry, "value"), text_of(entry, "member"), sources[source][1]);
        }
}

/* "hba" is short for "pg_hba". */
static bool is_named(const char *word, const char *name) {
    return strcasecmp(word, name) == 0 || (document_is_list(name) && strcasecmp(word, name + strlen("pg_")) == 0);
}

/* "config show work_mem" is about that one. */
static bool is_wanted(const char *name) {
    for (unsigned i = 0; given.words[i] != NULL; i++)
        if (is_named(given.words[i], name))
            return true;
    return given.words[0] == NULL;
}

/* Whether the cluster has a value for what was asked about. */
static bool is_set(const json_t *config, const char *word) {
    EACH_ROW(setting, json_object_get(config, "settings"))
        if (is_named(word, text_of(setting, "name")))
            return true;
    return config_is_core(word);
}

/* Hosts may have values of their own all the same. Returns how many of the words are settings of the cluster. */
static unsigned explain_unset(const struct config_request *request) {
    const json_t *config = request->config;
    char text[400];
    unsigned set = 0;
    for (unsigned i = 0; given.words[i] != NULL; i++) {
        if (is_set(config, given.words[i]) || is_named(given.words[i], "pg_hba")) {
            set++;
            continue;
        }
        describe_differences(config, given.words[i], "all", text, sizeof text);
        printf("The cluster does not set %s%s%s.\n", given.words[i], text[0] != '\0' ? "; it is " : "", text);
        json_auto_t *local = config_local_parameters(request);
        if (*text_of(local, given.words[i]) != '\0')
            printf("postgresql.conf on this host has %s = %s.\n", given.words[i], text_of(local, given.words[i]));
        if (is_named(given.words[i], "pg_ident"))
            printf("To see the lines in use: ttorch psql -c 'TABLE pg_ident_file_mappings'\n");
        else if (config_place_of(given.words[i]) == CONFIG_NO_SETTING)
            printf("To see the value in use: ttorch psql -c 'SHOW %s'\n", given.words[i]);
    }
    return set;
}

static void print_row(struct table *table, const json_t *config, const char *name, const char *value,
                      const char *scope) {
    char text[400] = "";
    if (!is_wanted(name))
        return;
    if (given.why && !document_is_list(name))
        describe_differences(config, name, scope, text, sizeof text);
    table_cell(table, BOLD, name);
    table_cell(table, PLAIN, value);
    table_cell(table, PLAIN, scope);
    table_cell(table, YELLOW, text);
}

static void print_settings(const json_t *config) {
    static const struct table_column columns[] = {
        {"Setting", false}, {"Value", false}, {"For", false}, {"Except", false}, {NULL, false}};
    auto_table struct table *table = table_new(columns);
    size_t i;
    char text[TEXT_MAX];
    for (i = 0; i < CORE_NAMES; i++)
        print_row(table, config, config_core_names[i], config_core_value(config, config_core_names[i], text), "all");
    EACH_ROW(setting, json_object_get(config, "settings"))
        print_row(table, config, text_of(setting, "name"), text_of(setting, "value"), text_of(setting, "scope"));
    table_print(table, stdout, text_colours(stdout));
}

/* Who has a value of their own is worth a line; --why says which. */
static void print_overrides(const json_t *config) {
    const json_t *overrides = json_object_get(config, "overrides"), *entry;
    const char *last = "";
    size_t i;
    if (given.why || json_array_size(overrides) == 0)
        return;
    printf("\nOther values stand in the settings files of ");
    json_array_foreach(overrides, i, entry) {
        if (strcmp(text_of(entry, "member"), last) != 0)
            printf("%s%s", i > 0 ? ", " : "", text_of(entry, "member"));
        last = text_of(entry, "member");
    }
    printf(": ttorch config show --why\n");
}

static void print_pending(const struct client *client) {
    auto_status *cluster = NULL;
    unsigned count = 0;
    if (status_get(client, &cluster, NULL) != OK)
        return;
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (member->pending_restart)
            printf("%s%s", count++ == 0 ? "\nWaiting for a restart: " : ", ", member->name);
    }
    if (count > 0)
        printf(". To restart them: %s\n", plan_advise_restart(client, false).text);
}

static void print_json(const struct config_request *request) {
    json_auto_t *all = json_deep_copy(request->config);
    json_t *lines = config_hba_lines(request);
    json_object_set_new(all, "pg_hba_of_host", lines != NULL ? lines : json_null());
    cli_print_json(all);
}

static int show(const struct config_request *request) {
    if (given.json)
        print_json(request);
    else if (given.yaml)
        config_file_print(stdout, request->config);
    else if (given.words[0] != NULL && explain_unset(request) == 0)
        return EXIT_FAILED;
    else {
        print_settings(request->config);
        if (given.words[0] == NULL)
            config_local_print(request);
        if (is_wanted("pg_hba"))
            config_hba_print(request);
        print_overrides(request->config);
        config_print_altered(request->config);
        print_pending(request->client);
    }
    return EXIT_DONE;
}

/* ---- the command line ---- */

static int run(void) {
    static int (*const functions[])(const struct config_request *) = {
        show,        config_set,    config_unset, config_diff,   config_apply, config_edit, config_history,
        config_undo, config_import, config_adopt, config_revert, config_tune,  show,        show};
    unsigned action = 0;
    char scope[NAME_MAX_LENGTH + 2];
    if (given.member != NULL)
        STR_SET(scope, "@%s", given.member);
    else
        STR_SET(scope, "%s", given.primary ? "primary" : given.standbys ? "standbys" : "all");
    while (given.action != NULL && strcmp(actions[action], given.action) != 0)
        action++;
    return config_run((struct config_request){.verb = &verb_config,
                                              .words = given.words,
                                              .member = given.member,
                                              .scope = scope,
                                              .json = given.json,
                                              .exit_code = given.exit_code,
                                              .yes = given.yes,
                                              .in_place = given.in_place,
                                              .dry_run = given.dry_run},
                      functions[action]);
}

const struct program verb_config = {
    .name = "ttorch config",
    .synonyms = "settings edit-config show-config parameters",
    .summary = "Show and change the settings that all members have in common.",
    .details =
        "ttorch config set work_mem=64MB max_connections=400\n"
        "ttorch config set --member m2 shared_buffers=4GB\n"
        "ttorch config set read.max_lag=5s durability=strict\n"
        "ttorch config undo 14\n"
        "ttorch config apply cluster.yaml\n\n"
        "apply and diff also read a postgresql.conf, ALTER SYSTEM commands, a pg_hba.conf, and the output of "
        "\"patronictl show-config\".\n\n"
        "Every member tries a change before it is recorded. A value in a host's own file overrides the cluster's "
        "value on that host.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
