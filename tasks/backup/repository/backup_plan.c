#include "tasks/backup/repository/backup_plan.h"

#include <stdlib.h>

#include "base/str.h"
#include "client/text.h"
#include "tasks/backup/repository/repository_url.h"

#define DEFAULT_DAYS 14
#define DAY_S        86400

/* RETENTION_UNSET: backups are not enabled, or ttorchd is too old to say. */
static struct retention retention_of_status(const json_t *backup) {
    const json_t *retention = json_object_get(backup, "retention");
    for (enum retention_kind kind = RETENTION_FOREVER; kind <= RETENTION_FULLS; kind++)
        if (strcmp(text_of(retention, "kind"), retention_kind_name(kind)) == 0)
            return (struct retention){kind, (unsigned)number_of(retention, "number")};
    return (struct retention){RETENTION_UNSET, 0};
}

/* ---- the repository ---- */

/* `pgbackrest info` succeeds, and has the error in its answer. */
static status check_readable(const struct backup_plan *plan, struct error *error) {
    EACH_ROW(repository, json_object_get(plan->info, "repo")) {
        const json_t *found = json_object_get(repository, "status");
        const char *message = text_of(found, "message");
        if (number_of(found, "code") != INFO_HAS_ERROR)
            continue;
        if (strstr(message, "CryptoError") != NULL || strstr(message, "FormatError") != NULL ||
            strstr(message, "ChecksumError") != NULL)
            return error_set_hint(
                error,
                "Give their own repo1-cipher-pass in --settings FILE, if they have one. To change the "
                "encryption, begin anew with another --repository or --stanza.",
                "the backups \"%s\" in this repository %s", plan->stanza,
                backup_is_encrypted(plan->settings.lines) ? "are not encrypted, or have another passphrase"
                                                          : "are encrypted, or damaged");
        return backups_report_unreadable(message, error);
    }
    return OK;
}

static status check_cipher(const struct backup_plan *plan, struct error *error) {
    if (strcmp(text_of(plan->current, "cipher"), BACKUP_CIPHER) != 0 ||
        backup_option(plan->settings.lines, "repo1-cipher-type") != NULL)
        return OK;
    error_set(error, "the cluster's backups are encrypted, but these settings have no passphrase");
    return error_hint(error, "Add --settings FILE, with repo1-cipher-pass=PASSPHRASE in it, or with "
                             "repo1-cipher-type=none to stop encrypting.");
}

bool backup_plan_is_empty(const struct backup_plan *plan) {
    EACH_ROW(archive, json_object_get(plan->info, "archive")) {
        if (json_is_string(json_object_get(archive, "min")))
            return false;
    }
    return plan->info != NULL && json_array_size(json_object_get(plan->info, "backup")) == 0;
}

bool backup_plan_is_same_name(const struct backup_plan *plan) {
    return strcmp(text_of(plan->current, "repository"), plan->settings.place) == 0 &&
           strcmp(text_of(plan->current, "stanza"), plan->stanza) == 0;
}

/* pgBackRest sends WAL to every repository, but a backup to only one. Without backups, that WAL is useless, and never
 * expires. */
static status check_other_repositories(const struct backup_plan *plan, struct error *error) {
    for (const char *at = plan->settings.lines; *at != '\0'; at = str_next_line(at)) {
        unsigned number = 1;
        (void)sscanf(at, "repo%u-", &number);
        bool has_backups = number == 1;
        EACH_ROW(backup, json_object_get(plan->info, "backup")) {
            has_backups = has_backups || number_of(json_object_get(backup, "database"), "repo-key") == number;
        }
        if (!has_backups)
            return error_set_hint(
                error, "Remove its settings, and copy the first repository with your storage's replication.",
                "ttorch makes backups only in repo1, and found none of yours in repo%u, so that would "
                "only fill with WAL",
                number);
    }
    return OK;
}

