#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/panic.h"
#include "base/path.h"
#include "base/sparse.h"
#include "base/str.h"
#include "config/client_tls.h"
#include "config/common.h"
#include "config/loader.h"
#include "config/marks.h"
#include "config/named_files.h"
#include "config/owner.h"
#include "config/programs.h"

static void share(struct loader *loader, const struct setting *setting, unsigned member) {
    struct config *config = loader->config;
    require(config->shared_count < sizeof config->shared / sizeof config->shared[0]);
    struct config_shared_line *line = &config->shared[config->shared_count++];
    setting_key(setting, config->members[member].name, line->key, sizeof line->key);
    setting->type->render(setting, setting_base(setting, config, member), line->value, sizeof line->value);
    snprintf(line->file, sizeof line->file, "%s", place_source(loader, given(loader, setting, member)->value));
    line->line = given(loader, setting, member)->value.line;
}

/* Release 0.3 has no setting `failover`, and would create no cluster with a member that shows one. */
static bool is_shared(const struct config *config, const struct setting *setting) {
    return setting->shared && (setting->type != &value_failover || config->failover != CONFIG_AFTER_LEASE);
}

/* The same holds for a member's site. */
static bool is_shared_for(const struct config_member *member, const struct setting *setting) {
    return setting->shared && (member->site[0] != '\0' || strcmp(setting->path, "members.*.site") != 0);
}

/* Member by member, then the rest in the order of the table. */
static void share_all(struct loader *loader) {
    for (unsigned member = 0; member < loader->config->members_count; member++)
        for (unsigned i = 0; i < settings_count; i++)
            if (setting_of_members(&settings[i]) && is_shared_for(&loader->config->members[member], &settings[i]))
                share(loader, &settings[i], member);
    for (unsigned i = 0; i < settings_count; i++)
        if (is_shared(loader->config, &settings[i]) && !setting_of_members(&settings[i]))
            share(loader, &settings[i], 0);
}

static void finish(struct loader *loader) {
    struct config *config = loader->config;
    snprintf(config->file, sizeof config->file, "%s", loader->file);
    config->postgresql.port = config->members[config->self].postgres_port;
    share_all(loader);
}

static struct loader *loader_new(const char *file, bool outside) {
    struct loader *loader = memory_zeroed(sizeof *loader);
    require(settings_count <= SETTINGS_MAX);
    loader->file = file;
    loader->outside = outside;
    loader->config = memory_zeroed(sizeof *loader->config);
    loader->variables = variables_of(file, &loader->variables_count);
    loader->has_no_file = variables_stand_alone(file);
    return loader;
}

/* Tells the complaints; hands the settings over if there are none. */
static status loader_end(struct loader *loader, struct config *ret_config, config_complaint *tell, void *user) {
    status result = complaints_tell(loader, tell, user);
    if (result == OK) {
        finish(loader);
        sparse_copy(ret_config, loader->config, sizeof *ret_config);
    }
    free(loader->config);
    free(loader);
    return result;
}

static void parse(struct loader *loader, const char *bytes, size_t length) {
    loader->bytes = bytes;
    loader->length = length;
    bool is_empty = length == 0 && (loader->has_no_file || variables_replace_file(loader->file));
    if (!is_empty && !read_document(loader, bytes, length))
        return;
    read_variables(loader);
    complete(loader);
    check(loader);
}

status config_parse(struct config *ret_config, const char *file, const char *bytes, size_t length, bool outside,
                    config_complaint *tell, void *user) {
    struct loader *loader = loader_new(file, outside);
    parse(loader, bytes, length);
    return loader_end(loader, ret_config, tell, user);
}

status config_load_text(struct config *ret_config, const char *file, const char *text, config_complaint *tell,
                        void *user) {
    return config_parse(ret_config, file, text, strlen(text), false, tell, user);
}

/* ---- with what the cluster has for all members ---- */

static void keep_first(void *user, const char *line, const char *hint) {
    struct error *error = user;
    if (error->text[0] == '\0')
        (void)error_set_hint(error, hint, "%s", line);
}

