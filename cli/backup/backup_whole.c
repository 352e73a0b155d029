/* The backup is restored beside the live data directory of this host while the cluster goes on. Then one command in the
 * replicated state makes it the next primary's, and ttorchd does the rest: this program only watches. So an
 * interruption before that command changes nothing, and one after it stops nothing. backup/whole/restore_job.h lets
 * this program survive its terminal.
 *
 * Hours can pass between the confirmation and that command. The status from which the plan was printed is compared with
 * the present one, and any difference that would change the plan ends the restore before it has replaced anything. */
#include "cli/backup/backup_whole.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "backup/repository/backup_primary.h"
#include "backup/restore/disks.h"
#include "backup/restore/place.h"
#include "backup/restore/restore_rules.h"
#include "backup/restore/watcher.h"
#include "backup/whole/restore_job.h"
#include "backup/whole/restore_kept.h"
#include "backup/whole/restore_needs.h"
#include "backup/whole/restore_settings.h"
#include "backup/whole/whole_copy.sql.h"
#include "base/file.h"
#include "base/mounted.h"
#include "base/platform/layout.h"
#include "base/platform/service.h"
#include "base/str.h"
#include "base/time.h"
#include "cli/common/cli.h"
#include "cli/common/host_backups.h"
#include "cli/common/job.h"
#include "cli/common/plan.h"
#include "client/text.h"
#include "config/hba_removed.h"
#include "config/programs.h"
#include "model/backup_access.h"
#include "model/backup_options.h"
#include "model/restore.h"
#include "model/saved_settings.h"
#include "model/topology.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"
#include "postgres/programs/run.h"

#define PREPARE_TRIES  3 /* after a failover, the new primary has to archive its WAL, too */
#define FOLLOW_MAX_S   (30 * 86400)
#define SETTINGS_TRIES 100 /* of cli_wait() */

/* ---- before ---- */

static void print_links(const char *live) {
    char real[PATH_MAX];
    struct stat info;
    if (lstat(live, &info) == 0 && S_ISLNK(info.st_mode) && realpath(live, real) != NULL)
        printf(
            "%s is a link now. After the restore it is a directory on the link's disk, and the old data stays in %s.\n",
            live, real);
}

/* Of the repository's PostgreSQL; 0 = unknown. */
static int64_t find_identifier(const struct backups *backups) {
    struct archive_place place;
    struct error unknown;
    return backups_find_archive(backups, 0, &place, &unknown) == OK ? (int64_t)place.last_identifier : 0;
}

/* A cluster that already has this data has got its settings before, and may have revoked some of its tokens since. Only
 * the host of that restore knows which. */
static bool takes_settings(const struct backups *backups, const struct kept *kept) {
    uint64_t present = 0;
    (void)lineage_read_identifier(backups, &present);
    return kept->is_foreign &&
           (present != (uint64_t)kept->system_identifier || restore_settings_began_here(backups->config));
}

/* `major` is that of the restored data. */
static void print_plan(const struct cluster_status *own, const json_t *plan, const struct kept *kept, unsigned major,
                       const struct backups *backups) {
    const char *live = backups->config->postgresql.data_directory;
    printf("This restores the cluster %s to %s. Later transactions are lost:\n%s", own->cluster, kept->target,
           text_of(plan, "text"));
    if (file_exists(live))
        printf("The old data of %s is kept in %s.before-N\n", own->self, live);
    const char *side = STR_FORMAT("%s" SIDE_SUFFIX, live);
    if (file_exists(side))
        printf("After the restore, ttorch can remove %s, and that directory on the other members. If you need "
               "its data, copy it first.\n",
               side);
    print_links(live);
    if (major != 0 && layout_read_major(live) != 0 && major != layout_read_major(live))
        printf("The cluster changes to PostgreSQL %u, which every member needs. All other members, also delayed "
               "replicas, are cloned and then remove their old data.\n%s",
               major,
               major < layout_read_major(live)
                   ? "Check pg_hba.conf first: a rule that this version lacks can let rejected roles in.\n"
                     "If you use PgBouncer 1.26 or later, restart it afterwards, or every new client can fail.\n"
                   : "");
    if (kept->is_foreign)
        puts("The backup is of another cluster, which may still run. This cluster writes nothing to the repository "
             "until you run \"ttorch backup claim\", and the restored subscriptions are disabled.");
    if (takes_settings(backups, kept))
        puts(
            "This cluster gets the settings and tokens of the backup, where it has none of its own. They replace those "
            "of an earlier restore. Those that would reach the other cluster's systems, such as alerts and DNS, wait "
            "for that command, too.");
    else if (kept->is_foreign)
        puts("This cluster keeps its settings, access rules and tokens, also if the backup has others. To get those of "
             "the backup, run this on the host that has restored this data first.");
    puts("Clients can continue to work until the backup is restored. Then their sessions end.");
}

