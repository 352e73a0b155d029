#include "tasks/backup/whole/restore_settings.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/panic.h"
#include "base/path.h"
#include "base/str.h"
#include "base/time.h"
#include "client/cluster_status.h"
#include "client/config_core.h"
#include "client/config_draft.h"
#include "client/text.h"
#include "config/edit.h"
#include "config/settings.h"
#include "config/variable_values.h"
#include "model/saved_settings.h"
#include "tasks/backup/repository/authority_copy.h"
#include "tasks/backup/whole/staging.h"
#include "worker/worker.h"

#define WAITING_PATH(config) STR_FORMAT("%s/" RESTORE_SETTINGS_FILE, (config)->data_directory)
/* The lines that restores on this host have recorded in the cluster. It exists until the cluster is claimed. */
#define TAKEN_PATH(config) STR_FORMAT("%s/restore.taken", (config)->data_directory)
/* The lines of the backups, to tell them from the operator's. It exists while lines wait. */
#define WRITTEN_PATH(config) STR_FORMAT("%s/restore.written", (config)->data_directory)

/* Without the backup's rules, the lines behind them in pg_hba.conf would admit clients that they have rejected. */
#define CLOSED_HOST  "host all all all reject" CLOSED_NOTE
#define CLOSED(sign) sign "all pg_hba " CLOSED_HOST "\n" sign "all pg_hba local all all reject" CLOSED_NOTE "\n"
#define RULE_EXAMPLE "\"all pg_hba host all bob all reject\""

struct attempt {
    const struct client *client;
    const struct config *own;
    bool is_claimed;
    bool is_closed; /* the cluster has the lines of CLOSED */
    bool began_closed;
    struct saved *saved;
    struct cluster_status *cluster;
    json_t *config;     /* the answer to GET /v1/config */
    char *file;         /* the text of this host's settings file */
    char reason[96];    /* for the history */
    bool needs_restart; /* for a setting that was recorded */
};

/* ---- the files, which belong to the user of ttorchd ---- */

/* `ret_text` is NULL if the file does not exist. */
static status read_text(const char *path, char **ret_text, struct error *error) {
    size_t bytes;
    *ret_text = file_read_counted(path, &bytes);
    if (*ret_text == NULL && errno != ENOENT)
        return error_set(error, "could not read %s: %s", path, strerror(errno));
    if (*ret_text != NULL && strlen(*ret_text) != bytes) {
        free(*ret_text);
        *ret_text = NULL;
        return error_set_hint(error, "Correct the file, and save it as UTF-8.", "%s has a null byte", path);
    }
    return OK;
}

/* A `text` of NULL removes the file. */
static status write_text(const char *path, const char *text, struct error *error) {
    return text != NULL ? file_write(path, 0600, text, error) : path_remove(path, error);
}

static status load(struct saved *ret_saved, const char *path, struct error *error) {
    auto_free char *text = NULL;
    if (read_text(path, &text, error) != OK)
        return FAILED;
    if (text != NULL)
        saved_parse(ret_saved, text);
    return OK;
}

static bool is_closed(const json_t *config) { return config_find(config, "all", "pg_hba", CLOSED_HOST) != NULL; }

/* If access rules were recorded without a mistyped one, they would admit the clients that it rejects. */
static status check_edits(const char *text, const struct client *client, const struct config *own,
                          struct error *error) {
    json_auto_t *config = NULL;
    auto_free char *written = NULL;
    unsigned number;
    if (client_get(client, "/v1/config", &config, error) != OK || read_text(WRITTEN_PATH(own), &written, error) != OK)
        return FAILED;
    /* `text` is the file that the operator edits. Even a malformed line that mentions pg_hba may be a rule. */
    bool rules_wait = is_closed(config) || strstr(text, "pg_hba") != NULL;
    const char *doubt = saved_find_doubt(text, !rules_wait ? NULL : written != NULL ? written : "", &number);
    if (doubt == NULL)
        return OK;
    error_set(error, "no setting was restored%s, because line %u of %s %s",
              is_closed(config) ? " and PostgreSQL still rejects clients" : "", number, WAITING_PATH(own), doubt);
    return error_hint(error, "Correct or remove it. Write an access rule as " RULE_EXAMPLE
                             "; add other settings with \"ttorch config set\". Then run: ttorch backup settings");
}

