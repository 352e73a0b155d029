#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/error.h"
#include "base/names.h"
#include "base/platform/service.h"
#include "base/str.h"
#include "base/time.h"
#include "cli/backup/backup_whole.h"
#include "cli/backup/search.h"
#include "cli/backup/stage.h"
#include "cli/common/cli.h"
#include "cli/common/host_backups.h"
#include "cli/common/plan.h"
#include "cli/config/config_request.h"
#include "cli/operate/restart.h"
#include "client/client.h"
#include "client/moment.h"
#include "client/text.h"
#include "client/waiter.h"
#include "config/variable_values.h"
#include "model/backup_options.h"
#include "tasks/backup/repository/backup_damage.h"
#include "tasks/backup/repository/backup_plan.h"
#include "tasks/backup/repository/pgbackrest.h"
#include "tasks/backup/repository/repository_url.h"
#include "tasks/backup/repository/rival.h"
#include "tasks/backup/repository/versions.h"
#include "tasks/backup/restore/restored.h"
#include "tasks/backup/tables/backup_restore.h"
#include "tasks/backup/tasks/backup_members.h"
#include "tasks/backup/tasks/backup_run.h"
#include "tasks/backup/whole/restore_settings.h"

#define NO_TIMELINE UINT32_MAX

static struct {
    const char *action, *kind;
    const char *repository, *keep, *every, *settings, *stanza, *backup, *sql_file, *replaces;
    struct restore_words restore;
    struct search_words search;
    bool latest, serve, full, yes, continues, claims, accepts_problems, accepts_restart, in_place, has_no_sql, ends;
    unsigned timeline;
    double timeout;
} given = {.timeout = 86400, .timeline = NO_TIMELINE, .search.rows = SEARCH_ROWS_DEFAULT};

#define OBSTACLE_LASTS msec(5000)
#define PENDING_WITHIN msec(30000)

static const char *const actions[] = {"enable",   "now",   "list",     "search",  "restore", "stage", "drill",
                                      "repaired", "claim", "settings", "disable", "run",     NULL};

static const struct option options[] = {
    {"ACTION", OPTION_CHOICE, NULL,
     "enable, now, list, search, restore, stage, drill, repaired, claim, settings or disable", &given.action,
     .choices = actions},
    {"KIND", OPTION_TEXT, NULL, "full, incremental, drill or clone; only ttorchd uses this", &given.kind,
     .actions = "run"},
    {"--repository", OPTION_TEXT, "PLACE",
     "a directory that all members share, or a URL: s3://, gs://, azure://, sftp://, https://", &given.repository,
     .once = true, .actions = "enable, stage"},
    {"--keep", OPTION_TEXT, "TIME", "how long backups are kept (default: 14d in an empty repository, or as before)",
     &given.keep, .actions = "enable"},
    {"--every", OPTION_TEXT, "TIME", "time between two backups (default: 24h, or as before)", &given.every,
     .actions = "enable"},
    {"--settings", OPTION_TEXT, "FILE", "file with more settings of pgBackRest, such as repo1-s3-key=KEY",
     &given.settings, .once = true, .actions = "enable, stage"},
    {"--stanza", OPTION_TEXT, "NAME", "name of the backups in the repository (default: the cluster's name)",
     &given.stanza, .actions = "enable, stage"},
    {"--claim", OPTION_FLAG, NULL, "use a repository into which a copy of this cluster, or its origin, has written",
     &given.claims, .actions = "enable"},
    {"--accept-restart", OPTION_FLAG, NULL, "restart PostgreSQL without asking, but still ask before backups are lost",
     &given.accepts_restart, .actions = "enable"},
    {"--in-place", OPTION_FLAG, NULL, "restart without a switchover", &given.in_place, .actions = "enable"},
    {"--full", OPTION_FLAG, NULL, "copy everything, not only changes since the last backup", &given.full,
     .actions = "now"},
    {"--since", OPTION_TEXT, "TIME", "from this time, such as \"5 hours ago\" (default: an hour before --until)",
     &given.search.since, .actions = "search"},
    {"--until", OPTION_TEXT, "TIME", "up to this time (default: now)", &given.search.until, .actions = "search"},
    {"--rows", OPTION_NUMBER, "N", "list a DELETE or UPDATE of at least N rows of a table", &given.search.rows,
     .minimum = 1, .maximum = INT32_MAX, .actions = "search"},
    {"--to-time", OPTION_TEXT, "TIME", "to this time, such as \"2026-12-20 09:12\"", &given.restore.to_time,
     .excludes = 1, .actions = "restore, stage"},
    {"--to-xid", OPTION_TEXT, "XID", "up to and including this transaction", &given.restore.to_xid, .excludes = 1,
     .actions = "restore"},
    {"--latest", OPTION_FLAG, NULL, "to the end of the archive", &given.latest, .excludes = 1,
     .actions = "restore, stage"},
    {"--continue", OPTION_FLAG, NULL, "finish a restore of the whole cluster that has stopped", &given.continues,
     .excludes = 1, .actions = "restore"},
    {"--accept-problems", OPTION_FLAG, NULL, "despite another sort order, a missing locale or library, or later WAL",
     &given.accepts_problems, .actions = "restore, stage, claim, enable"},
    {"--sql", OPTION_TEXT, "FILE", "run this SQL before any client is admitted, such as to mask personal data",
     &given.sql_file, .excludes = 4, .once = true, .actions = "stage"},
    {"--no-sql", OPTION_FLAG, NULL, "run none, although the last copy had such a file", &given.has_no_sql,
     .excludes = 4, .actions = "stage"},
    {"--replace", OPTION_TEXT, "MEMBER",
     "give up the tables of a cluster that is no staging copy yet; names this member", &given.replaces, .once = true,
     .actions = "stage"},
    {"--end", OPTION_FLAG, NULL, "make the staging copy an ordinary cluster", &given.ends, .excludes = 4,
     .actions = "stage"},
    {"--backup", OPTION_TEXT, "NAME", "begin with this backup of \"list\" instead of the latest intact one",
     &given.backup, .actions = "restore"},
    {"--timeline", OPTION_NUMBER, "N", "follow this timeline of the archive instead of the cluster's", &given.timeline,
     .minimum = 1, .maximum = INT32_MAX, .actions = "restore"},
    {"--table", OPTION_TEXTS, "TABLE", "only this table, named as in SQL; repeat the option for more",
     given.restore.tables, .maximum = RESTORE_TABLES_MAX, .actions = "restore"},
    {"--database", OPTION_TEXT, "NAME", "restore only this database; or run --sql in it (default: postgres)",
     &given.restore.database, .once = true, .actions = "restore, stage"},
    {"--into", OPTION_TEXT, "FILE", "output file for pg_restore, or for psql if its name ends in .sql",
     &given.restore.into, .excludes = 2, .once = true, .actions = "restore"},
    {"--serve", OPTION_FLAG, NULL, "start a temporary PostgreSQL with the restored data, until you press Enter",
     &given.serve, .excludes = 2, .actions = "restore"},
    {"--accept-weak-sandbox", OPTION_FLAG, NULL,
     "run extensions and --serve even if this host cannot fully isolate the copy", &given.restore.accepts_weak_sandbox,
     .actions = "restore"},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y',
     .actions = "enable, claim, disable, repaired, restore, stage"},
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait for the end", &given.timeout,
     .actions = "enable, now, drill, claim"},
    {0}};

