#include "pgctl/rehearsal/differences.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/controls.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/platform/packages.h"
#include "base/redact.h"
#include "base/str.h"
#include "net/row.h"
#include "pgctl/rehearsal/differences.sql.h"
#include "pgctl/rehearsal/rehearse.h"
#include "pgctl/rehearsal/trial.h"
#include "pgctl/repair/reserve.h"
#include "pgctl/settings/cluster_settings.h"
#include "pgctl/settings/editions.h"
#include "pgctl/settings/hba.h"
#include "pgctl/settings/main_conf.h"
#include "pgctl/settings/password.h"
#include "pgctl/state/services.h"
#include "postgres/files/names.h"

#define EVERY_ROUNDS 5 /* a login over TLS costs more than most other checks */
#define ASK_MS       5000
#define NAMED_MAX    3 /* settings that the problem names */

/* These differ by the role of a server, or by its host. */
static bool may_differ(const struct rehearsal *rehearsal, const char *name) {
    char value[1024];
    if (STR_IS_ONE_OF(name, "cluster_name", "lc_messages", "wal_keep_size", "hot_standby_feedback",
                      "max_standby_streaming_delay", "max_standby_archive_delay", "wal_retrieve_retry_interval",
                      "synchronized_standby_slots", "sync_replication_slots", "ssl_cert_file", "ssl_key_file",
                      "external_pid_file"))
        return true;
    if (strcmp(name, "wal_level") == 0 && rehearsal->editions->major != 0)
        return true; /* the primary keeps that of an upgrade until its next restart */
    return pgconf_is_forced(name) || own_parameter_in(&rehearsal->config->postgresql.primary, name) != NULL ||
           own_parameter_in(&rehearsal->config->postgresql.standby, name) != NULL ||
           (!cluster_settings_are_overridden(rehearsal->config, name) &&
            cluster_settings_value(rehearsal->config, name, true, value, sizeof value)) ||
           strstr(rehearsal->slots->restart_for, name) != NULL; /* that is told already */
}

/* ---- settings ---- */

/* "\nNAME=" in a text that begins with a line end. */
static const char *find_value(const char *text, const char *name) {
    const char *wanted = STR_FORMAT("\n%.70s=", name), *at = strstr(text, wanted);
    return at != NULL ? archiving_skip_guard(at + strlen(wanted)) : NULL;
}

/* ttorchd makes the archive_command of the backups for each host, once that knows of them. */
static bool is_of_backups(const char *value) { return str_starts_with(value, "pgbackrest --config="); }

static void compare_settings(struct rehearsal *rehearsal, char *theirs, const char *ours) {
    char list[160] = "", remedy[160] = "";
    unsigned found = 0;
    for (char *line; (line = strsep(&theirs, "\n")) != NULL;) {
        char *equals = strchr(line, '=');
        if (equals == NULL)
            continue;
        *equals = '\0';
        const char *value = archiving_skip_guard(equals + 1), *here = find_value(ours, line);
        if (here == NULL || may_differ(rehearsal, line) || is_of_backups(value) || is_of_backups(here) ||
            (strncmp(here, value, strlen(value)) == 0 && strchr("\n", here[strlen(value)]) != NULL))
            continue;
        bool is_shown = !setting_can_be_secret(line);
        if (found++ == 0 && is_shown)
            STR_SET(remedy, "ttorch config set %.50s=%.80s", line, SHELL_QUOTE(value));
        else if (found == 1)
            STR_SET(remedy, "ttorch psql -c 'SHOW %.63s'", line);
        if (found <= NAMED_MAX)
            STR_ADD(list, "%s%.40s%s%.20s", found > 1 ? ", " : "", line, is_shown ? " = " : "", is_shown ? value : "");
    }
    if (found == 0)
        return;
    const char *more = found > NAMED_MAX ? STR_FORMAT(" and %u more", found - NAMED_MAX) : "";
    problem_add(&rehearsal->differences, "settings_differ", PROBLEM_WARNING, remedy,
                "the primary has other settings than this host: %s%s", list, more);
}

/* ---- pg_hba.conf and pg_ident.conf ---- */

#define RULE_MAX 1024

/* Without comments, and with one space between words. False: it lets no client in, or only ttorch. */
static bool read_rule(const struct rehearsal *rehearsal, const char *line, char ret_rule[static RULE_MAX]) {
    size_t length = 0;
    for (; *line != '\0' && *line != '\n' && *line != '#' && length + 2 < RULE_MAX; line++) {
        bool is_space = isspace((unsigned char)*line);
        if (!is_space || (length > 0 && ret_rule[length - 1] != ' '))
            ret_rule[length++] = is_space ? ' ' : *line;
    }
    while (length > 0 && ret_rule[length - 1] == ' ')
        length--;
    ret_rule[length] = '\0';
    const char *member = STR_FORMAT(" \"%.70s\" ", rehearsal->config->replication.user);
    bool requires_tls = str_starts_with(ret_rule, "hostnossl ") && strstr(ret_rule, " reject") != NULL;
    return length > 0 && !requires_tls && strstr(ret_rule, member) == NULL && !str_starts_with(ret_rule, "ttorch");
}

