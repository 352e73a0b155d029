/* The settings file on disk, not the replicated state, decides how PostgreSQL archives: a daemon that has just started
 * does not know the present state yet, and WAL that is given to no archive meanwhile would be missing for ever. */
#include "daemon/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/log.h"
#include "base/panic.h"
#include "base/path.h"
#include "base/period.h"
#include "base/proc.h"
#include "base/sparse.h"
#include "base/str.h"
#include "config/marks.h"
#include "daemon/former.h"
#include "daemon/repository_watch.h"
#include "daemon/stored/saved_settings.h"
#include "model/backup_access.h"
#include "model/backup_options.h"
#include "orchestrator/backup.h"
#include "orchestrator/data/archive_queue.h"
#include "orchestrator/data/checksums.h"
#include "worker/worker.h"

#define SETTINGS_FILE   "%s/pgbackrest.conf"
#define OWN_ARCHIVE     "# PostgreSQL archives by a command of its own\n"
#define GAPS_MAX        6 /* each gap in a row doubles the time to the next check, and so to the next backup */
#define CHECK_ALL_EVERY msec(300000)
#define FIRST_CHECK     msec(2000)   /* of an epoch: by then the standbys stream, and can fill a gap */
#define GAP_PATIENCE    msec(10000)  /* for a check that refutes the gap which a promotion has suspected */
#define AGAIN           msec(300000) /* after a backup that failed */

#define ARCHIVE_WAIT "false" /* an archive_command with which PostgreSQL keeps all WAL */

/* Whether PostgreSQL's settings were last made without the settings file, although that exists. */
static bool is_archive_unknown;

/* NULL if there is no such file, or if `ttorch release` has left it to the operator. Also NULL, with
 * `ret_errno` set, if it cannot be read. */
static char *read_own_settings(const char *path, int *ret_errno) {
    char *text = file_read(path);
    int cause = errno;
    *ret_errno = text == NULL && file_exists(path) ? cause : 0;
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
    STR_SET(parameter->name, "%s", name);
    STR_SET(parameter->value, "%s", value);
}

static void drop_users_archive(struct config_parameters *list) {
    unsigned kept = 0;
    for (unsigned i = 0; i < list->count; i++) {
        if (strcasecmp(list->list[i].name, "archive_library") == 0)
            list->list[i].value[0] = '\0';
        if (strcasecmp(list->list[i].name, "archive_command") != 0)
            list->list[kept++] = list->list[i];
    }
    list->count = kept;
}

static void force_parameter(struct config *config, const char *name, const char *value) {
    struct config_parameters *lists[] = {&config->postgresql.all, &config->postgresql.primary,
                                         &config->postgresql.standby};
    for (size_t list = 0; list < sizeof lists / sizeof(void *); list++)
        for (unsigned i = 0; i < lists[list]->count; i++)
            if (strcasecmp(lists[list]->list[i].name, name) == 0)
                STR_SET(lists[list]->list[i].value, "%s", value);
    add_parameter(&config->postgresql.all, name, value);
}

