#include "daemon/repository_watch.h"

#include <stdlib.h>

#include "base/file.h"
#include "base/log.h"
#include "base/str.h"
#include "model/backup_access.h"
#include "orchestrator/sites/isolation.h"
#include "worker/worker.h"

#define EVERY       msec(300000)
#define AGAIN       msec(5000)  /* after a failure, which keeps a switchover from this member */
#define AGAIN_LOCAL msec(30000) /* at the primary's site, where a failure is only a warning */
#define AWAITED_S   10          /* by a checkup */
#define DEADLINE_MS 60000       /* a share of a site that is cut off can hang */
#define SIGN_EVERY  msec(30000) /* a claim waits for 75 s, so one sign can fail */
#define LIST_AGAIN  msec(1000)  /* a share can be mounted after the start of ttorchd */
#define LIST_UNTIL  msec(60000)
#define LISTING_MS  5000 /* a cluster that starts waits for the listing */

/* The test looks for the last backup, which tells the cluster's repository from another one at the same path. */
static bool is_wanted(const struct core *core) {
    const Member *self = topology_full_member(&core->topology, core->self);
    const Backup *backup = &core->history.backup;
    return self != NULL && backup->settings.size > 0 && backup->last.ended_ms != 0 && !backup_is_read_only(backup);
}

static bool has_server(const struct core *core) {
    return core->facts.server == SERVER_STANDBY || core->facts.server == SERVER_PRIMARY;
}

static bool has_reported(const struct core *core, uint32_t member, const char *kind) {
    const Observation *seen = core_observation(core, member);
    return problem_of_kind(seen->problems, seen->problems_count, kind) != NULL;
}

/* While another member fails, the primary tries as often as after a failure of its own. */
static bool is_due(const struct core *core, const struct repository_watch *watch) {
    for (unsigned i = 0; i < core->topology.members_count && core_is_primary(core); i++)
        if (watch->failure.text[0] == '\0' && has_reported(core, core->topology.members[i].id, "repository"))
            return time_now() + EVERY - AGAIN_LOCAL >= watch->again_at;
    return time_now() >= watch->again_at;
}

static void on_ended(void *user, const struct child_result *result) {
    struct daemon *daemon = user;
    struct repository_watch *watch = &daemon->backup.watch;
    watch->asked_at = 0;
    watch->is_late = false;
    if (child_succeeded(result, &watch->failure) == OK)
        watch->failure = (struct error){""};
    watch->again_at = time_now() + (watch->failure.text[0] == '\0'       ? EVERY
                                    : isolation_is_remote(&daemon->core) ? AGAIN
                                                                         : AGAIN_LOCAL);
}

static void start(struct daemon *daemon, struct repository_watch *watch) {
    struct error error;
    const char *const argv[] = WORKER_ARGV(WORKER_BACKUP, daemon->config->file, REACH_CHECK);
    const struct child_config child = {.argv = argv, .deadline_ms = DEADLINE_MS, .ended = on_ended, .user = daemon};
    watch->again_at = time_now() + EVERY;
    watch->backup_ms = daemon->core.history.backup.last.ended_ms;
    if (child_spawn(&watch->child, daemon->loop, &child, &error) != OK)
        log_error("could not try the repository of the backups: %s", error.text);
}

/* The task `reach` reports a repository that fails. */
static void on_signed(void *user, const struct child_result *result) { (void)user, (void)result; }

static void leave_sign(struct daemon *daemon, struct repository_watch *watch) {
    struct error error;
    const char *const argv[] = WORKER_ARGV(WORKER_BACKUP, daemon->config->file, SIGN_OF_LIFE);
    const struct child_config child = {.argv = argv, .deadline_ms = DEADLINE_MS, .ended = on_signed};
    if (watch->sign_at != 0 && core_is_primary(&daemon->core) &&
        child_spawn(&watch->signer, daemon->loop, &child, &error) != OK)
        log_error("could not leave a sign of life in the repository: %s", error.text);
    watch->sign_at = time_now() + SIGN_EVERY;
}

void repository_watch_tick(struct daemon *daemon, bool has_changed) {
    struct repository_watch *watch = &daemon->backup.watch;
    if (has_changed || !is_wanted(&daemon->core)) {
        child_cancel(&watch->child);
        child_cancel(&watch->signer);
        *watch = (struct repository_watch){0};
        return;
    }
    if (watch->signer == NULL && time_now() >= watch->sign_at)
        leave_sign(daemon, watch);
    if (watch->again_at == 0) /* a member that starts has more urgent work */
        watch->again_at = time_now() + EVERY;
    watch->is_late = watch->asked_at != 0 && time_now() >= watch->asked_at + AWAITED_S * NSEC_PER_SEC;
    bool lacks_test =
        isolation_is_remote(&daemon->core) && watch->backup_ms != daemon->core.history.backup.last.ended_ms;
    if (watch->child == NULL && has_server(&daemon->core) && (is_due(&daemon->core, watch) || lacks_test))
        start(daemon, watch);
}