static bool has_rule(const struct rehearsal *rehearsal, const char *text, const char *wanted) {
    char rule[RULE_MAX];
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        if (read_rule(rehearsal, at, rule) && strcmp(rule, wanted) == 0)
            return true;
    return false;
}

/* Finds a rule of `text` that `other` lacks. The cluster's lines of `list` for the role of the server that has `text`,
 * and those for one member, are meant to differ. */
static bool find_extra_rule(const struct rehearsal *rehearsal, const char *list, const char *text, bool is_primary,
                            const char *other, char ret_rule[static RULE_MAX]) {
    auto_free char *known = NULL;
    bool is_found = false;
    if (text == NULL || other == NULL)
        return false;
    FILE *out = STR_STREAM_REQUIRED(&known);
    fprintf(out, "%s\n", other);
    cluster_settings_lines(out, rehearsal->config, list, is_primary);
    cluster_settings_rules_of_members(out, rehearsal->config, list);
    fclose(out);
    const char *trial = strstr(text, TRIAL_GUARD);
    for (const char *at = text; !is_found && *at != '\0' && at != trial; at = str_next_line(at))
        is_found = read_rule(rehearsal, at, ret_rule) && !has_rule(rehearsal, known, ret_rule);
    return is_found;
}

/* `ttorch config set hba` puts a rule above those of the file, and lets hostssl require TLS. Access stays as on the
 * primary only if no rule that it passes, for the same kind of connection, has another method. */
static bool can_move_up(const struct rehearsal *rehearsal, const char *hba, const char *rule) {
    char above[RULE_MAX];
    if (!(str_starts_with(rule, "host ") || str_starts_with(rule, "local ")) || strstr(rule, "replication") != NULL ||
        strpbrk(rule, "=@\\") != NULL) /* options can be secret, and files and continued lines are missing here */
        return false;
    for (const char *at = strstr(hba, MANAGED_END); at != NULL && *at != '\0'; at = str_next_line(at))
        if (read_rule(rehearsal, at, above) && above[0] == rule[0] &&
            (strcmp(above, rule) == 0 || !str_ends_with(above, strrchr(rule, ' '))))
            return strcmp(above, rule) == 0;
    return false;
}

/* Only pg_hba.conf can have lines from a host's own settings, so its additional lines are not reported. */
static void compare_rules(struct rehearsal *rehearsal, const char *list, const char *file, const char *theirs) {
    const char *path = STR_FORMAT("%s/%s", rehearsal->config->postgresql.data_directory, file);
    char rule[RULE_MAX], *ours = file_read(path);
    bool lacks = find_extra_rule(rehearsal, list, theirs, true, ours, rule);
    if (lacks || (strcmp(file, PG_IDENT_CONF) == 0 && find_extra_rule(rehearsal, list, ours, false, theirs, rule))) {
        /* A line that only this standby has may be a right that an operator has revoked on the primary. */
        bool fits_command = lacks && (strcmp(file, PG_IDENT_CONF) == 0 || can_move_up(rehearsal, theirs, rule)) &&
                            strchr(rule, '\'') == NULL && strlen(rule) < 120;
        redact_hba_line(rule);
        problem_add(&rehearsal->differences, "settings_differ", PROBLEM_WARNING,
                    fits_command ? STR_FORMAT("ttorch config set %s='%s'", list + strlen("pg_"), rule)
                                 : STR_FORMAT("%s %.150s", packages_name_editor(), path),
                    "%s %s a line that the primary %s, so access differs after a failover: %.90s", file,
                    lacks ? "lacks" : "has", lacks ? "has" : "lacks", rule);
    }
    free(ours);
}

/* The caller frees the text of this bytea column. */
static char *read_bytes(const PGresult *result, const char *column) {
    size_t length;
    char *bytes = (char *)PQunescapeBytea((const unsigned char *)row_text(result, 0, column), &length);
    char *text = bytes != NULL ? strndup(bytes, length) : NULL;
    PQfreemem(bytes);
    return text;
}

static void compare_access(struct rehearsal *rehearsal, const PGresult *result) {
    auto_free char *hba = read_bytes(result, "hba"), *ident = read_bytes(result, "ident");
    if (hba != NULL && !*rehearsal->hidden &&
        !pgconf_hba_text_is_hidden(hba)) /* else a file rejects all for a moment */
        compare_rules(rehearsal, "pg_hba", PG_HBA_CONF, hba);
    compare_rules(rehearsal, "pg_ident", PG_IDENT_CONF, ident);
}