static int complain(const char *what) { return program_complain(&verb_backup, "%s", what); }

/* ---- waiting for what the cluster does ---- */

static const json_t *last_of(const struct cluster_status *own, const char *which) {
    return json_object_get(own->backup, which);
}

static int64_t ended_ms(const struct cluster_status *own, const char *which) {
    return number_of(last_of(own, which), "ended_ms");
}

static void tell_failure(const json_t *run, const char *what) {
    const char *failure = text_of(run, "failure"), *remedy = text_of(run, "remedy");
    fprintf(stderr, "ttorch: %s failed on %s: %s\n", what, text_of(run, "member"), failure);
    if (*remedy != '\0')
        fprintf(stderr, "hint: %s\n", remedy);
}

static int tell_end(const json_t *run, const char *what) {
    char size[TEXT_MAX], time[TEXT_MAX];
    if (*text_of(run, "failure") != '\0') {
        tell_failure(run, what);
        return EXIT_FAILED;
    }
    printf("%s: done on %s, %s in %s\n", what, text_of(run, "member"),
           text_bytes((uint64_t)number_of(run, "bytes"), size),
           text_duration((uint64_t)(number_of(run, "ended_ms") - number_of(run, "began_ms")), time));
    return EXIT_DONE;
}

/* If a backup fails on a standby's host, the primary's host makes the next one. */
static bool is_repeated(const struct cluster_status *own, const json_t *failed) {
    if (strcmp(text_of(failed, "member"), own->primary) == 0)
        return false;
    tell_failure(failed, "backup");
    fprintf(stderr, "ttorch: %s makes it now\n", *own->primary != '\0' ? own->primary : "another member");
    return true;
}

struct awaited {
    bool is_drill;
    int64_t good_ms, failed_ms; /* the ends of the last runs that do not answer the request */
    struct waiter_phase obstacle;
    bool has_told;
};

/* The exit code; -1 while the request stands. A run that ends meanwhile had begun before it. */
static int judge_end(const struct cluster_status *own, struct awaited *awaited, const char *what) {
    const char *good = awaited->is_drill ? "drill" : "last";
    bool stands = json_is_true(last_of(own, awaited->is_drill ? "drill_asked" : "backup_asked"));
    int64_t good_ms = ended_ms(own, good), failed_ms = ended_ms(own, "failed");
    bool has_ended = good_ms > 0 && good_ms != awaited->good_ms; /* a new repository has none yet */
    bool has_failed = !awaited->is_drill && failed_ms > 0 && failed_ms != awaited->failed_ms;
    awaited->good_ms = good_ms;
    awaited->failed_ms = failed_ms;
    if (own->fresh && own->backup == NULL) {
        fprintf(stderr, "ttorch: there is no %s, because backups were disabled meanwhile\n", what);
        return EXIT_FAILED;
    }
    if (has_ended && !stands)
        return tell_end(last_of(own, good), what);
    if (has_failed && !is_repeated(own, last_of(own, "failed")) && !stands)
        return tell_end(last_of(own, "failed"), what);
    return -1;
}

/* The primary's problem that can keep a backup from beginning; NULL if there is none. */
static const json_t *find_obstacle(const struct cluster_status *own) {
    EACH_ROW(problem, status_member(own, own->primary)->problems)
        if (STR_IS_ONE_OF(text_of(problem, "kind"), "archive_bypassed", "archive_off"))
            return problem;
    return NULL;
}

