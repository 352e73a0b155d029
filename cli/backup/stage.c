#include "cli/backup/stage.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/named.h"
#include "base/names.h"
#include "cli/common/cli.h"
#include "cli/common/host_backups.h"
#include "client/text.h"
#include "model/topology.h"
#include "tasks/backup/repository/backup_settings.h"

/* The caller frees `ret_sql`. An empty file is more likely an accident than the user's wish. */
static status read_sql(const char *path, char **ret_sql, struct error *error) {
    size_t bytes;
    char *text = *ret_sql = named_read(path, &bytes);
    if (text == NULL)
        return error_set(error, "could not read %s: %s", path, strerror(errno));
    if (strlen(text) != bytes)
        return error_set_hint(error, "Save it as UTF-8.", "%s has a null byte, as in UTF-16", path);
    const char *start = str_skip_mark(text);
    if (start[strspn(start, " \t\r\n")] == '\0')
        return error_set_hint(error, "For a copy with unchanged data, use --no-sql.", "%s is empty", path);
    if (strchr(start, '\r') != NULL && strchr(start, '\n') == NULL)
        return error_set_hint(error, "Save it with the line ends of Unix or Windows.",
                              "the lines of %s end in a carriage return alone", path);
    memmove(text, start, strlen(start) + 1);
    return OK;
}

static status check_cluster(const struct stage_words *words, const struct cluster_status *own, struct error *error) {
    if (staging_check_cluster(own, error) != OK)
        return FAILED;
    if (own->protocol < PROTOCOL_OF_STAGING)
        return error_set_hint(error, "Upgrade ttorch on all members first.", "a member runs a ttorch before 0.6.0");
    if (words->repository == NULL && (own->backup == NULL || words->settings != NULL || words->stanza != NULL))
        return error_set_hint(error, "Name it as on the other cluster, such as: --repository /srv/backup",
                              "the repository of the backups is required");
    if (flag_of(own->staging, "has_sql") && words->sql_file == NULL && !words->has_no_sql)
        return error_set_hint(error, "Add --sql FILE again. For a copy with unchanged data, add --no-sql.",
                              "an SQL file has prepared this staging copy, and you have named none");
    return OK;
}

/* --yes is for cron, and would also work in the terminal of another cluster. So a cluster with tables needs the name of
 * this member, too. `plan` gets a line about those tables. */
static status check_replaced(const struct stage_words *words, const struct cluster_status *own, FILE *plan,
                             struct error *error) {
    struct backups backups;
    char databases[120] = "", hosts[120] = "";
    if (words->replaces != NULL && strcmp(words->replaces, own->self) != 0)
        return error_set_hint(error, "Run this on the staging cluster.", "--replace names %s, but this member is %s",
                              words->replaces, own->self);
    if (cli_open_host(&backups, error) != OK)
        return FAILED;
    if (own->staging == NULL && staging_list_databases(&backups, databases, sizeof databases, error) != OK)
        strcpy(databases, "that PostgreSQL cannot list now");
    backups_close(&backups);
    if (databases[0] == '\0')
        return OK;
    for (const struct member_status *member = own->members; member < own->members_end; member++)
        if (holds_data(member))
            STR_ADD(hosts, "%s%s (%s)", hosts[0] != '\0' ? ", " : "", member->name, member->host);
    fprintf(plan, "  the databases %s on %s are lost\n", databases, hosts);
    if (words->replaces != NULL)
        return OK;
    error_set(error, "the cluster %s on %s is no staging copy, and has tables in the databases %s", own->cluster, hosts,
              databases);
    return error_hint(error, "Check that this is the right host. To give that data up, add --replace %s.", own->self);
}

/* psql runs as the user of ttorchd, who is known only once the settings of this host were read. */
static status check_directory(struct staging *staging, const char *file, struct error *error) {
    if (staging->directory != NULL && privilege_can(privilege_user(), staging->directory, X_OK))
        return OK;
    staging->directory = "/";
    if (staging->sql == NULL || strstr(staging->sql, "\\ir ") == NULL)
        return OK;
    return error_set_hint(error, "Move the files to a directory that this user can read.",
                          "%s includes other files, but psql runs as the user of ttorchd, who cannot read them", file);
}

static void ignore(const struct backups *tried, const json_t *info, void *user) { (void)tried, (void)info, (void)user; }

