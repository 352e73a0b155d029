#include "tasks/backup/whole/whole_plan.h"

#include <gnu/libc-version.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/platform/layout.h"
#include "base/platform/packages.h"
#include "base/str.h"
#include "client/text.h"
#include "config/libraries.h"
#include "config/needs.h"
#include "config/programs.h"
#include "config/server/join_needs.h"
#include "model/restore.h"
#include "model/topology.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/files/features.h"
#include "postgres/programs/run.h"
#include "tasks/backup/restore/restore_rules.h"
#include "tasks/backup/whole/restore_needs.sql.h"
#include "tasks/backup/whole/restore_settings.h"

/* ---- what the restored data needs ---- */

#define OPEN_DATABASES "WHERE datallowconn AND datconnlimit <> -2"

/* Each need once. False if there is no room. */
static bool add_need(struct kept *kept, const struct need *need) {
    struct need known;
    char line[sizeof *need + 64] = "";
    for (const char *at = kept->needs; (at = need_read(at, &known)) != NULL;)
        if (known.kind == need->kind && strcmp(known.name, need->name) == 0)
            return true;
    FILE *out = str_require_stream(fmemopen(line, sizeof line - 1, "w"));
    need_print(out, need);
    fclose(out);
    if (strlen(kept->needs) + strlen(line) >= sizeof kept->needs)
        return false;
    STR_ADD(kept->needs, "%s", line);
    return true;
}

/* ttorchd would start PostgreSQL without a value that this host rejects, and times would then mean something else. */
static void list_settings(const struct restored *restored, struct kept *kept) {
    static const char *const names[] = {"timezone", "timezone_abbreviations", "lc_monetary", "lc_numeric", "lc_time"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct need need = {.kind = NEED_SETTING};
        char value[200] = "";
        inherited_read_of_backup(restored->directory, names[i], value, sizeof value);
        STR_SET(need.name, "%.30s=%s", names[i], value);
        if (value[0] != '\0')
            (void)add_need(kept, &need);
    }
}

static status list_locales(const struct restored *restored, struct kept *kept, struct error *error) {
    auto_clear PGresult *found = restored_ask(restored, "postgres", RESTORE_NEEDS_LOCALES_SQL, error);
    if (found == NULL)
        return FAILED;
    for (int i = 0; i < PQntuples(found); i++) {
        struct need need = {.kind = NEED_LOCALE};
        STR_SET(need.name, "%s", row_text(found, i, "name"));
        STR_SET(need.user, "the database %s", row_text(found, i, "database"));
        (void)add_need(kept, &need);
    }
    return OK;
}

/* Another cluster's search path comes back with its settings. */
static bool list_libraries(const struct restored *restored, const char *database, struct kept *kept) {
    char path[1024] = "";
    if (kept->is_foreign)
        inherited_read_of_backup(restored->directory, "dynamic_library_path", path, sizeof path);
    auto_clear PGresult *found = restored_ask(restored, database, RESTORE_NEEDS_LIBRARIES_SQL, NULL);
    bool has_all = found != NULL;
    for (int i = 0; has_all && i < PQntuples(found); i++) {
        struct need need = {.kind = NEED_LIBRARY};
        STR_SET(need.name, "%s", row_text(found, i, "name"));
        STR_ADD(need.state, "%s%s%s", row_text(found, i, "path"), path[0] != '\0' ? ":" : "", path);
        STR_SET(need.user, "the database %s", database);
        has_all = add_need(kept, &need);
    }
    return has_all;
}