static status load_edited(struct saved *ret_saved, const struct client *client, const struct config *own,
                          struct error *error) {
    auto_free char *text = NULL;
    status result = read_text(WAITING_PATH(own), &text, error);
    if (text == NULL)
        return result;
    saved_undo_windows(text);
    if (check_edits(text, client, own, error) != OK)
        return FAILED;
    saved_parse(ret_saved, text);
    return OK;
}

/* Writes the lines whose state is SAVED_WAITS. */
static status store(const char *path, const struct saved *saved, struct error *error) {
    auto_free char *text = saved_text(saved);
    return write_text(path, text, error);
}

/* Appends the backup's settings to restore.written. The file keeps those of an earlier restore, because the operator
 * needs them again if this restore fails. */
static status note_written(const struct config *own, const struct saved *saved, struct error *error) {
    auto_free char *before = NULL, *text = NULL;
    if (read_text(WRITTEN_PATH(own), &before, error) != OK)
        return FAILED;
    auto_free char *lines = saved_text(saved);
    require(asprintf(&text, "%s%s", before != NULL ? before : "", lines) >= 0);
    return write_text(WRITTEN_PATH(own), text, error);
}

/* Adds the lines that this attempt has recorded. */
static status note_taken(const struct attempt *attempt, struct error *error) {
    const char *path = TAKEN_PATH(attempt->own);
    auto_free char *before = NULL, *text = NULL;
    if (attempt->is_claimed)
        return write_text(path, NULL, error);
    if (read_text(path, &before, error) != OK)
        return FAILED;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fputs(before != NULL ? before : "", out);
    for (struct saved_line *line = attempt->saved->lines; line != NULL && line < attempt->saved->end; line++) {
        if (line->is_tried && line->state == SAVED_RESTORED)
            fprintf(out, "%s %s %s\n", line->scope, line->name, line->value);
        line->is_tried = false;
    }
    fclose(out);
    return write_text(path, text, error);
}

static bool is_waiting(const struct saved_line *line) {
    return line->state == SAVED_WAITS && strcmp(line->scope, SAVED_BACKUP) != 0;
}

/* A line leaves the file once it is recorded. So a token that is revoked later does not return. */
static status keep_waiting(const struct config *own, const struct saved *saved, struct error *error) {
    for (struct saved_line *line = saved->lines; line < saved->end; line++)
        if (is_waiting(line))
            return store(WAITING_PATH(own), saved, error);
    if (write_text(WAITING_PATH(own), NULL, error) != OK)
        return FAILED;
    return write_text(WRITTEN_PATH(own), NULL, error);
}

/* ---- what is due ---- */

static bool own_file_sets(const struct attempt *attempt, const char *name) {
    char unused[2];
    return settings_look(attempt->file, name, unused, sizeof unused);
}

/* The same line in this host's own file. */
static bool own_file_has(const struct attempt *attempt, const struct saved_line *line) {
    const struct config *own = attempt->own;
    const struct config_parameters *list = strcmp(line->scope, "all") == 0       ? &own->postgresql.all
                                           : strcmp(line->scope, "primary") == 0 ? &own->postgresql.primary
                                                                                 : &own->postgresql.standby;
    for (unsigned i = 0; strcmp(line->name, "pg_hba") == 0 && i < own->postgresql.hba.count; i++)
        if (strcmp(own->postgresql.hba.list[i], line->value) == 0)
            return true;
    for (unsigned i = 0; i < list->count; i++)
        if (strcasecmp(list->list[i].name, line->name) == 0)
            return true;
    return config_place_of(line->name) == CONFIG_OF_CLUSTER && own_file_sets(attempt, line->name);
}

