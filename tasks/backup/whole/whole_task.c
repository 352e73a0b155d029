#include "tasks/backup/whole/whole_task.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/platform/layout.h"
#include "base/time.h"
#include "client/cluster_status.h"
#include "client/waiter.h"
#include "config/hba_removed.h"
#include "config/marks.h"
#include "model/backup_access.h"
#include "model/backup_options.h"
#include "model/restore.h"
#include "model/saved_settings.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"
#include "tasks/backup/repository/backup_primary.h"
#include "tasks/backup/restore/disks.h"
#include "tasks/backup/restore/place.h"
#include "tasks/backup/restore/restore_order.h"
#include "tasks/backup/restore/restore_rules.h"
#include "tasks/backup/restore/watcher.h"
#include "tasks/backup/whole/restore_job.h"
#include "tasks/backup/whole/restore_settings.h"
#include "tasks/backup/whole/whole_plan.h"
#include "tasks/backup/whole/whole_task.sql.h"
#include "worker/worker.h"

/* Asks the cluster to replace its data with the restored copy, if the confirmed plan still holds. */

#define PREPARE_TRIES   3 /* after a failover, the new primary has to archive its WAL, too */
#define SETTINGS_WITHIN (10 * NSEC_PER_SEC)

/* Restores a backup beside the live data directory, and prepares that copy to become the cluster's. */

/* The commands that the other cluster has set with ALTER SYSTEM would write into its archive. Its workers would run
 * their jobs on a staging copy. */
static status write_auto_conf(const char *from, const char *to, bool is_foreign, bool is_staging, struct error *error) {
    auto_free char *text = file_read(from);
    if (text == NULL)
        return error_set(error, "%s: %s", from, strerror(errno));
    for (char *line = text; is_foreign && *line != '\0'; line += strcspn(line, "\n")) {
        line += strspn(line, " \t\n");
        if (strncasecmp(line, "archive_command", 15) == 0 || strncasecmp(line, "archive_library", 15) == 0 ||
            (is_staging && strncasecmp(line, "max_worker_processes", 20) == 0))
            *line = '#';
    }
    const struct file_options options = file_options_of(from);
    return file_replace(to, &options, text, error);
}

/* A command in the other cluster's own files would apply again when ttorch no longer overrides it: after
 * `ttorch backup disable` or `ttorch release`. PostgreSQL 14 rejects a file that names archive_library. */
static status end_archiving(const struct restored *restored, struct error *error) {
    const char *path = RESTORED_PATH(restored, PG_CONF);
    auto_free char *text = file_read(path), *changed = NULL;
    if (text == NULL)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    const struct file_options options = file_options_of(path);
    bool has_library = pg_has(layout_read_major(restored->directory), PG_ARCHIVE_LIBRARY);
    require(asprintf(&changed,
                     "%s\n# ttorch restored this data from another cluster, whose archive it must not use.\n"
                     "archive_command = '" ARCHIVE_NOOP "'\n%s",
                     text, has_library ? "archive_library = ''\n" : "") >= 0);
    return file_replace(path, &options, changed, error);
}

