#include "tasks/backup/repository/backup_damage.h"

#include <stdio.h>
#include <unistd.h>

#include "base/str.h"
#include "base/time.h"
#include "client/cluster_status.h"
#include "client/waiter.h"
#include "model/sql_remedy.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/sql_text.h"
#include "tasks/backup/repository/backup_damage.sql.h"
#include "tasks/backup/repository/backup_expiry.h"
#include "tasks/backup/repository/backup_primary.h"

#define ERROR_OF_LOCK "ERROR: [050]" /* pgBackRest's */
#define EXITS_WITHIN  msec(1800)
#define LOCK_AGAIN_S  2
#define LOCK_TRIES    15

bool backup_damage_is_open(const struct backup_set *set) {
    return set->is_damaged && !set->is_repaired && !set->is_elsewhere;
}

const struct backup_set *backup_damage_find(const struct backup_set *sets, unsigned count) {
    for (unsigned i = 0; i < count; i++)
        if (backup_damage_is_open(&sets[i]))
            return &sets[i];
    return NULL;
}

const char *backup_damage_words(const struct backup_set *set) {
    if (set->has_bad_pages)
        return "pages with wrong checksums";
    return set->is_unrestorable ? "failed a restore test" : "lost its manifest";
}

/* From the best state to the worst. */
enum manifest { MANIFEST_THERE, MANIFEST_ONLY_COPY, MANIFEST_UNKNOWN, MANIFEST_LOST };

static enum manifest list_manifest(const struct backups *backups, const char *label, int length, struct error *error) {
    char names[4096];
    const char *path = STR_FORMAT("backup/%s/%.*s", backups->stanza, length, label);
    const char *const options[] = {"--filter=^backup[.]manifest([.]copy)?$", path, NULL};
    if (backups_read(backups, "repo-ls", options, names, sizeof names, error) != OK)
        return MANIFEST_UNKNOWN;
    if (strstr(names, "backup.manifest\n") != NULL)
        return MANIFEST_THERE;
    return strstr(names, "backup.manifest") != NULL ? MANIFEST_ONLY_COPY : MANIFEST_LOST;
}

/* A volume that is not mounted gives an empty listing, too. So a loss counts only if the catalogue is there between two
 * such listings. */
static enum manifest find_manifest(const struct backups *backups, const char *label, int length, struct error *error) {
    char names[64];
    enum manifest found = list_manifest(backups, label, length, error);
    if (found != MANIFEST_LOST)
        return found;
    const char *path = STR_FORMAT("backup/%s", backups->stanza);
    const char *const options[] = {"--filter=^backup[.]info([.]copy)?$", path, NULL};
    if (backups_read(backups, "repo-ls", options, names, sizeof names, error) != OK)
        return MANIFEST_UNKNOWN;
    if (names[0] != '\0')
        return list_manifest(backups, label, length, error);
    (void)error_set(error, "the repository has no %s/backup.info now; check that it is mounted", path);
    return MANIFEST_UNKNOWN;
}

/* The worse one of this backup's and its full backup's. */
static enum manifest find_manifests(const struct backups *backups, const struct backup_set *set) {
    struct error error;
    int length = (int)strlen(set->label);
    enum manifest own = find_manifest(backups, set->label, length, &error);
    enum manifest full =
        length > FULL_LABEL_LENGTH ? find_manifest(backups, set->label, FULL_LABEL_LENGTH, &error) : own;
    return own > full ? own : full;
}

bool backup_damage_has_manifests(const struct backups *backups, const struct backup_set *set) {
    enum manifest found = find_manifests(backups, set);
    return (found == MANIFEST_UNKNOWN ? find_manifests(backups, set) : found) < MANIFEST_UNKNOWN;
}

status backup_damage_check_last(const struct backups *backups, bool *ret_needs_full, struct error *error) {
    struct backup_set last = {.label = ""};
    if (backups_find_last(backups, &last, error) != OK)
        return FAILED;
    const int lengths[] = {(int)strlen(last.label), FULL_LABEL_LENGTH};
    *ret_needs_full = last.is_damaged;
    for (size_t i = 0; last.label[0] != '\0' && i < sizeof lengths / sizeof *lengths; i++) {
        enum manifest manifest = find_manifest(backups, last.label, lengths[i], error);
        if (manifest == MANIFEST_UNKNOWN)
            return FAILED;
        if (manifest == MANIFEST_ONLY_COPY)
            return error_set(error,
                             "pgBackRest would remove %.*s, which has lost its backup.manifest; copy "
                             "backup.manifest.copy to that name",
                             lengths[i], last.label);
        *ret_needs_full = *ret_needs_full || manifest == MANIFEST_LOST;
    }
    bool loads = true;
    if (last.label[0] != '\0' && !*ret_needs_full && backups_try_manifest(backups, last.label, &loads, error) != OK)
        return FAILED;
    *ret_needs_full = *ret_needs_full || !loads;
    return OK;
}

void backup_damage_look_for_manifests(const struct backups *backups, struct backup_set *sets, unsigned count) {
    for (unsigned i = count; i-- > 0 && (sets[i].is_elsewhere || find_manifests(backups, &sets[i]) == MANIFEST_LOST);)
        if (!sets[i].is_elsewhere)
            sets[i].is_damaged = sets[i].lacks_manifest = true;
}

/* An empty value removes an annotation. What an operator has said of earlier damage does not cover a new failure. The
 * user's own pgBackRest can hold the lock. A lock file that cannot be opened gives the same error, and for good. */