static enum saved_state compare_with_cluster(const struct attempt *attempt, const struct saved_line *line) {
    if (config_is_core(line->name)) {
        if (config_core_is(attempt->config, line->name, line->value))
            return SAVED_NEEDLESS;
        return config_core_is(attempt->config, line->name, setting_find(line->name)->standard) ? SAVED_WAITS
                                                                                               : SAVED_OVERRULED;
    }
    if (line->is_of_file && own_file_has(attempt, line))
        return document_is_list(line->name) ? SAVED_NEEDLESS : SAVED_OVERRULED;
    if (config_find(attempt->config, line->scope, line->name, line->value) != NULL)
        return SAVED_RESTORED;
    return document_is_list(line->name) || config_value(attempt->config, line->scope, line->name) == NULL
               ? SAVED_WAITS
               : SAVED_OVERRULED;
}

static bool has_standby(const struct cluster_status *cluster) {
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (strcmp(member->duty, "standby") == 0 && !status_is_remote(cluster, member) &&
            strcmp(member->state, "streaming") == 0)
            return true;
    return false;
}

static bool lacks_protection_of_http(const struct attempt *attempt) {
    for (struct saved_line *line = attempt->saved->lines; line < attempt->saved->end; line++)
        if (strcmp(line->scope, SAVED_HOST) == 0 && strcmp(line->name, "http.port") != 0 &&
            !own_file_sets(attempt, line->name))
            return true;
    return false;
}

static bool has_watchdog(const struct attempt *attempt) {
    const char *device = attempt->own->watchdog_device;
    for (const struct saved_line *line = attempt->saved->lines; line < attempt->saved->end; line++)
        if (line->state == SAVED_WAITS && strcmp(line->name, "watchdog_device") == 0)
            device = line->value;
    return file_exists(device);
}

/* NULL if the line can be tried now. */
static const char *find_obstacle(const struct attempt *attempt, const struct saved_line *line) {
    if (saved_reaches_out(line) && !attempt->is_claimed)
        return "this would reach the systems of the other cluster; \"ttorch backup claim\" on this host restores it";
    if (strcmp(line->name, "durability") == 0 && strcmp(line->value, "strict") == 0 && !has_standby(attempt->cluster))
        return "with strict, every commit would wait until a standby streams";
    if (strcmp(line->name, "watchdog") == 0 && strcmp(line->value, "required") == 0 && !has_watchdog(attempt))
        return "this host has no watchdog device, so it could not become the primary";
    if (strcmp(line->name, "http.listen") == 0 && lacks_protection_of_http(attempt))
        return "this host's settings file lacks settings of http that have protected the port";
    return NULL;
}

/* ---- recording ---- */

status whole_post(const struct client *client, const char *path, json_t *body, struct error *error) {
    json_auto_t *answer = NULL;
    status result = client_post(client, path, body, &answer, error);
    json_decref(body);
    return result;
}

static status change(const struct attempt *attempt, const char *text, struct error *error) {
    json_auto_t *trials = NULL;
    return config_change_quietly(attempt->client, text, attempt->reason, &trials, error);
}

static status record_lines(void *user, struct saved_line *const *lines, size_t count, struct error *error) {
    struct attempt *attempt = user;
    json_auto_t *trials = NULL;
    const json_t *trial;
    auto_free char *text = NULL;
    size_t i;
    bool opens = false;
    FILE *out = STR_STREAM_REQUIRED(&text);
    for (i = 0; i < count; i++) {
        fprintf(out, "+%s %s %s\n", lines[i]->scope, lines[i]->name, lines[i]->value);
        opens = opens || (str_starts_with(lines[i]->name, "pg_hba") && attempt->is_closed);
        lines[i]->is_tried = true;
    }
    fputs(opens ? CLOSED("-") : "", out);
    fclose(out);
    status result = config_change_quietly(attempt->client, text, attempt->reason, &trials, error);
    json_array_foreach(trials, i, trial) { attempt->needs_restart |= flag_of(trial, "restarts"); }
    attempt->is_closed = attempt->is_closed && !(opens && result == OK);
    return result;
}