/* Without --stanza, it takes the name that the repository has. The caller frees `ret_body`. */
static status find_backups(const struct stage_words *words, const struct cluster_status *own, json_t **ret_body,
                           struct error *error) {
    struct backup_settings settings;
    char other[NAME_MAX_LENGTH + 1];
    json_auto_t *info = NULL;
    const char *stanza = words->stanza != NULL ? words->stanza
                         : own->backup != NULL ? text_of(own->backup, "stanza")
                                               : own->cluster;
    if (!name_is_valid(stanza))
        return error_set(error, "--stanza: invalid name \"%s\"", stanza);
    if (backup_settings_make(&settings, words->repository, stanza, words->settings, true, error) != OK ||
        backups_try(cli_settings_file(), stanza, settings.lines, other, &info, ignore, NULL, error) != OK)
        return FAILED;
    if (other[0] != '\0' && words->stanza != NULL)
        return error_set_hint(error, STR_FORMAT("It has backups named %s, for example.", other),
                              "%s has no backups named %s", settings.place, stanza);
    if (other[0] != '\0') {
        struct stage_words named = *words;
        named.stanza = other;
        return find_backups(&named, own, ret_body, error);
    }
    if (json_array_size(json_object_get(info, "backup")) == 0)
        return error_set_hint(error, "Check the place, and give the --settings file of the other cluster.",
                              "%s has no backups named %s", settings.place, stanza);
    *ret_body = json_pack("{s:s, s:s, s:s, s:b}", "repository", settings.place, "stanza", stanza, "settings",
                          settings.lines, "read_only", true);
    return *ret_body != NULL ? OK : error_set(error, "the settings for pgBackRest are not valid UTF-8");
}

static int stage(const struct client *client, const struct stage_words *words, const struct restore_target *target,
                 struct consent consent) {
    struct error error;
    json_auto_t *body = NULL;
    auto_status *own = NULL;
    auto_free char *details = NULL;
    (void)host_backups_has_own_archive(client); /* this waits for the effect of `ttorch backup disable` */
    FILE *plan = STR_STREAM_REQUIRED(&details);
    if (status_get(client, &own, &error) != OK || check_cluster(words, own, &error) != OK ||
        check_replaced(words, own, plan, &error) != OK ||
        check_directory(&consent.staging, words->sql_file, &error) != OK ||
        (words->repository != NULL && find_backups(words, own, &body, &error) != OK)) {
        fclose(plan);
        return cli_failed(&error);
    }
    const json_t *backup = body != NULL ? body : own->backup;
    fprintf(plan, "  the copy comes from the backups %s in %s\n", text_of(backup, "stanza"),
            text_of(backup, "repository"));
    if (words->sql_file != NULL)
        fprintf(plan, "  %s runs before any client is admitted\n", words->sql_file);
    fclose(plan);
    auto_free char *repository = json_dumps(body, 0);
    consent.repository = repository;
    consent.details = details;
    return backup_restore_whole(client, target, consent);
}

int stage_run(const struct stage_words *words, const struct restore_target *target, struct consent consent) {
    struct client client;
    struct error error;
    auto_free char *sql = NULL;
    if (words->sql_file != NULL && read_sql(words->sql_file, &sql, &error) != OK)
        return cli_failed(&error);
    auto_free char *path = sql != NULL ? realpath(words->sql_file, NULL) : NULL;
    consent.staging = (struct staging){.is_wanted = true,
                                       .sql = sql,
                                       .database = words->database != NULL ? words->database : "postgres",
                                       .directory = path != NULL ? dirname(path) : NULL};
    return cli_connect(&client) == OK ? stage(&client, words, target, consent) : EXIT_FAILED;
}

int stage_end(bool yes) {
    struct client client;
    struct error error;
    auto_status *own = cli_status();
    if (own == NULL || cli_connect(&client) != OK)
        return EXIT_FAILED;
    if (own->staging == NULL)
        return cli_fail("", "this cluster is no staging copy");
    puts("The cluster keeps its data, and forgets the other cluster's repository. Its own archive_command applies "
         "again. After \"ttorch restart --pending\", background workers run the jobs in its data, such as those of "
         "pg_cron.");
    if (!yes && !cli_confirmed())
        return EXIT_FAILED;
    return staging_end(&client, &error) == OK ? EXIT_DONE : cli_failed(&error);
}
