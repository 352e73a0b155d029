#include "cli/backup/backup_whole.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/mounted.h"
#include "base/platform/layout.h"
#include "base/platform/service.h"
#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/common/host_backups.h"
#include "cli/common/job.h"
#include "cli/common/plan.h"
#include "client/text.h"
#include "tasks/backup/repository/backup_primary.h"
#include "tasks/backup/whole/restore_job.h"
#include "tasks/backup/whole/whole_plan.h"
#include "tasks/backup/whole/whole_task.h"

#define JOB_WAIT_MAX_S (30 * 86400)

static void print_links(const char *live) {
    char real[PATH_MAX];
    struct stat info;
    if (lstat(live, &info) == 0 && S_ISLNK(info.st_mode) && realpath(live, real) != NULL)
        printf(
            "%s is a link now. After the restore it is a directory on the link's disk, and the old data stays in %s.\n",
            live, real);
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
    if (whole_takes_settings(backups, kept))
        puts(
            "This cluster gets the settings and tokens of the backup, where it has none of its own. They replace those "
            "of an earlier restore. Those that would reach the other cluster's systems, such as alerts and DNS, wait "
            "for that command, too.");
    else if (kept->is_foreign)
        puts("This cluster keeps its settings, access rules and tokens, also if the backup has others. To get those of "
             "the backup, run this on the host that has restored this data first.");
    puts("Clients can continue to work until the backup is restored. Then their sessions end.");
}

static void print_staging_plan(const struct cluster_status *own, const json_t *plan, const struct kept *kept,
                               const char *details) {
    printf("This replaces all data of the cluster %s by a staging copy, up to %s:\n%s%s", own->cluster, kept->target,
           details, text_of(plan, "text"));
    printf("The copy writes nothing to the repository, and runs no background worker. Its subscriptions lose their "
           "connections, its foreign servers lose their user mappings, and dblink cannot connect.\n"
           "Clients can continue to work until the copy is ready. Then their sessions end.\n%s\n",
           own->staging != NULL
               ? "The earlier copy is removed."
               : "This host keeps its present data directory under another name; the others remove theirs.");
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

static int restore_anew(const struct client *client, const struct backups *backups, const struct cluster_status *own,
                        const json_t *steps, const struct restore_target *target, struct consent consent) {
    struct whole_task task = {.client = *client,
                              .backups = *backups,
                              .planned = own,
                              .staging = consent.staging,
                              .accepts_problems = consent.accepts_problems};
    struct error error;
    if (whole_plan_make(&task.plan, &task.kept, client, backups, own, target, consent.staging.is_wanted,
                        consent.accepts_problems, &error) != OK)
        return cli_failed(&error);
    if (consent.repository != NULL)
        STR_SET(task.kept.repository, "%s", consent.repository);
    if (consent.staging.is_wanted)
        print_staging_plan(own, steps, &task.kept, consent.details);
    else
        print_plan(own, steps, &task.kept, task.plan.major, backups);
    if (!consent.staging.is_wanted && (own->stranded || task.kept.is_foreign))
        backup_warn_unarchived(task.kept.is_foreign ? "the repository is another cluster's"
                                                    : "this host reaches no majority");
    int code = consent.yes || cli_confirmed() ? whole_task_start(&task) : EXIT_FAILED;
    restore_plan_free(&task.plan);
    return code;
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
    const json_t *last = NULL;
    char when[TEXT_MAX];
    if (own->fresh && client_get(client, "/v1/jobs/results", &jobs, NULL) == OK)
        EACH_ROW(end, json_object_get(jobs, "ended")) {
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
    if (staging_has_made(KEPT_DIRECTORY(backups)))
        print_staging_plan(own, steps, &kept,
                           staging_has_run_sql(KEPT_DIRECTORY(backups)) ? "" : "  no SQL file has changed its data\n");
    else
        print_plan(own, steps, &kept, layout_read_major(KEPT_DIRECTORY(backups)), backups);
    if (!consent.yes && !cli_confirmed())
        return EXIT_FAILED;
    if (!kept_read(&kept, backups)) /* an earlier request may have been recorded during the question */
        return cli_fail("\"ttorch history\" shows whether the cluster has used it.",
                        "the restored data no longer waits");
    return whole_task_start(
        &(struct whole_task){.client = *client, .backups = *backups, .planned = own, .kept = kept, .has_copy = true});
}

static int wait_for_job(const struct client *client, const json_t *job) {
    printf("Waiting for the %s. Its output is in " RESTORE_LOG " in the directory of ttorchd there.\n",
           text_of(job, "text"));
    fflush(stdout);
    int code = job_await(client, number_of(job, "number"), JOB_WAIT_MAX_S);
    return code == EXIT_DONE ? whole_watch(client, 0, false) : code;
}

/* `backups` has only this host so far. */
static status open_repository(struct backups *backups, const char *repository, struct error *error) {
    if (repository != NULL && *repository != '\0')
        return staging_open(backups, repository, error);
    backups_close(backups);
    return cli_open_backups(backups, error);
}

static int restore_here(const struct client *client, struct backups *backups, const struct cluster_status *own,
                        const struct restore_target *target, struct consent consent) {
    json_auto_t *plan = NULL;
    struct error error;
    struct kept kept;
    if (restored_lock(backups, "restore", &error) != OK)
        return cli_failed(&error);
    if (target == NULL && !kept_read(&kept, backups))
        return tell_last_restore(client, own);
    if (get_plan(client, own, backups, &plan, &error) != OK ||
        open_repository(backups, target != NULL ? consent.repository : kept.repository, &error) != OK)
        return cli_failed(&error);
    int code = target != NULL ? restore_anew(client, backups, own, plan, target, consent)
                              : restore_kept(client, backups, own, plan, kept, consent);
    staging_close(backups);
    return code;
}

int backup_restore_whole(const struct client *client, const struct restore_target *target, struct consent consent) {
    auto_close_backups struct backups backups = {0};
    struct error error;
    auto_status *own = cli_status();
    if (own == NULL)
        return EXIT_FAILED;
    if (own->staging != NULL && flag_of(own->backup, "read_only") && target != NULL && !consent.staging.is_wanted)
        return cli_fail("To refresh it, run: ttorch backup stage", "this cluster is a staging copy");
    bool is_stuck =
        own->restoring && row_where(status_member(own, own->self)->problems, "kind", "restore_stuck") != NULL;
    if (own->restoring && !is_stuck && target != NULL)
        return cli_fail("Wait with \"ttorch backup restore --continue\", or give it up with \"ttorch failover\". Then "
                        "run this again.",
                        "the cluster is already being restored, so this target was not used");
    const json_t *job = row_where(own->jobs, "kind", "restore");
    if (target == NULL && job != NULL && own->fresh && !is_stuck) /* without a majority, that job may be long over */
        return wait_for_job(client, job);
    if (own->restoring && !is_stuck) {
        puts("The cluster is already being restored.");
        return whole_watch(client, 0, false);
    }
    if (cli_open_host(&backups, &error) != OK)
        return cli_failed(&error);
    return restore_here(client, &backups, own, target, consent);
}
