#include "daemon/container/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mounted.h"
#include "base/path.h"
#include "base/str.h"
#include "config/variables/container.h"

/* The official image declares one of these as its volume: the first from PostgreSQL 18 on, the second up to 17. */
#define OUTER_VOLUME "/var/lib/postgresql"
#define INNER_VOLUME OUTER_VOLUME "/data"

#define OPEN_DIRECTORIES 32

#define PARENT_OF(path) STR_FORMAT("%.*s", strrchr(path, '/') > (path) ? (int)(strrchr(path, '/') - (path)) : 1, path)

static bool has_file(const char *directory, const char *name) {
    return file_exists(STR_FORMAT("%s/%s", directory, name));
}

static bool has_data(const struct config *config) { return config_member_has_data(&config->members[config->self]); }

bool volume_is_new(const struct config *config) {
    char raft[PATH_MAX];
    config_raft_path(config, raft, sizeof raft);
    return !file_exists(raft) && !has_file(config->postgresql.data_directory, "PG_VERSION");
}

/* ---- root ---- */

static const struct passwd *new_owner;

static int give_entry(const char *path, const struct stat *info, int kind, struct FTW *place) {
    (void)kind, (void)place;
    return info->st_uid == new_owner->pw_uid ? 0 : lchown(path, new_owner->pw_uid, new_owner->pw_gid);
}

/* The top of a directory changes its owner last, so the next start finishes what was interrupted. */
static status give_directory(const char *path, struct error *error) {
    const char *parent = PARENT_OF(path);
    struct stat info;
    if (strcmp(parent, "/") != 0 && (!path_create_directory(parent, 0700) || stat(parent, &info) != 0 ||
                                     give_entry(parent, &info, FTW_D, NULL) != 0))
        return error_set(error, "could not give %s to the user postgres: %s", parent, strerror(errno));
    if (stat(path, &info) == 0 && info.st_uid != new_owner->pw_uid &&
        nftw(path, give_entry, OPEN_DIRECTORIES, FTW_PHYS | FTW_DEPTH) != 0)
        return error_set(error, "could not give %s to the user postgres: %s", path, strerror(errno));
    return OK;
}

status volume_leave_root(const struct config *config, struct error *error) {
    if (geteuid() != 0)
        return OK;
    new_owner = getpwnam("postgres");
    if (new_owner == NULL)
        return error_set_hint(error, "Run the container as another user.",
                              "ttorchd does not run as root, and the user postgres does not exist");
    if (give_directory(config->data_directory, error) != OK ||
        (has_data(config) && give_directory(config->postgresql.data_directory, error) != OK))
        return FAILED;
    if (initgroups(new_owner->pw_name, new_owner->pw_gid) != 0 || setgid(new_owner->pw_gid) != 0 ||
        setuid(new_owner->pw_uid) != 0)
        return error_set(error, "could not switch to the user postgres: %s", strerror(errno));
    setenv("HOME", new_owner->pw_dir, 1);
    prctl(PR_SET_DUMPABLE, 1); /* otherwise ttorch's programs cannot open the secrets in this process's memory */
    return OK;
}

/* ---- data that would be overlooked ---- */

/* After an interrupted move, any of these can be left. */
static status check_top(const char *data, struct error *error) {
    static const char *const names[] = {"PG_VERSION", "base", "global", "pg_wal", "pg_xact", "postgresql.conf"};
    const char *top = PARENT_OF(data), *name = strrchr(data, '/') + 1;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(names[i], name) == 0 || !has_file(top, names[i]))
            continue;
        (void)error_set(error, "%s has PostgreSQL's data at its top, where ttorch could not replace it by a clone",
                        top);
        return error_hint(error,
                          "Stop its server. Then run this in a container with the volume: cd %s && mkdir -p %s && find "
                          ". -mindepth 1 -maxdepth 1 ! -name %s ! -name lost+found -exec mv -t %s {} +",
                          top, name, name, name);
    }
    return OK;
}

/* The data of another major version or of another layout would lie beside a new, empty cluster. */
static status check_other_places(const char *data, struct error *error) {
    glob_t found;
    if (glob(OUTER_VOLUME "{,/data,/*/docker}{,/" CONTAINER_DATA_NAME "}/PG_VERSION", GLOB_BRACE, NULL, &found) != 0)
        return OK;
    (void)error_set(error, "%s has PostgreSQL's data, but this container would begin with an empty %s",
                    PARENT_OF(found.gl_pathv[0]), data);
    globfree(&found);
    return error_hint(error, "Use the image of that data's major version, and set PGDATA to that directory. If you do "
                             "not need the data, use another volume.");
}

/* If the user mounts a volume at the other place, the data lies in an anonymous one, which the next container lacks. */
static status check_mounts(const char *data, struct error *error) {
    if (!mounted_is_point(MOUNTED_TABLE, OUTER_VOLUME) || !mounted_is_point(MOUNTED_TABLE, INNER_VOLUME) ||
        !str_starts_with(data, OUTER_VOLUME "/"))
        return OK;
    bool is_inside = str_starts_with(data, INNER_VOLUME "/");
    (void)error_set(error, "the volume at %s would not hold the data, which is in %s",
                    is_inside ? OUTER_VOLUME : INNER_VOLUME, data);
    return error_hint(error, "Mount it at %s instead.", is_inside ? INNER_VOLUME : OUTER_VOLUME);
}

