#include "tasks/backup/repository/backup_primary.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/platform/layout.h"
#include "base/str.h"
#include "client/waiter.h"
#include "model/backup_access.h"
#include "net/row.h"
#include "net/sql.h"
#include "postgres/db.h"
#include "tasks/backup/repository/archive_wal.h"
#include "tasks/backup/repository/backup_primary.sql.h"
#include "tasks/backup/repository/backup_remote.h"
#include "tasks/backup/repository/repository_url.h"

#define ARCHIVER_IDLE msec(15000) /* for each file, however many wait; after an outage there can be thousands */

/* ---- the repository ---- */

/* pgBackRest has no public command that only tries to write. An object store reports that with the backup itself. */
static status check_writable(const struct backups *backups, struct error *error) {
    static const char *const parts[] = {"archive", "backup"};
    char directory[PATH_MAX];
    auto_free char *settings = file_read(backups->settings);
    bool is_directory = settings != NULL && repository_url_directory(settings, directory, sizeof directory);
    for (size_t i = 0; is_directory && i < sizeof parts / sizeof *parts; i++) {
        const char *path = STR_FORMAT("%s/%s/%s", directory, parts[i], backups->stanza);
        if (faccessat(AT_FDCWD, path, W_OK, AT_EACCESS) != 0 && errno != ENOENT)
            return error_set(error, "could not write to the repository: %s: %s", strerror(errno), path);
    }
    return OK;
}

status backup_try_repository(const struct backups *backups, struct error *error) {
    char state[BACKUP_STATE_MAX];
    return backups_read_state(backups, state, error) == OK ? check_writable(backups, error) : FAILED;
}

status backup_compare_repository(const struct backups *backups, const struct cluster_status *own, struct error *error) {
    char state[BACKUP_STATE_MAX];
    if (status_member(own, own->primary)->protocol < PROTOCOL_OF_GRANTS)
        return OK; /* release 0.3 does not know the request; without the primary's WAL, the backup itself fails */
    if (backups_read_state(backups, state, error) != OK)
        return FAILED;
    return backup_remote_ask(backups->config, own->primary, STR_FORMAT(REPOSITORY_CHECK "%s", state), error);
}

static status compare_as_primary(const struct backups *backups, const char *theirs, struct error *error) {
    char state[BACKUP_STATE_MAX];
    if (backups_read_state(backups, state, error) != OK || check_writable(backups, error) != OK)
        return FAILED;
    return strcmp(state, theirs) == 0 ? OK : error_set(error, "it and the standby do not see the same repository");
}

/* A standby of release 0.3 has written a file. Without --raw, pgBackRest refuses to read it from an encrypted
 * repository. */
static status find_file_of(const struct backups *backups, const char *standby, struct error *error) {
    const char *const options[] = {"--io-timeout=3", "--raw", STR_FORMAT("ttorch.%s", standby), NULL};
    if (backups_run(backups, "repo-get", options, error) == OK)
        return OK;
    return error_set(error, "%s and %s do not see the same repository", standby, backups->config->member);
}

/* ---- the archive ---- */

PGconn *backup_connect_here(const struct config *config) {
    return sql_connect(&(struct sql_login){.role = SQL_SUPERUSER,
                                           .host = config->postgresql.socket_directory,
                                           .port = STR_FORMAT("%u", config->postgresql.port),
                                           .user = config->postgresql.superuser,
                                           .database = "postgres",
                                           .major = layout_read_major(config->postgresql.data_directory)});
}

/* PostgreSQL also takes a command that keeps nothing for a success. A copy has such a one until it is claimed. */
static status check_archived(const struct backups *backups, const char *segment, struct error *error) {
    bool is_there = false;
    if (backups->is_read_only)
        return OK;
    const char *path = STR_FORMAT("%s/ttorchd.segment-%d", backups->config->data_directory, (int)getpid());
    status result = archive_get(backups, backups->config->postgresql.data_directory, segment, path, &is_there, error);
    unlink(path);
    return result != OK || is_there ? result : error_set(error, "archive_command does not write into the repository");
}

/* A restore to a time ends at the first commit after it. So there must be one. */
static status switch_and_wait(const struct backups *backups, PGconn *connection, struct error *error) {
    db_run_unchecked(connection, "SELECT pg_current_xact_id()");
    auto_clear PGresult *segment = db_ask(connection, "SELECT pg_walfile_name(pg_switch_wal())", NULL, NULL);
    if (segment == NULL)
        return error_set(error, "%s", PQerrorMessage(connection));
    const char *name = row_text(segment, 0, ONLY_COLUMN);
    sql_owned char *sql = BACKUP_PRIMARY_WAITING_SQL(STR_FORMAT("%s.ready", name));
    bool waits = true;
    for (struct waiter waiter = waiter_within(ARCHIVER_IDLE); waits && waiter_next(&waiter);) {
        auto_clear PGresult *count = db_ask(connection, sql, NULL, NULL);
        waits = count != NULL && row_number(count, 0, "segments") > 0;
        if (waits)
            waiter_note_progress(&waiter, (int64_t)row_number(count, 0, "earlier"));
    }
    return waits ? error_set(error, "archive_command fails, or is slow") : check_archived(backups, name, error);
}

static status archive_as_primary(const struct backups *backups, struct error *error) {
    auto_finish PGconn *connection = backup_connect_here(backups->config);
    return switch_and_wait(backups, connection, error);
}

void backup_warn_unarchived(const char *why) {
    fflush(stdout);
    fprintf(stderr, "ttorch: warning: %s, so the archive can lack recent commits\n", why);
}

status backup_archive_all(const struct backups *backups, const char *primary, struct error *error) {
    return strcmp(primary, backups->config->member) == 0
               ? archive_as_primary(backups, error)
               : backup_remote_ask(backups->config, primary, "archive", error);
}

void backup_archive_now(const struct backups *backups, const char *primary) {
    struct error error;
    if (*primary == '\0') {
        backup_warn_unarchived("this host reaches no primary");
        return;
    }
    if (backup_archive_all(backups, primary, &error) != OK)
        fprintf(stderr,
                "ttorch: warning: %s has not archived its latest WAL, so the archive can lack recent commits: %.*s\n",
                primary, (int)strcspn(error.text, "\n"), error.text);
}

int backup_help_standby(const struct backups *backups, const char *what) {
    struct error error;
    char standby[NAME_MAX_LENGTH + 1];
    status result;
    if (str_starts_with(what, REPOSITORY_CHECK))
        result = compare_as_primary(backups, what + strlen(REPOSITORY_CHECK), &error);
    else if (sscanf(what, "try:%31s", standby) == 1)
        result = find_file_of(backups, standby, &error);
    else
        result = archive_as_primary(backups, &error);
    puts(result == OK ? "done" : error.text);
    return EXIT_SUCCESS;
}