struct config *backup_config(const struct config *config) {
    char stanza[NAME_MAX_LENGTH + 1];
    struct config *copy = sparse_clone(config, sizeof *config);
    int unread;
    auto_free char *text = read_own_settings(STR_FORMAT(SETTINGS_FILE, config->data_directory), &unread);
    is_archive_unknown = unread != 0;
    bool is_independent = mark_is_set(config, MARK_INDEPENDENT);
    bool is_copy = is_independent || mark_is_set(config, MARK_COPY);
    bool is_staging = mark_is_set(config, MARK_STAGING);
    if (is_independent || is_staging) /* subscriptions would take rows from the slots of the original cluster */
        force_parameter(copy, "max_logical_replication_workers", "0");
    if (is_staging) /* pg_cron and other extensions run their jobs in background workers */
        force_parameter(copy, "max_worker_processes", "0");
    bool may_write = text != NULL && !backup_file_is_read_only(text);
    if (is_copy) {
        drop_users_archive(&copy->postgresql.all);
        drop_users_archive(&copy->postgresql.primary);
        drop_users_archive(&copy->postgresql.standby);
    }
    if (may_write && sscanf(text, BACKUP_FIRST_LINE "%31s", stanza) == 1 &&
        (is_copy || strstr(text, OWN_ARCHIVE) == NULL))
        add_parameter(&copy->postgresql.all, "archive_command",
                      STR_FORMAT(ARCHIVE_PUSH, config->data_directory, stanza));
    else if (is_archive_unknown)
        add_parameter(&copy->postgresql.all, "archive_command", ARCHIVE_WAIT);
    else if (is_copy)
        add_parameter(&copy->postgresql.all, "archive_command", ARCHIVE_NOOP);
    return copy;
}

/* ---- the settings file ---- */

/* Unless the operator has set that option. */
static void put_default(FILE *out, const char *settings, const char *name, const char *value) {
    if (backup_option(settings, name) == NULL)
        fprintf(out, "%s=%s\n", name, value);
}

static char *make_text(struct daemon *daemon, const Backup *backup) {
    const struct config *config = daemon->config;
    char settings[sizeof backup->settings.bytes + 1], *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    backup_settings_text(backup, settings);
    fprintf(out, BACKUP_FIRST_LINE "%s\n%s%s[global]\n", backup->stanza, backup->own_archive ? OWN_ARCHIVE : "",
            backup_is_read_only(backup) ? BACKUP_READ_ONLY_LINE : "");
    struct retention retention = retention_of_backup(backup);
    if (retention.kind == RETENTION_DAYS) { /* otherwise the settings have a count, or nothing expires */
        put_default(out, settings, "repo1-retention-full-type", "time");
        put_default(out, settings, "repo1-retention-full", STR_FORMAT("%u", retention.number));
    }
    put_default(out, settings, "compress-type", BACKUP_COMPRESSION);
    put_default(out, settings, "repo1-bundle", "y"); /* an object store needs long for each small file */
    put_default(out, settings, "start-fast", "y");
    put_default(out, settings, "log-level-file", "off");
    put_default(out, settings, "lock-path", STR_FORMAT("%s/pgbackrest", config->data_directory));
    if (backup_option_is(settings, "archive-async", "y"))
        fprintf(out, "spool-path=%s/pgbackrest-spool\n", config->data_directory);
    fprintf(out, "archive-push-queue-max=%" PRIu64 "MiB\n", daemon->backup.queue_max_mb);
    struct backup_sections sections;
    backup_make_sections(settings, &sections);
    fprintf(out, "%s\n[%s]\npg1-path=%s\npg1-port=%u\npg1-socket-path=%s\npg1-user=%s\n%s", sections.global,
            backup->stanza, config->postgresql.data_directory, config->postgresql.port,
            config->postgresql.socket_directory, config->postgresql.superuser, sections.commands);
    /* An asynchronous run checks the limit only at its start, and does not count the files that it has sent ahead. */
    if (daemon->backup.is_queue_full)
        fprintf(out, "[%s:archive-push]\narchive-async=n\n", backup->stanza);
    fclose(out);
    require(text != NULL);
    return text;
}

/* The file may have the only copy of it, and the backups in the repository stay. */
static bool loses_passphrase(const char *before, const char *now) {
    const char *old = before != NULL ? backup_option(before, "repo1-cipher-pass") : NULL;
    const char *kept = now != NULL ? backup_option(now, "repo1-cipher-pass") : NULL;
    return old != NULL && (kept == NULL || strncmp(old, kept, strcspn(old, "\n") + 1) != 0);
}

