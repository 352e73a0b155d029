#include "tasks/backup/repository/authority_copy.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "base/str.h"
#include "client/text.h"
#include "config/peer_keys.h"
#include "model/backup_options.h"
#include "net/certificate.h"
#include "postgres/programs/run.h"
#include "tasks/backup/repository/backup_expiry.h"

#define ANNOTATION     "ttorch-ca"
#define COPIES         2    /* an operator can remove the newest backup */
#define PASSPHRASE_MAX 1536 /* as all settings of a repository */

static const char *const fields[][2] = {{"root", "root_key"}, {"next", "next_key"}};

/* `lock` is "own", "repository" or "none". `*ret_passphrase` becomes NULL for the last one, and else `buffer`. */
static status read_passphrase(const struct backups *backups, const char *lock, char buffer[static PASSPHRASE_MAX],
                              const char **ret_passphrase, struct error *error) {
    const char *path = backups->config->tls.passphrase_file;
    *ret_passphrase = strcmp(lock, "none") != 0 ? buffer : NULL;
    if (strcmp(lock, "own") == 0)
        return path[0] != '\0' ? secret_read(buffer, PASSPHRASE_MAX, path, error)
                               : error_set(error, "its key needs tls.passphrase_file in this host's settings file");
    auto_free char *settings = file_read(backups->settings);
    if (settings == NULL)
        return error_set(error, "could not read %s: %s", backups->settings, strerror(errno));
    const char *value = backup_option(settings, "repo1-cipher-pass");
    if (value != NULL)
        str_print(buffer, PASSPHRASE_MAX, "%.*s", (int)strcspn(value, "\n"), value);
    else
        *ret_passphrase = NULL;
    return OK;
}

/* Adds the keys of the copy's roots from the lines of `keys`. */
static status add_keys(json_t *copy, char *keys, const char *passphrase, struct error *error) {
    char locked[AUTHORITY_LINE_MAX];
    for (const char *key; (key = strsep(&keys, "\n")) != NULL;)
        for (unsigned i = 0; i < sizeof fields / sizeof *fields; i++) {
            if (!certificate_has_key(text_of(copy, fields[i][0]), key))
                continue;
            if (certificate_recode_key(key, NULL, passphrase, locked, error) != OK)
                return error_prefix(error, "its passphrase must be UTF-8 without control characters");
            json_object_set_new(copy, fields[i][1], json_string(locked));
        }
    return OK;
}

/* ---- the annotation ---- */

static const char *annotation_of(const json_t *backup) {
    return text_of(json_object_get(backup, "annotation"), ANNOTATION);
}

/* The text goes into a settings file in memory, because every user can read a command line. "" removes the annotation.
 */
static status annotate(const struct backups *backups, const json_t *backup, const char *text, struct error *error) {
    const char *const options[] = {FIRST_REPOSITORY, STR_FORMAT("--set=%s", text_of(backup, "label")), NULL};
    struct backups with_text = *backups;
    auto_free char *settings = file_read(backups->settings);
    auto_close int input = memfd_create("pgbackrest.conf", MFD_CLOEXEC);
    status result = settings != NULL && input >= 0 &&
                            dprintf(input, "%s\n[global:annotate]\nannotation=" ANNOTATION "=%s\n", settings, text) > 0
                        ? OK
                        : error_set(error, "%s", strerror(errno));
    STR_SET(with_text.settings, "/proc/self/fd/%d", STDIN_FILENO);
    run_work_from(input);
    if (result == OK)
        result = backups_run(&with_text, "annotate", options, error);
    run_work_from(STDIN_FILENO);
    return result;
}

/* The newest full backups of the first repository get the copy, and the others lose theirs. */
static status put_copy(const struct backups *backups, const json_t *info, const json_t *copy, struct error *error) {
    const json_t *list = json_object_get(info, "backup");
    auto_free char *text = json_dumps(copy, JSON_COMPACT);
    unsigned count = 0;
    for (size_t i = json_array_size(list); i-- > 0 && text != NULL;) {
        const json_t *backup = json_array_get(list, i);
        bool gets_it = count < COPIES && strcmp(text_of(backup, "type"), "full") == 0 &&
                       number_of(json_object_get(backup, "database"), "repo-key") == 1;
        count += gets_it;
        if ((gets_it || *annotation_of(backup) != '\0') && annotate(backups, backup, gets_it ? text : "", error) != OK)
            return FAILED;
    }
    return count > 0 ? OK : error_set(error, "there is no full backup");
}

