#include "pgctl/host/side_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/mounted.h"
#include "base/path.h"
#include "base/platform/subtree.h"
#include "base/str.h"
#include "base/time.h"
#include "config/programs.h"
#include "guard/process.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/stranger.h"
#include "pgctl/host/waldir.h"
#include "postgres/files/names.h"
#include "postgres/server/private_server.h"

const char *side_path(const struct config *config, const char *name, char ret_path[static PATH_MAX]) {
    return str_print(ret_path, PATH_MAX, "%s" SIDE_SUFFIX "%s%s", config->postgresql.data_directory,
                     *name != '\0' ? "/" : "", name);
}

bool side_exists(const struct config *config) { return file_exists(side_path(config, "", (char[PATH_MAX]){""})); }

/* ---- the mark ---- */

status side_note_standby(const struct config *config, uint64_t copy, struct error *error) {
    return file_write(side_path(config, "standby", (char[PATH_MAX]){""}), 0600, STR_FORMAT("%" PRIu64 "\n", copy),
                      error);
}

/* Its WAL is no longer the keeper's, and its higher timeline would win the choice of the next primary. */
static bool was_promoted_by_hand(const struct config *config, uint64_t copy) {
    char path[PATH_MAX], *text = file_read(side_path(config, "standby", path));
    bool is_standby = text != NULL && strtoull(text, NULL, 10) == copy;
    free(text);
    return is_standby && access(side_path(config, SIDE_DATA "/" PG_STANDBY_SIGNAL, path), F_OK) != 0 && errno == ENOENT;
}

status side_ask_mark(const struct config *config, uint64_t *ret_copy, struct error *error) {
    char *text = NULL, path[PATH_MAX];
    uint64_t copy = 0, system_identifier, next_copy;
    struct control control;
    if (file_read_checked(&text, side_path(config, "mark", path), error) != OK)
        return FAILED;
    int fields =
        text != NULL ? sscanf(text, "%" SCNu64 " %" SCNu64 " %" SCNu64, &copy, &system_identifier, &next_copy) : 0;
    free(text);
    if (!file_exists(side_path(config, SIDE_DATA, path)) && fields == 3)
        copy = 0;
    else if (fields == 3 && control_read(&control, path, error) != OK)
        return FAILED;
    else if (fields == 3 && control.system_identifier != system_identifier)
        copy = next_copy;
    *ret_copy = was_promoted_by_hand(config, copy) ? 0 : copy;
    return OK;
}

uint64_t side_read_mark(const struct config *config) {
    uint64_t copy;
    return side_ask_mark(config, &copy, NULL) == OK ? copy : 0;
}

status side_mark_exchange(const struct config *config, uint64_t copy, uint64_t system_identifier, uint64_t next_copy,
                          struct error *error) {
    const char *text = STR_FORMAT("%" PRIu64 " %" PRIu64 " %" PRIu64 "\n", copy, system_identifier, next_copy);
    return file_write_checked(side_path(config, "mark", (char[PATH_MAX]){""}), 0600, text, error);
}

status side_write_mark(const struct config *config, uint64_t copy, struct error *error) {
    char path[PATH_MAX];
    side_path(config, "mark", path);
    if (copy != 0)
        return file_write_checked(path, 0600, STR_FORMAT("%llu\n", (unsigned long long)copy), error);
    return !file_exists(path) ? OK : path_remove(path, error) == OK ? file_sync_directory(path, error) : FAILED;
}

int side_lock(const struct config *config, unsigned wait_ms, struct error *error) {
    const char *path = STR_FORMAT("%s/upgrade.lock", config->data_directory);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600); /* NFS locks only files that are open for writing */
    for (nsec end = time_now() + msec(wait_ms); fd >= 0; usleep(1000)) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return fd;
        if (time_now() >= end)
            break;
    }
    int problem = errno;
    (void)error_set(error, "could not lock %s: %s", path, strerror(problem));
    if (fd >= 0)
        close(fd);
    errno = problem;
    return -1;
}

/* ---- its servers ---- */

#define SEARCH_MS 10
#define PATIENCE  msec(5000) /* then a server that was told to end at once is killed */
#define KILL_WAIT msec(30000)

/* Returns 0 if none runs. */
static pid_t find_postmaster(const char *directory) {
    struct stranger server;
    stranger_in_directory(&server, directory, "", false);
    return server.hand == HAND_SERVER ? server.pid : 0;
}

struct hunt {
    struct stat directory;
    pid_t found;
};

static void kill_if_inside(void *user, pid_t pid) {
    struct hunt *hunt = user;
    if (!process_works_in(pid, &hunt->directory, false) || !process_is_postgres(pid))
        return;
    hunt->found = pid;
    (void)kill(pid, SIGKILL);
}

