/* A PostgreSQL of its own, made of a backup and the archive, beside the member's. It runs in a sandbox
 * (tasks/backup/restore/sandboxed.h), without background workers. Nobody reaches it but over its socket in its own
 * directory.
 */
#pragma once
#include <libpq-fe.h>

#include "base/str.h"
#include "tasks/backup/restore/inherited.h"
#include "tasks/backup/restore/restore_plan.h"
#include "tasks/backup/restore/sandboxed.h"

struct restored {
    const struct backups *backups;
    char directory[PATH_MAX - 64];
    char tablespaces[PATH_MAX - 32]; /* the directory beside it that has them */
    char programs[PATH_MAX - 64];    /* of its PostgreSQL */
    const char *superuser;
    struct inherited inherited;
    struct supervisor sandboxed;
    bool is_live;          /* sessions go to the member's own standby, and `directory` is empty */
    bool has_begun;        /* to fetch the backup, and had room. Other failures are those of this host */
    uint64_t archived_lsn; /* where the archive ended before the replay */
    uint64_t gap_lsn;      /* the replay has ended here, before its target and the archive's end; 0 = it has not */
};

/* Where the programs of the PostgreSQL are that this data directory is of. */
void restored_programs(char *ret_directory, size_t size, const struct config *config, const char *data_directory);
/* The path of a file in the restored directory. It is valid until the end of the enclosing block. */
#define RESTORED_PATH(restored, name) STR_FORMAT("%s/%s", (restored)->directory, name)

/* One restore at a time on this host for each `name` ("restored", "restore", "drill"): held until this process has
 * ended, and what it made is removed. Removes what an earlier one has left. */
status restored_lock(const struct backups *backups, const char *name, struct error *error) must_check;
/* Removes what is left of all that has ended. Nothing happens to a restore that is under way. */
void restored_clean(const struct backups *backups);

/* Restores into `<data directory>.NAME`, starts it, and waits until it has replayed its WAL. The caller
 * has the lock of that name. After a failure nothing is left. It begins again if the backup turns out to be later than
 * the target, or if the replay has ended within a statement such as DROP DATABASE. The copy has a watcher
 * (tasks/backup/restore/watcher.h) until restored_remove, or until the caller keeps the files with watcher_stop. */
status restored_make(struct restored *ret_restored, const struct backups *backups, const char *name,
                     const struct restore_plan *plan, struct error *error) must_check;
/* The same place and watcher, for reading the member's own standby. restored_remove must follow. */
status restored_begin_live(struct restored *ret_restored, const struct backups *backups, const char *name,
                           struct error *error) must_check;
/* Copies that standby, whose replay must be stopped, and ends the copy's recovery where the standby is. */
status restored_copy_live(struct restored *restored, bool admits_sessions, struct error *error) must_check;
/* FAILED if a restore to the end of the archive has ended at a gap in it. The copy works, but lacks later commits. */
status restored_check_complete(const struct restored *restored, struct error *error) must_check;
/* Rolls back the transactions that were prepared, and not committed, at the target. Their locks would block a dump or a
 * check forever. */
status restored_roll_back_prepared(const struct restored *restored, struct error *error) must_check;
/* Lists the databases that admit sessions. NULL with an error; else PQclear the result. */
PGresult *restored_list_databases(const struct restored *restored, struct error *error);
/* Runs the SQL in each of them. */
status restored_run_in_all(const struct restored *restored, const char *sql, struct error *error) must_check;
/* FAILED if a database cannot be used, because it was being dropped at the target. NULL asks about every database. */
status restored_check_databases(const struct restored *restored, const char *database, struct error *error) must_check;
/* Stops it, and leaves its files. */
status restored_stop(struct restored *restored, struct error *error) must_check;
/* Ends it, and removes its files. */
void restored_remove(struct restored *restored);

/* NULL with an error if it does not answer; else PQfinish it. */
PGconn *restored_connect(const struct restored *restored, const char *database, struct error *error);
/* Runs one statement. NULL with an error if that fails; else PQclear the result. */
PGresult *restored_ask(const struct restored *restored, const char *database, const char *sql, struct error *error);
/* `argv` begins with a program of PostgreSQL; host and user are added behind it. It writes its results to the
 * descriptor `output`; with -1 they become part of the error. */
status restored_run(const struct restored *restored, const char *const argv[], int output,
                    struct error *error) must_check;

/* From now on ^C does not end the program, but restored_is_interrupted is true after it. restored_make calls this. */
void restored_catch_interrupts(void);
bool restored_is_interrupted(void);
bool restored_must_end(void); /* after ^C, or because the disk is nearly full */