/* A witness can run as root. Any member's user postgres can change the cluster's settings, and so must not choose which
 * programs it starts, or which files it reads and writes. */
static status check_paths_are_own(const struct config *own, const struct config *both, struct error *error) {
    for (const struct setting *setting = settings; setting < settings + settings_count; setting++) {
        const struct value_type *type = setting->type;
        bool names_file = type == &value_path || type == &value_secret_path || type == &value_templates ||
                          str_starts_with(setting->path, "publish.file_");
        if (setting->of_cluster && names_file &&
            memcmp((const char *)own + setting->offset, (const char *)both + setting->offset, setting->size) != 0)
            return error_set(error,
                             "ttorchd runs as root, and so takes %s only from its own settings file; run it "
                             "as another user",
                             setting->path);
    }
    return OK;
}

/* `common` is NULL: as they are. */
static status add_common(struct config *config, const char *text, const char *common, bool outside,
                         struct error *error) {
    char path[PATH_MAX_LENGTH + 32];
    config_cluster_path(config, path, sizeof path);
    auto_free char *read = common == NULL ? file_read(path) : NULL;
    if (common == NULL && read == NULL && errno != ENOENT)
        return error_set(error, "could not read %s: %s", path, strerror(errno));
    if (read != NULL)
        common = read;
    auto_free char *whole = common != NULL ? common_add(text, common, config->member) : NULL;
    error->text[0] = '\0';
    if (whole == NULL)
        return OK;

    auto_free struct config *both = memory_zeroed(sizeof *both);
    if (config_parse(both, config->file, whole, strlen(whole), outside, keep_first, error) != OK ||
        (outside && geteuid() == 0 && check_paths_are_own(config, both, error) != OK))
        return FAILED;
    sparse_copy(config, both, sizeof *config);
    return OK;
}

static status load(struct config *ret_config, const char *file, bool outside, config_complaint *tell, void *user) {
    struct loader *loader = loader_new(file, outside);
    auto_free char *bytes = memory_require(malloc(FILE_BYTES_MAX + 2));
    size_t length = 0;
    struct error error;
    if (strlen(file) > PATH_MAX_LENGTH)
        complain(loader, (struct place){1, 1}, "the file's name is too long");
    else if (!loader->has_no_file && file_bytes(file, bytes, &length, &error) != OK)
        complain_with_hint(loader, FILE_START,
                           "Make the file readable for this user, or name another one with --config.",
                           "could not read the settings file: %s", error.text);
    else if (length > FILE_BYTES_MAX)
        complain(loader, (struct place){1, 1}, "the settings file has more than %d bytes", FILE_BYTES_MAX);
    else
        parse(loader, bytes, length);
    status result = loader_end(loader, ret_config, tell, user);
    bytes[length] = '\0';
    if (result == OK && add_common(ret_config, bytes, NULL, outside, &error) == FAILED)
        snprintf(ret_config->left_out, sizeof ret_config->left_out, "%.255s", error.text);
    if (result == OK)
        ret_config->postgresql.port = marks_choose_port(ret_config);
    return result;
}

/* Each value of the change is valid, also if this host has its own one: another host, or a later one, may have none. */
static status try_values(const char *file, const char *text, const char *draft, struct error *error) {
    auto_free struct config *config = memory_zeroed(sizeof *config);
    char name[KEY_TEXT_MAX], *changed;
    status result = OK;
    while (result == OK && draft != NULL && (changed = common_replace(text, &draft, name, sizeof name)) != NULL) {
        struct error first = {""};
        struct loader *loader = loader_new(file, false);
        parse(loader, changed, strlen(changed));
        bool is_at_fault =
            complaints_tell(loader, keep_first, &first) != OK && strcmp(loader->complaints[0].setting, name) == 0;
        bool is_read = loader_end(loader, config, keep_first, &first) == OK;
        if (is_at_fault) {
            *error = first;
            result = FAILED;
        }
        /* Only a change is refused for this: a member must still start with a value that an older release took. */
        if (is_read && strcmp(name, "publish.options") == 0 &&
            client_options_check(config->publish.options, error) == FAILED)
            result = error_prefix(error, "%s", name);
        /* A member also starts without these files: another one then sends the e-mail. */
        if (is_read && strcmp(name, "alerts.email.password_file") == 0 &&
            check_password_path(config->alerts.email.password_file, error) == FAILED)
            result = error_prefix(error, "%s", name);
        if (is_read && strcmp(name, "alerts.email.ca_file") == 0 && config->alerts.email.ca_file[0] != '\0')
            result = named_file_check(name, config->alerts.email.ca_file, error);
        free(changed);
    }
    return result;
}