/* Processes can outlive their postmaster. */
static status kill_remains(const char *directory, struct error *error) {
    struct hunt hunt;
    for (nsec end = time_now() + KILL_WAIT; stat(directory, &hunt.directory) == 0; usleep(SEARCH_MS * 1000)) {
        hunt.found = 0;
        processes_visit(kill_if_inside, &hunt);
        if (hunt.found == 0)
            break;
        if (time_now() >= end)
            return error_set(error, "process %d of the PostgreSQL in %s does not end", (int)hunt.found, directory);
    }
    return OK;
}

static status stop_server(const char *directory, bool is_clean, struct error *error) {
    (void)private_server_stop(find_postmaster(directory), is_clean, is_clean ? NSEC_NEVER : time_now() + PATIENCE);
    return kill_remains(directory, error);
}

status side_stop(const struct config *config, const char *name, bool is_clean, struct error *error) {
    char path[PATH_MAX];
    struct stat at;
    /* A link could lead to the live data directory. */
    return lstat(side_path(config, name, path), &at) == 0 && S_ISDIR(at.st_mode) ? stop_server(path, is_clean, error)
                                                                                 : OK;
}

status side_stop_all(const struct config *config, struct error *error) {
    char home[PATH_MAX];
    DIRECTORY_FOREACH(entry, side_path(config, "", home)) {
        if (datadir_has(entry.path, PG_VERSION_FILE) && side_stop(config, entry.name, false, error) != OK)
            return FAILED;
    }
    return OK;
}

void side_interrupt(const struct config *config) {
    char home[PATH_MAX];
    DIRECTORY_FOREACH(entry, side_path(config, "", home)) {
        pid_t postmaster = find_postmaster(entry.path);
        if (postmaster != 0)
            (void)kill(postmaster, SIGQUIT);
    }
}

/* ---- removal ---- */

void side_list_data(const struct config *config, const char *name, struct paths *paths) {
    const char *live = config->postgresql.data_directory;
    char path[PATH_MAX];
    struct stat at;
    if (lstat(side_path(config, name, path), &at) == 0 && S_ISDIR(at.st_mode)) {
        tablespaces_of_side(paths, path, live);
        waldir_of_leftover(paths, path, live);
    }
    paths_add(paths, path);
}

status side_remove_data(const struct config *config, const char *name, struct error *error) {
    auto_paths struct paths paths = {0};
    status result = side_stop(config, name, false, error);
    if (result == OK)
        side_list_data(config, name, &paths);
    for (unsigned i = 0; result == OK && i < paths.count; i++)
        result = subtree_remove(paths.list[i], error);
    return result;
}

status side_remove(const struct config *config, struct error *error) {
    char home[PATH_MAX];
    if (!side_exists(config))
        return OK;
    if (side_write_mark(config, 0, error) != OK || side_stop_all(config, error) != OK)
        return FAILED;
    DIRECTORY_FOREACH(entry, side_path(config, "", home)) {
        if (side_remove_data(config, entry.name, error) != OK)
            return FAILED;
    }
    return subtree_remove(home, error) == OK ? file_sync_directory(home, error) : FAILED;
}

/* ---- what a host needs ---- */

static bool wal_link_leads_inside(const char *live) {
    char target[PATH_MAX], rest[PATH_MAX];
    return path_read_link(STR_FORMAT("%s/pg_wal", live), target, sizeof target) &&
           (target[0] != '/' || place_is_inside(target, live, rest));
}

status side_check_movable(const struct config *config, struct error *error) {
    const char *live = config->postgresql.data_directory;
    char path[PATH_MAX];
    if (path_read_link(live, path, sizeof path))
        return error_set_hint(error, "Set postgresql.data_directory to the link's target, and restart ttorchd.",
                              "the data directory %s is a symbolic link", live);
    if (mounted_is_point(MOUNTED_TABLE, live))
        return error_set_hint(error, "Move the data into a subdirectory, and set postgresql.data_directory to that.",
                              "the data directory %s is a mount point", live);
    if (mounted_find_below(MOUNTED_TABLE, live, NULL, path))
        return error_set_hint(error, "Mount it elsewhere. Use a link for pg_wal or logs, and a tablespace for tables.",
                              "%s is a mount point inside the data directory", path);
    if (tablespaces_lie_inside(live))
        return error_set_hint(error, "Run \"ttorch reclone\" for this member while it is a standby. That moves it out.",
                              "a tablespace lies inside the data directory %s", live);
    if (wal_link_leads_inside(live))
        return error_set_hint(error, "Replace it with a link to an absolute path outside of the data directory.",
                              "the link %s/pg_wal would break when the data directory is renamed", live);
    if (access(STR_FORMAT("%s/..", live), W_OK) != 0 && errno != ENOENT)
        return error_set_hint(error, "Let the user of ttorchd write to it.", "the parent directory of %s: %s", live,
                              strerror(errno));
    return OK;
}

status side_find_programs(const struct config *config, unsigned major, char ret_directory[static PATH_MAX],
                          struct error *error) {
    return programs_find_major(config, major, ret_directory, PATH_MAX, error);
}
