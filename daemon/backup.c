/* The settings file on disk, not the replicated state, decides how PostgreSQL archives: a daemon that has just started
 * does not know the present state yet, and WAL that is given to no archive meanwhile would be missing for ever. */
#include "daemon/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/companion.h"
#include "base/file.h"
#include "base/log.h"
#include "base/panic.h"
#include "base/sparse.h"
#include "model/backup_access.h"
#include "model/backup_options.h"
#include "orchestrator/backup.h"
#include "pgctl/main_conf.h"

#define FIRST_LINE  "# Written by ttorchd for the backups of "
#define OWN_ARCHIVE "# PostgreSQL archives by a command of its own\n"
#define CLEAN_EVERY msec(60000)
#define AGAIN       msec(300000) /* after a backup that failed */

static void settings_path(const struct config *config, char *path) {
    snprintf(path, PATH_MAX, "%s/pgbackrest.conf", config->data_directory);
}

/* NULL if there is no such file, or if `ttorch release` has left it to the operator. */
static char *read_own_settings(const char *path) {
    char *text = file_read(path);
    if (text == NULL || strstr(text, BACKUP_RELEASED_LINE) == NULL)
        return text;
    free(text);
    return NULL;
}

/* ---- how PostgreSQL archives ---- */

/* A value of the user's stays. */
static void add_parameter(struct config_parameters *list, const char *name, const char *value) {
    for (unsigned i = 0; i < list->count; i++)
        if (strcasecmp(list->list[i].name, name) == 0)
            return;
    if (list->count == CONFIG_LIST_MAX || strlen(value) >= sizeof list->list[0].value) {
        log_error("%s = '%s' does not fit among postgresql.parameters: no WAL is archived", name, value);
        return;
    }
    struct config_parameter *parameter = &list->list[list->count++];
    snprintf(parameter->name, sizeof parameter->name, "%s", name);
    snprintf(parameter->value, sizeof parameter->value, "%s", value);
}

/* The user's own command may write to the same repository, so it is replaced too. */
static void archive_nothing(struct config *config) {
    struct config_parameters *lists[] = {&config->postgresql.all, &config->postgresql.primary,
                                         &config->postgresql.standby};
    for (unsigned i = 0; i < sizeof lists / sizeof(struct config_parameters *); i++)
        for (unsigned j = 0; j < lists[i]->count; j++) {
            struct config_parameter *parameter = &lists[i]->list[j];
            if (strcasecmp(parameter->name, "archive_command") == 0)
                snprintf(parameter->value, sizeof parameter->value, ARCHIVE_NOOP);
            if (strcasecmp(parameter->name, "archive_library") == 0)
                parameter->value[0] = '\0';
        }
    add_parameter(&config->postgresql.all, "archive_command", ARCHIVE_NOOP);
}

static void archive_by_pgbackrest(struct config *config, const char *path, const char *stanza) {
    char command[PATH_MAX + 160];
    snprintf(command, sizeof command, "pgbackrest --config=%s --stanza=%s archive-push %%p", path, stanza);
    add_parameter(&config->postgresql.all, "archive_command", command);
    add_parameter(&config->postgresql.all, "archive_timeout", "60");
}

struct config *backup_config(const struct config *config) {
    char path[PATH_MAX], stanza[NAME_MAX_LENGTH + 1];
    struct config *copy = sparse_clone(config, sizeof *config);
    settings_path(config, path);
    char *text = read_own_settings(path);
    if (text != NULL && strstr(text, BACKUP_READ_ONLY_LINE) != NULL) {
        archive_nothing(copy);
    } else if (text != NULL && sscanf(text, FIRST_LINE "%31s", stanza) == 1 && strstr(text, OWN_ARCHIVE) == NULL) {
        archive_by_pgbackrest(copy, path, stanza);
    }
    free(text);
    return copy;
}

/* ---- the settings file ---- */

/* Unless the operator has set that option. */
static void put_default(FILE *out, const char *settings, const char *name, const char *value) {
    if (backup_option(settings, name) == NULL)
        fprintf(out, "%s=%s\n", name, value);
}

/* When half of the free disk is full of WAL that the repository does not take, pgBackRest gives that up: the primary
 * must not stop for it. */
static unsigned long long queue_max_mb(const char *data_directory) {
    struct statvfs disk;
    unsigned long long free_mb =
        statvfs(data_directory, &disk) == 0 ? (unsigned long long)disk.f_bavail * disk.f_frsize >> 20 : 0;
    return free_mb / 2 > 1024 ? free_mb / 2 : 1024;
}