/* A database without its locale admits nobody. The list of locales covers that. */
static status search_databases(const struct restored *restored, struct kept *kept, struct error *error) {
    const char *sql = pg_has(layout_read_major(restored->directory), PG_DATABASE_COLLATION_VERSION)
                          ? RESTORE_NEEDS_CHANGED_COLLATIONS_SQL " UNION ALL " RESTORE_NEEDS_CHANGED_DEFAULT_SQL
                          : RESTORE_NEEDS_CHANGED_COLLATIONS_SQL;
    auto_clear PGresult *names =
        restored_ask(restored, "postgres", "SELECT datname FROM pg_database " OPEN_DATABASES, error);
    if (names == NULL)
        return FAILED;
    kept->has_all_libraries = true;
    for (int i = 0; i < PQntuples(names) && !restored_is_interrupted(); i++) {
        const char *database = row_text(names, i, ONLY_COLUMN);
        if (!list_libraries(restored, database, kept))
            kept->has_all_libraries = false;
        if (kept->outdated[0] != '\0' || strcmp(database, "template1") == 0)
            continue;
        auto_clear PGresult *found = restored_ask(restored, database, sql, NULL);
        if (PQntuples(found) > 0)
            STR_SET(kept->outdated, "%s", database);
    }
    return restored_is_interrupted() ? error_set(error, "interrupted; nothing was changed") : OK;
}

status restore_needs_ask(const struct restored *restored, struct kept *kept, struct error *error) {
    list_settings(restored, kept);
    return list_locales(restored, kept, error) == OK ? search_databases(restored, kept, error) : FAILED;
}

/* ---- the data that waits ---- */

/* `setting` is "name=value". With a real data directory, postgres would also judge its postgresql.auto.conf. */
static bool is_accepted(const char *programs, const char *setting) {
    const char *const argv[] = {STR_FORMAT("%s/postgres", programs),
                                "-C",
                                "port",
                                "-D",
                                programs,
                                "-c",
                                "config_file=/dev/null",
                                "-c",
                                setting,
                                NULL};
    char answer[256];
    return run_and_read_end(argv, answer, sizeof answer, NULL) == OK;
}

/* The files and the preloaded libraries of settings are tried with those settings
 * (tasks/backup/whole/restore_settings.h). The backup's list is not in the WAL, so the replayed databases know their
 * libraries better. */
static void find_lacks(struct host_lacks *ret_lacks, const struct backups *backups, const struct kept *kept) {
    const char *directory = KEPT_DIRECTORY(backups);
    char programs[PATH_MAX];
    auto_free char *needs = NULL, *listed = file_read(STR_FORMAT("%s/" NEEDS_FILE, directory));
    struct need need;
    FILE *out = STR_STREAM_REQUIRED(&needs);
    for (const char *at = listed; at != NULL && (at = need_read(at, &need)) != NULL;)
        if (need.kind != NEED_LIBRARY || need.database == 0 || !kept->has_all_libraries)
            need_print(out, &need);
    fputs(kept->needs, out);
    fclose(out);
    restored_programs(programs, sizeof programs, backups->config, directory);
    bool finds_libraries = library_is_installed(programs, NULL, "pgoutput");
    if (!finds_libraries)
        fputs("ttorch: warning: could not find PostgreSQL's libraries, so those of extensions are not checked\n",
              stderr);
    join_find_lacks(ret_lacks, needs, finds_libraries ? programs : NULL, true);
    for (const char *at = kept->needs; (at = need_read(at, &need)) != NULL;)
        if (need.kind == NEED_SETTING && !is_accepted(programs, need.name))
            STR_ADD(ret_lacks->missing, "%sthe time zone or locale for the server's %s%s",
                    ret_lacks->missing[0] != '\0' ? "; " : "", need.name,
                    str_starts_with(need.name, "timezone=") ? STR_FORMAT(" (%s)", packages_install_time_zones().text)
                                                            : "");
}