static void note_result(struct saved_line *line, status result, const struct error *error) {
    line->state = result == OK ? SAVED_RESTORED : SAVED_WAITS;
    line->is_tried = true;
    STR_SET(line->why, "%s", result == OK ? "" : error->text);
}

static void record_core(const struct attempt *attempt, struct saved_line *line) {
    struct error error;
    json_auto_t *body = json_object();
    status result = config_core_read(line->name, line->value, body, &error);
    note_result(line, result == OK ? whole_post(attempt->client, "/v1/settings", json_incref(body), &error) : FAILED,
                &error);
}

static void record_token(const struct attempt *attempt, struct saved_line *line) {
    char right[16], hash[TOKEN_HEX_MAX + 1];
    long long expires_ms;
    int is_certificate;
    struct error error = {"the backup's line is damaged"};
    json_auto_t *known = NULL;
    if (sscanf(line->value, "%15s %64s %lld %d", right, hash, &expires_ms, &is_certificate) != 4 ||
        client_get(attempt->client, "/v1/tokens", &known, &error) != OK) {
        note_result(line, FAILED, &error);
        return;
    }
    json_int_t left_s = expires_ms != 0 ? (expires_ms - (long long)time_wall_ms()) / 1000 : 0;
    if (expires_ms != 0 && left_s <= 0)
        line->state = SAVED_NEEDLESS;
    else if (row_where(json_object_get(known, "tokens"), "name", line->name) != NULL)
        line->state = SAVED_OVERRULED;
    else
        note_result(line,
                    whole_post(attempt->client, "/v1/tokens/add",
                               json_pack("{s:s, s:s, s:s, s:I, s:b}", "name", line->name, "right", right, "sha256",
                                         hash, "expires_s", left_s, "certificate", is_certificate),
                               &error),
                    &error);
}

/* The line is not marked as tried, so a second restore takes no CA back: the repository has only one. */
static void record_authority(const struct attempt *attempt, struct saved_line *line) {
    struct backups backups;
    struct error error;
    json_auto_t *tls = NULL;
    status result = client_get(attempt->client, "/v1/tls", &tls, &error);
    if (*text_of(tls, "root") != '\0') {
        line->state = SAVED_OVERRULED;
        return;
    }
    if (result == OK && (result = backups_open(&backups, attempt->own->file, &error)) == OK) {
        result = authority_copy_restore(&backups, attempt->client, &error);
        backups_close(&backups);
    }
    note_result(line, result, &error);
    line->is_tried = false;
}

/* The backup was made while the access rules of an earlier restore waited, so it lacks them. */
static bool was_closed(const struct saved *saved) {
    for (const struct saved_line *line = saved->lines; line < saved->end; line++)
        if (line->state == SAVED_WAITS && strcmp(line->name, "pg_hba") == 0 && strstr(line->value, CLOSED_NOTE) != NULL)
            return true;
    return false;
}

/* Returns true if the line belongs into a change of the cluster's settings. It deals with all others itself. */
static bool sort_line(const struct attempt *attempt, struct saved_line *line) {
    if (str_starts_with(line->name, "pg_hba") && saved_is_setting(line) && was_closed(attempt->saved)) {
        STR_SET(line->why,
                "the backup lacks the access rules, because they still waited after an earlier restore. Put yours in "
                "place of the two lines in " RESTORE_SETTINGS_FILE
                " that reject everybody, each in the form " RULE_EXAMPLE);
        return false;
    }
    if (strcmp(line->scope, SAVED_TOKEN) == 0)
        record_token(attempt, line);
    if (strcmp(line->scope, SAVED_AUTHORITY) == 0)
        record_authority(attempt, line);
    if (strcmp(line->scope, SAVED_HOST) == 0) {
        line->state = own_file_sets(attempt, line->name) ? SAVED_NEEDLESS : SAVED_WAITS;
        STR_SET(line->why, "only the settings file of each host can set this");
    }
    if (!saved_is_setting(line) || (line->state = compare_with_cluster(attempt, line)) != SAVED_WAITS)
        return false;
    const char *obstacle = find_obstacle(attempt, line);
    if (obstacle != NULL)
        STR_SET(line->why, "%s", obstacle);
    else if (config_is_core(line->name))
        record_core(attempt, line);
    return obstacle == NULL && !config_is_core(line->name);
}

