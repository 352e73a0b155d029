#include "config/variables.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/memory.h"
#include "base/names.h"
#include "base/nearest.h"
#include "base/panic.h"
#include "base/str.h"
#include "config/settings.h"

#define CONTAINER   VARIABLE_PREFIX "CONTAINER"
#define MEMBERS     VARIABLE_PREFIX "MEMBERS"
#define PARAMETERS  VARIABLE_PREFIX "POSTGRESQL_PARAMETERS"
#define FILE_SUFFIX "_FILE"

static struct {
    struct variable *list; /* the `count` that are applied, and then the ignored ones */
    unsigned count, ignored;
    const char *(*file)(void);
    bool in_container;
} known;

/* ---- names ---- */

const char *variable_name(const char *path, char ret_name[static VARIABLE_NAME_MAX]) {
    str_print(ret_name, VARIABLE_NAME_MAX, VARIABLE_PREFIX "%.*s", KEY_TEXT_MAX, path);
    for (char *at = ret_name; *at != '\0'; at++)
        *at = *at == '.' || *at == '-' ? '_' : (char)toupper((unsigned char)*at);
    return ret_name;
}

const char *variable_path(const struct variable *variable, char *ret_path, size_t size) {
    if (variable->setting != NULL)
        return setting_key(variable->setting, variable->member, ret_path, size);
    return str_print(ret_path, size, "members");
}

/* Parameters and lines of pg_hba.conf can contain passwords. */
static bool holds_secret(const struct setting *setting) {
    const struct value_type *type = setting->type;
    return type == &value_url || type == &value_key || type == &value_parameters || type == &value_lines;
}

/* A secret has a second name: with _FILE if the setting is the secret, and without if the setting names its file. */
static bool name_second(const struct setting *setting, char name[static VARIABLE_NAME_MAX]) {
    if (setting->type == &value_secret_path)
        name[strlen(name) - strlen(FILE_SUFFIX)] = '\0';
    else if (holds_secret(setting))
        str_append(name, VARIABLE_NAME_MAX, FILE_SUFFIX);
    return setting->type == &value_secret_path || holds_secret(setting);
}

/* A member's name has no "_", and the name of its setting is one word. */
static void find_member(const char *name, char ret_member[static NAME_MAX_LENGTH + 1]) {
    const char *end = strrchr(name, '_');
    ret_member[0] = '\0';
    if (!str_starts_with(name, MEMBERS "_") || end < name + sizeof MEMBERS)
        return;
    str_print(ret_member, NAME_MAX_LENGTH + 1, "%.*s", (int)(end - name - sizeof MEMBERS), name + sizeof MEMBERS);
    for (char *at = ret_member; *at != '\0'; at++)
        *at = *at == '_' ? '-' : (char)tolower((unsigned char)*at);
}

/* Fills in the setting that the variable's name stands for. */
static bool identify(struct variable *variable) {
    char key[KEY_TEXT_MAX], name[VARIABLE_NAME_MAX];
    find_member(variable->name, variable->member);
    for (const struct setting *setting = settings; setting < settings + settings_count; setting++) {
        variable_name(setting_key(setting, variable->member, key, sizeof key), name);
        bool is_first = strcmp(name, variable->name) == 0;
        if (!is_first && !(name_second(setting, name) && strcmp(name, variable->name) == 0))
            continue;
        variable->setting = setting;
        variable->is_content = !is_first && setting->type == &value_secret_path;
        variable->names_file = !is_first && !variable->is_content;
        return true;
    }
    return strcmp(variable->name, MEMBERS) == 0;
}

static bool suggest_name(struct variable *variable) {
    static char names[2 * SETTINGS_MAX][VARIABLE_NAME_MAX];
    const char *list[2 * SETTINGS_MAX + 2] = {&MEMBERS[strlen(VARIABLE_PREFIX)]};
    const char *member = variable->member[0] != '\0' ? variable->member : "name";
    char key[KEY_TEXT_MAX], meant[VARIABLE_NAME_MAX];
    unsigned count = 0;
    for (const struct setting *setting = settings; setting < settings + settings_count; setting++) {
        variable_name(setting_key(setting, member, key, sizeof key), names[count++]);
        memcpy(names[count], names[count - 1], VARIABLE_NAME_MAX);
        count += name_second(setting, names[count]);
    }
    for (unsigned i = 0; i < count; i++)
        list[i + 1] = names[i] + strlen(VARIABLE_PREFIX);
    variable_name(variable->name + strlen(VARIABLE_PREFIX), meant);
    const char *nearest = nearest_name(meant + strlen(VARIABLE_PREFIX), list);
    (void)error_set(&variable->fault, "unknown variable");
    bool is_parameter = str_starts_with(variable->name, PARAMETERS "_") && nearest == NULL;
    if (is_parameter)
        (void)error_hint(&variable->fault, "Set all parameters in one: " PARAMETERS "=\"{max_connections: 200}\".");
    else if (nearest != NULL)
        (void)error_hint(&variable->fault, "Did you mean " VARIABLE_PREFIX "%s?", nearest);
    return is_parameter || nearest != NULL;
}

