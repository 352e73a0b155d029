#include "pgctl/rehearsal/trial.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/nearest.h"
#include "base/redact.h"
#include "base/str.h"
#include "config/libraries.h"
#include "config/named_files.h"
#include "model/document.h"
#include "pgctl/rehearsal/rehearse.h"
#include "pgctl/settings/cluster_settings.h"
#include "pgctl/state/services.h"
#include "pgctl/watch/files.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/features.h"
#include "postgres/log/log_cause.h"

#define TRIAL_MS       20000
#define PARAMETERS_MAX 1000
#define OWN_WORDS      7 /* of argv: those behind them are of the draft */

struct collector {
    struct trial *trial;
    FILE *names, *values, *lines[TRIAL_FILES];
    char library_path[2048], certificate[PATH_MAX], key[PATH_MAX];
    unsigned words;                                        /* of argv */
    bool has_settings;                                     /* of ttorch */
    char fault[sizeof((struct facts *)NULL)->tried_fault]; /* the first that can be told without PostgreSQL */
};

/* Notes the fault, and returns true. */
__attribute__((format(printf, 2, 3))) static bool refuse(struct collector *collector, const char *format, ...) {
    STR_FORMAT_ARGUMENTS(collector->fault, sizeof collector->fault, format);
    return true;
}

/* ---- what the host must have ---- */

#define KNOWN_MAX 1000

/* The parameter that somebody meant; false: there is none like it. */
static bool find_nearest(const struct trial *trial, const char *name, char *ret_name, size_t size) {
    const char *names[KNOWN_MAX + 5] = {"durability", "lease", "max_loss", "failover"};
    char *copy = memory_copy_text(trial->known != NULL ? trial->known : ""), *rest = copy;
    size_t count = 4;
    for (char *word; (word = strsep(&rest, "\n")) != NULL && count < KNOWN_MAX + 4;)
        if (*word != '\0')
            names[count++] = word;
    const char *nearest = nearest_name(name, names);
    if (nearest != NULL)
        str_print(ret_name, size, "%s", nearest);
    free(copy);
    return nearest != NULL;
}

/* What the program says of a parameter that it does not take, in one line and without the time. False: nothing that is
 * known. */
static bool trial_explain(const struct trial *trial, const char *output, char *ret_text, size_t size) {
    char fact[160], hint[160] = "", name[64], nearest[64];
    if (!log_copy_message(output, LABEL_FATAL, fact, sizeof fact) &&
        !log_copy_message(output, LABEL_ERROR, fact, sizeof fact))
        return false;
    ret_text[0] = '\0';
    if (sscanf(fact, "unrecognized configuration parameter \"%63[^\"]", name) == 1 &&
        find_nearest(trial, name, nearest, sizeof nearest))
        str_append(ret_text, size, "there is no parameter \"%s\": did you mean %s?", name, nearest);
    else if (log_copy_message(output, LABEL_HINT, hint, sizeof hint))
        str_append(ret_text, size, "%s. %s", fact, hint);
    else
        str_append(ret_text, size, "%s", fact);
    return true;
}

static bool library_fault(struct collector *collector, const char *parameter, const char *libraries) {
    const struct trial *trial = collector->trial;
    char name[LIBRARY_NAME_MAX];
    for (const char *at = libraries; (at = library_read_name(parameter, at, name)) != NULL;) {
        if (!library_is_allowed(parameter, name))
            return refuse(collector, "%s can only name libraries in $libdir/plugins, not %.60s", parameter, name);
        if (!library_is_installed(trial->rehearsal->config->postgresql.bin_directory, collector->library_path, name))
            return refuse(collector, "library %.80s is not installed on this host", name);
    }
    return false;
}

/* A change can set the search path together with the libraries that need it. */
static void find_library_path(struct collector *collector, const char *draft) {
    struct document_line line;
    STR_SET(collector->library_path, "%s", collector->trial->rehearsal->serving.library_path);
    for (const char *at = draft; *at != '\0'; at = str_next_line(at))
        if (at[0] == '+' && document_next(at + 1, &line) != NULL && strcmp(line.name, "dynamic_library_path") == 0)
            STR_ADD(collector->library_path, "%s:%.*s", collector->library_path[0] == '\0' ? "$libdir" : "",
                    (int)line.length, line.value);
}