/* Release 0.3 has recorded the name as it was typed. Another name would make it another repository. */
void backup_plan_keep_name(struct backup_plan *plan) {
    struct repository_url url;
    char name[sizeof plan->settings.place];
    const char *recorded = text_of(plan->current, "repository");
    if (plan->settings.is_taken_over || repository_url_read(recorded, &url, NULL) != OK)
        return;
    repository_url_name(url.fixed, name, sizeof name);
    if (strcmp(name, plan->settings.place) == 0)
        STR_SET(plan->settings.place, "%s", recorded);
}

/* ---- the retention ---- */

static struct retention choose_retention(const struct backup_plan *plan) {
    struct retention written = retention_of_settings(plan->settings.lines),
                     current = retention_of_status(plan->current);
    if (plan->keep_days != 0)
        return (struct retention){RETENTION_DAYS, plan->keep_days};
    if (written.kind != RETENTION_UNSET)
        return written;
    if (current.kind != RETENTION_UNSET && (backup_plan_is_same_name(plan) || backup_plan_is_empty(plan)))
        return current;
    if (backup_plan_is_empty(plan) && !plan->settings.is_taken_over)
        return (struct retention){RETENTION_DAYS, DEFAULT_DAYS};
    return (struct retention){RETENTION_FOREVER, 0};
}

static status check_retention(const char *settings, struct error *error) {
    static const char type[] = "repo1-retention-full-type";
    const char *full = backup_option(settings, "repo1-retention-full");
    if (full != NULL && (full[strspn(full, "0123456789")] != '\n' || full[strspn(full, "0")] == '\n'))
        return error_set(error, "repo1-retention-full: expected a number from 1, without a unit, quotes or a comment");
    if (backup_option(settings, type) != NULL && !backup_option_is(settings, type, "time") &&
        !backup_option_is(settings, type, "count"))
        return error_set(error, "%s: expected time or count, without quotes", type);
    return OK;
}

/* Both lines are recorded, so that members of every release have the same retention. */
status backup_plan_make(struct backup_plan *plan, struct error *error) {
    if (check_retention(plan->settings.lines, error) != OK || check_cipher(plan, error) != OK ||
        check_readable(plan, error) != OK || check_other_repositories(plan, error) != OK)
        return FAILED;
    plan->had_retention = retention_of_settings(plan->settings.lines).kind != RETENTION_UNSET;
    plan->retention = choose_retention(plan);
    unsigned number = plan->retention.kind == RETENTION_FOREVER ? RETENTION_ALL_FULLS : plan->retention.number;
    if (backup_settings_put(&plan->settings, "repo1-retention-full-type",
                            plan->retention.kind == RETENTION_DAYS ? "time" : "count", error) != OK)
        return FAILED;
    return backup_settings_put(&plan->settings, "repo1-retention-full", STR_FORMAT("%u", number), error);
}

/* ---- what expires ---- */

static bool is_in_first_repository(const json_t *backup) {
    return number_of(json_object_get(backup, "database"), "repo-key") <= 1;
}

/* Returns the place of the oldest backup that stays, once `fulls` more full backups are made. A retention in days keeps
 * the newest full backup that is older than that, too. */
static size_t find_first_kept(const struct backup_plan *plan, const json_t *backups, unsigned fulls) {
    size_t first = json_array_size(backups);
    for (size_t i = first; i-- > 0;) {
        const json_t *backup = json_array_get(backups, i);
        uint64_t ended_s = (uint64_t)number_of(json_object_get(backup, "timestamp"), "stop");
        if (strcmp(text_of(backup, "type"), "full") != 0 || !is_in_first_repository(backup))
            continue;
        if (plan->retention.kind == RETENTION_FULLS && fulls++ >= plan->retention.number)
            return first;
        if (plan->retention.kind == RETENTION_DAYS && ended_s + (uint64_t)plan->retention.number * DAY_S < plan->now_s)
            return i;
        first = i;
    }
    return 0;
}