/* `own` stands for the plan from now on, so both must agree on the majority. The caller frees `ret_plan`. */
static status get_plan(const struct client *client, const struct cluster_status *own, const struct backups *backups,
                       json_t **ret_plan, struct error *error) {
    char mount[PATH_MAX];
    if (strcmp(own->self, backups->config->member) != 0)
        return error_set(error, "the backup is restored on the host where you run this; run it on %s", own->self);
    if (mounted_find_below(MOUNTED_TABLE, backups->config->postgresql.data_directory, NULL, mount)) {
        error_set(error, "the data directory cannot be replaced, because %.200s is a mount point", mount);
        return error_hint(error, "First " MOUNTED_REMEDY ".");
    }
    if (flag_of(own->backup, "is_upgrading"))
        return error_set_hint(error, "End it first with \"ttorch upgrade finish\".", "a major upgrade is in progress");
    json_auto_t *job = json_pack("{s:s, s:s}", "kind", "restore", "member", own->self);
    if (plan_get(client, job, ret_plan, error) != OK || plan_check(*ret_plan, error) != OK)
        return FAILED;
    if (flag_of(*ret_plan, "is_unknown"))
        return error_set_hint(error,
                              STR_FORMAT("Restart it first: %s", service_advise("restart", cli_settings_file()).text),
                              "the ttorchd on this host is of an earlier release, and shows no plan");
    if (flag_of(*ret_plan, "continues_alone") != own->stranded)
        return error_set_hint(error, "Run the command again.",
                              "the contact with the majority has just changed; nothing was changed");
    return OK;
}

/* This is known before the hours that a restore can take, and also covers other locale data of the same version. */
static status check_order(const struct cluster_status *own, struct error *error) {
    const json_t *problem = row_where(status_member(own, own->self)->problems, "kind", "sort_order");
    if (problem == NULL)
        return OK;
    return error_set_hint(error,
                          "Run this on another member. Or add --accept-problems, and keep the applications stopped "
                          "until you have rebuilt the indexes: OS_UPGRADE.md, step 3.",
                          "%s would become the primary, but %s", own->self, text_of(problem, "text"));
}

/* Only a cluster that ttorch has upgraded chooses its programs by version. */
static status check_version(const struct backups *backups, const struct restore_plan *plan, struct error *error) {
    if (programs_read_note(backups->config, NULL) != 0)
        return OK;
    unsigned own = layout_read_major(backups->config->postgresql.data_directory);
    if (own != 0 && plan->major != 0 && plan->major != own)
        error_set(error, "the backup %s is of PostgreSQL %u, but this cluster runs %u", plan->label, plan->major, own);
    else if (plan->lineage->is_former && !(plan->lineage->is_foreign && plan->major == own))
        error_set(error, "the backup %s is from before an upgrade that this cluster has not made", plan->label);
    else
        return OK;
    return error_hint(error,
                      "Look at it with --serve, or restore it into a new cluster with PostgreSQL %u: see \"After the "
                      "loss of all hosts\" in BACKUP.md.",
                      plan->major);
}

/* After a restore that was killed, restored_lock has removed the directory, unless it was complete. */
static status check_next(const struct backups *backups, struct error *error) {
    const char *next = KEPT_DIRECTORY(backups);
    struct kept kept;
    if (!file_exists(next))
        return OK;
    if (kept_read(&kept, backups)) {
        error_set(error, "an earlier restore, to %s, has stopped%s", kept.target,
                  kept_is_requested(backups) ? "" : " before it replaced the data");
        return kept_hint(backups, &kept, error);
    }
    error_set(error, "%s exists already, and is not ttorch's", next);
    return error_hint(error, "Rename it, or remove it if nobody needs it.");
}