/* A new limit is no change of the settings, so it cancels no backup. */
static void adjust_queue_limit(struct daemon *daemon, const char *path) {
    const Backup *backup = &daemon->core.history.backup;
    uint64_t former_mb = daemon->backup.queue_max_mb;
    daemon->backup.queue_max_mb = archive_queue_choose_mb(&daemon->core.facts, daemon->core.archived.lsn, former_mb);
    bool was_full = daemon->backup.is_queue_full;
    daemon->backup.is_queue_full = backup_queue_exceeds(&daemon->core, daemon->backup.queue_max_mb << 20);
    if ((daemon->backup.queue_max_mb == former_mb && daemon->backup.is_queue_full == was_full) ||
        backup->settings.size == 0)
        return;
    auto_free char *text = make_text(daemon, backup);
    if (file_write(path, 0600, text, NULL) != OK) { /* the next tick tries again */
        daemon->backup.queue_max_mb = former_mb;
        daemon->backup.is_queue_full = was_full;
    }
}

static bool take_settings(struct daemon *daemon) {
    const Backup *backup = &daemon->core.history.backup;
    const char *path = STR_FORMAT(SETTINGS_FILE, daemon->config->data_directory);
    struct error error;
    int unread;
    auto_free char *before = read_own_settings(path, &unread);
    if (unread == EMFILE || unread == ENFILE || unread == ENOMEM)
        return false; /* the file is not the cause */
    if (unread != 0)
        log_warning("could not read %s: %s", path, strerror(unread));
    if (daemon->backup.queue_max_mb == 0)
        daemon->backup.queue_max_mb = archive_queue_choose_mb(&daemon->core.facts, daemon->core.archived.lsn, 0);
    auto_free char *now = backup->settings.size > 0 ? make_text(daemon, backup) : NULL;
    bool was_copy = mark_is_set(daemon->config, MARK_COPY);
    bool was_staging = mark_is_set(daemon->config, MARK_STAGING);
    if (mark_set(daemon->config, MARK_COPY, backup_is_of_copy(backup), &error) != OK ||
        mark_set(daemon->config, MARK_STAGING, backup_is_staging(backup), &error) != OK)
        log_error("%s", error.text);
    bool changed = unread != 0 || (before == NULL) != (now == NULL) || (now != NULL && strcmp(before, now) != 0);
    if (changed && (before == NULL || loses_passphrase(before, now))) /* `ttorch release` may have left one */
        (void)former_set_aside(path);
    if (changed && now != NULL && file_write(path, 0600, now, &error) != OK)
        log_error("the settings for backups: %s", error.text);
    if (changed && now == NULL && path_remove(path, &error) != OK)
        log_error("%s", error.text);
    adjust_queue_limit(daemon, path);
    return changed || is_archive_unknown || was_copy != mark_is_set(daemon->config, MARK_COPY) ||
           was_staging != mark_is_set(daemon->config, MARK_STAGING);
}

/* ---- what is due ---- */

/* Ends the programs that hang on the repository.
 *
 * pgBackRest gives up WAL at its limit only when a new archive-push begins. With a repository that hangs, as a share
 * whose server is gone, none ever does. So ttorchd kills the one that hangs, before the queue fills the disk. */

#define WORKER_IDLE   msec(1860000)        /* pgBackRest waits 30 min for the first checkpoint of a backup */
#define AWAITED_IDLE  msec(60000)          /* an operator waits for the next run, which resumes this one */
#define BACKLOG_BYTES (UINT64_C(64) << 20) /* an archiver that keeps up is less behind */
#define HANGS_AFTER   msec(5000)           /* with the queue over its limit, so its WAL would be given up in any case */

/* With archive-async, the process that hangs is no child of PostgreSQL. */
static bool is_our_push(pid_t pid, const char *option) {
    return proc_has_word(pid, "cmdline", option) &&
           (proc_has_word(pid, "cmdline", "archive-push") || proc_has_word(pid, "cmdline", "archive-push:async") ||
            proc_has_word(pid, "cmdline", "archive-push:local"));
}

