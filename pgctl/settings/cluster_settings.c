#include "pgctl/settings/cluster_settings.h"

#include <stdlib.h>

#include "base/file.h"
#include "base/str.h"
#include "config/edit.h"
#include "config/variable_values.h"
#include "model/backup_options.h"
#include "postgres/files/conf_line.h"

/* ---- archiving ---- */

/* What PostgreSQL does not get from ttorch counts as nothing. */
static void read_value(const struct config *config, const char *name, bool is_primary, char *ret_value, size_t size) {
    const char *own = own_parameter(config, name, is_primary);
    if (own != NULL || !cluster_settings_value(config, name, is_primary, ret_value, size))
        str_print(ret_value, size, "%s", own != NULL ? own : "");
}

static bool has_value(const struct config *config, const char *name, bool is_primary) {
    char value[2];
    read_value(config, name, is_primary, value, sizeof value);
    return value[0] != '\0';
}

bool archiving_is_wanted(const struct config *config) {
    for (unsigned is_primary = 0; is_primary < 2; is_primary++)
        if (has_value(config, "archive_command", is_primary) || has_value(config, "archive_library", is_primary))
            return true;
    return false;
}

/* A server that somebody promotes by hand takes a timeline number that the cluster can use later. Its WAL would then
 * have the names of the cluster's WAL in the archive, and restores would replay it. The same holds for a start without
 * standby.signal, on the present timeline. */
bool archiving_find_command(const struct config *config, bool is_primary,
                            char ret_command[static ARCHIVING_COMMAND_MAX]) {
    char *given = stpcpy(ret_command, ARCHIVE_GUARD);
    read_value(config, "archive_command", is_primary, given, DOCUMENT_BYTES_MAX);
    if (given[0] != '\0')
        return strcmp(given, ARCHIVE_NOOP) != 0;
    ret_command[0] = '\0';
    return has_value(config, "archive_library", is_primary);
}

const char *archiving_skip_guard(const char *value) {
    return str_starts_with(value, ARCHIVE_GUARD) ? value + strlen(ARCHIVE_GUARD) : value;
}

bool archiving_is_ours(const struct config *config, const char *command) {
    const char *start = STR_FORMAT(ARCHIVE_PUSH_START, config->data_directory);
    return strstr(command, start) != NULL;
}

/* ---- the settings ---- */

/* What is said for one member counts more than what is said for its role, and that more than what is said for all. */
enum rank { OF_EVERYBODY, OF_ROLE, OF_MEMBER, RANKS };

static enum rank rank_of(const char *scope) {
    return scope[0] == '@' ? OF_MEMBER : strcmp(scope, "all") == 0 ? OF_EVERYBODY : OF_ROLE;
}

static char *read_settings(const struct config *config) {
    char path[PATH_MAX_LENGTH + 32];
    config_cluster_path(config, path, sizeof path);
    return file_read(path);
}

void cluster_settings_parameters(FILE *out, const struct config *config, bool is_primary) {
    struct document_line line;
    auto_free char *text = read_settings(config);
    for (enum rank rank = OF_EVERYBODY; text != NULL && rank < RANKS; rank++)
        for (const char *at = text; (at = document_next(at, &line)) != NULL;) {
            if (rank_of(line.scope) != rank || !document_counts(line.scope, config->member, is_primary) ||
                document_is_list(line.name) || config_place_of(line.name) != CONFIG_NO_SETTING ||
                config_parameter_fault(line.name, "") != NULL)
                continue;
            fprintf(out, "%s = ", line.name);
            conf_print_quoted(out, line.value, line.length);
            fputc('\n', out);
        }
}

bool cluster_settings_value(const struct config *config, const char *name, bool is_primary, char *ret_value,
                            size_t size) {
    struct document_line line;
    enum rank best = OF_EVERYBODY;
    bool found = false;
    auto_free char *text = read_settings(config);
    for (const char *at = text; at != NULL && (at = document_next(at, &line)) != NULL;)
        if (strcasecmp(line.name, name) == 0 && document_counts(line.scope, config->member, is_primary) &&
            rank_of(line.scope) >= best) {
            best = rank_of(line.scope);
            found = true;
            str_print(ret_value, size, "%.*s", (int)line.length, line.value);
        }
    return found;
}

unsigned cluster_settings_number(const struct config *config, const char *name, bool is_primary, unsigned otherwise) {
    char value[32];
    return cluster_settings_value(config, name, is_primary, value, sizeof value) ? (unsigned)strtoul(value, NULL, 10)
                                                                                 : otherwise;
}