static const struct saved_line *find_backup(const struct saved *saved) {
    static char nothing[1];
    static const struct saved_line unknown = {.name = "?", .value = nothing};
    for (struct saved_line *line = saved->lines; line < saved->end; line++)
        if (strcmp(line->scope, SAVED_BACKUP) == 0)
            return line;
    return &unknown;
}

static bool lacks_rules(const struct saved *saved) {
    for (struct saved_line *line = saved->lines; line < saved->end; line++)
        if (line->state == SAVED_WAITS && str_starts_with(line->name, "pg_hba"))
            return true;
    return false;
}

static void name_reason(struct attempt *attempt) {
    STR_SET(attempt->reason, "restored from the backup %s", find_backup(attempt->saved)->name);
}

static void record_due(struct attempt *attempt) {
    size_t count = 0;
    auto_free struct saved_line **due =
        memory_resize(NULL, (size_t)(attempt->saved->end - attempt->saved->lines), sizeof(void *));
    for (struct saved_line *line = attempt->saved->lines; line < attempt->saved->end; line++)
        if (is_waiting(line) && sort_line(attempt, line))
            due[count++] = line;
    saved_record(due, count, record_lines, attempt);
}

static status try_waiting(struct attempt *attempt, struct error *error) {
    attempt->file = variables_own_text(attempt->own->file, error);
    status result = attempt->file != NULL && status_get(attempt->client, &attempt->cluster, error) == OK
                        ? client_get(attempt->client, "/v1/config", &attempt->config, error)
                        : FAILED;
    attempt->began_closed = attempt->is_closed = is_closed(attempt->config);
    name_reason(attempt);
    if (result == OK)
        record_due(attempt);
    free(attempt->file);
    status_free(attempt->cluster);
    json_decref(attempt->config);
    if (result != OK || note_taken(attempt, error) != OK ||
        (attempt->is_closed && !lacks_rules(attempt->saved) && change(attempt, CLOSED("-"), error) != OK))
        return FAILED;
    return keep_waiting(attempt->own, attempt->saved, error);
}

/* ---- a second restore ---- */

struct earlier {
    struct saved taken;   /* a line that the restore takes back becomes SAVED_NEEDLESS */
    struct saved present; /* only this host's copy of the settings has the hashes of the tokens */
    json_t *config, *tokens;
};

/* "RIGHT SHA256 " of the value. */
static bool is_same_token(const struct saved_line *one, const struct saved_line *other) {
    return strncmp(one->value, other->value, strcspn(one->value, " ") + 1 + TOKEN_HEX_MAX) == 0;
}

/* False if the operator has changed, removed or revoked it since. */
static bool is_unchanged(const struct earlier *earlier, const struct saved_line *line) {
    if (saved_is_setting(line))
        return config_is_core(line->name) ? config_core_is(earlier->config, line->name, line->value)
                                          : config_find(earlier->config, line->scope, line->name, line->value) != NULL;
    for (const struct saved_line *now = earlier->present.lines; now < earlier->present.end; now++)
        if (strcmp(now->scope, SAVED_TOKEN) == 0 && strcmp(now->name, line->name) == 0 && !is_same_token(now, line))
            return false;
    return row_where(json_object_get(earlier->tokens, "tokens"), "name", line->name) != NULL;
}

