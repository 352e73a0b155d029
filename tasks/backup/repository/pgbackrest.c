#include "tasks/backup/repository/pgbackrest.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/machine.h"
#include "base/memory.h"
#include "base/names.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/platform/packages.h"
#include "base/redact.h"
#include "base/str.h"
#include "client/cluster_status.h"
#include "client/text.h"
#include "model/backup_access.h"
#include "model/backup_options.h"
#include "model/backup_remedy.h"
#include "net/sql.h"
#include "postgres/programs/run.h"

#define INFO_MAX      (256 << 20) /* each backup lists those that it refers to; unused memory costs nothing */
#define SETS_MAX      65536
#define OPTIONS_MAX   96 /* a restore has one for each tablespace */
#define WARNINGS_MAX  10
#define PROCESSES_MAX 128 /* each one keeps buffers and a connection to the repository */

struct config *backups_load_config(const char *settings_file) {
    return config_new_for_client(settings_file, config_print_complaint);
}

status backups_open_host(struct backups *ret_backups, const char *settings_file, struct error *error) {
    struct config *config = backups_load_config(settings_file);
    if (config == NULL)
        return error_set_hint(error, "Run this on a member of the cluster, or name its file: --config FILE.",
                              "invalid settings file \"%s\"", settings_file);
    *ret_backups = (struct backups){.config = config};
    path_format(ret_backups->settings, sizeof ret_backups->settings, "%s/pgbackrest.conf", config->data_directory);
    status result = OK;
    if (!file_exists(config->data_directory))
        result = error_set(error, "%s: %s", config->data_directory, strerror(errno));
    else if (!config_member_has_data(&config->members[config->self]))
        result = error_set_hint(error, "Run this on a member that has one.", "%s has no PostgreSQL", config->member);
    if (result == OK)
        sql_set_major(layout_read_major(config->postgresql.data_directory));
    else
        backups_close(ret_backups);
    return result;
}

static unsigned read_processes(const char *text, const char *command) {
    const char *value = text != NULL ? backup_option_of_command(text, command, "process-max") : NULL;
    return value != NULL ? (unsigned)strtoul(value, NULL, 10) : 0;
}

/* A low value for all commands is meant for backups, and must not slow a restore. */
static unsigned read_restore_processes(const char *text) {
    unsigned set = read_processes(text, "restore");
    bool is_own = set != 0 && backup_option_of_section(text, "restore", "process-max") != NULL;
    return is_own || set > machine_count_processors() ? set : 0;
}

status backups_open(struct backups *ret_backups, const char *settings_file, struct error *error) {
    if (backups_open_host(ret_backups, settings_file, error) != OK)
        return FAILED;
    status result = OK;
    auto_free char *text = file_read(ret_backups->settings);
    if (text == NULL && errno != ENOENT) {
        result = error_set(error, "could not read %s: %s", ret_backups->settings, strerror(errno));
        error_hint(error, "Run this as root or as the user of ttorchd, who must own that file.");
    } else if (text == NULL || strstr(text, BACKUP_RELEASED_LINE) != NULL /* of an earlier cluster */ ||
               sscanf(text, BACKUP_FIRST_LINE "%31s", ret_backups->stanza) != 1) {
        result = error_set(error, "backups are not enabled");
        error_hint(error, "Run \"ttorch backup enable --repository DIR\" first.");
    }
    ret_backups->is_read_only = text != NULL && backup_file_is_read_only(text);
    ret_backups->backup_processes = read_processes(text, "backup");
    ret_backups->restore_processes = read_restore_processes(text);
    if (result != OK)
        backups_close(ret_backups);
    return result;
}

struct client backups_client(const struct backups *backups) {
    struct client client = {0};
    config_socket_path(backups->config, client.socket_path, sizeof client.socket_path);
    return client;
}

void backups_close(struct backups *backups) {
    free(backups->config);
    backups->config = NULL;
}

/* Of S3's "<Code>NoSuchBucket</Code><Message>...": the code. */
static void add_s3_code(const char *output, struct error *error) {
    char code[64];
    if (sscanf(text_after(output, "<Code>"), "%63[A-Za-z]", code) == 1)
        STR_ADD(error->text, " %s", code);
}

/* pgBackRest prints "ERROR: [056]: unable to find primary cluster" somewhere among hints. Why it found none is in a
 * warning before that: "WARN: unable to check pg2: [HostConnectError] timeout". */