/* PostgreSQL's program accepts any name, and a running server then keeps its former certificates. */
static bool file_fault(struct collector *collector, const char *name, const char *value) {
    const struct trial *trial = collector->trial;
    const char *directory =
        trial->rehearsal->data->state == DATA_COMPLETE ? trial->rehearsal->config->postgresql.data_directory : NULL;
    char other[PATH_MAX], *path = strcmp(name, "ssl_cert_file") == 0  ? collector->certificate
                                  : strcmp(name, "ssl_key_file") == 0 ? collector->key
                                                                      : other;
    struct error error;
    if (!named_file_path(name, value, directory, path))
        return false;
    if (named_file_check(name, path, &error) == FAILED)
        return refuse(collector, "%s", error.text);
    bool has_pair = path != other && collector->certificate[0] != '\0' && collector->key[0] != '\0';
    return has_pair && named_file_check_pair(collector->certificate, collector->key, &error) == FAILED &&
           refuse(collector, "%s", error.text);
}

/* Each other member needs a WAL sender and a slot, and ttorch needs one more of each. */
static bool count_fault(struct collector *collector, const char *name, const char *value) {
    long least = (long)collector->trial->rehearsal->slots->wanted.count + 1;
    if ((strcasecmp(name, "max_wal_senders") != 0 && strcasecmp(name, "max_replication_slots") != 0) ||
        strtol(value, NULL, 0) >= least)
        return false;
    return refuse(collector, "%.30s must be at least %ld for the members and ttorch; clones and subscribers need more",
                  name, least);
}

/* From PostgreSQL 16 on, an unknown placeholder is an error when the command runs. That can end the server. */
static bool placeholder_fault(struct collector *collector, const char *name, const char *value) {
    static const struct {
        const char *name, *letters;
    } commands[] = {{"ssl_passphrase_command", "%p"},
                    {"archive_command", "%fp"},
                    {"restore_command", "%rpf"},
                    {"archive_cleanup_command", "%r"},
                    {"recovery_end_command", "%r"}};
    for (size_t i = 0; i < sizeof commands / sizeof *commands &&
                       pg_has(collector->trial->rehearsal->server_version / 10000, PG_STRICT_PLACEHOLDERS);
         i++) {
        const char *at = strcasecmp(name, commands[i].name) == 0 ? strchr(value, '%') : NULL;
        while (at != NULL && at[1] != '\0' && strchr(commands[i].letters, at[1]) != NULL)
            at = strchr(at + 2, '%');
        if (at != NULL)
            return refuse(collector, "%s has an unknown placeholder at character %d; write %%%% for a percent sign",
                          commands[i].name, (int)(at - value) + 1);
    }
    return false;
}

/* ---- what PostgreSQL's program says ---- */

static void ended(void *user, const struct child_result *result) {
    struct trial *trial = user;
    struct error error = {""};
    char text[160];
    if (child_succeeded(result, &error) == OK)
        trial_ask_server(trial);
    else
        trial_end(trial, trial_explain(trial, result->output, text, sizeof text) ? text : error.text);
}

/* `postgres --describe-config` has a line for each parameter: name, context, ... */
static void describes(void *user, const char *line) {
    struct trial *trial = user;
    size_t name = strcspn(line, "\t");
    const char *wanted = STR_FORMAT("\n%.*s\n", (int)(name < 64 ? name : 64), line);
    size_t used = trial->known != NULL ? strlen(trial->known) : 0;
    trial->known = memory_resize(trial->known, used + name + 2, 1);
    str_print(trial->known + used, name + 2, "%.*s\n", (int)name, line);
    if (str_starts_with(line + name, "\tPOSTMASTER\t") && strcasestr(trial->names, wanted) != NULL)
        trial->restarts = true;
}

static void described(void *user, const struct child_result *result) {
    struct trial *trial = user;
    struct error error;
    (void)result; /* without it nobody knows which ones need a restart, and all is well otherwise */
    const struct child_config config = {
        .argv = (const char *const *)trial->argv, .deadline_ms = TRIAL_MS, .ended = ended, .user = trial};
    if (child_spawn(&trial->child, trial->rehearsal->loop, &config, &error) == FAILED)
        trial_end(trial, error.text);
}

/* ---- what the draft has ---- */

static void add_word(struct collector *collector, const char *text) {
    if (collector->words < 2 * PARAMETERS_MAX)
        collector->trial->argv[collector->words++] = memory_copy_text(text);
}