static bool is_outdated(const struct earlier *earlier, const struct saved *saved, const struct saved_line *line) {
    return line->state == SAVED_WAITS && is_unchanged(earlier, line) &&
           !(saved_is_setting(line) ? saved_agree_on(&earlier->taken, saved, line) : saved_has(saved, line));
}

/* Removes one line from the file of what was taken. */
static status store_without(const struct config *own, const struct saved_line *gone, struct error *error) {
    auto_saved struct saved taken = {0};
    if (load(&taken, TAKEN_PATH(own), error) != OK)
        return FAILED;
    for (struct saved_line *line = taken.lines; line < taken.end; line++)
        if (strcmp(line->scope, gone->scope) == 0 && strcmp(line->name, gone->name) == 0)
            line->state = SAVED_NEEDLESS;
    return store(TAKEN_PATH(own), &taken, error);
}

/* Revokes a token, or gives durability, lease or max_loss its default. */
static status take_back_line(const struct attempt *attempt, const struct saved_line *line, struct error *error) {
    if (!saved_is_setting(line))
        return whole_post(attempt->client, "/v1/tokens/revoke", json_pack("{s:s}", "name", line->name), error);
    json_auto_t *body = json_object();
    return config_core_read(line->name, setting_find(line->name)->standard, body, error) == OK
               ? whole_post(attempt->client, "/v1/settings", json_incref(body), error)
               : FAILED;
}

/* The file forgets the lines first. If it had a line that the cluster lacks, that would pass for the operator's
 * removal, and never return. Clients are rejected until the access rules of the new backup are recorded. */
static status take_back_settings(const struct attempt *attempt, struct saved *taken, const char *text,
                                 struct error *error) {
    const char *path = TAKEN_PATH(attempt->own);
    auto_free char *before = NULL;
    if (read_text(path, &before, error) != OK)
        return FAILED;
    status result = store(path, taken, error) == OK ? change(attempt, text, error) : FAILED;
    if (result != OK)
        (void)write_text(path, before, NULL);
    return result;
}

static status take_back(const struct attempt *attempt, struct earlier *earlier, struct error *error) {
    struct saved *taken = &earlier->taken;
    auto_free char *text = NULL;
    status result = OK;
    for (struct saved_line *line = taken->lines; line < taken->end; line++)
        line->is_tried = is_outdated(earlier, attempt->saved, line);
    FILE *out = STR_STREAM_REQUIRED(&text);
    for (struct saved_line *line = taken->lines; result == OK && line < taken->end; line++) {
        if (!line->is_tried)
            continue;
        line->state = SAVED_NEEDLESS;
        if (saved_is_setting(line) && !config_is_core(line->name))
            fprintf(out, "-%s %s %s\n", line->scope, line->name, line->value);
        else if (take_back_line(attempt, line, error) != OK || store_without(attempt->own, line, error) != OK)
            result = FAILED;
    }
    fputs(ftell(out) > 0 ? CLOSED("+") : "", out);
    fclose(out);
    if (result == OK && text[0] != '\0')
        result = take_back_settings(attempt, taken, text, error);
    return result;
}

/* The new backup's lines must wait before the former rules go. They stay after a failure only if those may be gone. */
static status exchange_waiting(const struct attempt *attempt, struct earlier *earlier, struct error *error) {
    const struct config *own = attempt->own;
    json_auto_t *config = NULL;
    auto_free char *before = NULL;
    if (read_text(WAITING_PATH(own), &before, error) != OK)
        return FAILED;
    status result = keep_waiting(own, attempt->saved, error) == OK ? take_back(attempt, earlier, error) : FAILED;
    if (result != OK && client_get(attempt->client, "/v1/config", &config, NULL) == OK &&
        json_equal(json_object_get(config, "settings"), json_object_get(earlier->config, "settings")))
        (void)write_text(WAITING_PATH(own), before, NULL);
    return result;
}