status config_try_common(const char *file, const char *common, const char *draft, struct error *error) {
    auto_free struct config *config = memory_zeroed(sizeof *config);
    struct error first = {""};
    auto_free char *text = memory_zeroed(FILE_BYTES_MAX + 2);
    size_t length = 0;
    status result = FAILED;
    if ((variables_stand_alone(file) || file_bytes(file, text, &length, error) == OK) &&
        config_parse(config, file, text, length, true, keep_first, &first) == OK)
        result = try_values(file, text, draft, error) == OK ? add_common(config, text, common, true, error) : FAILED;
    else if (first.text[0] != '\0')
        *error = first;
    return result;
}

status config_load(struct config *ret_config, const char *file, config_complaint *tell, void *user) {
    return load(ret_config, file, true, tell, user);
}

status load_quietly(struct config *ret_config, const char *file) { return load(ret_config, file, false, NULL, NULL); }

static config_guard *guard;

void config_guard_clients(config_guard *with) { guard = with; }

status config_load_for_client(struct config *ret_config, const char *file, config_complaint *tell, void *user) {
    struct error error;
    if (guard != NULL && guard(file, &error) != OK) {
        if (tell != NULL)
            tell(user, STR_FORMAT("%s: %s", file, error.text), error.hint);
        return FAILED;
    }
    if (load(ret_config, file, false, tell, user) != OK)
        return FAILED;
    const char *given = STR_FORMAT("%s", ret_config->postgresql.bin_directory);
    char *others = ret_config->postgresql.other_bin_directories;
    if (programs_read_note(ret_config, ret_config->postgresql.bin_directory) != 0 &&
        given[0] != '\0') /* for its backups */
        str_append(others, sizeof ret_config->postgresql.other_bin_directories, "%s%s", others[0] != '\0' ? ", " : "",
                   given);
    return OK;
}

struct config *config_new_for_client(const char *file, config_complaint *tell) {
    struct config *config = memory_zeroed(sizeof *config);
    if (config_load_for_client(config, file, tell, NULL) == OK)
        return config;
    free(config);
    return NULL;
}

void config_socket_path(const struct config *config, char *buffer, size_t size) {
    snprintf(buffer, size, "%s/ttorchd.sock", config->runtime_directory);
}

void config_password_path(const struct config *config, char *buffer, size_t size) {
    if (config->replication.password_file[0] != '\0')
        snprintf(buffer, size, "%s", config->replication.password_file);
    else
        path_format(buffer, size, "%s/replication.password", config->data_directory);
}

void config_raft_path(const struct config *config, char *buffer, size_t size) {
    path_format(buffer, size, "%s/raft", config->data_directory);
}

void config_cluster_path(const struct config *config, char *buffer, size_t size) {
    path_format(buffer, size, "%s/cluster.settings", config->data_directory);
}

void config_certificate_path(const struct config *config, char *buffer, size_t size) {
    path_format(buffer, size, "%s/postgresql.pem", config->data_directory);
}

void config_authority_path(const struct config *config, char *buffer, size_t size) {
    path_format(buffer, size, "%s/ca.keys", config->data_directory);
}

void config_print_complaint(not_used void *user, const char *line, const char *hint) {
    fprintf(stderr, "%s\n", line);
    if (hint[0] != '\0')
        fprintf(stderr, "hint: %s\n", hint);
}