/* Prints that problem once, after it has lasted a while: it also appears briefly when the primary loads settings. */
static void tell_obstacle(const struct cluster_status *own, struct awaited *awaited) {
    const json_t *problem = find_obstacle(own);
    if (awaited->has_told || !waiter_phase_is_due(&awaited->obstacle, problem != NULL ? "blocked" : "", OBSTACLE_LASTS))
        return;
    awaited->has_told = true;
    fprintf(stderr, "ttorch: still waiting; %s reports: %s\nhint: %s\n", own->primary, text_of(problem, "text"),
            text_of(problem, "remedy"));
}

/* `before` is what the status said before it was asked for. */
static int wait_end(const struct client *client, const struct cluster_status *before, bool drill) {
    struct waiter waiter = waiter_begin(client, given.timeout);
    const char *what = drill ? "restore test" : "backup";
    struct awaited awaited = {drill, ended_ms(before, drill ? "drill" : "last"), ended_ms(before, "failed")};
    auto_status *own = NULL;
    while (waiter_status(&waiter, &own)) {
        int code = judge_end(own, &awaited, what);
        tell_obstacle(own, &awaited);
        if (code >= 0)
            return code;
    }
    fprintf(stderr,
            "ttorch: the %s has not finished within %g s; it continues, and \"ttorch status\" will show the result\n",
            what, given.timeout);
    return EXIT_FAILED;
}

static int ask(const struct client *client, const struct cluster_status *before, const char *kind) {
    bool is_drill = strcmp(kind, "drill") == 0;
    if (is_drill && json_is_object(before->backup) && !json_is_true(last_of(before, "read_only")) &&
        ended_ms(before, "last") <= 0)
        return cli_fail("Run: ttorch backup now", "this cluster has made no backup that it could test");
    int code = cli_post(client, "/v1/backup/run", json_pack("{s:s}", "kind", kind));
    return code == EXIT_DONE ? wait_end(client, before, is_drill) : code;
}

/* ---- enable ---- */

static const char *spell_out_interval(const char *text) {
    static const char *const words[][2] = {{"hourly", "1h"}, {"daily", "1d"}, {"weekly", "7d"}};
    for (unsigned i = 0; i < sizeof words / sizeof *words; i++)
        if (strcasecmp(text, words[i][0]) == 0)
            return words[i][1];
    return text;
}

static status read_times(struct backup_plan *plan, uint64_t *ret_every_s, struct error *error) {
    const json_t *current = plan->current;
    uint64_t keep_s = 0;
    *ret_every_s = number_of(current, "every_s") > 0 ? (uint64_t)number_of(current, "every_s") : 86400;
    if (given.keep != NULL && (!read_time(given.keep, &keep_s) || keep_s < 86400 || keep_s > KEEP_DAYS_MAX * 86400ull))
        return error_set(error, "--keep: expected 1 to %d days, such as 14d", KEEP_DAYS_MAX);
    if (given.every != NULL && !read_time(spell_out_interval(given.every), ret_every_s))
        return error_set(error, "--every: expected hours or days, such as 24h");
    plan->keep_days = (unsigned)((keep_s + 86399) / 86400);
    plan->is_keep_rounded = keep_s % 86400 != 0;
    return OK;
}

/* The command replaces all settings, so a change needs the present ones again. */
static status hint_at_present_repository(const struct backup_plan *plan, struct error *error) {
    if (!json_is_object(plan->current) || !plan->settings.is_taken_over || plan->settings.stanza[0] != '\0')
        return FAILED;
    return error_hint(
        error, "To change the present backups, add --repository %s --stanza %s, and your --settings again.",
        text_of(plan->current, "repository"), given.stanza != NULL ? given.stanza : text_of(plan->current, "stanza"));
}

struct judging {
    const struct cluster_status *own;
    const struct backup_plan *plan;
    bool is_present; /* the repository is the one that the cluster uses */
    enum wal_author author;
    struct error refusal; /* of --claim; "" = there is none */
};

/* Release 0.3 has recorded only the times of a backup, within which pgBackRest's time lies. */
static bool has_last_backup(const json_t *info, const json_t *current) {
    const json_t *last = json_object_get(current, "last");
    int64_t lsn = number_of(current, "last_stop_lsn");
    EACH_ROW(backup, json_object_get(info, "backup")) {
        int64_t stop_s = number_of(json_object_get(backup, "timestamp"), "stop");
        if (lsn > 0 ? read_lsn(text_of(json_object_get(backup, "lsn"), "stop")) == (uint64_t)lsn
                    : stop_s >= number_of(last, "began_ms") / 1000 && stop_s <= number_of(last, "ended_ms") / 1000)
            return true;
    }
    return false;
}

/* The present repository was judged when the cluster began to use it. Its name proves nothing: pgBackRest's own file,
 * an endpoint or a mount can lead elsewhere by now. */
static void judge_repository(const struct backups *tried, const json_t *info, void *user) {
    struct judging *judging = user;
    const struct backup_plan *plan = judging->plan;
    judging->is_present = backup_plan_is_same_name(plan) && has_last_backup(info, plan->current);
    if (!judging->is_present)
        judging->author = rival_find_author(tried, judging->own, info);
    bool is_others = judging->author != WAL_AUTHOR_US || (judging->own->unclaimed && !judging->is_present);
    if (given.claims && is_others &&
        rival_check_gone(tried, judging->own, given.accepts_problems, &judging->refusal) == OK)
        judging->refusal.text[0] = '\0';
}

/* An operator who only changes the retention does not expect slower backups. */
static status keep_speed(struct backup_settings *settings, struct error *error) {
    auto_free struct config *config = backups_load_config(cli_settings_file());
    return config != NULL
               ? backup_settings_keep_speed(settings, STR_FORMAT("%s/pgbackrest.conf", config->data_directory), error)
               : OK;
}

