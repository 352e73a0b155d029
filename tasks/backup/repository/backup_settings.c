#include "tasks/backup/repository/backup_settings.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/named.h"
#include "base/names.h"
#include "base/str.h"
#include "model/backup_options.h"
#include "tasks/backup/repository/repository_url.h"

#define PLACE_BYTES 120 /* a name is recorded up to this length */

static status add_line(struct backup_settings *settings, const char *line, size_t length, struct error *error) {
    size_t used = strlen(settings->lines), size = sizeof settings->lines;
    if (used + length + 2 > size)
        return error_set(error, "more than %zu bytes of settings for pgBackRest", size - 1);
    str_print(settings->lines + used, size - used, "%.*s\n", (int)length, line);
    return OK;
}

status backup_settings_put(struct backup_settings *settings, const char *name, const char *value, struct error *error) {
    char line[sizeof settings->lines];
    for (const char *old; (old = backup_option(settings->lines, name)) != NULL;) {
        const char *next = old + strcspn(old, "\n") + 1;
        memmove(settings->lines + (old - settings->lines) - strlen(name) - 1, next, strlen(next) + 1);
    }
    STR_SET(line, "%s=%s", name, value);
    return add_line(settings, line, strlen(line), error);
}

/* ---- pgBackRest's files ---- */

/* One line of a file. */
struct entry {
    const char *path;
    unsigned number;
    char section[96];  /* "main:backup" */
    char name[96];     /* "" = the line begins a section */
    const char *value; /* NULL = the line has no "=" */
};

typedef status entry_visit(void *user, const struct entry *entry, struct error *error);

static char *trim(char *text) {
    size_t length = strlen(text);
    while (length > 0 && strchr(" \t", text[length - 1]) != NULL)
        text[--length] = '\0';
    return text + strspn(text, " \t");
}

/* pgBackRest takes blanks around a name, and older names: "repo-path" and "retention-full". */
static void read_option(char *line, struct entry *entry) {
    char *value = line;
    const char *name = trim(strsep(&value, "="));
    bool has_no_number = str_starts_with(name, "repo-");
    bool has_no_prefix = str_starts_with(name, "retention-");
    STR_SET(entry->name, "%s%.80s", has_no_number || has_no_prefix ? "repo1-" : "",
            *name == '\0' ? "=" : name + (has_no_number ? strlen("repo-") : 0));
    entry->value = value != NULL ? trim(value) : NULL;
}

static bool is_of_speed(const char *name) {
    return STR_IS_ONE_OF(name, "process-max", "compress-type", "compress-level");
}

/* A setting for speed in the section of one command holds only there. Returns false if ttorch has no use for it. */
static bool name_command(struct entry *entry) {
    const char *colon = strchr(entry->section, ':');
    if (strcmp(entry->name, "compress") == 0 && entry->value != NULL && strcmp(entry->value, "n") == 0) {
        strcpy(entry->name, "compress-type"); /* the older form */
        entry->value = "none";
    }
    if (colon == NULL || !is_of_speed(entry->name))
        return true;
    const char *name = STR_FORMAT("%s:%s", colon + 1, entry->name);
    STR_SET(entry->name, "%.95s", name);
    return STR_IS_ONE_OF(colon + 1, BACKUP_TUNED_COMMANDS);
}

static const char *skip_command(const char *name) { return strchr(name, ':') != NULL ? strchr(name, ':') + 1 : name; }