/* PostgreSQL's lock file does not protect against a server in another container. */
static status check_foreign_server(const char *data, struct error *error) {
    if (has_file(data, "ttorch.label") || !has_file(data, "postmaster.pid"))
        return OK;
    return error_set_hint(error, "Stop that container. If it has crashed, start it and stop it once more.",
                          "%s/postmaster.pid exists, so the PostgreSQL of another container may use this data", data);
}

/* ---- whose volume it is ---- */

static status check_member(const struct config *config, struct error *error) {
    char *owner = file_read(STR_FORMAT("%s/member", config->data_directory));
    status result = OK;
    if (owner != NULL)
        owner[strcspn(owner, "\n")] = '\0';
    if (owner != NULL && strcmp(owner, config->member) != 0)
        result = error_set_hint(error, "Give each container its own volume, and keep its name.",
                                "%s belongs to the member %.40s, but this container is %s", config->data_directory,
                                owner, config->member);
    free(owner);
    return result;
}

static status check_user(struct error *error) {
    if (getpwuid(geteuid()) != NULL)
        return OK;
    return error_set_hint(error, "Run the container as the user postgres, or mount an /etc/passwd that has this id.",
                          "user id %u has no name, and PostgreSQL needs one", (unsigned)geteuid());
}

status volume_check(const struct config *config, struct error *error) {
    const char *data = config->postgresql.data_directory;
    if (check_member(config, error) != OK)
        return FAILED;
    if (!has_data(config))
        return OK;
    if (check_user(error) != OK || check_top(data, error) != OK || check_foreign_server(data, error) != OK)
        return FAILED;
    return volume_is_new(config) && (check_other_places(data, error) != OK || check_mounts(data, error) != OK) ? FAILED
                                                                                                               : OK;
}

/* ---- taking it ---- */

static status refuse_access(const char *path, struct error *error) {
    (void)error_set(error, "user id %u cannot write to %s: %s", (unsigned)geteuid(), path, strerror(errno));
    return error_hint(error,
                      "Give the volume to this user with \"chown -R %u\". Or start the container as root: ttorchd then "
                      "gives the volume to the user postgres, and runs as that user.",
                      (unsigned)geteuid());
}

static status make_parent(const char *path, struct error *error) {
    const char *parent = PARENT_OF(path);
    return path_create_directory(parent, 0700) && access(parent, W_OK | X_OK) == 0 ? OK : refuse_access(parent, error);
}

/* The directory is missing if /run is an empty file system in memory. */
static status make_socket_directory(const char *path, struct error *error) {
    if (path_create_directory(path, 0755) && access(path, W_OK | X_OK) == 0)
        return OK;
    (void)error_set(error, "user id %u cannot write to %s: %s", (unsigned)geteuid(), path, strerror(errno));
    return error_hint(error, "Mount a tmpfs with mode 1777 there, or set TTORCH_POSTGRESQL_SOCKET_DIRECTORY=/tmp.");
}

/* Kubernetes gives a group access to all files at each mount. PostgreSQL and the guard refuse that. */
static int close_entry(const char *path, const struct stat *info, int kind, struct FTW *place) {
    (void)place;
    if ((kind == FTW_F || kind == FTW_D) && (info->st_mode & S_IWGRP) != 0)
        (void)chmod(path, info->st_mode & 0700);
    return 0;
}

status volume_claim(const struct config *config, struct error *error) {
    const char *own = config->data_directory, *data = config->postgresql.data_directory;
    struct stat info;
    if (make_parent(own, error) != OK || (has_data(config) && make_parent(data, error) != OK))
        return FAILED;
    if (has_data(config) && make_socket_directory(config->postgresql.socket_directory, error) != OK)
        return FAILED;
    if (!path_create_directory(own, 0700) || access(own, W_OK | X_OK) != 0)
        return refuse_access(own, error);
    int lock = open(own, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock < 0)
        return refuse_access(own, error);
    if (flock(lock, LOCK_EX | LOCK_NB) != 0) {
        (void)error_set(error, "could not lock %s: %s", own,
                        errno == EWOULDBLOCK ? "another container uses it" : strerror(errno));
        close(lock);
        return error_hint(error, "Give each container its own volume, on a local file system.");
    }
    (void)nftw(own, close_entry, OPEN_DIRECTORIES, FTW_PHYS);
    if (has_data(config) && stat(data, &info) == 0 && (info.st_mode & (S_IWGRP | S_IRWXO)) != 0)
        (void)chmod(data, 0700);
    return has_file(own, "member")
               ? OK
               : file_write(STR_FORMAT("%s/member", own), 0600, STR_FORMAT("%s\n", config->member), error);
}