/* Only SIGKILL ends a wait for NFS. PostgreSQL then starts its archiver again. */
static unsigned kill_pushes(const struct config *config) {
    const char *option = STR_FORMAT("--config=%s/pgbackrest.conf", config->data_directory);
    unsigned count = 0;
    DIRECTORY_FOREACH(entry, "/proc") {
        pid_t pid = (pid_t)strtol(entry.name, NULL, 10);
        count += pid > 0 && is_our_push(pid, option) && kill(pid, SIGKILL) == 0;
    }
    return count;
}

/* Call this about once a second. */
static void hung_archiver_look(struct daemon *daemon) {
    struct hung_archiver *hung = &daemon->backup.hung;
    const struct core *core = &daemon->core;
    if (hung->archived_lsn != core->facts.archived.lsn || hung->since == 0)
        *hung = (struct hung_archiver){core->facts.archived.lsn, time_now()};
    if (time_now() < hung->since + HANGS_AFTER || !daemon->backup.is_queue_full)
        return;
    hung->since = time_now();
    if (kill_pushes(daemon->config) == 0)
        return;
    log_warning("killed pgBackRest's archive-push: it hangs, and the waiting WAL would fill the disk");
    if (!repository_watch_is_awaited(daemon))
        repository_watch_try_now(daemon);
}

/* A backup ends only when the archiver has worked off its backlog. */
static bool archiver_catches_up(const struct core *core, struct hung_worker *hung) {
    bool has_advanced = core->archived.lsn > hung->archived_lsn;
    hung->archived_lsn = core->archived.lsn;
    return has_advanced && core->facts.position.lsn > core->archived.lsn + BACKLOG_BYTES;
}

/* Kills a worker that makes no progress, because it would keep all later ones from starting. `child` is NULL if none
 * runs. `is_awaited`: an operator has asked for another run since it began. */
static void hung_worker_look(const struct daemon *daemon, struct hung_worker *hung, struct child *child,
                             bool is_awaited) {
    struct progress_sample sample = {0};
    if (child == NULL || child_pid(child) != hung->pid)
        *hung = (struct hung_worker){.pid = child != NULL ? child_pid(child) : 0, .worked_at = time_now()};
    if (child == NULL)
        return;
    progress_add_process(&sample, hung->pid);
    hung->read_bytes = sample.read_bytes;
    bool works = progress_judge(&hung->progress, &sample, false);
    if (archiver_catches_up(&daemon->core, hung) || works)
        hung->worked_at = time_now();
    if (time_now() < hung->worked_at + (is_awaited ? AWAITED_IDLE : WORKER_IDLE))
        return;
    log_warning("backup: killing a run that has made no progress for %llu s",
                (unsigned long long)(msec_between(hung->worked_at, time_now()) / 1000));
    hung->worked_at = time_now();
    child_kill(child);
}

static nsec *again_at(struct daemon *daemon, BackupKind kind) {
    return kind == BACKUP_DRILL ? &daemon->backup.drill_again_at : &daemon->backup.again_at;
}

/* A worker that is killed, or cannot read the settings, reports nothing. A command would wait for it in vain. */
static void note_unreported(struct daemon *daemon, const struct error *error) {
    BackupRun *run = &daemon->backup.unreported;
    *run = (BackupRun){.kind = daemon->backup.kind,
                       .began_index = daemon->backup.began_index,
                       .began_ms = daemon->core.wall_ms,
                       .ended_ms = daemon->core.wall_ms};
    STR_SET(run->failure, "%s", STR_FORMAT("its process gave no result: %s", error->text));
    text_clean(run->failure);
}

/* An operator has asked for another run of this kind since the last one began. */
static bool is_asked_again(const struct daemon *daemon) {
    const Backup *backup = &daemon->core.history.backup;
    return (daemon->backup.kind == BACKUP_DRILL ? backup->drill_asked : backup->asked) > daemon->backup.began_index;
}