/* With E'' backslashes mean the same whatever the server's settings say. */
static void print_quoted(FILE *out, const char *text, size_t length) {
    fputc('E', out);
    conf_print_quoted(out, text, length);
}

/* "max_lag" in quotes is a setting of the same section as the one that was named. */
static void suggest(struct collector *collector, const char *name, const char *words) {
    const char *dot = strrchr(name, '.'), *end = strrchr(words, '"');
    if (dot != NULL && words[0] == '"' && end == words + strlen(words) - 1 && strchr(words + 1, '"') == end)
        refuse(collector, "unknown setting %.50s: did you mean %.*s%.*s?", name, (int)(dot + 1 - name), name,
               (int)(end - words - 1), words + 1);
    else
        refuse(collector, "unknown setting %.45s: did you mean %.70s?", name, words);
}

/* False: it is a parameter of PostgreSQL. */
static bool collect_setting(struct collector *collector, char sign, const struct document_line *line) {
    enum config_place place = config_place_of(line->name);
    char words[120] = "";
    if (place == CONFIG_NO_SETTING)
        return sign == '+' && config_is_mistaken(line->name, collector->fault, sizeof collector->fault);
    collector->has_settings = true;
    if (sign == '+' && place == CONFIG_NOWHERE && config_nearest(line->name, words, sizeof words))
        suggest(collector, line->name, words);
    else if (sign == '+' && place == CONFIG_NOWHERE)
        refuse(collector, "unknown setting %.80s", line->name);
    else if (sign == '+' && place == CONFIG_OF_HOST)
        refuse(collector, "%.60s can only be set in the settings file of each host", line->name);
    else if (strcmp(line->scope, "all") != 0 && line->scope[0] != '@')
        refuse(collector, "%.60s cannot depend on the role; omit --primary and --standbys", line->name);
    return true;
}

static void collect_parameter(struct collector *collector, char sign, const struct document_line *line) {
    const struct trial *trial = collector->trial;
    char word[4096];
    STR_SET(word, "%.*s", (int)line->length, line->value);
    const char *instead = sign == '+' ? config_parameter_fault(line->name, word) : NULL;
    if (instead != NULL) {
        refuse(collector, "%.60s cannot be set: %.75s", line->name, instead);
        return;
    }
    if (sign == '+' && library_is_named_by(line->name) && library_fault(collector, line->name, word))
        return;
    if (!cluster_settings_are_overridden(trial->rehearsal->config, line->name)) {
        if (sign == '+' && (file_fault(collector, line->name, word) || placeholder_fault(collector, line->name, word) ||
                            count_fault(collector, line->name, word)))
            return;
        fprintf(collector->names, "\n%s\n", line->name);
        fprintf(collector->values, "%s(", ftell(collector->values) > 0 ? ", " : "");
        print_quoted(collector->values, line->name, strlen(line->name));
        fputs(", ", collector->values);
        if (sign == '+')
            print_quoted(collector->values, line->value, line->length);
        else
            fputs("NULL::text", collector->values);
        fputs(strcmp(line->scope, "all") != 0 && line->scope[0] != '@' ? ", true)" : ", false)", collector->values);
    }
    if (sign != '+')
        return;
    if (collector->words + 2 > 2 * PARAMETERS_MAX) { /* the others would not be tried */
        refuse(collector, "one change can have at most %d parameters", PARAMETERS_MAX - OWN_WORDS / 2 - 1);
        return;
    }
    /* Every user of the host can read these arguments. PostgreSQL would accept any text for such a setting here. */
    STR_SET(word, "%s=%.*s", line->name, setting_can_be_secret(line->name) ? 0 : (int)line->length, line->value);
    add_word(collector, "-c");
    add_word(collector, word);
}

static void collect(struct collector *collector, const char *draft) {
    struct document_line line;
    for (const char *at = draft; *at != '\0' && collector->fault[0] == '\0'; at = str_next_line(at)) {
        bool is_good = document_next(at + 1, &line) != NULL && strchr("+-~", at[0]) != NULL;
        if (!is_good ||
            (line.scope[0] == '@' && strcmp(line.scope + 1, collector->trial->rehearsal->config->member) != 0))
            continue;
        if (collect_setting(collector, at[0], &line))
            continue;
        if (!document_is_list(line.name))
            collect_parameter(collector, at[0], &line);
        else if (at[0] == '+' && strcmp(line.name, HBA_REMOVED_LIST) != 0 && line.length > 0 &&
                 line.value[line.length - 1] == '\\')
            refuse(collector, "a line of %s ends in a backslash, which would join it with the next line; remove that",
                   line.name);
        else if (at[0] == '+' && strcmp(line.name, HBA_REMOVED_LIST) != 0)
            fprintf(collector->lines[strcmp(line.name, "pg_hba") == 0 ? TRIAL_HBA : TRIAL_IDENT], "%.*s\n",
                    (int)line.length, line.value);
    }
}