/* The restored data begins a timeline above all that the cluster and the archive have. It leaves room for a `recover`
 * where the cluster can follow that far, because --continue may need one. */
static status choose_new_timeline(const struct cluster_status *own, struct restore_plan *plan, struct error *error) {
    uint32_t archived = archive_index_newest(&plan->lineage->index);
    uint32_t newest = (uint32_t)own->newest_timeline;
    bool is_upgraded = own->protocol >= PROTOCOL_OF_GRANTS;
    plan->new_timeline =
        (archived > newest ? archived : newest) + TIMELINES_FREE + (is_upgraded || own->stranded ? RECOVER_JUMP : 0);
    if (is_upgraded || (!plan->lineage->is_foreign && archived < newest + RECOVER_JUMP - TIMELINES_FREE))
        return OK;
    error_set(error, "another cluster has written into the repository, and a member still runs ttorch 0.3");
    return error_hint(error, "Upgrade all members first.");
}

/* ---- the restored directory ---- */

/* The commands that the other cluster has set with ALTER SYSTEM would write into its archive. */
static status write_auto_conf(const char *from, const char *to, bool is_foreign, struct error *error) {
    char *text = file_read(from);
    if (text == NULL)
        return error_set(error, "%s: %s", from, strerror(errno));
    for (char *line = text; is_foreign && *line != '\0'; line += strcspn(line, "\n")) {
        line += strspn(line, " \t\n");
        if (strncasecmp(line, "archive_command", 15) == 0 || strncasecmp(line, "archive_library", 15) == 0)
            *line = '#';
    }
    const struct file_options options = file_options_of(from);
    status result = file_replace(to, &options, text, error);
    free(text);
    return result;
}

/* A command in the other cluster's own files would apply again when ttorch no longer overrides it: after
 * `ttorch backup disable` or `ttorch release`. PostgreSQL 14 rejects a file that names archive_library. */
static status end_archiving(const struct restored *restored, struct error *error) {
    const char *path = RESTORED_PATH(restored, PG_CONF);
    char *text = file_read(path), *changed = NULL;
    if (text == NULL)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    const struct file_options options = file_options_of(path);
    status result =
        asprintf(&changed,
                 "%s\n# ttorch restored this data from another cluster, whose archive it must not use.\n"
                 "archive_command = '" ARCHIVE_NOOP "'\n%s",
                 text,
                 pg_has(layout_read_major(restored->directory), PG_ARCHIVE_LIBRARY) ? "archive_library = ''\n" : "") >=
                0
            ? file_replace(path, &options, changed, error)
            : error_set(error, "out of memory");
    free(changed);
    free(text);
    return result;
}

/* The settings that belong to ttorch are written anew at the start. The server ran without fsync. */
static status make_ours(const struct restored *restored, bool is_foreign, struct error *error) {
    static const char *const own_files[] = {"ttorch.auto.conf", "ttorch.restored.conf", "ttorch.hba", "ttorch.log",
                                            PG_RECOVERY_SIGNAL};
    const char *aside = RESTORED_PATH(restored, "ttorch.auto.conf"), *path = KEPT_DIRECTORY(restored->backups);
    if (write_auto_conf(aside, RESTORED_PATH(restored, PG_AUTO_CONF), is_foreign, error) != OK ||
        (is_foreign && (hba_keep_removed(restored->directory, error) != OK || end_archiving(restored, error) != OK)))
        return FAILED;
    if (file_touch(RESTORED_PATH(restored, PG_STANDBY_SIGNAL), error) != OK ||
        file_touch(RESTORED_PATH(restored, RESTORE_UNREQUESTED), error) != OK)
        return FAILED;
    for (unsigned i = 0; i < sizeof own_files / sizeof *own_files; i++)
        unlink(RESTORED_PATH(restored, own_files[i]));
    int fd = open(restored->directory, O_RDONLY | O_CLOEXEC);
    status result = fd >= 0 && syncfs(fd) == 0 && rename(restored->directory, path) == 0 && syncfs(fd) == 0
                        ? OK
                        : error_set(error, "could not rename %s to %s: %s", restored->directory, path, strerror(errno));
    if (fd >= 0)
        close(fd);
    return result;
}