/* ---- asking both ---- */

static void end(struct rehearsal *rehearsal) {
    free(rehearsal->theirs);
    rehearsal->theirs = NULL;
    problems_join(&rehearsal->found, &rehearsal->differences);
    rehearsal->next(rehearsal);
}

static void on_ours(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    (void)error; /* the next time */
    if (result != NULL) {
        auto_free char *ours = memory_format("\n%s\n", row_text(result, 0, ONLY_COLUMN));
        compare_settings(rehearsal, rehearsal->theirs, ours);
    }
    end(rehearsal);
}

static void take_needs(struct rehearsal *rehearsal, const PGresult *result) {
    auto_free char *list = read_bytes(result, "needs");
    struct serving *serving = &rehearsal->serving;
    uint32_t compared = serving->sort_changes;
    rehearsal->lacks_list = list == NULL || pgctl_is_busy(rehearsal->pgctl);
    if (list != NULL && needs_store(rehearsal, list)) {
        serving_expect(rehearsal);
        if (serving->is_awaited && compared < serving->sort_changes) /* it stays barred until it has tried the list */
            serving->sort_changes = compared;
        pgctl_rehearse_soon(rehearsal->pgctl);
    }
}

static void on_theirs(void *user, const PGresult *result, not_used const struct error *error) {
    struct rehearsal *rehearsal = user;
    /* Other checks tell that a voter cannot log in there. An observer has no slots of others, and so lacks them. */
    if (rehearsal->slots->wanted.count == 0 && strcmp(session_refusal(rehearsal->session), "28P01") == 0) {
        memset(&rehearsal->differences, 0, sizeof rehearsal->differences);
        problem_add_at(&rehearsal->differences, "old_password", PROBLEM_CRITICAL, REMEDY_AT_PROBLEM,
                       "put the primary's password into replication.password_file, and reload ttorchd; \"ttorch key "
                       "--password\" prints it on a voter",
                       "the primary rejects its replication password, so it cannot stream after the next interruption");
    }
    if (result != NULL) {
        memset(&rehearsal->differences, 0, sizeof rehearsal->differences);
        compare_access(rehearsal, result);
        take_needs(rehearsal, result);
        rehearsal->theirs = memory_copy_text(row_text(result, 0, "settings"));
    }
    pgctl_end_session(&rehearsal->session);
    if (rehearsal->theirs != NULL && reserve_has(rehearsal->pgctl, RESERVE_SQL))
        reserve_ask(rehearsal->pgctl, RESERVE_SQL, false, DIFFERENCES_HERE_SQL, ASK_MS, on_ours, rehearsal);
    else
        end(rehearsal);
}

static bool ask_primary(struct rehearsal *rehearsal) {
    const struct upstream_address *upstream = &rehearsal->facts->upstream;
    const struct upstream *primary = relayed_primary(rehearsal->pgctl);
    const char *name = primary != NULL ? primary->host : upstream->host;
    const struct named_host *host = hosts_find(&rehearsal->slots->hosts, name);
    const struct session_config login = {.host = host != NULL ? host->addresses[0] : name,
                                         .port = (uint16_t)(primary != NULL ? primary->port : upstream->port),
                                         .options = SESSION_OPTIONS,
                                         .tls = primary != NULL ? primary->tls : upstream->tls};
    rehearsal->session = password_session(rehearsal->loop, rehearsal->config, login);
    if (rehearsal->session == NULL)
        return false;

    session_ask(rehearsal->session,
                DIFFERENCES_THERE_SQL ", pg_read_binary_file('" NEEDS_FILE "', 0, 1000000, true) AS needs", ASK_MS,
                on_theirs, rehearsal);
    return true;
}

void differences_check(struct rehearsal *rehearsal) {
    bool is_standby = rehearsal->facts->server == SERVER_STANDBY && rehearsal->facts->streaming;
    if (!is_standby)
        memset(&rehearsal->differences, 0, sizeof rehearsal->differences);
    bool is_due = rehearsal->differences.count > 0 || rehearsal->lacks_list || rehearsal->rounds % EVERY_ROUNDS == 0;
    rehearsal->lacks_list = is_standby && is_due;
    if (!is_standby || !is_due || !ask_primary(rehearsal))
        end(rehearsal);
}

void differences_cancel(struct rehearsal *rehearsal) {
    free(rehearsal->theirs);
    rehearsal->theirs = NULL;
    memset(&rehearsal->differences, 0, sizeof rehearsal->differences);
}