/* These belong to the router, to ttorch's own processes, to ./dev, and to Kubernetes. */
static bool is_of_others(const char *name, const char *value) {
    const char *rest = name + strlen(VARIABLE_PREFIX);
    return str_starts_with(rest, "ROUTER_") || environment_is_service_link(rest, value) ||
           STR_IS_ONE_OF(rest, "CONTAINER", "ADOPT_DATA", "BACKUP_REMOTE", "POSTGRES", "RELEASE");
}

/* Returns the value of an entry NAME=VALUE, or NULL if it is not meant as a setting. An empty value counts as none. */
static const char *split_entry(const char *entry, struct variable *ret_variable) {
    size_t length = strcspn(entry, "=");
    const char *value = entry + length + (entry[length] == '=');
    if (!str_starts_with(entry, VARIABLE_PREFIX) || value[strspn(value, ENVIRONMENT_BLANKS)] == '\0')
        return NULL;
    *ret_variable = (struct variable){.name = ""};
    STR_SET(ret_variable->name, "%.*s", (int)length, entry);
    text_clean(ret_variable->name);
    return is_of_others(ret_variable->name, value) ? NULL : value;
}

bool variable_is_setting(const char *entry) {
    struct variable variable;
    return str_starts_with(entry, CONTAINER "=") || (split_entry(entry, &variable) != NULL && identify(&variable));
}

/* ---- the list ---- */

static struct variable *insert_variable(unsigned at, const struct variable *variable, const char *value) {
    unsigned all = known.count + known.ignored;
    known.list = memory_resize(known.list, all + 1, sizeof *known.list);
    memmove(&known.list[at + 1], &known.list[at], (all - at) * sizeof *known.list);
    known.list[at] = *variable;
    known.list[at].value = value != NULL ? memory_copy_text(value) : NULL;
    return &known.list[at];
}

static void check_twice(struct variable *variable) {
    for (unsigned i = 0; i < known.count; i++)
        if (known.list[i].setting == variable->setting && strcmp(known.list[i].member, variable->member) == 0)
            (void)error_set_hint(&variable->fault, "Remove one of them.", "%s is set too", known.list[i].name);
}

/* The list of members comes first, because the settings of single members change it. */
static void add_setting(struct variable *variable, const char *given) {
    auto_free char *copy = memory_require(strndup(given, VARIABLE_BYTES_MAX + 1));
    check_twice(variable);
    if (strlen(copy) > VARIABLE_BYTES_MAX)
        (void)error_set(&variable->fault, "is longer than %d bytes", VARIABLE_BYTES_MAX);
    (void)insert_variable(variable->setting == NULL ? 0 : known.count, variable, environment_trim(copy));
    known.count++;
}

/* A mistyped name is an error only where variables are in use. Elsewhere, it may never have been meant for ttorchd. */
static void add_unknown(struct variable *variable, bool are_in_use) {
    bool is_near = suggest_name(variable);
    if (!is_near && !are_in_use)
        return;
    (void)insert_variable(known.count, variable, NULL);
    if (is_near && are_in_use)
        known.count++;
    else
        known.ignored++;
}

static bool has_entry(char *const *environment, const char *start) {
    for (; *environment != NULL; environment++)
        if (str_starts_with(*environment, start) && (*environment)[strlen(start)] != '\0')
            return true;
    return false;
}

static void forget_variables(void) {
    for (unsigned i = 0; i < known.count + known.ignored; i++)
        free(known.list[i].value);
    free(known.list);
    memset(&known, 0, sizeof known);
}

/* ttorchd sets TTORCH_CLUSTER and TTORCH_MEMBER for a hook, to describe the event. If the hook runs `ttorch`, they must
 * not override its settings file. */