/* A clone or a restore replaces the data directory, with all that is in it. */
static status check_outside(const struct config *config, const char *settings, struct error *error) {
    char repository[PATH_MAX], data[PATH_MAX];
    char place[PATH_MAX];
    if (!repository_url_directory(settings, place, sizeof place) || realpath(place, repository) == NULL ||
        realpath(config->postgresql.data_directory, data) == NULL || !str_starts_with(repository, data) ||
        strchr("/", repository[strlen(data)]) == NULL)
        return OK;
    error_set(error, "the repository is inside PostgreSQL's data directory, which a clone or a restore replaces");
    return error_hint(error, "Name a directory outside of %.300s.", data);
}

static bool discards_wal(const struct config_parameters *parameters) {
    for (unsigned i = 0; i < parameters->count; i++)
        if (strcasecmp(parameters->list[i].name, "archive_command") == 0 &&
            strcmp(parameters->list[i].value, ARCHIVE_NOOP) == 0)
            return true;
    return false;
}

/* The host's own settings outrank ttorch's command, and no backup begins without an archive. */
static status check_archives(const struct config *config, struct error *error) {
    if (!discards_wal(&config->postgresql.all) && !discards_wal(&config->postgresql.primary))
        return OK;
    error_set(error, "%s sets archive_command to %s, so no WAL would reach the repository", cli_settings_file(),
              ARCHIVE_NOOP);
    return error_hint(error, "Remove that line on every host, and reload ttorchd. On this one: %s",
                      service_advise("reload", cli_settings_file()).text);
}

static status check_passphrase(const char *settings, struct error *error) {
    if (getenv("PGBACKREST_REPO1_CIPHER_PASS") == NULL || backup_is_encrypted(settings))
        return OK;
    error_set(error,
              "PGBACKREST_REPO1_CIPHER_PASS is set, but ttorchd does not get that variable, and would not encrypt");
    return error_hint(error, "Add --settings FILE, with repo1-cipher-pass=PASSPHRASE in it.");
}

/* Finds what on this host would keep new backups from working as meant. `settings` has the lines for pgBackRest. */
static status backup_host_check(const char *settings, struct error *error) {
    auto_free struct config *config = backups_load_config(cli_settings_file());
    bool is_unfit =
        config != NULL && (check_outside(config, settings, error) != OK || check_archives(config, error) != OK);
    return is_unfit ? FAILED : check_passphrase(settings, error);
}

/* Looks into the repository, and prints the plan. `ret_asks`: it removes backups, or may be another cluster's. */
static status make_body(const struct cluster_status *own, json_t **ret_body, bool *ret_asks, bool *ret_is_taken_over,
                        struct error *error) {
    struct backup_plan plan = {.current = own->backup, .now_s = time_wall_ms() / 1000};
    char other[NAME_MAX_LENGTH + 1];
    uint64_t every_s;
    json_auto_t *info = NULL;
    if (cli_check_same_cluster(error) != OK || read_times(&plan, &every_s, error) != OK)
        return FAILED;
    if (backup_settings_make(&plan.settings, given.repository, given.stanza, given.settings, false, error) != OK)
        return hint_at_present_repository(&plan, error);
    if (given.settings == NULL && !plan.settings.is_taken_over && keep_speed(&plan.settings, error) != OK)
        return FAILED;
    struct backup_sections sections;
    backup_make_sections(plan.settings.lines, &sections);
    if (sections.commands[0] != '\0' && own->protocol < PROTOCOL_OF_CONSENT)
        return error_set_hint(error, "Upgrade ttorch on all members first, or move those settings to [global].",
                              "members before release 0.6.0 know no settings for a single command of pgBackRest");
    backup_plan_keep_name(&plan);
    plan.stanza = given.stanza != NULL                  ? given.stanza
                  : name_is_valid(plan.settings.stanza) ? plan.settings.stanza
                                                        : own->cluster;
    if (!name_is_valid(plan.stanza))
        return error_set(error, "--stanza: invalid name \"%s\"", plan.stanza);
    if (backup_host_check(plan.settings.lines, error) != OK ||
        backup_members_check(cli_settings_file(), own, plan.settings.lines, error) != OK)
        return FAILED;
    struct judging judging = {own, &plan, .author = WAL_AUTHOR_US};
    status result = backups_try(cli_settings_file(), plan.stanza, plan.settings.lines, other, &info, judge_repository,
                                &judging, error);
    plan.info = info;
    if (judging.refusal.text[0] != '\0')
        return error_set_hint(error, judging.refusal.hint, "%s", judging.refusal.text);
    if (result != OK || backup_plan_make(&plan, error) != OK)
        return FAILED;
    *ret_asks = backup_plan_print(&plan, stdout) > 0;
    bool is_new = info != NULL && !judging.is_present;
    bool is_copy = own->unclaimed; /* which trusts only an empty repository */
    bool is_rivals = !given.claims && !judging.is_present &&
                     (is_copy ? !backup_plan_is_empty(&plan) : judging.author == WAL_AUTHOR_OTHER);
    if (judging.author == WAL_AUTHOR_UNKNOWN && !is_copy && !given.claims) {
        puts("This host cannot check who has written the newest WAL in this repository. If this cluster is a copy of "
             "one that still uses it, name another --repository: their WAL would be mixed.");
        *ret_asks = true;
    }
    if (is_new && backup_plan_is_same_name(&plan) && json_is_object(json_object_get(plan.current, "last"))) {
        puts("This repository lacks the cluster's last backup. If it is only not mounted, stop here: the cluster would "
             "begin a new one in its place.");
        *ret_asks = true;
    }
    if (is_rivals && !is_copy)
        return error_set_hint(
            error,
            "If that cluster is gone for good, add --claim. Otherwise name another --repository. A rehearsal needs a "
            "new cluster without data.",
            "a copy of this cluster, or the cluster from which this one was copied, has written into this repository");
    if (*other != '\0' && given.stanza == NULL)
        printf("The repository also has backups named %s. If this cluster replaces that one, run this again with "
               "--stanza %s, and then: ttorch backup restore --latest\n",
               other, other);
    bool has_days = plan.retention.kind == RETENTION_DAYS && plan.retention.number <= KEEP_DAYS_MAX;
    *ret_body =
        json_pack("{s:s, s:s, s:s, s:I, s:I}", "repository", plan.settings.place, "stanza", plan.stanza, "settings",
                  plan.settings.lines, "keep_days", (json_int_t)(has_days ? plan.retention.number : KEEP_DAYS_MAX),
                  "every_s", (json_int_t)every_s);
    if (own->protocol >= PROTOCOL_OF_GRANTS) {
        json_object_set_new(*ret_body, "archive_timeline", json_integer(rival_find_timeline(info)));
        json_object_set_new(*ret_body, "is_new", json_boolean(is_new));
    }
    *ret_is_taken_over = plan.settings.is_taken_over;
    if (plan.settings.is_taken_over && flag_of(plan.current, "own_archive"))
        json_object_set_new(*ret_body, "own_archive", json_true());
    if (is_rivals)
        json_object_set_new(*ret_body, "read_only", json_true());
    return *ret_body != NULL ? OK : error_set(error, "the settings for pgBackRest are not valid UTF-8");
}