/* The settings that belong to ttorch are written anew at the start. The server ran without fsync. */
static status make_ours(const struct restored *restored, bool is_foreign, struct error *error) {
    static const char *const own_files[] = {"ttorch.auto.conf", "ttorch.restored.conf", "ttorch.hba", "ttorch.log",
                                            PG_RECOVERY_SIGNAL};
    const char *aside = RESTORED_PATH(restored, "ttorch.auto.conf"), *path = KEPT_DIRECTORY(restored->backups);
    if (write_auto_conf(aside, RESTORED_PATH(restored, PG_AUTO_CONF), is_foreign, staging_has_made(restored->directory),
                        error) != OK ||
        (is_foreign && (hba_keep_removed(restored->directory, error) != OK || end_archiving(restored, error) != OK)))
        return FAILED;
    if (file_touch(RESTORED_PATH(restored, PG_STANDBY_SIGNAL), error) != OK ||
        file_touch(RESTORED_PATH(restored, RESTORE_UNREQUESTED), error) != OK)
        return FAILED;
    for (unsigned i = 0; i < sizeof own_files / sizeof *own_files; i++)
        unlink(RESTORED_PATH(restored, own_files[i]));
    auto_close int fd = open(restored->directory, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && syncfs(fd) == 0 && rename(restored->directory, path) == 0 && syncfs(fd) == 0
               ? OK
               : error_set(error, "could not rename %s to %s: %s", restored->directory, path, strerror(errno));
}

/* They would take the rows that the publishers keep for the other cluster. ALTER SUBSCRIPTION would run the users'
 * event triggers, which can fail in ttorch's sessions. */
static status disable_subscriptions(const struct restored *restored, struct error *error) {
    auto_clear PGresult *found = restored_ask(restored, "postgres", WHOLE_TASK_DISABLE_SUBSCRIPTIONS_SQL, error);
    if (found == NULL)
        return FAILED;
    for (int i = 0; i < PQntuples(found); i++)
        printf("Disabled a subscription in database %s. To start it: ALTER SUBSCRIPTION %s ENABLE\n",
               row_text(found, i, "datname"), row_text(found, i, "name"));
    return OK;
}

/* Names what the operator has to finish in the restored cluster. */
static status print_open_work(const struct restored *restored, struct error *error) {
    auto_clear PGresult *found = restored_ask(restored, "postgres", WHOLE_TASK_OPEN_WORK_SQL, error);
    if (found == NULL)
        return FAILED;
    for (int i = 0; i < PQntuples(found); i++)
        puts(row_text(found, i, ONLY_COLUMN));
    return OK;
}

static status ask_identity(const struct restored *restored, uint32_t *ret_timeline, int64_t *ret_system_identifier,
                           struct error *error) {
    auto_finish PGconn *connection = restored_connect(restored, "postgres", error);
    if (connection == NULL)
        return FAILED;
    auto_clear PGresult *result =
        db_try(connection, "SELECT timeline_id, system_identifier FROM pg_control_checkpoint(), "
                           "pg_control_system()");
    *ret_timeline = PQntuples(result) == 1 ? (uint32_t)row_number(result, 0, "timeline_id") : 0;
    *ret_system_identifier = PQntuples(result) == 1 ? strtoll(row_text(result, 0, "system_identifier"), NULL, 10) : 0;
    return *ret_timeline != 0 ? OK : error_set(error, "could not read the timeline of the restored PostgreSQL");
}

/* Leaves the data as `<data directory>.next`, and completes `kept`. Data that ends at a gap in the archive, or has a
 * database that cannot be used, is kept too, but it is not what the plan has promised. */
static status whole_copy_make(const struct backups *backups, const struct restore_plan *plan,
                              const struct staging *staging, struct kept *kept, struct error *error) {
    struct restored restored;
    char gap[LSN_TEXT_MAX];
    /* A name of its own: the cluster's tablespaces stay beside it. */
    const char *name = STR_FORMAT("restored-%llu", (unsigned long long)(time_wall_ms() / 1000));
    if (restored_make(&restored, backups, name, plan, error) != OK)
        return FAILED;
    unlink(RESTORED_PATH(&restored, MARK_STAGING)); /* the backup can be of a former staging copy */
    status result = kept->is_foreign && !staging->is_wanted ? disable_subscriptions(&restored, error) : OK;
    struct error dropped;
    bool is_usable = restored_check_databases(&restored, NULL, &dropped) == OK;
    if (result == OK)
        result = staging->is_wanted ? staging_prepare(&restored, staging, error) : print_open_work(&restored, error);
    bool is_stopped = result == OK && restore_needs_ask(&restored, kept, error) == OK &&
                      ask_identity(&restored, &kept->timeline, &kept->system_identifier, error) == OK &&
                      (staging->is_wanted ? staging_stop : restored_stop)(&restored, error) == OK &&
                      disks_move_wal(backups, restored.directory, restored.tablespaces, error) == OK &&
                      disks_sync(restored.tablespaces, error) == OK;
    watcher_stop(); /* the copy is complete, and must stay */
    if (watcher_check(error) != OK || !is_stopped || make_ours(&restored, kept->is_foreign, error) != OK) {
        restored_remove(&restored);
        return FAILED;
    }
    STR_SET(kept->tablespaces, "%s", restored.tablespaces);
    disks_keep(kept->tablespaces);
    if (rmdir(kept->tablespaces) != 0)
        printf("Restored tablespaces are in %s, not in their former locations.\n", kept->tablespaces);
    if (restored.gap_lsn != 0)
        STR_SET(kept->target, "the gap in its archive at %s", lsn_text(restored.gap_lsn, gap));
    if (kept_write(backups, kept, error) != OK)
        return FAILED;
    place_leave();
    if (restored_check_complete(&restored, error) == OK) {
        if (is_usable) {
            disks_print(KEPT_DIRECTORY(backups));
            return OK;
        }
        *error = dropped;
    }
    error_prefix(error, "the restore has stopped, and has replaced nothing");
    return kept_hint(backups, kept, error);
}

/* The daemon does not answer while it begins anew. */
static status go_on_alone(const struct client *client, const struct cluster_status *own, struct error *error) {
    if (whole_post(client, "/v1/recover", json_object(), error) != OK)
        return FAILED;
    const struct waiter waiter = waiter_begin(client, WAITER_FOREVER);
    while (!restored_is_interrupted() && waiter_again(&waiter)) {
        auto_status *now = NULL;
        if (status_get(client, &now, NULL) == OK && now->fresh && strcmp(now->cluster_id, own->cluster_id) != 0)
            return OK;
    }
    return error_set(error, "interrupted: %s continues alone, with its old data", own->self);
}

/* `planned` is the status from which the confirmed plan was printed. */
static status check_unchanged(const struct cluster_status *planned, const struct cluster_status *now,
                              struct error *error) {
    if (strcmp(planned->cluster_id, now->cluster_id) != 0 || now->epoch >= planned->epoch + RECOVER_JUMP)
        return error_set(error, "the cluster was recovered or restored since you confirmed the plan");
    if (planned->staging != NULL && now->staging == NULL)
        return error_set(error, "the cluster has ceased to be a staging copy since you confirmed the plan");
    if (now->stranded && !planned->stranded)
        return error_set(error, "%s has lost contact with the majority since you confirmed the plan", now->self);
    if (!now->stranded && planned->stranded)
        return error_set(error, "the plan took the other members for lost, but a majority answers again");
    if (!now->stranded && job_check_not_paused(now, error) != OK)
        return FAILED;
    for (const struct member_status *member = now->members; member < now->members_end; member++) {
        if (holds_data(member) && !holds_data(status_member(planned, member->name)))
            return error_set(error, "%s has joined since you confirmed the plan", member->name);
    }
    return OK;
}

/* A `recover` must not run for a restore that the cluster would refuse afterwards. */
static status check_timeline(const struct backups *backups, const struct cluster_status *now, const struct kept *kept,
                             struct error *error) {
    auto_index struct archive_index index = {0};
    if (archive_index_read(&index, backups, error) != OK)
        return FAILED;
    int64_t newest = now->newest_timeline + (now->stranded ? RECOVER_JUMP : 0);
    bool is_free = kept->timeline > archive_index_newest(&index) && kept->timeline > newest;
    return is_free
               ? OK
               : error_set(error, "timeline %u of the restored data is no longer free: remove it, and restore again",
                           kept->timeline);
}

/* A later restore to a time before this moment needs the timeline that is given up now. */
static status note_restore(const struct backups *backups, const struct cluster_status *now, const struct kept *kept,
                           struct error *error) {
    uint32_t replaced = kept->is_foreign ? 0 : lineage_last_timeline(now);
    return lineage_note_restore(KEPT_DIRECTORY(backups), kept->timeline, replaced != 0 ? replaced : kept->followed,
                                !kept->is_foreign, error);
}

/* PostgreSQL must have lost its archive_command before it has the other cluster's data, and so could use it. */
static status stop_writing(const struct client *client, const struct backups *backups, struct error *error) {
    if (whole_post(client, "/v1/backup", json_pack("{s:b}", "read_only", true), error) != OK)
        return FAILED;
    for (struct waiter waiter = waiter_within(SETTINGS_WITHIN); waiter_next(&waiter);) {
        auto_free char *text = file_read(backups->settings);
        if (text != NULL && backup_file_is_read_only(text))
            return OK;
    }
    return error_set(error, "ttorchd has not stopped archiving into the other cluster's repository");
}

static status keep_rules(const struct client *client, const struct backups *backups, struct error *error) {
    auto_status *now = NULL;
    if (status_get(client, &now, error) != OK)
        return FAILED;
    return restore_rules_keep(backups, whole_answering_primary(now), KEPT_DIRECTORY(backups), error);
}

/* Whatever can wait for the network or the repository comes before the last look at the cluster. `ret_is_current`: the
 * epoch whose WAL was archived is still the cluster's. */
static status prepare_once(const struct client *client, const struct backups *backups,
                           const struct cluster_status *planned, const struct kept *kept, bool *ret_is_current,
                           struct error *error) {
    auto_status *now = NULL;
    auto_status *last = NULL;
    if ((!kept->is_foreign && keep_rules(client, backups, error) != OK) || status_get(client, &now, error) != OK)
        return FAILED;
    if (!kept->is_foreign && !now->stranded) /* a later restore may be to a time just before this moment */
        backup_archive_now(backups, whole_answering_primary(now));
    if (check_unchanged(planned, now, error) != OK || check_timeline(backups, now, kept, error) != OK ||
        status_get(client, &last, error) != OK || check_unchanged(planned, last, error) != OK)
        return FAILED;
    *ret_is_current = last->epoch == now->epoch && (now->open || !last->open);
    return *ret_is_current ? note_restore(backups, last, kept, error) : OK;
}

static status prepare_replacing(const struct client *client, const struct backups *backups,
                                const struct cluster_status *planned, const struct kept *kept, struct error *error) {
    bool is_current = false;
    for (unsigned i = 0; i < PREPARE_TRIES && !is_current; i++)
        if (prepare_once(client, backups, planned, kept, &is_current, error) != OK)
            return FAILED;
    return is_current ? OK : error_set(error, "the primary keeps changing, so its latest WAL is not archived");
}

static void warn_without_settings(const struct backups *backups) {
    if (file_exists(STR_FORMAT("%s/" SAVED_SETTINGS_FILE, KEPT_DIRECTORY(backups))))
        return;
    fputs("ttorch: warning: the backup has no settings of the cluster, because ttorch 0.3 or another program has made "
          "it. Access rules, also those that reject, parameters, tokens and alerts are not restored\n"
          "hint: Set them with \"ttorch config apply\" and \"ttorch token add\" before clients connect.\n",
          stderr);
}

/* The caller frees `ret_saved`, also after a failure. The requests are sent with the operator's own rights, so that the
 * history has that name. Nothing is printed between the last check and the request, because a terminal can block. */
static status whole_replace(const struct client *client, const struct backups *backups,
                            const struct cluster_status *planned, const struct kept *kept, struct saved *ret_saved,
                            struct error *error) {
    bool has_settings = whole_takes_settings(backups, kept);
    bool is_staging = staging_has_made(KEPT_DIRECTORY(backups));
    if (planned->staging != NULL && kept->is_foreign && !is_staging)
        return error_set(error,
                         "this cluster is a staging copy, and \"ttorch backup stage\" has not prepared that data");
    if (has_settings)
        warn_without_settings(backups);
    status result = restored_is_interrupted() ? OK : prepare_replacing(client, backups, planned, kept, error);
    if (restored_is_interrupted())
        return error_set(error, "interrupted");
    if (result != OK)
        return error_prefix(error, "the restore has stopped, and has replaced nothing");
    if ((planned->stranded && go_on_alone(client, planned, error) != OK) ||
        (kept->is_foreign && !is_staging && stop_writing(client, backups, error) != OK) ||
        (has_settings && restore_settings_begin(ret_saved, client, backups, KEPT_DIRECTORY(backups), error) != OK) ||
        (is_staging && staging_record(client, backups, kept->repository, error) != OK))
        return FAILED;
    bool was_requested = kept_is_requested(backups);
    /* The restore that this one replaces must not find this data. */
    if (!planned->restoring && kept_set_requested(backups, true, error) != OK)
        return FAILED;
    if (restored_is_interrupted()) {
        (void)!kept_set_requested(backups, was_requested, error);
        return planned->stranded ? error_set(error, "interrupted: %s continues alone, with its old data", planned->self)
                                 : error_set(error, "interrupted");
    }
    json_int_t identifier = kept->is_foreign ? kept->system_identifier : 0; /* a former version has another one, too */
    result = whole_post(client, "/v1/backup/restore",
                        json_pack("{s:I, s:I, s:I}", "timeline", (json_int_t)kept->timeline, "system_identifier",
                                  identifier, "job", (json_int_t)restore_job_number()),
                        error);
    return result == OK && planned->restoring ? kept_set_requested(backups, true, error) : result;
}

static int finish(const struct client *client, const struct backups *backups, const struct cluster_status *planned,
                  const struct kept *kept) {
    struct error error, unused;
    auto_saved struct saved saved = {0};
    bool is_staging = staging_has_made(KEPT_DIRECTORY(backups));
    if (whole_replace(client, backups, planned, kept, &saved, &error) != OK) {
        bool has_ended = restore_job_end(client, &error);
        if (has_ended && is_staging && !planned->unclaimed)
            (void)!staging_end(client, &unused);
        if (has_ended && kept_is_requested(backups))
            (void)!kept_set_requested(backups, false, &unused);
        (void)kept_hint(backups, kept, &error);
        return worker_failed(&error);
    }
    puts("The backup is restored. It now replaces the data.");
    int code = whole_watch(client, kept->timeline, planned->restoring);
    if (kept->is_foreign && code == EXIT_SUCCESS)
        code = restore_settings_finish(&saved, client, backups);
    else if (saved.lines != NULL)
        puts("Some settings of the backup may still wait. When there is a primary, run: ttorch backup settings");
    if (is_staging && code == EXIT_SUCCESS)
        staging_remove_earlier(backups);
    if (kept->is_foreign && !is_staging)
        puts("This cluster makes no backups and archives no WAL. If the other cluster is gone for good, run: ttorch "
             "backup claim");
    return code;
}

/* The archive keeps growing, so the plan of a later --continue must name the moment. */
static void date_target(struct kept *kept) {
    time_t now = (time_t)(time_wall_ms() / 1000);
    struct tm local;
    strftime(kept->target, sizeof kept->target, "where its archive ended during the restore of %Y-%m-%d %H:%M:%S%z",
             localtime_r(&now, &local));
}

static status make_copy(struct whole_task *task, struct error *error) {
    const struct restore_target *target = &task->plan.target;
    if (!task->planned->stranded && !task->kept.is_foreign)
        backup_archive_now(&task->backups, task->planned->primary);
    if (target->value == NULL)
        date_target(&task->kept);
    if (target->value == NULL && target->follow == 0 && !task->plan.lineage->is_former &&
        whole_check_still_latest(&task->client, &task->backups, &task->plan, error) != OK)
        return FAILED;
    if (whole_copy_make(&task->backups, &task->plan, &task->staging, &task->kept, error) != OK)
        return FAILED;
    return restore_needs_check(&task->backups, &task->kept, task->accepts_problems, error);
}

static void pass_status(struct worker_order *order, const struct cluster_status **cluster) {
    const char *text = order->is_worker ? NULL : json_dumps((*cluster)->json, JSON_COMPACT);
    order_text(order, &text);
    if (order->is_worker && order->failure == 0)
        *cluster = status_decode(memory_require(json_loads(text, JSON_ALLOW_NUL, NULL)));
    free((char *)text);
}

static void pass_order(struct worker_order *order, struct whole_task *task) {
    restore_order_host(order, &task->backups);
    restore_order_client(order, &task->client);
    restore_job_pass(order);
    pass_status(order, &task->planned);
    ORDER_VALUE(order, task->kept);
    ORDER_VALUE(order, task->has_copy);
    ORDER_VALUE(order, task->accepts_problems);
    ORDER_VALUE(order, task->staging.is_wanted);
    order_text(order, &task->staging.sql);
    order_text(order, &task->staging.database);
    order_text(order, &task->staging.directory);
    if (!task->has_copy)
        restore_order_plan(order, &task->plan, &task->backups);
}

static int fail(const struct whole_task *task, const struct error *error) {
    (void)restore_job_end(&task->client, error);
    return worker_failed(error);
}

int whole_task_start(struct whole_task *task) {
    struct error error;
    if (restore_job_begin(&task->client, &task->backups, task->planned, &error) == OK) {
        struct worker_order order = order_begin();
        pass_order(&order, task);
        (void)!restore_order_start(&order, WORKER_RESTORE_WHOLE, &task->backups, &error);
    }
    return fail(task, &error);
}

int whole_task_run(const char *argument) {
    static struct whole_task task; /* owns its parts until the process ends */
    struct worker_order order = order_accept(argument);
    struct error error;
    pass_order(&order, &task);
    if (restore_order_end(&order, &task.backups, &error) != OK)
        return worker_failed(&error);
    restore_job_resume(&task.client, &task.backups, task.kept.target);
    int code = task.has_copy || make_copy(&task, &error) == OK
                   ? finish(&task.client, &task.backups, task.planned, &task.kept)
                   : fail(&task, &error);
    staging_close(&task.backups);
    backups_close(&task.backups);
    return code;
}