static void on_ended(void *user, const struct child_result *result) {
    struct daemon *daemon = user;
    struct error error;
    if (child_succeeded(result, &error) == OK ||
        backup_was_interrupted(&daemon->core, daemon->backup.kind, daemon->backup.began_index))
        return;
    const Backup *backup = &daemon->core.history.backup;
    if (is_asked_again(daemon)) {
        log_warning("backup: %s; an operator has asked for another one", error.text);
        return;
    }
    if (!daemon->backup.has_reported)
        note_unreported(daemon, &error);
    /* Damaged pages give the same result again, and each try would leave another backup in the repository. A standby
     * needs no such pause: after its failure, the next try is the primary's. */
    nsec interval = (nsec)backup->every_s * NSEC_PER_SEC;
    nsec pause =
        result->exit_status == EXIT_DAMAGED && core_is_primary(&daemon->core) && interval > AGAIN ? interval : AGAIN;
    log_warning("backup: %s; the next try here is in %u min", error.text, (unsigned)(pause / NSEC_PER_SEC / 60));
    *again_at(daemon, daemon->backup.kind) = time_now() + pause;
    daemon->backup.failed_at = daemon->core.archived;
}

static void on_line(not_used void *user, const char *line) { log_info("backup: %s", line); }

static status spawn(struct daemon *daemon, struct child **ret_child, const char *name,
                    void (*ended)(void *user, const struct child_result *result)) {
    struct error error;
    const char *const argv[] = WORKER_ARGV(WORKER_BACKUP, daemon->config->file, name);
    const struct child_config child = {
        .argv = argv, .line = on_line, .ended = ended, .user = daemon, .deadline_ms = NO_DEADLINE_GROWS_WITH_DATA};
    if (child_spawn(ret_child, daemon->loop, &child, &error) == OK)
        return OK;
    log_error("backup: %s", error.text);
    return FAILED;
}

static void start(struct daemon *daemon, BackupKind kind, const char *name) {
    daemon->backup.kind = kind;
    daemon->backup.has_reported = false;
    daemon->backup.began_index = daemon->core.topology.index;
    daemon->backup.checksums = checksums_of_primary(&daemon->core);
    if (spawn(daemon, &daemon->backup.child, name, on_ended) != OK)
        *again_at(daemon, kind) = time_now() + AGAIN;
}

static void on_checked(void *user, const struct child_result *result) {
    struct daemon *daemon = user;
    struct archive_check *check = &daemon->backup.check;
    daemon->backup.checked_epoch = check->epoch;
    if (result->exit_status == 0 || result->exit_status == EXIT_ARCHIVE_MIXED)
        daemon->backup.is_mixed = result->exit_status == EXIT_ARCHIVE_MIXED;
    if (result->exit_status != 0 && result->exit_status != EXIT_ARCHIVE_GAP)
        return; /* it could not look, so the last verdict stands */
    check->has_found_gap = result->exit_status == EXIT_ARCHIVE_GAP;
    if (check->has_found_gap && daemon->backup.gaps < GAPS_MAX)
        daemon->backup.gaps++;
    if (result->exit_status == 0) {
        check->from = check->to;
        daemon->backup.gaps = 0;
        daemon->backup.settled_epoch = check->epoch;
    }
}

