/* The cluster's settings as a text: from a file, an editor, or this host's own settings file. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/named.h"
#include "base/platform/service.h"
#include "base/process/subprocess.h"
#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/config/config_compare.h"
#include "cli/config/config_file.h"
#include "cli/config/config_order.h"
#include "cli/config/config_request.h"
#include "client/cluster_status.h"
#include "client/config_draft.h"
#include "client/text.h"
#include "config/edit.h"
#include "config/hba.h"
#include "config/tree.h"
#include "model/document.h"

/* ---- a file ---- */

/* A misspelt member would never use what it gets. What the cluster has already for a former one may stay. */
static status check_members(const struct config_request *request, const char *changes, struct error *error) {
    auto_status *cluster = NULL;
    const struct member_status *member;
    struct document_line line;
    for (const char *at = changes; *at != '\0'; at = str_next_line(at)) {
        if (at[0] != '+' || document_next(at + 1, &line) == NULL || line.scope[0] != '@' ||
            config_lines_is_known(request->config, &line))
            continue;
        if (cluster == NULL && status_get(request->client, &cluster, error) != OK)
            return FAILED;
        if (cli_find_member(cluster, line.scope + 1, &member, error) != OK)
            return error_hint(error, "Add that member first, or remove its settings from the file.");
    }
    return OK;
}

/* A pipe can be read only once, but the command begins again if another user is faster. */
static const char *read_input_once(const char *path, struct error *error) {
    static char *text;
    if (text != NULL)
        return text;
    text = settings_read_input(path, error);
    int terminal = feof(stdin) ? open("/dev/tty", O_RDONLY | O_CLOEXEC) : -1; /* for the answer to the plan */
    if (terminal >= 0) {
        dup2(terminal, STDIN_FILENO);
        close(terminal);
        clearerr(stdin);
    }
    return text;
}

static const char *name_input(const char *path) { return strcmp(path, "-") == 0 ? "standard input" : path; }

/* Returns the lines of the change, to be freed; NULL after an error, which it has printed. */
static char *read_changes(const struct config_request *request, const char *path, enum omitted omitted) {
    struct error error;
    char *changes = NULL, *edited = omitted == OMITTED_IS_REMOVED ? settings_read_input(path, &error) : NULL;
    const char *text = omitted == OMITTED_IS_REMOVED ? edited : read_input_once(path, &error);
    status result =
        text != NULL ? config_file_compare(text, request->config, omitted, stdout, &changes, &error) : FAILED;
    free(edited);
    if (result == OK && check_members(request, changes, &error) == OK)
        return changes;
    free(changes);
    (void)error_prefix(&error, "%s", name_input(path));
    (void)cli_failed(&error);
    return NULL;
}

static int compare(const struct config_request *request, const char *path, bool only_show, const char *reason) {
    if (request->words[1] != NULL)
        return program_complain(request->verb, "unexpected \"%s\": one command takes one file", request->words[1]);
    auto_free char *changes = read_changes(request, path, OMITTED_STAYS);
    if (changes == NULL)
        return EXIT_FAILED;
    if (!only_show)
        return config_change_by(request, changes, reason);
    if (changes[0] == '\0') {
        printf("%s and the cluster agree.\n", name_input(path));
        return EXIT_DONE;
    }
    config_lines_print(stdout, changes, request->config, UINT_MAX);
    config_order_print(stdout, request->config, changes);
    return request->exit_code ? EXIT_FAILED : EXIT_DONE;
}

int config_diff(const struct config_request *request) {
    return request->words[0] != NULL ? compare(request, request->words[0], true, "")
                                     : program_complain(request->verb, "a file is required: ttorch config diff FILE");
}

int config_apply(const struct config_request *request) {
    if (request->words[0] == NULL)
        return program_complain(request->verb, "a file is required: ttorch config apply FILE");
    return compare(request, request->words[0], false, STR_FORMAT("%.80s applied", name_input(request->words[0])));
}

/* ---- an editor ---- */

static const char *editor_name(void) {
    const char *visual = getenv("VISUAL"), *editor = getenv("EDITOR");
    return visual != NULL && *visual != '\0' ? visual : editor != NULL && *editor != '\0' ? editor : "vi";
}

static json_t *lines_named(const json_t *config, const char *name) {
    json_t *lines = json_array();
    EACH_ROW(setting, json_object_get(config, "settings"))
        if (setting_matches(setting, NULL, name))
            json_array_append_new(lines, json_pack("[s, s]", text_of(setting, "scope"), text_of(setting, "value")));
    return lines;
}

