#include "tasks/upgrade/side/clone.h"

#include <errno.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/platform/subtree.h"
#include "base/str.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/waldir.h"
#include "tasks/upgrade/side/clone.sql.h"
#include "tasks/upgrade/side/tool.h"

/* Lists the places outside of the home, one on each line, before anything is written to them. */
#define PLACES(task) side_path((task)->config, "places", (char[PATH_MAX]){""})

#define RATE_MIN_KB 32 /* of pg_basebackup */

void clone_find_copy(const struct task *task, struct pg_server *ret_copy) {
    *ret_copy = task->side;
    ret_copy->major = task->live.major;
    memcpy(ret_copy->programs, task->live.programs, sizeof ret_copy->programs);
    side_path(task->config, SIDE_COPY, ret_copy->data_directory);
}

/* ---- places ---- */

static void read_places(const struct task *task, struct paths *places) {
    auto_free char *text = file_read(PLACES(task));
    for (const char *line = text; line != NULL && *line != '\0'; line = str_next_line(line)) {
        const char *path = STR_FORMAT("%.*s", (int)strcspn(line, "\n"), line);
        if (place_is_ours(path))
            paths_add(places, path);
    }
}

static status write_places(const struct task *task, const struct paths *places, struct error *error) {
    auto_free char *text = memory_zeroed((size_t)(places->count + 1) * (PATH_MAX + 1));
    for (unsigned i = 0; i < places->count; i++)
        str_append(text, (size_t)(places->count + 1) * (PATH_MAX + 1), "%s\n", places->list[i]);
    return file_write(PLACES(task), 0600, text, error);
}

status clone_place_wal(const struct task *task, char ret_path[static PATH_MAX], struct error *error) {
    auto_paths struct paths places = {0};
    read_places(task, &places);
    if (!waldir_of_clone(ret_path, &places, task->config->postgresql.data_directory, task->config->member,
                         task->order.data_id))
        ret_path[0] = '\0';
    return ret_path[0] != '\0' ? write_places(task, &places, error) : OK;
}

status clone_forget_places(const struct task *task, struct error *error) {
    return path_remove(PLACES(task), error) == OK ? file_sync_directory(PLACES(task), error) : FAILED;
}

static status remove_places(const struct task *task, struct error *error) {
    auto_paths struct paths places = {0}, unused = {0};
    status result = OK;
    read_places(task, &places);
    tablespaces_of_unfinished(&unused, &places, task->config->postgresql.data_directory);
    for (unsigned i = 0; result == OK && i < unused.count; i++)
        result = subtree_remove(unused.list[i], error);
    return result;
}

/* A place counts as used as long as a data directory has a link to it. */
status clone_remove_home(const struct task *task, struct error *error) {
    const struct config *config = task->config;
    if (!side_exists(config))
        return OK;
    if (side_write_mark(config, 0, error) != OK || side_stop(config, SIDE_COPY, false, error) != OK ||
        side_remove_data(config, SIDE_DATA, error) != OK || side_remove_data(config, SIDE_COPY, error) != OK ||
        remove_places(task, error) != OK)
        return FAILED;
    return side_remove(config, error);
}

status clone_renew_home(const struct task *task, struct error *error) {
    char home[PATH_MAX];
    if (clone_remove_home(task, error) != OK)
        return FAILED;
    if (!path_create_directory(side_path(task->config, "", home), 0700))
        return error_set(error, "could not create %s: %s", home, strerror(errno));
    return file_sync_directory(home, error);
}

/* ---- pg_basebackup ---- */

struct copying {
    struct task *task;
    unsigned long long percent;
    char skipped[120]; /* a link to data, which the server has left out; "" = none */
};

/* "  31245/7823423 kB (0%), 0/1 tablespace", or 'skipping special file "./base/16385"' in the server's language. */
static void read_progress(void *user, const char *line) {
    static const char *const with_data[] = {"./base",         "./global",      "./pg_xact",    "./pg_multixact",
                                            "./pg_commit_ts", "./pg_twophase", "./pg_logical", "/PG_"};
    struct copying *copying = user;
    unsigned long long done, all;
    if (sscanf(line, " %llu/%llu kB", &done, &all) == 2) {
        unsigned long long percent = done < all ? done * 100 / all : 100;
        if (percent != copying->percent)
            task_step(copying->task, "copying: %llu %% of %s", percent,
                      size_text(all << 10, (char[SIZE_TEXT_MAX]){""}));
        copying->percent = percent;
        return;
    }
    for (size_t i = 0; i < sizeof with_data / sizeof *with_data; i++)
        if (strstr(line, with_data[i]) != NULL)
            STR_SET(copying->skipped, "%s", line);
}

/* pg_basebackup refuses a tablespace that is created later, because its location is not empty. */
static status map_tablespaces(const struct task *task, PGconn *source, struct paths *ret_options, struct error *error) {
    auto_paths struct paths places = {0};
    auto_clear PGresult *listing = db_ask(source, CLONE_TABLESPACES_SQL, NULL, error);
    if (listing == NULL)
        return FAILED;
    if (tablespaces_map(ret_options, &places, row_text(listing, 0, ONLY_COLUMN),
                        task->config->postgresql.data_directory, task->config->member, task->order.data_id,
                        error) != OK)
        return FAILED;
    return places.count > 0 ? write_places(task, &places, error) : OK;
}

static status run_backup(struct task *task, const struct pg_server *into, const char *conninfo, const char *slot,
                         const struct paths *options, struct error *error) {
    enum { FIXED_WORDS = 11 };
    const char *argv[FIXED_WORDS + 3 + TABLESPACES_MAX] = {
        "pg_basebackup",
        "--pgdata",
        into->data_directory,
        "--dbname",
        STR_FORMAT("%s options='-c wal_sender_timeout=10min -c client_min_messages=warning'", conninfo),
        STR_FORMAT("--slot=%s", slot),
        "--wal-method=stream",
        "--checkpoint=fast",
        "--progress",
        "--no-password",
        "--no-manifest"};
    struct copying copying = {.task = task, .percent = ULLONG_MAX};
    struct tool backup = {.of = into, .argv = argv, .line = read_progress, .user = &copying};
    for (unsigned i = 0; i < options->count; i++)
        argv[FIXED_WORDS + i] = options->list[i];
    status result = tool_run(&backup, error);
    free(backup.output);
    if (result == OK && copying.skipped[0] != '\0')
        return error_set_hint(error, "Replace the link with its files.", "the copy lacks data behind a link: %s",
                              copying.skipped);
    return result;
}

status clone_make(struct task *task, const struct pg_server *into, PGconn *source, const char *conninfo,
                  const char *slot, struct error *error) {
    auto_paths struct paths options = {0};
    char wal[PATH_MAX];
    unsigned long long rate_kb = task->config->replication.clone_rate_bytes / 1024;
    task_step(task, "copying: waiting for a checkpoint");
    if (map_tablespaces(task, source, &options, error) != OK || clone_place_wal(task, wal, error) != OK)
        return FAILED;
    if (wal[0] != '\0')
        paths_add(&options, STR_FORMAT("--waldir=%s", wal));
    if (task->config->replication.clone_rate_bytes > 0)
        paths_add(&options, STR_FORMAT("--max-rate=%lluk", rate_kb < RATE_MIN_KB ? RATE_MIN_KB : rate_kb));
    status result = run_backup(task, into, conninfo, slot, &options, error);
    return result == OK ? datadir_make_standby(into->data_directory, error) : FAILED;
}