void variables_read(char *const *environment, const char *(*file)(void)) {
    bool in_hook = has_entry(environment, VARIABLE_PREFIX "EPOCH=");
    struct variable variable;
    const char *value;
    forget_variables();
    known.file = file;
    known.in_container = has_entry(environment, CONTAINER "=");
    for (char *const *at = environment; *at != NULL && known.count < VARIABLES_MAX; at++) {
        if ((value = split_entry(*at, &variable)) == NULL || !identify(&variable))
            continue;
        variable.is_default =
            in_hook && STR_IS_ONE_OF(variable.name, VARIABLE_PREFIX "CLUSTER", VARIABLE_PREFIX "MEMBER");
        add_setting(&variable, value);
    }
    bool are_in_use = known.in_container || known.count > 0;
    for (char *const *at = environment; *at != NULL && !in_hook && known.count + known.ignored < VARIABLES_MAX; at++)
        if (split_entry(*at, &variable) != NULL && !identify(&variable))
            add_unknown(&variable, are_in_use);
}

void variables_add_default(const char *name, const char *path, const char *value) {
    struct variable variable = {.setting = setting_find(path), .is_default = true};
    require(variable.setting != NULL);
    STR_SET(variable.name, "%s", name);
    (void)insert_variable(known.count, &variable, value);
    known.count++;
}

void variables_drop(void) {
    for (unsigned i = 0; i < known.count; i++) {
        unsetenv(known.list[i].name);
        unsetenv(STR_FORMAT("%s" FILE_SUFFIX, known.list[i].name));
    }
    unsetenv(CONTAINER);
    forget_variables();
}

/* ---- secrets ---- */

/* The file's mode must admit the user that root becomes later. Only a process that can read this one's memory can open
 * the path. */
status variable_store(char *ret_path, size_t size, const char *text, struct error *error) {
    int fd = memfd_create("secret", MFD_CLOEXEC);
    if (fd >= 0 && dprintf(fd, "%s\n", text) > 0 && fchmod(fd, 0444) == 0) {
        str_print(ret_path, size, "/proc/%d/fd/%d", (int)getpid(), fd);
        return OK;
    }
    (void)error_set(error, "could not keep it in memory: %s", strerror(errno));
    if (fd >= 0)
        close(fd);
    return FAILED;
}

/* /proc/PID/environ shows the text with which the process was started, so unsetenv is not enough. */
static status replace_by_file(const char *name, const char *text, struct error *error) {
    char path[64], *original = getenv(name);
    status result = variable_store(path, sizeof path, text, error);
    if (result == OK)
        setenv(STR_FORMAT("%s" FILE_SUFFIX, name), path, 1);
    unsetenv(name);
    if (original != NULL)
        explicit_bzero(original, strlen(original));
    return result;
}

status variable_hide(const char *name, struct error *error) {
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? replace_by_file(name, value, error) : OK;
}

void variables_take(const char *(*file)(void)) {
    variables_read(environ, file);
    EACH_ITEM(struct variable, variable, known.list, known.count) {
        bool is_secret = variable->is_content ||
                         (variable->setting != NULL && holds_secret(variable->setting) && !variable->names_file);
        if (!is_secret || replace_by_file(variable->name, variable->value, &variable->fault) != OK ||
            !variable->is_content)
            continue;
        const char *path = getenv(STR_FORMAT("%s" FILE_SUFFIX, variable->name));
        explicit_bzero(variable->value, strlen(variable->value));
        free(variable->value);
        variable->value = path != NULL ? strdup(path) : NULL;
        require(variable->value != NULL);
        variable->is_content = false;
    }
}

/* ---- questions ---- */

static bool apply_to(const char *file) { return known.file != NULL && strcmp(known.file(), file) == 0; }

const struct variable *variables_of(const char *file, unsigned *ret_count) {
    *ret_count = apply_to(file) ? known.count : 0;
    return known.list;
}

const char *variables_find(const char *file, const char *path) {
    char own[KEY_TEXT_MAX];
    for (unsigned i = 0; i < known.count && apply_to(file); i++) {
        const struct variable *variable = &known.list[i];
        if (variable->value != NULL && !variable->is_default &&
            (path == NULL || strcmp(variable_path(variable, own, sizeof own), path) == 0))
            return variable->name;
    }
    return NULL;
}

bool variables_replace_file(const char *file) { return variables_find(file, "members") != NULL; }

bool variables_in_container(void) { return known.in_container; }

void variables_tell_ignored(config_complaint *tell, void *user) {
    for (unsigned i = known.count; i < known.count + known.ignored; i++)
        tell(user, STR_FORMAT("%s: unknown variable, which ttorchd ignores", known.list[i].name),
             known.list[i].fault.hint);
}