static void print_other_retention(const char *settings, FILE *out) {
    for (const char *at = settings; *at != '\0'; at += strcspn(at, "\n") + 1)
        if (str_starts_with(at, "repo1-retention-") && !str_starts_with(at, "repo1-retention-full"))
            fprintf(out, "pgBackRest also removes what this setting of yours allows: %.*s\n", (int)strcspn(at, "\n"),
                    at);
}

static void print_other_repositories(const char *settings, FILE *out) {
    unsigned number = 1;
    for (const char *at = settings; *at != '\0' && number == 1; at += strcspn(at, "\n") + 1)
        (void)sscanf(at, "repo%u-", &number);
    if (number != 1)
        fprintf(out,
                "ttorch makes and removes backups only in repo1. Schedule those of repo%u, and their expiry, yourself, "
                "with --repo=%u.\n",
                number, number);
}

/* --keep is not rounded, overrides nothing and removes nothing, so the plan has no news about it. */
static bool is_retention_as_typed(const struct backup_plan *plan) {
    return plan->keep_days != 0 && !plan->is_keep_rounded && !plan->had_retention && backup_plan_is_empty(plan) &&
           text_of(plan->current, "repository")[0] == '\0';
}

unsigned backup_plan_print(const struct backup_plan *plan, FILE *out) {
    const json_t *backups = json_object_get(plan->info, "backup");
    char text[RETENTION_TEXT_MAX];
    unsigned count = 0;
    fprintf(out, "Backups are %s",
            backup_is_encrypted(plan->settings.lines) ? "encrypted with " BACKUP_CIPHER : "not encrypted");
    if (is_retention_as_typed(plan))
        fputs(".\n", out);
    else
        fprintf(out, ", and are kept %s.%s\n", retention_text(plan->retention, text),
                plan->retention.kind == RETENTION_FOREVER ? " To remove old ones, run this again with --keep 14d."
                                                          : "");
    const char *passphrase = backup_option(plan->settings.lines, "repo1-cipher-pass");
    if (passphrase != NULL && (*passphrase == '"' || *passphrase == '\''))
        fputs("pgBackRest takes the quotes in repo1-cipher-pass as part of the passphrase: keep them in your copy.\n",
              out);
    print_other_retention(plan->settings.lines, out);
    print_other_repositories(plan->settings.lines, out);
    for (size_t i = 0, kept = find_first_kept(plan, backups, 1); i < kept; i++) {
        if (!is_in_first_repository(json_array_get(backups, i)))
            continue;
        if (count++ == 0)
            fputs("By the next full backup, this removes these backups and their WAL for good:\n", out);
        fprintf(out, "  %s\n", text_of(json_array_get(backups, i), "label"));
    }
    return count;
}

const char *backup_plan_first_kept(const char *settings, const json_t *info, uint64_t now_s) {
    const json_t *backups = json_object_get(info, "backup");
    const struct backup_plan plan = {.retention = retention_of_settings(settings), .now_s = now_s};
    return text_of(json_array_get(backups, find_first_kept(&plan, backups, 0)), "label");
}

/* With the type "diff", pgBackRest takes repo1-retention-diff for a missing repo1-retention-archive. */
unsigned backup_plan_find_oldest(const char *settings, const struct backup_set *sets, unsigned count) {
    bool counts_all = backup_option_is(settings, "repo1-retention-archive-type", "incr");
    bool counts_diff = backup_option_is(settings, "repo1-retention-archive-type", "diff");
    const char *number = backup_option(settings, "repo1-retention-archive");
    if (number == NULL && counts_diff)
        number = backup_option(settings, "repo1-retention-diff");
    unsigned long left = number != NULL ? strtoul(number, NULL, 10) : 0;
    for (unsigned i = count; left > 0 && i-- > 0;)
        if (!sets[i].is_elsewhere &&
            (counts_all || strcmp(sets[i].type, "full") == 0 || (counts_diff && strcmp(sets[i].type, "diff") == 0)) &&
            --left == 0)
            return i;
    return 0;
}
