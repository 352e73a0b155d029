#include "cli/adopt/carry.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "client/config_draft.h"
#include "config/hba.h"
#include "config/marks.h"
#include "config/programs.h"
#include "model/saved_settings.h"
#include "postgres/files/conf_line.h"
#include "tasks/backup/whole/restore_settings.h"

#define RELEASED_FILE "ttorch.released"

status carry_read(struct carry *ret_carry, const struct config *config, bool is_primary, struct error *error) {
    char path[PATH_MAX];
    config_cluster_path(config, path, sizeof path);
    auto_free char *text = file_read(path);
    if (text == NULL && errno != ENOENT)
        return error_set_hint(error, "Make the file readable for PostgreSQL's user, and repeat this command.",
                              "could not read the cluster's settings in %s: %s", path, strerror(errno));
    *ret_carry = (struct carry){.config = config, .is_primary = is_primary};
    saved_parse(&ret_carry->cluster, text != NULL ? text : "");
    return OK;
}

void carry_release(struct carry *carry) { saved_free(&carry->cluster); }

/* ---- parameters ---- */

/* After a major upgrade, ttorchd has written only the parameters that the present version accepts. */
static bool is_left_out(const struct config *config, const char *name) {
    auto_free char *used = programs_read_note(config, NULL) != 0
                               ? file_read(STR_FORMAT("%s/postgresql/ttorch.conf", config->data_directory))
                               : NULL;
    return used != NULL && strcasestr(used, STR_FORMAT("\n%s = ", name)) == NULL;
}

/* The archive of a restored copy may be another cluster's. */
static void print_parameter(FILE *out, const struct carry *carry, const char *name, const char *value) {
    if (is_left_out(carry->config, name))
        fprintf(out, "# This version of PostgreSQL does not accept the setting of %s.\n", name);
    else if (!mark_is_set(carry->config, MARK_COPY) || strncasecmp(name, "archive_", strlen("archive_")) != 0)
        conf_print(out, name, value);
}

void carry_print_parameters(FILE *out, const struct carry *carry) {
    const struct config *config = carry->config;
    const char *const scopes[] = {"all", carry->is_primary ? "primary" : "standbys", STR_FORMAT("@%s", config->member)};
    const struct config_parameters *const own[] = {
        &config->postgresql.all, carry->is_primary ? &config->postgresql.primary : &config->postgresql.standby};
    for (unsigned i = 0; i < 3; i++)
        for (const struct saved_line *line = carry->cluster.lines; line < carry->cluster.end; line++)
            if (strcmp(line->scope, scopes[i]) == 0 && !document_is_list(line->name) &&
                config_place_of(line->name) == CONFIG_NO_SETTING && config_parameter_fault(line->name, "") == NULL)
                print_parameter(out, carry, line->name, line->value);
    for (unsigned i = 0; i < 2; i++)
        for (unsigned j = 0; j < own[i]->count; j++)
            print_parameter(out, carry, own[i]->list[j].name, own[i]->list[j].value);
}

/* ---- access rules ---- */

#define HIDING_LINES "local all,replication all reject\nhost all all all reject\n" MANAGED_END

static bool is_repeated_below(const char *line, const char *below) {
    size_t length = (size_t)(str_next_line(line) - line);
    while (below != NULL && (below = memmem(below, strlen(below), line, length)) != NULL && below[-1] != '\n')
        below++;
    return below != NULL;
}

/* ttorch's own login and its rejections go. So do the lines for replication that an adoption has copied up. */
static bool rule_stays(const struct carry *carry, const char *line, const char *end_of_block) {
    const char *text = STR_FORMAT("%.*s", (int)(str_next_line(line) - line), line);
    return (str_starts_with(text, "host") || str_starts_with(text, "local")) &&
           strstr(text, STR_FORMAT(" \"%s\" all reject\n", carry->config->replication.user)) == NULL &&
           strcmp(text, "host replication all all reject\n") != 0 &&
           !(strstr(text, "replication") != NULL && is_repeated_below(line, end_of_block));
}

static bool is_in_list(const struct carry *carry, const struct saved_line *line, const char *list) {
    return strcmp(line->name, list) == 0 && document_counts(line->scope, carry->config->member, carry->is_primary);
}

static bool is_removed(const struct carry *carry, const char *rule) {
    for (const struct saved_line *line = carry->cluster.lines; line < carry->cluster.end; line++)
        if (is_in_list(carry, line, HBA_REMOVED_LIST) && saved_is_same_rule(line->value, rule))
            return true;
    return false;
}

/* With `hba`, the text of pg_hba.conf, it prints the rejection that belongs to a rule with hostssl instead. */
static void print_rule(FILE *out, const char *rule, const char *hba) {
    char line[HBA_LINE_MAX], rejection[HBA_LINE_MAX];
    (void)hba_read_line(rule, line);
    if (hba == NULL)
        fprintf(out, "%s\n", rule);
    else if (hba_reject_plain(line, false, rejection) && strstr(hba, STR_FORMAT(HBA_EXEMPT "%s\n", line)) == NULL)
        fprintf(out, "%s\n", rejection);
}

/* A server that is hidden from clients has none of the users' lines in its block. */
static void print_users_rules(FILE *out, const struct carry *carry, const char *hba) {
    const struct config *config = carry->config;
    for (unsigned i = 0; i < config->postgresql.hba.count; i++)
        if (!is_removed(carry, config->postgresql.hba.list[i]))
            print_rule(out, config->postgresql.hba.list[i], hba);
    for (const struct saved_line *line = carry->cluster.lines; line < carry->cluster.end; line++)
        if (is_in_list(carry, line, "pg_hba"))
            print_rule(out, line->value, hba);
}

