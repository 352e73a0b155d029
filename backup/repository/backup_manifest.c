#include "backup/repository/backup_manifest.h"

#include "backup/repository/backup_expiry.h"
#include "backup/repository/backup_manifest.sql.h"
#include "backup/repository/backup_primary.h"
#include "base/str.h"
#include "model/sql_remedy.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/sql_text.h"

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
    PGconn *connection = backup_connect_here(backups->config);
    PGresult *found = db_ask(connection, BACKUP_MANIFEST_SPOILING_DATABASE_SQL, NULL, NULL);
    if (PQntuples(found) > 0) {
        const char *name = row_text(found, 0, "name");
        sql_owned char *sql = sql_format("ALTER DATABASE %s RENAME TO db_%s", name, row_text(found, 0, "oid"));
        (void)error_set(
            error, "pgBackRest cannot load the backup's manifest, as the name of the database %s has a line end", name);
        (void)error_hint(error, "Rename it: %s", sql_remedy(NULL, NULL, sql).text);
        remove_backup(backups, label);
    }
    PQclear(found);
    PQfinish(connection);
    return FAILED;
}