static status visit_file(char *(*read)(const char *path, size_t *ret_bytes), const char *path, entry_visit *visit,
                         void *user, struct error *error) {
    struct entry entry = {.path = path, .section = "global"};
    size_t bytes;
    auto_free char *text = read(path, &bytes);
    if (text == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    if (bytes > strlen(text))
        return error_set_hint(error, "Save it as UTF-8.", "%s has zero bytes, as a file in UTF-16 does", path);
    for (char *at = text; (at = strchr(at, '\r')) != NULL; at++)
        *at = at[1] == '\n' ? ' ' : '\n';
    char *rest = (char *)str_skip_mark(text);
    status result = OK;
    for (char *line; result == OK && (line = strsep(&rest, "\n")) != NULL;) {
        line = trim(line);
        entry.number++;
        entry.name[0] = '\0';
        if (*line == '\0' || *line == '#')
            continue;
        if (sscanf(line, "[%95[^]]", entry.section) != 1)
            read_option(line, &entry);
        result = name_command(&entry) ? visit(user, &entry, error) : OK;
    }
    return result;
}

/* The other settings are ttorch's own, or name a path or a program of one host. */
static bool is_accepted(const struct entry *entry) {
    bool has_command = strchr(entry->section, ':') != NULL;
    return str_starts_with(entry->name, "repo") || strcmp(entry->name, "archive-async") == 0 ||
           is_of_speed(has_command ? skip_command(entry->name) : entry->name);
}

/* No message has the value, or a line without a name: either can be a key. */
static status refuse_entry(const struct entry *entry, struct error *error) {
    if (entry->value == NULL)
        return error_set(error, "%s, line %u: expected NAME=VALUE", entry->path, entry->number);
    error_set(error, "%s, line %u: \"%s\" is no setting of the repository", entry->path, entry->number, entry->name);
    return error_hint(error, "The name of such a setting begins with \"repo1-\", as in repo1-cipher-pass=PASSPHRASE. "
                             "You can also set process-max, compress-type, compress-level and archive-async.");
}

static status add_entry(struct backup_settings *settings, const struct entry *entry, struct error *error) {
    char line[sizeof settings->lines];
    if (entry->value == NULL || !is_accepted(entry))
        return refuse_entry(entry, error);
    STR_SET(line, "%s=%s", entry->name, entry->value);
    return add_line(settings, line, strlen(line), error);
}

static bool has_line(const char *lines, const char *name, const char *value, size_t length) {
    const char *found = backup_option(lines, name);
    return found != NULL && strcspn(found, "\n") == length && strncmp(found, value, length) == 0;
}

/* In a file that was written for ttorch, any other setting is a mistake. pgBackRest would take quotes as part of a
 * value. They stay only in a passphrase, with which backups may be encrypted already. */
static status visit_ours(void *user, const struct entry *entry, struct error *error) {
    struct backup_settings *settings = user;
    if (entry->name[0] == '\0')
        return OK;
    if (entry->value == NULL || !is_accepted(entry))
        return refuse_entry(entry, error);
    const char *value = entry->value;
    size_t length = strlen(value);
    bool is_passphrase = strstr(entry->name, "-pass") != NULL;
    bool is_quoted = !is_passphrase && length > 1 && strchr("\"'", *value) != NULL && value[length - 1] == *value;
    if (!is_passphrase && !is_quoted && (strstr(value, " #") != NULL || strstr(value, "\t#") != NULL))
        return error_set_hint(error, "Move the comment to a line of its own.",
                              "%s, line %u: pgBackRest would take the comment as part of the value", entry->path,
                              entry->number);
    struct entry plain = *entry;
    plain.value = STR_FORMAT("%.*s", (int)length - 2 * is_quoted, value + is_quoted);
    return has_line(settings->lines, plain.name, plain.value, strlen(plain.value)) ? OK
                                                                                   : add_entry(settings, &plain, error);
}

/* ---- a repository on the command line ---- */

static status check_directory(const char *path, bool only_reads, struct error *error) {
    struct stat info;
    AS_NAMED(path);
    bool exists = stat(path, &info) == 0 && S_ISDIR(info.st_mode);
    if (only_reads && (!exists || (privilege_has_root() && !privilege_can(privilege_user(), path, R_OK | X_OK))))
        return error_set_hint(error, "Mount the repository on every member. The right to read it is enough.",
                              "user postgres cannot read the directory \"%s\"", path);
    if (!exists) {
        error_set(error, "directory \"%s\" does not exist", path);
        return error_hint(error,
                          "Mount it on every member, so that a backup survives its host; then run: install -d -o "
                          "postgres %s",
                          path);
    }
    if (!only_reads && privilege_has_root() && !privilege_can(privilege_user(), path, W_OK)) {
        error_set(error, "user postgres cannot write to \"%s\"", path);
        return error_hint(error, "Run: chown postgres %s", SHELL_WORD(path));
    }
    return OK;
}

/* Adds those of `lines` that are not set yet. With `must_agree`, another value is an error. */
static status add_missing(struct backup_settings *settings, const char *lines, bool must_agree, struct error *error) {
    for (const char *at = lines; *at != '\0'; at = str_next_line(at)) {
        const char *name = STR_FORMAT("%.*s", (int)strcspn(at, "="), at), *value = at + strlen(name) + 1;
        if (backup_option(settings->lines, name) == NULL && add_line(settings, at, strcspn(at, "\n"), error) != OK)
            return FAILED;
        if (must_agree && !has_line(settings->lines, name, value, strcspn(value, "\n")))
            return error_set_hint(error, "Remove that line from the file, or leave out --repository.",
                                  "--repository means %.*s, but --settings has another value", (int)strcspn(at, "\n"),
                                  at);
    }
    return OK;
}

static status add_repository(struct backup_settings *settings, const char *repository, struct error *error) {
    struct repository_url url;
    if (repository_url_read(repository, &url, error) != OK || add_missing(settings, url.defaults, false, error) != OK)
        return FAILED;
    return add_missing(settings, url.fixed, true, error);
}

/* For a repository that does not come from pgBackRest's own files. */
static status name_repository(struct backup_settings *settings, bool only_reads, struct error *error) {
    char directory[sizeof settings->lines];
    if (backup_option(settings->lines, "repo1-path") == NULL)
        return error_set_hint(error, "Add repo1-path=/PATH to that file, or use --repository.",
                              "--settings does not name the path of the repository");
    repository_url_name(settings->lines, settings->place, PLACE_BYTES + 1);
    return repository_url_directory(settings->lines, directory, sizeof directory)
               ? check_directory(directory, only_reads, error)
               : OK;
}

/* ---- a pgBackRest that is in use ---- */

#define RANKS 6

struct forecast {
    struct backup_settings *settings;
    const char *wanted; /* the stanza; NULL = the only one */
    char stanzas[256];  /* "a, b, " */
    unsigned stanzas_count;
    unsigned rank;                                          /* of the sections that are read now */
    char taken[sizeof((struct backup_settings *)0)->lines]; /* the lines of sections that outrank those */
    bool knows_expiry, expires;                             /* expire-auto */
};

static status visit_stanza(void *user, const struct entry *entry, not_used struct error *error) {
    struct forecast *takeover = user;
    const char *stanza = STR_FORMAT("%.*s", (int)strcspn(entry->section, ":"), entry->section);
    if (strcmp(stanza, "global") == 0)
        return OK;
    if (strstr(STR_FORMAT(", %s", takeover->stanzas), STR_FORMAT(", %s, ", stanza)) == NULL) {
        STR_ADD(takeover->stanzas, "%s, ", stanza);
        takeover->stanzas_count++;
    }
    if (takeover->settings->stanza[0] == '\0' || (takeover->wanted != NULL && strcmp(stanza, takeover->wanted) == 0))
        STR_SET(takeover->settings->stanza, "%.*s", NAME_MAX_LENGTH, stanza);
    return OK;
}

/* The stanza of another database has other settings, and its backups would fall under this cluster's retention. */
static status check_stanza(const struct forecast *takeover, struct error *error) {
    const char *stanza = takeover->settings->stanza;
    int length = (int)strlen(takeover->stanzas) - 2;
    if (takeover->stanzas_count > 1 && (takeover->wanted == NULL || strcmp(stanza, takeover->wanted) != 0))
        return error_set_hint(error, "Add --stanza with the name of this cluster's.",
                              "pgBackRest's settings have several stanzas: %.*s", length, takeover->stanzas);
    if (takeover->wanted == NULL && (!name_is_valid(stanza) || length > NAME_MAX_LENGTH))
        return error_set_hint(error, "Begin new backups beside the old ones with --stanza NAME, of " NAME_WORDS ".",
                              "ttorch cannot use the name of pgBackRest's stanza \"%.*s\"", length, takeover->stanzas);
    return OK;
}

/* The order in which pgBackRest looks for an option of a backup; then the sections of other commands. RANKS: the
 * section is of another stanza. */
static unsigned rank_of(const struct entry *entry, const char *stanza) {
    const char *section = entry->section;
    size_t length = strcspn(section, ":");
    bool is_ours = length == strlen(stanza) && strncmp(section, stanza, length) == 0;
    if (!is_ours && (length != strlen("global") || strncmp(section, "global", length) != 0))
        return RANKS;
    if (section[length] != '\0' && strcmp(section + length, ":backup") != 0 && strchr(entry->name, ':') == NULL)
        return is_ours ? 4 : 5;
    return (is_ours ? 0u : 2u) + (section[length] == '\0');
}

static status visit_theirs(void *user, const struct entry *entry, struct error *error) {
    struct forecast *takeover = user;
    if (entry->name[0] == '\0' || rank_of(entry, takeover->settings->stanza) != takeover->rank)
        return OK;
    if (strcmp(entry->name, "expire-auto") == 0 && entry->value != NULL && !takeover->knows_expiry) {
        takeover->knows_expiry = true;
        takeover->expires = strcmp(entry->value, "y") == 0;
    }
    if (!is_accepted(entry))
        return backup_misses_encryption(STR_FORMAT("%s=", entry->name)) ? refuse_entry(entry, error) : OK;
    bool is_outranked = backup_option(takeover->taken, entry->name) != NULL ||
                        backup_option(takeover->taken, skip_command(entry->name)) != NULL;
    bool is_repeated =
        entry->value != NULL && has_line(takeover->settings->lines, entry->name, entry->value, strlen(entry->value));
    return is_outranked || is_repeated ? OK : add_entry(takeover->settings, entry, error);
}

/* With expire-auto=n, pgBackRest removes nothing by itself, whatever the retention. */
static void remove_retention(char *lines) {
    for (char *at = lines; *at != '\0';) {
        char *next = at + strcspn(at, "\n") + 1;
        if (str_starts_with(at, "repo1-retention-"))
            memmove(at, next, strlen(next) + 1);
        else
            at = next;
    }
}

/* Looks where pgBackRest looks. It reads conf.d in addition to the main file, whichever of the two that is. */
static void find_files(glob_t *ret_found) {
    const char *named = getenv("PGBACKREST_CONFIG");
    if (named != NULL) {
        (void)!glob(named, GLOB_NOCHECK, NULL, ret_found);
        return;
    }
    if (glob("/etc/pgbackrest/pgbackrest.conf", 0, NULL, ret_found) != 0)
        (void)!glob("/etc/pgbackrest.conf", GLOB_APPEND, NULL, ret_found);
    (void)!glob("/etc/pgbackrest/conf.d/*.conf", GLOB_APPEND, NULL, ret_found);
}

/* The file that comes with Debian's package has no stanza: nobody has set anything there. The lines that
 * `settings` already has outrank those of the files. */
static status add_existing(struct backup_settings *settings, const char *stanza, struct error *error) {
    struct forecast takeover = {.settings = settings, .wanted = stanza, .expires = true};
    size_t given = strlen(settings->lines);
    auto_glob glob_t found = {0};
    find_files(&found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (visit_file(named_read, found.gl_pathv[i], visit_stanza, &takeover, error) != OK)
            return FAILED;
    if (takeover.stanzas_count == 0 &&
        (backup_option(settings->lines, "repo1-type") != NULL || backup_option(settings->lines, "repo1-path") != NULL))
        return OK; /* the file of --settings describes the repository */
    if (takeover.stanzas_count > 0 && check_stanza(&takeover, error) != OK)
        return FAILED;
    for (; takeover.rank < RANKS; takeover.rank++) {
        memcpy(takeover.taken, settings->lines, sizeof takeover.taken);
        for (size_t i = 0; i < found.gl_pathc; i++)
            if (visit_file(named_read, found.gl_pathv[i], visit_theirs, &takeover, error) != OK)
                return FAILED;
    }
    if (!takeover.expires)
        remove_retention(settings->lines + given);
    if (found.gl_pathc > 0)
        STR_SET(settings->place, "%.120s", found.gl_pathv[0]);
    settings->is_taken_over = true;
    if (settings->stanza[0] == '\0')
        return error_set_hint(error, "Run: ttorch backup enable --repository /srv/backup",
                              "no repository was given, and pgBackRest has no stanza in /etc/pgbackrest");
    if (strstr(settings->lines, "repo1-path=") != NULL)
        return OK;
    return add_line(settings, "repo1-path=/var/lib/pgbackrest", 30, error); /* its default */
}

/* ---- all together ---- */

static status visit_present(void *user, const struct entry *entry, struct error *error) {
    struct backup_settings *settings = user;
    bool is_default = strcmp(entry->name, "compress-type") == 0 && entry->value != NULL &&
                      strcmp(entry->value, BACKUP_COMPRESSION) == 0;
    bool is_kept = entry->name[0] != '\0' && is_accepted(entry) && !str_starts_with(entry->name, "repo") && !is_default;
    return is_kept ? add_entry(settings, entry, error) : OK;
}

status backup_settings_keep_speed(struct backup_settings *settings, const char *present_file, struct error *error) {
    return access(present_file, R_OK) == 0 ? visit_file(file_read_counted, present_file, visit_present, settings, error)
                                           : OK;
}

/* pgBackRest ignores a passphrase without the type of the cipher. */
static status add_ciphers(struct backup_settings *settings, struct error *error) {
    char given[sizeof settings->lines];
    memcpy(given, settings->lines, sizeof given);
    for (const char *at = given; *at != '\0'; at += strcspn(at, "\n") + 1) {
        char number[4], equals;
        if (sscanf(at, "repo%3[0-9]-cipher-pass%c", number, &equals) != 2 || equals != '=')
            continue;
        const char *name = STR_FORMAT("repo%s-cipher-type", number);
        if (backup_option(settings->lines, name) == NULL &&
            backup_settings_put(settings, name, BACKUP_CIPHER, error) != OK)
            return FAILED;
    }
    if (!backup_misses_encryption(settings->lines))
        return OK;
    error_set(error, "the settings mention a cipher, but pgBackRest would not encrypt the backups");
    return error_hint(error,
                      "Check the spelling: repo1-cipher-type=" BACKUP_CIPHER " and repo1-cipher-pass=PASSPHRASE.");
}

status backup_settings_make(struct backup_settings *ret_settings, const char *repository, const char *stanza,
                            const char *file, bool only_reads, struct error *error) {
    *ret_settings = (struct backup_settings){.lines = ""};
    if (file != NULL && visit_file(named_read, file, visit_ours, ret_settings, error) != OK)
        return FAILED;
    if ((repository != NULL ? add_repository(ret_settings, repository, error)
                            : add_existing(ret_settings, stanza, error)) != OK)
        return FAILED;
    if (strstr(ret_settings->lines, "repo1-host=") == NULL)
        return ret_settings->is_taken_over || name_repository(ret_settings, only_reads, error) == OK
                   ? add_ciphers(ret_settings, error)
                   : FAILED;
    error_set(error, "pgBackRest makes the backups on a host of its own (repo1-host), where ttorch does not run");
    return error_hint(error, "Leave them there, and set archive_command: see \"Your own archive\" in BACKUP.md.");
}