/* Takes back what an earlier restore has recorded and this backup lacks. The operator's own changes stay. */
static status replace_earlier(const struct attempt *attempt, struct error *error) {
    const struct config *own = attempt->own;
    const char *copy = STR_FORMAT("%s/" SAVED_SETTINGS_FILE, own->postgresql.data_directory);
    struct earlier earlier = {0};
    (void)load(&earlier.present, copy, NULL);
    bool is_known = load(&earlier.taken, TAKEN_PATH(own), error) == OK &&
                    client_get(attempt->client, "/v1/config", &earlier.config, error) == OK &&
                    client_get(attempt->client, "/v1/tokens", &earlier.tokens, error) == OK;
    for (struct saved_line *line = attempt->saved->lines; is_known && line < attempt->saved->end; line++) {
        if (!is_waiting(line) || !saved_has(&earlier.taken, line))
            continue;
        if (!is_unchanged(&earlier, line))
            line->state = SAVED_OVERRULED;
        else if (!saved_is_setting(line))
            line->state = SAVED_RESTORED;
    }
    status result = is_known ? exchange_waiting(attempt, &earlier, error) : FAILED;
    saved_free(&earlier.taken);
    saved_free(&earlier.present);
    json_decref(earlier.config);
    json_decref(earlier.tokens);
    return result;
}

/* ---- the report ---- */

static bool is_like(const struct saved_line *one, const struct saved_line *other) {
    return one->state == other->state && strcmp(one->why, other->why) == 0;
}

/* Values can be secret, so it prints only names. */
static void print_names(const struct saved *saved, const struct saved_line *first) {
    for (const struct saved_line *line = first; line < saved->end; line++) {
        char place[CONFIG_SCOPE_SIZE];
        const struct saved_line *same = first;
        while (!is_like(same, line) || strcmp(same->name, line->name) != 0 || strcmp(same->scope, line->scope) != 0)
            same++;
        if (same != line || !is_like(first, line))
            continue;
        printf("%s%s%s%s", line == first ? "" : ", ", strcmp(line->scope, SAVED_TOKEN) == 0 ? "token " : "",
               str_starts_with(line->name, "pg_") && document_is_list(line->name) ? line->name + 3 : line->name,
               saved_is_setting(line) ? config_lines_scope(line->scope, place) : "");
    }
}

static void print_kind(const struct saved *saved, enum saved_state state, const char *title) {
    for (struct saved_line *line = saved->lines; line < saved->end; line++) {
        const struct saved_line *first = saved->lines;
        while (!is_like(first, line))
            first++;
        if (first != line || line->state != state || (state == SAVED_WAITS && line->why[0] == '\0'))
            continue;
        printf("  %s: ", title);
        print_names(saved, line);
        printf("%s%s\n", line->why[0] != '\0' ? ": " : "", line->why);
    }
}

static void print_report(const struct saved *saved) {
    const struct saved_line *backup = find_backup(saved);
    char when[TEXT_MAX];
    bool waits = false;
    if (backup->value[0] != '\0')
        printf(
            "The settings are those of the backup %s, which began at %s. Repeat later changes, and revoke tokens that "
            "were revoked since.\n",
            backup->name, text_time(strtoll(backup->value, NULL, 10), 0, when));
    print_kind(saved, SAVED_RESTORED, "restored");
    print_kind(saved, SAVED_OVERRULED, "this cluster or host keeps its own");
    print_kind(saved, SAVED_WAITS, "not restored");
    for (struct saved_line *line = saved->lines; line < saved->end; line++) {
        if (strcmp(line->scope, SAVED_SLOT) == 0) {
            printf("  not restored: the slot %s: no backup has its position; see \"ttorch slot add\"\n", line->name);
            line->state = SAVED_NEEDLESS;
        }
        waits = waits || is_waiting(line);
    }
    if (waits)
        puts("New backups lack the settings that wait. To try them again, run this on this host: ttorch backup "
             "settings");
}

/* ---- the steps ---- */