status restore_needs_check(const struct backups *backups, const struct kept *kept, bool accepts, struct error *error) {
    struct host_lacks lacks;
    char list[KEPT_LIST_MAX];
    find_lacks(&lacks, backups, kept);
    bool sorts_otherwise = lacks.other_glibc[0] != '\0' || kept->outdated[0] != '\0';
    fflush(stdout);
    if (lacks.missing[0] != '\0')
        fprintf(stderr, "ttorch: warning: this host lacks %s\n", lacks.missing);
    if (lacks.other_glibc[0] != '\0')
        fprintf(stderr, "ttorch: warning: the backup was made with glibc %s, and this host has %s\n", lacks.other_glibc,
                gnu_get_libc_version());
    else if (sorts_otherwise)
        fprintf(stderr, "ttorch: warning: a collation of the database %s has another version than this host's\n",
                kept->outdated);
    if (sorts_otherwise)
        fputs("hint: If this host sorts text in another order, queries miss rows and unique indexes accept duplicates. "
              "Restore on a host like the one that was primary at the target. Or keep applications, subscriptions and "
              "jobs stopped until you have rebuilt the indexes: OS_UPGRADE.md, steps 2 and 3.\n",
              stderr);
    if (accepts || (!sorts_otherwise && lacks.missing[0] == '\0'))
        return OK;
    kept_list_directories(backups, kept, list);
    error_set(error, "the restore has stopped, and has replaced nothing: this host does not fit the restored data");
    return error_hint(error,
                      "Correct that, or add --accept-problems, and run: ttorch backup restore --continue. Otherwise "
                      "remove %s",
                      list);
}

/* ---- the plan ---- */

/* Of the repository's PostgreSQL; 0 = unknown. */
static int64_t find_identifier(const struct backups *backups) {
    struct archive_place place;
    struct error unknown;
    return backups_find_archive(backups, 0, &place, &unknown) == OK ? (int64_t)place.last_identifier : 0;
}

bool whole_takes_settings(const struct backups *backups, const struct kept *kept) {
    uint64_t present = 0;
    (void)lineage_read_identifier(backups, &present);
    return kept->is_foreign &&
           (present != (uint64_t)kept->system_identifier || restore_settings_began_here(backups->config));
}

const char *whole_answering_primary(const struct cluster_status *cluster) {
    const struct member_status *primary = status_member(cluster, cluster->primary);
    return member_answers(primary) ? primary->name : "";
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

/* The cluster would refuse the restored data for this reason, but only after the whole backup was fetched. */
static status check_members(const struct cluster_status *own, const struct kept *kept, struct error *error) {
    unsigned count = 0;
    for (const struct member_status *member = own->members; member < own->members_end; member++)
        count += holds_data(member);
    bool is_same = (uint64_t)kept->system_identifier == strtoull(text_of(own->backup, "system_identifier"), NULL, 10);
    if (!kept->is_foreign || is_same || count < 2 || own->stranded)
        return OK;
    return error_set_hint(error, "For a staging copy on all members, run: ttorch backup stage", RESTORE_HAS_OTHERS);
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

status whole_plan_make(struct restore_plan *ret_plan, struct kept *ret_kept, const struct client *client,
                       const struct backups *backups, const struct cluster_status *own,
                       const struct restore_target *target, bool is_staging, bool accepts_problems,
                       struct error *error) {
    if (check_next(backups, error) != OK || restore_plan_make(ret_plan, backups, client, target, error) != OK)
        return FAILED;
    struct kept kept = {.followed = ret_plan->lineage->line.newest, .is_foreign = ret_plan->lineage->is_foreign};
    STR_SET(kept.target, "%s%s", strcmp(target->type, "xid") == 0 ? "just after transaction " : "",
            target->value != NULL ? target->value : "the end of its archive");
    kept.system_identifier = kept.is_foreign ? find_identifier(backups) : 0;
    status result = is_staging ? OK : check_members(own, &kept, error);
    if (result == OK)
        result = choose_new_timeline(own, ret_plan, error);
    if (result == OK)
        result = check_version(backups, ret_plan, error);
    if (result == OK && !kept.is_foreign && !accepts_problems)
        result = check_order(own, error);
    if (result == OK && !kept.is_foreign && restore_rules_check(backups, whole_answering_primary(own), error) != OK)
        result = restore_rules_advise(whole_answering_primary(own), error);
    if (result == OK)
        *ret_kept = kept;
    else
        restore_plan_free(ret_plan);
    return result;
}

status whole_check_still_latest(const struct client *client, const struct backups *backups, struct restore_plan *plan,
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