static bool is_ttorchs_login(const char *line) {
    const char *map = strstr(line, " peer map=ttorch\n");
    return str_starts_with(line, "ttorch \"") || (map != NULL && map < str_next_line(line));
}

/* The superuser's login comes before the users' lines for the socket, which might otherwise lock it out. */
static bool needs_login(const char *hba) {
    const char *end = strstr(hba, MANAGED_END);
    for (const char *line = hba; end != NULL && line < end; line = str_next_line(line))
        if (str_starts_with(line, "local") && !is_ttorchs_login(line) && !str_starts_with(line, HIDING_LINES))
            return true;
    return false;
}

/* A rule that the block has too never matches again. It would pile up with each adoption and release. */
static bool repeats_block(const struct carry *carry, const char *line, const char *begin, const char *end) {
    size_t length = (size_t)(str_next_line(line) - line);
    for (const char *above = begin; above < end && line[-2] != '\\'; above = str_next_line(above))
        if (line[length - 1] == '\n' && strncmp(above, line, length) == 0 && !str_starts_with(above, HIDING_LINES) &&
            !str_starts_with(above, str_next_line(HIDING_LINES)) && !is_ttorchs_login(above))
            return rule_stays(carry, above, end);
    return false;
}

char *carry_rules(const struct carry *carry, const char *text, const char *hba, bool is_ident) {
    const char *begin = strstr(text, MANAGED_BEGIN), *end = begin != NULL ? strstr(begin, MANAGED_END) : NULL;
    const char *hiding = strstr(text, HBA_OF_CLUSTER) == NULL ? strstr(text, HIDING_LINES) : NULL;
    char *kept = NULL;
    FILE *out = STR_STREAM_REQUIRED(&kept);
    for (const char *line = text; *line != '\0'; line = str_next_line(line)) {
        size_t length = (size_t)(str_next_line(line) - line);
        const char *mark = memmem(line, length, " " MANAGED_LINE, strlen(" " MANAGED_LINE));
        if (line == hiding) {
            print_users_rules(out, carry, NULL);
            print_users_rules(out, carry, text);
            line = str_next_line(line);
        } else if (mark != NULL) { /* it requires TLS of a role that has a line with hostssl */
            fprintf(out, "%.*s\n", (int)(mark - line), line);
        } else if (end != NULL && line > end) {
            fwrite(line, 1, repeats_block(carry, line, begin, end) ? 0 : length, out);
        } else if (end == NULL || line < begin ||
                   (is_ttorchs_login(line) ? needs_login(hba)
                    : is_ident             ? *line != '#'
                                           : rule_stays(carry, line, end))) {
            fwrite(line, 1, length, out);
        }
    }
    fclose(out);
    return kept;
}

/* ---- the rest ---- */

static bool ends(const struct saved_line *line, bool is_primary) {
    if (strcmp(line->scope, SAVED_TOKEN) == 0 || strcmp(line->scope, is_primary ? "standbys" : "primary") == 0)
        return true;
    return saved_is_setting(line) && line->state == SAVED_WAITS && config_place_of(line->name) == CONFIG_OF_CLUSTER &&
           !STR_IS_ONE_OF(line->name, "postgresql.slot_keep", "postgresql.require_tls", "replication.tls");
}

status carry_keep_waiting(const struct config *config, const char *home, struct error *error) {
    const char *path = STR_FORMAT("%s/" RESTORE_SETTINGS_FILE, config->data_directory);
    const char *kept = STR_FORMAT("%s/ttorch.unrestored", home);
    auto_free char *text = file_read(path);
    if (text == NULL)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    status result = file_write(kept, 0600, text, error);
    if (result == OK)
        printf("Some settings of a restore still waited, and are not in force. They are in %s.\n", kept);
    if (result == OK && strstr(text, " pg_hba ") != NULL)
        puts("Among them are access rules. In pg_hba.conf, put them in place of the lines that end with:" CLOSED_NOTE);
    return result;
}

void carry_tell_rest(const struct config *config, bool is_primary, const char *home) {
    const char *path = STR_FORMAT("%s/" SAVED_SETTINGS_FILE, config->postgresql.data_directory);
    const char *kept = STR_FORMAT("%s/" RELEASED_FILE, home);
    char *text = file_read(path), place[CONFIG_SCOPE_SIZE];
    struct saved saved;
    unsigned count = 0;
    saved_parse(&saved, text != NULL ? text : "");
    for (const struct saved_line *line = saved.lines; line < saved.end; line++)
        if (ends(line, is_primary))
            printf("%s%s%s%s", count++ == 0 ? "PostgreSQL has no place for these settings, so they end: " : ", ",
                   saved_is_setting(line) ? "" : "token ", line->name,
                   saved_is_setting(line) ? config_lines_scope(line->scope, place) : "");
    bool is_kept = count > 0 && file_write(kept, 0600, text, NULL) == OK;
    if (count > 0)
        printf(". Their values are in %s.\n", is_kept ? kept : path);
    if (count == 0 || is_kept) /* later backups must not pass it off as the present settings */
        (void)unlink(path);
    saved_free(&saved);
    free(text);
}