/* A list is written anew as a whole, so an edit would take back what others have changed in it since `before`. */
static status check_lists(const char *changes, const json_t *before, const json_t *now, struct error *error) {
    struct document_line line;
    for (const char *at = changes; *at != '\0'; at = str_next_line(at)) {
        if (document_next(at + 1, &line) == NULL || !document_is_list(line.name))
            continue;
        json_auto_t *old = lines_named(before, line.name);
        json_auto_t *new = lines_named(now, line.name);
        if (!json_equal(old, new))
            return error_set_hint(error, "To begin with the present lines, run \"ttorch config edit\" again.",
                                  "somebody has changed the lines of %s while you were editing; nothing was changed",
                                  line.name);
    }
    return OK;
}

/* Only what was changed in the text changes in the cluster. The plan compares it with what the cluster has now.
 * `ret_is_outdated`: no other text helps, because the edit began with lines that have changed since. */
static int record_edit(const struct config_request *began, const char *path, bool *ret_is_outdated) {
    struct error error;
    struct config_request request = *began;
    auto_free char *changes = read_changes(began, path, OMITTED_IS_REMOVED);
    json_auto_t *now = changes != NULL ? ask_json(began->client, "/v1/config") : NULL;
    if (now == NULL)
        return EXIT_FAILED;
    request.config = now;
    *ret_is_outdated = check_lists(changes, began->config, now, &error) != OK;
    return *ret_is_outdated ? cli_failed(&error) : config_change_by(&request, changes, "edited");
}

static bool run_editor(const char *path) {
    const char *const argv[] = {"/bin/sh", "-c", STR_FORMAT("%.900s '%s'", editor_name(), path), NULL};
    const struct subprocess editor = {.argv = argv,
                                      .output = STDOUT_FILENO,
                                      .errors = STDERR_FILENO,
                                      .deadline_ms = NO_DEADLINE_USER_WATCHES,
                                      .inherits = INHERIT_ALL,
                                      .is_interactive = true};
    AS_ROOT;
    return subprocess_run(&editor, NULL) == 0;
}

static int create_text(char *template) {
    AS_ROOT;
    return mkstemps(template, strlen(".yaml"));
}

/* The text stays if it could not be used. */
int config_edit(const struct config_request *request) {
    bool is_outdated = false;
    char path[] = "/tmp/ttorch-config-XXXXXX.yaml", answer[16];
    int fd = create_text(path), code;
    FILE *out = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (out == NULL)
        return cli_fail("", "no temporary file could be made in /tmp");
    fputs("# The settings of all members. What you remove here is removed. ttorch asks before it changes anything.\n",
          out);
    config_file_print(out, request->config);
    fclose(out);
    for (;;) {
        if (!run_editor(path)) {
            fprintf(stderr, "ttorch: the editor (%s) failed, and nothing was changed\n", editor_name());
            code = EXIT_FAILED;
            break;
        }
        while ((code = record_edit(request, path, &is_outdated)) == EXIT_RACED)
            config_wait_aside();
        if (code == EXIT_DONE || is_outdated)
            break;
        printf("Your text is in %s. Edit it again? [Y/n] ", path);
        fflush(stdout);
        if (fgets(answer, sizeof answer, stdin) == NULL || answer[0] == 'n' || answer[0] == 'N')
            break;
    }
    AS_NAMED(path);
    if (code == EXIT_DONE)
        unlink(path);
    else
        fprintf(stderr, "Your text stays in %s.\n", path);
    return code;
}

/* ---- this host's own file ---- */

#define FORMER_SUFFIX ".before-import"

static const char *const imported[] = {"postgresql.parameters", "postgresql.primary_parameters",
                                       "postgresql.standby_parameters", "postgresql.hba"};

/* What other hosts have imported before counts for all. Where this host differs, its value stays its own. */
static void add_value(const struct config_request *request, const char *member, const char *scope, const char *name,
                      const char *value) {
    const char *known = config_value(request->config, scope, name);
    if (known == NULL)
        fprintf(request->out, "+%s %s %s\n", scope, name, value);
    else if (strcmp(known, value) != 0)
        fprintf(request->out, "+@%s %s %s\n", member, name, value);
}

/* Settings of ttorch that are there in the file's own text: the others have their defaults, or the cluster's values.
 * Removes them from the text if `out` is NULL. */
static status visit_settings(FILE *out, const struct config_request *request, const char *member, char **text,
                             const struct tree *tree, unsigned section, const char *prefix, struct error *error) {
    for (unsigned key = tree->nodes[section].first; key != 0; key = tree_next_key(tree, key)) {
        unsigned node = tree_value(tree, key);
        char path[160], value[1024];
        STR_SET(path, "%s%.80s", prefix, tree->nodes[key].value);
        /* Where HTTP listens goes with this host's address, certificate and rule for tokens. */
        bool is_common = config_place_of(path) == CONFIG_OF_CLUSTER && strcmp(prefix, "http.") != 0;
        if (is_common && out != NULL && settings_look(*text, path, value, sizeof value))
            add_value(request, member, "all", path, value);
        else if (is_common && settings_remove(text, path, error) != OK)
            return FAILED;
        else if (!is_common && tree->nodes[node].kind == TREE_SECTION && strlen(prefix) < 60 &&
                 visit_settings(out, request, member, text, tree, node, STR_FORMAT("%s.", path), error) != OK)
            return FAILED;
    }
    return OK;
}