bool restore_settings_began_here(const struct config *own) { return file_exists(TAKEN_PATH(own)); }

status restore_settings_begin(struct saved *ret_saved, const struct client *client, const struct backups *backups,
                              const char *directory, struct error *error) {
    struct attempt attempt = {.client = client, .own = backups->config, .saved = ret_saved};
    status result = load(ret_saved, STR_FORMAT("%s/" SAVED_SETTINGS_FILE, directory), error);
    if (result == OK && ret_saved->lines == NULL) /* the next restore may be of a backup that has settings */
        return note_taken(&attempt, error);
    if (staging_has_made(directory))
        staging_filter_settings(ret_saved);
    name_reason(&attempt);
    if (result != OK || note_written(attempt.own, ret_saved, error) != OK || replace_earlier(&attempt, error) != OK ||
        try_waiting(&attempt, error) != OK ||
        (lacks_rules(ret_saved) && !attempt.is_closed && change(&attempt, CLOSED("+"), error) != OK))
        return error_prefix(error, "could not restore the cluster's settings, so the data was not replaced");
    return OK;
}

static int finish(struct attempt *attempt) {
    struct error error;
    if (try_waiting(attempt, &error) != OK) {
        (void)error_prefix(&error, "could not restore all settings");
        (void)error_hint(&error, "To try again: ttorch backup settings");
        return worker_failed(&error);
    }
    print_report(attempt->saved);
    if (attempt->began_closed && !lacks_rules(attempt->saved))
        puts("PostgreSQL no longer rejects all clients. Check the access rules: ttorch config show");
    if (attempt->needs_restart)
        puts("PostgreSQL reads some of this only when it starts: ttorch restart --pending");
    fflush(stdout);
    if (keep_waiting(attempt->own, attempt->saved, &error) != OK)
        return worker_failed(&error);
    if (!lacks_rules(attempt->saved))
        return EXIT_SUCCESS;
    (void)error_set_hint(&error,
                         STR_FORMAT("Provide what they need, or correct them in %s. Then run: ttorch backup settings",
                                    WAITING_PATH(attempt->own)),
                         "the access rules could not be restored%s",
                         attempt->is_closed ? ", so PostgreSQL rejects clients" : "");
    return worker_failed(&error);
}

int restore_settings_finish(struct saved *saved, const struct client *client, const struct backups *backups) {
    struct error error;
    if (saved->lines == NULL && load_edited(saved, client, backups->config, &error) != OK)
        return worker_failed(&error);
    return saved->lines != NULL ? finish(&(struct attempt){.client = client, .own = backups->config, .saved = saved})
                                : EXIT_SUCCESS;
}

/* The operator may have removed the whole file, while the cluster still rejects all clients. */
static status load_waiting(struct saved *ret_saved, const struct client *client, const struct config *own, bool claims,
                           struct error *error) {
    json_auto_t *config = NULL;
    if (load_edited(ret_saved, client, own, error) != OK)
        return FAILED;
    if (ret_saved->lines != NULL || !restore_settings_began_here(own))
        return OK;
    if (client_get(client, "/v1/config", &config, error) != OK)
        return FAILED;
    if (is_closed(config))
        saved_parse(ret_saved, "");
    return claims ? write_text(TAKEN_PATH(own), NULL, error) : OK;
}

int restore_settings_resume(const struct client *client, const struct config *own, bool claims, bool is_claimed,
                            bool *ret_is_idle) {
    auto_saved struct saved saved = {0};
    struct error error;
    int code = load_waiting(&saved, client, own, claims, &error) == OK ? EXIT_SUCCESS : worker_failed(&error);
    *ret_is_idle = code == EXIT_SUCCESS && saved.lines == NULL;
    if (code == EXIT_SUCCESS && saved.lines != NULL)
        code = finish(
            &(struct attempt){.client = client, .own = own, .saved = &saved, .is_claimed = claims || is_claimed});
    return code;
}