/* Asks the daemon for a field of "backup" in its status. False if it does not answer. */
static bool has_field(const struct client *client, const char *name, json_type type) {
    auto_status *own = NULL;
    return status_get(client, &own, NULL) == OK && last_of(own, name) != NULL &&
           json_typeof(last_of(own, name)) == type;
}

/* How many members run without archive_mode. With `mark` they count as waiting for a restart; without it those that do
 * already are left out. */
static unsigned count_off(struct cluster_status *own, bool mark) {
    unsigned count = 0;
    for (struct member_status *member = own->members; member < own->members_end; member++) {
        if (!member->archive_off || !STR_IS_ONE_OF(member->state, "running", "streaming") ||
            (!mark && member->pending_restart))
            continue;
        count++;
        if (mark)
            member->pending_restart = true;
    }
    return count;
}

/* One question for the plan, and for the restart. */
static bool is_confirmed(const struct client *client, struct cluster_status *own, bool asks, bool *ret_restarts) {
    *ret_restarts = count_off(own, true) > 0;
    if (*ret_restarts) {
        puts("PostgreSQL has to restart once before it can archive:");
        plan_print_restarts(client, own, given.in_place);
    }
    return (!asks && (!*ret_restarts || given.accepts_restart)) || given.yes || cli_confirmed();
}

static bool has_running_job(const struct cluster_status *own) {
    EACH_ROW(job, own->jobs)
        if (number_of(job, "at_ms") <= 0)
            return true;
    return false;
}

/* Members need a moment to read the new settings, and to notice that they need a restart. */
static int restart_all(const struct client *client) {
    struct cluster_status *own;
    unsigned left = 1;
    for (struct waiter waiter = waiter_within(PENDING_WITHIN); waiter_next(&waiter) && left > 0;)
        if (status_get(client, &own, NULL) == OK) {
            left = count_off(own, false);
            status_free(own);
        }
    int code =
        restart_run(client, &(struct restart){.pending = true, .in_place = given.in_place, .timeout = given.timeout});
    bool goes_on = false;
    if (code != EXIT_DONE && status_get(client, &own, NULL) == OK) { /* it may have left out a member that is down */
        goes_on = has_running_job(own);
        code = own->open && count_off(own, true) == 0 && !goes_on ? EXIT_DONE : code;
        status_free(own);
    }
    if (code != EXIT_DONE)
        fprintf(stderr, "hint: The settings are recorded. Backups begin after%s\n",
                goes_on ? " the restart; see \"ttorch status\"."
                        : STR_FORMAT(": %s", plan_advise_restart(client, given.in_place).text));
    return code;
}

static int refuse_claim_of_staging(void) {
    return cli_fail("To make it an ordinary cluster, run: ttorch backup stage --end",
                    "a staging copy never writes to the repository from which it was made");
}

/* Where pgBackRest is in use already, PostgreSQL archives by a command that calls it, and goes on to do so. */
static int enable(const struct client *client, struct cluster_status *before) {
    struct error error;
    json_auto_t *body = NULL;
    bool restarts = false, asks = false, is_taken_over = false;
    if (given.claims && before->staging != NULL)
        return refuse_claim_of_staging();
    if (make_body(before, &body, &asks, &is_taken_over, &error) != OK)
        return cli_failed(&error);
    if (!is_confirmed(client, before, asks, &restarts))
        return EXIT_FAILED;
    if (host_backups_has_own_archive(client) && is_taken_over)
        json_object_set_new(body, "own_archive", json_true());
    if (cli_post(client, "/v1/backup", json_incref(body)) != EXIT_DONE)
        return EXIT_FAILED;
    for (struct waiter waiter = waiter_within(msec(5000)); waiter_next(&waiter);)
        if (backups_are_set(cli_settings_file(), text_of(body, "stanza"), text_of(body, "settings")))
            break; /* what one types next reads the settings */
    if (restarts && restart_all(client) != EXIT_DONE)
        return EXIT_FAILED;
    if (given.claims && has_field(client, "read_only", JSON_TRUE)) {
        int code = cli_post(client, "/v1/backup", json_pack("{s:b}", "read_only", false));
        return code == EXIT_DONE ? wait_end(client, before, false) : code;
    }
    if (has_field(client, "read_only", JSON_TRUE))
        return cli_fail(
            "Name another repository. For a staging copy, run \"ttorch backup stage\". If the other cluster is gone "
            "for good, run: ttorch backup claim",
            "the settings are recorded, but this cluster writes nothing to the repository of another cluster");
    if (has_field(client, "last", JSON_OBJECT)) { /* the present repository has a backup */
        puts("The settings are changed. They are in force from the next backup on.");
        return EXIT_DONE;
    }
    puts("The settings are recorded. Waiting for the first backup.");
    fflush(stdout);
    return wait_end(client, before, false);
}