static void add_parameters(const struct config_request *request, const struct config *own, const char *scope,
                           const struct config_parameters *list) {
    for (unsigned i = 0; i < list->count; i++)
        add_value(request, own->member, scope, list->list[i].name, list->list[i].value);
}

/* The host's access rules stand before the cluster's, and imported ones behind them. So the same clients get in only if
 * both lists begin alike. */
static status add_access_rules(FILE *out, const json_t *config, const struct config_lines *own, struct error *error) {
    const json_t *settings = json_object_get(config, "settings");
    size_t at = 0;
    for (unsigned i = 0; i < own->count; i++) {
        char plain[HBA_LINE_MAX];
        (void)hba_read_line(own->list[i], plain);
        const json_t *removed = config_find(config, NULL, HBA_REMOVED_LIST, plain);
        if (removed != NULL && strcmp(text_of(removed, "scope"), "all") == 0)
            continue;
        while (at < json_array_size(settings) && !setting_matches(json_array_get(settings, at), NULL, "pg_hba"))
            at++;
        const json_t *known = json_array_get(settings, at++);
        bool is_same =
            strcmp(text_of(known, "scope"), "all") == 0 && strcmp(text_of(known, "value"), own->list[i]) == 0;
        if (removed != NULL || (known != NULL && !is_same)) {
            (void)error_set(error, "the import would %s: %s",
                            removed != NULL ? "bring this line of postgresql.hba back on members that have removed it"
                                            : "put this line of postgresql.hba behind other lines",
                            own->list[i]);
            return error_hint(error, "Move these lines yourself: add them with \"ttorch config edit\", remove "
                                     "postgresql.hba from this host's file, and import again.");
        }
        if (known == NULL)
            fprintf(out, "+all pg_hba %s\n", own->list[i]);
    }
    return OK;
}

static status remove_all(const struct config_request *request, const struct tree *tree, struct error *error) {
    auto_free char *now = memory_copy_text(tree->text); /* the tree belongs to the text as it was */
    status result = OK;
    for (size_t i = 0; i < sizeof imported / sizeof *imported && result == OK; i++)
        result = settings_remove(&now, imported[i], error);
    if (result == OK)
        result = visit_settings(NULL, request, "", &now, tree, 1, "", error);
    AS_NAMED(cli_settings_file());
    const struct file_options options = file_options_of(cli_settings_file());
    if (result == OK && strcmp(now, tree->text) != 0 &&
        file_replace(STR_FORMAT("%s" FORMER_SUFFIX, cli_settings_file()), &options, tree->text, error) != OK)
        fprintf(stderr, "ttorch: could not keep a copy of the former file: %s\n", error->text);
    if (result == OK)
        result = settings_write(cli_settings_file(), now, error);
    return result;
}

/* The cluster's values are recorded first. If this is interrupted then, the file still has the same ones, and the next
 * try removes them. */
int config_import(const struct config_request *request) {
    struct error error;
    auto_tree struct tree tree = {0};
    if (cli_check_no_variables("Set the values with \"ttorch config set\", and then remove their variables.") != OK)
        return EXIT_FAILED;
    auto_free struct config *own = config_own();
    auto_free char *text = settings_read_input(cli_settings_file(), &error);
    if (own == NULL || text == NULL || tree_read(&tree, text, &error) != OK)
        return text == NULL ? cli_failed(&error) : EXIT_FAILED;
    add_parameters(request, own, "all", &own->postgresql.all);
    add_parameters(request, own, "primary", &own->postgresql.primary);
    add_parameters(request, own, "standbys", &own->postgresql.standby);
    (void)!visit_settings(request->out, request, own->member, &text, &tree, 1, "", NULL);
    status result = add_access_rules(request->out, request->config, &own->postgresql.hba, &error);
    int code = result == OK ? config_change_written(request, "imported from a settings file") : cli_failed(&error);
    if (code == EXIT_DONE && !request->dry_run && remove_all(request, &tree, &error) == FAILED)
        code = cli_failed(&error);
    else if (code == EXIT_DONE && !request->dry_run)
        printf("%s now has only the settings of this host. To do the same on another host, run \"ttorch config "
               "import\" there.\nThen reload ttorchd: %s\n",
               cli_settings_file(), service_advise("reload", cli_settings_file()).text);
    return code;
}