/* Returns the newest copy, or an empty object. */
static json_t *get_copy(const json_t *info) {
    const char *text = "";
    EACH_ROW(backup, json_object_get(info, "backup"))
        text = *annotation_of(backup) != '\0' ? annotation_of(backup) : text;
    json_t *copy = json_loads(text, 0, NULL);
    return copy != NULL ? copy : json_object();
}

/* ---- storing and restoring ---- */

/* A member that lacks the passphrase must not remove the protection that another one has given the key. */
static bool is_locked_by_another(const json_t *stored, const json_t *tls) {
    return strcmp(text_of(stored, "lock"), "own") == 0 && strcmp(text_of(stored, "root"), text_of(tls, "root")) == 0;
}

static status store(const struct backups *backups, const json_t *tls, char *keys, struct error *error) {
    char buffer[PASSPHRASE_MAX];
    const char *passphrase;
    bool has_own = backups->config->tls.passphrase_file[0] != '\0';
    json_auto_t *info = NULL;
    if (backups_info(backups, &info, error) != OK)
        return FAILED;
    json_auto_t *stored = get_copy(info);
    if (keys == NULL || (!has_own && is_locked_by_another(stored, tls))) /* the former full backup can expire */
        return json_object_size(stored) > 0 ? put_copy(backups, info, stored, error) : OK;
    if (read_passphrase(backups, has_own ? "own" : "repository", buffer, &passphrase, error) != OK)
        return FAILED;
    json_auto_t *copy = json_pack("{s:s, s:s, s:s, s:s}", "root", text_of(tls, "root"), "next", text_of(tls, "next"),
                                  "former", text_of(tls, "former"), "lock",
                                  has_own              ? "own"
                                  : passphrase != NULL ? "repository"
                                                       : "none");
    if (!config_may_store_authority(backups->config, flag_of(tls, "has_observers"),
                                    (uint32_t)number_of(tls, "spent_mark")))
        return put_copy(backups, info, copy, error); /* this also removes the keys from before the first observer */
    if (add_keys(copy, keys, passphrase, error) != OK)
        return FAILED;
    const json_t *best = *text_of(copy, "root_key") != '\0' ? copy : stored;
    return json_object_size(best) > 0 ? put_copy(backups, info, best, error) : OK;
}

status authority_copy_store(const struct backups *backups, const struct client *client, struct error *error) {
    char path[PATH_MAX];
    json_auto_t *tls = NULL;
    config_authority_path(backups->config, path, sizeof path);
    auto_free char *keys = file_read(path);
    status result =
        keys != NULL || file_exists(backups->config->tls.root_file) ? client_get(client, "/v1/tls", &tls, error) : OK;
    if (result == OK && *text_of(tls, "root") != '\0')
        result = store(backups, tls, keys, error);
    return result == OK ? OK : error_prefix(error, "could not store the cluster's CA");
}

status authority_copy_restore(const struct backups *backups, const struct client *client, struct error *error) {
    char buffer[PASSPHRASE_MAX], key[AUTHORITY_LINE_MAX];
    const char *passphrase;
    json_auto_t *info = NULL;
    json_auto_t *answer = NULL;
    if (backups_info(backups, &info, error) != OK)
        return FAILED;
    json_auto_t *copy = get_copy(info);
    if (*text_of(copy, "root_key") == '\0')
        return error_set(error, "the repository has no key of it; create another CA with \"ttorch tls enable\"");
    if (read_passphrase(backups, text_of(copy, "lock"), buffer, &passphrase, error) != OK)
        return FAILED;
    for (unsigned i = 0; i < sizeof fields / sizeof *fields && *text_of(copy, fields[i][1]) != '\0'; i++) {
        if (certificate_recode_key(text_of(copy, fields[i][1]), passphrase, NULL, key, error) != OK)
            return passphrase != NULL ? error_prefix(error, "the passphrase does not fit") : FAILED;
        json_object_set_new(copy, fields[i][1], json_string(key));
    }
    json_object_del(copy, "lock");
    json_object_set_new(copy, "step", json_string("restore"));
    return client_post(client, "/v1/tls/change", copy, &answer, error);
}
