#include "daemon/stored/last_good.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/process/background.h"
#include "base/sparse.h"
#include "base/str.h"
#include "config/edit.h"
#include "config/variable_values.h"

#define DIRECTORY      "last_good"
#define STANDARD_STATE "/var/lib/ttorch" /* data_directory, if a file does not say another one */

/* ---- keeping copies ---- */

static pthread_mutex_t writing = PTHREAD_MUTEX_INITIALIZER;

static status keep_file(char **text, const char *directory, const char *setting, const char *path,
                        struct error *error) {
    char *content = path[0] != '\0' ? file_read(path) : NULL;
    if (content == NULL)
        return OK;
    const char *copy = STR_FORMAT("%s/%s", directory, setting);
    status result = file_write(copy, 0600, content, error);
    explicit_bzero(content, strlen(content));
    free(content);
    return result == OK ? settings_set(text, setting, copy, error) : FAILED;
}

static status keep_files(char **text, const char *directory, const struct config *config, struct error *error) {
    const struct {
        const char *setting, *path;
    } files[] = {{"key_file", config->key_file},
                 {"peer.certificate_file", config->peer_certificate_file},
                 {"peer.key_file", config->peer_key_file},
                 {"peer.ca_file", config->peer_ca_file},
                 {"replication.password_file", config->replication.password_file},
                 {"http.certificate_file", config->http_certificate_file},
                 {"http.key_file", config->http_key_file},
                 {"http.client_ca_file", config->http_client_ca_file},
                 {"tls.passphrase_file", config->tls.passphrase_file},
                 {"routers.token_file", config->routers_token_file},
                 {"pgbouncer.password_file", config->pgbouncer.password_file},
                 {"dns.update.key_file", config->dns.update.key_file}};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        if (keep_file(text, directory, files[i].setting, files[i].path, error) == FAILED)
            return FAILED;
    /* Its default depends on where the settings file is. */
    return file_exists(config->tls.root_file) ? settings_set(text, "tls.root_file", config->tls.root_file, error) : OK;
}

/* The name of the original comes last: without it there are no copies. */
static void save(not_used void *user, void *content) {
    const struct config *config = content;
    struct error ignored; /* the next start or reload keeps them */
    const char *directory = STR_FORMAT("%s/" DIRECTORY, config->data_directory);
    (void)mkdir(directory, 0700);
    pthread_mutex_lock(&writing);
    auto_free char *text = variables_own_text(config->file, &ignored);
    if (text != NULL && keep_files(&text, directory, config, &ignored) == OK &&
        file_write(STR_FORMAT("%s/settings.yaml", directory), 0600, text, &ignored) == OK)
        (void)!file_write(STR_FORMAT("%s/of", directory), 0600, config->file, &ignored);
    pthread_mutex_unlock(&writing);
}

void last_good_renew(const char *state_directory, const char *setting, const char *text) {
    const char *copy = STR_FORMAT("%s/" DIRECTORY "/%s", state_directory, setting);
    struct error ignored; /* the next start or reload keeps it */
    pthread_mutex_lock(&writing);
    if (file_exists(copy))
        (void)!file_write(copy, 0600, text, &ignored);
    pthread_mutex_unlock(&writing);
}

/* A container with a mistake exits, so that whoever starts it sees that. Its secrets stay off its volume. */
void last_good_save(const struct config *config) {
    static struct background writer = BACKGROUND(save, NULL);
    if (!variables_in_container())
        (void)background_submit(&writer, sparse_clone(config, sizeof *config));
}

/* ---- going on with them ---- */

static status load_from(struct config *ret_config, const char *state_directory, const char *file) {
    auto_free char *of = file_read(STR_FORMAT("%s/" DIRECTORY "/of", state_directory));
    bool is_for_it = of != NULL && strcmp(of, file) == 0;
    const char *path = STR_FORMAT("%s/" DIRECTORY "/settings.yaml", state_directory);
    if (!is_for_it || config_load(ret_config, path, NULL, NULL) != OK)
        return FAILED;
    STR_SET(ret_config->file, "%s", file);
    return OK;
}

status last_good_load(struct config *ret_config, const char *file) {
    char directory[PATH_MAX_LENGTH + 1];
    struct error ignored;
    auto_free char *text = variables_own_text(file, &ignored);
    bool says = text != NULL && settings_look(text, "data_directory", directory, sizeof directory);
    return (says && load_from(ret_config, directory, file) == OK) || load_from(ret_config, STANDARD_STATE, file) == OK
               ? OK
               : FAILED;
}

void last_good_problem(struct problems *problems, const char *file) {
    const char *remedy =
        STR_FORMAT("find the mistake with \"ttorchd --check --config %s\", correct it, and reload ttorchd", file);
    problem_add(problems, "settings_file", PROBLEM_CRITICAL, remedy,
                "%.100s, or a file that it names, is invalid: ttorchd uses the last valid version", file);
}