status backup_damage_mark_unrestorable(const struct backups *backups, const char *label, bool is_unrestorable,
                                       struct error *error) {
    const char *set = STR_FORMAT("--set=%.*s", FULL_LABEL_LENGTH, label);
    const char *const mark[] = {FIRST_REPOSITORY, set, "--annotation=" BACKUP_UNRESTORABLE "=yes",
                                "--annotation=" BACKUP_REPAIRED "=", NULL};
    const char *const unmark[] = {FIRST_REPOSITORY, set, "--annotation=" BACKUP_UNRESTORABLE "=", NULL};
    for (unsigned tries = 1; backup_damage_check_last(backups, &(bool){false}, error) == OK; tries++) {
        if (backups_run(backups, "annotate", is_unrestorable ? mark : unmark, error) == OK)
            return OK;
        if (strstr(error->text, ERROR_OF_LOCK) == NULL || tries == LOCK_TRIES || sleep(LOCK_AGAIN_S) != 0)
            break;
    }
    return FAILED;
}

/* pgBackRest locks only the hosts of a backup, and a backup ends by writing the catalogue as it was at its beginning.
 */
static status check_no_backup_runs(const struct client *client, struct error *error) {
    auto_status *cluster = NULL;
    status result = OK;
    if (status_get(client, &cluster, NULL) != OK)
        return error_set_hint(error, "Start ttorchd on this host.", "could not find out whether a backup is running");
    if (!cluster->fresh)
        result = error_set_hint(error, "Run this on a member that has contact with the majority.",
                                "could not find out whether a backup is running");
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (member->backs_up)
            result = error_set_hint(error, "Run this command again when it has ended.",
                                    "a backup or restore test is running on %s, and could undo this", member->name);
    }
    return result;
}

status backup_damage_wait_for_backups(const struct client *client, struct error *error) {
    for (nsec deadline = time_now() + EXITS_WITHIN; check_no_backup_runs(client, error) != OK; waiter_pause(msec(100)))
        if (time_now() >= deadline)
            return FAILED;
    return OK;
}

/* Marks only the backups that the plan has named. */
static status mark_all(const struct backups *backups, const struct backup_set *sets, unsigned count,
                       struct error *error) {
    for (unsigned i = 0; i < count; i++) {
        const char *set = STR_FORMAT("--set=%s", sets[i].label);
        const char *const options[] = {FIRST_REPOSITORY, set, "--annotation=" BACKUP_REPAIRED "=yes", NULL};
        if (backup_damage_is_open(&sets[i]) && backups_run(backups, "annotate", options, error) != OK)
            return FAILED;
    }
    return OK;
}

status backup_damage_mark_repaired(const struct backups *backups, const struct backup_set *sets, unsigned count,
                                   struct error *error) {
    const struct client client = backups_client(backups);
    auto_free struct backup_set *after = NULL;
    if (backup_damage_wait_for_backups(&client, error) != OK ||
        backup_damage_check_last(backups, &(bool){false}, error) != OK)
        return FAILED;
    if (mark_all(backups, sets, count, error) != OK || check_no_backup_runs(&client, error) != OK ||
        backups_list_with(backups, NEEDS_CATALOGUE, &after, &count, error) != OK)
        return error_prefix(error, "the mark may be written, so that old backups can expire");
    if (backup_damage_find(after, count) != NULL)
        return error_set_hint(error, "Run this command again.",
                              "a backup has ended meanwhile, and the repository still has damage that is not marked");
    return OK;
}

/* pgBackRest can report success for a backup whose manifest it cannot load again. It writes the names of databases into
 * that file as they are, also with a line end. No restore can use such a backup, and no other backup can build on it.
 */

#define KEEP_ALL_WAL "--repo1-retention-archive=9999999" /* `expire` would also apply the retention of WAL */

/* pgBackRest refuses to remove the only full backup. The next backup is then a full one. */
static void remove_backup(const struct backups *backups, const char *label) {
    struct error error;
    const char *const options[] = {FIRST_REPOSITORY, STR_FORMAT("--set=%s", label), KEEP_ALL_WAL, NULL};
    if (backups_run(backups, "expire", options, &error) != OK)
        fprintf(stderr, "ttorch: warning: could not remove the unusable backup %s: %s\n", label, error.text);
}

status backup_manifest_check_new(const struct backups *backups, const char *label, struct error *error) {
    bool loads;
    if (backups_try_manifest(backups, label, &loads, error) != OK)
        return FAILED;
    if (loads)
        return OK;
    (void)error_set(error, "pgBackRest cannot load the manifest of its new backup %s", label);
    auto_finish PGconn *connection = backup_connect_here(backups->config);
    auto_clear PGresult *found = db_ask(connection, BACKUP_DAMAGE_SPOILING_DATABASE_SQL, NULL, NULL);
    if (PQntuples(found) > 0) {
        const char *name = row_text(found, 0, "name");
        sql_owned char *sql = sql_format("ALTER DATABASE %s RENAME TO db_%s", name, row_text(found, 0, "oid"));
        (void)error_set(
            error, "pgBackRest cannot load the backup's manifest, as the name of the database %s has a line end", name);
        (void)error_hint(error, "Rename it: %s", sql_remedy(NULL, NULL, sql).text);
        remove_backup(backups, label);
    }
    return FAILED;
}
