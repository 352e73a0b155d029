#include "daemon/stored/saved_settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/panic.h"
#include "base/str.h"
#include "config/edit.h"
#include "config/settings.h"
#include "config/variable_values.h"
#include "model/authority.h"
#include "model/saved_settings.h"
#include "net/token.h"

#define HASH_PATH(config) STR_FORMAT("%s/cluster.settings.hash", (config)->data_directory)

static void print_of_file(FILE *out, const char *scope, const char *name, const char *value) {
    if (strchr(value, '\n') == NULL)
        fprintf(out, SAVED_OF_FILE "%s %s %s\n", scope, name, value);
}

static void print_parameters(FILE *out, const char *scope, const struct config_parameters *parameters) {
    for (unsigned i = 0; i < parameters->count; i++)
        print_of_file(out, scope, parameters->list[i].name, parameters->list[i].value);
}

static char *list_own_settings(const char *file) {
    char value[3000], *lines = NULL;
    FILE *out = STR_STREAM_REQUIRED(&lines);
    for (unsigned i = 0; i < settings_count; i++) {
        const char *name = settings[i].path;
        if (settings[i].of_cluster && settings_look(file, name, value, sizeof value))
            print_of_file(out, "all", name, value);
        else if (str_starts_with(name, "http.") && settings_look(file, name, value, sizeof value))
            fprintf(out, SAVED_HOST " %s\n", name);
    }
    fclose(out);
    require(lines != NULL);
    return lines;
}

/* `config` has the cluster's values too, so only the file's text shows what the file itself sets. Looking up each
 * setting takes milliseconds, and this runs after each step of a failover. So the lines stay until the text changes. */
static void print_own_settings(FILE *out, const struct config *config) {
    static char *known_file, *known_lines;
    char *file = variables_own_text(config->file, NULL);
    if (file == NULL)
        return;
    if (known_file == NULL || strcmp(file, known_file) != 0) {
        free(known_lines);
        known_lines = list_own_settings(file);
    }
    free(known_file);
    known_file = file;
    fputs(known_lines, out);
}

static void print_tokens(FILE *out, const Topology *topology) {
    char hash[TOKEN_HEX_MAX + 1];
    for (const Token *token = topology->tokens; token < topology->tokens + topology->tokens_count; token++) {
        token_hash_write(token->hash, hash);
        fprintf(out, SAVED_TOKEN " %s %s %s %" PRIu64 " %d\n", token->name, right_name(token->right), hash,
                token->expires_ms, token->certificate);
    }
}

/* The order is that in which they count: the first access rule, and the last value of a parameter. */
char *saved_settings_text(const struct config *config, const Topology *topology, const History *history,
                          const struct document *document) {
    const Settings *core = &topology->settings;
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fprintf(out, "all durability %s\nall lease %ums\nall max_loss %" PRIu64 "B\n", durability_name(core->durability),
            core->lease_ms, core->max_loss_bytes);
    if (core->failover != FAILOVER_AFTER_LEASE) /* release 0.3 would take the line for a parameter of PostgreSQL */
        fprintf(out, "all failover %s\n", failover_mode_name(core->failover));
    for (unsigned i = 0; i < config->postgresql.hba.count; i++)
        print_of_file(out, "all", "pg_hba", config->postgresql.hba.list[i]);
    fputs(document->settings, out);
    print_parameters(out, "all", &config->postgresql.all);
    print_parameters(out, "primary", &config->postgresql.primary);
    print_parameters(out, "standbys", &config->postgresql.standby);
    print_own_settings(out, config);
    print_tokens(out, topology);
    if (authority_exists(&history->authority))
        fprintf(out, SAVED_AUTHORITY " cluster_ca %" PRIu64 " %d\n", history->authority.number,
                authority_repository_is_shared(topology));
    for (const Slot *slot = history->slots; slot < history->slots + history->slots_count; slot++)
        if (!slot->dropped)
            fprintf(out, SAVED_SLOT " %s\n", slot->name);
    fclose(out);
    require(text != NULL);
    return text;
}

status saved_settings_note_change(const struct config *config, const char *text, struct error *error) {
    uint8_t hash[TOKEN_HASH_BYTES];
    char hex[TOKEN_HEX_MAX + 1], *before = file_read(HASH_PATH(config));
    token_hash(text, strlen(text), hash);
    token_hash_write(hash, hex);
    bool is_same = before != NULL && strcmp(before, hex) == 0;
    free(before);
    /* The loop does not wait for the disk. If a crash loses the hash, that only causes another backup. */
    const struct file_options options = {.mode = 0600, .uid = (uid_t)-1, .gid = (gid_t)-1, .no_fsync = true};
    return is_same ? OK : file_replace(HASH_PATH(config), &options, hex, error);
}

uint64_t saved_settings_changed_ms(const struct config *config) {
    struct stat info;
    if (stat(HASH_PATH(config), &info) != 0)
        return 0;
    return (uint64_t)info.st_mtim.tv_sec * 1000 + (uint64_t)info.st_mtim.tv_nsec / 1000000;
}