/* ---- list and disable ---- */

static int list(void) {
    auto_close_backups struct backups backups = {0};
    struct error error;
    char text[TEXT_MAX];
    unsigned count;
    auto_free struct backup_set *sets = NULL;
    if (cli_open_backups(&backups, &error) != OK || backups_list_for_people(&backups, &sets, &count, &error) != OK)
        return cli_failed(&error);
    backup_damage_look_for_manifests(&backups, sets, count);
    bool has_versions = versions_are_several(sets, count);
    const struct table_column columns[] = {{"Backup", false},
                                           {"Type", false},
                                           {"Ended", false},
                                           {"Took", true},
                                           {"Database", true},
                                           {"Stored", true},
                                           {has_versions ? "PostgreSQL" : NULL, true},
                                           {NULL, false}};
    auto_table struct table *table = table_new(columns);
    for (unsigned i = 0; i < count; i++) {
        table_cell(table, BOLD, sets[i].label);
        table_cell(table, sets[i].is_damaged ? RED : PLAIN,
                   STR_FORMAT("%s%s", sets[i].type, sets[i].is_damaged ? ", damaged" : ""));
        table_cell(table, PLAIN, text_local_time((int64_t)sets[i].ended_ms, "%F %T", text));
        table_cell(table, PLAIN, text_duration(sets[i].ended_ms - sets[i].began_ms, text));
        table_cell(table, PLAIN, text_bytes(sets[i].bytes, text));
        table_cell(table, PLAIN, text_bytes(sets[i].stored_bytes, text));
        if (has_versions)
            table_cell(table, PLAIN, STR_FORMAT("%u", sets[i].major));
    }
    if (count == 0)
        puts("The repository has no backup. To make one, run: ttorch backup now");
    else
        table_print(table, stdout, text_colours(stdout));
    versions_print_restore_limits(sets, count, stdout);
    return EXIT_DONE;
}

static int disable(const struct client *client, const struct cluster_status *own) {
    if (own->backup == NULL)
        return cli_fail("", "backups are not enabled");
    printf("This stops backups and WAL archiving. The repository is not changed. ");
    if (!given.yes && !cli_confirmed())
        return EXIT_FAILED;
    if (given.yes)
        puts("");
    return cli_post(client, "/v1/backup", json_object());
}

/* ---- claim ---- */

/* `ttorch backup settings`, which is also a step of `claim`. With `claims`, a host without a member is no failure.
 * Returns the exit status. */
static int backup_resume_settings(const struct client *client, bool claims) {
    auto_status *cluster = cli_status();
    if (cluster == NULL)
        return claims ? EXIT_DONE : EXIT_FAILED;
    auto_free struct config *own = !claims || variables_or_file_exist(cli_settings_file()) ? config_own() : NULL;
    if (own == NULL && !claims)
        return EXIT_FAILED;
    bool is_idle = true;
    int code = own != NULL ? restore_settings_resume(client, own, claims, !cluster->unclaimed, &is_idle) : EXIT_DONE;
    if (is_idle && !claims)
        puts("No settings of a restore wait on this host.");
    else if (is_idle && (own == NULL || cluster->members_end - cluster->members > 1))
        puts("If the restore ran on another host, run this there afterwards: ttorch backup settings");
    return code;
}

static int check_claim(const struct cluster_status *own) {
    auto_close_backups struct backups backups = {0};
    struct error error;
    if (cli_open_backups(&backups, &error) != OK ||
        rival_check_gone(&backups, own, given.accepts_problems, &error) != OK)
        return cli_failed(&error);
    return EXIT_DONE;
}

static int claim(const struct client *client, const struct cluster_status *own) {
    bool is_read_only = json_is_true(last_of(own, "read_only"));
    if (!own->unclaimed)
        return cli_fail("", "there is nothing to claim: this cluster uses no other cluster's repository");
    if (own->staging != NULL)
        return refuse_claim_of_staging();
    if (is_read_only && check_claim(own) != EXIT_DONE)
        return EXIT_FAILED;
    if (is_read_only)
        printf("This cluster will archive and back up into %s, and expire the backups there. Do this only if the "
               "cluster that made them is gone for good, and not just stopped.\n",
               text_of(own->backup, "repository"));
    else
        puts("An archive_command in this cluster's settings will be used again. Do this only if it does not write "
             "into the archive of the cluster from which this one was restored, or if that is gone for good.");
    printf("Settings that wait in restore.settings on this host are restored, too. Alerts, DNS, poolers and hooks then "
           "reach the systems of the other cluster.%s\n",
           is_read_only ? "" : " If that still runs, remove their lines from the file first.");
    if (!given.yes && !cli_confirmed())
        return EXIT_FAILED;
    int restored = backup_resume_settings(client, true); /* first, so that the next backup has them */
    int code = cli_post(client, "/v1/backup", json_pack("{s:b}", "read_only", false));
    if (code == EXIT_DONE && is_read_only) {
        puts("The repository is claimed. Waiting for this cluster's first backup.");
        fflush(stdout);
        code = wait_end(client, own, false);
    }
    return code == EXIT_DONE ? restored : code;
}