static status tell(const char *command, const char *output, struct error *error) {
    const char *at = strstr(output, "WARN: unable to check pg");
    if (at == NULL)
        at = strstr(output, "ERROR: ");
    if (at == NULL)
        at = output;
    const char *line = STR_FORMAT("%.*s", (int)strcspn(at, "\n"), at), *fatal = strstr(line, "FATAL: ");
    if (fatal != NULL && strstr(line, "[DbConnectError]") != NULL) /* the status has no room for libpq's part */
        error_set(error, "pgbackrest %s: [DbConnectError] %s", command, fatal);
    else
        error_set(error, "pgbackrest %s: %s", command, line);
    add_s3_code(output, error);
    const char *remedy = backup_remedy(error->text);
    return remedy != NULL ? error_hint(error, "%s", remedy) : FAILED;
}

unsigned backups_count_processes(const struct backups *backups, enum backups_load load) {
    unsigned processors = machine_count_processors(),
             set = load == LOAD_RESTORE ? backups->restore_processes : backups->backup_processes;
    unsigned share = load == LOAD_RESTORE ? processors : processors / (load == LOAD_BESIDE_PRIMARY ? 8 : 4);
    unsigned least = load == LOAD_BESIDE_PRIMARY ? 1 : 2;
    if (set != 0)
        return set;
    return share < least ? least : share > PROCESSES_MAX ? PROCESSES_MAX : share;
}

/* From 2.60 on, one page with a wrong checksum stops a restore or an expiry by default. ttorch judges damage itself. */
static bool stops_at_damaged_page(const char *command) {
    char output[64];
    unsigned major, minor;
    return STR_IS_ONE_OF(command, "restore", "expire") &&
           run_and_read((const char *const[]){"pgbackrest", "version", NULL}, output, sizeof output, NULL) == OK &&
           sscanf(output, "pgBackRest %u.%u", &major, &minor) == 2 && (major > 2 || minor >= 60);
}

status backups_read(const struct backups *backups, const char *command, const char *const options[], char *output,
                    size_t size, struct error *error) {
    bool is_read = strcmp(command, "info") == 0 || str_starts_with(command, "repo-"); /* nothing but the answer */
    const char *stanza = STR_FORMAT("--stanza=%s", backups->stanza);
    const char *argv[OPTIONS_MAX] = {"pgbackrest", command, STR_FORMAT("--config=%s", backups->settings),
                                     is_read ? "--log-level-console=error" : "--log-level-console=warn",
                                     "--log-level-stderr=off"};
    unsigned count = 5;
    if (!str_starts_with(command, "repo-")) /* for those, the option is internal */
        argv[count++] = stanza;
    if (stops_at_damaged_page(command))
        argv[count++] = "--no-checksum-page-error";
    if (strcmp(command, "archive-push") == 0) /* an asynchronous one takes only what PostgreSQL has marked as ready */
        argv[count++] = "--no-archive-async";
    for (unsigned i = 0; options[i] != NULL && count + 1 < OPTIONS_MAX; i++)
        argv[count++] = options[i];
    if ((is_read ? run_and_read_all : run_and_read_end)(argv, output, size, error) == OK)
        return OK;
    if (size == INFO_MAX && strlen(output) + 1 == size)
        return error_set_hint(error, "Remove some with \"pgbackrest expire --set=NAME\", and use a longer --every.",
                              "the list of backups is larger than %d MB", INFO_MAX >> 20);
    char version[64];
    if (output[0] == '\0' &&
        run_and_read((const char *const[]){"pgbackrest", "version", NULL}, version, sizeof version, error) != OK)
        return error_set_hint(error, packages_advise_pgbackrest().text,
                              "ERROR: program pgbackrest does not run on this host");
    return tell(command, output, error);
}

status backups_read_long(const struct backups *backups, const char *command, const char *const options[], size_t size,
                         char **ret_output, struct error *error) {
    char *output = malloc(size); /* so much can exceed a limit, and some callers continue without the answer */
    if (output == NULL)
        return error_set(error, "out of memory");
    if (backups_read(backups, command, options, output, size, error) != OK) {
        free(output);
        return FAILED;
    }
    *ret_output = output;
    return OK;
}