/* Looks in the repository for the segments that PostgreSQL has archived since the last check. */
static void check_archive(struct daemon *daemon, bool has_changed) {
    struct archive_check *check = &daemon->backup.check;
    char name[sizeof ARCHIVE_CHECK + 2 * LSN_TEXT_MAX], from[LSN_TEXT_MAX], to[LSN_TEXT_MAX];
    if (daemon->core.history.backup.last.ended_ms == 0) /* the stanza is new, or backups are off */
        daemon->backup.is_mixed = false;
    if (has_changed || check->epoch != daemon->core.topology.epoch || !backup_promises_wal(&daemon->core)) {
        child_cancel(&check->child);
        nsec pause = daemon->backup.checked_epoch != daemon->core.topology.epoch
                         ? FIRST_CHECK
                         : msec(period_ms(PERIOD_ARCHIVE_CHECK)) << daemon->backup.gaps;
        *check = (struct archive_check){.epoch = daemon->core.topology.epoch, .again_at = time_now() + pause};
    }
    if (check->child == NULL && time_now() >= check->anew_at) { /* the repository can lose what it has had */
        check->anew_at = time_now() + CHECK_ALL_EVERY;
        check->from = 0;
    }
    if (backup_is_asked(&daemon->core.history.backup)) /* as after a restore; that backup checks the archive */
        return;
    if (check->child != NULL || time_now() < check->again_at || daemon->core.facts.archived.lsn <= check->from)
        return;
    check->again_at = time_now() + msec(period_ms(PERIOD_ARCHIVE_CHECK));
    check->to = daemon->core.facts.archived.lsn;
    STR_SET(name, ARCHIVE_CHECK "%s %s", lsn_text(check->from, from), lsn_text(check->to, to));
    (void)spawn(daemon, &check->child, name, on_checked);
}

static void on_filled(void *user, const struct child_result *result) {
    struct archive_fill *fill = &((struct daemon *)user)->backup.fill;
    if (result->exit_status == 0)
        fill->done_epoch = fill->epoch;
    else
        fill->again_at = time_now() + msec(period_ms(PERIOD_ARCHIVE_CHECK));
}

/* A standby offers its WAL to the archive once in each epoch, because it may have been away when the primary asked. */
static void fill_archive(struct daemon *daemon, bool has_changed) {
    struct archive_fill *fill = &daemon->backup.fill;
    uint64_t limit = backup_find_fill_limit(&daemon->core);
    char lsn[LSN_TEXT_MAX];
    if (has_changed || limit == 0) {
        child_cancel(&fill->child);
    } else if (fill->child == NULL && fill->done_epoch != daemon->core.topology.epoch && time_now() >= fill->again_at) {
        fill->epoch = daemon->core.topology.epoch;
        if (spawn(daemon, &fill->child, STR_FORMAT(ARCHIVE_FILL "%s", lsn_text(limit, lsn)), on_filled) != OK)
            fill->again_at = time_now() + AGAIN;
    }
}

/* The backup behind a gap does not wait for its next try once the repository takes WAL again. */
static void track_gap(struct daemon *daemon) {
    if (!backup_has_gap(&daemon->core.history.backup)) {
        daemon->backup.has_hurried = false;
        return;
    }
    daemon->backup.settled_epoch = daemon->core.topology.epoch;
    if (!daemon->backup.has_hurried && time_now() < daemon->backup.again_at &&
        position_compare(daemon->core.archived, daemon->backup.failed_at) > 0) {
        daemon->backup.has_hurried = true;
        daemon->backup.again_at = 0;
    }
}

bool backup_has_found_gap(const struct daemon *daemon) {
    const struct suspected_gap *gap = &daemon->core.suspected_gap;
    bool has_later_backup = daemon->core.history.backup.last.began_index > daemon->core.topology.assign_index;
    bool is_unrefuted = !has_later_backup && gap->epoch == daemon->core.topology.epoch &&
                        gap->epoch != daemon->backup.settled_epoch && time_now() >= gap->since + GAP_PATIENCE;
    return backup_loses_wal(&daemon->core, daemon->backup.queue_max_mb << 20) ||
           ((daemon->backup.check.has_found_gap || is_unrefuted) && backup_promises_wal(&daemon->core));
}

