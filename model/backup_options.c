/* Reads the retention and the cipher from pgBackRest's settings: see model/backup_options.h. */
#include "model/backup_options.h"

#include <stdlib.h>

#include "base/str.h"

#define DEFAULT_KEEP_DAYS 14
#define OWN_SETTINGS      "/etc/pgbackrest" /* Backup.repository begins so if pgBackRest was in use before */

void backup_settings_text(const Backup *backup, char ret_settings[static BACKUP_SETTINGS_MAX + 1]) {
    memcpy(ret_settings, backup->settings.bytes, backup->settings.size);
    ret_settings[backup->settings.size] = '\0';
}

const char *backup_option(const char *settings, const char *name) {
    for (const char *at = settings; *at != '\0'; at = str_next_line(at))
        if (str_starts_with(at, name) && at[strlen(name)] == '=')
            return at + strlen(name) + 1;
    return NULL;
}

void backup_make_sections(const char *settings, struct backup_sections *ret_sections) {
    ret_sections->global[0] = ret_sections->commands[0] = '\0';
    for (const char *at = settings; *at != '\0'; at = str_next_line(at)) {
        int command = (int)strcspn(at, ":=\n"), length = (int)strcspn(at, "\n");
        if (at[command] == ':')
            STR_ADD(ret_sections->commands, "[global:%.*s]\n%.*s\n", command, at, length - command - 1,
                    at + command + 1);
        else
            STR_ADD(ret_sections->global, "%.*s\n", length, at);
    }
}

const char *backup_option_of_section(const char *file_text, const char *command, const char *name) {
    const char *lines = STR_FORMAT("\n[global:%s]\n%s=", command, name), *own = strstr(file_text, lines);
    return own != NULL ? own + strlen(lines) : NULL;
}

const char *backup_option_of_command(const char *file_text, const char *command, const char *name) {
    const char *own = backup_option_of_section(file_text, command, name);
    const char *first = backup_option(file_text, name), *sections = strstr(file_text, "\n[global:");
    if (own != NULL)
        return own;
    return first != NULL && (sections == NULL || first < sections) ? first : NULL;
}

bool backup_option_is(const char *settings, const char *name, const char *value) {
    const char *found = backup_option(settings, name);
    return found != NULL && strcspn(found, " \t\r\n") == strlen(value) && strncmp(found, value, strlen(value)) == 0;
}

/* ---- retention ---- */

struct retention retention_of_settings(const char *settings) {
    const char *full = backup_option(settings, "repo1-retention-full");
    if (full == NULL)
        return (struct retention){RETENTION_UNSET, 0};
    unsigned long number = strtoul(full, NULL, 10);
    if (number >= RETENTION_ALL_FULLS)
        return (struct retention){RETENTION_FOREVER, 0};
    bool is_time = backup_option_is(settings, "repo1-retention-full-type", "time");
    return (struct retention){is_time ? RETENTION_DAYS : RETENTION_FULLS, (unsigned)number};
}

/* Release 0.3 recorded no retention in the settings, and its default where the operator had named none. That default
 * must not remove the backups of a pgBackRest that kept them all. */
struct retention retention_of_backup(const Backup *backup) {
    char settings[BACKUP_SETTINGS_MAX + 1];
    backup_settings_text(backup, settings);
    struct retention retention = retention_of_settings(settings);
    if (retention.kind != RETENTION_UNSET)
        return retention;
    bool was_in_use = str_starts_with(backup->repository, OWN_SETTINGS);
    if ((was_in_use && backup->keep_days == DEFAULT_KEEP_DAYS) ||
        backup_option_is(settings, "repo1-retention-full-type", "count"))
        return (struct retention){RETENTION_FOREVER, 0};
    return (struct retention){RETENTION_DAYS, backup->keep_days};
}

const char *retention_kind_name(enum retention_kind kind) {
    return kind == RETENTION_DAYS ? "days" : kind == RETENTION_FULLS ? "full_backups" : "forever";
}

const char *retention_text(struct retention retention, char ret_text[static RETENTION_TEXT_MAX]) {
    if (retention.kind == RETENTION_DAYS)
        str_print(ret_text, RETENTION_TEXT_MAX, "for %u day%s", retention.number, plural(retention.number));
    else if (retention.kind == RETENTION_FULLS)
        str_print(ret_text, RETENTION_TEXT_MAX, "for %u full backup%s", retention.number, plural(retention.number));
    else
        str_print(ret_text, RETENTION_TEXT_MAX, "forever");
    return ret_text;
}

/* ---- encryption ---- */

bool backup_is_encrypted(const char *settings) {
    return backup_option_is(settings, "repo1-cipher-type", BACKUP_CIPHER);
}

bool backup_misses_encryption(const char *settings) {
    char name[64];
    if (backup_is_encrypted(settings))
        return false;
    if (backup_option_is(settings, "repo1-cipher-type", "none"))
        return backup_option(settings, "repo1-cipher-pass") != NULL;
    for (const char *at = settings; *at != '\0'; at = str_next_line(at)) {
        STR_SET(name, "%.*s", (int)strcspn(at, "=\n"), at);
        if (strstr(name, "iph") != NULL || strstr(name, "yph") != NULL || strstr(name, "crypt") != NULL)
            return true;
    }
    return false;
}
