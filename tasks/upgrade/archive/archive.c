#include "tasks/upgrade/archive/archive.h"

#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/platform/subtree.h"
#include "base/process/subprocess.h"
#include "base/str.h"
#include "base/time.h"
#include "tasks/upgrade/archive/archive.sql.h"
#include "tasks/upgrade/side/server.h"

#define EXIT_UNKNOWN_POSTGRES 46         /* pgBackRest's VersionNotSupportedError */
#define LAST_WAIT             msec(4000) /* by then pgctl has ended the archiver */
#define COUNT_EVERY           msec(1000) /* a count reads the whole directory */
#define LOOK_EVERY_MS         5
#define NAME_SIZE             64
#define REMEDY                                                                                                         \
    "Remove the cause that PostgreSQL's log on the primary names. If a backup has failed, run \"ttorch backup now\". " \
    "Then switch again."

static bool is_archiving; /* the live server, when this process asked */

bool archive_knows_postgres(const struct config *config, const char *data_directory) {
    char output[4096];
    const char *scratch = STR_FORMAT("%s/pgbackrest.trial-%d", config->data_directory, (int)getpid());
    const char *const argv[] = {"pgbackrest",
                                "stanza-create",
                                "--no-config",
                                "--no-online",
                                "--stanza=trial",
                                "--repo1-type=posix",
                                "--log-level-file=off",
                                "--log-level-console=off",
                                STR_FORMAT("--repo1-path=%s", scratch),
                                STR_FORMAT("--lock-path=%s", scratch),
                                STR_FORMAT("--pg1-path=%s", data_directory),
                                NULL};
    int code = subprocess_ask(argv, STREAM_KEPT, output, sizeof output, NULL);
    (void)!subtree_remove(scratch, NULL);
    return code != EXIT_UNKNOWN_POSTGRES;
}

status archive_check_program(const struct task *task, struct error *error) {
    if (!file_exists(STR_FORMAT("%s/pgbackrest.conf", task->config->data_directory)) ||
        archive_knows_postgres(task->config, task->side.data_directory))
        return OK;
    return error_set_hint(error, NEWER_PGBACKREST,
                          "the pgBackRest of this host does not support PostgreSQL %u, so backups would end",
                          task->side.major);
}

/* Finds the last file that waits for the archiver. Returns false if there is none. */
static bool find_waiting(const struct task *task, char ret_name[static NAME_SIZE]) {
    const char *marks = STR_FORMAT("%s/pg_wal/archive_status", task->live.data_directory);
    ret_name[0] = '\0';
    DIRECTORY_FOREACH(entry, marks) {
        const char *suffix = strrchr(entry.name, '.');
        if (suffix != NULL && strcmp(suffix, ".ready") == 0 && strcmp(entry.name, ret_name) > 0)
            str_print(ret_name, NAME_SIZE, "%.*s", (int)(suffix - entry.name), entry.name);
    }
    return ret_name[0] != '\0';
}

static bool await_file(struct task *task, const char *name, nsec deadline) {
    const char *mark = STR_FORMAT("%s/pg_wal/archive_status/%s.ready", task->live.data_directory, name);
    task_step(task, "waiting for the WAL archive");
    while (file_exists(mark) && time_now() < deadline)
        task_wait(task, LOOK_EVERY_MS);
    return !file_exists(mark);
}

/* Counts the files that wait for the archiver, up to `last`. */
static unsigned count_waiting(const struct task *task, const char *last) {
    const char *marks = STR_FORMAT("%s/pg_wal/archive_status", task->live.data_directory);
    unsigned count = 0;
    DIRECTORY_FOREACH(entry, marks) {
        count += strstr(entry.name, ".ready") != NULL && strncmp(entry.name, last, strlen(last)) <= 0;
    }
    return count;
}

static bool await_backlog(struct task *task, const char *last, nsec patience) {
    unsigned left = count_waiting(task, last);
    for (nsec progress_at = time_now(); !await_file(task, last, time_now() + COUNT_EVERY);) {
        unsigned before = left;
        left = count_waiting(task, last);
        if (left < before)
            progress_at = time_now();
        else if (time_now() >= progress_at + patience)
            return false;
    }
    return true;
}

status archive_await_recent(struct task *task, unsigned wait_ms, struct error *error) {
    char name[NAME_SIZE];
    uint64_t is_on;
    if (server_ask(&task->live, ARCHIVE_IS_ON_SQL, &is_on, error) != OK)
        return FAILED;
    is_archiving = is_on != 0;
    if (!is_archiving || !find_waiting(task, name) || await_backlog(task, name, msec(wait_ms)))
        return OK;
    return error_set_hint(error, REMEDY, "the archive has not accepted %s within %u s, and would never get it", name,
                          wait_ms / 1000);
}

status archive_await_last(struct task *task, struct error *error) {
    char name[NAME_SIZE];
    for (nsec deadline = time_now() + LAST_WAIT; is_archiving && find_waiting(task, name);)
        if (!await_file(task, name, deadline))
            return error_set_hint(error, REMEDY, "the archive has not accepted %s, the last WAL of PostgreSQL %u", name,
                                  task->live.major);
    return OK;
}