/* A restore writes the name of its directory into a file that it has locked until it ends. */
static bool something_is_left(const struct config *config) {
    static const char *const names[] = {"restored", "restore", "drill"};
    bool found = false;
    for (unsigned i = 0; i < sizeof names / sizeof *names && !found; i++) {
        struct stat info;
        auto_close int fd = open(STR_FORMAT("%s/%s.lock", config->data_directory, names[i]), O_RDWR | O_CLOEXEC);
        found = fd >= 0 && fstat(fd, &info) == 0 && info.st_size > 0 && flock(fd, LOCK_EX | LOCK_NB) == 0;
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
    if (time_now() < daemon->backup.cleaned_at + msec(period_ms(PERIOD_RESTORE_CLEANUP)))
        return false;
    daemon->backup.cleaned_at = time_now();
    return something_is_left(daemon->config);
}

bool backup_tick(struct daemon *daemon) {
    static const char *const names[] = {"full", "incremental", "drill"};
    BackupKind kind;
    const Backup *backup = &daemon->core.history.backup;
    uint32_t epoch = daemon->core.topology.epoch;
    /* A removed member stops PostgreSQL. A run that hangs then would block all backups once the member is added again.
     */
    if (daemon->core.removed)
        child_cancel(&daemon->backup.child);
    if (!daemon->core.synced || daemon->pgctl == NULL || daemon->ending || daemon->core.removed)
        return false;
    bool changed = take_settings(daemon);
    /* Cancels a run that uses the old repository, or a primary that is gone and may never answer. A change of the major
     * version also cancels a restore test, because no WAL is archived until the next backup can begin. */
    bool has_new_version =
        daemon->backup.began_index < backup->version_index && backup->version_index <= daemon->core.topology.index;
    if (changed || has_new_version || (epoch != daemon->backup.epoch && daemon->backup.kind != BACKUP_DRILL))
        child_cancel(&daemon->backup.child);
    check_archive(daemon, changed);
    fill_archive(daemon, changed);
    track_gap(daemon);
    hung_archiver_look(daemon);
    hung_worker_look(daemon, &daemon->backup.hung_run, daemon->backup.child, is_asked_again(daemon));
    hung_worker_look(daemon, &daemon->backup.hung_check, daemon->backup.check.child, false);
    hung_worker_look(daemon, &daemon->backup.hung_fill, daemon->backup.fill.child, false);
    repository_watch_tick(daemon, changed);
    /* An operator does not wait until it is tried again. Nor does a backup that the loss of the primary has ended. */
    if (changed || backup->every_s != daemon->backup.every_s ||
        (backup->asked != 0 && backup->asked != daemon->backup.asked) || epoch != daemon->backup.epoch)
        daemon->backup.again_at = daemon->backup.drill_again_at = 0;
    if (backup->drill_asked != 0 && backup->drill_asked != daemon->backup.drill_asked)
        daemon->backup.drill_again_at = 0;
    daemon->backup.every_s = backup->every_s;
    daemon->backup.asked = backup->asked;
    daemon->backup.drill_asked = backup->drill_asked;
    daemon->backup.epoch = daemon->backup.child == NULL ? epoch : daemon->backup.epoch;
    if (!changed && daemon->backup.child == NULL &&
        backup_is_due(&daemon->core, time_now() < daemon->backup.again_at, &kind) &&
        time_now() >= *again_at(daemon, kind))
        start(daemon, kind, names[kind]);
    else if (!changed && daemon->backup.child == NULL && time_now() >= daemon->backup.again_at &&
             backup_is_due_for_settings(&daemon->core, saved_settings_changed_ms(daemon->config)))
        start(daemon, BACKUP_INCREMENTAL, names[BACKUP_INCREMENTAL]);
    else if (daemon->backup.child == NULL && clean_is_due(daemon))
        start(daemon, BACKUP_DRILL, "clean");
    return changed;
}

void backup_close(struct daemon *daemon) {
    child_cancel(&daemon->backup.child);
    child_cancel(&daemon->backup.check.child);
    child_cancel(&daemon->backup.fill.child);
    repository_watch_close(daemon);
}