/* They would take the rows that the publishers keep for the other cluster. ALTER SUBSCRIPTION would run the users'
 * event triggers, which can fail in ttorch's sessions. */
static status disable_subscriptions(const struct restored *restored, struct error *error) {
    PGresult *found = restored_ask(restored, "postgres", WHOLE_COPY_DISABLE_SUBSCRIPTIONS_SQL, error);
    if (found == NULL)
        return FAILED;
    for (int i = 0; i < PQntuples(found); i++)
        printf("Disabled a subscription in database %s. To start it: ALTER SUBSCRIPTION %s ENABLE\n",
               row_text(found, i, "datname"), row_text(found, i, "name"));
    PQclear(found);
    return OK;
}

/* Names what the operator has to finish in the restored cluster. */
static status print_open_work(const struct restored *restored, struct error *error) {
    PGresult *found = restored_ask(restored, "postgres", WHOLE_COPY_OPEN_WORK_SQL, error);
    if (found == NULL)
        return FAILED;
    for (int i = 0; i < PQntuples(found); i++)
        puts(row_text(found, i, ONLY_COLUMN));
    PQclear(found);
    return OK;
}

static status ask_identity(const struct restored *restored, uint32_t *ret_timeline, int64_t *ret_system_identifier,
                           struct error *error) {
    PGconn *connection = restored_connect(restored, "postgres", error);
    if (connection == NULL)
        return FAILED;
    PGresult *result = db_try(connection, "SELECT timeline_id, system_identifier FROM pg_control_checkpoint(), "
                                          "pg_control_system()");
    *ret_timeline = PQntuples(result) == 1 ? (uint32_t)row_number(result, 0, "timeline_id") : 0;
    *ret_system_identifier = PQntuples(result) == 1 ? strtoll(row_text(result, 0, "system_identifier"), NULL, 10) : 0;
    PQclear(result);
    PQfinish(connection);
    return *ret_timeline != 0 ? OK : error_set(error, "could not read the timeline of the restored PostgreSQL");
}

/* Leaves the data as `<data directory>.next`, and completes `kept`. Data that ends at a gap in the archive, or has a
 * database that cannot be used, is kept too, but it is not what the plan has promised. */