/* "/etc/ttorch/ttorch.yaml:32:12: read.max_lag: ...": a value of the change stands in no file yet. */
static const char *without_place(const char *text, const char *file, const char *draft) {
    char name[80];
    size_t length = strlen(file);
    int place = 0;
    if (strncmp(text, file, length) != 0 || sscanf(text + length, ":%*d:%*d: %n", &place) < 0 || place == 0)
        return text;
    const char *rest = text + length + place;
    STR_SET(name, " %.*s ", (int)strcspn(rest, ": "), rest);
    return strstr(draft, name) != NULL ? rest : text;
}

/* Reads this host's file together with the settings of ttorch that the cluster would have then. */
static void try_settings(struct collector *collector, const char *draft) {
    const struct trial *trial = collector->trial;
    auto_free struct document *after = memory_zeroed(sizeof *after);
    const Command command = {.which_body = Command_change_document_tag,
                             .body.change_document = {.draft = 1, .step = DOCUMENT_RECORD}};
    char path[PATH_MAX_LENGTH + 32];
    struct error error;
    config_cluster_path(trial->rehearsal->config, path, sizeof path);
    auto_free char *now = file_read(path);
    after->draft = 1;
    STR_SET(after->settings, "%s", now != NULL ? now : "");
    STR_SET(after->draft_text, "%s", draft);
    document_apply(after, 1, &command);
    if (config_try_common(trial->rehearsal->config->file, after->settings, draft, &error) == FAILED)
        refuse(collector, "%.150s", without_place(error.text, trial->rehearsal->config->file, draft));
}

static void collect_all(struct collector *collector, const char *draft) {
    struct trial *trial = collector->trial;
    char program[PATH_MAX], option[PATH_MAX],
        **texts[] = {&trial->names, &trial->values, &trial->lines[0], &trial->lines[1]};
    FILE **files[] = {&collector->names, &collector->values, &collector->lines[0], &collector->lines[1]};
    size_t lengths[4];
    trial->argv = memory_zeroed((2 * PARAMETERS_MAX + 8) * sizeof(char *));
    for (unsigned i = 0; i < 4; i++)
        *files[i] = memory_require(open_memstream(texts[i], &lengths[i]));
    const char *const first[OWN_WORDS] = {pgctl_program(trial->rehearsal->pgctl, "postgres", program),
                                          "-D",
                                          trial->rehearsal->config->postgresql.data_directory,
                                          "-c",
                                          files_config_option(trial->rehearsal->pgctl, option),
                                          "-C",
                                          "port"};
    for (unsigned i = 0; i < OWN_WORDS; i++)
        add_word(collector, first[i]);
    find_library_path(collector, draft);
    collect(collector, draft);
    if (collector->has_settings && collector->fault[0] == '\0')
        try_settings(collector, draft);
    for (unsigned i = 0; i < 4; i++)
        fclose(*files[i]);
}

void trial_begin(struct trial *trial, uint64_t index, const char *draft) {
    char program[PATH_MAX];
    struct collector collector = {.trial = trial};
    struct error error;
    trial_close(trial);
    trial->index = index;
    cluster_settings_overridden_names(trial->rehearsal->config, draft, trial->overridden, sizeof trial->overridden);
    collect_all(&collector, draft);
    if (collector.fault[0] != '\0') {
        trial_end(trial, collector.fault);
        return;
    }
    if (trial->argv[OWN_WORDS] == NULL || trial->rehearsal->data->state != DATA_COMPLETE) {
        trial_ask_server(trial);
        return;
    }
    const char *const argv[] = {pgctl_program(trial->rehearsal->pgctl, "postgres", program), "--describe-config", NULL};
    const struct child_config config = {
        .argv = argv, .deadline_ms = TRIAL_MS, .line = describes, .ended = described, .user = trial};
    if (child_spawn(&trial->child, trial->rehearsal->loop, &config, &error) == FAILED)
        trial_end(trial, error.text);
}