/* ---- repaired: see tasks/backup/repository/backup_damage.h ---- */

static void print_damage(const struct backup_set *sets, unsigned count) {
    for (unsigned i = 0; i < count; i++)
        if (backup_damage_is_open(&sets[i]))
            printf("The backup %s has %s.\n", sets[i].label,
                   sets[i].has_bad_pages ? "damaged pages" : backup_damage_words(&sets[i]));
    printf("ttorch does not check that your data is right again. If you confirm that it is, the next intact backup "
           "removes all backups that the retention does not keep, also those from before the damage.\n");
}

static int repaired_run(void) {
    auto_close_backups struct backups backups = {0};
    auto_free struct backup_set *sets = NULL;
    struct error error;
    unsigned count;
    if (cli_open_backups(&backups, &error) != OK)
        return cli_failed(&error);
    if (backups.is_read_only)
        return cli_fail("", "the repository belongs to another cluster");
    if (backups_list_with(&backups, NEEDS_CATALOGUE, &sets, &count, &error) != OK)
        return cli_failed(&error);

    if (backup_damage_find(sets, count) == NULL) {
        puts("No damaged backup holds back the retention.");
        return EXIT_DONE;
    }
    print_damage(sets, count);
    if (!given.yes && !cli_confirmed())
        return EXIT_FAILED;
    if (backup_damage_mark_repaired(&backups, sets, count, &error) != OK)
        return cli_failed(&error);
    puts("Recorded. A backup that ttorch cannot see, such as your own, undoes this if it is running now.\n"
         "The problem backup_expiry ends with the next intact backup: ttorch backup now --full");
    return EXIT_DONE;
}

/* ---- restore ---- */

/* Both become values in a settings file. */
static status check_target(struct restore_words *words, struct error *error) {
    static char moment[MOMENT_MAX];
    if (words->to_xid != NULL && words->to_xid[strspn(words->to_xid, "0123456789")] != '\0')
        return error_set(error, "invalid transaction \"%s\"; pg_current_xact_id() shows such numbers", words->to_xid);
    while (words->to_xid != NULL && words->to_xid[0] == '0' && words->to_xid[1] != '\0')
        words->to_xid++; /* PostgreSQL would read an octal number */
    if (words->to_time == NULL)
        return OK;
    if (moment_read_past(words->to_time, (int64_t)(time_wall_ms() / 1000), moment, error) != OK)
        return FAILED;
    words->to_time = moment;
    return OK;
}

/* For --into and --serve. Returns an exit status only if the restore does not begin. */
static int backup_restore(const struct restore_words *words, const struct restore_target *target) {
    auto_close_backups struct backups backups = {0};
    struct dump_file file = {.fd = -1};
    struct error error;
    if (restore_check_output(&file, words, &error) != OK || cli_open_backups(&backups, &error) != OK)
        return cli_failed(&error);
    if (restored_lock(&backups, "restored", &error) != OK) /* before the question: it holds the expiry */
        return cli_failed(&error);
    if (file.has_data && !given.yes) {
        printf("%s exists. The dump will replace it. ", words->into);
        if (!cli_confirmed())
            return EXIT_FAILED;
    }
    return tables_task_start(&(struct tables_task){backups, *words, *target, file}, &error) == OK ? EXIT_DONE
                                                                                                  : cli_failed(&error);
}

static int restore(void) {
    const struct restore_words *words = &given.restore;
    bool is_whole = !given.serve && words->into == NULL && words->tables[0] == NULL && words->database == NULL;
    const struct consent consent = {.yes = given.yes, .accepts_problems = given.accepts_problems};
    struct client client;
    struct error error;
    if (is_whole && words->accepts_weak_sandbox)
        return complain("--accept-weak-sandbox needs --serve or --into");
    if (given.continues && (!is_whole || given.timeline != NO_TIMELINE || given.backup != NULL))
        return complain(
            "--continue takes the data that is already restored, and no option but --yes and --accept-problems");
    if (given.continues)
        return cli_connect(&client) == OK ? backup_restore_whole(&client, NULL, consent) : EXIT_FAILED;
    if (words->to_time == NULL && words->to_xid == NULL && !given.latest)
        return complain("a target is required: --to-time \"2026-12-20 09:12\", --to-xid N or --latest");
    if (check_target(&given.restore, &error) != OK)
        return cli_failed(&error);
    struct restore_target target = {
        .type = "latest", .backup = given.backup, .follow = given.timeline != NO_TIMELINE ? given.timeline : 0};
    if (words->to_time != NULL || words->to_xid != NULL) {
        target.type = words->to_time != NULL ? "time" : "xid";
        target.value = words->to_time != NULL ? words->to_time : words->to_xid;
    }
    if (is_whole)
        return cli_connect(&client) == OK ? backup_restore_whole(&client, &target, consent) : EXIT_FAILED;
    if (!given.serve && (words->into == NULL || (words->tables[0] == NULL && words->database == NULL)))
        return complain("--table or --database is required, with --into FILE; or use --serve");
    return backup_restore(words, &target);
}