static char *make_text(struct daemon *daemon, const Backup *backup) {
    const struct config *config = daemon->config;
    char settings[sizeof backup->settings.bytes + 1], value[PATH_MAX + 16], *text = NULL;
    size_t length;
    FILE *out = open_memstream(&text, &length);
    require(out != NULL);
    if (daemon->backup.queue_max_mb == 0)
        daemon->backup.queue_max_mb = queue_max_mb(config->postgresql.data_directory);
    backup_settings_text(backup, settings);
    fprintf(out, FIRST_LINE "%s\n%s%s[global]\n", backup->stanza, backup->own_archive ? OWN_ARCHIVE : "",
            backup_is_read_only(backup) ? BACKUP_READ_ONLY_LINE : "");
    struct retention retention = retention_of_backup(backup);
    if (retention.kind == RETENTION_DAYS) { /* otherwise the settings have a count, or nothing expires */
        snprintf(value, sizeof value, "%u", retention.number);
        put_default(out, settings, "repo1-retention-full-type", "time");
        put_default(out, settings, "repo1-retention-full", value);
    }
    put_default(out, settings, "compress-type", "lz4");
    put_default(out, settings, "repo1-bundle", "y"); /* an object store needs long for each small file */
    put_default(out, settings, "start-fast", "y");
    put_default(out, settings, "log-level-file", "off");
    snprintf(value, sizeof value, "%s/pgbackrest", config->data_directory);
    put_default(out, settings, "lock-path", value);
    snprintf(value, sizeof value, "%lluMiB", daemon->backup.queue_max_mb);
    put_default(out, settings, "archive-push-queue-max", value);
    fprintf(out, "%s\n[%s]\npg1-path=%s\npg1-port=%u\npg1-socket-path=%s\npg1-user=%s\n", settings, backup->stanza,
            config->postgresql.data_directory, config->postgresql.port, config->postgresql.socket_directory,
            config->postgresql.superuser);
    fclose(out);
    require(text != NULL);
    return text;
}

static bool take_settings(struct daemon *daemon) {
    const Backup *backup = &daemon->core.history.backup;
    char path[PATH_MAX], aside[PATH_MAX + 16];
    struct error error;
    settings_path(daemon->config, path);
    char *before = read_own_settings(path), *now = backup->settings.size > 0 ? make_text(daemon, backup) : NULL;
    bool changed = (before == NULL) != (now == NULL) || (now != NULL && strcmp(before, now) != 0);
    snprintf(aside, sizeof aside, "%s.released", path);
    if (changed && before == NULL && rename(path, aside) == 0)
        log_info("moved the earlier settings for backups to %s", aside);
    if (changed && now != NULL && file_write(path, 0600, now, &error) != OK)
        log_error("the settings for backups: %s", error.text);
    if (changed && now == NULL && unlink(path) != 0)
        log_error("%s: %s", path, strerror(errno));
    free(before);
    free(now);
    return changed;
}

/* ---- what is due ---- */

static nsec *again_at(struct daemon *daemon, BackupKind kind) {
    return kind == BACKUP_DRILL ? &daemon->backup.drill_again_at : &daemon->backup.again_at;
}

static void on_ended(void *user, const struct child_result *result) {
    struct daemon *daemon = user;
    struct error error;
    if (child_succeeded(result, &error) != OK) {
        log_warning("backup: %s", error.text);
        *again_at(daemon, daemon->backup.kind) = time_now() + AGAIN;
    }
}

static void on_line(void *user, const char *line) {
    (void)user;
    log_info("backup: %s", line);
}

static void start(struct daemon *daemon, BackupKind kind, const char *name) {
    char program[PATH_MAX];
    struct error error;
    const char *const argv[] = {program, "--config", daemon->config->file, "backup", "run", name, NULL};
    const struct child_config child = {.argv = argv, .line = on_line, .ended = on_ended, .user = daemon};
    daemon->backup.kind = kind;
    if (companion_find_ttorch(program, sizeof program, &error) != OK ||
        child_spawn(&daemon->backup.child, daemon->loop, &child, &error) != OK) {
        log_error("backup: %s", error.text);
        *again_at(daemon, kind) = time_now() + AGAIN;
    }
}

/* A restore writes the name of its directory into a file that it has locked until it ends. */
static bool something_is_left(const struct config *config) {
    static const char *const names[] = {"restored", "restore", "drill"};
    bool found = false;
    for (unsigned i = 0; i < sizeof names / sizeof *names && !found; i++) {
        char path[PATH_MAX];
        struct stat info;
        snprintf(path, sizeof path, "%s/%s.lock", config->data_directory, names[i]);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        found = fd >= 0 && fstat(fd, &info) == 0 && info.st_size > 0 && flock(fd, LOCK_EX | LOCK_NB) == 0;
        if (fd >= 0)
            close(fd);
    }
    return found;
}

/* A command that has this member's restored data take its place may still be on its way: it would have been applied
 * before the cluster has worked for that long. */
static bool clean_is_due(struct daemon *daemon) {
    const Topology *topology = &daemon->core.topology;
    bool works = topology->open && !topology->sealed && topology->restoring == 0;
    if (!works || daemon->backup.cleaned_at == 0)
        daemon->backup.cleaned_at = time_now();
    if (time_now() < daemon->backup.cleaned_at + CLEAN_EVERY)
        return false;
    daemon->backup.cleaned_at = time_now();
    return something_is_left(daemon->config);
}

bool backup_tick(struct daemon *daemon) {
    static const char *const names[] = {"full", "incremental", "drill"};
    BackupKind kind;
    uint64_t asked = daemon->core.history.backup.asked;
    if (!daemon->core.synced || daemon->pgctl == NULL || daemon->ending)
        return false;
    bool changed = take_settings(daemon);
    if (changed) /* what runs uses the old repository */
        child_cancel(&daemon->backup.child);
    if (changed || asked != daemon->backup.asked) /* an operator does not wait until it is tried again */
        daemon->backup.again_at = daemon->backup.drill_again_at = 0;
    daemon->backup.asked = asked;
    if (!changed && daemon->backup.child == NULL && backup_is_due(&daemon->core, &kind) &&
        time_now() >= *again_at(daemon, kind))
        start(daemon, kind, names[kind]);
    else if (daemon->backup.child == NULL && clean_is_due(daemon))
        start(daemon, BACKUP_DRILL, "clean");
    return changed;
}

void backup_close(struct daemon *daemon) { child_cancel(&daemon->backup.child); }