void repository_watch_try_now(struct daemon *daemon) {
    struct repository_watch *watch = &daemon->backup.watch;
    if (!is_wanted(&daemon->core) || !has_server(&daemon->core) || watch->is_late)
        return;
    child_cancel(&watch->child); /* it has begun before the question */
    start(daemon, watch);
    watch->asked_at = watch->child != NULL ? time_now() : 0;
}

bool repository_watch_is_awaited(const struct daemon *daemon) {
    const struct repository_watch *watch = &daemon->backup.watch;
    return watch->child != NULL && watch->asked_at != 0 && !watch->is_late;
}

static void on_listing_line(void *user, const char *line) {
    struct first_listing *listing = user;
    if (str_starts_with(line, UNARCHIVE_NEWEST))
        listing->timeline = (uint32_t)strtoul(line + strlen(UNARCHIVE_NEWEST), NULL, 10);
}

static void on_listed(void *user, const struct child_result *result) {
    struct error error;
    struct first_listing *listing = user;
    if (child_succeeded(result, &error) == OK)
        return;
    log_warning("could not list the timelines of the archive: %s", error.text);
    listing->again_at = time_now() + LIST_AGAIN;
}

static void start_listing(struct daemon *daemon, struct first_listing *listing) {
    struct error error;
    const char *const argv[] = WORKER_ARGV(WORKER_BACKUP, daemon->config->file, ARCHIVE_NEWEST);
    const struct child_config child = {
        .argv = argv, .deadline_ms = LISTING_MS, .line = on_listing_line, .ended = on_listed, .user = listing};
    listing->has_begun = true;
    listing->again_at = 0;
    if (!file_exists(STR_FORMAT("%s/pgbackrest.conf", daemon->config->data_directory)))
        return;
    if (child_spawn(&listing->child, daemon->loop, &child, &error) != OK)
        log_error("could not list the timelines of the archive: %s", error.text);
}

/* A repository that is down for the whole site is one incident, which the primary reports. It must hinder no change of
 * primary there. */
static void add_test_problem(const struct core *core, const struct repository_watch *watch, struct problems *problems) {
    uint32_t primary = core->topology.primary.member;
    bool is_primary = core_is_primary(core);
    bool fails_on_primary = is_primary || (primary != 0 && has_reported(core, primary, "repository"));
    const char *remedy = fails_on_primary ? "repair the repository, or the way to it"
                                          : "repair the repository, or give this host the repository that \"ttorch "
                                            "backup list\" shows on the primary";
    if (!isolation_is_remote(core) && primary != 0 && has_reported(core, primary, "archive"))
        return;
    if (watch->failure.text[0] != '\0')
        problem_add(problems, "repository", isolation_is_remote(core) ? PROBLEM_UNFIT : PROBLEM_WARNING, remedy,
                    "%s: %s",
                    is_primary ? "the primary cannot use the repository"
                               : "as primary it could not archive WAL or make backups",
                    watch->failure.text);
    else if (watch->is_late)
        problem_add(problems, "repository", PROBLEM_WARNING, remedy,
                    "the repository of the backups has not answered this host within %d s", AWAITED_S);
}

static void add_problems(const struct daemon *daemon, struct problems *problems) {
    if (daemon->backup.is_mixed && core_is_primary(&daemon->core))
        problem_add(problems, "archive_mixed", PROBLEM_CRITICAL,
                    "run \"ttorch backup enable\" with a new --stanza, and your --repository and --settings",
                    "the archive has other WAL under this cluster's names, as after a revert to snapshots, so "
                    "archiving and restores can fail");
    if (is_wanted(&daemon->core))
        add_test_problem(&daemon->core, &daemon->backup.watch, problems);
}

void repository_watch_add_facts(struct daemon *daemon, struct facts *facts) {
    struct first_listing *listing = &daemon->backup.listing;
    const struct core *core = &daemon->core;
    if (facts->server == SERVER_PRIMARY || facts->streaming || time_now() > core->started_at + LIST_UNTIL)
        listing->again_at = 0;
    if ((!listing->has_begun || (listing->again_at != 0 && time_now() >= listing->again_at)) && !daemon->ending)
        start_listing(daemon, listing);
    facts->lists_archive = listing->child != NULL || listing->again_at != 0;
    facts->archive_timeline = listing->timeline;
    add_problems(daemon, &facts->problems);
}

void repository_watch_close(struct daemon *daemon) {
    child_cancel(&daemon->backup.watch.child);
    child_cancel(&daemon->backup.watch.signer);
    daemon->backup.watch.asked_at = 0;
    child_cancel(&daemon->backup.listing.child);
}