static status restore_beside(const struct backups *backups, const struct restore_plan *plan, struct kept *kept,
                             struct error *error) {
    struct restored restored;
    char gap[LSN_TEXT_MAX];
    /* A name of its own: the cluster's tablespaces stay beside it. */
    const char *name = STR_FORMAT("restored-%llu", (unsigned long long)(time_wall_ms() / 1000));
    if (restored_make(&restored, backups, name, plan, error) != OK)
        return FAILED;
    status result = kept->is_foreign ? disable_subscriptions(&restored, error) : OK;
    struct error dropped;
    bool is_usable = restored_check_databases(&restored, NULL, &dropped) == OK;
    bool is_stopped = result == OK && print_open_work(&restored, error) == OK &&
                      restore_needs_ask(&restored, kept, error) == OK &&
                      ask_identity(&restored, &kept->timeline, &kept->system_identifier, error) == OK &&
                      restored_stop(&restored, error) == OK &&
                      disks_move_wal(backups, restored.directory, restored.tablespaces, error) == OK &&
                      disks_sync(restored.tablespaces, error) == OK;
    watcher_stop(); /* the copy is complete, and must stay */
    if (watcher_check(error) != OK || !is_stopped || make_ours(&restored, kept->is_foreign, error) != OK) {
        restored_remove(&restored);
        return FAILED;
    }
    snprintf(kept->tablespaces, sizeof kept->tablespaces, "%s", restored.tablespaces);
    disks_keep(kept->tablespaces);
    if (rmdir(kept->tablespaces) != 0)
        printf("Restored tablespaces are in %s, not in their former locations.\n", kept->tablespaces);
    if (restored.gap_lsn != 0)
        snprintf(kept->target, sizeof kept->target, "the gap in its archive at %s", lsn_text(restored.gap_lsn, gap));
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

/* ---- the replacement ---- */

/* Frees `body`. */
static status post(const struct client *client, const char *path, json_t *body, struct error *error) {
    json_auto_t *answer = NULL;
    status result = client_post(client, path, body, &answer, error);
    json_decref(body);
    return result;
}

/* The daemon does not answer while it begins anew. */
static status go_on_alone(const struct client *client, const struct cluster_status *own, struct error *error) {
    if (post(client, "/v1/recover", json_object(), error) != OK)
        return FAILED;
    while (!restored_is_interrupted()) {
        auto_status *now = NULL;
        cli_wait();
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
    struct archive_index index;
    if (archive_index_read(&index, backups, error) != OK)
        return FAILED;
    int64_t newest = now->newest_timeline + (now->stranded ? RECOVER_JUMP : 0);
    bool is_free = kept->timeline > archive_index_newest(&index) && kept->timeline > newest;
    archive_index_free(&index);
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
    if (post(client, "/v1/backup", json_pack("{s:b}", "read_only", true), error) != OK)
        return FAILED;
    for (unsigned i = 0; i < SETTINGS_TRIES; i++) {
        char *text = file_read(backups->settings);
        bool is_written = text != NULL && strstr(text, BACKUP_READ_ONLY_LINE) != NULL;
        free(text);
        if (is_written)
            return OK;
        cli_wait();
    }
    return error_set(error, "ttorchd has not stopped archiving into the other cluster's repository");
}

/* "" if there is none. */
static const char *answering_primary(const struct cluster_status *cluster) {
    const struct member_status *primary = status_member(cluster, cluster->primary);
    return member_answers(primary) ? primary->name : "";
}

static status keep_rules(const struct client *client, const struct backups *backups, struct error *error) {
    auto_status *now = NULL;
    if (status_get(client, &now, error) != OK)
        return FAILED;
    return restore_rules_keep(backups, answering_primary(now), KEPT_DIRECTORY(backups), error);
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
        backup_archive_now(backups, answering_primary(now));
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

/* Called with the operator's rights. */
static status note_request(const struct backups *backups, bool is_requested, struct error *error) {
    status result =
        run_as(backups->user, backups->group, error) == OK ? kept_set_requested(backups, is_requested, error) : FAILED;
    run_as_root();
    return result;
}

static void warn_without_settings(const struct backups *backups) {
    if (file_exists(STR_FORMAT("%s/" SAVED_SETTINGS_FILE, KEPT_DIRECTORY(backups))))
        return;
    fputs("ttorch: warning: the backup has no settings of the cluster, because ttorch 0.3 or another program has made "
          "it. Access rules, also those that reject, parameters, tokens and alerts are not restored\n"
          "hint: Set them with \"ttorch config apply\" and \"ttorch token add\" before clients connect.\n",
          stderr);
}

/* The requests are sent with the operator's own rights, so that the history has that name. Nothing is printed
 * between the last check and the request, because a terminal can block. */
static status replace(const struct client *client, const struct backups *backups, const struct cluster_status *planned,
                      const struct kept *kept, struct saved *ret_saved, struct error *error) {
    bool has_settings = takes_settings(backups, kept);
    if (has_settings)
        warn_without_settings(backups);
    status result = restored_is_interrupted() ? OK : prepare_replacing(client, backups, planned, kept, error);
    if (restored_is_interrupted())
        return error_set(error, "interrupted");
    if (result != OK)
        return error_prefix(error, "the restore has stopped, and has replaced nothing");
    run_as_root();
    if ((planned->stranded && go_on_alone(client, planned, error) != OK) ||
        (kept->is_foreign && stop_writing(client, backups, error) != OK) ||
        (has_settings && restore_settings_begin(ret_saved, client, backups, KEPT_DIRECTORY(backups), error) != OK))
        return FAILED;
    bool was_requested = kept_is_requested(backups);
    /* The restore that this one replaces must not find this data. */
    if (!planned->restoring && note_request(backups, true, error) != OK)
        return FAILED;
    if (restored_is_interrupted()) {
        (void)note_request(backups, was_requested, error);
        return planned->stranded ? error_set(error, "interrupted: %s continues alone, with its old data", planned->self)
                                 : error_set(error, "interrupted");
    }
    json_int_t identifier = kept->is_foreign ? kept->system_identifier : 0; /* a former version has another one, too */
    result = post(client, "/v1/backup/restore",
                  json_pack("{s:I, s:I, s:I}", "timeline", (json_int_t)kept->timeline, "system_identifier", identifier,
                            "job", (json_int_t)restore_job_number()),
                  error);
    return result == OK && planned->restoring ? note_request(backups, true, error) : result;
}

/* ---- afterwards ---- */

/* Tells each member once that follows. True if there is nobody to wait for. */
static bool look_at_standbys(const struct cluster_status *own, char told[static MEMBERS_MAX]) {
    bool complete = true;
    for (const struct member_status *member = own->members; member < own->members_end; member++) {
        size_t i = (size_t)(member - own->members);
        if (strcmp(member->duty, "primary") == 0 || !holds_data(member) || !member_answers(member) ||
            i >= MEMBERS_MAX || told[i])
            continue;
        if (member->delay != NULL) {
            printf("%s is a delayed replica, and keeps its old data. To let it follow, run: ttorch reclone %s\n",
                   member->name, member->name);
            told[i] = true;
            continue;
        }
        told[i] = strcmp(member->state, "streaming") == 0;
        if (told[i])
            printf("%s streams from it\n", member->name);
        complete = complete && told[i];
    }
    fflush(stdout);
    return complete;
}

/* An operator's failover can choose the old data instead. The cluster's history then leaves out the restored timeline.
 */
static bool skips_timeline(const struct cluster_status *own, uint32_t restored) {
    const json_t *records = json_object_get(own->backup, "timelines");
    int64_t timeline = own->timeline;
    for (size_t i = json_array_size(records); i-- > 0 && timeline > restored;)
        if (number_of(json_array_get(records, i), "timeline") == timeline)
            timeline = number_of(json_array_get(records, i), "parent");
    return timeline < restored;
}

/* If PostgreSQL does not start with the restored data, the member reports PostgreSQL's reason. */
static void tell_trouble(const struct member_status *member, char told[static ERROR_TEXT_MAX]) {
    if (*member->trouble == '\0' ||
        strcmp(member->trouble, text_of(json_array_get(member->problems, 0), "text")) == 0 ||
        strncmp(told, member->trouble, ERROR_TEXT_MAX - 1) == 0)
        return;
    snprintf(told, ERROR_TEXT_MAX, "%s", member->trouble);
    fprintf(stderr, "ttorch: warning: %s reports: %s\n", member->name, told);
}

/* `restored` is the timeline of the restored data; 0 = another command has begun this restore. */
static int watch(const struct client *client, uint32_t restored, bool replaces_restore) {
    char told[MEMBERS_MAX] = "", why[ERROR_TEXT_MAX] = "", trouble[ERROR_TEXT_MAX] = "";
    bool is_primary = false, done = false;
    while (!done && !restored_is_interrupted()) {
        auto_status *own = NULL;
        cli_wait();
        if (status_get(client, &own, NULL) != OK)
            continue;
        bool opened = status_admits_clients(own) && own->fresh && !own->restoring;
        if (opened && skips_timeline(own, restored))
            return cli_fail("See \"ttorch history\", and restore again.", RESTORE_UNDONE);
        if (opened) /* the lock would keep away the next restore, and the expiry of backups */
            place_unlock();
        if (opened && !is_primary)
            printf("%s is the primary%s\n", own->primary,
                   restored != 0 ? ", with the restored data" : "; \"ttorch history\" shows with which data");
        is_primary = is_primary || opened;
        const struct member_status *self = status_member(own, own->self);
        if (!is_primary && !(replaces_restore && row_where(self->problems, "kind", "restore_stuck") != NULL))
            tell_trouble(self, trouble);
        done = is_primary && (look_at_standbys(own, told) || restore_job_is_unwatched());
        snprintf(why, sizeof why, "%s", own->waiting);
    }
    if (done)
        return EXIT_DONE;
    fprintf(stderr, "ttorch: stopped waiting; the restore continues, and \"ttorch status\" shows it%s%s\n",
            *why != '\0' ? ". " : "", why);
    return EXIT_FAILED;
}

/* ---- the command ---- */

static int finish(const struct client *client, const struct backups *backups, const struct cluster_status *planned,
                  const struct kept *kept) {
    struct error error, unused;
    struct saved saved = {0};
    if (replace(client, backups, planned, kept, &saved, &error) != OK) {
        saved_free(&saved);
        if (restore_job_end(client, &error) && kept_is_requested(backups))
            (void)note_request(backups, false, &unused);
        (void)kept_hint(backups, kept, &error);
        return cli_failed(&error);
    }
    puts("The backup is restored. It now replaces the data.");
    int code = watch(client, kept->timeline, planned->restoring);
    if (kept->is_foreign && code == EXIT_DONE)
        code = restore_settings_finish(&saved, client, backups);
    else if (saved.lines != NULL)
        puts("Some settings of the backup may still wait. When there is a primary, run: ttorch backup settings");
    saved_free(&saved);
    if (kept->is_foreign)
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

/* The plan follows the timeline that was the latest before the question. Later commits can be on another one. */
static status check_still_latest(const struct client *client, const struct backups *backups, struct restore_plan *plan,
                                 struct error *error) {
    auto_status *now = NULL;
    struct lineage *latest;
    if (status_get(client, &now, error) != OK || lineage_find(&latest, backups, now, 0, error) != OK)
        return FAILED;
    bool is_same = latest->line.newest == plan->lineage->line.newest;
    lineage_free(plan->lineage);
    plan->lineage = latest;
    return is_same ? OK
                   : error_set_hint(error, "Run the command again.",
                                    "the primary has changed since the plan was made; nothing was changed");
}

static int restore_anew(const struct client *client, const struct backups *backups, const struct cluster_status *own,
                        const json_t *steps, const struct restore_target *target, struct consent consent) {
    struct restore_plan plan;
    struct error error;
    if (check_next(backups, &error) != OK || restore_plan_make(&plan, backups, client, target, &error) != OK)
        return cli_failed(&error);
    struct kept kept = {.followed = plan.lineage->line.newest, .is_foreign = plan.lineage->is_foreign};
    snprintf(kept.target, sizeof kept.target, "%s%s", strcmp(target->type, "xid") == 0 ? "just after transaction " : "",
             target->value != NULL ? target->value : "the end of its archive");
    kept.system_identifier = kept.is_foreign ? find_identifier(backups) : 0;
    status result = choose_new_timeline(own, &plan, &error);
    if (result == OK)
        result = check_version(backups, &plan, &error);
    if (result == OK && !kept.is_foreign && !consent.accepts_problems)
        result = check_order(own, &error);
    if (result == OK && !kept.is_foreign && restore_rules_check(backups, answering_primary(own), &error) != OK)
        result = restore_rules_advise(answering_primary(own), &error);
    if (result == OK)
        print_plan(own, steps, &kept, plan.major, backups);
    if (result == OK && (own->stranded || kept.is_foreign))
        backup_warn_unarchived(kept.is_foreign ? "the repository is another cluster's"
                                               : "this host reaches no majority");
    bool is_confirmed = result == OK && (consent.yes || cli_confirmed());
    if (is_confirmed)
        result = restore_job_begin(client, backups, own, kept.target, &error);
    if (is_confirmed && result == OK && !own->stranded && !kept.is_foreign)
        backup_archive_now(backups, own->primary);
    if (target->value == NULL)
        date_target(&kept);
    if (is_confirmed && result == OK && target->value == NULL && target->follow == 0 && !plan.lineage->is_former)
        result = check_still_latest(client, backups, &plan, &error);
    if (is_confirmed && result == OK)
        result = restore_beside(backups, &plan, &kept, &error);
    if (is_confirmed && result == OK)
        result = restore_needs_check(backups, &kept, consent.accepts_problems, &error);
    restore_plan_free(&plan);
    if (result != OK) {
        (void)restore_job_end(client, &error);
        return cli_failed(&error);
    }
    return is_confirmed ? finish(client, backups, own, &kept) : EXIT_FAILED;
}

/* The operator may have lost the terminal before the restore ended. This always fails, because the last recorded
 * restore need not be the one that the operator means. */
static int tell_last_restore(const struct client *client, const struct cluster_status *own) {
    struct error error = {"no restore is in progress, and no restored data waits on this host",
                          "See \"ttorch history\". \"ttorch status\" names a host on which restored data waits."};
    if (own->restoring)
        (void)error_set_hint(&error, "Restore again with a target, such as --latest.",
                             "the data of the recorded restore is missing");
    else if (!own->fresh)
        (void)error_set_hint(&error, "Run this on a member that has contact with the majority.",
                             "no restored data waits on this host, and it cannot ask whether a restore is in progress");
    json_auto_t *jobs = NULL;
    const json_t *end, *last = NULL;
    char when[TEXT_MAX];
    size_t i;
    if (own->fresh && client_get(client, "/v1/jobs/results", &jobs, NULL) == OK)
        json_array_foreach(json_object_get(jobs, "ended"), i, end) {
            last = strcmp(text_of(end, "kind"), "restore") == 0 ? end : last;
        }
    if (last != NULL)
        printf("The last restore that the cluster has recorded, on %s, ended at %s: %s\n", text_of(last, "member"),
               text_time(number_of(last, "ended_ms"), own->time_ms, when), text_of(last, "reason"));
    return cli_failed(&error);
}

static int restore_kept(const struct client *client, const struct backups *backups, const struct cluster_status *own,
                        const json_t *steps, struct kept kept, struct consent consent) {
    struct error error;
    if (kept_is_requested(backups) && !own->fresh) {
        char list[KEPT_LIST_MAX];
        kept_list_directories(backups, &kept, list);
        return cli_fail(STR_FORMAT("Wait for contact with them. If they are gone for good, remove %s, run \"ttorch "
                                   "recover\", and restore again.",
                                   list),
                        "the other members may have recorded this restore, and no majority answers");
    }
    if (restore_needs_check(backups, &kept, consent.accepts_problems || kept_is_requested(backups), &error) != OK)
        return cli_failed(&error);
    print_plan(own, steps, &kept, layout_read_major(KEPT_DIRECTORY(backups)), backups);
    if (!consent.yes && !cli_confirmed())
        return EXIT_FAILED;
    if (!kept_read(&kept, backups)) /* an earlier request may have been recorded during the question */
        return cli_fail("\"ttorch history\" shows whether the cluster has used it.",
                        "the restored data no longer waits");
    return restore_job_begin(client, backups, own, kept.target, &error) == OK ? finish(client, backups, own, &kept)
                                                                              : cli_failed(&error);
}

static int follow(const struct client *client, const json_t *job) {
    printf("Waiting for the %s. Its output is in " RESTORE_LOG " in the directory of ttorchd there.\n",
           text_of(job, "text"));
    fflush(stdout);
    int code = job_follow(client, number_of(job, "number"), FOLLOW_MAX_S);
    return code == EXIT_DONE ? watch(client, 0, false) : code;
}

static int restore_here(const struct client *client, const struct backups *backups, const struct cluster_status *own,
                        const struct restore_target *target, struct consent consent) {
    json_auto_t *plan = NULL;
    struct error error;
    struct kept kept;
    if (restored_lock(backups, "restore", &error) != OK)
        return cli_failed(&error);
    if (target == NULL && !kept_read(&kept, backups))
        return tell_last_restore(client, own);
    if (get_plan(client, own, backups, &plan, &error) != OK)
        return cli_failed(&error);
    return target != NULL ? restore_anew(client, backups, own, plan, target, consent)
                          : restore_kept(client, backups, own, plan, kept, consent);
}

int backup_restore_whole(const struct client *client, const struct restore_target *target, struct consent consent) {
    struct backups backups;
    struct error error;
    auto_status *own = cli_status();
    if (own == NULL)
        return EXIT_FAILED;
    bool is_stuck =
        own->restoring && row_where(status_member(own, own->self)->problems, "kind", "restore_stuck") != NULL;
    if (own->restoring && !is_stuck && target != NULL)
        return cli_fail("Wait with \"ttorch backup restore --continue\", or give it up with \"ttorch failover\". Then "
                        "run this again.",
                        "the cluster is already being restored, so this target was not used");
    const json_t *job = row_where(own->jobs, "kind", "restore");
    if (target == NULL && job != NULL && own->fresh && !is_stuck) /* without a majority, that job may be long over */
        return follow(client, job);
    if (own->restoring && !is_stuck) {
        puts("The cluster is already being restored.");
        return watch(client, 0, false);
    }
    if (cli_open_backups(&backups, &error) != OK)
        return cli_failed(&error);
    int code = restore_here(client, &backups, own, target, consent);
    backups_close(&backups);
    return code;
}