void cluster_settings_lines(FILE *out, const struct config *config, const char *name, bool is_primary) {
    struct document_line line;
    auto_free char *text = read_settings(config);
    for (const char *at = text; at != NULL && (at = document_next(at, &line)) != NULL;)
        if (strcmp(line.name, name) == 0 && document_counts(line.scope, config->member, is_primary))
            fprintf(out, "%.*s\n", (int)line.length, line.value);
}

void cluster_settings_rules_of_members(FILE *out, const struct config *config, const char *name) {
    struct document_line line;
    auto_free char *text = read_settings(config);
    for (const char *at = text; at != NULL && (at = document_next(at, &line)) != NULL;)
        if (strcmp(line.name, name) == 0 && rank_of(line.scope) == OF_MEMBER)
            fprintf(out, "%.*s\n", (int)line.length, line.value);
}

const char *own_parameter_in(const struct config_parameters *list, const char *name) {
    for (unsigned i = 0; i < list->count; i++)
        if (strcasecmp(list->list[i].name, name) == 0)
            return list->list[i].value;
    return NULL;
}

const char *own_parameter(const struct config *config, const char *name, bool is_primary) {
    const char *value = own_parameter_in(is_primary ? &config->postgresql.primary : &config->postgresql.standby, name);
    return value != NULL ? value : own_parameter_in(&config->postgresql.all, name);
}

bool cluster_settings_are_overridden(const struct config *config, const char *name) {
    return own_parameter(config, name, true) != NULL || own_parameter(config, name, false) != NULL;
}

/* The value in this host's own file. False: it has none. */
static bool own_value(const struct config *config, const char *file, const char *name, char *ret_value, size_t size) {
    const struct config_parameters *lists[] = {&config->postgresql.all, &config->postgresql.primary,
                                               &config->postgresql.standby};
    const char *value = NULL;
    if (config_place_of(name) == CONFIG_OF_CLUSTER)
        return settings_look(file, name, ret_value, size);
    for (unsigned i = 0; i < 3 && value == NULL; i++)
        value = own_parameter_in(lists[i], name);
    if (value != NULL)
        str_print(ret_value, size, "%s", value);
    return value != NULL;
}

void cluster_settings_overrides(const struct config *config, char *ret_text, size_t size) {
    struct document_line line;
    char value[200], entry[280];
    auto_free char *text = read_settings(config), *file = variables_own_text(config->file, NULL);
    memset(ret_text, 0, size);
    for (const char *at = text; at != NULL && (at = document_next(at, &line)) != NULL;) {
        bool counts = line.scope[0] != '@' || strcmp(line.scope + 1, config->member) == 0;
        if (!counts || document_is_list(line.name) ||
            !own_value(config, file != NULL ? file : "", line.name, value, sizeof value))
            continue;
        int length = snprintf(entry, sizeof entry, "%s %s" ALTERED_END, line.name, value);
        if (length < (int)sizeof entry && strlen(ret_text) + (size_t)length < size && strstr(ret_text, entry) == NULL)
            str_append(ret_text, size, "%s", entry);
    }
}

/* Returns the variable from which this host has its own value. If the value is in the file, it returns `name`. */
static const char *name_override(const struct config *config, const char *name) {
    const char *path = config_place_of(name) == CONFIG_OF_CLUSTER                    ? name
                       : own_parameter_in(&config->postgresql.all, name) != NULL     ? "postgresql.parameters"
                       : own_parameter_in(&config->postgresql.primary, name) != NULL ? "postgresql.primary_parameters"
                                                                                     : "postgresql.standby_parameters";
    const char *variable = variables_find(config->file, path);
    return variable != NULL ? variable : name;
}

void cluster_settings_overridden_names(const struct config *config, const char *draft, char *ret_text, size_t size) {
    static const char more[] = ", ...";
    struct document_line line;
    char value[200], *file = variables_own_text(config->file, NULL);
    memset(ret_text, 0, size);
    for (const char *at = draft; *at != '\0'; at = str_next_line(at)) {
        if (at[0] != '+' || document_next(at + 1, &line) == NULL || document_is_list(line.name) ||
            (line.scope[0] == '@' && strcmp(line.scope + 1, config->member) != 0))
            continue;
        if (!own_value(config, file != NULL ? file : "", line.name, value, sizeof value) ||
            (strlen(value) == line.length && strncmp(value, line.value, line.length) == 0))
            continue;
        const char *name = name_override(config, line.name);
        if (name != line.name && strstr(ret_text, name) != NULL)
            continue;
        if (strlen(ret_text) + strlen(", ") + strlen(name) + sizeof more > size) {
            str_append(ret_text, size, "%s", more);
            break;
        }
        str_append(ret_text, size, "%s%s", ret_text[0] != '\0' ? ", " : "", name);
    }
    free(file);
}