static int stage(void) {
    const struct stage_words words = {given.repository,       given.stanza,   given.settings,  given.sql_file,
                                      given.restore.database, given.replaces, given.has_no_sql};
    struct error error;
    if (given.ends)
        return words.repository == NULL && given.restore.to_time == NULL ? stage_end(given.yes)
                                                                         : complain("--end takes no option but --yes");
    if (words.database != NULL && words.sql_file == NULL)
        return complain("--database names where --sql FILE runs; a staging copy has all databases");
    if (check_target(&given.restore, &error) != OK)
        return cli_failed(&error);
    const char *time = given.restore.to_time;
    return stage_run(&words, &(struct restore_target){.type = time != NULL ? "time" : "latest", .value = time},
                     (struct consent){.yes = given.yes, .accepts_problems = given.accepts_problems});
}

/* ---- the command line ---- */

/* Returns an option that this action would ignore, although it names other data or another place; else NULL. */
static const char *find_stray_option(const char *action) {
    const struct restore_words *words = &given.restore;
    const struct {
        const char *name, *actions;
        bool is_given;
    } rows[] = {{"--repository", "enable stage", given.repository != NULL},
                {"--stanza", "enable stage", given.stanza != NULL},
                {"--settings", "enable stage", given.settings != NULL},
                {"--keep", "enable", given.keep != NULL},
                {"--every", "enable", given.every != NULL},
                {"--claim", "enable", given.claims},
                {"--to-time", "restore stage", words->to_time != NULL},
                {"--to-xid", "restore", words->to_xid != NULL},
                {"--table", "restore", words->tables[0] != NULL},
                {"--database", "restore stage", words->database != NULL},
                {"--into", "restore", words->into != NULL},
                {"--latest", "restore stage", given.latest},
                {"--continue", "restore", given.continues},
                {"--serve", "restore", given.serve},
                {"--since", "search", given.search.since != NULL},
                {"--until", "search", given.search.until != NULL},
                {"--sql", "stage", given.sql_file != NULL},
                {"--no-sql", "stage", given.has_no_sql},
                {"--replace", "stage", given.replaces != NULL},
                {"--end", "stage", given.ends},
                {"--backup", "restore", given.backup != NULL},
                {"--timeline", "restore", given.timeline != NO_TIMELINE}};
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++)
        if (rows[i].is_given && strstr(rows[i].actions, action) == NULL)
            return rows[i].name;
    return NULL;
}

static int change(const struct client *client, const char *action) {
    auto_status *own = ask_cluster(client);
    if (own == NULL)
        return EXIT_FAILED;
    if (strcmp(action, "enable") == 0)
        return enable(client, own);
    if (strcmp(action, "claim") == 0)
        return claim(client, own);
    if (strcmp(action, "settings") == 0)
        return backup_resume_settings(client, false);
    if (strcmp(action, "disable") == 0)
        return disable(client, own);
    return ask(client, own, strcmp(action, "drill") == 0 ? "drill" : given.full ? "full" : "incremental");
}

/* A ttorchd of release 0.3 or 0.4 starts this command instead of a worker. */
static int run_task(const struct client *client) {
    struct error error;
    return cli_check_same_cluster(&error) == OK ? backup_run(client, cli_settings_file(), given.kind)
                                                : cli_failed(&error);
}

static int run(void) {
    const char *action = given.action != NULL ? given.action : "list", *stray = find_stray_option(action);
    struct client client;
    if (given.kind != NULL && strcmp(action, "run") != 0)
        return program_complain(
            &verb_backup, "unexpected \"%s\": each value needs its option, and quotes if it has a space", given.kind);
    if (stray != NULL)
        return program_complain(&verb_backup, "%s is not an option of \"%s\"", stray, action);
    if (strcmp(action, "list") == 0)
        return list();
    if (strcmp(action, "search") == 0)
        return search_run(&given.search);
    if (strcmp(action, "restore") == 0)
        return restore();
    if (strcmp(action, "stage") == 0)
        return stage();
    if (strcmp(action, "repaired") == 0)
        return repaired_run();
    if (strcmp(action, "run") == 0 && given.kind == NULL)
        return complain("only ttorchd uses \"run\"; to make a backup, run \"ttorch backup now\"");
    if (cli_connect(&client) != OK)
        return EXIT_FAILED;
    return strcmp(action, "run") == 0 ? run_task(&client) : change(&client, action);
}

const struct program verb_backup = {
    .name = "ttorch backup",
    .synonyms = "pgbackrest pitr staging",
    .summary = "Make backups, test them, and restore from them.",
    .details = "ttorch backup enable --repository /srv/backup [--keep 14d]\n"
               "ttorch backup now [--full]\n"
               "ttorch backup list\n"
               "ttorch backup search [--since TIME]       (the time of a DROP, TRUNCATE, DELETE or UPDATE)\n"
               "ttorch backup restore --to-time TIME --table orders --into orders.dump\n"
               "ttorch backup restore --to-time TIME      (the whole cluster)\n"
               "ttorch backup stage --repository /srv/backup [--sql mask.sql]   (on a staging cluster)\n"
               "ttorch backup drill\n"
               "ttorch backup repaired                    (after a backup with damaged pages)\n"
               "ttorch backup claim                       (after a restore of another cluster's backup)\n"
               "ttorch backup settings                    (restores the settings that such a restore has left out)\n"
               "ttorch backup disable\n\n"
               "pgBackRest makes the backups, on a standby's host if one streams. `drill` restores the latest one on a "
               "standby's host, checks it and removes it. ttorch also does this once a week.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