status backups_run(const struct backups *backups, const char *command, const char *const options[],
                   struct error *error) {
    char output[65536]; /* an error of an object store has many lines */
    if (backups_read(backups, command, options, output, sizeof output, error) != OK)
        return FAILED;
    const char *at = strcmp(command, "backup") == 0 ? output : ""; /* its warnings name each damaged file */
    for (unsigned i = 0; i < WARNINGS_MAX && (at = strstr(at, "WARN: ")) != NULL; i++, at = str_next_line(at))
        fprintf(stderr, "pgbackrest %s: %.*s\n", command, (int)strcspn(at, "\n"), at);
    return OK;
}

static void find_other(const struct backups *backups, char ret_other[static NAME_MAX_LENGTH + 1]) {
    char listing[4096], *rest = NULL;
    struct error error;
    bool is_there = false;
    const char *const options[] = {"--io-timeout=10", "backup", NULL};
    if (backups_read(backups, "repo-ls", options, listing, sizeof listing, &error) != OK)
        return;
    for (const char *line = strtok_r(listing, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
        is_there = is_there || strcmp(line, backups->stanza) == 0;
        if (name_is_valid(line))
            str_print(ret_other, NAME_MAX_LENGTH + 1, "%s", line);
    }
    if (is_there)
        ret_other[0] = '\0';
}

/* pgBackRest only warns of an unknown option in its file, and continues without it. Even its help reads
 * /etc/pgbackrest.conf by default, which only the user postgres can. */
static status check_names(const char *settings, struct error *error) {
    char name[96], output[16384];
    for (const char *at = settings; *at != '\0'; at += strcspn(at, "\n") + 1) {
        STR_SET(name, "%.*s", (int)strcspn(at, "=\n"), at);
        if (strchr(name, ':') != NULL)
            continue; /* only known names are kept for a single command */
        const char *const argv[] = {"pgbackrest", "--config=/dev/null",
                                    "help",       strcmp(name, "archive-async") == 0 ? "archive-push" : "backup",
                                    name,         NULL};
        if (run_and_read_all(argv, output, sizeof output, error) == OK || output[0] == '\0') /* it is not installed */
            continue;
        if (strcmp(name, "repo1-sftp-host") == 0)
            return error_set_hint(error, "Install pgBackRest 2.46 or later on every member.",
                                  "the pgBackRest of this host does not support SFTP");
        error_set(error, "pgBackRest has no setting \"%s\"", name);
        return error_hint(error, "Correct the name. \"pgbackrest help backup\" lists them.");
    }
    return OK;
}

/* `info` does not read the options for processes and compression. With a wrong one, no WAL would be archived. */
static status check_values(const struct backups *tried, const char *command, struct error *error) {
    char output[16384];
    const char *const argv[] = {
        "pgbackrest", STR_FORMAT("--config=%s", tried->settings), "help", command, "process-max", NULL};
    if (run_and_read_all(argv, output, sizeof output, error) == OK || strstr(output, "ERROR: ") == NULL)
        return OK;
    const char *complaint = text_after(output, "]: ");
    error_set(error, "pgBackRest refuses a setting: %.*s", (int)strcspn(complaint, "\n"), complaint);
    return error_hint(error, "Correct the value. \"pgbackrest help %s NAME\" describes a setting.", command);
}

/* The stanza's entry of `pgbackrest info`, which the caller frees. `option` can be NULL. */
static status read_info(const struct backups *backups, const char *option, json_t **ret_info, struct error *error) {
    auto_free char *output = NULL;
    const char *const options[] = {"--output=json", option, NULL};
    if (backups_read_long(backups, "info", options, INFO_MAX, &output, error) != OK)
        return FAILED;
    for (char *at = output; *at != '\0'; at++)
        if (*at < ' ' || *at > '~') /* after a wrong passphrase, its message quotes random bytes */
            *at = ' ';
    json_auto_t *stanzas = json_loads(output, 0, NULL);
    *ret_info = json_incref(json_array_get(stanzas, 0));
    return *ret_info != NULL ? OK : error_set(error, "pgbackrest info: invalid JSON: %.80s", output);
}

status backups_info(const struct backups *backups, json_t **ret_info, struct error *error) {
    return read_info(backups, "--io-timeout=10", ret_info, error);
}

status backups_use(struct backups *backups, const char *name, const char *stanza, const char *settings,
                   struct error *error) {
    struct backup_sections sections;
    path_format(backups->settings, sizeof backups->settings, "%s/%s", backups->config->data_directory, name);
    STR_SET(backups->stanza, "%s", stanza);
    backup_make_sections(settings, &sections);
    const char *compression =
        backup_option(settings, "compress-type") == NULL ? "compress-type=" BACKUP_COMPRESSION : "";
    auto_free char *text =
        memory_format("[global]\nlog-level-file=off\n%s\n%s%s", compression, sections.global, sections.commands);
    backups->restore_processes = read_restore_processes(text);
    return file_write(backups->settings, 0600, text, error);
}

status backups_try(const char *settings_file, const char *stanza, const char *settings,
                   char ret_other[static NAME_MAX_LENGTH + 1], json_t **ret_info,
                   void (*look)(const struct backups *tried, const json_t *info, void *user), void *user,
                   struct error *error) {
    *ret_info = NULL;
    ret_other[0] = '\0';
    auto_free struct config *config = backups_load_config(settings_file);
    struct backups tried = {.config = config};
    if (config == NULL || !file_exists(config->data_directory))
        return OK; /* this is no member's host: the first backup will tell */
    status result = backups_use(&tried, "pgbackrest.tried.conf", stanza, settings, error);
    if (result == OK)
        result = check_names(settings, error);
    if (result == OK)
        result = backups_info(&tried, ret_info, error);
    static const char *const commands[] = {BACKUP_TUNED_COMMANDS};
    for (size_t i = 0; result == OK && i < sizeof commands / sizeof *commands; i++)
        result = check_values(&tried, commands[i], error);
    if (result == OK) {
        find_other(&tried, ret_other);
        look(&tried, *ret_info, user);
    }
    unlink(tried.settings);
    return result;
}

bool backups_are_set(const char *settings_file, const char *stanza, const char *settings) {
    char found[NAME_MAX_LENGTH + 1] = "";
    auto_free struct config *config = backups_load_config(settings_file);
    bool is_member = config != NULL && config_member_has_data(&config->members[config->self]);
    auto_free char *text = is_member ? file_read(STR_FORMAT("%s/pgbackrest.conf", config->data_directory)) : NULL;
    struct backup_sections sections;
    backup_make_sections(settings, &sections);
    return !is_member ||
           (text != NULL && strstr(text, sections.global) != NULL && strstr(text, sections.commands) != NULL &&
            sscanf(text, BACKUP_FIRST_LINE "%31s", found) == 1 && strcmp(found, stanza) == 0);
}

/* ---- what there is ---- */

const char *text_after(const char *text, const char *label) {
    const char *at = strstr(text, label);
    return at != NULL ? at + strlen(label) : "";
}

/* Each repository numbers the servers that a stanza has had. */
static bool is_of_former_server(const json_t *stanza, const json_t *database) {
    EACH_ROW(server, json_object_get(stanza, "db")) {
        if (number_of(server, "repo-key") == number_of(database, "repo-key") &&
            number_of(server, "id") > number_of(database, "id"))
            return true;
    }
    return false;
}

/* The row of the array "db" or "archive" for a server of a repository; NULL if there is none. */
static const json_t *find_server_row(const json_t *stanza, const char *array, int64_t repository, int64_t server) {
    EACH_ROW(row, json_object_get(stanza, array)) {
        const json_t *database = json_object_get(row, "database");
        database = database != NULL ? database : row;
        if (number_of(database, "repo-key") == repository && number_of(database, "id") == server)
            return row;
    }
    return NULL;
}

const json_t *backups_find_server(const json_t *stanza, const json_t *database) {
    return find_server_row(stanza, "db", number_of(database, "repo-key"), number_of(database, "id"));
}

static void read_set(const json_t *stanza, const json_t *json, struct backup_set *ret_set) {
    const json_t *times = json_object_get(json, "timestamp"), *info = json_object_get(json, "info");
    STR_SET(ret_set->label, "%s", text_of(json, "label"));
    STR_SET(ret_set->type, "%s", text_of(json, "type"));
    ret_set->began_ms = (uint64_t)number_of(times, "start") * 1000;
    ret_set->ended_ms = (uint64_t)number_of(times, "stop") * 1000;
    ret_set->bytes = (uint64_t)number_of(info, "size");
    const json_t *database = json_object_get(json, "database");
    const json_t *server = backups_find_server(stanza, database);
    ret_set->server = (unsigned)number_of(database, "id");
    ret_set->major = (unsigned)strtoul(text_of(server, "version"), NULL, 10);
    ret_set->is_former = is_of_former_server(stanza, database);
    ret_set->is_elsewhere = number_of(database, "repo-key") > 1;
    ret_set->is_unrestorable = *text_of(json_object_get(json, "annotation"), BACKUP_UNRESTORABLE) != '\0';
    ret_set->has_bad_pages = flag_of(json, "error");
    ret_set->is_damaged = ret_set->is_unrestorable || ret_set->has_bad_pages;
    ret_set->is_repaired = *text_of(json_object_get(json, "annotation"), BACKUP_REPAIRED) != '\0';
    struct wal_name last = {0};
    if (wal_name_parse(text_of(json_object_get(json, "archive"), "stop"), &last))
        ret_set->timeline = last.timeline;
    ret_set->start_lsn = read_lsn(text_of(json_object_get(json, "lsn"), "start"));
    ret_set->stop_lsn = read_lsn(text_of(json_object_get(json, "lsn"), "stop"));
    for (uint64_t size = 1 << 20; size <= 1 << 30 && last.low != 0; size *= 2)
        if (((ret_set->stop_lsn - 1) & UINT32_MAX) / size == last.low)
            ret_set->segment_size = size;
    ret_set->stored_bytes = (uint64_t)number_of(json_object_get(info, "repository"), "delta");
}

enum { INFO_NO_STANZA = 1, INFO_NO_CATALOGUE = 3 }; /* as below a mount point whose volume is missing */

status backups_report_unreadable(const char *message, struct error *error) {
    const char *remedy = backup_remedy(message), *next = str_next_line(message);
    const char *heading = strstr(message, "unable to load info file"); /* the cause follows on the next line */
    const char *cause = heading != NULL && heading < next && *next != '\0' ? next : message;
    error_set(error, "pgBackRest cannot read the repository: %.*s", (int)strcspn(cause, "\n"), cause);
    add_s3_code(message, error);
    redact_text(error->text);
    return error_hint(error, "%s",
                      remedy != NULL
                          ? remedy
                          : "Check that it is mounted or can be reached, and that the user postgres may read it.");
}

static status check_first_repository(const json_t *stanza, bool needs_catalogue, struct error *error) {
    EACH_ROW(repository, json_object_get(stanza, "repo")) {
        const json_t *found = json_object_get(repository, "status");
        const char *message = text_of(found, "message");
        int64_t code = number_of(found, "code");
        bool is_lacking = needs_catalogue && (code == INFO_NO_STANZA || code == INFO_NO_CATALOGUE);
        if (number_of(repository, "key") != 1 || (code != INFO_HAS_ERROR && !is_lacking))
            continue;
        return backups_report_unreadable(message, error);
    }
    return OK;
}

/* The last row of an array of `pgbackrest info` that is of the first repository; NULL if there is none. */
static const json_t *find_last_row(const json_t *stanza, const char *array) {
    const json_t *last = NULL;
    EACH_ROW(row, json_object_get(stanza, array)) {
        const json_t *database = json_object_get(row, "database");
        if (number_of(database != NULL ? database : row, "repo-key") <= 1)
            last = row;
    }
    return last;
}

status backups_read_state(const struct backups *backups, char ret_state[static BACKUP_STATE_MAX], struct error *error) {
    json_auto_t *stanza = NULL;
    if (backups_info(backups, &stanza, error) != OK || check_first_repository(stanza, false, error) != OK)
        return FAILED;
    str_print(ret_state, BACKUP_STATE_MAX, "%s%s", find_last_row(stanza, "db") != NULL ? "stanza," : "none",
              text_of(find_last_row(stanza, "backup"), "label"));
    return OK;
}

/* pgBackRest numbers the PostgreSQL releases that a stanza has had: "15-1", "17-2". */
status backups_find_archive(const struct backups *backups, unsigned server, struct archive_place *ret_place,
                            struct error *error) {
    json_auto_t *stanza = NULL;
    if (read_info(backups, NULL, &stanza, error) != OK || check_first_repository(stanza, true, error) != OK)
        return FAILED;
    const char *id =
        text_of(server != 0 ? find_server_row(stanza, "archive", 1, server) : find_last_row(stanza, "archive"), "id");
    if (*id == '\0')
        return error_set(error, "pgbackrest info: the stanza %s has no archive", backups->stanza);
    STR_SET(ret_place->path, "archive/%s/%s", backups->stanza, id);
    ret_place->server = server;
    ret_place->last_identifier = (uint64_t)number_of(find_last_row(stanza, "db"), "system-id");
    return OK;
}

/* A backup can need any file of the earlier ones since its full backup. */
static void pass_on_unrestorable(struct backup_set *sets, unsigned count) {
    for (unsigned full = 0; full < count; full++) {
        if (!sets[full].is_unrestorable || sets[full].label[FULL_LABEL_LENGTH] != '\0')
            continue;
        for (unsigned i = full + 1; i < count; i++)
            if (!sets[i].is_elsewhere && strncmp(sets[i].label, sets[full].label, FULL_LABEL_LENGTH) == 0)
                sets[i].is_damaged = sets[i].is_unrestorable = true;
    }
}

status backups_list_with(const struct backups *backups, enum backups_need need, struct backup_set **ret_sets,
                         unsigned *ret_count, struct error *error) {
    json_auto_t *stanza = NULL;
    if (read_info(backups, NULL, &stanza, error) != OK)
        return FAILED;
    const json_t *all = json_object_get(stanza, "backup");
    if ((need != NEEDS_NOTHING || json_array_size(all) == 0) &&
        check_first_repository(stanza, need == NEEDS_CATALOGUE, error) != OK)
        return FAILED;
    struct backup_set *sets = memory_zeroed(SETS_MAX * sizeof *sets);
    *ret_count = 0;
    for (size_t i = 0; i < json_array_size(all); i++)
        if (json_array_size(all) - i <= SETS_MAX) /* the newest ones */
            read_set(stanza, json_array_get(all, i), &sets[(*ret_count)++]);
    pass_on_unrestorable(sets, *ret_count);
    *ret_sets = sets;
    return OK;
}

status backups_list(const struct backups *backups, struct backup_set **ret_sets, unsigned *ret_count,
                    struct error *error) {
    return backups_list_with(backups, NEEDS_NOTHING, ret_sets, ret_count, error);
}

status backups_list_for_people(const struct backups *backups, struct backup_set **ret_sets, unsigned *ret_count,
                               struct error *error) {
    struct backup_set *sets;
    if (backups_list(backups, &sets, ret_count, error) != OK)
        return FAILED;
    if (*ret_count == 0) {
        free(sets);
        return backups_list_with(backups, NEEDS_CATALOGUE, ret_sets, ret_count, error);
    }
    *ret_sets = sets;
    return OK;
}

status backups_find_last(const struct backups *backups, struct backup_set *ret_last, struct error *error) {
    auto_free struct backup_set *sets = NULL;
    unsigned count;
    if (backups_list_with(backups, NEEDS_CATALOGUE, &sets, &count, error) != OK)
        return FAILED;
    for (unsigned i = 0; i < count; i++)
        if (!sets[i].is_elsewhere)
            *ret_last = sets[i];
    return OK;
}

status backups_try_manifest(const struct backups *backups, const char *label, bool *ret_loads, struct error *error) {
    json_auto_t *stanza = NULL;
    if (read_info(backups, STR_FORMAT("--set=%s", label), &stanza, error) != OK)
        return FAILED;
    *ret_loads = row_where(json_object_get(stanza, "backup"), "label", label) != NULL;
    const json_t *found = json_object_get(json_array_get(json_object_get(stanza, "repo"), 0), "status");
    const char *message = text_of(found, "message");
    bool is_about_content = strstr(message, "FormatError]") != NULL || strstr(message, "[ChecksumError]") != NULL ||
                            strstr(message, "[FileMissingError]") != NULL || strstr(message, "[CryptoError]") != NULL;
    /* A repository that does not answer says nothing about the manifest. */
    return *ret_loads || is_about_content ? OK : check_first_repository(stanza, false, error);
}

status backups_look_for_tablespaces(const struct backups *backups, const char *label, bool *ret_found,
                                    struct error *error) {
    json_auto_t *stanza = NULL;
    if (read_info(backups, STR_FORMAT("--set=%s", label), &stanza, error) != OK)
        return FAILED;
    const json_t *backup = row_where(json_object_get(stanza, "backup"), "label", label);
    if (backup == NULL)
        return error_set(error,
                         "pgBackRest cannot read the manifest of the backup %s; if that has only backup.manifest.copy, "
                         "copy it to backup.manifest",
                         label);
    *ret_found = json_array_size(json_object_get(backup, "tablespace")) > 0;
    return OK;
}
